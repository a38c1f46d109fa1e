package dev.cairn.node.config;

import java.util.Locale;
import org.jspecify.annotations.NullMarked;

/// What a value means if the operator has taken its setting for a switch.
@NullMarked
enum SwitchWord {
    ON, OFF, OTHER;

    static SwitchWord of(String text) {
        return switch (text.strip().toLowerCase(Locale.ROOT)) {
            case "on", "yes", "true", "1", "always", "enable", "enabled" -> ON;
            case "off", "no", "false", "0", "none", "never", "disable", "disabled" -> OFF;
            default -> OTHER;
        };
    }
}
