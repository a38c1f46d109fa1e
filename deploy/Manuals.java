import dev.cairn.node.Commands;
import java.io.File;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import picocli.AutoComplete;
import picocli.CommandLine;
import picocli.codegen.docgen.manpage.ManPageGenerator;

/// Writes the man pages (as AsciiDoc) and the bash completion for deploy/package: `Manuals.java PAGES_DIR COMPLETION_FILE`.
/// It is no part of the JAR, so that nodes do not carry the generator.
@SuppressWarnings("DefaultPackage")
final class Manuals {
    private Manuals() {}

    public static void main(String[] args) throws IOException {
        var commands = Commands.all();
        Files.writeString(Path.of(args[1]), AutoComplete.bash("cairn", commands));
        keepTables(commands);
        System.exit(ManPageGenerator.generateManPage(new File(args[0]), null, new boolean[0], false, commands.getCommandSpec()));
    }

    /// Help texts indent their tables and examples. AsciiDoc keeps the layout of indented lines only in a paragraph of their own.
    private static void keepTables(CommandLine command) {
        var usage = command.getCommandSpec().usageMessage();
        var text = String.join("\n", usage.description()).replace("%", "%%") + "\n";
        usage.description(text.replaceAll("(?m)(^ .*\n)+", "\n$0\n").split("\n"));
        command.getSubcommands().values().forEach(Manuals::keepTables);
    }
}
