package dev.cairn.node;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import dev.cairn.linux.TrustRules;
import dev.cairn.linux.TrustedPath;
import dev.cairn.node.cli.CommandRun;
import dev.cairn.node.config.StateDirectory;
import dev.cairn.node.config.ThisUser;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class TrustedPathTest {
    private static final int STRANGER = 54321;

    @TempDir
    Path dir;

    private Path directory(String name, int mode) throws IOException {
        return Files.setAttribute(Files.createDirectory(dir.resolve(name)), "unix:mode", mode);
    }

    private Path file(String name, int mode, String text) throws IOException {
        return Files.setAttribute(Files.writeString(dir.resolve(name), text), "unix:mode", mode);
    }

    private static void isRefused(Path file, String remedy) {
        assertThatThrownBy(() -> TrustedPath.require(file)).hasMessageContaining("is not trusted").hasMessageEndingWith(remedy);
    }

    @Test
    void every_directory_on_the_way_counts_also_behind_links() throws IOException {
        var open = directory("open", 0777);
        directory("open/closed", 0700);
        isRefused(file("open/closed/file", 0600, ""), "chmod go-w " + open);
        isRefused(Files.createSymbolicLink(dir.resolve("relative"), Path.of("open/closed/file")), "chmod go-w " + open);
        isRefused(Files.createSymbolicLink(dir.resolve("absolute"), open.resolve("closed")).resolve("file"), "chmod go-w " + open);
        var safe = file("safe", 0644, "");
        isRefused(Files.createSymbolicLink(open.resolve("link"), safe), "chmod go-w " + open);
        TrustedPath.require(Files.createSymbolicLink(directory("sub", 0755).resolve("link"), Path.of("../safe")));
        var loop = Files.createSymbolicLink(dir.resolve("loop"), Path.of("loop"));
        assertThatThrownBy(() -> TrustedPath.require(loop)).hasMessageContaining("too many symbolic links");
    }

    @Test
    void a_sticky_directory_protects_only_the_names_that_it_has() throws IOException {
        var sticky = directory("sticky", 01777);
        TrustedPath.require(file("sticky/file", 0644, ""));
        isRefused(sticky.resolve("missing"), "chmod go-w " + sticky);
        isRefused(sticky, "chmod go-w " + sticky);
        TrustedPath.require(dir.resolve("missing"));
    }

    @Test
    void strangers_and_their_groups_are_refused() throws IOException {
        assumeTrue(ThisUser.isRoot(), "only root can give files away");
        Files.setAttribute(dir, "unix:mode", 0755);
        var file = file("file", 0664, "");
        TrustedPath.require(file);
        isRefused(Files.setAttribute(file, "unix:gid", STRANGER), "chmod go-w " + file);
        isRefused(Files.setAttribute(file, "unix:uid", STRANGER), "chown -h 0 " + file);
        var link = Files.createSymbolicLink(directory("sticky", 01777).resolve("link"), file("safe", 0644, ""));
        isRefused(Files.setAttribute(link, "unix:uid", STRANGER, LinkOption.NOFOLLOW_LINKS), "chown -h 0 " + link);
        assertThatThrownBy(() -> new TrustRules(file).step(file, 0, 0, 0664, true)).hasMessageContaining("can be written");
    }

    @Test
    void a_command_is_refused_for_its_program_or_script_but_not_for_its_output() throws IOException {
        var loose = file("loose one", 0777, "");
        var safe = file("safe", 0755, "");
        for (var command : new String[] {"'%s' now", "A='/dev/a /dev/b' B=x '%s'", "sh \"%s\" 1", safe + " && '%s'"}) {
            assertThatThrownBy(() -> TrustedPath.requireCommand(command.formatted(loose))).as(command).hasMessageContaining("loose one");
        }
        TrustedPath.requireCommand("LOG='%1$s' %2$s /dev/null >> '%1$s' 2>&1".formatted(loose, safe));
        TrustedPath.requireCommand("exit 0");
    }

    @Test
    void a_state_directory_becomes_private_and_may_have_the_modes_of_any_umask() throws IOException {
        var state = new StateDirectory(directory("state", 0755));
        state.create();
        assertThat(Files.getAttribute(state.dir(), "unix:mode")).isEqualTo(040700);
        file("state/node.conf", 0666, "");
        directory("state/journal", 0777);
        state.create();
        Files.setAttribute(state.dir(), "unix:mode", 0755);
        assertThatThrownBy(state::create).hasMessageEndingWith("chmod go-w " + state.config());
    }

    @Test
    void a_node_does_not_start_on_what_others_could_have_written() throws IOException {
        var open = directory("open", 0777);
        var text = "cairn { state = \"%s\", volume { meta = /nonexistent/meta, data = /nonexistent/data } }\n"
                .formatted(dir.resolve("state"));
        var included = file("open/more.conf", 0644, "cairn.fence = anything");
        for (var config : new Path[] {file("open/node.conf", 0644, text), file("includes.conf", 0644, text + "include \"open/more.conf\""),
            file("extension.conf", 0644, text + "include \"open/more\"")}) {
            var ran = CommandRun.of(dir, "node", config.toString());
            assertThat(ran.err()).as("%s", config).contains("is not trusted", "chmod go-w " + included.getParent());
            assertThat(ran.code()).isEqualTo(1);
        }
        assertThat(CommandRun.of(dir, "up", "--state", open.resolve("state").toString(), "mount").err()).contains("chmod go-w " + open);
    }
}
