#!/usr/bin/env python3
"""Ages volumes with the generator of the tests. It needs root and the compiled tests, and exits with 1 if something is wrong.

rounds  fills 4+2 on eight small disks to ENOSPC, deletes a random half and loses a disk, five times. Then it checks the volume.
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
from pathlib import Path

import scrub
import streams
from size import age, cairn, run, wait_until

SPEED_RATIO_MIN = 0.7


def rounds(cleanup, form):
    work = Path(tempfile.mkdtemp())
    cleanup.callback(run, "rm", "-rf", "--one-file-system", work)
    state, mount = work / "state", work / "mnt"
    disks = [work / f"disk{nr}" for nr in range(13)]
    run("truncate", "-s", "128M", *disks)
    cleanup.callback(cairn, "down", "--lazy", "--state", state)
    cairn("up", "--state", state, "--listen", "127.0.61.1", "--data", form, *(f"--device={disk}" for disk in disks[:8]), mount)
    cairn("copies", "--rebuild-after", 2, mount)

    def copies():
        return json.loads(cairn("copies", "--json", mount))

    def is_rebuilt(dead):
        now = copies()
        return not int(now["underprotected_bytes"]) and any(one["path"] == str(dead) and one["state"] == "lost" for one in now["devices"])

    for nr, (dead, spare) in enumerate(zip(disks, disks[8:]), 1):
        age(mount, "write", 8192, "age:0", "delete:0.5")
        cairn("sync", mount)
        wait_until("a forecast", lambda: copies()["rebuild_forecast"] in ("fits", "after_compaction"))
        before = copies()
        os.kill(json.loads((state / "running.json").read_text())["pid"], signal.SIGKILL)
        dead.unlink()
        cairn("down", "--lazy", "--state", state)
        cairn("up", "--state", state, mount)
        wait_until("the rebuild", lambda: is_rebuilt(dead))
        print(f"round {nr}: the forecast was '{before['rebuild_forecast']}', and {dead.name} is rebuilt", flush=True)
        cairn("device", "replace", next(one["nr"] for one in before["devices"] if one["path"] == str(dead)), spare, mount)
    age(mount, "write", 8192, "verify")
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
