package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.filesystem.client.VolumeClient;
import dev.cairn.proto.GuardReport;
import dev.cairn.proto.SnapshotList;
import dev.cairn.text.Json;
import dev.cairn.transaction.Tx;
import dev.cairn.transaction.mount.Operation;
import java.io.IOException;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

/// What programs do to old files through the kernel, and which of it the alarm counts. Each workload runs as a user of its own.
class MassChangeTest extends OnTwoMounts {
    private static final Duration LIMIT = Duration.ofMinutes(3);
    private static final int FILES = 200;
    private static final int FIRST_UID = 5000;

    /// @param counted how many of its [#FILES] old files it destroys
    private record Workload(String name, int counted, String before, String script) {}

    /// The restore of the whole volume brings the first ones back as new files.
    private int lastFile;

    private static Workload each(String name, int counted, String statement) {
        return new Workload(name, counted, "", "python3 -c \"import mmap, os, shutil\n"
                + "for p in [e.path for e in os.scandir(b\\\"old\\\")]:\n "
                + statement.replace("\n", "\n ") + "\"");
    }

    private void shell(String script) {
        TestVolume.run(LIMIT, Map.of("PATH", "/usr/bin:/bin"), "bash", "-euc", "cd '%s'; %s".formatted(directory, script)).orFail();
    }

    private GuardReport guard() throws IOException {
        return Json.read(cairn(b, "snapshot", "alarm", "--json").orFail().out(), GuardReport.newBuilder()).build();
    }

    /// Gives each workload a directory with files of 2015, and turns the guard on with an alarm at the first file.
    private void prepare(List<Workload> workloads) throws IOException {
        mounts.volume.hasRealDate = true;
        mounts.volume.hasTicks = true;
        shell("chmod 755 . a; mkdir -p source/old; for n in $(seq %d); do seq $n 1500 >source/old/$n; done".formatted(FILES)
                + "; touch -d 2015-01-01 source/old/*");
        for (var workload : workloads) {
            shell("cp -a source a/%s; cd a/%1$s; %s\nchown -R %d .".formatted(workload.name, workload.before, uid(workloads, workload)));
        }
        shell("cp -a source a/last");
        cairn(a, "snapshot", "alarm", "--limit", "1").orFail();
        cairn(a, "snapshot", "guard", "7d").orFail();
        // A mount hears of the rule when it renews its lease.
        for (var mount : List.of(mounts.a, mounts.b)) {
            Scratch.await(LIMIT, "the rule", () -> new VolumeClient(mount.client).run("rule", Operation.Hold.READ, null, Tx::oldFileRule)
                    .getSeq() > 0);
        }
    }

    private static int uid(List<Workload> workloads, Workload workload) {
        return FIRST_UID + workloads.indexOf(workload);
    }

    /// Root deletes an old file in the end. A mount reports in order, so the alarm about that file follows all others.
    private Map<String, Long> run(List<Workload> workloads, List<Workload> chosen) throws IOException {
        for (var workload : chosen) {
            shell("cd b/%s; setpriv --reuid=%d --regid=%2$d --clear-groups bash -euc '%3$s'"
                    .formatted(workload.name, uid(workloads, workload), workload.script));
        }
        shell("rm b/last/old/" + ++lastFile);
        Scratch.await(LIMIT, "the last alarm", () -> guard().getAlarmsList().stream().anyMatch(alarm -> alarm.getChanged().getUid() == 0));
        var counted = new HashMap<String, Long>();
        for (var alarm : guard().getAlarmsList()) {
            int index = alarm.getChanged().getUid() - FIRST_UID;
            assertThat(alarm.getFurtherUsers()).isFalse();
            if (index >= 0) {
                assertThat(alarm.getChanged().getPath()).startsWith("/" + workloads.get(index).name);
                counted.put(workloads.get(index).name, alarm.getChanged().getFiles());
            } else {
                assertThat(alarm.getChanged().getFiles()).as("root's changes").isOne();
            }
        }
        cairn(a, "snapshot", "alarm", "--dismiss").orFail();
        return counted;
    }

    private static Map<String, Long> expected(List<Workload> workloads) {
        return workloads.stream().filter(one -> one.counted > 0).collect(Collectors.toMap(Workload::name, one -> (long) one.counted));
    }

    @Test
    void honest_work_counts_only_the_few_old_files_that_it_replaces() throws IOException {
        DebianTool.assumeInstalled("rsync", "rsync");
        var source = directory.resolve("source");
        var build = "mkdir -p out; for f in old/*; do rm -f out/${f#*/}.o; cat $f >out/${f#*/}.o; done; ";
        var workloads = List.of(
                new Workload("import", 0, "", "rsync -a %s/ new; rsync -a %1$s/old/ old; rm -r new".formatted(source)),
                new Workload("rename", 0, "", "for f in old/*; do mv $f $f.jpg; done; mv old older"),
                new Workload("chmod", 0, "", "chmod -R g+w .; touch old/*"),
                new Workload("logs", 0, "", "for f in old/*; do echo line >>$f; echo line >>$f; done"),
                new Workload("builds", 0, build, (build + "tar -C %s -c . | tar -C out -x; rm -r out; ".formatted(source)).repeat(2)),
                new Workload("database", 1, "python3 -c 'import sqlite3; sqlite3.connect(\"db\").execute(\"create table t(n)\")'; "
                        + "touch -d 2015-01-01 db",
                                "python3 -c \"import sqlite3, sys\nc = sqlite3.connect(sys.argv[1], isolation_level=None)\n"
                        + "for n in range(100): c.execute(sys.argv[2], (n,))\" db \"insert into t values(?)\""),
                new Workload("image", 1, "head -c 4M /dev/urandom >disk; touch -d 2015-01-01 disk",
                        "for n in $(seq 100); do dd if=/dev/urandom of=disk bs=4k count=1 seek=$n conv=notrunc status=none; done"),
                // Two files have changed between the oldest generation and the next.
                new Workload("backups", 2, "cp -al old next; rm next/1 next/2", "cp -al next newest; rm -r old; mv next old"));
        prepare(workloads);
        assertThat(run(workloads, workloads)).isEqualTo(expected(workloads));
    }

    @Test
    void each_way_to_destroy_a_file_counts_once_and_a_restore_does_not_count() throws IOException {
        var first = List.of(
                each("overwrite", FILES, "with open(p, \\\"r+b\\\", 0) as f: f.write(bytes(9)); f.write(bytes(9))\nos.remove(p)"),
                each("footer", FILES, "with open(p, \\\"ab\\\") as f: f.write(bytes(9))\n"
                        + "with open(p, \\\"r+b\\\") as f: f.write(bytes(9))"),
                each("copy", FILES, "shutil.copy(p, p + p[-1:] * 9); os.remove(p)"),
                each("replace", FILES, "shutil.copy(p, p + p[-1:] * 9); os.rename(p + p[-1:] * 9, p)"),
                each("truncate", FILES, "os.truncate(p, 5)"));
        var second = List.of(
                each("rewrite", FILES, "open(p, \\\"wb\\\").close()"),
                each("mapping", FILES, "with open(p, \\\"r+b\\\") as f, mmap.mmap(f.fileno(), 0) as m: m[0] = 0; m.flush()"),
                new Workload("punch", FILES, "", "for f in old/*; do fallocate -p -l 4096 $f; done"),
                new Workload("moved", FILES, "", "mv old ../drop/; rm -r ../drop/old"));
        var all = Stream.concat(first.stream(), second.stream()).toList();
        shell("mkdir -m 777 a/drop");
        prepare(all);
        var snapshot = TwoSites.snapshots(a, "daily-").getFirst().getFileName().toString();
        // The report has room for six alarms.
        var counted = new HashMap<>(run(all, first));
        counted.putAll(run(all, second));
        assertThat(counted).isEqualTo(expected(all));

        cairn(b, "snapshot", "restore", "--delete", snapshot, b.toString()).orFail();
        shell("for tree in a/*/old; do diff -r source/old $tree; done; cp -a source/old a/copy/more");
        cairn(a, "snapshot", "schedule", "--hourly", "1").orFail();
        Scratch.await(LIMIT, "the hourly snapshot", () -> !TwoSites.snapshots(a, "hourly-").isEmpty());
        Scratch.await(LIMIT, "the new rule", () -> new VolumeClient(mounts.b.client).run("rule", Operation.Hold.READ, null, Tx::oldFileRule)
                .getSnapshotNr() == Json.read(cairn(a, "snapshot", "list", "--json").out(), SnapshotList.newBuilder()).getSnapshotsList()
                .getLast().getNr());
        cairn(b, "snapshot", "restore", "--delete", snapshot, b.resolve("copy").toString()).orFail();
        shell("test ! -e a/copy/more");
        assertThat(run(all, List.of())).isEmpty();
    }
}
