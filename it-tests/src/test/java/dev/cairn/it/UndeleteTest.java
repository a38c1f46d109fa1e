package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.fuse.admin.AdminIoctl;
import dev.cairn.proto.AdminRequest;
import dev.cairn.proto.StatMore;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import org.awaitility.Awaitility;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/// Deleted files that have a copy in a tier come back, on any machine and after any accident. There is no agent here: a file beside the
/// volume is the copy.
@Timeout(120)
class UndeleteTest extends OnTwoMounts {
    private static final String CONTENTS = "what the tier has of it\n".repeat(1000);

    @Override
    long metadataBlocks() {
        return 1024;
    }

    /// As an agent does when it has copied a file.
    private static long copied(Path file) throws IOException {
        long version = AdminIoctl.call(file, AdminRequest.newBuilder().setStatMore(StatMore.getDefaultInstance()).build()).getStatMore().getDataVersion();
        TestVolume.run(Duration.ofSeconds(20), Map.of(), "python3", "-c", "import os, sys; os.setxattr(sys.argv[1], 'cairn.hide.copy.tape', sys.argv[2].encode())",
                file.toString(), version + " " + Files.size(file) + " object 0 sum").orFail();
        return version;
    }

    private static List<String> listed(Path dir) {
        return cairn(dir, "undelete", "--list").out().lines().map(line -> line.substring(line.indexOf('/'))).toList();
    }

    @Test
    void a_tree_that_was_removed_on_one_machine_comes_back_on_the_other() throws Exception {
        Files.createDirectories(a.resolve("tree/below"));
        var file = Files.writeString(a.resolve("tree/below/file"), CONTENTS);
        Files.writeString(a.resolve("tree/plain"), CONTENTS);
        long version = copied(file);
        Files.setLastModifiedTime(file, FileTime.from(1_000_000_000, TimeUnit.SECONDS));
        var reader = new ProcessBuilder("sh", "-c", "exec 3<file; echo opened; read line; exec cat <&3").directory(b.resolve("tree/below").toFile()).start();
        assertThat(reader.inputReader().readLine()).isEqualTo("opened");
        TestVolume.shell("rm -r '" + a.resolve("tree") + "'").orFail();
        assertThat(listed(a)).as("it is still open").isEmpty();
        try (var go = reader.outputWriter()) {
            go.write("go\n");
        }
        assertThat(String.join("\n", reader.inputReader().lines().toList()) + "\n").isEqualTo(CONTENTS);
        Awaitility.await().until(() -> listed(a).equals(List.of(a.resolve("tree/below/file").toString())));

        assertThat(b.resolve("tree")).doesNotExist();
        assertThat(cairn(b, "undelete", "tree").err()).contains("-r");
        assertThat(cairn(b, RecoveryPage.words("cairn undelete -r PATH", "tree")).orFail()).satisfies(ran -> assertThat(ran.out()).isEqualTo("1 files are back\n"),
                ran -> assertThat(ran.err()).contains("tree: its owner and permissions were not kept"));
        assertThat(Files.getAttribute(a.resolve("tree"), "unix:mode")).isEqualTo(040700);
        var back = a.resolve("tree/below/file");
        assertThat(back).hasSize(CONTENTS.length());
        assertThat(Files.getLastModifiedTime(back)).isEqualTo(FileTime.from(1_000_000_000, TimeUnit.SECONDS));
        assertThat(a.resolve("tree/plain")).doesNotExist();
        assertThat(listed(b)).isEmpty();
        var copy = Files.writeString(directory.resolve("copy"), CONTENTS);
        assertThat(cairn(a, "stage", "-V", Long.toString(version), copy.toString(), back.toString()).err()).isEmpty();
        assertThat(b.resolve("tree/below/file")).hasContent(CONTENTS);

        // The kernel knows that there is no such name, and then there is one that it has not made.
        Files.delete(back);
        assertThat(back).doesNotExist();
        Awaitility.await().until(() -> !listed(a).isEmpty());
        Files.createFile(back);
        assertThat(cairn(a, "undelete", back.toString())).satisfies(ended -> assertThat(ended.code()).isEqualTo(1), ended -> assertThat(ended.err()).contains("of this name again"));
        Files.delete(back);
        assertThat(back).doesNotExist();
        assertThat(cairn(a, "undelete", back.toString())).isEqualTo(new TestVolume.Ran(0, "", ""));
        assertThat(back).hasSize(CONTENTS.length());
    }

    /// There is no agent here that would delete copies, so nothing else brings the volume back.
    @Test
    void deleted_files_give_way_when_metadata_is_low() throws Exception {
        int files = 1600;
        // Together they are larger than the metadata device.
        TestVolume.run(Duration.ofSeconds(100), Map.of(), "python3", "-c", """
                import errno, os, sys, time
                os.chdir(sys.argv[1])
                def make(name):
                    with open(name, 'w') as file:
                        os.setxattr(file.fileno(), 'cairn.hide.copy.tape', b'1 8 object 0 sum')
                        os.setxattr(file.fileno(), 'user.large', os.urandom(60000))
                for n in range(int(sys.argv[2])):
                    until = time.time() + 60
                    while True:
                        try:
                            make(f'f{n}')
                            break
                        except OSError as e:
                            if e.errno != errno.ENOSPC or time.time() > until: raise
                            time.sleep(0.05)
                    os.unlink(f'f{n}')
                """, a.toString(), Integer.toString(files)).orFail();
        Scratch.eventually(() -> assertThat(listed(b)).hasSizeLessThan(files).last().asString().endsWith("f" + (files - 1)));
    }

    @Test
    void no_copy_is_forgotten_when_the_node_is_killed_while_files_are_deleted() throws Exception {
        try (var volume = TestVolume.create("256M", "256M")) {
            int files = 1000;
            TestVolume.run(Duration.ofSeconds(60), Map.of(), "python3", "-c", """
                    import os, sys
                    for n in range(int(sys.argv[1])):
                        with open(f'f{n}', 'w') as file:
                            file.write('contents')
                            os.setxattr(file.fileno(), 'cairn.hide.copy.tape', b'1 8 object 0 sum')
                    """.replaceFirst("import os, sys", "import os, sys; os.chdir('" + volume.mount + "')"), Integer.toString(files)).orFail();
            volume.sync();
            var deleting = new ProcessBuilder("sh", "-c", "rm f*").directory(volume.mount.toFile()).redirectErrorStream(true)
                    .redirectOutput(directory.resolve("rm").toFile()).start();
            Awaitility.await().until(() -> !listed(volume.mount).isEmpty() || !deleting.isAlive());
            volume.kill(volume.pid());
            assertThat(deleting.waitFor(20, TimeUnit.SECONDS)).isTrue();
            volume.up();
            long there;
            try (var names = Files.list(volume.mount)) {
                there = names.count();
            }
            Awaitility.await().untilAsserted(() -> assertThat(there + listed(volume.mount).size()).isEqualTo(files));
            TestVolume.cairn("check", volume.mount.toString()).orFail();
            assertThat(TestVolume.cairn("undelete", "-r", volume.mount.toString()).orFail().out()).isEqualTo("%d files are back%n", files - there);
            TestVolume.cairn("check", volume.mount.toString()).orFail();
        }
    }
}
