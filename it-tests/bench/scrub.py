#!/usr/bin/env python3
"""Measures the scrub on six modelled hard disks of 50 MB/s (harddisk.c). It needs root, gcc, libfuse3-dev and ss.

Exits with 1 if a figure misses its target. The counts of seeks and bytes hold on a busy machine; the speeds need a quiet one."""
import argparse
import contextlib
import json
import os
import re
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

HERE = Path(__file__).resolve().parent
DISKS, DISK_MBPS, MIB = 6, 50, 1 << 20


def run(*words, **options):
    done = subprocess.run([str(word) for word in words], text=True, capture_output=True, timeout=600, **options)
    if done.returncode:
        print(f"{' '.join(done.args)} has failed: {done.stdout}{done.stderr}", file=sys.stderr)
        sys.exit(1)
    return done.stdout


def cairn(*words):
    return run(os.environ.get("CAIRN", HERE.parent.parent / "cairn"), *words)


class Cluster:
    def __init__(self, cleanup, machines, disks=DISKS, disk_size="40G", options=()):
        self.cleanup, self.disk_size = cleanup, disk_size
        self.work = Path(tempfile.mkdtemp())
        cleanup.callback(run, "rm", "-rf", "--one-file-system", self.work)
        run("gcc", "-std=gnu23", "-O2", "-o", self.work / "harddisk", HERE / "harddisk.c",
            *run("pkg-config", "--cflags", "--libs", "fuse3").split())
        self.loops = loops = [self.disk(nr) for nr in range(disks)]
        self.mounts = [self.work / f"mnt{nr}" for nr in range(machines)]
        for nr, mount in enumerate(self.mounts):
            mount.mkdir()
            state = self.work / f"state{nr}"
            join = ["--join", cairn("invite", self.mounts[0]).strip()] if nr else options
            cleanup.callback(lambda state=state: state.exists() and cairn("down", "--lazy", "--state", state))
            cairn("up", "--state", state, "--listen", f"127.0.57.{nr + 1}", *join, *(f"--device={loop}" for loop in loops[nr::machines]), mount)
        self.settle()

    def settle(self):
        """Waits until moves, a conversion and their verifications have ended."""
        calm = 0
        while calm < 2:
            time.sleep(2)
            copies = json.loads(cairn("device", "list", "--json", self.mounts[0]))
            calm = 0 if "repair" in copies or "conversion" in copies or copies.get("unverified_devices") else calm + 1

    def drop_caches(self):
        run("blockdev", "--flushbufs", *self.loops)

    def disk(self, nr):
        image, model = self.work / f"image{nr}", self.work / f"disk{nr}"
        run("truncate", "-s", self.disk_size, image)
        model.mkdir()
        run(self.work / "harddisk", image, model, env={**os.environ, "DISK_MBPS": str(DISK_MBPS)})
        self.cleanup.callback(run, "umount", "-l", model)
        loop = run("losetup", "-f", "--show", "--direct-io=on", model / "disk").strip()
        self.cleanup.callback(run, "losetup", "-d", loop)
        return loop

    def counts(self):
        """Seeks, bytes that the nodes have sent to each other, and the MiB read of each disk."""
        disks = [(self.work / f"disk{nr}/counts").read_text().split() for nr in range(len(self.loops))]
        sent = re.findall(r"bytes_sent:(\d+)", run("ss", "-tin", "src 127.0.57.0/24 or dst 127.0.57.0/24"))
        return [sum(int(disk[5]) for disk in disks), sum(map(int, sent)), *(int(disk[9]) for disk in disks)]

    def scrub(self):
        before = self.counts()
        seconds = json.loads(cairn("scrub", "start", "--restart", "--wait", "--json", self.mounts[0]))["running_millis"] / 1e3
        seeks, sent, *read = (now - then for now, then in zip(self.counts(), before))
        print(f"a scrub of {seconds:.1f} s: {seeks} seeks, {sent / MIB:.1f} MiB sent, {sum(read)} MiB read {read}; "
              f"the fullest disk worked at {max(read) * MIB / seconds / DISK_MBPS / 1e6:.2f} of its speed", flush=True)
        return seconds, seeks, sent, sum(read) * MIB


def write(path, mib):
    run("dd", "if=/dev/zero", f"of={path}", "bs=1M", f"count={mib}", "conv=fsync")


def user_seconds(cluster):
    """A program writes a file, and reads it from the disks."""
    file = cluster.mounts[-1] / "user"
    began = time.monotonic()
    write(file, 160)
    cluster.drop_caches()
    run("dd", f"if={file}", "of=/dev/null", "bs=1M", "iflag=direct")
    seconds = time.monotonic() - began
    file.unlink()
    return seconds


def large(cluster):
    files = [cluster.mounts[nr % len(cluster.mounts)] / f"large{nr}/file" for nr in range(6)]
    for file in files:
        file.parent.mkdir()    # writers in one directory would take turns with its lock
    for file in files[:len(cluster.mounts)]:    # uses up the blocks that each mount has got before all disks were there
        run("fallocate", "-l", "1G", file.with_name("reserved"))
    with ThreadPoolExecutor(len(cluster.mounts)) as pool:
        list(pool.map(lambda file: write(file, 192), files))
    cluster.settle()
    for which in "first", "second":    # the first one reads each file once more, for its SHA-256
        seconds, _, sent, read = cluster.scrub()
        yield f"{which}: part of all disks' speed", read / seconds / (DISKS * DISK_MBPS * 1e6), ">=", 0.6
        yield f"{which}: bytes sent per byte read", sent / read, "<=", 0.02
    alone = user_seconds(cluster)
    cairn("scrub", "start", cluster.mounts[0])
    beside = user_seconds(cluster)
    if not cairn("scrub", "stop", cluster.mounts[0]).startswith("stopped"):
        sys.exit("the scrub has ended before the program, so the comparison says nothing")
    yield "speed of a program beside a scrub", min(alone, user_seconds(cluster)) / beside, ">=", 0.7
    for file in files:
        file.unlink()


def small(cluster, files=100_000, dirs=100):
    for nr in range(dirs):
        (cluster.mounts[0] / f"d{nr}").mkdir()
    for nr in range(files):
        fd = os.open(cluster.mounts[0] / f"d{nr % dirs}/{nr}", os.O_WRONLY | os.O_CREAT)
        os.write(fd, os.urandom(4000))
        os.close(fd)
    cairn("sync", cluster.mounts[0])
    yield "seeks for 20 small files", cluster.scrub()[1] * 20 / files, "<=", 1


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--machines", type=int, choices=(1, 2, 3), default=3)
    parser.add_argument("--only", choices=("large", "small"))
    options = parser.parse_args()
    missed = False
    with contextlib.ExitStack() as cleanup:
        cluster = Cluster(cleanup, options.machines)
        for part in (part for part in (large, small) if options.only in (None, part.__name__)):
            for what, value, relation, target in part(cluster):
                holds = value >= target if relation == ">=" else value <= target
                missed |= not holds
                print(f"{what:36} {value:7.4f}   target {relation} {target}{'' if holds else '   MISSED'}", flush=True)
    return missed


if __name__ == "__main__":
    sys.exit(main())
