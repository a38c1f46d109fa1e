package dev.cairn.node.systemd;

import dev.cairn.linux.Libc;
import dev.cairn.linux.ServiceCalls;
import dev.cairn.node.config.Advice;
import dev.cairn.util.Poll;
import dev.cairn.util.Worker;
import java.nio.file.Path;
import java.time.Duration;
import java.time.temporal.ChronoUnit;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Tells systemd how far the node is, as sd_notify(3) does. Does nothing unless the node is a service of `Type=notify`.
public final class ServiceManager {
    private static final Logger LOG = LoggerFactory.getLogger(ServiceManager.class);
    /// systemd's queue can be full during a boot, and a lost READY would leave the unit starting for ever.
    private static final Poll RETRIES = new Poll(Duration.ofSeconds(30), Duration.ofMillis(100));

    /// Far longer than any pause of a sound JVM, because the watchdog's kill ends the mount.
    private static final Duration WATCHDOG = Duration.ofMinutes(5);
    private static final int PINGS_PER_PERIOD = 10;

    private final String socket;
    private final long watchdogMicros;

    public ServiceManager(Map<String, String> environment) {
        socket = environment.getOrDefault("NOTIFY_SOCKET", "");
        var ofUnit = environment.getOrDefault("WATCHDOG_USEC", "");
        watchdogMicros = ofUnit.matches("[1-9]\\d{0,14}") ? Long.parseLong(ofUnit) : TimeUnit.MICROSECONDS.convert(WATCHDOG);
    }

    /// Waits for the node's end under systemd's watchdog. The node arms it, and not the unit, because a successor may wait long for
    /// other machines, or be of a version that sends no pings.
    ///
    /// @param liveness returns unless the node hangs
    public void watchUntil(CompletableFuture<?> end, Runnable liveness) {
        if (socket.isEmpty()) {
            return;
        }
        send("WATCHDOG_USEC=" + watchdogMicros);
        try (var pings = new Worker("watchdog", Duration.of(watchdogMicros / PINGS_PER_PERIOD, ChronoUnit.MICROS), () -> {
            ping();
            liveness.run();
        })) {
            pings.start();
            end.join();
        } finally {
            send("WATCHDOG_USEC=0");
        }
    }

    /// Tells systemd's watchdog that this process works.
    public void ping() {
        send("WATCHDOG=1");
    }

    public void starting(Path state) {
        send("STATUS=starting; 'cairn status --state " + Advice.quote(state) + "' shows what it waits for");
    }

    public void ready(Path state) {
        send("READY=1\nSTATUS=running; 'cairn status --state " + Advice.quote(state) + "' shows its health");
    }

    private void send(String message) {
        if (socket.isEmpty()) {
            return;
        }
        int answer = RETRIES.until(() -> ServiceCalls.sendDatagram(socket, message), sent -> sent != -Libc.EAGAIN);
        if (answer < 0) {
            LOG.warn("cannot notify the service manager at {} (NOTIFY_SOCKET): {}", socket, Libc.reason(-answer));
        }
    }
}
