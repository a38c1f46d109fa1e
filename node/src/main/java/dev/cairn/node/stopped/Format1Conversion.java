package dev.cairn.node.stopped;

import dev.cairn.allocator.ReservePolicy;
import dev.cairn.block.Formats;
import dev.cairn.block.VolumeDevices;
import dev.cairn.filesystem.Format1Items;
import dev.cairn.filesystem.client.VolumeClient;
import dev.cairn.node.config.Advice;
import dev.cairn.quorum.journal.Format1Journal;
import dev.cairn.quorum.server.persistence.RecordedState;
import dev.cairn.text.Bytes;
import dev.cairn.transaction.CommittedItems;
import dev.cairn.transaction.mount.Operation;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicReference;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Brings a volume of format 1 to the newest format. A crash may come between any two writes:
///
///     checks, new journal beside the old one --> labels --> old journal deleted --> items ([Format1Items])
///
/// Before the labels change, the old program can still use the volume, and the conversion starts over. Afterwards the old program
/// refuses it, and the next start goes on.
public final class Format1Conversion {
    /// How [#progress] begins.
    public static final String CONVERTING = "converting the volume from format 1: ";

    private static final Logger LOG = LoggerFactory.getLogger(Format1Conversion.class);
    private static final Duration STEP_WITHIN = Duration.ofMinutes(10);
    private static final Duration GROW_AFTER = Duration.ofMinutes(1);
    private static final Duration LOOK_AGAIN = Duration.ofMillis(200);
    private static final long CACHE_BYTES = 32 << 20;

    /// Of the one node of this process; null while it converts nothing.
    private static volatile Supplier<String> progress;
    private static volatile long inodesInAll;

    private Format1Conversion() {}

    /// How far the conversion is, while this process runs one.
    public static Optional<String> progress() {
        return Optional.ofNullable(progress).map(step -> CONVERTING + step.get());
    }

    /// Converts journal and labels when a node starts. Does nothing to a volume of a later format.
    public static void atStart(VolumeDevices devices, Path journal) throws IOException {
        if (devices.label().format() == Formats.V1 && devices.label().slots().isShared()) {
            throw new IOException("the volume has format 1 and several quorum slots: stop all its nodes, run 'cairn upgrade %s %s' once, "
                    .formatted(Advice.quote(devices.metadata().name()), Advice.quote(devices.data().name())) + "then mount it again");
        }
        if (devices.label().format() == Formats.V1) ofOnlySlot(devices, journal);
        else deleteOldJournal(journal);
    }

    public static void ofOnlySlot(VolumeDevices devices, Path journal) throws IOException {
        var label = devices.label();
        if (label.journalBorn()) check(devices, journal);
        if (label.journalBorn() || Format1Journal.isIn(journal)) Format1Journal.convert(journal, label.fsid(), devices.data());
        StoppedVolume.raiseFormat(devices, RecordedState.read(journal, label.fsid()));
        LOG.info("volume {} had format 1 and has format {} now", label.fsidText(), Formats.DEFAULT);
        deleteOldJournal(journal);
    }

    /// The journal of several slots needs no conversion. No other node may have the devices.
    public static void ofSlots(VolumeDevices devices, Path journal) throws IOException {
        if (devices.label().journalBorn()) check(devices, journal);
        StoppedVolume.raiseFormat(devices, null);
        deleteOldJournal(journal);
    }

    private static void deleteOldJournal(Path journal) throws IOException {
        if (Format1Journal.isIn(journal)) Format1Journal.delete(journal);
    }

    /// Finds what would stop the conversion half-way while the old program can still use the volume.
    private static void check(VolumeDevices devices, Path journal) throws IOException {
        long fsid = devices.label().fsid();
        var state = RecordedState.read(journal, fsid);
        if (state == null) throw new IOException(journal + " holds no journal of this volume; name the state directory that its node had");
        long bytes;
        try {
            progress = () -> "%d inodes checked".formatted(inodesInAll);
            bytes = Format1Items.growthBytes(new CommittedItems(state.manifest(), devices.metadata(), fsid, CACHE_BYTES),
                    inodes -> inodesInAll = inodes);
        } catch (CommittedItems.Unreadable e) {
            throw new IOException("the volume stays at format 1, because its metadata cannot be read: %s; copy its files with the old Cairn"
                    .formatted(e.getMessage()), e);
        } finally {
            progress = null;
        }
        var space = state.report().getMetadata();
        long kept = new ReservePolicy(space.getTotal(), state.geometry().getDataBlocks()).reserve(1) / 2;
        long lacking = bytes - (space.getTotal() - space.getUsed() - kept) * space.getBlockBytes();
        if (lacking > 0) {
            throw new IOException("the volume stays at format 1, because its metadata device lacks %s; delete files or resize it with the "
                    .formatted(Bytes.human(lacking)) + "old Cairn");
        }
    }

    /// Converts the items that are still old, before the client does anything else.
    ///
    /// @param grow makes the volume use all of its metadata device
    public static void items(VolumeClient client, Runnable grow) throws IOException {
        try {
            // A mount that the server gives up loses its open transaction, so only a pass that changes nothing proves the end.
            var pass = pass(client, grow, "converted");
            while (pass.converted() > 0) pass = pass(client, grow, "verified");
            var last = pass;
            client.run("convert", Operation.Hold.MODIFY, tx -> Format1Items.finish(tx, last), STEP_WITHIN, Format1Conversion::stopped);
            client.commit(STEP_WITHIN, Format1Conversion::stopped);
            LOG.info("{} inodes are converted from format 1", last.inodes());
        } finally {
            progress = null;
        }
    }

    private static Format1Items.Pass pass(VolumeClient client, Runnable grow, String verb) throws IOException {
        var reached = new AtomicReference<>(Format1Items.Pass.START);
        progress = () -> "%d%s inodes %s".formatted(reached.get().inodes(), inodesInAll == 0 ? "" : " of " + inodesInAll, verb);
        long movedNanos = System.nanoTime();
        while (reached.get().next() != null) {
            var from = reached.get();
            // On a full volume merging has to free the old versions first.
            client.run("convert", Operation.Hold.MAY_ALLOCATE, tx -> reached.set(tx.metadataScarce() ? from : Format1Items.step(tx, from)),
                    STEP_WITHIN, Format1Conversion::stopped);
            if (!reached.get().equals(from)) {
                movedNanos = System.nanoTime();
            } else if (System.nanoTime() - movedNanos < STEP_WITHIN.toNanos()) {
                if (System.nanoTime() - movedNanos > GROW_AFTER.toNanos()) grow.run();
                LockSupport.parkNanos(LOOK_AGAIN.toNanos());
            } else {
                throw new IOException("the conversion from format 1 has no room: enlarge the metadata device, then start again");
            }
        }
        client.commit(STEP_WITHIN, Format1Conversion::stopped);
        inodesInAll = reached.get().inodes();
        return reached.get();
    }

    private static String stopped() {
        return "the conversion from format 1 has stopped; the log says why, and the next start resumes it";
    }
}
