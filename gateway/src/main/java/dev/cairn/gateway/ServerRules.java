package dev.cairn.gateway;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;
import org.jspecify.annotations.NullMarked;

/// Keeps the server of one protocol running with the latest configuration, and judges it as a client would.
///
///     stopped --wanted--> starting --answers--> serving --a change--> starting, or stopped if the change needs a restart
///     starting, serving --silent for too long, or not wanted--> stopping --its unit has ended--> stopped
@NullMarked
final class ServerRules {
    private enum State { STOPPED, STARTING, SERVING, STOPPING }

    private static final Duration STARTS_WITHIN = Duration.ofSeconds(30);
    /// From the last sign of life to the start of a probe that stays unanswered.
    private static final Duration SILENCE_MAX = Duration.ofSeconds(20);
    /// A busy server is never restarted, but the operator hears of it.
    private static final Duration BUSY_MAX = Duration.ofMinutes(2);
    /// A second hang within this time moves the address.
    private static final Duration HANG_REMEMBERED = Duration.ofMinutes(10);
    /// If a crash of the node has ended the server, systemd stops the supervisor meanwhile.
    private static final Duration RESTART_DELAY = Duration.ofSeconds(2);
    /// A server answers while it is still reading its files.
    private static final Duration LOADS_WITHIN = Duration.ofSeconds(1);

    private final GatewayProtocol protocol;
    private State state = State.STOPPED;
    private Optional<Provision.Server> loaded = Optional.empty();
    private long loadedNanos;
    private long ranNanos;
    private long answeredNanos;
    private long excusedNanos;
    private OptionalLong hungNanos = OptionalLong.empty();
    private boolean hangsAgain;
    private boolean failsToStart;

    ServerRules(GatewayProtocol protocol, long nowNanos) {
        this.protocol = protocol;
        ranNanos = nowNanos - RESTART_DELAY.toNanos() - 1;
        answeredNanos = nowNanos;
        excusedNanos = nowNanos;
    }

    /// @param wanted is empty if the server must not run
    Optional<Action> next(Optional<Provision.Server> wanted, ObservedState seen, boolean mountServes, long nowNanos) {
        boolean runs = seen.running().contains(protocol);
        ranNanos = runs ? nowNanos : ranNanos;
        state = !runs ? State.STOPPED : state == State.STOPPED ? State.STOPPING : state;
        boolean isUp = state == State.STARTING || state == State.SERVING;
        var probe = Optional.ofNullable(seen.probes().get(protocol))
                .filter(last -> isUp && last.askedNanos() - loadedNanos >= LOADS_WITHIN.toNanos());
        judge(probe.map(ObservedState.Dated::value).orElse(ObservedState.Probe.SILENT), wanted.isPresent() && mountServes, nowNanos);
        if (state == State.STOPPED) {
            return wanted.isPresent() && mountServes && nowNanos - ranNanos > RESTART_DELAY.toNanos()
                    ? load(wanted, new Action.StartServer(protocol), nowNanos) : Optional.empty();
        }
        var limit = state == State.SERVING ? SILENCE_MAX : STARTS_WITHIN;
        boolean hangs = probe.filter(last -> Math.min(last.askedNanos() - excusedNanos, last.askedNanos() - loadedNanos) > limit.toNanos())
                .isPresent();
        if (hangs && state == State.SERVING) {
            hangsAgain = hungNanos.isPresent();
            hungNanos = OptionalLong.of(nowNanos);
            excusedNanos = nowNanos;
        }
        if (wanted.isEmpty() || hangs || state == State.STOPPING || loaded.filter(last -> needsRestart(last, wanted.get())).isPresent()) {
            state = State.STOPPING;
            return Optional.of(new Action.StopServer(protocol));
        }
        // A signal could end a server that is still starting.
        return state == State.SERVING && !loaded.equals(wanted) ? load(wanted, new Action.ReloadServer(protocol), nowNanos)
                : Optional.empty();
    }

    private boolean needsRestart(Provision.Server last, Provision.Server wanted) {
        return !last.equals(wanted) && last.needsRestartFor(wanted);
    }

    private Optional<Action> load(Optional<Provision.Server> wanted, Action how, long nowNanos) {
        state = State.STARTING;
        loaded = wanted;
        loadedNanos = nowNanos;
        ranNanos = nowNanos;
        return Optional.of(how);
    }

    private void judge(ObservedState.Probe probe, boolean shouldAnswer, long nowNanos) {
        if (probe == ObservedState.Probe.ANSWERED) {
            state = State.SERVING;
            failsToStart = false;
        }
        answeredNanos = probe == ObservedState.Probe.ANSWERED || !shouldAnswer ? nowNanos : answeredNanos;
        excusedNanos = probe != ObservedState.Probe.SILENT || !shouldAnswer ? nowNanos : excusedNanos;
        failsToStart |= state != State.SERVING && nowNanos - excusedNanos > STARTS_WITHIN.toNanos();
        if (hungNanos.isPresent() && nowNanos - hungNanos.getAsLong() > HANG_REMEMBERED.toNanos()) {
            hungNanos = OptionalLong.empty();
            hangsAgain = false;
        }
    }

    /// The action may or may not have happened, so the next step ends the server or starts it.
    void actionFailed() {
        state = State.STOPPED;
    }

    /// Whether the server is as wanted.
    boolean isReady(Optional<Provision.Server> wanted) {
        return wanted.isEmpty() || (state == State.SERVING && loaded.equals(wanted));
    }

    boolean isStarting() {
        return state == State.STARTING;
    }

    /// They outlast the address, or a Ganesha that fails everywhere would send the address round for ever.
    List<GatewayFault> faults(long nowNanos) {
        var log = "'journalctl -u cairn-gateway -u %s'".formatted(protocol.unit());
        var faults = new ArrayList<GatewayFault>();
        if (failsToStart) {
            faults.add(GatewayFault.impairing(protocol.program, "%s does not start; %s says why".formatted(protocol.program, log)));
        }
        if (hangsAgain) {
            faults.add(GatewayFault.impairing(protocol.program + "-hangs", "%s keeps hanging; see %s".formatted(protocol.program, log)));
        } else if (hungNanos.isPresent()) {
            faults.add(GatewayFault.advisory(protocol.program + "-hung",
                    "%s has answered no request, and was restarted; see %s".formatted(protocol.program, log), ""));
        }
        if (!failsToStart && nowNanos - answeredNanos > BUSY_MAX.toNanos()) {
            faults.add(GatewayFault.advisory(protocol.program + "-busy", ("%s has been too busy to answer for two minutes; look at the "
                    + "machine's load, and at 'cairn data-waiting DIR'").formatted(protocol.program), ""));
        }
        return faults;
    }

    void forgetFailures(long nowNanos) {
        failsToStart = false;
        hangsAgain = false;
        hungNanos = OptionalLong.empty();
        excusedNanos = nowNanos;
    }
}
