#!/usr/bin/env python3
"""Measures how long programs pause in 'cairn restart': on one machine, and on each machine of a cluster. It needs a quiet machine.

Exits with 1 if a pause is more than two seconds longer than 'cairn up' of the same node. The nodes share this machine's CPUs, so
the other mounts have the same writers during both. CAIRN names another launcher."""
import json
import os
import subprocess
import sys
import tempfile
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path

CAIRN = os.environ.get("CAIRN", str(Path(__file__).resolve().parents[2] / "cairn"))
CACHED_FILES, SLACK_SECONDS = 2000, 2


def cairn(*words, check=True):
    return subprocess.run([CAIRN, *map(str, words)], stdout=subprocess.PIPE, text=True, timeout=700, check=check).stdout


def state(mount):
    return "--state", f"{mount}.state"


def longest_pause(mount, stop):
    longest = 0
    with open(mount / mount.name / "log", "ab", buffering=0) as log:
        while not stop.wait(.05):
            began = time.monotonic()
            log.write(b"line\n")
            os.fsync(log.fileno())
            longest = max(longest, time.monotonic() - began)
    return longest


@contextmanager
def writers(mounts):
    stop = threading.Event()
    with ThreadPoolExecutor() as pool:
        pauses = {each: pool.submit(longest_pause, each, stop) for each in mounts}
        try:
            yield pauses
        finally:
            stop.set()
    for pause in pauses.values():
        pause.result()


def measure(mount, mounts):
    for nr in range(CACHED_FILES):
        (mount / mount.name / str(nr)).write_text("text")
    status = json.loads(cairn("status", "--json", *state(mount), check=False))
    has_server = any(slot["has_server"] and slot["nr"] == status["slot"] for slot in status["slots"])
    with writers(mounts) as pauses:
        cairn("restart", mount)
    here, elsewhere = pauses.pop(mount).result(), max((pause.result() for pause in pauses.values()), default=0)
    with writers(list(pauses)):
        cairn("down", *state(mount))
        began = time.monotonic()
        cairn("up", *state(mount), mount)
        start = time.monotonic() - began
    print(f"{mount.name}{' (server)' * has_server}: start {start:.1f} s, pause {here:.1f} s, elsewhere {elsewhere:.1f} s", flush=True)
    return max(here, elsewhere) <= start + SLACK_SECONDS


def volume(mounts):
    try:
        for nr, mount in enumerate(mounts):
            listen = ["--listen", f"127.0.61.{nr + 1}"] if len(mounts) > 1 else []
            join = ["--join", cairn("invite", mounts[0]).strip()] if nr else []
            cairn("up", *state(mount), "--data-size", "1G", *listen, *join, mount)
            (mount / mount.name).mkdir()
        return [measure(mount, mounts) for mount in mounts]
    finally:
        for mount in reversed(mounts):
            cairn("down", "--lazy", *state(mount), check=False)


with tempfile.TemporaryDirectory(prefix="cairn-restart.") as work:
    sys.exit(not all(volume([Path(work, "alone")]) + volume([Path(work, name) for name in "abc"])))
