#!/usr/bin/env python3
"""Times jobs in which a program waits for commits, or two machines meet. compare.sh -j runs it.

    jobs.py MIB DIR OTHER

OTHER shows the same directory on another mount. Each line of the output has a job's name and its milliseconds.
"""
import os
import sqlite3
import sys
import tempfile
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path

MIB = 1 << 20


def write(path: Path, piece_bytes: int, pieces: int) -> None:
    piece = os.urandom(piece_bytes)
    with path.open("wb", buffering=0) as file:
        for _ in range(pieces):
            file.write(piece)
        os.fsync(file)


def read(path: Path) -> None:
    with path.open("rb", buffering=0) as file:
        while file.read(MIB):
            pass


def commit_files(directory: Path, files: int) -> None:
    directory.mkdir()
    for nr in range(files):
        write(directory / str(nr), 4096, 1)


def create_files(directory: Path, prefix: str, files: int) -> None:
    for nr in range(files):
        (directory / f"{prefix}{nr}").write_bytes(bytes(4000))


def insert(path: Path, transactions: int) -> None:
    with closing(sqlite3.connect(path, isolation_level=None)) as database:
        database.execute("create table numbers (n)")
        for n in range(transactions):
            database.execute("insert into numbers values (?)", (n,))


def measure(name: str, *programs: Callable[[], None]) -> None:
    began = time.monotonic()
    with ThreadPoolExecutor(len(programs)) as threads:
        list(threads.map(lambda program: program(), programs))
    print(f"job:{name} {(time.monotonic() - began) * 1000:.0f}")


def main() -> None:
    mib = int(sys.argv[1])
    with tempfile.TemporaryDirectory(dir=sys.argv[2]) as name:
        here = Path(name)
        there = Path(sys.argv[3], here.name)
        measure("300-fsyncs", lambda: commit_files(here / "synced", 300))
        measure("50-sqlite", lambda: insert(here / "database", 50))
        measure("5000-appends", lambda: write(here / "log", 100, 5000))
        measure("two-write", lambda: write(here / "a", MIB, mib), lambda: write(there / "b", MIB, mib))
        measure("write-read", lambda: write(here / "c", MIB, mib), lambda: read(there / "a"))
        measure("two-create", lambda: create_files(here, "d", 300), lambda: create_files(there, "e", 300))


if __name__ == "__main__":
    main()
