#!/usr/bin/env python3
"""Times how fast a tier copies and stages: an older version, this one, and this one with a key.

    it-tests/bench/tier.py --old LAUNCHER [--endpoint http://HOST:PORT --bucket NAME]

Each variant gets a new volume in TMPDIR, a prefix of its own below cairn-bench/, and one agent. Copying lasts from the agent's first batch
to the end of its last. Staging is one reader of all released files, which also checks them. The table has the medians, and the speeds
relative to the first variant. It needs root, and the bucket's credentials in the environment. It leaves its objects in the bucket.
Without a bucket, the tier is a directory beside the volume.
"""
import argparse
import collections
import os
import re
import shutil
import signal
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path

NEW = Path(__file__).resolve().parents[2] / "cairn"
MIB = 1 << 20
# An agent looks for changes every two seconds.
QUIET_SECONDS = 2.5
PATIENCE_SECONDS = 600

parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
parser.add_argument("--old", required=True)
parser.add_argument("--endpoint")
parser.add_argument("--bucket")
parser.add_argument("--large-mib", type=int, default=1024, help="of four files together")
parser.add_argument("--small-files", type=int, default=10000, help="of 4 KiB")
parser.add_argument("--rounds", type=int, default=1)
parser.add_argument("--variants", default="old,plain,key", help="also: zstd, key+zstd")
args = parser.parse_args()
if bool(args.endpoint) != bool(args.bucket):
    parser.error("--endpoint and --bucket go together")

noise = os.urandom(MIB + args.small_files + args.large_mib)
# Each file is a list of (offset, length) in the noise, which no frame of zstd can compress.
files = {
    "large": {f"large/{n}": [(n + i, MIB) for i in range(args.large_mib // 4)] for n in range(4)},
    "small": {f"small/{n // 100:03}/{n:05}": [(n, 4096)] for n in range(args.small_files)},
}


def wait_for(what, condition):
    deadline = time.monotonic() + PATIENCE_SECONDS
    while not condition():
        if time.monotonic() > deadline:
            sys.exit(f"gave up waiting for {what}")
        time.sleep(0.02)
    return time.monotonic()


def write(mount, kind):
    for name, pieces in files[kind].items():
        (mount / name).parent.mkdir(parents=True, exist_ok=True)
        with open(mount / name, "wb", buffering=0) as file:
            for offset, length in pieces:
                file.write(noise[offset:offset + length])


def copy_seconds(batches):
    def busy():
        return batches.is_dir() and os.listdir(batches)

    began = wait_for("the first batch", busy)
    while True:
        ended = wait_for("the last batch", lambda: not busy())
        if wait_for("quiet", lambda: busy() or time.monotonic() > ended + QUIET_SECONDS) > ended + QUIET_SECONDS:
            return ended - began


def require_offline(launcher, mount, kind):
    """Also drops the pages that the kernel has kept of released files, which a reader would get without the tier."""
    names = list(files[kind])
    for name in names:
        with open(mount / name, "rb") as file:
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
    said = subprocess.run([launcher, "stat", mount / names[-1]], check=True, capture_output=True, text=True).stdout
    if not re.search(r"online_blocks +0\b", said):
        sys.exit(f"{names[-1]} was not released")


def stage_seconds(mount, kind):
    began = time.monotonic()
    for name, pieces in files[kind].items():
        with open(mount / name, "rb") as file:
            if any(file.read(length) != noise[offset:offset + length] for offset, length in pieces):
                sys.exit(f"{name} came back with other contents")
    return time.monotonic() - began


def measure(variant, work, prefix):
    launcher = args.old if variant == "old" else NEW
    mount, state = work / "mount", work / "state"
    tier = mount / ".cairn/tiers/cold"

    def cairn(*words):
        subprocess.run([launcher, *map(str, words)], check=True, stdout=subprocess.DEVNULL)

    def policy(*lines):
        with open(tier / "policy.conf", "a") as file:
            print(*lines, sep="\n", file=file)

    def used_bytes():
        space = os.statvfs(mount)
        return (space.f_blocks - space.f_bfree) * space.f_frsize

    options = (["--key", work / "key"] if "key" in variant else []) + (["--compress"] if "zstd" in variant else [])
    cairn("up", "--state", state, "--meta-size", "2G", "--data-size", f"{2 * args.large_mib + 2048}M", mount)
    agent = None
    try:
        store = ["--endpoint", args.endpoint, f"s3://{args.bucket}/{prefix}"] if args.bucket else [work / "store"]
        cairn("tier", "add", *options, "cold", *store, mount)
        policy("copy.after = 1 day")
        agent = subprocess.Popen([launcher, "tier", "run", "cold", mount], stdout=subprocess.DEVNULL)
        empty_bytes = used_bytes()
        for kind in files:
            write(mount, kind)
            policy("copy.after = 0s")
            yield f"copy {kind}", copy_seconds(tier / "batches")
            policy("copy.after = 1 day")
        policy("release.after = 0s")
        wait_for("the release of all files", lambda: used_bytes() < empty_bytes + MIB // 4)
        policy("release.after = never")
        for kind in files:
            require_offline(launcher, mount, kind)
            yield f"stage {kind}", stage_seconds(mount, kind)
    finally:
        if agent:
            agent.terminate()
            agent.wait()
        cairn("down", "--state", state)
        shutil.rmtree(state)
        mount.rmdir()
        if (work / "store").exists():
            shutil.rmtree(work / "store")


def main():
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    times = collections.defaultdict(lambda: collections.defaultdict(list))
    work = Path(tempfile.mkdtemp(prefix="cairn-bench."))
    subprocess.run([NEW, "tier", "key", "new", work / "key"], check=True, stdout=subprocess.DEVNULL)
    for number in range(args.rounds):
        for variant in args.variants.split(","):
            for what, seconds in measure(variant, work, f"cairn-bench/{work.suffix[1:]}-{number}-{variant}"):
                print(f"{what}, {variant}: {seconds:.2f} s", file=sys.stderr, flush=True)
                times[what][variant].append(seconds)
    shutil.rmtree(work)
    for what, variants in times.items():
        medians = {variant: statistics.median(seconds) for variant, seconds in variants.items()}
        first = next(iter(medians.values()))
        print(f"{what:12}", *(f"{variant} {seconds:5.2f} s ({first / seconds:.2f})" for variant, seconds in medians.items()), sep="   ")


main()
