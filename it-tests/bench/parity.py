#!/usr/bin/env python3
"""Measures parity beside two replicas, each on six modelled disks of scrub.py. It needs a quiet machine.

Streams, rebuild and scrub are given in speeds of one disk, and the other jobs as a part of the replicas' rate. Every read follows
a drop of the caches. Exits with 1 if a figure misses its target."""
import argparse
import contextlib
import ctypes
import os
import random
import statistics
import sys
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import rebuild
import streams
from scrub import DISK_MBPS, DISKS, MIB, Cluster, cairn, run

BLOCK, ROUNDS = 4096, 5
RESERVE_BLOCKS, PUNCH_HOLE = 64 * MIB // BLOCK, 3
PIECE = os.urandom(MIB)
Figure = tuple[str, float, float]


def write(path: Path, mib: int, call_bytes: int = MIB) -> None:
    with open(path, "wb", buffering=0) as file:
        for _ in range(mib * MIB // call_bytes):
            file.write(PIECE[:call_bytes])
        os.fsync(file.fileno())


def disk_counts(cluster: Cluster) -> list[int]:
    """Seeks, flushes, MiB read and MiB written, of all disks."""
    disks = [path.read_text().split() for path in cluster.work.glob("disk*/counts")]
    return [sum(int(disk[column]) for disk in disks) for column in (5, 7, 9, 11)]


def timed(cluster: Cluster, what: str, job: Callable[[], object]) -> tuple[float, int]:
    """The seconds that a job takes, and the MiB that the disks write meanwhile."""
    cluster.drop_caches()
    before, began = disk_counts(cluster), time.monotonic()
    job()
    seconds = time.monotonic() - began
    seeks, flushes, read, written = (now - then for now, then in zip(disk_counts(cluster), before))
    print(f"  {what}: {seconds:.2f} s, {seeks} seeks, {flushes} flushes, {read} MiB read, {written} MiB written", flush=True)
    return seconds, written


def stream_speed(cluster: Cluster, job: Callable[[Path, int], None], count: int) -> float:
    return statistics.median(streams.speed_in_disks(cluster, job, count, nr) for nr in range(ROUNDS))


def start_again(cluster: Cluster, meanwhile: Callable[[], object] = lambda: None) -> None:
    cairn("down", "--state", cluster.work / "state0")
    meanwhile()
    cairn("up", "--state", cluster.work / "state0", cluster.mounts[0])


def large(cluster: Cluster) -> Iterator[Figure]:
    file = cluster.mounts[0] / "stream"
    for call_bytes in MIB, 10240:    # the latter is tar's
        written = timed(cluster, "a stream", lambda: write(file, 256, call_bytes))[1]
        yield f"bytes of a stream per byte on the disks, calls of {call_bytes}", 256 / written, 1 / 1.6
        for _ in range(ROUNDS):    # until the JVM has compiled the reads
            streams.read(file, 0)
        file.unlink()
    for job, count, target in (write, 1, 3), (write, 4, 2.6), (streams.read, 1, 3), (streams.read, 4, 3.5):
        yield f"{job.__name__} {count} streams", stream_speed(cluster, job, count), target
    start_again(cluster, lambda: run("losetup", "-d", cluster.loops[0]))
    try:
        yield "read a stream without one disk", stream_speed(cluster, streams.read, 1), 2.5
    finally:
        run("losetup", "--direct-io=on", cluster.loops[0], cluster.work / "disk0/disk")


def upkeep(cluster: Cluster) -> Iterator[Figure]:
    rebuild.fill(cluster)
    seconds, _, _, read = cluster.scrub()
    yield "first scrub, each disk", read / seconds / (DISKS * DISK_MBPS * 1e6), 0.5
    yield "fill a new disk", rebuild.replace(cluster), 0.6


def scattered_reads(path: Path) -> None:
    def reader(seed: int) -> None:
        with open(path, "rb", buffering=0) as file:
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_RANDOM)
            for block in random.Random(seed).sample(range(path.stat().st_size // BLOCK), 40):
                os.pread(file.fileno(), BLOCK, block * BLOCK)

    with ThreadPoolExecutor(16) as pool:
        list(pool.map(reader, range(16)))


def leave_only_holes(path: Path, count: int) -> None:
    """Fills the volume, and frees single blocks all over it. The reserve for overwrites is exchanged for such holes first."""
    fallocate = ctypes.CDLL(None, use_errno=True).fallocate
    with open(path, "wb") as file:
        for holes in RESERVE_BLOCKS, count:
            while free_bytes := os.statvfs(path).f_bavail * BLOCK:
                os.posix_fallocate(file.fileno(), path.stat().st_size, max(BLOCK, free_bytes // 2 // BLOCK * BLOCK))
            for block in random.Random(holes).sample(range(path.stat().st_size // BLOCK), holes):
                if fallocate(file.fileno(), PUNCH_HOLE, ctypes.c_int64(block * BLOCK), ctypes.c_int64(BLOCK)):
                    raise OSError(ctypes.get_errno(), f"cannot punch a hole into {path}")
            cairn("sync", path.parent)


def small_seconds(cluster: Cluster) -> dict[str, float]:
    mount = cluster.mounts[0]
    run("cp", "-a", os.environ.get("TREE", "/usr/include"), mount / "tree")
    write(mount / "large", 512)
    start_again(cluster)
    cluster.settle()
    jobs: dict[str, Callable[[], object]] = {
        "read a cold tree": lambda: run("sh", "-c", 'tar -C "$0" -c tree | wc -c', mount),
        "scattered reads": lambda: scattered_reads(mount / "large"),
        "fsync": lambda: run("dd", "if=/dev/zero", f"of={mount}/log", "bs=4k", "count=100", "oflag=sync"),
    }
    seconds = {what: timed(cluster, what, job)[0] for what, job in jobs.items()}
    leave_only_holes(mount / "filler", 3 * MIB // BLOCK)
    return seconds | {"writes into holes": timed(cluster, "writes into holes", lambda: write(mount / "scattered", 2))[0]}


@contextlib.contextmanager
def volume(machines: int, form: str) -> Iterator[Cluster]:
    with contextlib.ExitStack() as cleanup:
        cluster = rebuild.ClusterWithSpare(cleanup, machines)
        cairn("copies", "--data", form, cluster.mounts[0])
        cluster.settle()
        print(f"with --data {form}", flush=True)
        yield cluster


def figures(machines: int, form: str, parts: list[str]) -> Iterator[Figure]:
    for part in (part for part in (large, upkeep) if part.__name__ in parts):
        with volume(machines, form) as cluster:
            yield from part(cluster)
    if "small" in parts:
        with volume(machines, "2") as cluster:
            replicas = small_seconds(cluster)
        with volume(machines, form) as cluster:
            parity = small_seconds(cluster)
        for what, target in ("fsync", 0.6), ("read a cold tree", 0.5), ("scattered reads", 0.2), ("writes into holes", 0.1):
            yield what, replicas[what] / parity[what], target


def main() -> bool:
    parts = ["large", "upkeep", "small"]
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--machines", type=int, choices=(1, 3), default=1)
    parser.add_argument("--data", default="4+2")
    parser.add_argument("--only", choices=parts, nargs="+", default=parts)
    options = parser.parse_args()
    missed = False
    for what, value, target in figures(options.machines, options.data, options.only):
        missed |= value < target
        print(f"{what:60} {value:6.3f}   target {target}{'   MISSED' if value < target else ''}", flush=True)
    return missed


if __name__ == "__main__":
    sys.exit(main())
