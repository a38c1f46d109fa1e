import dev.cairn.node.cli.Cairn;
import java.io.File;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import picocli.AutoComplete;
import picocli.codegen.docgen.manpage.ManPageGenerator;

/// Writes the man pages (as AsciiDoc) and the bash completion for deploy/package: `Manuals.java PAGES_DIR COMPLETION_FILE`.
/// It is no part of the JAR, so that nodes do not carry the generator.
final class Manuals {
    private Manuals() {}

    public static void main(String[] args) throws IOException {
        var commands = Cairn.allCommands();
        Files.writeString(Path.of(args[1]), AutoComplete.bash("cairn", commands));
        System.exit(ManPageGenerator.generateManPage(new File(args[0]), null, new boolean[0], false, commands.getCommandSpec()));
    }
}
