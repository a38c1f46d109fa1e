package dev.cairn.trees.mirror;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import dev.cairn.linux.FileNames;
import dev.cairn.proto.FileMetadata;
import dev.cairn.proto.MirrorEntry;
import dev.cairn.proto.MirrorFrame;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.Optional;
import java.util.Random;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// Fuzzes the parser with damaged streams, and with damaged messages under right checksums.
class FrameReaderTest {
    private static final ByteString PATH = ByteString.copyFromUtf8("a/.b/c.");
    private static final MirrorEntry ENTRY = MirrorEntry.newBuilder().setPath(PATH).setLinkTo(PATH).setVersion("1-2")
            .setMetadata(FileMetadata.newBuilder().setMode(0100644).setSize(1L << 62)).build();
    private static final List<MirrorFrame> SAMPLES = Stream.of(MirrorFrame.newBuilder().setEntry(ENTRY),
            MirrorFrame.newBuilder().setDetach(MirrorFrame.Detach.newBuilder().setPath(PATH)),
            MirrorFrame.newBuilder().setRange(MirrorFrame.Range.newBuilder().setFrom(4096).setTo(5000)),
            MirrorFrame.newBuilder().setRead(MirrorFrame.Read.newBuilder().setPath(PATH).setLength(1 << 18)),
            MirrorFrame.newBuilder().setBegin(MirrorFrame.Begin.newBuilder().setName("far").setWarnAfterSec(60)))
            .map(MirrorFrame.Builder::build).toList();

    private static byte[] framed(byte[] message) {
        return ByteBuffer.allocate(8 + message.length).putInt(message.length)
                .putInt(FrameWriter.checksum(ByteBuffer.wrap(message))).put(message).array();
    }

    private static Optional<MirrorFrame> read(byte[] stream, MirrorFrame.BodyCase kind) {
        try {
            return Optional.of(new FrameReader(new ByteArrayInputStream(stream)).expect(kind));
        } catch (IOException _) {
            return Optional.empty();
        }
    }

    private static byte[] damaged(byte[] bytes, Random random) {
        var copy = Arrays.copyOf(bytes, random.nextInt(8) == 0 ? 1 + random.nextInt(bytes.length + 8) : bytes.length);
        do {
            copy[random.nextInt(copy.length)] = (byte) (random.nextBoolean() ? random.nextInt() : "./\0".charAt(random.nextInt(3)));
        } while (random.nextBoolean());
        return copy;
    }

    @Test
    @Tag("simulation")
    void whatever_passes_is_undamaged_bounded_and_inside_the_tree() {
        var random = new Random(Long.getLong("cairn.seed", 1));
        int passed = 0;
        for (int round = 0; round < 2000; round++) {
            var sample = SAMPLES.get(round % SAMPLES.size());
            assertThat(read(damaged(framed(sample.toByteArray()), random), sample.getBodyCase()).orElse(sample)).isEqualTo(sample);
            var frame = read(framed(damaged(sample.toByteArray(), random)), sample.getBodyCase());
            frame.ifPresent(FrameReaderTest::assertHarmless);
            passed += frame.isPresent() ? 1 : 0;
        }
        assertThat(passed).isBetween(50, 1500);
    }

    private static void assertHarmless(MirrorFrame frame) {
        var entry = frame.getEntry();
        for (var path : List.of(entry.getPath(), entry.getLinkTo(), frame.getDetach().getPath(), frame.getRead().getPath())) {
            var resolved = Path.of("/top").resolve(FileNames.path(path.toByteArray()));
            assertThat(resolved.startsWith("/top") && resolved.equals(resolved.normalize())).as(resolved.toString()).isTrue();
        }
        assertThat(entry.getVersion() + frame.getBegin().getName()).doesNotContain("/", ".");
        assertThat(entry.getMetadata().getSize()).isBetween(0L, 1L << 62);
        assertThat(frame.getRange().getFrom()).isBetween(0L, frame.getRange().getTo());
        assertThat(frame.getRead().getLength()).isBetween(0, 1 << 18);
    }

    @Test
    void the_first_long_wait_is_reported() throws IOException {
        var stream = new ByteArrayOutputStream();
        for (int keepalives : List.of(5, 5, 6, 20)) {
            for (int sent = 0; sent < keepalives; sent++) {
                stream.writeBytes(framed(MirrorFrame.newBuilder().setKeepalive(true).build().toByteArray()));
            }
            stream.writeBytes(framed(MirrorFrame.newBuilder().setEnd(true).build().toByteArray()));
        }
        var in = new FrameReader(new ByteArrayInputStream(stream.toByteArray()));
        var reports = new AtomicInteger();
        in.onLongWait(reports::incrementAndGet);
        for (int expected : List.of(0, 0, 1, 1)) {
            in.expect(MirrorFrame.BodyCase.END);
            assertThat(reports).hasValue(expected);
        }
    }

    @Test
    void a_source_cannot_send_hidden_xattrs() {
        for (var name : List.of("user.hide.x", "cairn.hide.copy.cold", "cairn.srch.hide.x")) {
            var frame = MirrorFrame.newBuilder().setEntry(ENTRY);
            frame.getEntryBuilder().getMetadataBuilder().addXattrsBuilder().setName(ByteString.copyFromUtf8(name));
            assertThat(read(framed(frame.build().toByteArray()), frame.getBodyCase()).isPresent()).isEqualTo(name.startsWith("user."));
        }
    }
}
