#!/usr/bin/env python3
"""Three machines with disks of their own, each in a network namespace, work under mixed load. In each round one of them meets a
fault; then one is killed, its disk and its state are deleted, and a new one joins. Everything acknowledged has to be there.

    it-tests/bench/replace.py [ROUNDS]      as root; ten rounds by default. CAIRN names another launcher
"""
import itertools
import json
import os
import random
import shutil
import signal
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from pathlib import Path

HERE = Path(__file__).resolve().parent
CAIRN = os.environ.get("CAIRN", str(HERE.parent.parent / "cairn"))
WORK = Path(tempfile.mkdtemp(prefix="cairn-replace."))
DISK_MIB, FAULT_SECONDS, PAUSE_SECONDS_MAX = 1024, 9, 5
chance = random.Random(1)


def run(*words: object, check: bool = True) -> str:
    done = subprocess.run([str(word) for word in words], capture_output=True, text=True, timeout=1200, stdin=subprocess.DEVNULL)
    if check and done.returncode:
        sys.exit(f"{' '.join(map(str, words))}: {done.stdout}{done.stderr}")
    return done.stdout


class Network:
    """A namespace that lives as long as this program."""

    def __init__(self) -> None:
        self.holder = subprocess.Popen(["unshare", "--net", "sh", "-c", "echo; exec cat"], stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        assert self.holder.stdout and self.holder.stdout.readline()

    def run(self, *words: object, check: bool = True) -> str:
        return run("nsenter", f"--net=/proc/{self.holder.pid}/ns/net", *words, check=check)


class Machine:
    def __init__(self, nr: int, switch: Network, token: str | None) -> None:
        self.nr, self.switch, self.network = nr, switch, Network()
        self.state, self.mount, self.disks = (WORK / f"{kind}{nr}" for kind in ("state", "mount", "disks"))
        self.acknowledged, self.load = WORK / f"acknowledged{nr}", None
        machines.append(self)
        address = f"10.78.0.{nr + 1}"
        switch.run("sh", "-ec", f"ip link add port{nr} type veth peer name eth netns {self.network.holder.pid};"
                                f"ip link set port{nr} master switch up")
        self.network.run("sh", "-ec", f"ip link set lo up; ip addr add {address}/24 dev eth; ip link set eth up")
        self.disks.mkdir()
        run("mount", "-t", "tmpfs", "-o", f"size={DISK_MIB + 8}m", "disks", self.disks)
        run("truncate", "-s", f"{DISK_MIB}M", self.disks / "disk")
        join = ["--join", token] if token else []
        self.cairn("up", *join, "--listen", address, "--state", self.state, "--device", self.disks / "disk", self.mount)
        self.pid = json.loads((self.state / "running.json").read_text())["pid"]
        (self.mount / f"work{nr}").mkdir()
        self.load = subprocess.Popen([HERE / "replace-load.py", "load", self.mount / f"work{nr}", self.acknowledged],
                                     stderr=(WORK / f"errors{nr}").open("w"))

    def cairn(self, *words: object, check: bool = True) -> str:
        return self.network.run(CAIRN, *words, check=check)

    def destroy(self) -> None:
        if self.state.joinpath("running.json").exists():
            run("kill", "-KILL", json.loads((self.state / "running.json").read_text())["pid"], check=False)
        if self.load:
            self.load.kill()
        run("umount", "-c", "-i", "-f", "-l", self.mount, check=False)
        run("umount", "-l", self.disks, check=False)
        if self.state.joinpath("node.log").exists():
            shutil.copy(self.state / "node.log", WORK / f"node{self.nr}.log")
        shutil.rmtree(self.state, ignore_errors=True)

    def times(self, since: float) -> list[float]:
        lines = map(str.split, self.acknowledged.read_text().splitlines())
        return [since] + [float(at) for at, name, _ in lines if name.startswith("creates") and float(at) > since]

    def verify(self, other: "Machine") -> int:
        noted = shutil.copy(other.acknowledged, WORK / "acknowledged")
        return int(run(HERE / "replace-load.py", "verify", self.mount / f"work{other.nr}", noted))

    # ---- faults

    def partition(self) -> None:
        self.switch.run("ip", "link", "set", f"port{self.nr}", "nomaster")
        time.sleep(FAULT_SECONDS)
        self.switch.run("ip", "link", "set", f"port{self.nr}", "master", "switch")

    def pause(self) -> None:
        os.kill(self.pid, signal.SIGSTOP)
        time.sleep(FAULT_SECONDS)
        os.kill(self.pid, signal.SIGCONT)

    def full_disk(self) -> None:
        run("sh", "-c", f"cat /dev/zero >{self.disks}/filler", check=False)
        time.sleep(FAULT_SECONDS)
        (self.disks / "filler").unlink()

    def flipped_bits(self) -> None:
        with open(self.disks / "disk", "r+b", buffering=0) as disk:
            written = [at for at in range(1 << 20, DISK_MIB << 20, 1 << 16) if any(os.pread(disk.fileno(), 64, at))]
            for at in chance.sample(written, min(50, len(written))):
                os.pwrite(disk.fileno(), bytes([os.pread(disk.fileno(), 1, at + 32)[0] ^ 1]), at + 32)
        # Only a scrub finds damage that nobody reads, and the next death would take the other copy.
        self.cairn("scrub", "start", "--wait", self.mount, check=False)


machines: list[Machine] = []


def wait(what: str, done: Callable[[], bool]) -> float:
    began = time.time()
    while not done():
        if time.time() - began > 600:
            sys.exit(f"{what} has not come: {machines[-1].cairn('status', '--state', machines[-1].state, check=False)}")
        time.sleep(1)
    return time.time() - began


def wait_for_safety(live: list[Machine]) -> float:
    since = time.time()
    wait("work on all machines", lambda: all(one.acknowledged.exists() and len(one.times(since)) > 3 for one in live))
    wait("safety", lambda: "survives   any one machine" in live[0].cairn("status", "--state", live[0].state, check=False))
    return time.time() - since


def play(rounds: int) -> None:
    switch = Network()
    switch.run("sh", "-ec", "ip link add name switch type bridge; ip link set switch up")
    live = [Machine(0, switch, None)]
    for nr in 1, 2:
        live.append(Machine(nr, switch, live[0].cairn("invite", live[0].mount).strip()))
    wait_for_safety(live)
    faults = itertools.cycle([Machine.partition, Machine.pause, Machine.full_disk, Machine.flipped_bits])
    pauses = []
    print("round  fault         killed  longest pause  safe again after  its acknowledged steps, all there")
    for nr, fault in zip(range(rounds), faults):
        fault(chance.choice(live))
        live[0].cairn("snapshot", "create", f"round{nr}", live[0].mount)
        if nr:
            live[0].cairn("snapshot", "delete", f"round{nr - 1}", live[0].mount)
        wait_for_safety(live)
        victim = live.pop(chance.randrange(len(live)))
        killed = time.time()
        victim.destroy()
        wait("work after the death", lambda: all(len(one.times(killed)) > 20 for one in live))
        pauses.append(max(b - a for one in live for a, b in itertools.pairwise(one.times(killed))))
        steps = live[0].verify(victim)
        live.append(Machine(len(machines), switch, live[0].cairn("invite", live[0].mount).strip()))
        safe = wait_for_safety(live)
        print(f"{nr + 1:5}  {fault.__name__:12}  {victim.nr:6}  {pauses[-1]:11.1f} s  {safe:14.0f} s  {steps}", flush=True)
    for one in live:
        one.load.kill()
    print(sum(live[-1].verify(one) for one in machines), "acknowledged steps are there")
    print(live[0].cairn("check", live[0].mount), live[0].cairn("scrub", "start", "--wait", live[0].mount), sep="", end="")
    print(f"the median of the longest pauses is {statistics.median(pauses):.1f} s")
    if statistics.median(pauses) >= PAUSE_SECONDS_MAX:
        sys.exit(f"the pauses have to be below {PAUSE_SECONDS_MAX} s")


if __name__ == "__main__":
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("stopped"))
    try:
        play(int(sys.argv[1]) if sys.argv[1:] else 10)
    finally:
        for machine in machines:
            machine.destroy()
        print("the logs are in", WORK)
