package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/// `deploy/fence-scsi` against a simulated target: exit code 0 means that the machine cannot write.
@Tag("slow")
class FenceScsiTest {
    private static final String A = "backup1-0f3c21aa", B = "backup2-77d0e1b3";

    @TempDir
    Path dir;

    @BeforeEach
    void target() throws IOException {
        for (var name : List.of("meta/keys", "data/keys", "bin")) Files.createDirectories(dir.resolve(name));
        try (var in = getClass().getResourceAsStream("/sg_persist")) {
            Files.copy(in, dir.resolve("bin/sg_persist"));
        }
        Files.createSymbolicLink(dir.resolve("bin/mpathpersist"), Path.of("sg_persist"));
        Files.writeString(dir.resolve("bin/lsblk"), "#!/bin/sh\ngrep -qs multipath \"$5/fault\" && echo mpath\necho disk\n");
        for (var tool : List.of("bin/sg_persist", "bin/lsblk")) {
            Files.setPosixFilePermissions(dir.resolve(tool), PosixFilePermissions.fromString("rwx------"));
        }
    }

    /// @param node a machine's letter, and a number for further nodes there
    private TestVolume.Ran run(String node, String argument) {
        var machine = node.substring(0, 1);
        var environment = Map.of("PATH", dir.resolve("bin") + ":/usr/bin:/bin", "MACHINE", machine, "STATE", dir + "/" + node,
                "RUN", dir + "/run-" + machine, "DEVICES", dir + "/meta " + dir + "/data");
        return TestVolume.run(Duration.ofSeconds(60), environment, "sh", "../deploy/fence-scsi", argument);
    }

    private TestVolume.Ran join(String node, String id) throws IOException {
        Files.writeString(Files.createDirectories(dir.resolve(node)).resolve("node_id"), id + "\n");
        return run(node, "--join");
    }

    private boolean writes(String machine) {
        return List.of("meta", "data").stream().map(dir::resolve)
                .anyMatch(device -> Files.notExists(device.resolve("holder")) || Files.exists(device.resolve("keys/" + machine)));
    }

    @ParameterizedTest
    @ValueSource(strings = {B, "node2-00000001", "0a1b2c3d-0000-4000-8000-123456789abc"})
    void a_machine_is_shut_out_and_comes_back(String id) throws IOException {
        join("b", id).orFail();
        join("a", A).orFail();
        run("a", id).orFail();
        assertThat(List.of(writes("a"), writes("b"))).containsExactly(true, false);
        run("a", id).orFail();
        assertThat(run("b", A).code()).as("a fenced node fences nobody").isNotZero();
        join("b", id).orFail();
        assertThat(writes("b")).isTrue();
    }

    @ParameterizedTest
    @ValueSource(strings = {"attention", "volatile", "multipath"})
    void other_kinds_of_target_work(String kind) throws IOException {
        Files.writeString(dir.resolve("meta/fault"), kind + "\n");
        join("a", A).orFail();
        join("b", B).orFail();
        run("a", B).orFail();
        assertThat(writes("b")).isFalse();
    }

    @Test
    void any_doubt_about_the_first_device_is_a_failure() throws IOException {
        join("a", A).orFail();
        join("b", B).orFail();
        for (var fault : List.of("--read-keys", "--read-reservation", "--preempt-abort", "deaf", "short")) {
            Files.writeString(dir.resolve("meta/fault"), fault + "\n");
            assertThat(run("a", B).code()).as(fault).isOne();
        }
        Files.delete(dir.resolve("meta/fault"));
        assertThat(run("a", A).err()).contains("own id");
        Files.delete(dir.resolve("meta/holder"));
        assertThat(run("a", B).err()).contains("no reservation");
    }

    @Test
    void a_second_node_of_a_machine_is_refused() throws IOException {
        join("a", A).orFail();
        join("b", B).orFail();
        assertThat(join("b2", "second").code()).isOne();
        run("a", B).orFail();
        assertThat(join("b2", "second").code()).isOne();
        assertThat(writes("b")).isFalse();
    }

    @Test
    void keys_of_an_earlier_version_or_id_are_replaced() throws IOException {
        join("a", A).orFail();
        Files.writeString(dir.resolve("meta/keys/b"), "bac\n");
        assertThat(run("a", B).err()).contains("unknown key 0xbac");
        join("b", B).orFail();
        join("b", "renamed").orFail();
        run("a", "renamed").orFail();
        assertThat(writes("b")).isFalse();
    }
}
