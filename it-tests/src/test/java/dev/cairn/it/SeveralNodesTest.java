package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.linux.MountTable;
import dev.cairn.node.config.Advice;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/// Several nodes of one volume on this machine: with a quorum slot, with the devices only, with neither.
@Timeout(300)
@Tag("slow")
@Tag("cluster")
class SeveralNodesTest {
    private static final Duration LIMIT = Duration.ofSeconds(100);

    private final Scratch scratch;
    private final int port = Scratch.freePort();
    private final Path meta, data;

    SeveralNodesTest() throws IOException {
        scratch = new Scratch();
        meta = scratch.file("meta", 256 << 20);
        data = scratch.file("data", 512 << 20);
    }

    private static TestVolume.Ran cairn(Object... arguments) {
        return TestVolume.cairn(LIMIT, TestVolume.SHORT_LIVED, arguments);
    }

    private Path state(String name) {
        return scratch.dir.resolve("state-" + name);
    }

    private CompletableFuture<TestVolume.Ran> mount(String name, String source, String options) throws IOException {
        var dir = scratch.folder(name);
        return CompletableFuture.supplyAsync(() -> cairn("mount", "-o", options + ",state=" + state(name), source, dir), task -> Thread.ofPlatform().start(task));
    }

    private Path file(String mount, String name) {
        return scratch.dir.resolve(mount).resolve(name);
    }

    private Stream<ProcessHandle> node(String name) {
        return Scratch.processesNaming(state(name).resolve("node.conf"));
    }

    private void kill(String name) {
        node(name).forEach(ProcessHandle::destroyForcibly);
    }

    private void pause(String name) {
        node(name).forEach(process -> TestVolume.run(LIMIT, Map.of(), "kill", "-STOP", Long.toString(process.pid())).orFail());
    }

    private void awaitStatus(String name, String what) {
        Scratch.await(LIMIT, what, () -> cairn("status", "--state", state(name)).out().contains(what));
    }

    private static void awaitMore(AtomicInteger written) {
        int before = written.get();
        Scratch.await(LIMIT, "more files", () -> written.get() > before + 10);
    }

    @Test
    void dead_slots_are_replaced_and_removed_while_files_are_written() throws Exception {
        var written = new AtomicInteger();
        var end = new AtomicBoolean();
        try (scratch) {
            cairn("mkfs", "-A", "-Q", "0,127.0.0.1," + port, "-Q", "1,127.0.0.2," + port, "-Q", "2,127.0.0.3," + port, meta, data).orFail();
            var mounted = List.of(mount("a", data.toString(), "quorum_slot_nr=0,metadev_path=" + meta), mount("b", data.toString(), "quorum_slot_nr=1,metadev_path=" + meta),
                    mount("c", data.toString(), "quorum_slot_nr=2,metadev_path=" + meta));
            for (var one : mounted) one.join().orFail();
            var a = scratch.dir.resolve("a");
            Files.createDirectory(file("a", "dir"));
            var writing = CompletableFuture.runAsync(() -> {
                try {
                    while (!end.get()) {
                        Files.writeString(file("a", "dir/" + written.get()), "file " + written.getAndIncrement());
                        // At full speed it would take both CPUs from the nodes that start.
                        LockSupport.parkNanos(Boolean.getBoolean("cairn.long") ? 0 : 20_000_000);
                    }
                } catch (IOException e) {
                    throw new UncheckedIOException(e);
                }
            }, task -> Thread.ofPlatform().daemon().start(task));

            // It falls silent with a directory's lock, and nothing proves that it has ended.
            Files.createDirectory(file("c", "held"));
            Files.createFile(file("c", "held/file"));
            cairn("sync", scratch.dir.resolve("c")).orFail();
            pause("c");
            awaitStatus("a", "fence --slot 2");
            var replacement = cairn("quorum", "replace", "2,127.0.0.4," + port, a).orFail();
            assertThat(replacement.err()).contains("about to give slot 2 to 127.0.0.4");
            assertThat(replacement.out())
                    .contains("2,127.0.0.4," + port, "quorum_slot_nr=2", "counts as off");
            mount("d", data.toString(), "quorum_slot_nr=2,metadev_path=" + meta).join().orFail();
            TestVolume.run(LIMIT, Map.of(), "rm", file("d", "held/file").toString()).orFail();
            kill("c");
            Scratch.eventually(() -> assertThat(cairn("status", "--state", state("a")).out())
                    .contains("2 at 127.0.0.4:%d, up".formatted(port)).doesNotContain("does not vote yet"));
            awaitMore(written);

            kill("b");
            awaitMore(written);
            cairn("quorum", "remove", "1", a).orFail();
            Scratch.refused(mount("e", data.toString(), "quorum_slot_nr=1,metadev_path=" + meta).join(), "slot 1 is none of the volume's slots [0, 2]", "removed");

            // It runs, and its mount goes on without it.
            cairn("quorum", "remove", "2", a).orFail();
            awaitStatus("d", "slot-removed: slot 2 has been removed");
            awaitMore(written);
            end.set(true);
            writing.join();
            Files.writeString(file("d", "from-d"), "still here");
            assertThat(file("a", "from-d")).hasContent("still here");
            for (int i = 0; i < written.get(); i++) assertThat(file("d", "dir/" + i)).hasContent("file " + i);
            cairn("umount", scratch.dir.resolve("d")).orFail();
            assertThat(cairn("check", a).orFail().out()).isNotEmpty();
        } finally {
            end.set(true);
        }
    }

    @Test
    void a_volume_with_one_slot_gets_another_one() throws Exception {
        try (scratch) {
            cairn("mkfs", "-A", "-Q", "0,127.0.0.1," + port, meta, data).orFail();
            var a = scratch.dir.resolve("a");
            mount("a", data.toString(), "quorum_slot_nr=0,metadev_path=" + meta).join().orFail();
            Files.writeString(file("a", "before"), "alone");
            assertThat(cairn("quorum", "add", "1,127.0.0.2," + port, a).orFail().out()).contains("Restart it");
            cairn("umount", a).orFail();

            mount("a", data.toString(), "quorum_slot_nr=0,metadev_path=" + meta).join().orFail();
            assertThat(file("a", "before")).as("served although the other slot has never run").hasContent("alone");
            mount("b", data.toString(), "quorum_slot_nr=1,metadev_path=" + meta).join().orFail();
            Files.writeString(file("b", "after"), "together");
            assertThat(file("a", "after")).hasContent("together");
            Scratch.await(LIMIT, "its vote", () -> !cairn("status", "--state", state("a")).out().contains("does not vote yet"));
        }
    }

    @Test
    void a_late_slot_is_awaited_and_every_kind_of_node_sees_what_the_others_write() throws Exception {
        try (scratch) {
            var made = cairn("mkfs", "-A", "-Q", "0,127.0.0.1," + port, "-Q", "1,127.0.0.2," + port, meta, data).orFail();
            assertThat(made.out()).contains("both slots have to run");

            var first = mount("a", data.toString(), "quorum_slot_nr=0,metadev_path=" + meta);
            Scratch.await(LIMIT, "the missing slot's name", () -> cairn("status", "--state", state("a")).out().contains("slots-missing: missing: slot 1 at 127.0.0.2:" + port));
            assertThat(first).isNotDone();
            var second = mount("b", data.toString(), "quorum_slot_nr=1,metadev_path=" + meta);
            first.join().orFail();
            second.join().orFail();

            var secret = Files.writeString(scratch.dir.resolve("secret"), cairn("secret", scratch.dir.resolve("a")).orFail().out());
            var wrong = Files.writeString(scratch.dir.resolve("wrong"), Files.readString(secret).replaceAll("-.*", "-" + "ab".repeat(32)));
            var third = mount("c", data.toString(), "metadev_path=" + meta);
            mount("d", "127.0.0.2:%d:/".formatted(port), "secret=" + secret).join().orFail();
            third.join().orFail();
            Scratch.refused(mount("x", "127.0.0.1:%d:/".formatted(port), "secret=" + wrong).join(), "does not know the secret of volume");

            var mounts = List.of("a", "b", "c", "d");
            for (var writer : mounts) {
                var text = writer.repeat(300_000);
                Files.writeString(file(writer, "from-" + writer), text);
                for (var reader : mounts) assertThat(Files.readString(file(reader, "from-" + writer))).as("%s reads %s", reader, writer).isEqualTo(text);
            }

            // Its kernel says that it has ended, so nobody waits for its lease.
            Files.createDirectory(file("c", "dir"));
            cairn("sync", scratch.dir.resolve("c")).orFail();
            kill("c");
            TestVolume.run(Duration.ofSeconds(30), Map.of(), "touch", file("d", "dir/next").toString()).orFail();
            assertThat(file("a", "dir/next")).exists();
            assertThat(cairn("status", "--state", state("a")).out() + cairn("status", "--state", state("b")).out()).doesNotContain("cannot be kept from writing");

            // A silent machine that has the devices itself: nobody here can keep it from writing, so a person says that it is off.
            mount("e", data.toString(), "metadev_path=" + meta).join().orFail();
            Files.createDirectory(file("e", "held"));
            cairn("sync", scratch.dir.resolve("e")).orFail();
            pause("e");
            // It is in the way only when somebody needs what it holds. A new mount needs the root's lock, and says what to do.
            var said = scratch.dir.resolve("said");
            var mounting = CompletableFuture.supplyAsync(() -> TestVolume.typed("cairn mount -o metadev_path=%s,state=%s %s %s 2> %s"
                    .formatted(meta, state("c"), data, scratch.dir.resolve("c"), said)), task -> Thread.ofPlatform().daemon().start(task));
            Scratch.await(LIMIT, "what to do about it", () -> Files.exists(said) && Files.readString(said).contains("'cairn fence "));
            var line = Advice.commandsIn(Files.readString(said)).getLast();
            assertThat(TestVolume.typed("cairn status --state " + state("a")).out()).contains(line);
            assertThat(TestVolume.typed(line).orFail().err()).contains("will count as off");
            mounting.get(LIMIT.toSeconds(), TimeUnit.SECONDS).orFail();
            assertThat(file("c", "held")).isDirectory();
            kill("e");

            cairn("umount", scratch.dir.resolve("d")).orFail();
            assertThat(MountTable.read().at(scratch.dir.resolve("d"))).isEmpty();
        }
    }
}
