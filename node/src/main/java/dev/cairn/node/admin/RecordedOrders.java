package dev.cairn.node.admin;

import dev.cairn.proto.CommandRecord;
import java.io.IOException;
import java.util.Base64;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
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
        return Optional.of(described != null ? CommandRecord.parseFrom(Base64.getUrlDecoder().decode(described)) : describe(path, query));
    }

    /// No order has a secret among its parameters.
    private static CommandRecord describe(String path, Map<String, String> query) {
        var record = CommandRecord.newBuilder().setId(ThreadLocalRandom.current().nextLong()).setUser("a holder of the token")
                .setName("POST " + path).addArguments(query.getOrDefault("do", ""));
        new TreeMap<>(query).forEach((name, value) -> {
            if (value.contains("/")) {
                record.addPaths(name + "=" + value);
            } else if (!name.equals("do")) {
                record.addArguments(name + "=" + value);
            }
        });
        return record.build();
    }

    /// A new order is an event until it is listed here.
    private static boolean changes(String path, Map<String, String> query) {
        return switch (path) {
            // A node's start and stop, and the settings that a restart changes, have events of their own.
            case "/mount", "/unmount", "/stop", "/restart", "/sync", "/notify-test", "/try-resize", "/top" -> false;
            case "/scrub" -> query.getOrDefault("do", "").equals("stop");
            case "/check", "/disks", "/copies" -> !ReadOnlyOrders.includes(path, query);
            case "/secret" -> !Boolean.parseBoolean(query.get("dry_run"));
            case "/clients" -> !query.getOrDefault("do", "").equals("list");
            default -> true;
        };
    }
}
