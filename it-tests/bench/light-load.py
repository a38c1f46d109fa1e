#!/usr/bin/env python3
"""Measures a scrub and 'cairn device replace' at rest and beside a light program, on six modelled disks of 10 MB/s in one machine.

The program reads a cached file ten times a second, and appends a line to a log each second. The volume has a snapshot. The second
replacement replaces the new disk of the first, so both move the same data. Exits with 1 if the program makes either work take more
than 1.3 times as long. It needs what scrub.py needs. beside-streams.sh measures what programs lose beside such work."""
import argparse
import contextlib
import itertools
import os
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import scrub
from scrub import DISKS, MIB, Cluster, cairn

RATIO_MAX = 1.3


class ClusterWithSpares(Cluster):
    def disk(self, nr):
        if nr == 0:    # before the node starts, so that they are detached after it stops
            self.spares = [super().disk(DISKS), super().disk(DISKS + 1)]
        return super().disk(nr)


@contextlib.contextmanager
def light_program(mount):
    stop = threading.Event()

    def work():
        for step in itertools.takewhile(lambda _: not stop.wait(0.1), itertools.count()):
            (mount / "settings").read_text()
            if step % 10 == 0:
                with open(mount / "log", "a") as log:
                    log.write("a line\n")

    with ThreadPoolExecutor() as pool:
        program = pool.submit(work)
        try:
            yield
        finally:
            stop.set()
            program.result()


def seconds(cluster, old, new):
    scrubbing = cluster.scrub()[0]
    began = time.monotonic()
    cairn("device", "replace", old, new, cluster.mounts[0])
    return {"scrub": scrubbing, "replacement": time.monotonic() - began}


def measure(form, mib):
    with contextlib.ExitStack() as cleanup:
        cluster = ClusterWithSpares(cleanup, 1, disk_size="2G", options=["--data", form])
        mount = cluster.mounts[0]
        (mount / "settings").write_text("settings\n")
        piece = os.urandom(MIB)    # repair writes no zeros
        with open(mount / "large", "wb", 0) as file:
            for _ in range(mib):
                file.write(piece)
            os.fsync(file.fileno())
        cluster.scrub()    # the first one also computes the file's SHA-256
        cairn("snapshot", "create", "kept", mount)
        at_rest = seconds(cluster, cluster.loops[-1], cluster.spares[0])
        cluster.settle()
        with light_program(mount):
            beside = seconds(cluster, *cluster.spares)
    for work, alone in at_rest.items():
        print(f"{form:4}{work:12}{alone:6.1f} s at rest, {beside[work]:6.1f} s beside the program: "
              f"{beside[work] / alone:.2f} (target {RATIO_MAX})", flush=True)
    return all(beside[work] <= RATIO_MAX * alone for work, alone in at_rest.items())


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("forms", nargs="*", default=["2", "4+2"], metavar="FORM")
    parser.add_argument("--mib", type=int, default=320)
    options = parser.parse_args()
    scrub.DISK_MBPS = 10
    return not all([measure(form, options.mib) for form in options.forms])


if __name__ == "__main__":
    sys.exit(main())
