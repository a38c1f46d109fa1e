package dev.cairn.node.systemd;

import dev.cairn.block.Poll;
import dev.cairn.linux.Libc;
import dev.cairn.linux.ServiceCalls;
import dev.cairn.node.config.Advice;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Tells systemd how far the node is, as sd_notify(3) does. Does nothing unless the node is a service of `Type=notify`.
public final class ServiceManager {
    private static final Logger LOG = LoggerFactory.getLogger(ServiceManager.class);
    /// systemd's queue can be full during a boot, and a lost READY would leave the unit starting for ever.
    private static final Poll RETRIES = new Poll(Duration.ofSeconds(30), Duration.ofMillis(100));

    private final String socket;

    public ServiceManager(Map<String, String> environment) {
        socket = environment.getOrDefault("NOTIFY_SOCKET", "");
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
