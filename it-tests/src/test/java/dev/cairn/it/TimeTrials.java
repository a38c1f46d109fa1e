package dev.cairn.it;

import static dev.cairn.it.TrialVolume.meanwhile;
import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.it.TrialVolume.Kind;
import dev.cairn.node.status.Condition.Name;
import dev.cairn.proto.ScrubFindings;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.List;
import java.util.stream.Collectors;
import org.awaitility.Awaitility;

/// The [AdviceTrials] of conditions that take minutes to begin, or that outlast their cause. The nodes' clocks skip that time.
final class TimeTrials {
    private TimeTrials() {}

    static void lostMapping(TrialVolume volume) {
        volume.shell("mkdir limited");
        volume.run("quota set --tree %s/limited --size 1M".formatted(volume.main.mount));
        // A mount learns of a limit with a delay.
        Scratch.eventually(() -> assertThat(volume.shell("""
                python3 -c '
                import mmap
                with open("limited/mapped", "w+b") as file:
                    file.truncate(4 << 20)
                    mapping = mmap.mmap(file.fileno(), 0)
                    mapping.write(b"x" * len(mapping))
                    mapping.flush()' 2>&1 || true
                """)).contains("quota"));
        volume.await(Name.WRITE_BACK_FAILED);
        volume.run("quota remove --tree %s/limited".formatted(volume.main.mount));
        volume.shell("rm -r limited");
        volume.clock.advance(Duration.ofHours(25));
        volume.awaitEnd(Name.WRITE_BACK_FAILED);
    }

    /// The node cannot rotate its log: first a directory is in the way, and then a FIFO that nobody reads.
    static void stuckTask(TrialVolume volume) {
        var log = volume.main.state.log();
        volume.shell("mkdir -p %s.1/kept; truncate -s 17M %1$s".formatted(log));
        Scratch.eventually(() -> volume.shell("grep -qa \"task 'system-disk' has failed\" " + log));
        volume.clock.skip(Duration.ofMinutes(1));
        assertThat(volume.await(Name.TASK_FAILED)).contains(log + ".1");
        volume.shell("rm -r %s.1".formatted(log));
        volume.awaitEnd(Name.TASK_FAILED);

        // The rotation deletes the older log just before it opens the new one.
        volume.shell("mkfifo %s.new; truncate -s 17M %1$s".formatted(log));
        Scratch.eventually(() -> assertThat(log.resolveSibling("node.log.1")).doesNotExist());
        volume.clock.skip(Duration.ofMinutes(2));
        volume.await(Name.CHECK_OVERDUE);
        volume.shell("mv %s.new %1$s.fifo; cat %1$s.fifo".formatted(log));
        volume.awaitEnd(Name.CHECK_OVERDUE);
    }

    static void slowCommits(TrialVolume volume) {
        // On a pair, data would wait in the write, and not in the commit. Its journal is on the disks.
        var write = volume.kind == Kind.PAIR ? "touch slow; sync slow" : "dd if=/dev/zero of=slow bs=1M count=1 conv=fsync";
        Scratch.eventually(() -> {
            volume.shell("fsfreeze -f ../disks; (sleep 6.5; fsfreeze -u ../disks) & %s; wait".formatted(write));
            assertThat(volume.has(Name.COMMIT_SLOW)).isTrue();
        });
        volume.follow(volume.await(Name.COMMIT_SLOW), "device list");
        volume.shell("rm slow; sync .");
        volume.clock.skip(Duration.ofMinutes(5));
        volume.awaitEnd(Name.COMMIT_SLOW);
    }

    /// Nobody can write to an immutable file, not even through a descriptor that is open.
    private static void whileImmutable(TrialVolume volume, String files, Runnable steps) {
        volume.shell("chattr -R +i " + files);
        var write = meanwhile(() -> TestVolume.shell("cd %s; dd if=/dev/zero of=written bs=1M count=1 conv=fsync; touch written; sync ."
                .formatted(volume.main.mount)));
        try {
            steps.run();
        } finally {
            TestVolume.shell("chattr -R -i " + files).orFail();
        }
        write.join();
    }

    /// All journals fail, until one machine's server has failed three times. A pair has its journal on the metadata device.
    static void failingServer(TrialVolume volume) {
        var journals = volume.kind == Kind.PAIR ? volume.disks + "/meta.img" : volume.dir + "/?.home/state/journal";
        var first = volume.kind == Kind.PAIR ? List.of(Name.SERVER_UNREACHABLE)
                : List.of(Name.SERVER_UNREACHABLE, Name.SLOT_OUT, Name.SLOTS_MISSING);
        int failuresMax = 2 * volume.machines().size() + 1;
        int failures = 0;
        while (failures < failuresMax && !volume.has(Name.SERVER_RESTARTING)) {
            var awaited = new ArrayList<>(failures == 0 ? first : List.<Name>of());
            whileImmutable(volume, journals, () -> {
                // Slots that part without a journal cannot join again. No server is then left to fail, so the round does not count.
                boolean hasServerFailed = volume.awaitUnless(Name.SERVER_TROUBLE, volume::haveSlotsParted);
                awaited.forEach(volume::await);
                if (hasServerFailed) {
                    awaited.add(Name.SERVER_TROUBLE);
                }
            });
            volume.awaitEnd(awaited.toArray(Name[]::new));
            volume.shell("rm -f written; sync . || sync .");
            failures += awaited.contains(Name.SERVER_TROUBLE) ? 1 : 0;
        }
        var lasting = volume.kind == Kind.PAIR ? List.of(Name.SERVER_RESTARTING, Name.DEVICE_ERROR) : List.of(Name.SERVER_RESTARTING);
        lasting.forEach(volume::await);
        volume.clock.skip(Duration.ofMinutes(10));
        volume.awaitEnd(lasting.toArray(Name[]::new));
    }

    static void refusingDisks(TrialVolume volume) {
        whileImmutable(volume, volume.disks + "/[0-9]*", () -> volume.await(Name.JOURNAL_UNPROTECTED));
        volume.awaitEnd(Name.JOURNAL_UNPROTECTED);
        // The first fsync reports the changes that all disks have refused.
        volume.shell("rm -f written; sync . || sync .");
        volume.awaitAllCopies();
        volume.clock.skip(Duration.ofSeconds(30));
        volume.await(Name.DEVICE_RECOVERED);
        volume.clock.skip(Duration.ofMinutes(5));
        volume.awaitEnd(Name.DEVICE_RECOVERED);
    }

    /// A client sleeps with a lock and an uncommitted change, for which another machine waits.
    static void evictedClient(TrialVolume volume) throws IOException {
        var client = volume.client("sleeper");
        long pid = client.pid();
        var program = volume.spawn("""
                exec python3 -c '
                import fcntl, os, signal, time
                file = os.open("sleeper/diary", os.O_CREAT | os.O_WRONLY)
                fcntl.flock(file, fcntl.LOCK_EX)
                os.fsync(file)
                for _ in range(200):
                    os.write(file, b"unsynced")
                os.kill(%d, signal.SIGSTOP)
                os.mkdir("asleep")
                time.sleep(900)'""".formatted(pid));
        try {
            Scratch.eventually(() -> assertThat(volume.dir.resolve("asleep")).exists());
            volume.shell("flock diary cat diary; kill -CONT " + pid);
            volume.await(client, Name.LOCKS_LOST);
            volume.await(client, Name.CHANGES_LOST);
        } finally {
            program.destroyForcibly();
        }
        program.onExit().join();
        TestVolume.shell("flock %s/diary sh -c 'echo again >$0' %1$s/diary".formatted(client.mount)).orFail();
        volume.shell("rm diary; sync .");
        volume.clock.skip(Duration.ofHours(1));
        volume.awaitEnd(client, Name.LOCKS_LOST, Name.CHANGES_LOST);
        client.cairn("down", client.mount).orFail();
    }

    /// A machine that is gone has left a count of damaged places. The scrub that begins then is short, unless it is slowed down in time.
    static void inheritedDamage(TrialVolume volume) {
        volume.shell("dd if=/dev/zero of=long bs=1M count=100 conv=fsync");
        var findings = HexFormat.of().formatHex(ScrubFindings.newBuilder().setOtherPlaces(3).build().toByteArray());
        Awaitility.await().pollInSameThread().pollInterval(Duration.ofMillis(50)).atMost(Duration.ofMinutes(2)).untilAsserted(() -> {
            volume.shell("setfattr -n cairn.hide.findings.gone -v 0x%s .".formatted(findings));
            volume.scrubAt("1K");
            assertThat(volume.has(Name.DAMAGE_UNLISTED)).isTrue();
        });
        assertThat(volume.await(Name.DAMAGE_UNLISTED)).contains("wait for the scrub");
        volume.shell("setfattr -x cairn.hide.findings.gone . || true");
        volume.scrubAt("1G");
        volume.awaitEnd(Name.DAMAGE_UNLISTED);
        volume.shell("rm long");
    }

    /// A restore takes blocks back unread while the disk with some of them is out.
    static void stalledCheck(TrialVolume volume) {
        volume.shell("dd if=/dev/urandom of=film bs=1M count=100 conv=fsync");
        volume.run("snapshot create tuesday DIR");
        volume.shell("rm film; sync .");
        volume.run("upgrade --format 6 DIR");
        TestVolume.shell("blockdev --setro " + volume.loop).orFail();
        try {
            volume.shell("touch flushed; sync flushed");
            volume.await(Name.DEVICE_OUT);
            volume.run("snapshot restore --no-snapshot tuesday %s/film".formatted(volume.main.mount));
            Scratch.eventually(() -> volume.shell("grep -qa 'unread blocks has ended, and is incomplete' ../?.home/state/node.log"));
            // After a pause of over a second, all periodic tasks are due at once, and find the nodes' own summaries old.
            var pids = volume.machines().stream().map(machine -> String.valueOf(machine.pid())).collect(Collectors.joining(" "));
            TestVolume.shell("kill -STOP %s; sleep 1.1".formatted(pids)).orFail();
            volume.clock.skip(Duration.ofMinutes(11));
            TestVolume.shell("kill -CONT " + pids).orFail();
            volume.await(Name.UNCHECKED_BLOCKS);
        } finally {
            TestVolume.shell("blockdev --setrw " + volume.loop).orFail();
        }
        volume.awaitEnd(Name.DEVICE_OUT, Name.UNCHECKED_BLOCKS);
        volume.run("snapshot delete tuesday DIR");
        volume.shell("rm film flushed");
    }

    /// Each commit changes attributes all over the tree, so each merge has to rewrite all of it. Each commit is just too large to be
    /// inline. A cluster's commits take longer, so its tree is larger.
    static void manyCommits(TrialVolume volume) throws IOException {
        int files = volume.kind == Kind.CLUSTER ? 12_000 : 3000;
        volume.shell("""
                python3 -c '
                import os
                os.mkdir("notes")
                for nr in range(%d):
                    os.close(os.open(f"notes/{nr}", os.O_CREAT))
                    os.setxattr(f"notes/{nr}", "user.note", os.urandom(3000))'""".formatted(files));
        var writer = volume.spawn("""
                exec python3 -c '
                import itertools, os
                top = os.open("a/notes", os.O_RDONLY)
                for turn in itertools.count():
                    for nr in range(turn %% (%1$d // 15), %1$d, %1$d // 15):
                        os.setxattr(f"a/notes/{nr}", "user.note", os.urandom(3000))
                    os.fsync(top)'""".formatted(files));
        try {
            volume.await(Name.MERGE_BEHIND);
        } finally {
            writer.destroyForcibly().onExit().join();
        }
        volume.awaitEnd(Name.MERGE_BEHIND);
        volume.shell("rm -r notes");
    }
}
