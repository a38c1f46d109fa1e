#!/usr/bin/env python3
"""Times the usual walks of a tree, live and in a snapshot by turns, and prints the medians and their ratio."""
import argparse
import statistics
import subprocess
import time

WALKS = ['ls -lR "$0"', 'cd "$0"; ls -lR', 'find "$0" -size +1', 'tar -C "$0" -c . | cat']
WARM_UPS, ROUNDS = 3, 7


def seconds(walk: str, tree: str) -> float:
    began = time.monotonic()
    subprocess.run(["bash", "-eo", "pipefail", "-c", walk, tree], check=True, stdout=subprocess.DEVNULL)
    return time.monotonic() - began


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("live")
    parser.add_argument("snapshot")
    trees = parser.parse_args()
    for walk in WALKS:
        rounds = [(seconds(walk, trees.live), seconds(walk, trees.snapshot)) for _ in range(WARM_UPS + ROUNDS)]
        live, snapshot = map(statistics.median, zip(*rounds[WARM_UPS:]))
        print(f"{walk.replace('$0', 'TREE'):26} {live:.3f} s live, {snapshot:.3f} s in the snapshot, ratio {snapshot / live:.2f}")


if __name__ == "__main__":
    main()
