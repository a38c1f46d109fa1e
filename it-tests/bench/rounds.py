#!/usr/bin/env python3
"""Measures the file systems that compare.sh has mounted, and prints the tables. compare.sh describes the method and the options.

WORK holds the programs fsbench and views, and the file 'columns', with the fields of one Column in each line.
"""
import argparse
import json
import math
import os
import re
import shutil
import signal
import statistics
import subprocess
import sys
import time
import urllib.request
from collections import Counter, defaultdict
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass, field
from functools import cached_property
from pathlib import Path

from jobs import MIB, Jobs

# The rows of one turn follow each other at once, so what the kernel still caches does not depend on the number of columns.
TURNS = ["create stat readdir setxattr rename unlink", "mkdir rmdir", "smallwrite smallread", "seqwrite", "smallcold seqread",
         "randread4k randwrite4k", "smallunlink", "fsync"]
PHASES = " ".join(TURNS).split()
JOBS = ["sqlite", "appends"]
JOBS_OF_TWO = ["two_write", "write_read", "two_create", "two_pause"]
# Each of these rows makes the files for the listed ones.
SUPPLIES = {"rename": ["unlink"], "create": ["stat", "readdir", "setxattr", "rename"], "mkdir": ["rmdir"], "two_write": ["write_read"],
            "smallwrite": ["smallread", "smallcold", "smallunlink"], "seqwrite": ["seqread", "randread4k", "randwrite4k"]}
# These rows make few operations in a second.
LONGER = {"fsync": 4, "sqlite": 4}
COLD_BYTES = {"smallcold": 4096, "seqread": MIB, "randread4k": 4096}
METRICS = {"FUSE requests": r"cairn_fuse_requests_seconds_count",
           "messages of actors": r"cairn_actor_messages_total",
           "bytes allocated": r"jvm_gc_memory_allocated_bytes_total|jvm_memory_used_bytes.*Eden"}
# Deletions and merges end meanwhile, and the slots stop writing.
REST_SECONDS, IDLE_SECONDS = 40, 15
CALM_CORES, CALM_SAMPLE_SECONDS, CALM_SAMPLES_MAX = 0.25, 0.2, 15


def disk_counts(work: Path) -> Counter:
    device = work.stat().st_dev
    disk = Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}").resolve()
    if not disk.exists():
        sys.exit(f"{work} is on no single block device; give another directory with -w")
    # Linux counts flushes only for whole disks.
    fields = list(map(int, ((disk.parent if (disk / "partition").exists() else disk) / "stat").read_text().split()))
    return Counter({"bytes from the disk": fields[2] * 512, "bytes to the disk": fields[6] * 512, "flushes of the disk": fields[15]})


@dataclass
class Column:
    name: str
    directory: str
    other_mount: str
    before_turn: str
    home: str
    row_prefix: str
    rates: dict[str, list[float]] = field(default_factory=lambda: defaultdict(list))
    cpu_micros: dict[str, list[float]] = field(default_factory=lambda: defaultdict(list))
    looks: Counter = field(default_factory=Counter)
    stale_looks: Counter = field(default_factory=Counter)
    counts: dict[str, dict[str, float]] = field(default_factory=dict)

    def nodes(self) -> list[Path]:
        return [path.parent for path in sorted(Path(self.home).glob("s*/running.json"))]

    def node_cpu_seconds(self) -> list[float]:
        pids = [json.loads((state / "running.json").read_text())["pid"] for state in self.nodes()]
        stats = [Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split() for pid in pids]
        return [(int(stat[11]) + int(stat[12])) / os.sysconf("SC_CLK_TCK") for stat in stats]

    def node_wake_ups(self) -> list[Counter]:
        """By thread, because a thread that ends takes its count along."""
        nodes = []
        for state in self.nodes():
            nodes.append(Counter())
            for thread in Path(f"/proc/{json.loads((state / 'running.json').read_text())['pid']}/task").iterdir():
                with suppress(FileNotFoundError, ProcessLookupError):
                    nodes[-1][thread] = int((thread / "status").read_text().partition("\nvoluntary_ctxt_switches:")[2].split()[0])
        return nodes

    def node_counts(self) -> Counter:
        counts = Counter()
        direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        for state in self.nodes():
            with direct.open(f"http://127.0.0.1:{int((state / 'http.port').read_text())}/metrics") as answer:
                text = answer.read().decode()
            for name, series in METRICS.items():
                for value in re.findall(rf"(?m)^(?:{series}).* (\S+)$", text):
                    counts[name] += float(value)
        return counts

    @cached_property
    def cost_of_counting(self) -> Counter:
        _, before, after = (self.node_counts() for _ in range(3))
        return after - before

    def has(self, row: str) -> bool:
        return row.startswith(self.row_prefix) and (bool(self.other_mount) or row in PHASES + JOBS)


@dataclass
class Round:
    """One column's part of a round."""

    column: Column
    options: argparse.Namespace
    fsbench: subprocess.Popen
    jobs: Jobs
    last_row: str = ""

    def run(self, row: str) -> tuple[int, float]:
        """Returns the operations and their seconds. The commit afterwards keeps this row's work out of the next one."""
        self.jobs.seconds = self.options.seconds * LONGER.get(row, 1)
        if row in PHASES:
            print(row, self.jobs.seconds, file=self.fsbench.stdin, flush=True)
            _, operations, seconds, _ = self.fsbench.stdout.readline().split() or sys.exit(f"{row} has failed on {self.column.name}")
        else:
            began = time.monotonic()
            operations = getattr(self.jobs, row)()
            seconds = time.monotonic() - began
        subprocess.run(["sync", self.column.directory], check=True)
        self.last_row = row
        return int(operations), float(seconds)

    def measure(self, row: str, *, timed: bool, counted: bool) -> None:
        column = self.column
        if column.before_turn:
            subprocess.run(["bash", "-ec", column.before_turn], check=True)
        if row == "views":
            self.look_elsewhere(timed=timed)
            return
        cold = row in COLD_BYTES and (timed or counted) and column.name != "ceiling"
        if cold and self.last_row != "smallcold":
            subprocess.run([Path(__file__).with_name("drop-caches.py"), column.directory, column.home], check=True)
        nodes_before = column.cost_of_counting + column.node_counts() if counted else Counter()
        disk_before = disk_counts(self.options.work)
        cpu_before = sum(column.node_cpu_seconds())
        operations, seconds = self.run(row)
        if timed and column.nodes():
            column.cpu_micros[row].append(1e6 * (sum(column.node_cpu_seconds()) - cpu_before) / operations)
        counts = disk_counts(self.options.work)
        counts.subtract(disk_before)
        if cold and counts["bytes from the disk"] < operations * COLD_BYTES[row] / 2:
            sys.exit(f"a cache has answered {row} on {column.name}")
        if timed:
            column.rates[row].append(operations / seconds)
        if counted:
            counts.update(column.node_counts())
            counts.subtract(nodes_before)
            column.counts[row] = {name: max(0, count) / operations for name, count in counts.items()}

    def look_elsewhere(self, *, timed: bool) -> None:
        views = subprocess.run([self.options.work / "views", "-n", str(self.options.turns), self.column.directory, self.column.other_mount],
                               stdout=subprocess.PIPE, text=True)
        if views.returncode not in (0, 1):
            print(f"views has failed on {self.column.name}:\n{views.stdout}")
        for kind, looks, stale, median_micros, *_ in map(str.split, views.stdout.splitlines()[1:]):
            row = f"turn:{kind}"
            self.column.looks[row] += int(looks)
            self.column.stale_looks[row] += int(stale)
            if timed:
                self.column.rates[row].append(1e6 / max(1, int(median_micros)))


@contextmanager
def round_of(column: Column, options: argparse.Namespace) -> Iterator[Round]:
    command = [options.work / "fsbench", "-i", f"-n{options.files}", f"-p{options.procs}", f"-m{options.mib}"]
    with subprocess.Popen([*command, column.directory], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as fsbench:
        here = Path(column.directory, f"jobs.{fsbench.pid}")
        here.mkdir()
        yield Round(column, options, fsbench, Jobs(here, Path(column.other_mount, here.name), options.seconds, options.mib))
    shutil.rmtree(here)
    shutil.rmtree(here.with_name(f"fsbench.{fsbench.pid}"))
    subprocess.run(["sync", column.directory], check=True)


def chosen_turns(options: argparse.Namespace) -> list[list[str]]:
    turns = [turn.split() for turn in TURNS + JOBS + JOBS_OF_TWO + ["views"] * (options.turns > 0)]
    chosen = {row for turn in turns for row in turn if re.search(options.only, row)}
    for supplier, users in SUPPLIES.items():
        if chosen.intersection(users):
            chosen.add(supplier)
    return [[row for row in turn if row in chosen] for turn in turns]


def await_calm(columns: list[Column]) -> None:
    """One column's compilers and merges would otherwise take the CPUs from the next column."""
    for _ in range(CALM_SAMPLES_MAX):
        before = [seconds for column in columns for seconds in column.node_cpu_seconds()]
        time.sleep(CALM_SAMPLE_SECONDS)
        after = [seconds for column in columns for seconds in column.node_cpu_seconds()]
        if all(late - early <= CALM_CORES * CALM_SAMPLE_SECONDS for early, late in zip(before, after)):
            return


def measure(columns: list[Column], options: argparse.Namespace) -> None:
    for nr in range(1 - options.warm_ups, options.rounds + 1):
        began = time.monotonic()
        with ExitStack() as stack:
            parts = [stack.enter_context(round_of(column, options)) for column in columns if nr >= 0 or column.nodes()]
            for turn in chosen_turns(options):
                for part in parts if nr % 2 else reversed(parts):
                    rows = list(filter(part.column.has, turn))
                    if rows and nr >= 0:
                        await_calm(columns)
                    for row in rows:
                        part.measure(row, timed=nr > 0, counted=nr == 0)
        took = time.monotonic() - began
        print(f"round {nr} has taken {took:.0f} s", flush=True)
        if nr > 1 and time.time() + took > (options.work / "fsbench").stat().st_mtime + options.limit_seconds:
            return


def figure(value: float) -> str:
    return f"{value:.0f}" if value >= 100 else f"{value:.2f}"


def ratio(first: list[float], other: list[float]) -> str:
    logs = [math.log(one / another) for one, another in zip(first, other)]
    if len(logs) < 2:
        return ""
    return f"{math.exp(statistics.mean(logs)):.2f} ±{statistics.stdev(logs) / math.sqrt(len(logs)):4.0%}"


def print_table(title: str, heads: list[str], rows: dict[str, list[str]]) -> None:
    if not rows:
        return
    print(f"\n{title}")
    for row, cells in {"": heads, **rows}.items():
        print(row.ljust(18) + "".join(cell.rjust(max(13, len(head) + 2)) for head, cell in zip(heads, cells)))


def print_tables(columns: list[Column]) -> None:
    names = [column.name for column in columns]
    counted = dict.fromkeys(row for column in columns for row in column.counts)
    for name in sorted({name for column in columns for counts in column.counts.values() for name in counts}):
        print_table(f"{name} for each operation", names,
                    {row: [figure(one.counts[row][name]) if name in one.counts.get(row, {}) else "" for one in columns] for row in counted})
    print_table("microseconds of the nodes' CPU time for each operation or MiB (median)", names,
                {row: [figure(statistics.median(one.cpu_micros[row])) if one.cpu_micros[row] else "" for one in columns] for row in counted})
    print_table("stale looks, with those of the warm-up", names,
                {row: [f"{one.stale_looks[row]} of {one.looks[row]}" if one.looks[row] else "" for one in columns]
                 for row in dict.fromkeys(row for column in columns for row in column.looks)})
    print_table(f"operations or MiB a second (median); the speed of {names[0]} over each other one (geometric mean, standard error)",
                names + [f"/ {name}" for name in names[1:]],
                {row: [figure(statistics.median(one.rates[row])) if one.rates[row] else "" for one in columns]
                 + [ratio(columns[0].rates[row], one.rates[row]) for one in columns[1:]]
                 for row in dict.fromkeys(row for column in columns for row in column.rates)})


def print_idle(columns: list[Column]) -> None:
    print("\npercent of a core that each idle node takes, and its wake-ups a second", flush=True)
    time.sleep(REST_SECONDS)
    before = [column.node_cpu_seconds() for column in columns]
    woken = [column.node_wake_ups() for column in columns]
    time.sleep(IDLE_SECONDS)
    for column, earlier, wake_ups in zip(columns, before, woken):
        print(column.name.ljust(18), *(f"{100 * (now - then) / IDLE_SECONDS:5.1f}" for then, now in zip(earlier, column.node_cpu_seconds())),
              *(f"{(now - then).total() / IDLE_SECONDS:5.0f}" for then, now in zip(wake_ups, column.node_wake_ups())))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("work", type=Path)
    parser.add_argument("-i", dest="idle", action="store_true")
    for letter, name, default in [("s", "seconds", 2.0), ("n", "files", 1_000_000), ("p", "procs", 1), ("m", "mib", 256), ("t", "turns", 20),
                                  ("u", "warm_ups", 3), ("r", "rounds", 8), ("o", "only", ""), ("l", "limit_seconds", math.inf)]:
        parser.add_argument(f"-{letter}", dest=name, type=type(default), default=default)
    options = parser.parse_args()
    columns = [Column(*line.split("\t")) for line in (options.work / "columns").read_text().splitlines()]
    print(f"rounds count from 1, with phases of {options.seconds} s and streams of {options.mib} MiB; "
          f"Linux {os.uname().release}, {os.cpu_count()} CPUs")
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("stopped: the tables have only the rounds so far"))
    try:
        measure(columns, options)
    finally:
        print_tables(columns)
    if options.idle:
        print_idle([column for column in columns if column.nodes()])


if __name__ == "__main__":
    main()
