package dev.cairn.node.cli.nodes;

import dev.cairn.text.Ages;
import picocli.CommandLine;

/// Reads an option's length of time: seconds, or a duration with units.
final class Seconds implements CommandLine.ITypeConverter<Integer> {
    @Override
    public Integer convert(String text) {
        try {
            if (text.strip().matches("[-+]?[0-9]+")) {
                return Integer.valueOf(text.strip());
            }
            return Math.toIntExact(Math.ceilDiv(Ages.parse(text).toMillis(), 1000));
        } catch (NumberFormatException | ArithmeticException _) {
            throw new CommandLine.TypeConversionException("'" + text + "' is too long: want at most 67 years");
        } catch (IllegalArgumentException e) {
            throw new CommandLine.TypeConversionException(e.getMessage());
        }
    }
}
