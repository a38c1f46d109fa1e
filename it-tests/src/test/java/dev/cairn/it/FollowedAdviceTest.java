package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;

import com.typesafe.config.ConfigFactory;
import dev.cairn.block.QuorumSlot;
import dev.cairn.linux.MountTable;
import dev.cairn.node.config.Advice;
import java.io.IOException;
import java.net.ServerSocket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/// Runs advice as it is printed, with paths that need quoting, and sees the trouble end. `SeveralNodesTest` does that for fencing.
@Timeout(300)
@Tag("slow")
class FollowedAdviceTest {
    private static final Duration LIMIT = Duration.ofSeconds(100);

    private Scratch scratch;
    private Path dir;
    private Path state;
    private Path meta;
    private Path data;

    @BeforeEach
    void makeVolume() throws IOException {
        scratch = new Scratch();
        dir = scratch.folder("the archive's $files");
        state = scratch.dir.resolve("its state");
        meta = scratch.file("meta", 256 << 20);
        data = scratch.file("data", 64 << 20);
        cairn("mkfs", "-A", "-Q", "0,localhost," + Scratch.freePort(), meta, data).orFail();
    }

    @AfterEach
    void remove() throws IOException {
        scratch.close();
    }

    /// Only the advice needs a shell and the launcher.
    private TestVolume.Ran cairn(Object... arguments) {
        return TestVolume.cairn(LIMIT, TestVolume.asUser(Map.of("XDG_DATA_HOME", scratch.dir.resolve("home").toString())), arguments);
    }

    private TestVolume.Ran typed(String line) {
        return TestVolume.typed("export XDG_DATA_HOME=%s; %s".formatted(Advice.quote(scratch.dir.resolve("home")), line));
    }

    private String status() {
        return cairn("status", "--state", state).out();
    }

    private void killNode() {
        var node = ProcessHandle.of(ConfigFactory.parseFile(state.resolve("running.json").toFile()).getLong("pid")).orElseThrow();
        node.destroyForcibly();
        Scratch.await(LIMIT, "the end of the node", () -> status().contains("not-running: the node is not running"));
    }

    @Test
    void aMountOfDevicesComesBackAndGrows() throws IOException {
        cairn("mount", "-o", "quorum_slot_nr=0,metadev_path=%s,state=%s".formatted(meta, state), data, dir).orFail();
        var precious = Files.writeString(dir.resolve("precious"), "the only copy");
        cairn("sync", dir).orFail();

        killNode();
        Scratch.refused(cairn("up", "--state", scratch.dir.resolve("mistyped"), dir), "in use as the mount point of " + data);
        assertThat(cairn("stat", precious).err()).contains("'cairn up %s'".formatted(Advice.quote(dir)));
        typed(Advice.commandsIn(status()).getFirst()).orFail();
        assertThat(precious).hasContent("the only copy");

        assertThat(status()).contains("node-crashed");
        typed(Advice.commandsIn(status()).getLast()).orFail();

        // As after a reboot: no node and no dead mount. At first the disk with the state is missing, too.
        cairn("umount", dir).orFail();
        var away = Files.move(state, scratch.dir.resolve("away"));
        Scratch.refused(cairn("up", dir), state.toString(), "is not there");
        Scratch.refused(cairn("status", dir), state.toString(), "is not there");
        var refused = cairn("up", "--state", state, dir);
        Scratch.refused(refused, state.toString(), "is not there");
        assertThat(typed(Advice.commandsIn(refused.err()).getFirst() + " --dry-run").orFail().out()).contains("new, empty volume");
        Files.move(away, state);
        Scratch.refused(cairn("up", "--new", "--state", state, dir), "there is a volume");
        var up = cairn("up", Files.createSymbolicLink(scratch.dir.resolve("link"), dir)).orFail();
        assertThat(up.out()).contains("cairn down --state " + Advice.quote(state));
        assertThat(precious).hasContent("the only copy");
        assertThat(scratch.dir.resolve("home")).doesNotExist();

        assertThat(typed("cat /dev/zero > " + Advice.quote(dir.resolve("large"))).err()).contains("No space left");
        Scratch.await(LIMIT, "the condition", () -> status().contains("data-low"));
        scratch.file("data", 256 << 20);
        typed(Advice.commandsIn(status()).getLast()).orFail();
        Scratch.await(LIMIT, "the end of the condition", () -> status().contains("health     ok"));
    }

    @Test
    void aVolumeLeavesAPortThatAnotherProgramHasTaken() throws IOException {
        int port = Scratch.freePort();
        cairn("quorum", "move", "0,127.0.0.1," + port, meta, data).orFail();
        try (var _ = new ServerSocket(QuorumSlot.linkPort(port))) {
            var refused = cairn("mount", "-o", "quorum_slot_nr=0,metadev_path=%s,state=%s".formatted(meta, state), data, dir);
            Scratch.refused(refused, "Address already in use");
            typed(Advice.commandsIn(refused.err()).getFirst().replace("PORT", "" + Scratch.freePort())).orFail();
            cairn("up", "--state", state, dir).orFail();
        }
    }

    @Test
    void aNodeWithItsOwnDisksLeavesSuchAPortToo() throws IOException {
        int port = Scratch.freePort();
        cairn("up", "--state", state, "--listen", "127.0.0.1:" + port, "--device", scratch.file("disk", 1 << 30), dir).orFail();
        var precious = Files.writeString(dir.resolve("precious"), "the only copy");
        cairn("down", "--state", state).orFail();
        try (var _ = new ServerSocket(QuorumSlot.linkPort(port))) {
            var refused = cairn("up", "--state", state, dir);
            Scratch.refused(refused, "Address already in use");
            typed(Advice.commandsIn(refused.err()).getFirst().replace("ADDR:PORT", "127.0.0.1:" + Scratch.freePort())).orFail();
        }
        assertThat(precious).hasContent("the only copy");
    }

    @Test
    void aClientDoesNotTakeTheStateOfANodeWithDisks() throws IOException {
        var address = "127.0.0.1:" + Scratch.freePort();
        var plain = scratch.dir.resolve("plain");
        cairn("up", "--state", plain, "--meta-size", "256M", "--data-size", "64M", scratch.folder("other")).orFail();
        cairn("down", "--state", plain).orFail();
        cairn("up", "--state", state, "--listen", address, "--device", scratch.file("disk", 1 << 30), dir).orFail();
        var precious = Files.writeString(dir.resolve("precious"), "the only copy");
        var options = "secret=%s,state=".formatted(Files.writeString(Files.createTempFile(scratch.dir, "secret", null),
                cairn("secret", dir).orFail().out()));
        Scratch.refused(cairn("mount", "-o", options + plain, address + ":/", scratch.folder("client")), "disks or a slot");
        cairn("down", "--state", state).orFail();

        var refused = cairn("mount", "-o", options + state, address + ":/", dir);
        Scratch.refused(refused, "disks or a slot");
        typed(Advice.commandsIn(refused.err()).getFirst().replace("DIR", Advice.quote(dir))).orFail();
        assertThat(precious).hasContent("the only copy");
    }

    @Test
    void aVolumeForOneMountNeverAdvisesASecondOne() throws IOException {
        int port = Scratch.freePort();
        cairn("mkfs", "-f", "-A", "--exclusive", "-Q", "0,127.0.0.1," + port, meta, data).orFail();
        cairn("mount", "-o", "quorum_slot_nr=0,metadev_path=%s,state=%s".formatted(meta, state), data, dir).orFail();

        var second = cairn("mount", "-o", "secret=%s,state=%s".formatted(state.resolve("secret"), scratch.dir.resolve("served")),
                "127.0.0.1:%d:/".formatted(port), scratch.folder("second"));
        assertThat(second.code()).isOne();
        assertThat(second.err()).contains("Unmount it there first").doesNotContain("mount again");

        var added = cairn("quorum", "add", "1,127.0.0.2," + port, dir).orFail();
        assertThat(added.out()).contains("slot = 1 and no mounts").doesNotContain("cairn mount");
    }

    @Test
    void aNodeWithAFileOfItsOwnIsSeenAndIsStartedWithThatFile() throws IOException {
        var config = Files.writeString(scratch.dir.resolve("my node.conf"), """
                cairn { state = "%s", slot = 0, volume { meta = "%s", data = "%s" }, mounts = [{ dir = "%s" }] }
                """.formatted(state, meta, data, dir));
        typed("cairn node %s > /dev/null 2>&1 &".formatted(Advice.quote(config))).orFail();
        Scratch.await(LIMIT, "the node", () -> status().contains("health     ok"));

        typed("umount " + Advice.quote(dir)).orFail();
        Scratch.await(LIMIT, "the condition", () -> status().contains("mount-ended"));
        typed(Advice.commandsIn(status()).getFirst()).orFail();
        assertThat(MountTable.read().cairnAt(dir)).isTrue();

        killNode();
        var line = "cairn node " + Advice.quote(config);
        assertThat(Advice.commandsIn(status())).containsExactly(line);
        Scratch.refused(cairn("up", dir), line);
        typed(line + " > /dev/null 2>&1 &").orFail();
        Scratch.await(LIMIT, "the node", () -> status().contains("node-crashed"));
        typed(Advice.commandsIn(status()).getLast()).orFail();
        Scratch.await(LIMIT, "the node", () -> status().contains("health     ok"));
    }
}
