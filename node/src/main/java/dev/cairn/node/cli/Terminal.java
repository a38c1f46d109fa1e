package dev.cairn.node.cli;

import dev.cairn.linux.FileNames;
import dev.cairn.linux.ProcFiles;
import dev.cairn.text.Printable;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.Locale;
import java.util.regex.Pattern;

/// A command's output when a person reads it. The text of `println` and the arguments of `printf` become [Printable], so no command
/// has to remember which of its texts have file names. Formats pass as they are, and so does everything that goes to a pipe or a file.
final class Terminal extends PrintStream {
    private static final Pattern DEVICE = Pattern.compile("/dev/(pts/)?[^/]+");

    Terminal(PrintStream out) {
        super(out, false, StandardCharsets.UTF_8);
    }

    /// Returns the stream itself unless its descriptor is a terminal.
    static PrintStream ifAt(int descriptor, PrintStream stream) {
        var target = ProcFiles.link(Path.of("/proc/self/fd/" + descriptor)).map(Path::toString);
        return target.filter(DEVICE.asMatchPredicate()).isPresent() ? new Terminal(stream) : stream;
    }

    /// A script gets the very bytes of a name, also those that are not UTF-8.
    @SuppressWarnings("AnnotateFormatMethod") // That annotation's library is not among Cairn's.
    static void print(PrintStream out, String format, Object... args) {
        if (out instanceof Terminal) {
            out.format(Locale.ROOT, format, args);
        } else {
            var texts = Arrays.stream(args).map(arg -> arg instanceof Path path ? FileNames.text(path) : arg).toArray();
            out.writeBytes(FileNames.bytes(String.format(Locale.ROOT, format, texts)));
        }
    }

    @Override
    public void println(String line) {
        super.println(Printable.of(String.valueOf(line)));
    }

    @Override
    @SuppressWarnings("AnnotateFormatMethod")
    public PrintStream format(String format, Object... args) {
        return format(Locale.ROOT, format, args);
    }

    @Override
    public PrintStream format(Locale locale, String format, Object... args) {
        return super.format(locale, format, Arrays.stream(args).map(Terminal::printable).toArray());
    }

    private static Object printable(Object arg) {
        return switch (arg) {
            case null -> null;
            case Number _, Boolean _ -> arg;
            case Path path -> Printable.of(FileNames.text(path));
            default -> Printable.of(arg.toString());
        };
    }
}
