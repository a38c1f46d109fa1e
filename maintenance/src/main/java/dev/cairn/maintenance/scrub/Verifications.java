package dev.cairn.maintenance.scrub;

import dev.cairn.proto.DiskScrub;
import dev.cairn.proto.Verification;
import dev.cairn.proto.VolumeDevice;
import java.time.Instant;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Supplier;

/// The passes over single devices that the server asks of this node, before it drops a copy and after a rebuild. They run beside a
/// scrub, and no operator stops them. [VerificationCore] has the rules. No method waits, and the [Scrubber] guards them all.
final class Verifications {
    private final DiskPass.Surroundings around;
    private final Supplier<Inspection> inspections;
    private final VerificationCore core;
    /// By device number.
    private final Map<Integer, DiskPass> running = new HashMap<>();

    Verifications(DiskPass.Surroundings around, Supplier<Inspection> inspections, List<DiskScrub> saved) {
        this.around = around;
        this.inspections = inspections;
        core = new VerificationCore(around.node(), saved);
    }

    /// @param damaged this node lists damage
    void tend(Map<Integer, VolumeDevice> devices, boolean damaged) {
        gather();
        around.live().chunks().verifying(running.values().stream().map(DiskPass::state).map(pass -> Verification.newBuilder()
                .setDevice(pass.getDevice()).setVersion(pass.getVerifyVersion()).setReadBytes(pass.getReadBytes()).build()).toList());
        for (var effect : core.reconcile(devices, damaged, System.nanoTime(), Instant.now().getEpochSecond())) {
            switch (effect) {
                case VerificationCore.Start(var from) -> {
                    end(from.getDevice());
                    running.put(from.getDevice(), new DiskPass(around, inspections.get(), from, _ -> {}).run(0));
                }
                case VerificationCore.Cancel(int device) -> end(device);
                case VerificationCore.ReportVerified(int device, long version) -> around.live().chunks().verified(device, version);
            }
        }
    }

    boolean isIdle() {
        return running.isEmpty();
    }

    private void end(int device) {
        Optional.ofNullable(running.remove(device)).ifPresent(DiskPass::cancel);
    }

    private void gather() {
        running.values().forEach(pass -> core.progressed(pass.state(), pass.failure().isPresent()));
    }

    List<DiskScrub> states() {
        gather();
        return core.states();
    }

    /// Returns the passes, whose threads end soon.
    List<DiskPass> cancel() {
        running.values().forEach(DiskPass::cancel);
        return List.copyOf(running.values());
    }
}
