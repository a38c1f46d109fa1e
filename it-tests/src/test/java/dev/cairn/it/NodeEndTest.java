package dev.cairn.it;

import dev.cairn.linux.ProcFiles;
import dev.cairn.node.config.ThisUser;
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
                    "CAIRN_HEAP", "192m " + TestVolume.QUICK_START);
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
    void a_command_after_a_kill_lets_no_error_reach_a_gateway_and_ends_a_node_without_a_watchdog() throws IOException {
        Assumptions.assumeTrue(ThisUser.isRoot(), "needs root");
        run("C=" + ResidentCommands.script() + "\n" + """
                # The traced thread cannot end before the abort, and keeps the files of the node open.
                cat >$T/kill.py <<'END'
                import ctypes, errno, os, signal, sys
                node, mount = int(sys.argv[1]), sys.argv[2]
                thread = min(int(task) for task in os.listdir(f"/proc/{node}/task") if int(task) != node)
                SEIZE, TRACE_EXIT = 0x4206, 0x40
                assert ctypes.CDLL(None).ptrace(*map(ctypes.c_long, (SEIZE, thread, 0, TRACE_EXIT))) == 0
                os.kill(node, signal.SIGKILL)
                while True:
                    try:
                        os.statvfs(mount)
                    except OSError as error:
                        print(error, file=sys.stderr)
                        # Only this error proves the abort. Another one may be that of a single request.
                        if error.errno == errno.ENOTCONN: break
                END
                start() {
                    $C up --state $T/state -o gateway $T/mnt
                    node=$($C status --json $T/mnt | python3 -c 'import json, sys; print(json.load(sys.stdin)["pid"])')
                    watchdog=$(pgrep -P $node -f mount-watchdog)
                }
                kill_node() {
                    python3 $T/kill.py $node $T/mnt &
                    until grep -q '^State:.Z' /proc/$node/status; do kill -0 $!; sleep 0.05; done
                }

                start
                python3 -c 'if True:
                    import os, sys
                    open("/proc/self/comm", "w").write("smbd")
                    os.mkdir(sys.argv[1] + "/share")
                    while True: os.statvfs(sys.argv[1])' $T/mnt &
                gateway=$!
                until [ -d $T/mnt/share ]; do kill -0 $gateway; sleep 0.05; done
                kill -STOP $watchdog
                kill_node
                # The watchdog looks once a second. This is its longest delay.
                (sleep 1; kill -CONT $watchdog) &
                $C down --state $T/state
                code=0
                wait $gateway || code=$?
                [ $code = 137 ]

                start
                kill -STOP $watchdog
                kill_node
                $C down --state $T/state
                kill -KILL $watchdog
                if grep $T/mnt /proc/mounts; then exit 1; fi
                """);
    }

    @Test
    void a_training_run_ends_with_its_launcher() throws IOException {
        run("""
                mkdir $T/tmp
                cp "$(dirname $C)/node/target/cairn-node.jar" $T
                CAIRN_HEAP=192m CAIRN_JAR=$T/cairn-node.jar TMPDIR=$T/tmp $C prepare &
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
                CAIRN_HEAP=192m $MOUNT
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
