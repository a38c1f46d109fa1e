package dev.cairn.node.cli.nodes;

import dev.cairn.block.DeviceLabel;
import dev.cairn.block.Formats;
import dev.cairn.block.LocalDevice;
import dev.cairn.block.VolumeDevices;
import dev.cairn.linux.FileNames;
import dev.cairn.maintenance.repair.VolumeRepair;
import dev.cairn.maintenance.scrub.Scrubber;
import dev.cairn.node.cli.CommandFailure;
import dev.cairn.node.cli.Progress;
import dev.cairn.node.config.LogSetup;
import dev.cairn.node.config.NodeConfig;
import dev.cairn.node.config.StateDirectory;
import dev.cairn.node.config.ThisUser;
import dev.cairn.node.layout.VolumeFiles;
import dev.cairn.node.stopped.DiskSet;
import dev.cairn.node.stopped.RepairText;
import dev.cairn.proto.CheckReport;
import dev.cairn.quorum.journal.JournalException;
import dev.cairn.quorum.state.ServerState;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.Callable;

/// `cairn check --repair`: plans, shows the plan, and carries it out when it is told to.
final class RepairRun {
    private final CheckCommand command;
    private volatile String step = "opening the volume";

    RepairRun(CheckCommand command) {
        this.command = command;
    }

    /// Returns whether the volume has been changed.
    boolean run() throws IOException {
        // A damaged block is a line of the report; the parts below would warn of it as well.
        LogSetup.level(NodeConfig.LogLevel.ERROR);
        NodeConfig.Volume volume = command.volume(command.where);
        CheckReport report = run(volume, command.yes && !command.dryRun, null);
        if (report.getProblemCount() > 0 && !command.json && !command.dryRun && isConfirmed()) {
            report = run(volume, true, report);
        }
        if (command.json) {
            command.json(report);
        } else if (report.getProblemCount() > 0) {
            command.print("nothing has been changed; to repair, run %s", command.repairCommand(" --yes"));
        } else {
            command.print("%s", report.getRepair().getApplied() ? "repaired" : "nothing to repair");
            command.printCounts(report);
        }
        command.failIf(report.getProblemCount() > 0);
        return report.getRepair().getApplied();
    }

    private static boolean isConfirmed() {
        String answer = Progress.personWatches() ? System.console().readLine("Repair the volume? Type yes: ") : null;
        return answer != null && answer.strip().equals("yes");
    }

    /// @param confirmed what the user has seen and confirmed, or null. The devices were only open for reading then, so this plans again
    private CheckReport run(NodeConfig.Volume volume, boolean applies, CheckReport confirmed) throws IOException {
        List<Path> journals = command.journals(VolumeFiles.fsid(volume, command.state()));
        var mode = applies ? LocalDevice.Mode.READ_WRITE : LocalDevice.Mode.READ_ONLY;
        try (var devices = VolumeFiles.openStopped(volume, journals, mode, VolumeDevices.NO_PROOF)) {
            DeviceLabel label = devices.label();
            devices.requireStopped();
            if (devices.lacking().isPresent()) {
                throw new CommandFailure("a repair needs every copy, but " + devices.lacking().get());
            }
            if (label.format() < Formats.V4) {
                throw new CommandFailure(("the volume has format %d, and a repair needs format 4: run %s first, "
                        + "or copy the files out with the mount option rescue").formatted(label.format(),
                        command.where.isEmpty() ? "'cairn upgrade --state STATE'" : "'cairn upgrade META DATA'"));
            }
            ServerState state = devices.state();
            if (state == null) {
                return CheckReport.getDefaultInstance();
            }
            if (confirmed != null && confirmed.getEventNr() != state.eventNr()) {
                throw new CommandFailure("the volume was used while the question waited; run the command again");
            }
            try (var repair = withProgress(() -> VolumeRepair.plan(state, devices.devices(), options()))) {
                if (confirmed == null && !command.json) {
                    RepairText.print(repair, line -> command.print("%s", line));
                    command.environment().out().flush();
                }
                CheckReport.Builder report = report(repair).setEventNr(state.eventNr());
                if (applies && repair.isNeeded()) {
                    apply(repair, devices, journals);
                    report.clearProblems().clearProblemCount().getRepairBuilder().setApplied(true);
                }
                return report.build();
            }
        } catch (JournalException e) {
            throw new IOException(e.getMessage(), e);
        }
    }

    private VolumeRepair.Options options() {
        Path scratch = command.scratch == null ? VolumeRepair.defaultScratch() : command.environment().absolute(command.scratch);
        return new VolumeRepair.Options(scratch, command.withoutTiers ? VolumeRepair.Tiers.LEFT_OUT : VolumeRepair.Tiers.REQUIRED,
                ThisUser.uid(), ThisUser.gid(), command.olderPermissions, now -> step = now);
    }

    private void apply(VolumeRepair repair, DiskSet devices, List<Path> journals) throws IOException {
        withProgress(() -> repair.apply(devices::replace));
        devices.afterReplacement().map(command.advice()::complete).ifPresent(command.progress()::warn);
        for (Path journal : journals) {
            var state = new StateDirectory(journal.getParent());
            if (Files.exists(state.scrubReport()) && state.secret().fsid() == devices.label().fsid()) {
                Scrubber.forgetMetadataDamage(state.scrubReport());
            }
        }
    }

    private CheckReport.Builder report(VolumeRepair repair) {
        List<String> problems = repair.problems();
        var report = CheckReport.newBuilder().addAllProblems(problems).setProblemCount(problems.size()).putAllChecked(repair.checked());
        report.getRepairBuilder().addAllProblems(problems);
        if (command.json) {
            report.addAllNotes(repair.notes());
            repair.forEachAffected(file -> {
                var line = report.getRepairBuilder().addFilesBuilder().setIno(file.ino()).setVerdict(RepairText.word(file.verdict()))
                        .addAllDetails(file.details());
                line.setPath(file.path() == null ? "" : FileNames.text(file.path()));
            });
        }
        return report;
    }

    private <T> T withProgress(Callable<T> work) throws IOException {
        return command.progress().during(() -> step, work);
    }
}
