#!/usr/bin/env python3
"""Measures 'cairn device replace' on an idle volume, on the modelled disks of scrub.py. It needs a quiet machine.

Exits with 1 if the new disk is written at less than 0.7 of its speed."""
import argparse
import contextlib
import json
import os
import sys
import time
from concurrent.futures import ThreadPoolExecutor

from scrub import DISK_MBPS, DISKS, MIB, Cluster, cairn


def fill(cluster):
    piece = os.urandom(MIB)    # repair writes no zeros
    with open(cluster.mounts[0] / "file", "wb") as file:
        for _ in range(1024):
            file.write(piece)
        os.fsync(file.fileno())
    cluster.drop_caches()


def replace(cluster):
    devices = json.loads(cairn("device", "list", "--json", cluster.mounts[0]))["devices"]
    old = max((one for one in devices if one["node"] == devices[0]["node"]), key=lambda one: one["used_bytes"])
    samples = []
    with ThreadPoolExecutor() as pool:
        command = pool.submit(cairn, "device", "replace", old["nr"], cluster.spare, cluster.mounts[0])
        while not command.done():
            samples.append((time.monotonic(), int((cluster.work / f"disk{DISKS}/counts").read_text().split()[11])))
            time.sleep(0.1)
        command.result()
    total = samples[-1][1]
    first, last = (next(sample for sample in samples if sample[1] >= part * total) for part in (0.05, 0.95))
    speed = (last[1] - first[1]) * MIB / (last[0] - first[0]) / (DISK_MBPS * 1e6)
    print(f"{total} MiB written, from 5 to 95 % at {speed:.2f} of the disk's speed (target 0.7); "
          f"{first[0] - samples[0][0]:.1f} s before that, {last[0] - first[0]:.1f} s for it, and {samples[-1][0] - last[0]:.1f} s after it")
    return speed


class ClusterWithSpare(Cluster):
    def disk(self, nr):
        if nr == 0:    # before the nodes start, so that it is detached after they stop
            self.spare = super().disk(DISKS)
        return super().disk(nr)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--machines", type=int, choices=(1, 3), default=3)
    with contextlib.ExitStack() as cleanup:
        cluster = ClusterWithSpare(cleanup, parser.parse_args().machines)
        fill(cluster)
        return replace(cluster) < 0.7


if __name__ == "__main__":
    sys.exit(main())
