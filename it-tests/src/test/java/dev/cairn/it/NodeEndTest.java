package dev.cairn.it;

import dev.cairn.linux.ProcFiles;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;
import org.junit.jupiter.api.Assumptions;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// A node ends when it is told to, and only then.
@Tag("slow")
class NodeEndTest {
    private static void run(String script) throws IOException {
        try (var scratch = new Scratch()) {
            var variables = Map.of("C", TestVolume.launcher(), "T", scratch.dir.toString(), "PORT", String.valueOf(Scratch.freePort()),
                    "CAIRN_HEAP", "192m");
            TestVolume.run(Duration.ofMinutes(4), variables, "bash", "-euxc", """
                    truncate -s 4G $T/meta $T/data
                    mkdir $T/mnt
                    MOUNT="$C mount -o state=$T/state,quorum_slot_nr=0,metadev_path=$T/meta $T/data $T/mnt"
                    """ + script).orFail();
        }
    }

    @Test
    void the_mount_point_names_a_node_that_works_hangs_or_has_stopped() throws IOException {
        run("C=" + ResidentCommands.script() + "\n" + """
                $C mkfs -Q 0,127.0.0.1,$PORT $T/meta $T/data
                $MOUNT
                ln -s mnt $T/link
                pid=$($C status --json $T/link | python3 -c 'import json, sys; print(json.load(sys.stdin)["pid"])')
                kill -STOP $pid
                said=$($C status $T/mnt || true)
                kill -CONT $pid
                grep "not-answering: the node with pid $pid" <<<"$said"
                $C down $T/mnt | grep 'everything is committed'
                $C status $T/mnt | grep not-running
                $C down $T 2>&1 | grep 'is not the mount point'
                """);
    }

    @Test
    void a_training_run_ends_with_its_launcher() throws IOException {
        run("""
                mkdir $T/tmp
                cp "$(dirname $C)/node/target/cairn-node.jar" $T
                CAIRN_JAR=$T/cairn-node.jar TMPDIR=$T/tmp $C prepare &
                until ls $T/tmp/*/*/state/running.json; do kill -0 $!; sleep 0.5; done
                kill $!
                wait $! || [ $? = 143 ]
                if grep -ls "tmpdir[=]$T" /proc/[0-9]*/cmdline | grep . || grep $T /proc/mounts; then exit 1; fi
                rmdir $T/tmp
                """);
    }

    @Test
    void a_node_that_is_killed_while_a_notice_waits_for_a_page_ends_without_help() throws IOException {
        Assumptions.assumeFalse(ProcFiles.text(Path.of("/proc/self/stack")).isEmpty(), "needs root and the kernel's stacks");
        TestVolume.run(Duration.ofMinutes(6), Map.of("CAIRN", TestVolume.launcher()),
                TestVolume.repositoryRoot().resolve("it-tests/bench/kills.py").toString(), "1", "--worst", "--listen",
                "127.0.0.1:" + Scratch.freePort()).orFail();
    }

    @Test
    void a_mount_that_waits_for_other_slots_ends_by_a_signal_and_by_umount() throws IOException {
        run("""
                $C mkfs -Q 0,127.0.0.1,$PORT -Q 1,127.0.0.2,$PORT -Q 2,127.0.0.3,$PORT $T/meta $T/data
                for stop in 'kill $!' '$C umount $T/mnt'; do
                    rm -f $T/state/node.log
                    $MOUNT &
                    until grep -qs "volume .* on $T/data" $T/state/node.log; do kill -0 $!; sleep 0.2; done
                    eval "$stop"
                    if wait $!; then exit 1; fi
                    $C down --state $T/state | grep 'not running'
                done
                """);
    }

    @Test
    void attributes_larger_than_the_heap_are_listed_and_deleted() throws IOException {
        run("""
                $C mkfs -Q 0,127.0.0.1,$PORT $T/meta $T/data
                $MOUNT
                python3 - <<'END'
                import os, time
                os.chdir(os.environ["T"] + "/mnt")
                counts = {"archived": 3200} | {str(n): 64 for n in range(50)}
                for name, count in counts.items():
                    open(name, "w").close()
                    for i in range(count):
                        os.setxattr(name, f"user.{i}", b"x" * 65535)
                if os.geteuid() == 0:
                    os.setxattr("archived", "cairn.hide.copy.cold", b"1 1 object 0 sum")
                assert sorted(os.listxattr("archived")) == sorted(f"user.{i}" for i in range(3200))
                for name in counts:
                    os.unlink(name)
                while (space := os.statvfs(".")).f_files - space.f_ffree > 1:
                    time.sleep(0.1)
                END
                $C umount $T/mnt
                """);
    }
}
