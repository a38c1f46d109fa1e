#!/usr/bin/env python3
"""Ages volumes with the generator of the tests. It needs root and the compiled tests, and exits with 1 if something is wrong.

rounds  fills 4+2 on eight small disks to ENOSPC, deletes a random half and loses a disk, five times. A sixth disk dies when
        the volume is full, with a reserve and a snapshot. Then it checks the volume.
stream  compares the read of a large file in a new volume and in an aged one that is 80 % full, on the modelled disks of scrub.py."""
import argparse
import contextlib
import json
import os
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


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("job", choices=("rounds", "stream"))
    parser.add_argument("--data", default="4+2", help="as for cairn up")
    options = parser.parse_args()
    with contextlib.ExitStack() as stack:
        sys.exit(not {"rounds": rounds, "stream": stream}[options.job](stack, options.data))
