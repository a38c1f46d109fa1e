package dev.cairn.node.config;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.linux.FileNames;
import java.nio.file.Path;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class AdviceTest {
    private static final Advice HERE = Advice.NONE.withState(Path.of("/var/lib/a")).withDir(Path.of("/archive"));

    @Test
    void onlyCommandsAreCompleted() {
        assertThat(HERE.complete("the slot's DIR is gone: run 'cairn up --state STATE DIR', then 'cairn df DIR'; STATE stays"))
                .isEqualTo("the slot's DIR is gone: run 'cairn up --state /var/lib/a /archive', then 'cairn df /archive'; STATE stays");
    }

    @Test
    void aWordWithoutAValueStays() {
        assertThat(HERE.complete("'cairn mount -o state=STATE,metadev_path=META DATA DIR'"))
                .isEqualTo("'cairn mount -o state=/var/lib/a,metadev_path=META DATA /archive'");
    }

    @Test
    void theCommandLineAddsItsProgramAndKeepsThePathsOfTheNode() {
        var fromNode = Advice.NONE.withDir(Path.of("/my DIR")).complete("run 'cairn df DIR'");
        assertThat(new Advice("./cairn", Map.of("DIR", "/other")).complete(fromNode)).isEqualTo("run './cairn df /my\\ DIR'");
    }

    @ParameterizedTest
    @ValueSource(strings = {"/a b", "/it's", "/$HOME`id`;&|<>(){}*?~!#\"", "/back\\slash\\",
        "/new\nline\t\033", "/bücher", "/\udcff", "/a=DIR"})
    void theShellReadsAPathBackAsOneWord(String name) throws Exception {
        var advice = Advice.NONE.withDir(FileNames.path(name));
        var commands = Advice.commandsIn(advice.complete(advice.complete("run 'cairn df DIR' on the node's machine")));
        assertThat(commands).hasSize(1);

        var shell = new ProcessBuilder("bash").start();
        try (var script = shell.getOutputStream()) {
            script.write(FileNames.bytes("cairn() { printf '%s/%s' $# \"$2\"; }\n" + commands.getFirst() + "\n"));
        }
        assertThat(FileNames.text(shell.getInputStream().readAllBytes())).isEqualTo("2/" + name);
    }
}
