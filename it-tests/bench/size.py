#!/usr/bin/env python3
"""Grows a volume of one machine with 18 sparse disks of 16 TB each, and measures it. It needs root and the compiled tests.

    size.py DIR fill:10 measure fill:100 measure expire delete refill measure

A step of `fill` adds 200 000 files, a tenth of them to one directory, and has the ageing generator preallocate 1 TiB in about
20 000 more. Step 10 makes ten snapshots, step 100 ninety.
`delete` removes a random third of the files, and `refill` makes as many new ones. The volume stays in DIR, so a later call goes on
with it, also with another CAIRN. Empty files are made and deleted by BulkNode; `measure` uses ordinary nodes and the kernel.
Single measurements and `expire` need `start` before them. The whole run takes 40 GB in DIR."""
import argparse
import contextlib
import json
import os
import random
import shutil
import signal
import subprocess
import sys
import time
import urllib.request
import zlib
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
CAIRN = Path(os.environ.get("CAIRN", ROOT / "cairn"))
MACHINES, DISKS, DISK_BYTES = range(3), range(18), 16 * 10**12
# What one step adds.
DIRECTORIES, PER_DIRECTORY, IN_LARGE_DIRECTORY, WITH_DATA, AGED_BYTES, MEDIAN_BYTES = 179, 1000, 20_000, 1000, 1 << 40, 8 << 20
HOST_FREE_BYTES_MIN = 20 << 30


def run(*words):
    done = subprocess.run([str(word) for word in words], text=True, capture_output=True, timeout=3600)
    if done.returncode:
        sys.exit(f"{' '.join(done.args)} has failed: {done.stdout}{done.stderr}")
    return done.stdout


def cairn(*words):
    return run(CAIRN, *words)


def java(main, *arguments):
    jar = next(jar for jar in (CAIRN.with_name("cairn-node.jar"), CAIRN.parent / "node/target/cairn-node.jar") if jar.exists())
    return [f"{cairn('java-home').strip()}/bin/java", "-Xmx1g", "-XX:+UseParallelGC", "-XX:+ExitOnOutOfMemoryError",
            "--enable-native-access=ALL-UNNAMED", "-cp", f"{jar}:{ROOT}/it-tests/target/test-classes", main, *arguments]


def age(directory, *arguments):
    run(*java("dev.cairn.it.AgeingDirectory", CAIRN, directory / "aged", *arguments))


def fetch(state, route):
    """Asks a running node. A command would start a JVM each time, beside what is being measured."""
    address = json.loads((state / "running.json").read_text())["http"]
    with urllib.request.urlopen(f"http://{address}/{route}", timeout=60) as answer:
        return answer.read().decode()


def copies(state):
    """Empty until the node has heard from a server."""
    return json.loads(fetch(state, "status")).get("cluster", {}).get("copies", {})


def wait_until(what, condition):
    latest = time.monotonic() + 600
    while not condition():
        if time.monotonic() > latest:
            sys.exit(f"ten minutes were not enough for {what}")
        time.sleep(1)


def name(nr):
    return f"scan-{zlib.crc32(str(nr).encode()):08x}-{nr}.tif"


def is_deleted(nr):
    return zlib.crc32(name(nr).encode()) % 3 == 0


def directories(step):
    """The directories that get files in a step, with the files' numbers."""
    first = step * 10**6
    counts = [(f"{step}/{nr}", PER_DIRECTORY) for nr in range(DIRECTORIES)]
    for path, count in *counts, ("large", IN_LARGE_DIRECTORY), (f"{step}/data", WITH_DATA):
        yield path, range(first, first + count)
        first += count


class Cluster:
    def __init__(self, work):
        self.work, self.bulk = work, None
        self.states = [work / f"state{nr}" for nr in MACHINES]
        self.mounts = [work / f"mnt{nr}" for nr in MACHINES]
        self.mount = self.mounts[0]

    def found(self):
        self.mount.mkdir(parents=True)
        disks = [self.work / f"disk{nr}" for nr in DISKS]
        run("truncate", "-s", DISK_BYTES, *disks)
        self.up(0, "--listen", "127.0.60.1", *(f"--device={disk}" for disk in disks))
        cairn("copies", "--metadata", 2, self.mount)
        self.settle()

    def settle(self):
        wait_until("all copies", lambda: "any one device" in self.status())

    def status(self, *options, nr=0):
        return subprocess.run([CAIRN, "status", "--state", self.states[nr], *options], text=True, capture_output=True, timeout=600).stdout

    def pid(self, nr):
        with contextlib.suppress(FileNotFoundError):
            pid = json.loads((self.states[nr] / "running.json").read_text())["pid"]
            return pid if bytes(self.states[nr]) in Path(f"/proc/{pid}/cmdline").read_bytes() else None

    def up(self, nr=0, *options):
        done = subprocess.run([CAIRN, "up", "--state", self.states[nr], *options, self.mounts[nr]], text=True, capture_output=True)
        if done.returncode and "not usable after" not in done.stderr:    # on a busy host the node goes on starting
            sys.exit(done.stderr)
        wait_until("the mount", self.mounts[nr].is_mount)

    def down(self, machines=MACHINES):
        for pid in filter(None, map(self.pid, machines)):
            os.kill(pid, signal.SIGTERM)
        wait_until("the nodes to stop", lambda: not any(map(self.pid, machines)))
        if self.bulk:
            self.bulk.wait(600)
            self.bulk = None

    def start_bulk(self):
        self.down([0])
        with open(self.states[0] / "node.log", "a") as log:
            self.bulk = subprocess.Popen(
                java("dev.cairn.node.BulkNode", self.states[0]), text=True, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log)
        wait_until("the mount", self.mount.is_mount)
        self.settle()

    def order(self, *words):
        print(*words, file=self.bulk.stdin, flush=True)
        answer = next((line for line in self.bulk.stdout if line.startswith("bulk: ")), "the node has ended")
        if answer != "bulk: done\n":
            sys.exit(f"{words[0]} has failed: {answer}")

    def change(self, verb, path, names):
        directory = self.mount / path
        directory.mkdir(parents=True, exist_ok=True)
        if directory.name != "data":
            self.order(verb, directory.stat().st_ino, " ".join(names))
            return
        for file in map(directory.joinpath, names):
            if verb == "delete":
                file.unlink(missing_ok=True)
            else:
                file.write_bytes(random.randbytes(4000))

    def age(self, step, *orders):
        age(self.mount / str(step), "preallocate", MEDIAN_BYTES, *orders)

    def steps_done(self, phase):
        file = self.work / f"{phase}.steps"
        return int(file.read_text()) if file.exists() else 0

    def steps(self, phase, end):
        if not self.bulk:
            self.start_bulk()
        for step in range(self.steps_done(phase), int(end)):
            if shutil.disk_usage(self.work).free < HOST_FREE_BYTES_MIN:
                sys.exit(f"the file system of {self.work} is nearly full: make room, and run this again")
            with self.timed(f"{phase} {step + 1}"):
                yield step
                run("sync", self.mount)
            (self.work / f"{phase}.steps").write_text(str(step + 1))
            if step % 2:
                self.order("discard")

    def cpu_seconds(self):
        return {pid: sum(map(int, Path(f"/proc/{pid}/stat").read_text().split()[13:15])) / os.sysconf("SC_CLK_TCK")
                for pid in filter(None, map(self.pid, MACHINES))}

    @contextlib.contextmanager
    def timed(self, what):
        before, began = self.cpu_seconds(), time.monotonic()
        yield
        seconds = time.monotonic() - began
        cpu = " + ".join(f"{now - before.get(pid, 0):.1f}" for pid, now in self.cpu_seconds().items())
        stored = sum(disk.stat().st_blocks for disk in self.work.glob("disk*")) * 512
        print(f"{time.strftime('%T')} {what:44} {seconds:8.2f} s, CPU of the nodes {cpu} s, {stored / 1e9:.1f} GB stored", flush=True)


def fill(cluster, end=100):
    for step in cluster.steps("fill", end):
        cluster.age(step, f"room:{AGED_BYTES}", "age:0")
        # Each snapshot keeps the runs that merges rewrite after it. They come in two bursts, so that the host's disk is enough.
        snapshots_after = {9: range(18, DIRECTORIES + 2, 18), 99: range(2, DIRECTORIES + 2, 2)}.get(step, [])
        for nr, (path, numbers) in enumerate(directories(step)):
            cluster.change("create", path, map(name, numbers))
            if nr in snapshots_after and not (cluster.mount / f".snapshots/step{step}-{nr}").exists():
                cairn("snapshot", "create", f"step{step}-{nr}", cluster.mount)


def expire(cluster):
    """Only the ten oldest snapshots stay. All of them would keep a third of 100 TiB, and leave no room to fill it again."""
    listed = json.loads(cairn("snapshot", "list", "--json", cluster.mount))["snapshots"][10:]
    with cluster.timed(f"delete {len(listed)} snapshots"):
        for one in listed:
            cairn("snapshot", "delete", one["name"], cluster.mount)


def delete(cluster):
    for step in cluster.steps("delete", cluster.steps_done("fill")):
        cluster.age(step, f"delete:{1 / 3}")
        for path, numbers in directories(step):
            cluster.change("delete", path, map(name, filter(is_deleted, numbers)))


def refill(cluster):
    for step in cluster.steps("refill", cluster.steps_done("delete")):
        cluster.age(step, f"room:{AGED_BYTES // 3}", "age:0")
        for path, numbers in directories(step):
            cluster.change("create", path, (f"new-{name(nr)}" for nr in filter(is_deleted, numbers)))


def start(cluster):
    cluster.down()
    with cluster.timed("start"):
        cluster.up()


def lookups(cluster, count=5000):
    """Neither the kernel nor a node that has just started knows these names, and the disks' pages are dropped."""
    places = [place for step in range(cluster.steps_done("fill")) for place in directories(step)]
    for large in False, True:
        among = [place for place in places if (place[0] == "large") == large]
        drawn = ((path, random.choice(numbers)) for path, numbers in random.choices(among, k=2 * count))
        files = [cluster.mount / path / name(nr) for path, nr in drawn if not is_deleted(nr)][:count]
        for disk in cluster.work.glob("disk*"):
            with open(disk) as opened:
                os.posix_fadvise(opened.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
        with cluster.timed(f"{count} cold lookups{' in the large directory' * large}"):
            for file in files:
                file.stat()


def create(directory, count):
    directory.mkdir(exist_ok=True)
    prefix = time.time_ns()
    for nr in range(count):
        os.close(os.open(f"{directory}/{prefix}-{nr}", os.O_WRONLY | os.O_CREAT | os.O_EXCL))
    run("sync", directory)


def creates(cluster, count=20_000):
    create(cluster.mount / "warm-up", 2 * count)
    for where, path in ("a new", f"new{time.time_ns()}"), ("the large", "large"):
        with cluster.timed(f"{count} creates in {where} directory"):
            create(cluster.mount / path, count)


def changes(cluster, count=10_000):
    since = json.loads(cairn("statfs", "--json", cluster.mount))["committed_seq"]
    create(cluster.mount / "changed", count)
    for what, seq, most in (f"the last {count}", since, 2 * count), ("the first 500000", 0, 500_000):
        with cluster.timed(f"changes: {what}"):
            lines = int(run("sh", "-c", f'"$0" changes --since {seq} -p "$1" | head -n {most} | wc -l', CAIRN, cluster.mount))
        if lines < min(most, count if seq else cluster.steps_done("fill") * DIRECTORIES * PER_DIRECTORY):
            sys.exit(f"changes has listed only {lines} files")


def check(cluster):
    with cluster.timed("check"):
        print(cairn("check", cluster.mount), cairn("df", "-h", cluster.mount), sep="", end="")


def scrub(cluster):
    with cluster.timed("scrub"):
        print(cairn("scrub", "start", "--restart", "--wait", cluster.mount), end="")


def snapshot(cluster):
    """Deletes the middle one, and makes another."""
    listed = json.loads(cairn("snapshot", "list", "--json", cluster.mount))["snapshots"]
    for verb in "delete", "create":
        with cluster.timed(f"snapshot {verb}, of {len(listed)}"):
            cairn("snapshot", verb, listed[len(listed) // 2]["name"], cluster.mount)


def failover(cluster, retires=True):
    """Two witnesses join. One of them gets the server when the first node stops, and is killed later. Then both retire."""
    def slots():
        return json.loads(fetch(cluster.states[0], "status")).get("slots", [])

    def all_vote():
        return sum(slot["votes"] for slot in slots()) == len(MACHINES)

    def server():
        return next((nr for nr in MACHINES if "server on this node" in cluster.status(nr=nr)), None)

    for nr in MACHINES[1:]:
        cluster.mounts[nr].mkdir(exist_ok=True)
        cluster.up(nr, "--listen", f"127.0.60.{nr + 1}", "--witness", "--join", cairn("invite", cluster.mount).strip())
    wait_until("three votes", all_vote)
    while not (victim := server()):
        cluster.down([0])
        cluster.up()
    cluster.settle()
    create(cluster.mount / "warm-up", 1)
    with cluster.timed("failover: from kill -9 to the next fsync"):
        os.kill(cluster.pid(victim), signal.SIGKILL)
        create(cluster.mount / "warm-up", 1)
    if not retires:
        cairn("down", "--lazy", "--state", cluster.states[victim])
        return
    cluster.up(victim)
    for nr in MACHINES[1:]:
        cairn("retire", "--force", cluster.mounts[nr])
        cluster.down([nr])
        shutil.rmtree(cluster.states[nr])


MEASUREMENTS = start, lookups, creates, changes, snapshot, check, scrub, failover


def measure(cluster):
    for measurement in MEASUREMENTS:
        measurement(cluster)


PHASES = {phase.__name__: phase for phase in (fill, expire, delete, refill, measure, *MEASUREMENTS)}


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--keep-running", action="store_true", help="leave the nodes running at the end")
    parser.add_argument("dir", type=Path)
    parser.add_argument("phases", nargs="*", help=", ".join(PHASES))
    options = parser.parse_args()
    phases = [phase.split(":") for phase in options.phases]
    if any(phase not in PHASES for phase, *_ in phases):
        parser.error(f"the phases are {', '.join(PHASES)}")
    cluster = Cluster(options.dir.resolve())
    try:
        if not cluster.mount.exists():
            cluster.found()
        for phase, *arguments in phases:
            PHASES[phase](cluster, *arguments)
    finally:
        if not options.keep_running:
            cluster.down()


if __name__ == "__main__":
    main()
