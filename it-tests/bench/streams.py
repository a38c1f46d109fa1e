#!/usr/bin/env python3
"""Measures large streams with two copies on one machine, on the modelled disks of scrub.py. It needs a quiet machine.

Then it counts the seeks of a reader on one disk. Exits with 1 if the median of a figure misses its target."""
import contextlib
import statistics
import sys
import time
from concurrent.futures import ThreadPoolExecutor

from scrub import DISK_MBPS, MIB, Cluster, run, write

TOTAL_MIB, ROUNDS = 512, 5
SEEKS_MAX = 80


def read(path, _):
    run("dd", f"if={path}", "iflag=nocache", "count=0")
    run("dd", f"if={path}", "of=/dev/null", "bs=128K")


def speed_in_disks(cluster, job, streams, round_nr):
    cluster.drop_caches()
    before, began = cluster.counts(), time.monotonic()
    with ThreadPoolExecutor(streams) as pool:
        list(pool.map(lambda nr: job(cluster.mounts[0] / f"{nr}-of-{streams}.{round_nr}", TOTAL_MIB // streams), range(streams)))
    speed = TOTAL_MIB * MIB / (time.monotonic() - began) / (DISK_MBPS * 1e6)
    seeks, _, *mib = (now - then for now, then in zip(cluster.counts(), before))
    print(f"{job.__name__:5} {streams}: {speed:.2f} times one disk; {seeks} seeks, MiB read {mib}", flush=True)
    return speed


def measure(cluster, job, streams, target):
    median = statistics.median(speed_in_disks(cluster, job, streams, nr) for nr in range(ROUNDS))
    print(f"{job.__name__:5} {streams}: median {median:.2f} (target {target})", flush=True)
    return median >= target


def reads_in_order():
    with contextlib.ExitStack() as cleanup:
        cluster = Cluster(cleanup, 1, disks=1)
        file = cluster.mounts[0] / "stream"
        write(file, TOTAL_MIB)
        seeks = []
        for _ in range(ROUNDS):
            cluster.drop_caches()
            before = cluster.counts()[0]
            read(file, TOTAL_MIB)
            seeks.append(cluster.counts()[0] - before)
        print(f"read on one disk: {seeks} seeks (target {SEEKS_MAX})", flush=True)
        return statistics.median(seeks) <= SEEKS_MAX


def uses_all_disks():
    with contextlib.ExitStack() as cleanup:
        cluster = Cluster(cleanup, 1)
        for job in write, read:
            job(cluster.mounts[0] / "warm-up", 1024)
        return all([measure(cluster, *case) for case in ((write, 1, 2), (write, 4, 2.3), (read, 1, 2), (read, 4, 3.5))])


if __name__ == "__main__":
    sys.exit(not all([uses_all_disks(), reads_in_order()]))
