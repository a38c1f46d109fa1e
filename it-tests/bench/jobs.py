"""Jobs for rounds.py, in which a program waits for commits or two machines meet. Each returns how many operations it has made."""
import os
import sqlite3
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from dataclasses import dataclass
from pathlib import Path

MIB = 1 << 20
PIECE = os.urandom(MIB)


def together(*programs: Callable[[], int]) -> int:
    with ThreadPoolExecutor(len(programs)) as threads:
        return sum(threads.map(lambda program: program(), programs))


@dataclass
class Jobs:
    """`here` and `there` are the same empty directory on two mounts."""

    here: Path
    there: Path
    seconds: float
    stream_mib: int

    def repeat(self, step: Callable[[int], object]) -> int:
        done, end = 0, time.monotonic() + self.seconds
        while time.monotonic() < end:
            step(done)
            done += 1
        return done

    def write(self, path: Path) -> int:
        with path.open("wb", buffering=0) as file:
            for _ in range(self.stream_mib):
                file.write(PIECE)
            os.fsync(file)
        return self.stream_mib

    def read(self, path: Path) -> int:
        with path.open("rb", buffering=0) as file:
            if any(file.read(MIB) != PIECE for _ in range(self.stream_mib)):
                raise OSError(f"{path} differs from what the other mount has written")
        return self.stream_mib

    def create(self, directory: Path, prefix: str) -> int:
        return self.repeat(lambda nr: (directory / f"{prefix}{nr}").write_bytes(PIECE[:4000]))

    def sqlite(self) -> int:
        with closing(sqlite3.connect(self.here / "database", isolation_level=None)) as database:
            database.execute("create table numbers (n)")
            return 1 + self.repeat(lambda nr: database.execute("insert into numbers values (?)", (nr,)))

    def appends(self) -> int:
        with (self.here / "log").open("wb", buffering=0) as file:
            done = self.repeat(lambda _: file.write(PIECE[:100]))
            os.fsync(file)
        return done

    def two_write(self) -> int:
        return together(lambda: self.write(self.here / "a"), lambda: self.write(self.there / "b"))

    def write_read(self) -> int:
        """One mount goes on writing, while the other one reads what the first has written in `two_write`."""
        return together(lambda: self.write(self.here / "c"), lambda: self.read(self.there / "a"))

    def create_with_pauses(self, directory: Path, prefix: str) -> int:
        def step(nr: int) -> None:
            (directory / f"{prefix}{nr}").write_bytes(PIECE[:4000])
            if nr % 20 == 0:
                time.sleep(0.004)
        return self.repeat(step)

    def two_pause(self) -> int:
        """As `two_create`, but each program pauses briefly now and then, as for its source's disk."""
        return together(lambda: self.create_with_pauses(self.here, "f"), lambda: self.create_with_pauses(self.there, "g"))

    def two_create(self) -> int:
        return together(lambda: self.create(self.here, "d"), lambda: self.create(self.there, "e"))
