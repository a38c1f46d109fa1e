package dev.cairn.tier;

import dev.cairn.block.Formats;
import dev.cairn.filesystem.names.Namespace;
import dev.cairn.linux.TrustedPath;
import dev.cairn.proto.Note;
import dev.cairn.text.ConfigText;
import dev.cairn.text.Reason;
import dev.cairn.tier.store.Bucket;
import dev.cairn.tier.store.ObjectStore;
import dev.cairn.transaction.SnapshotKind;
import dev.cairn.util.AtomicFile;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.FileAttribute;
import java.nio.file.attribute.PosixFilePermission;
import java.nio.file.attribute.PosixFilePermissions;
import java.security.SecureRandom;
import java.time.InstantSource;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Set;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.atomic.AtomicReference;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.slf4j.LoggerFactory;

/// Where a tier has its policy and its state: `.cairn/tiers/TIER` below the volume's root, for root only.
public record TierDirectory(Path path) {
    private static final FileAttribute<Set<PosixFilePermission>> FOR_ROOT = PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString("rwx------"));
    static final int INDEX_MAX = 255;
    public static final String POLICY = "policy.conf";
    /// Has the other volumes in the bucket, as an agent saw them last. While there are any, nothing is deleted there.
    public static final String SHARED = "shared";
    public static final String HISTORY = "history";
    public static final String RESTORING = "restoring";
    /// An empty file that tiers of older versions lack: see [PolicyValues]. Older agents would refuse a new setting in the policy.
    private static final String STRICT = "strict-policy";
    /// The name of the file that has a tier's name and number.
    public static final Pattern IDENTITY = Pattern.compile("identity\\.([a-z0-9-]+)\\.([0-9]{1,3})");

    /// @param dir any directory of a mounted volume
    public static TierDirectory of(Path dir, String name) throws IOException {
        return new TierDirectory(tiers(dir).resolve(name));
    }

    private static Path tiers(Path dir) throws IOException {
        return below(MountedVolume.rootOf(dir));
    }

    static Path below(Path root) {
        return root.resolve(Namespace.TIERS_HOME).resolve("tiers");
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
        return path.resolve(POLICY);
    }

    public boolean exists() {
        return Files.exists(policyFile());
    }

    /// Refuses a policy that somebody else could have written: it says where files go, and which credentials file may run a command.
    public Policy policy() throws IOException {
        try {
            return Policy.parse(TrustedPath.requireBelow(home(), policyFile(), ConfigText::read), isStrict());
        } catch (Policy.Invalid e) {
            throw new IOException(policyFile() + ": " + e.getMessage(), e);
        }
    }

    /// The volume's root.
    public Path root() {
        return home().getParent();
    }

    boolean isStrict() {
        return Files.exists(path.resolve(STRICT));
    }

    Path home() {
        return path.getParent().getParent();
    }

    /// Refuses a policy that contradicts the tier's identity.
    public Tier tier() throws IOException {
        var tier = identity();
        requireIndex(policy(), tier);
        return tier;
    }

    public void requireIndex(Policy policy, Tier tier) throws IOException {
        if (policy.index() != 0 && policy.index() != tier.index())
            throw new IOException("%s: index is %d, but this tier has the number %d for good: set index = %3$d".formatted(policyFile(), policy.index(), tier.index()));
    }

    /// Name and number are in every note, so no edit may change them. They are the name of an empty file, `identity.NAME.INDEX`.
    public Tier identity() throws IOException {
        var pinned = pinned();
        if (pinned == null) return identityOfFormat2();
        if (!pinned.name().equals(name()))
            throw new IOException(path + " is the directory of tier " + pinned.name() + ", renamed or copied: undo that; 'cairn tier add --help' says how to make a new tier");
        return pinned;
    }

    private Tier pinned() throws IOException {
        try (var files = Files.list(path)) {
            return files.map(file -> IDENTITY.matcher(file.getFileName().toString())).filter(Matcher::matches)
                    .map(match -> new Tier(match.group(1), Integer.parseInt(match.group(2)))).findFirst().orElse(null);
        }
    }

    /// What the oldest copy says; null if there is none.
    private Tier identityInNotes() throws IOException {
        try (var volume = MountedVolume.of(path)) {
            // The walk is long only when there are copies that no other tier explains.
            if (!Files.exists(path.resolve("place")) && indexesOfOthers().containsAll(volume.indexesWithCopies())) return null;
            var file = volume.findFile(found -> found.holders().contains(name()));
            for (int index = INDEX_MAX; file != null && index > 0; index--)
                if (file.copy(name()) != null && file.notes().containsKey(new Tier(name(), index).reference(file.copy(name()).object()))) return new Tier(name(), index);
        }
        return null;
    }

    /// Older versions kept the number only in the policy, which may have been edited since.
    private Tier identityOfFormat2() throws IOException {
        var noted = identityInNotes();
        if (noted != null) return noted;
        int index = policy().index();
        if (index < 1 || index > INDEX_MAX || indexesOfOthers().contains(index))
            throw new IOException("%s: index is %d: want a number from 1 to %d that no other tier has".formatted(policyFile(), index, INDEX_MAX));
        return new Tier(name(), index);
    }

    private List<Integer> indexesOfOthers() throws IOException {
        var used = new ArrayList<Integer>();
        try (var dirs = Files.list(path.getParent())) {
            for (var other : dirs.filter(dir -> Files.isDirectory(dir) && !dir.equals(path)).map(TierDirectory::new).toList()) {
                var pinned = other.pinned();
                try {
                    used.add(pinned != null ? pinned.index() : other.policy().index());
                } catch (IOException unreadable) {
                    // That tier reports its own policy. Its copies still show its number.
                }
            }
        }
        return used;
    }

    public void pin(Tier tier) throws IOException {
        create("identity." + tier.name() + "." + tier.index());
    }

    private void create(String name) throws IOException {
        Files.write(path.resolve(name), new byte[0], StandardOpenOption.CREATE, StandardOpenOption.WRITE);
    }

    /// Opens the volume for an agent or a command. The caller closes the context's volume, or ends.
    public TierContext open(ObjectStore store) throws IOException {
        // A verification may last for days, and must not delete by a policy that has changed since.
        var volume = MountedVolume.of(path);
        var keep = new KeepFile(volume.state(name()));
        var history = new AtomicReference<>(KeepRules.history(keep.read(), policy()));
        return TierContext.of(volume, tier(), store, InstantSource.system(), new SecureRandom()).withHistory(() -> {
            try {
                history.set(KeepRules.history(keep.read(), policy()));
            } catch (IOException e) {
                LoggerFactory.getLogger(TierDirectory.class).warn("{}; the previous policy stays in force", Reason.of(e));
            }
            return history.get();
        });
    }

    /// The time in force, which may still be longer than the policy's.
    public long keepDeletedSeconds() throws IOException {
        try (var volume = MountedVolume.of(path)) {
            return KeepRules.follow(new KeepFile(volume.state(name())).read(), policy()).getDeleted().getInForceSec();
        }
    }

    public List<String> sharedWith() throws IOException {
        try (var volume = MountedVolume.of(path)) {
            return Stream.of(volume.state(name()).line(SHARED).split(" ")).filter(other -> !other.isEmpty()).toList();
        }
    }

    public void sharedWith(List<String> volumes) throws IOException {
        try (var volume = MountedVolume.of(path)) {
            volume.state(name()).replace(SHARED, String.join(" ", volumes));
        }
    }

    /// Refuses while a file needs the tier, and changes nothing.
    ///
    /// @return the number of deleted files that this tier could still bring back
    public long requireRemovable() throws IOException {
        var tier = tier();
        try (var volume = MountedVolume.of(path)) {
            refuseIfFound(volume, volume.findFile(file -> file.offlineBlocks() > 0 && tier.copy(file) != null));
            var deleted = new AtomicLong();
            volume.deleted(0, 0, row -> {
                if (tier.copy(TierFile.of(row)) != null) deleted.incrementAndGet();
                return true;
            });
            return deleted.get();
        }
    }

    private static void refuseIfFound(Volume volume, TierFile offline) throws IOException {
        if (offline != null) throw new IOException(volume.path(offline.ino()) + " is offline and needs this tier: 'cairn stage -r DIR' brings it back");
    }

    /// Takes a tier away that no file needs. What is in the bucket stays there.
    public void remove() throws IOException {
        var tier = tier();
        try (var volume = MountedVolume.of(path)) {
            requireRemovable();
            volume.deleteTemporarySnapshots(snapshot -> SnapshotKind.RESTORE_POINT.includes(snapshot, name()));
            refuseIfFound(volume, volume.findFile(file -> {
                if (file.offlineBlocks() == 0) volume.note(file.ino(), tier.forgotten(file));
                return file.offlineBlocks() > 0 && tier.copy(file) != null;
            }));
            volume.having(Tier.KEPT + name(), ino -> {
                var inode = volume.file(ino);
                if (inode != null) volume.note(ino, tier.forgotten(inode));
                return true;
            });
            // Nothing would bring them back any more.
            volume.deleted(0, 0, row -> {
                var notes = tier.forgotten(TierFile.of(row)).getNotesList().stream().map(Note::getName).toList();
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

    /// @param volume which one it is, and which state and part of it
    public void beginRestore(String volume) throws IOException {
        requireRestorable(volume);
        AtomicFile.store(restoring(), fresh -> Files.writeString(fresh, volume + "\n"));
    }

    /// A tree is rebuilt on an empty volume only, or where that has been begun: what somebody has there would be overwritten.
    public void requireRestorable(String volume) throws IOException {
        var root = root();
        var begun = Files.exists(restoring()) ? Files.readString(restoring()).strip() : null;
        if (volume.equals(begun)) return;
        try (var found = Files.list(root)) {
            var other = found.filter(file -> !path.startsWith(file)).findFirst();
            if (other.isPresent() && begun != null) throw new IOException("volume " + begun + " has been half restored here: finish that restore, or make a new volume");
            if (other.isPresent()) throw new IOException(root + " is not empty, there is " + other.get() + ": restore to a new volume, or see 'cairn tier extract --help'");
        }
    }

    public void endRestore() throws IOException {
        Files.deleteIfExists(restoring());
    }

    private Path restoring() {
        return path.resolve(RESTORING);
    }

    /// Makes a tier with a policy that explains itself.
    public void make(Bucket bucket) throws IOException {
        if (Files.notExists(home(), LinkOption.NOFOLLOW_LINKS)) Files.createDirectory(home(), FOR_ROOT);
        TrustedPath.requireBelow(home(), policyFile(), held -> Files.createDirectories(held.getParent(), FOR_ROOT));
        var used = indexesOfOthers();
        boolean proves;
        try (var volume = MountedVolume.of(path)) {
            proves = volume.hasFormat(Formats.V4);
            used.addAll(volume.indexesWithCopies());
        }
        // A tier whose policy or directory was deleted gets its number back. Programs of the volume's owner that use the index begin with small numbers.
        var known = pinned() != null ? identity() : identityInNotes();
        int index = known != null ? known.index() : IntStream.iterate(INDEX_MAX, free -> free > 0, free -> free - 1).filter(free -> !used.contains(free)).findFirst()
                .orElseThrow(() -> new IOException("the volume has the maximum number of tiers"));
        pin(new Tier(name(), index));
        create(STRICT);
        var fresh = path.resolve("policy.conf.new");
        try {
            Files.writeString(fresh, Policy.text(index, bucket, proves));
            Files.setPosixFilePermissions(fresh, PosixFilePermissions.fromString("rw-------"));
        } catch (IOException e) {
            throw new IOException("cannot write " + policyFile() + " (" + Reason.of(e) + "): on a full volume, free one MiB and try again", e);
        }
        Files.move(fresh, policyFile());
    }
}
