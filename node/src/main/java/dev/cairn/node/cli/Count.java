package dev.cairn.node.cli;

import org.jspecify.annotations.NullMarked;
import picocli.CommandLine;

/// Reads how many copies or snapshots to keep. Whoever writes `+2` may mean two more, and would lose all but two.
@NullMarked
public final class Count implements CommandLine.ITypeConverter<Integer> {
    @Override
    public Integer convert(String text) {
        if (text.startsWith("+")) {
            throw new CommandLine.TypeConversionException("'" + text + "' is ambiguous: write the number to keep, without a plus");
        }
        try {
            return Integer.valueOf(text);
        } catch (NumberFormatException _) {
            throw new CommandLine.TypeConversionException("'" + text + "' is not a count: want a number such as 3");
        }
    }
}
