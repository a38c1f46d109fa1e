package dev.cairn.node.admin;

import java.util.Map;
import org.jspecify.annotations.NullMarked;

/// The orders that a read-only mount takes. [AdminHttp] refuses all others, so a new order is refused until it is listed here.
@NullMarked
public final class ReadOnlyOrders {
    private ReadOnlyOrders() {}

    public static String refusal(String mount) {
        return mount + " is mounted read-only; remount it writable, or use a writable mount";
    }

    /// The orders that a node with a client key takes. The other nodes would refuse it the rest.
    static boolean needsNoSecret(String path, Map<String, String> query) {
        return switch (path) {
            case "/mount", "/unmount", "/stop", "/restart", "/sync", "/notify-test", "/clear-smart", "/acknowledge" -> true;
            case "/copies" -> query.getOrDefault("do", "").equals("list");
            default -> false;
        };
    }

    static boolean includes(String path, Map<String, String> query) {
        return switch (path) {
            // These concern only this node. Without a writable mount, its scrub only reports.
            case "/mount", "/unmount", "/stop", "/restart", "/sync", "/scrub", "/notify-test", "/clear-smart", "/acknowledge" -> true;
            // The cluster may need these to go on, and they change neither files nor their protection.
            case "/fence", "/slots", "/secret", "/invite", "/clients" -> true;
            case "/try-resize", "/top" -> true;
            case "/check" -> !Boolean.parseBoolean(query.get("recount"));
            case "/disks" -> !query.containsKey("add");
            case "/copies" -> switch (query.getOrDefault("do", "")) {
                case "list", "try-add", "try-replace", "try-set", "try-size" -> true;
                case "remove" -> Boolean.parseBoolean(query.get("dry_run"));
                default -> false;
            };
            default -> false;
        };
    }
}
