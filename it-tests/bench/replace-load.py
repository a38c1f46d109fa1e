#!/usr/bin/env python3
"""The programs of replace.py. `load DIR LOG` works in DIR until it is killed, and notes in LOG what fsync has acknowledged.
`verify DIR LOG` fails unless all of that is there."""
import hashlib
import itertools
import os
import random
import sqlite3
import sys
import threading
import time
from collections.abc import Callable, Iterator
from pathlib import Path

BLOCK, BLOCKS, RECORD, STREAM = 4096, 32, 700, 24 << 20
Work = Callable[[Path], Iterator[int]]


def contents(name: str, size: int) -> bytes:
    return hashlib.shake_128(name.encode()).digest(size)


def write_synced(path: Path, data: bytes) -> None:
    with open(path, "wb") as file:
        file.write(data)
        file.flush()
        os.fsync(file.fileno())


# Each kind of work yields the number of each step that is durable.

def creates(path: Path) -> Iterator[int]:
    path.mkdir()
    for step in itertools.count():
        write_synced(path / str(step), contents(f"{path.name}/{step}", step * 997 % 20_000))
        yield step


def overwrites(path: Path) -> Iterator[int]:
    with open(path, "wb", buffering=0) as file:
        for step in itertools.count():
            os.pwrite(file.fileno(), step.to_bytes(8) + contents(str(step), BLOCK - 8), step % BLOCKS * BLOCK)
            os.fsync(file.fileno())
            yield step


def appends(path: Path) -> Iterator[int]:
    with open(path, "ab", buffering=0) as file:
        for step in itertools.count():
            file.write(contents(str(step), RECORD))
            os.fsync(file.fileno())
            yield step


def database(path: Path) -> Iterator[int]:
    connection = sqlite3.connect(path, isolation_level=None)
    try:
        connection.execute("pragma synchronous = extra")
        connection.execute("create table steps (step integer primary key, contents blob)")
        for step in itertools.count():
            connection.execute("insert into steps values (?, ?)", (step, contents(str(step), 300)))
            yield step
    finally:
        connection.close()


def stream(path: Path) -> Iterator[int]:
    for step in itertools.count():
        write_synced(path.with_suffix(".new"), step.to_bytes(8) + contents(str(step), 1 << 20) * (STREAM >> 20))
        os.rename(path.with_suffix(".new"), path)
        with open(path, "rb") as file:
            os.fsync(file.fileno())
        yield step


RESTS: dict[Work, float] = {creates: 0.1, overwrites: 0.3, appends: 0.3, database: 1, stream: 15}


def load(directory: Path, log: Path) -> None:
    def work(kind: Work) -> None:
        # A mount that was given up fails what it has lost. The work then begins anew under another name.
        while True:
            name = f"{kind.__name__}-{random.getrandbits(48):x}"
            try:
                for step in kind(directory / name):
                    notes.write(f"{time.time()} {name} {step}\n".encode())
                    time.sleep(RESTS[kind])
            except (OSError, sqlite3.Error) as error:
                print(name, error, file=sys.stderr, flush=True)
                time.sleep(1)

    notes = log.open("ab", buffering=0)
    for kind in RESTS:
        threading.Thread(target=work, args=(kind,)).start()


def verify(directory: Path, log: Path) -> None:
    last_steps = {name: int(step) for _, name, step in map(str.split, log.read_text().splitlines())}
    for name, last in last_steps.items():
        path, steps = directory / name, range(last + 1)
        match name.split("-")[0]:
            case "creates":
                sound = all((path / str(step)).read_bytes() == contents(f"{name}/{step}", step * 997 % 20_000) for step in steps)
            case "overwrites":
                data = path.read_bytes()
                blocks = [(step, data[step % BLOCKS * BLOCK:][:BLOCK]) for step in steps[-BLOCKS:]]
                sound = all(int.from_bytes(block[:8]) >= step and block[8:] == contents(str(int.from_bytes(block[:8])), BLOCK - 8)
                            for step, block in blocks)
            case "appends":
                sound = path.read_bytes().startswith(b"".join(contents(str(step), RECORD) for step in steps))
            case "database":
                connection = sqlite3.connect(path)
                rows = connection.execute("select step, contents from steps where step <= ? order by step", (last,)).fetchall()
                sound = (rows == [(step, contents(str(step), 300)) for step in steps]
                         and connection.execute("pragma integrity_check").fetchone() == ("ok",))
                connection.close()
            case _:
                data = path.read_bytes()
                step = int.from_bytes(data[:8])
                sound = step >= last and data[8:] == contents(str(step), 1 << 20) * (STREAM >> 20)
        if not sound:
            sys.exit(f"{path} lacks what was acknowledged up to step {last}")
    print(sum(last + 1 for last in last_steps.values()))


if __name__ == "__main__":
    {"load": load, "verify": verify}[sys.argv[1]](Path(sys.argv[2]), Path(sys.argv[3]))
