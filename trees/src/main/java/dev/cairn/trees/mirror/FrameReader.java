package dev.cairn.trees.mirror;

import com.google.protobuf.UnsafeByteOperations;
import dev.cairn.proto.MirrorEntry;
import dev.cairn.proto.MirrorFrame;
import dev.cairn.text.Ages;
import java.io.BufferedInputStream;
import java.io.Closeable;
import java.io.DataInputStream;
import java.io.EOFException;
import java.io.IOException;
import java.io.InputStream;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.Objects;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;

/// Reads what a [FrameWriter] has written. Every frame that it returns has passed its checksum and the [FrameRules].
@NullMarked
final class FrameReader implements Closeable {
    /// They take about a minute.
    private static final int KEEPALIVES_OF_LONG_WAIT = 6;
    private final DataInputStream in;
    private @Nullable MirrorFrame ahead;
    private long bytes;
    private @Nullable Duration waitMax;
    private @Nullable Runnable onLongWait;

    FrameReader(InputStream in) {
        this.in = new DataInputStream(new BufferedInputStream(in, FrameWriter.BUFFER_BYTES));
    }

    /// From now on, a wait for a frame fails in the end even though keepalives arrive.
    void limitWait(Duration limit) {
        waitMax = limit;
    }

    /// The action runs once, when nothing but keepalives has arrived for a minute.
    void onLongWait(Runnable action) {
        onLongWait = action;
    }

    /// Takes the next frame only if it is of this kind. A failure of the other side is thrown.
    @Nullable MirrorFrame poll(MirrorFrame.BodyCase kind) throws IOException {
        var frame = ahead != null ? ahead : read();
        ahead = frame.getBodyCase() == kind ? null : frame;
        return ahead == null ? frame : null;
    }

    MirrorFrame expect(MirrorFrame.BodyCase kind) throws IOException {
        var frame = poll(kind);
        FrameRules.require(frame != null, "a message is out of order");
        return Objects.requireNonNull(frame);
    }

    /// Passes over all other steps of a plan. Returns null at its end.
    @Nullable MirrorFrame find(MirrorFrame.BodyCase kind) throws IOException {
        while (poll(MirrorFrame.BodyCase.END) == null) {
            var frame = poll(kind);
            ahead = null;
            if (frame != null) {
                return frame;
            }
        }
        return null;
    }

    @Nullable MirrorEntry nextEntry() throws IOException {
        var frame = find(MirrorFrame.BodyCase.ENTRY);
        return frame == null ? null : frame.getEntry();
    }

    /// Returns null after the last range of the present entry.
    MirrorFrame.@Nullable Range nextRange() throws IOException {
        var frame = poll(MirrorFrame.BodyCase.RANGE);
        return frame == null ? null : frame.getRange();
    }

    private MirrorFrame read() throws IOException {
        long beganNanos = System.nanoTime();
        var frame = readAny();
        for (int keepalives = 1; frame.hasKeepalive(); frame = readAny(), keepalives++) {
            if (keepalives == KEEPALIVES_OF_LONG_WAIT && onLongWait != null) {
                onLongWait.run();
                onLongWait = null;
            }
            if (waitMax != null && System.nanoTime() - beganNanos >= waitMax.toNanos()) {
                throw new IOException("the source has read nothing for " + Ages.text(waitMax)
                        + ": see whether its tier's agent runs, and whether it has free space");
            }
        }
        return frame;
    }

    private MirrorFrame readAny() throws IOException {
        MirrorFrame frame;
        try {
            int length = in.readInt();
            int checksum = in.readInt();
            FrameRules.require(length > 0 && length <= FrameRules.FRAME_BYTES_MAX,
                    bytes == 0 ? "it begins with other output, perhaps of a login script" : "a message has an impossible length");
            byte[] message = new byte[length];
            in.readFully(message);
            bytes += FrameWriter.HEADER_BYTES + length;
            FrameRules.require(FrameWriter.checksum(ByteBuffer.wrap(message)) == checksum, "a checksum is wrong");
            var input = UnsafeByteOperations.unsafeWrap(message).newCodedInput();
            input.enableAliasing(true);
            frame = MirrorFrame.parseFrom(input);
        } catch (EOFException e) {
            throw new IOException("the stream has ended early", e);
        }
        FrameRules.check(frame);
        if (frame.hasFailure()) {
            throw new PullObstacle("at the source, " + FrameRules.printable(frame.getFailure()));
        }
        return frame;
    }

    long bytes() {
        return bytes;
    }

    @Override
    public void close() throws IOException {
        in.close();
    }
}
