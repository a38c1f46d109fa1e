package dev.cairn.node.cli.nodes;

import dev.cairn.text.Ages;
import java.time.Duration;
import picocli.CommandLine;

/// Reads an option's length of time: seconds, or a time as `status` prints it.
final class Seconds implements CommandLine.ITypeConverter<Integer> {
    @Override
    public Integer convert(String text) {
        if (text.matches("[-+][0-9]{1,9}")) {
            return Integer.valueOf(text);
        }
        return Ages.parse(text).map(Duration::toSeconds).filter(seconds -> seconds <= Integer.MAX_VALUE).map(Long::intValue).orElseThrow(
                () -> new CommandLine.TypeConversionException("'" + text + "' is not a time: want seconds, or d, h, min, s as in 1h30min"));
    }
}
