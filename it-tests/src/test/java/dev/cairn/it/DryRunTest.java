package dev.cairn.it;

import static dev.cairn.it.Scratch.refused;
import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.file.Files;
import org.junit.jupiter.api.Test;

/// The commands that drop a file's blocks or a snapshot change nothing in a dry run, or when they are refused.
class DryRunTest extends OnTwoMounts {
    private TestVolume.Ran run(String line) {
        return cairn(a, line.split(" "));
    }

    private String out(String line) {
        return run(line).orFail().out().strip();
    }

    @Test
    void blocksStay() throws IOException {
        // More extents than one operation takes.
        try (var file = new RandomAccessFile(a.resolve("file").toFile(), "rw")) {
            for (long extent = 0; extent < 300; extent++) {
                file.seek(extent * 8192);
                file.writeBytes("x".repeat(4096));
            }
        }
        var contents = Files.readAllBytes(a.resolve("file"));
        var other = Files.createFile(a.resolve("other"));
        var version = " -V " + out("stat -s data_version file");
        refused(run("release --dry-run -V 99999 file"), "another data_version");
        assertThat(out("release --dry-run file" + version)).contains("releasing " + contents.length);
        assertThat(out("move-blocks --dry-run -f 0 -t 0 -l 2396K file other")).contains("gets a hole");
        out("sync .");
        assertThat(out("stat -s online_blocks file")).isEqualTo("300");
        assertThat(b.resolve("file")).hasBinaryContent(contents);
        assertThat(other).isEmptyFile();

        out("release -l 2392K file" + version);
        out("punch-offline --dry-run -o 0 -l 2392K file" + version);
        refused(run("punch-offline -o 0 -l 2396K file" + version), "not possible");
        assertThat(out("stat -s offline_blocks file")).isEqualTo("299");
        out("punch-offline -o 0 -l 2392K file" + version);
        assertThat(out("stat -s offline_blocks file")).isEqualTo("0");
    }

    @Test
    void snapshotsAndRetentionsStay() throws IOException {
        out("snapshot create --until 2200-01-01 kept");
        refused(run("snapshot delete --dry-run kept"), "is retained");
        assertThat(out("snapshot delete --dry-run --force kept")).contains("deleting kept");
        out("snapshot schedule --monthly 2");
        out("snapshot schedule --dry-run --monthly 0");
        assertThat(out("snapshot list")).contains("kept", "2 monthly");

        Files.writeString(Files.createDirectory(a.resolve("tree")).resolve("file"), "text");
        out("retain --until 2200-01-01 tree/file");
        refused(run("retain --end tree/file misspelt"), "no such file");
        assertThat(run("retain -r --until 2100-01-01 tree").orFail().err()).contains("shortens 1", "2200-01-02");
    }
}
