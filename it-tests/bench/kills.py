#!/usr/bin/env python3
"""Kills a node again and again, while its programs read a file that another mount writes. Needs root.

The node and its readers must end without help within 10 s, and the mount must be back within a minute.
The victim is a client, whose start is the cheapest, unless --server is given. Every fourth signal is SIGABRT, as in a crash.
"""
import argparse, glob, json, os, random, resource, signal, subprocess, sys, tempfile, time
from pathlib import Path

parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("count", type=int)
parser.add_argument("--server", action="store_true", help="kill the node with the server and the devices")
parser.add_argument("--worst", action="store_true", help="wait for a moment at which a notice waits for a page")
parser.add_argument("--listen", default="127.0.81.1:12345")
parser.add_argument("--seed", type=int, default=1)
args = parser.parse_args()
random.seed(args.seed)
launcher = os.path.abspath(os.environ.get("CAIRN", Path(__file__).resolve().parents[2] / "cairn"))
os.environ.setdefault("CAIRN_HEAP", "512m -XX:TieredStopAtLevel=1")
resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
WRITER = """
import os, sys, time
while True:
    try:
        with open(sys.argv[1], "r+b", 0) as file: file.write(os.urandom(4096))
    except OSError as error: print("writer:", error)
    time.sleep(0.02)
"""
READER = """
import sys
while True:
    with open(sys.argv[1], "rb", 0) as file:
        while file.read(1 << 17): pass
"""


def cairn(*words, check=True):
    subprocess.run([launcher, *words], check=check, stdout=subprocess.DEVNULL, timeout=200)


def start(name):
    if name == "server":
        cairn("up", "--state", "server.state", name)
    else:
        cairn("mount", "-o", "secret=server.state/secret,state=client.state", args.listen + ":/", name)


def of_threads(pid, name):
    for path in glob.glob(f"/proc/{pid}/task/*/{name}"):
        try:
            yield Path(path).read_text()
        except OSError:
            pass  # The thread has ended.


def in_notice(pid):
    time.sleep(0.1)
    return any("fuse_reverse_inval" in stack for stack in of_threads(pid, "stack"))


def stop_in_notice(pid):
    for _ in range(300):
        os.kill(pid, signal.SIGSTOP)
        if in_notice(pid) and in_notice(pid):
            return
        os.kill(pid, signal.SIGCONT)
        time.sleep(random.uniform(0.05, 0.2))
    sys.exit("no notice has waited for a page")


def kill_once(victim, sign, tail):
    pid = json.loads(Path(f"{victim}.state/running.json").read_text())["pid"]
    readers = [subprocess.Popen([sys.executable, "-Sc", READER, f"{victim}/file"], stderr=subprocess.DEVNULL) for _ in range(3)]
    programs.extend(readers)
    time.sleep(random.uniform(0.3, 1.5))
    if args.worst:
        stop_in_notice(pid)
    assert all(reader.poll() is None for reader in readers), "a reader has failed before the kill"
    # systemd's watchdog sends SIGABRT to all processes of the unit.
    for child in " ".join(of_threads(pid, "children")).split():
        os.kill(int(child), signal.SIGABRT)
    began = time.monotonic()
    os.kill(pid, sign)
    if args.worst and sign != signal.SIGKILL:
        os.kill(pid, signal.SIGCONT)
    while any("zombie" not in status for status in of_threads(pid, "status")) or any(reader.poll() is None for reader in readers):
        assert time.monotonic() - began < 10, "the node or a reader hangs"
        time.sleep(0.05)
    gone = time.monotonic() - began
    start(victim)
    assert Path(victim, "file").read_bytes()[4096:] == tail, "the file has changed"
    return gone, time.monotonic() - began


work = tempfile.mkdtemp(prefix="cairn-kills-")
os.chdir(work)
os.mkdir("client")
programs, times = [], []
try:
    cairn("up", "--state", "server.state", "--data-size", "512M", "--meta-size", "256M", "--listen", args.listen, "server")
    start("client")
    victim, other = ("server", "client") if args.server else ("client", "server")
    contents = random.randbytes(8 << 20)
    with open(f"{other}/file", "wb", 0) as file:
        file.write(contents)
        os.fsync(file)
    programs.append(subprocess.Popen([sys.executable, "-Sc", WRITER, f"{other}/file"]))
    for nr in range(1, args.count + 1):
        sign = signal.SIGABRT if nr % 4 == 2 else signal.SIGKILL
        times.append(kill_once(victim, sign, contents[4096:]))
        print("%d %s: gone after %.1f s, back after %.1f s" % (nr, sign.name, *times[-1]), flush=True)
    gone, back = map(max, zip(*times))
    print(f"slowest of {args.count}: gone after {gone:.1f} s, back after {back:.1f} s")
    assert back < 60, "a return has taken a minute"
finally:
    for program in programs:
        program.kill()
    for name in "client", "server":
        cairn("down", "--lazy", "--state", name + ".state", check=False)
    subprocess.run(["rm", "-rf", "--one-file-system", work])
