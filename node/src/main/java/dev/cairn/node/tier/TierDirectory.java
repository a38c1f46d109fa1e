package dev.cairn.node.tier;

import dev.cairn.node.tier.store.Bucket;
import dev.cairn.proto.Note;
import dev.cairn.proto.StatMoreReply;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.nio.file.attribute.FileAttribute;
import java.nio.file.attribute.PosixFilePermission;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.Comparator;
import java.util.List;
import java.util.Set;
import java.util.stream.IntStream;

/// Where a tier has its policy and its state: `.cairn/tiers/TIER` below the volume's root, for root only.
public record TierDirectory(Path path) {
    private static final FileAttribute<Set<PosixFilePermission>> FOR_ROOT = PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString("rwx------"));
    private static final int INDEX_MAX = 255;

    /// @param dir any directory of a mounted volume
    public static TierDirectory of(Path dir, String name) throws IOException {
        return new TierDirectory(tiers(dir).resolve(name));
    }

    private static Path tiers(Path dir) throws IOException {
        return MountedVolume.rootOf(dir).resolve(".cairn").resolve("tiers");
    }

    public static List<TierDirectory> all(Path dir) throws IOException {
        var tiers = tiers(dir);
        if (!Files.isDirectory(tiers, LinkOption.NOFOLLOW_LINKS)) return List.of();
        try (var found = Files.list(tiers)) {
            return found.map(TierDirectory::new).filter(TierDirectory::exists).sorted((a, b) -> a.name().compareTo(b.name())).toList();
        }
    }

    public String name() {
        return path.getFileName().toString();
    }

    public Path policyFile() {
        return path.resolve("policy.conf");
    }

    public boolean exists() {
        return Files.exists(policyFile());
    }

    public Policy policy() throws IOException {
        try {
            return Policy.parse(Files.readString(policyFile()));
        } catch (Policy.Invalid e) {
            throw new IOException(policyFile() + ": " + e.getMessage(), e);
        }
    }

    public Tier tier() throws IOException {
        return new Tier(name(), policy().index());
    }

    /// How many batches of changed files agents have before them.
    public int batches() throws IOException {
        return Batches.numbers(path.resolve("batches")).size();
    }

    /// Takes a tier away that no file needs. What is in the bucket stays there.
    public void remove() throws IOException {
        var tier = tier();
        try (var volume = MountedVolume.of(path)) {
            volume.here(tier, (ino, _) -> {
                var file = volume.look(ino);
                if (file != null) volume.note(file, tier.forgotten(file), 0);
                return true;
            });
            // Nothing would bring them back any more.
            volume.deleted(row -> {
                var notes = tier.forgotten(StatMoreReply.newBuilder().addAllNotes(row.getNotesList()).build()).stream().map(Note::getName).toList();
                if (!notes.isEmpty()) volume.forgetDeleted(row.getIno(), notes);
                return true;
            });
        }
        // The policy goes last: what is half removed can be removed again.
        try (var files = Files.walk(path)) {
            for (var file : files.sorted(Comparator.reverseOrder()).toList()) if (!file.equals(path) && !file.equals(policyFile())) Files.delete(file);
        }
        Files.delete(policyFile());
        Files.delete(path);
    }

    /// A tree is rebuilt on an empty volume only, or where that has been begun: what somebody has there would be overwritten.
    ///
    /// @param volume which one it is
    public void beginRestore(String volume) throws IOException {
        var root = path.getParent().getParent().getParent();
        if (Files.exists(restoring())) {
            var begun = Files.readString(restoring()).strip();
            if (!begun.equals(volume)) throw new IOException("volume " + begun + " has been half restored here: go on with that, or make a new volume");
            return;
        }
        try (var found = Files.list(root)) {
            var other = found.filter(file -> !path.startsWith(file)).findFirst();
            if (other.isPresent()) throw new IOException(root + " is not empty, there is " + other.get() + ": restore to a new volume");
        }
        Files.writeString(restoring(), volume + "\n");
    }

    public void endRestore() throws IOException {
        Files.deleteIfExists(restoring());
    }

    private Path restoring() {
        return path.resolve("restoring");
    }

    /// Makes a tier with a policy that explains itself.
    public void make(Bucket bucket) throws IOException {
        var root = path.getParent().getParent().getParent();
        var used = all(root).stream().map(other -> {
            try {
                return other.policy().index();
            } catch (IOException unreadable) {
                return 0;
            }
        }).toList();
        // Programs of the volume's owner that use the index begin with small numbers.
        int index = IntStream.iterate(INDEX_MAX, free -> free > 0, free -> free - 1).filter(free -> !used.contains(free)).findFirst()
                .orElseThrow(() -> new IOException("the volume has the maximum number of tiers"));
        for (var dir : List.of(path.getParent().getParent(), path.getParent(), path)) if (!Files.isDirectory(dir, LinkOption.NOFOLLOW_LINKS)) Files.createDirectory(dir, FOR_ROOT);
        var fresh = path.resolve("policy.conf.new");
        Files.writeString(fresh, Policy.text(index, bucket));
        Files.move(fresh, policyFile());
    }
}
