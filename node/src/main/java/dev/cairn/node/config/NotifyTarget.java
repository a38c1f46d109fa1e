package dev.cairn.node.config;

import java.util.Optional;
import org.jspecify.annotations.NullMarked;

/// Who hears of the volume's conditions: a mail address, or the absolute path of a program.
@NullMarked
public record NotifyTarget(String text) {
    public NotifyTarget {
        if (!text.matches("/\\P{Cntrl}+|\\w[\\w.+=-]*(@[\\w.-]+)?")) {
            throw new IllegalArgumentException("want a mail address, the absolute path of a program, or off");
        }
    }

    static Optional<NotifyTarget> parse(String text) {
        return text.equals("off") ? Optional.empty() : Optional.of(new NotifyTarget(text));
    }

    public boolean isProgram() {
        return text.startsWith("/");
    }
}
