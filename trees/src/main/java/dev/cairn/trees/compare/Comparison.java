package dev.cairn.trees.compare;

import dev.cairn.filesystem.Acls;
import dev.cairn.linux.FileNames;
import dev.cairn.linux.HeldFile;
import dev.cairn.proto.FileMetadata;
import dev.cairn.proto.ScannedFile;
import dev.cairn.proto.TreeFinding;
import dev.cairn.proto.TreesCompared;
import dev.cairn.text.Printable;
import dev.cairn.trees.tree.Metadata;
import dev.cairn.trees.tree.Sequence;
import dev.cairn.trees.tree.TreePaths;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Consumer;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;

/// Merges the scans of two trees. They are equal only if everything was read, and if that was two trees with something in them.
@NullMarked
public final class Comparison {
    private final Set<String> ignoredXattrs;
    private final Consumer<TreeFinding> findings;
    private final TreesCompared.Builder result = TreesCompared.newBuilder();
    private final AtomicLong names = new AtomicLong();
    /// The finding about this path stands for all that is below it.
    private @Nullable String settled;

    public Comparison(Set<String> ignoredXattrs, Consumer<TreeFinding> findings) {
        this.ignoredXattrs = ignoredXattrs;
        this.findings = findings;
    }

    /// How many names have been compared so far.
    public long names() {
        return names.get();
    }

    public TreesCompared run(Sequence<ScannedFile> source, Sequence<ScannedFile> copy) throws IOException {
        var left = take(source, result.getSourceBuilder());
        var right = take(copy, result.getCopyBuilder());
        if (left != null && right != null && isSame(left, right)) {
            throw new IOException("both paths lead to the same directory, so nothing can be proven: name the source and its copy");
        }
        result.setSameFileSystem(left != null && right != null && left.hasMetadata() && left.getFileSystem() == right.getFileSystem());
        while (left != null || right != null) {
            int order = left == null ? 1 : right == null ? -1 : TreePaths.ORDER.compare(path(left), path(right));
            var first = Objects.requireNonNull(order <= 0 ? left : right);
            if (settled == null || TreePaths.relative(settled, path(first)) == null) {
                if (order == 0) {
                    compare(first, Objects.requireNonNull(right));
                } else {
                    settle(order < 0 ? "missing" : "extra", first, List.of());
                }
            }
            names.incrementAndGet();
            left = order <= 0 ? take(source, result.getSourceBuilder()) : left;
            right = order >= 0 ? take(copy, result.getCopyBuilder()) : right;
        }
        if (result.getSource().getFiles() + result.getSource().getOthers() == 0) {
            report("unverified", ScannedFile.getDefaultInstance(), List.of("the source has no file: see that it is mounted"));
        }
        return result.setResult(result.getUnverified() > 0 ? "unproven" : result.getDifferences() > 0 ? "different" : "equal").build();
    }

    private static @Nullable ScannedFile take(Sequence<ScannedFile> tree, TreesCompared.Side.Builder counts) throws IOException {
        var file = tree.next();
        if (file != null) {
            counts.setReadBytes(counts.getReadBytes() + file.getReadBytes());
            switch (Metadata.type(file.getMetadata())) {
                case HeldFile.DIRECTORY -> counts.setDirectories(counts.getDirectories() + 1);
                case HeldFile.REGULAR -> counts.setFiles(counts.getFiles() + 1);
                default -> counts.setOthers(counts.getOthers() + 1);
            }
        }
        return file;
    }

    private static String path(ScannedFile file) {
        return TreePaths.text(file.getPath());
    }

    private static boolean isSame(ScannedFile a, ScannedFile b) {
        return a.hasMetadata() && a.getFileSystem() == b.getFileSystem() && a.getIno() == b.getIno();
    }

    private void compare(ScannedFile source, ScannedFile copy) {
        var doubts = new ArrayList<String>();
        addIf(doubts, !source.getUnverified().isEmpty(), "in the source: " + source.getUnverified());
        addIf(doubts, !copy.getUnverified().isEmpty(), "in the copy: " + copy.getUnverified());
        addIf(doubts, isSame(source, copy), "both trees have the very same file, through a mount or a hard link");
        if (!doubts.isEmpty()) {
            settle("unverified", source, doubts);
        }
        if (!source.hasMetadata() || !copy.hasMetadata()) {
            return;
        }
        if (Metadata.type(source.getMetadata()) != Metadata.type(copy.getMetadata())) {
            settle("differs", source, List.of("type"));
            return;
        }
        // An overlay, a union or a network mount has its own device number, but shows the ctimes of the files below it.
        if (Metadata.type(source.getMetadata()) == HeldFile.REGULAR && source.getCtimeNs() != 0
                && source.getCtimeNs() == copy.getCtimeNs()) {
            result.setSameCtimeFiles(result.getSameCtimeFiles() + 1);
        }
        var details = differences(source.getMetadata(), copy.getMetadata());
        boolean linkedAlike = source.getFirstName().equals(copy.getFirstName());
        addIf(details, !linkedAlike, "hard links");
        addIf(details, linkedAlike && doubts.isEmpty() && !source.getDigest().equals(copy.getDigest()), "contents");
        if (!details.isEmpty()) {
            report("differs", source, details);
        }
    }

    private List<String> differences(FileMetadata a, FileMetadata b) {
        var details = new ArrayList<String>();
        addIf(details, a.getSize() != b.getSize(), "size");
        addIf(details, a.getMode() != b.getMode(), "mode");
        addIf(details, a.getUid() != b.getUid() || a.getGid() != b.getGid(), "owner");
        addIf(details, a.getMtimeSec() != b.getMtimeSec() || a.getMtimeNsec() != b.getMtimeNsec(), "mtime");
        addIf(details, !a.getTarget().equals(b.getTarget()), "target");
        addIf(details, a.getRdev() != b.getRdev(), "device");
        for (var name : Metadata.differing(Metadata.xattrs(a), Metadata.xattrs(b))) {
            addIf(details, !ignoredXattrs.contains(name) && !Acls.isXfsAlias(FileNames.bytes(name)), "xattr " + Printable.of(name));
        }
        return details;
    }

    private static void addIf(List<String> list, boolean condition, String text) {
        if (condition) {
            list.add(text);
        }
    }

    private void settle(String what, ScannedFile file, List<String> details) {
        settled = path(file);
        report(what, file, details);
    }

    private void report(String what, ScannedFile file, List<String> details) {
        if (what.equals("unverified")) {
            result.setUnverified(result.getUnverified() + 1);
        } else {
            result.setDifferences(result.getDifferences() + 1);
        }
        var finding = TreeFinding.newBuilder().setWhat(what).setPath(file.getPath().toStringUtf8()).addAllDetails(details);
        findings.accept((file.getPath().isValidUtf8() ? finding : finding.setPathBase64(file.getPath())).build());
    }
}
