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

    /// A mailer would take the word of a switch for a user's name, and accept the mail that nobody gets.
    static Optional<NotifyTarget> parse(String text) {
        return switch (SwitchWord.of(text)) {
            case OFF -> Optional.empty();
            case ON -> Optional.of(new NotifyTarget("root"));
            case OTHER -> Optional.of(new NotifyTarget(text));
        };
    }

    public boolean isProgram() {
        return text.startsWith("/");
    }
}
