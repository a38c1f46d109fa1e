package dev.cairn.node;

import dev.cairn.block.DeviceException;
import dev.cairn.block.DeviceLabel;
import dev.cairn.block.Formats;
import dev.cairn.block.LabelProof;
import dev.cairn.block.LocalDevice;
import dev.cairn.block.VolumeDevices;
import dev.cairn.proto.RecoveredVolume;
import dev.cairn.quorum.journal.JournalException;
import dev.cairn.quorum.journal.JournalNotes;
import dev.cairn.quorum.journal.LogScan;
import dev.cairn.quorum.server.RecordedState;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;

/// Makes a stopped volume start again when it has lost a label, its slots' files, or the end of its journal. Every step can be
/// interrupted and repeated.
public final class Recovery {
    private Recovery() {}

    /// Rebuilds a lost label on the operator's word, and does nothing else.
    public static RecoveredVolume label(NodeConfig.Devices volume) throws IOException {
        try (var devices = open(volume, LabelProof.NONE_NEEDED)) {
            return report(devices).build();
        }
    }

    /// @param journals   the directories of this machine's slots; they need not exist
    /// @param acceptLoss go on with a journal that is older than the devices
    public static RecoveredVolume run(NodeConfig.Devices volume, List<Path> journals, boolean acceptLoss) throws IOException {
        try (var devices = open(volume, provedBy(new ContentProof(journals)))) {
            var label = devices.label();
            var report = report(devices);
            // Nothing else is known to be wrong, and new journals for all slots are no small step.
            if (devices.labelLost().isPresent() && !acceptLoss) {
                return report.build();
            }
            if (label.format() < Formats.V4 && label.slots().isShared()) {
                throw new IOException(("the volume has format %d, whose journal is only in the slots' state directories; start the "
                        + "slots, and do what their status says").formatted(label.format()));
            }
            if (label.journalBorn()) {
                journal(devices, journals, acceptLoss, report);
            }
            return report.build();
        } catch (JournalException e) {
            throw new IOException(e.getMessage(), e);
        }
    }

    private static void journal(VolumeDevices devices, List<Path> journals, boolean acceptLoss, RecoveredVolume.Builder report)
            throws IOException {
        var label = devices.label();
        var state = RecordedState.readWhatIsLeft(label, devices.metadata(), devices.data(), journals);
        var scan = LogScan.of(devices.metadata(), devices.data(), label.fsid());
        boolean incomplete = state == null || state.eventNr() < scan.durableEventNr() || lacksJournal(label, scan);
        if (state == null || (incomplete && !acceptLoss)) {
            // This names what is missing.
            RecordedState.read(label, devices.metadata(), devices.data(), journals);
            throw new IOException("the volume's journal is incomplete; 'cairn check META DATA' says why");
        }
        scan.newest().ifPresent(newest -> report.setAsOfSeconds(newest.written().getEpochSecond()));
        report.setLossAccepted(incomplete).setJournalReplaced(incomplete || label.slots().isShared());
        if (!report.getJournalReplaced()) {
            return;
        }
        if (label.format() < Formats.V4) {
            JournalNotes.writeMark(devices.metadata(), label.fsid(), state.eventNr());
            devices.metadata().flush();
            return;
        }
        RecordedState.replace(devices.metadata(), devices.data(), state);
        // Slots that have forgotten their votes must not form a group with one that remembers, so all of them become new slots.
        if (label.slots().isShared()) {
            devices.refoundSlots();
        }
    }

    /// The files of an only slot end where the volume was upgraded.
    private static boolean lacksJournal(DeviceLabel label, LogScan scan) {
        return label.format() >= Formats.V4 && !label.slots().isShared() && scan.newest().isEmpty();
    }

    private static LabelProof provedBy(ContentProof proof) {
        return (label, lost, metadata, data) -> {
            if (proof.belongs(label, lost, metadata, data)) {
                return true;
            }
            throw new DeviceException(("%s: has no sound Cairn label, and nothing on it shows that it is the %s device of volume %s. "
                    + "Check the path. If you are certain, 'cairn recover --force-label META DATA' writes the label all the same")
                    .formatted((lost == DeviceLabel.Role.METADATA ? metadata : data).name(), lost.word(), label.fsidText()));
        };
    }

    private static VolumeDevices open(NodeConfig.Devices volume, LabelProof proof) throws IOException {
        StoppedVolume.requireSilent(StoppedVolume.label(volume).slots());
        return VolumeDevices.open(volume.meta(), volume.data(), LocalDevice.Mode.READ_WRITE, proof);
    }

    private static RecoveredVolume.Builder report(VolumeDevices devices) {
        return RecoveredVolume.newBuilder().setFsid(devices.label().fsidText())
                .setLabelRebuilt(devices.labelLost().map(LocalDevice::name).orElse(""));
    }
}
