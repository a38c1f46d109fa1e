package dev.cairn.maintenance.scrub;

import dev.cairn.proto.DiskScrub;
import dev.cairn.proto.VolumeDevice;
import java.time.Duration;
import java.time.Instant;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.function.Supplier;

/// The passes over single devices that the server asks of this node, before it drops a copy and after a rebuild. They run beside a
/// scrub, and no operator stops them. No method waits, and the [Scrubber] guards them all.
final class Verifications {
    private static final Duration RETRY_AFTER = Duration.ofSeconds(10);

    /// What can settle a block that is bad here while its other copy is out.
    private record Circumstances(List<Integer> out, boolean damaged) {}

    private record Entry(DiskPass pass, Circumstances circumstances, long sinceNanos) {}

    private final DiskPass.Surroundings around;
    private final Supplier<Inspection> inspections;
    /// The latest of each device, by its number.
    private final Map<Integer, DiskScrub> states = new TreeMap<>();
    private final Map<Integer, Entry> running = new HashMap<>();

    Verifications(DiskPass.Surroundings around, Supplier<Inspection> inspections, List<DiskScrub> saved) {
        this.around = around;
        this.inspections = inspections;
        saved.forEach(state -> states.put(state.getDevice(), state));
    }

    /// @param damaged this node lists damage
    void tend(Map<Integer, VolumeDevice> devices, boolean damaged) {
        for (var state : states()) {
            var device = devices.get(state.getDevice());
            if (device == null || !isAsked(device) || device.getVerifyVersion() != state.getVerifyVersion()) {
                Optional.ofNullable(running.remove(state.getDevice())).ifPresent(entry -> entry.pass.cancel());
                if (!state.getFinished() || state.hasSkippedFrom()) {
                    states.remove(state.getDevice());
                }
            }
        }
        var out = devices.values().stream().filter(VolumeDevice::getOut).map(VolumeDevice::getNr).toList();
        devices.values().stream().filter(device -> isAsked(device) && !device.getOut())
                .forEach(device -> tend(device, new Circumstances(out, damaged)));
    }

    private void tend(VolumeDevice device, Circumstances now) {
        var state = states.get(device.getNr());
        var entry = running.get(device.getNr());
        boolean mayRetry = entry == null || System.nanoTime() - entry.sinceNanos > RETRY_AFTER.toNanos();
        if (state == null || state.getVerifyVersion() != device.getVerifyVersion() || (state.getLeavingOnly() && device.getVerifyAll())) {
            start(DiskScrub.newBuilder().setDevice(device.getNr()).setVerifyVersion(device.getVerifyVersion())
                    .setLeavingOnly(!device.getVerifyAll()).setStartedSec(Instant.now().getEpochSecond()).build(), now);
        } else if (!state.getFinished()) {
            if (entry == null || (mayRetry && entry.pass.failure().isPresent())) {
                start(state, now);
            }
        } else if (!state.hasSkippedFrom()) {
            around.live().chunks().verified(device.getNr(), state.getVerifyVersion());
        } else if (entry == null || (mayRetry && !(state.getUndecided() && now.equals(entry.circumstances)))) {
            start(DiskPass.returning(state), now);
        }
    }

    private boolean isAsked(VolumeDevice device) {
        return device.getVerifyVersion() != 0 && device.getVerifier().equals(around.node());
    }

    private void start(DiskScrub from, Circumstances now) {
        // A pass that ends undecided has listed damage itself.
        var entry = new Entry(new DiskPass(around, inspections.get(), from, _ -> {}).run(0), new Circumstances(now.out, true),
                System.nanoTime());
        Optional.ofNullable(running.put(from.getDevice(), entry)).ifPresent(former -> former.pass.cancel());
    }

    List<DiskScrub> states() {
        running.forEach((nr, entry) -> states.put(nr, entry.pass.state()));
        return List.copyOf(states.values());
    }

    /// Returns the passes, whose threads end soon.
    List<DiskPass> cancel() {
        var ending = running.values().stream().map(Entry::pass).toList();
        ending.forEach(DiskPass::cancel);
        return ending;
    }
}
