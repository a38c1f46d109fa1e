package dev.cairn.node.admin;

import dev.cairn.proto.CommandRecord;
import java.io.IOException;
import java.util.Base64;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ThreadLocalRandom;
import org.jspecify.annotations.NullMarked;

/// The orders over HTTP that become events. A command describes itself in the parameter `command` of each order.
@NullMarked
final class RecordedOrders {
    private RecordedOrders() {}

    /// Empty for an order that changes neither the volume nor its warnings.
    static Optional<CommandRecord> of(String path, Map<String, String> query) throws IOException {
        if (!changes(path, query)) {
            return Optional.empty();
        }
        var described = query.get("command");
        return Optional.of(described != null ? CommandRecord.parseFrom(Base64.getUrlDecoder().decode(described))
                : CommandRecord.newBuilder().setId(ThreadLocalRandom.current().nextLong()).setUser("a holder of the token")
                        .setName("POST " + path).addArguments(query.getOrDefault("do", "")).build());
    }

    private static boolean changes(String path, Map<String, String> query) {
        return switch (path) {
            case "/resize", "/fence", "/slots", "/invite", "/upgrade", "/clear-smart", "/acknowledge" -> true;
            case "/check", "/disks", "/copies" -> !ReadOnlyOrders.includes(path, query);
            case "/secret" -> !Boolean.parseBoolean(query.get("dry_run"));
            case "/clients" -> !query.getOrDefault("do", "").equals("list");
            default -> false;
        };
    }
}
