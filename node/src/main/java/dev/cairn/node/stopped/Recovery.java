package dev.cairn.node.stopped;

import dev.cairn.block.DeviceException;
import dev.cairn.block.DeviceLabel;
import dev.cairn.block.Formats;
import dev.cairn.block.LabelProof;
import dev.cairn.block.LocalDevice;
import dev.cairn.block.VolumeDevices;
import dev.cairn.linux.ProcFiles;
import dev.cairn.node.config.NodeConfig;
import dev.cairn.proto.RecoveredVolume;
import dev.cairn.proto.VolumeHistory;
import dev.cairn.quorum.history.HistoryRule;
import dev.cairn.quorum.history.HistoryText;
import dev.cairn.quorum.history.NewHistory;
import dev.cairn.quorum.journal.JournalException;
import dev.cairn.quorum.journal.JournalNotes;
import dev.cairn.quorum.journal.LogScan;
import dev.cairn.quorum.server.persistence.PairStamps;
import dev.cairn.quorum.server.persistence.RecordedState;
import dev.cairn.quorum.state.ServerState;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;

/// Makes a stopped volume start again when it has lost a label, its slots' files, or the end of its journal. Every step can be
/// interrupted and repeated.
///
/// @param dryRun the devices are only read
public record Recovery(NodeConfig.Devices volume, HistoryRule.Consent consent, boolean dryRun) {
    /// Rebuilds a lost label on the operator's word, and does nothing else.
    public RecoveredVolume label() throws IOException {
        try (var devices = open(LabelProof.NONE_NEEDED)) {
            return report(devices).build();
        }
    }

    /// @param journals the directories of this machine's slots; they need not exist
    public RecoveredVolume run(List<Path> journals) throws IOException {
        try (var devices = open(provedBy(new ContentProof(journals)))) {
            var label = devices.label();
            var report = report(devices);
            // Nothing else is known to be wrong, and new journals for all slots are no small step.
            if (devices.labelLost().isPresent() && consent.equals(HistoryRule.Consent.NONE)) {
                return report.build();
            }
            if (label.slots().isShared()) {
                ofSlots(devices, journals, report);
            } else if (label.journalBorn()) {
                ofOnlySlot(devices, journals, report);
            }
            return report.build();
        } catch (JournalException e) {
            throw new IOException(e.getMessage(), e);
        }
    }

    private void ofSlots(VolumeDevices devices, List<Path> journals, RecoveredVolume.Builder report) throws IOException {
        if (devices.label().format() < Formats.V4) {
            throw new IOException(("the volume has format %d, whose journal is only in the slots' state directories; start the "
                    + "slots, and do what their status says").formatted(devices.label().format()));
        }
        if (devices.label().journalBorn()) {
            var state = whatIsLeft(devices, journals, true, report.setJournalReplaced(true));
            if (!dryRun) {
                beginHistory(devices, state, report);
                // Slots that have forgotten their votes must not form a group with one that remembers, so all of them become new slots.
                devices.refoundSlots();
            }
        }
    }

    private void ofOnlySlot(VolumeDevices devices, List<Path> journals, RecoveredVolume.Builder report) throws IOException {
        // The files of an only slot end where the volume was upgraded.
        boolean filesSuffice = devices.label().format() < Formats.V4;
        var state = whatIsLeft(devices, journals, filesSuffice, report);
        report.setJournalReplaced(report.getLossAccepted());
        if (!report.getLossAccepted() || dryRun) {
            return;
        }
        if (filesSuffice) {
            JournalNotes.writeMark(devices.metadata(), devices.label().fsid(), state.eventNr());
            devices.metadata().flush();
        } else {
            beginHistory(devices, state, report);
        }
    }

    private static void beginHistory(VolumeDevices devices, ServerState state, RecoveredVolume.Builder report) throws IOException {
        var first = NewHistory.now(VolumeHistory.Cause.RECOVERY, ProcFiles.hostName())
                .begin(state, state, report.getEndedClientsCount() > 0);
        RecordedState.replace(devices.metadata(), devices.data(), first);
        report.setHistory(HistoryRule.of(first).name());
    }

    /// Notes in the report from when the state is, and whether it lacks something.
    private ServerState whatIsLeft(VolumeDevices devices, List<Path> journals, boolean filesSuffice, RecoveredVolume.Builder report)
            throws IOException {
        var label = devices.label();
        var state = RecordedState.readWhatIsLeft(label, devices.metadata(), devices.data(), journals);
        var scan = LogScan.of(devices.metadata(), devices.data(), label.fsid());
        boolean incomplete = state == null || state.eventNr() < scan.durableEventNr() || (!filesSuffice && scan.newest().isEmpty());
        if (state == null || (incomplete && !consent.acceptLoss())) {
            // This names what is missing.
            RecordedState.read(label, devices.metadata(), devices.data(), journals);
            throw new IOException("the volume's journal is incomplete; 'cairn check META DATA' says why");
        }
        var refused = new PairStamps(devices.metadata(), devices.data()).refusedBy(state);
        var rule = HistoryRule.of(state);
        for (var point : refused) {
            boolean isOfLostEnd = rule.isOwn(point) && !rule.diverges(point) && point.getEventNr() > state.eventNr()
                    && point.getEventNr() <= scan.durableEventNr();
            if (!isOfLostEnd && !consent.givesUp(rule, point)) {
                throw PairStamps.refusal(state, refused);
            }
        }
        scan.newest().ifPresent(newest -> report.setAsOfSeconds(newest.written().getEpochSecond()));
        if (!refused.isEmpty()) {
            report.addGivenUp(new HistoryText(rule).others(refused));
        }
        report.setLossAccepted(incomplete || !refused.isEmpty());
        // Only a whole journal on the device has every revocation. The files of a slot may lag.
        if (report.getLossAccepted() || (report.getJournalReplaced() && (scan.newest().isEmpty() || state.journalBlocks().isEmpty()))) {
            report.addAllEndedClients(state.clientKeys().names());
        }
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

    private VolumeDevices open(LabelProof proof) throws IOException {
        StoppedVolume.requireSilent(StoppedVolume.label(volume).slots());
        return VolumeDevices.open(volume.meta(), volume.data(), dryRun ? LocalDevice.Mode.READ_ONLY : LocalDevice.Mode.READ_WRITE, proof);
    }

    private RecoveredVolume.Builder report(VolumeDevices devices) {
        return RecoveredVolume.newBuilder().setFsid(devices.label().fsidText()).setDryRun(dryRun)
                .setLabelRebuilt(devices.labelLost().map(LocalDevice::name).orElse(""));
    }
}
