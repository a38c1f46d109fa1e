#!/usr/bin/env python3
"""Ages volumes with the generator of the tests. It needs root and the compiled tests, and exits with 1 if something is wrong.

rounds  fills 4+2 on eight small disks to ENOSPC, deletes a random half and loses a disk, five times. A sixth disk dies when
        the volume is full, with a reserve and a snapshot. Then it checks the volume.
stream  compares the read of a large file in a new volume and in an aged one that is 80 % full, on the modelled disks of scrub.py.
rebuild compares a dead disk's rebuild in a new volume and in one that was full and has rolling snapshots, on such disks."""
import argparse
import contextlib
import ctypes
import itertools
import json
import os
import random
import shutil
import signal
import statistics
import sys
import tempfile
import time
from pathlib import Path

import scrub
import streams
from size import age, cairn, copies, run, wait_until

SPEED_RATIO_MIN = 0.7
REBUILD_RATIO_MAX = 2
PUNCH_HOLE = 3
MEDIAN_BYTES = 64 << 10


def rounds(cleanup, form):
    work = Path(tempfile.mkdtemp())
    cleanup.callback(run, "rm", "-rf", "--one-file-system", work)
    state, mount = work / "state", work / "mnt"
    disks = [work / f"disk{nr}" for nr in range(13)]
    run("truncate", "-s", "128M", *disks)
    cleanup.callback(lambda: (state / "running.json").exists() and cairn("down", "--lazy", "--state", state))
    cairn("up", "--state", state, "--listen", "127.0.61.1", "--data", form, *(f"--device={disk}" for disk in disks[:8]), mount)
    cairn("copies", "--rebuild-after", 2, mount)

    def await_copies(what, condition):
        try:
            wait_until(what, lambda: (now := copies(state)) and condition(now))
        except BaseException:
            print(copies(state), (state / "node.log").read_text(), sep="\n", file=sys.stderr)
            raise

    def lose(dead, with_node):
        await_copies("a forecast", lambda now: now["rebuild_forecast"] in ("fits", "after_compaction"))
        before, usage, began = json.loads(cairn("copies", "--json", mount)), shutil.disk_usage(mount), time.monotonic()
        nr = next(one["nr"] for one in before["devices"] if one["path"] == str(dead))
        print(f"{time.strftime('%T')} {dead.name} dies with {usage.used >> 20} of {usage.total >> 20} MiB used and "
              f"{before['compaction_bytes_left'] >> 20} to compact; the forecast is '{before['rebuild_forecast']}'", flush=True)
        if with_node:
            os.kill(json.loads((state / "running.json").read_text())["pid"], signal.SIGKILL)
            dead.unlink()
            cairn("down", "--lazy", "--state", state)
            cairn("up", "--state", state, mount)
        else:
            os.truncate(dead, 0)
        await_copies("the rebuild", lambda now: not now["underprotected_bytes"]
                     and any(one["nr"] == nr and one["state"] == "lost" for one in now["devices"]))
        print(f"    rebuilt after {time.monotonic() - began:.0f} s", flush=True)
        return nr

    for dead, spare in zip(disks, disks[8:]):
        age(mount, "write", MEDIAN_BYTES, "age:0", "delete:0.5")
        run("sync", mount)
        cairn("device", "replace", lose(dead, with_node=dead == disks[1]), spare, mount)
    print(cairn("copies", "--reserve", 1, mount), end="", flush=True)
    await_copies("the reserve", lambda now: now["reserved_disks"] and now["rebuild_forecast"] == "fits" and not now["compaction_bytes_left"])
    age(mount, "write", MEDIAN_BYTES, "age:0")
    cairn("snapshot", "create", "full", mount)
    lose(disks[5], with_node=False)
    age(mount, "write", MEDIAN_BYTES, "verify")
    print(cairn("check", mount), end="")
    return True


def stream(cleanup, form):
    cluster = scrub.Cluster(cleanup, 1, disk_size="8G", options=("--data", form))
    mount = cluster.mounts[0]

    def speed(name):
        scrub.write(mount / f"0-of-1.{name}", streams.TOTAL_MIB)
        return statistics.median(streams.speed_in_disks(cluster, streams.read, 1, name) for _ in range(3))

    speed("warm-up")
    new = speed("new")
    age(mount, "preallocate", 256 << 10, "age:2", "delete:0.2")
    cairn("sync", mount)
    aged = speed("aged")
    usage = shutil.disk_usage(mount)
    print(f"{usage.used / usage.total:.0%} full: {aged / new:.2f} of the new volume's speed (target {SPEED_RATIO_MIN})")
    return aged / new >= SPEED_RATIO_MIN


def fill(path, part):
    """Fills this part of the volume, without zeros, because repair writes none."""
    piece = os.urandom(scrub.MIB)
    with open(path, "wb", buffering=0) as file:
        while (usage := shutil.disk_usage(path)).used < part * usage.total and usage.free > 4 * len(piece):
            file.write(piece)
        os.fsync(file.fileno())


def perforate(path, part):
    """Leaves the gaps that the deletion of this part of many small files would."""
    lot, fallocate, at = random.Random(1), ctypes.CDLL(None, use_errno=True).fallocate, 0
    with open(path, "r+b") as file:
        while at < path.stat().st_size:
            length = (1 + int(MEDIAN_BYTES * lot.lognormvariate(0, 1)) // 4096) * 4096
            if lot.random() < part and fallocate(file.fileno(), PUNCH_HOLE, ctypes.c_int64(at), ctypes.c_int64(length)):
                raise OSError(ctypes.get_errno(), "cannot punch a hole")
            at += length
        os.fsync(file.fileno())


def rebuild_seconds_per_mib(cleanup, form, aged):
    disks, disk_size, part = (7, "256M", 0.68) if "+" in form else (4, "384M", 0.62)
    cluster = scrub.Cluster(cleanup, 1, disks, disk_size, options=("--data", form))
    mount, state = cluster.mounts[0], cluster.work / "state0"
    cairn("copies", "--rebuild-after", 2, mount)
    fill(mount / "file", 1 if aged else part)
    if aged:
        cairn("snapshot", "create", "s0", mount)
        perforate(mount / "file", 1 - part)
        for nr in itertools.count(1):
            cairn("snapshot", "create", f"s{nr}", mount)
            cairn("snapshot", "delete", f"s{nr - 1}", mount)
            cairn("copies", "--reserve", 1, mount)    # only a reserve lets compaction work ahead beside snapshots
            time.sleep(5)    # until the server has looked at the chunks again
            wait_until("the compaction", lambda: not copies(state)["compaction_bytes_left"])
            if copies(state)["rebuild_forecast"] == "fits":
                break
            if nr == 10:
                sys.exit(f"compaction does not make the rebuild fit: {copies(state)}")
    dead = max(json.loads(cairn("device", "list", "--json", mount))["devices"], key=lambda one: one["used_bytes"])
    cluster.drop_caches()
    os.truncate(cluster.work / f"image{cluster.loops.index(dead['path'])}", 0)
    wait_until("the disk's death", lambda: run("losetup", "-c", dead["path"]) or copies(state)["underprotected_bytes"])
    samples = []
    while len(samples) % 20 or copies(state)["underprotected_bytes"]:
        samples.append((time.monotonic(), sum(int((cluster.work / f"disk{nr}/counts").read_text().split()[11]) for nr in range(disks))))
        time.sleep(0.05)
    written = samples[-1][1] - samples[0][1]
    first, last = (next(when for when, mib in samples if mib - samples[0][1] >= share * written) for share in (0.05, 0.95))
    print(f"{'aged' if aged else 'new'}: {dead['used_bytes'] >> 20} MiB rebuilt and {written} written, from 5 to 95 % in {last - first:.1f} s",
          flush=True)
    return (last - first) / (dead["used_bytes"] >> 20)


def rebuild(cleanup, form):
    new = rebuild_seconds_per_mib(cleanup, form, aged=False)
    cleanup.close()
    ratio = rebuild_seconds_per_mib(cleanup, form, aged=True) / new
    print(f"a byte takes {ratio:.2f} times as long in the aged volume (target {REBUILD_RATIO_MAX})")
    return ratio <= REBUILD_RATIO_MAX


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("job", choices=("rounds", "stream", "rebuild"))
    parser.add_argument("--data", default="4+2", help="as for cairn up")
    options = parser.parse_args()
    with contextlib.ExitStack() as stack:
        sys.exit(not {"rounds": rounds, "stream": stream, "rebuild": rebuild}[options.job](stack, options.data))
