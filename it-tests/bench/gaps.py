#!/usr/bin/env python3
"""Measures a volume on 18 sparse disks of 16 TB while it is empty, and then 85 % full with many free extents. It needs root and the compiled tests.

    gaps.py DIR 50000000 --data 4+2

Real files would take days, so Gaps.java writes the extents into the server's state. DIR must not exist, and takes up to 8 GB."""
import argparse
import os
import re
import signal
import time
from pathlib import Path

from size import CAIRN, DISK_BYTES, DISKS, ROOT, Cluster, cairn, copies, create, failover, fetch, run, wait_until

JDK = Path(cairn("java-home").strip())
JAR = next(jar for jar in (CAIRN.with_name("cairn-node.jar"), CAIRN.parent / "node/target/cairn-node.jar") if jar.exists())


class DegradedCluster(Cluster):
    def settle(self):
        """The rebuild never ends here, so this waits only for a commit."""
        create(self.mount / "warm-up", 1)


def operations(cluster, age, files):
    for counts in False, True:
        directory = cluster.mount / str(time.time_ns())
        label = age if counts else "warm-up"
        with cluster.timed(f"{label}: {10 * files} creates"):
            create(directory, 10 * files)
        with cluster.timed(f"{label}: {files} small fsyncs"):
            for nr in range(files):
                with open(directory / str(nr), "wb", buffering=0) as file:
                    file.write(b"x" * 4000)
                    os.fsync(file.fileno())
        with cluster.timed(f"{label}: {11 * files} deletes"):
            run("rm", "-r", directory)
            run("sync", cluster.mount)


def gauges(cluster):
    # The metrics come first, because the full collection would count as the longest step.
    found = re.findall(r"^cairn_(?:free_extents|server_step_longest_seconds|term) .*", fetch(cluster.states[0], "metrics"), re.M)
    run(JDK / "bin/jcmd", cluster.pid(0), "GC.run")
    used_kib = int(re.search(r"used (\d+)K", run(JDK / "bin/jcmd", cluster.pid(0), "GC.heap_info"))[1])
    print(f"live heap {used_kib >> 10} MiB", *found, sep=", ", flush=True)


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("dir", type=Path)
    parser.add_argument("extents", type=int)
    parser.add_argument("--data", default="2", help="replicas, or a form of parity")
    parser.add_argument("--files", type=int, default=2000, help="fsynced files in each round")
    parser.add_argument("--no-failover", action="store_true")
    options = parser.parse_args()
    signal.signal(signal.SIGTERM, signal.default_int_handler)    # so that the nodes are stopped
    options.dir.mkdir()
    cluster = DegradedCluster(options.dir.resolve())
    disks = [cluster.work / f"disk{nr}" for nr in DISKS]
    try:
        cluster.mount.mkdir()
        run("truncate", "-s", DISK_BYTES, *disks)
        cluster.up(0, "--listen", "127.0.60.1", "--data", options.data, *(f"--device={disk}" for disk in disks))
        wait_until("all copies", lambda: copies(cluster.states[0]).get("survives_devices"))
        # The low rate keeps the rebuild from filling the host's disk.
        cairn("copies", "--rate", "8M", "--rebuild-after", 5, cluster.mount)
        operations(cluster, "empty", options.files)
        gauges(cluster)
        cluster.down()
        print(run(JDK / "bin/java", "-Xmx8g", "-XX:+UseSerialGC", "--enable-native-access=ALL-UNNAMED", "-cp",
                  f"{JAR}:{ROOT}/it-tests/target/test-classes", "dev.cairn.node.Gaps",
                  cluster.states[0], options.extents), end="")
        with cluster.timed("first start, as after a recovery"):
            cluster.up()
        operations(cluster, "old", options.files)
        gauges(cluster)
        cluster.down()
        disks[-1].rename(cluster.work / "lost")
        with cluster.timed("start, without one disk"):
            cluster.up()
        with cluster.timed("from there to the first rebuilt blocks"):
            wait_until("the rebuild", lambda: copies(cluster.states[0]).get("repair", {}).get("bytes_done"))
        gauges(cluster)
        if not options.no_failover:
            failover(cluster, retires=False)
    finally:
        cluster.down()


if __name__ == "__main__":
    main()
