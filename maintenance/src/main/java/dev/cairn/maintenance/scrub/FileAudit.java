package dev.cairn.maintenance.scrub;

import dev.cairn.allocator.ExtentSet;
import dev.cairn.block.Extent;
import dev.cairn.block.Formats;
import dev.cairn.filesystem.Attributes;
import dev.cairn.filesystem.Digests;
import dev.cairn.filesystem.ScrubNote;
import dev.cairn.filesystem.data.Scrubbing;
import dev.cairn.filesystem.values.Time;
import dev.cairn.proto.Damage;
import dev.cairn.proto.SoundBlocks;
import dev.cairn.transaction.Errno;
import java.security.MessageDigest;
import java.util.HexFormat;
import java.util.LinkedHashMap;
import java.util.Objects;
import java.util.SequencedMap;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.jspecify.annotations.NullMarked;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Adds up the sound blocks of each file, compares its SHA-256, and stores the result for `cairn audit`. The class is thread-safe.
@NullMarked
final class FileAudit {
    private static final Logger LOG = LoggerFactory.getLogger(FileAudit.class);
    /// Beyond this the oldest files that are proven only in part are forgotten, and get no note.
    /// One disk may be terabytes of stripes ahead of another.
    private static final long PARTIAL_EXTENTS_MAX = Runtime.getRuntime().maxMemory() / 512;
    private static final int PARTIAL_FILES_MAX = 1 << 16;

    private final ScrubView live;
    private final DamageReporter reporter;
    /// The sound blocks of files that span devices or windows. Guarded by itself.
    private final SequencedMap<FileVersion, ExtentSet> partial = new LinkedHashMap<>();
    private long partialExtents;
    /// Another device may prove the last blocks of such a file later.
    private final Set<FileVersion> wrongDigests = ConcurrentHashMap.newKeySet();

    FileAudit(ScrubView live, DamageReporter reporter) {
        this.live = live;
        this.reporter = reporter;
    }

    /// A file gets its note when all its online blocks have been found sound, on whichever devices.
    void record(SoundBlocks sound) {
        var file = new FileVersion(sound.getIno(), sound.getDataVersion());
        try {
            boolean matches = sound.getSha256().isEmpty() || compareDigest(file, sound.getSha256().toByteArray());
            if (!matches) {
                wrongDigests.add(file);
            }
            if (completes(file, sound) || !matches) {
                note(file, !wrongDigests.contains(file));
            }
        } catch (Errno.Failure e) {
            reporter.unreadable(live, file.ino(), e);
        }
    }

    private boolean completes(FileVersion file, SoundBlocks sound) {
        synchronized (partial) {
            var blocks = Objects.requireNonNullElseGet(partial.remove(file), ExtentSet::new);
            partialExtents -= blocks.extents();
            Extent.of(sound.getBlocksList()).forEach(blocks::include);
            boolean whole = blocks.blocks() >= sound.getOnlineBlocks();
            if (!whole && !blocks.isEmpty()) {
                partial.put(file, blocks);
                partialExtents += blocks.extents();
            }
            while (partialExtents > PARTIAL_EXTENTS_MAX || partial.size() > PARTIAL_FILES_MAX) {
                partialExtents -= partial.pollFirstEntry().getValue().extents();
            }
            return whole;
        }
    }

    /// Lost metadata where the note would lie is no damage of this file.
    void note(FileVersion file, boolean sound) {
        try {
            live.tryChange(tx -> {
                if (tx.format() >= Formats.V4) {
                    ScrubNote.record(tx, file.ino(), file.dataVersion(), sound, Time.now());
                }
            });
        } catch (Errno.Failure e) {
            live.requireWorking();
            LOG.warn("inode {}: cannot record the scrub's result ({})", file.ino(), e.errno());
        }
    }

    private boolean compareDigest(FileVersion file, byte[] computed) {
        byte[] known = live.get(tx -> {
            var now = Attributes.get(tx, file.ino());
            // The sweep has held no lock, so its digest counts only for a file that has kept its blocks.
            return now.dataVersion == file.dataVersion() && now.offlineBlocks == 0 ? Digests.known(tx, now) : computed;
        });
        if (known == null) {
            live.tryChange(tx -> Digests.record(tx, file.ino(), file.dataVersion(), computed));
        } else if (!MessageDigest.isEqual(known, computed)) {
            var what = "its SHA-256 is " + HexFormat.of().formatHex(computed) + " instead of " + HexFormat.of().formatHex(known);
            reporter.report(live, Damage.Kind.SHA256, file, what);
            var first = live.get(tx -> Scrubbing.nextOnline(tx, Attributes.get(tx, file.ino()), 0));
            reporter.reportInSnapshots(Damage.Kind.SHA256, file, what, tx -> first != null
                    && Scrubbing.shares(tx, file.ino(), 0, first) && Attributes.get(tx, file.ino()).dataVersion == file.dataVersion());
            return false;
        }
        return true;
    }
}
