package dev.cairn.node.cli;

import dev.cairn.text.Ages;
import dev.cairn.text.Numbers;
import java.nio.file.Path;
import java.time.Duration;
import java.util.function.Function;
import org.jspecify.annotations.NullMarked;
import picocli.CommandLine;

/// Reads the values of all options and arguments. The type of a field chooses the rule, so a command cannot forget it.
@NullMarked
final class OptionTypes {
    private OptionTypes() {}

    static CommandLine register(CommandLine line, Function<String, Path> paths) {
        return line.registerConverter(Path.class, converter(paths))
                .registerConverter(int.class, converter(OptionTypes::count))
                .registerConverter(Integer.class, converter(OptionTypes::count))
                .registerConverter(long.class, converter(OptionTypes::number))
                .registerConverter(Long.class, converter(OptionTypes::number))
                .registerConverter(Size.class, converter(Size::parse))
                .registerConverter(Rate.class, converter(Rate::parse))
                .registerConverter(Duration.class, converter(Ages::parse));
    }

    private static <T> CommandLine.ITypeConverter<T> converter(Function<String, T> parser) {
        return text -> {
            try {
                return parser.apply(text);
            } catch (IllegalArgumentException e) {
                throw new CommandLine.TypeConversionException(e.getMessage());
            }
        };
    }

    private static Integer count(String text) {
        try {
            return Integer.valueOf(withoutPlus(text));
        } catch (NumberFormatException e) {
            throw new IllegalArgumentException("'" + text + "' is not a whole number such as 3", e);
        }
    }

    private static Long number(String text) {
        try {
            return Numbers.any(withoutPlus(text));
        } catch (NumberFormatException e) {
            throw new IllegalArgumentException("'" + text + "' is not a 64-bit number: want decimal digits, or 0x and hexadecimal ones", e);
        }
    }

    /// An operator who writes `+2` may mean two more snapshots or replicas, and would lose all but two.
    private static String withoutPlus(String text) {
        if (text.startsWith("+")) {
            throw new IllegalArgumentException("'" + text + "' is ambiguous: write the resulting number, without a plus");
        }
        return text;
    }
}
