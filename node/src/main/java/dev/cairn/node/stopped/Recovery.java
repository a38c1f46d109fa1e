package dev.cairn.node.stopped;

import dev.cairn.block.DeviceException;
import dev.cairn.block.DeviceLabel;
import dev.cairn.block.Formats;
import dev.cairn.block.LabelProof;
import dev.cairn.block.LocalDevice;
import dev.cairn.block.VolumeDevices;
import dev.cairn.node.config.NodeConfig;
import dev.cairn.proto.RecoveredVolume;
import dev.cairn.quorum.journal.JournalException;
import dev.cairn.quorum.journal.JournalNotes;
import dev.cairn.quorum.journal.LogScan;
import dev.cairn.quorum.server.persistence.RecordedState;
import dev.cairn.quorum.state.ServerState;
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
            if (label.slots().isShared()) {
                ofSlots(devices, journals, acceptLoss, report);
            } else if (label.journalBorn()) {
                ofOnlySlot(devices, journals, acceptLoss, report);
            }
            return report.build();
        } catch (JournalException e) {
            throw new IOException(e.getMessage(), e);
        }
    }

    private static void ofSlots(VolumeDevices devices, List<Path> journals, boolean acceptLoss, RecoveredVolume.Builder report)
            throws IOException {
        if (devices.label().format() < Formats.V4) {
            throw new IOException(("the volume has format %d, whose journal is only in the slots' state directories; start the "
                    + "slots, and do what their status says").formatted(devices.label().format()));
        }
        if (devices.label().journalBorn()) {
            RecordedState.replace(devices.metadata(), devices.data(), whatIsLeft(devices, journals, true, acceptLoss, report));
            // Slots that have forgotten their votes must not form a group with one that remembers, so all of them become new slots.
            devices.refoundSlots();
            report.setJournalReplaced(true);
        }
    }

    private static void ofOnlySlot(VolumeDevices devices, List<Path> journals, boolean acceptLoss, RecoveredVolume.Builder report)
            throws IOException {
        // The files of an only slot end where the volume was upgraded.
        boolean filesSuffice = devices.label().format() < Formats.V4;
        var state = whatIsLeft(devices, journals, filesSuffice, acceptLoss, report);
        report.setJournalReplaced(report.getLossAccepted());
        if (!report.getLossAccepted()) {
            return;
        }
        if (filesSuffice) {
            JournalNotes.writeMark(devices.metadata(), devices.label().fsid(), state.eventNr());
            devices.metadata().flush();
        } else {
            RecordedState.replace(devices.metadata(), devices.data(), state);
        }
    }

    /// Notes in the report from when the state is, and whether it lacks something.
    private static ServerState whatIsLeft(VolumeDevices devices, List<Path> journals, boolean filesSuffice, boolean acceptLoss,
            RecoveredVolume.Builder report) throws IOException {
        var label = devices.label();
        var state = RecordedState.readWhatIsLeft(label, devices.metadata(), devices.data(), journals);
        var scan = LogScan.of(devices.metadata(), devices.data(), label.fsid());
        boolean incomplete = state == null || state.eventNr() < scan.durableEventNr() || (!filesSuffice && scan.newest().isEmpty());
        if (state == null || (incomplete && !acceptLoss)) {
            // This names what is missing.
            RecordedState.read(label, devices.metadata(), devices.data(), journals);
            throw new IOException("the volume's journal is incomplete; 'cairn check META DATA' says why");
        }
        scan.newest().ifPresent(newest -> report.setAsOfSeconds(newest.written().getEpochSecond()));
        report.setLossAccepted(incomplete);
        return state;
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
