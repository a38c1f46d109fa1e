package dev.cairn.trees.mirror;

import static java.nio.charset.StandardCharsets.ISO_8859_1;

import com.google.protobuf.ByteString;
import dev.cairn.filesystem.Inode;
import dev.cairn.filesystem.values.Sizes;
import dev.cairn.proto.MirrorEntry;
import dev.cairn.proto.MirrorFrame;
import dev.cairn.proto.UnreadableFile;
import dev.cairn.text.Printable;
import dev.cairn.trees.tree.Metadata;
import dev.cairn.trees.tree.TreePaths;
import java.net.ProtocolException;
import java.time.Duration;
import java.util.List;
import java.util.Set;
import java.util.regex.Pattern;
import org.jspecify.annotations.NullMarked;

/// What a single frame may hold. The other site may be in an intruder's hands.
@NullMarked
final class FrameRules {
    static final int PROTOCOL = 1;
    static final int FRAME_BYTES_MAX = 16 << 20;
    static final int PATH_BYTES_MAX = 64 << 10;
    static final int CHUNK_BYTES = 256 << 10;
    private static final int NAME_BYTES_MAX = 255;
    private static final int TARGET_BYTES_MAX = 4095;
    private static final int TEXT_CHARS_MAX = 1000;
    private static final int SHA256_BYTES = 32;
    private static final Pattern WORD = Pattern.compile("[A-Za-z0-9_-]{0,64}");
    /// Tier agents and mirrors obey hidden xattrs.
    private static final Pattern HIDDEN_XATTR = Pattern.compile("cairn\\.((srch|totl|indx)\\.)*hide\\.");
    private static final Set<Integer> TYPES =
            Set.of(Inode.S_IFREG, Inode.S_IFDIR, Inode.S_IFLNK, Inode.S_IFIFO, Inode.S_IFSOCK, Inode.S_IFCHR, Inode.S_IFBLK);

    private FrameRules() {}

    static void require(boolean holds, String otherwise) throws ProtocolException {
        if (!holds) {
            throw new ProtocolException("the stream is not valid: " + otherwise);
        }
    }

    static String printable(String foreign) {
        return Printable.of(foreign.substring(0, Math.min(foreign.length(), TEXT_CHARS_MAX)));
    }

    static void check(MirrorFrame frame) throws ProtocolException {
        switch (frame.getBodyCase()) {
            case HELLO -> checkPath(frame.getHello().getPath());
            case BEGIN -> {
                require(MirrorRules.isName(frame.getBegin().getName()), "the mirror's name is malformed");
                require(MirrorRules.isAgeLimit(Duration.ofSeconds(frame.getBegin().getWarnAfterSec())), "the age limit is out of range");
                checkWord(frame.getBegin().getBase());
                require(frame.getBegin().getKnownMomentsCount() <= KnownMoments.COUNT_MAX, "it names too many snapshots");
                checkUnreadable(frame.getBegin().getLackingList());
                checkUnreadable(frame.getBegin().getSkippableList());
                checkPath(frame.getBegin().getVerify().getBelow());
            }
            case OFFER -> {
                checkWord(frame.getOffer().getSnapshot());
                checkUnreadable(frame.getOffer().getSkippedList());
                require(frame.getOffer().getSkippedPathsCount() == frame.getOffer().getSkippedCount(), "a skipped file has no path");
            }
            case DETACH -> {
                require(!frame.getDetach().getPath().isEmpty(), "it removes the top directory");
                checkPath(frame.getDetach().getPath());
            }
            case ENTRY -> check(frame.getEntry());
            case RANGE -> checkRange(frame.getRange().getFrom(), frame.getRange().getTo());
            case READ -> {
                var read = frame.getRead();
                require(read.getLength() <= CHUNK_BYTES && read.getUnlessSha256().size() <= SHA256_BYTES, "a read is too long");
                checkRange(read.getOffset(), read.getOffset() + read.getLength());
                checkPath(read.getPath());
            }
            case SCANNED -> checkPath(frame.getScanned().getPath());
            case CHUNK, END, DONE, FAILURE, KEEPALIVE -> { }
            case BODY_NOT_SET -> require(false, "a message is of an unknown kind");
        }
    }

    private static void check(MirrorEntry entry) throws ProtocolException {
        checkPath(entry.getPath());
        checkPath(entry.getLinkTo());
        checkPath(entry.getBasis());
        checkPath(entry.getUnchangedFrom());
        checkWord(entry.getVersion());
        var file = entry.getMetadata();
        int type = Metadata.type(file);
        require(entry.getOrigin() != MirrorEntry.Origin.UNRECOGNIZED && TYPES.contains(file.getMode() & ~Inode.PERMISSIONS),
                "a file is of an unknown kind");
        require(file.getSize() >= 0 && file.getSize() <= Sizes.FILE_BYTES_MAX, "a size is impossible");
        require(isNanos(file.getMtimeNsec()) && isNanos(file.getAtimeNsec()), "a time is impossible");
        require(type != Inode.S_IFLNK || isCString(file.getTarget(), TARGET_BYTES_MAX), "a link's target is impossible");
        boolean isNew = entry.getOrigin() == MirrorEntry.Origin.NEW;
        require(entry.getVersion().isEmpty() ? !isNew || type != Inode.S_IFREG
                : type == Inode.S_IFREG && isNew == entry.getBasis().isEmpty(), "a file's contents do not fit its kind");
        for (var xattr : file.getXattrsList()) {
            require(isCString(xattr.getName(), NAME_BYTES_MAX) && xattr.getValue().size() <= Sizes.XATTR_BYTES_MAX
                    && !HIDDEN_XATTR.matcher(xattr.getName().toString(ISO_8859_1)).lookingAt(), "an xattr is not allowed");
        }
    }

    private static void checkUnreadable(List<UnreadableFile> files) throws ProtocolException {
        require(files.size() <= MirrorRules.SKIPPED_MAX, "too many files are skipped");
        for (var file : files) {
            require(file.getIno() > 0 && file.getUnknownFields().asMap().isEmpty(), "a skipped file is malformed");
            checkRange(file.getOffset(), file.getOffset() + 1);
        }
    }

    private static boolean isNanos(int value) {
        return value >= 0 && value < 1_000_000_000;
    }

    private static boolean isCString(ByteString text, int bytesMax) {
        return !text.isEmpty() && text.size() <= bytesMax && text.toString(ISO_8859_1).indexOf(0) < 0;
    }

    private static void checkWord(String word) throws ProtocolException {
        require(WORD.matcher(word).matches(), "a snapshot or a version is malformed");
    }

    private static void checkRange(long from, long to) throws ProtocolException {
        require(from >= 0 && from < to && to <= Sizes.FILE_BYTES_MAX && from % Sizes.BLOCK_BYTES == 0, "a range is impossible");
    }

    private static void checkPath(ByteString path) throws ProtocolException {
        if (path.isEmpty()) {
            return;
        }
        require(isCString(path, PATH_BYTES_MAX), "a path is impossible");
        for (var name : TreePaths.names(path.toString(ISO_8859_1))) {
            require(!name.isEmpty() && name.length() <= NAME_BYTES_MAX && !name.equals(".") && !name.equals(".."),
                    "a path leads out of the tree");
        }
    }
}
