package dev.cairn.text;

import java.util.regex.Pattern;
import org.jspecify.annotations.NullMarked;

/// A size, rate or duration has two plausible meanings. Commands refuse it. A stored file has to stay readable, so its reader may go on.
@NullMarked
public final class AmbiguousValue extends IllegalArgumentException {
    private static final Pattern THOUSANDS = Pattern.compile("(?<![0-9])([1-9][0-9]{0,2})\\.([0-9]{3})(?![0-9])");
    private static final Pattern COMMA = Pattern.compile("[0-9],[0-9]");
    static final String NO_COMMA = "a comma may mark a fraction or thousands, so write 1.5 or 1500";

    private final long literalValue;

    AmbiguousValue(String text, String cause, long literalValue) {
        super("'" + text + "' is ambiguous: " + cause);
        this.literalValue = literalValue;
    }

    /// The meaning that earlier versions gave to the text, in bytes or milliseconds.
    public long literalValue() {
        return literalValue;
    }

    static boolean hasComma(String text) {
        return COMMA.matcher(text).find();
    }

    /// Much of the world writes a thousand as 1.000.
    static void refuseThousands(String text, long literalValue) {
        var number = THOUSANDS.matcher(text);
        if (number.find()) {
            throw new AmbiguousValue(text, "the point may mark thousands, so write %s%s, or %s0 for a fraction"
                    .formatted(number.group(1), number.group(2), number.group()), literalValue);
        }
    }
}
