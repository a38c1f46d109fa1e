"""The load and the judge of PowerCutTest.

load LEDGER CUT STREAMER WRITER CUT_OFF NETWORK NODES DISKS
    Writes on the three mounts, and breaks the links of the last one, whose option of nsenter is NETWORK. When an fsync of WRITER
    returns, it kills the nodes and cuts the disks' power. LEDGER gets the files whose fsync has returned.
judge LEDGER MOUNT
    Fails unless all these files have their contents.
probe
    Fails unless the kernel can break a link. It needs a network namespace of its own.
"""

import itertools
import os
import random
import signal
import socket
import subprocess
import sys
import threading
import time
from pathlib import Path

# The writer's files get range flushes. The others are too large for that, so their calls wait at the disks, and can be refused there.
FILE_BYTES = {"writer": 8192, "cut-off": 1200 << 10}
STREAM_BYTES_BEFORE_CUT = 8 << 20
FSYNCS_BEFORE_CUT = 4
BREAKS_BEFORE_CUT = 2
# The slots' own connections are on the two ports below.
LINK_PORT = 12347
BREAK_LINKS = f"ss --kill --tcp dport = :{LINK_PORT}"


def contents(name):
    return random.Random(name).randbytes(FILE_BYTES[name.partition(".")[0]])


def make_directory(mount, name):
    """Returns a descriptor, because a lookup in the root could wait for the stream's commit, whose flush is a whole one."""
    Path(mount, name).mkdir()
    return os.open(Path(mount, name), os.O_DIRECTORY)


def write_durably(directory, name):
    with open(os.open(Path(name).name, os.O_WRONLY | os.O_CREAT, dir_fd=directory), "wb", 0) as file:
        file.write(contents(name))
        os.fsync(file)


class Load:
    def __init__(self, cut):
        self.cut = cut
        self.acknowledged = []
        self.streamed_bytes = 0
        self.breaks = 0
        self.errors = []
        self.ended = threading.Event()

    def beside(self, work, *arguments):
        def run():
            try:
                work(*arguments)
            except (OSError, subprocess.CalledProcessError) as error:
                self.errors.append(error)

        threading.Thread(target=run, daemon=True).start()

    def stream(self, mount):
        piece = os.urandom(1 << 20)
        with open(Path(mount, "stream"), "wb", 0) as file:
            while True:
                self.streamed_bytes += file.write(piece)

    def write_and_break_links(self, directory, network):
        for nr in itertools.count():
            name = f"cut-off.{self.cut}/{nr}"
            command = f"sleep {random.uniform(0.1, 0.8):.2f}; {BREAK_LINKS}"
            reset = subprocess.Popen(["nsenter", network, "sh", "-c", command], stdout=subprocess.PIPE)
            write_durably(directory, name)
            self.acknowledged.append(name)
            self.breaks += b"ESTAB" in reset.communicate()[0]

    def write_until_cut(self, directory, nodes, disks):
        """Cuts after an fsync that was quicker than most before it, because a skipped flush takes no time."""
        seconds = []
        for nr in itertools.count():
            if self.errors:
                raise self.errors[0]
            name = f"writer.{self.cut}/{nr}"
            is_loaded = self.streamed_bytes >= STREAM_BYTES_BEFORE_CUT and self.breaks >= BREAKS_BEFORE_CUT
            began = time.monotonic()
            write_durably(directory, name)
            took = time.monotonic() - began
            self.acknowledged.append(name)
            if is_loaded and len(seconds) >= FSYNCS_BEFORE_CUT and took <= sorted(seconds)[len(seconds) // 3]:
                # A node that outlived the disks could acknowledge a write that they have ignored.
                for pid in nodes:
                    os.kill(pid, signal.SIGKILL)
                for pid in disks:
                    os.kill(pid, signal.SIGUSR1)
                print(f"cut {self.cut}: after {name} in {took:.3f} s, with {self.breaks} broken links")
                return
            if self.streamed_bytes >= STREAM_BYTES_BEFORE_CUT // 2:
                seconds.append(took)


def load(ledger, cut, streamer, writer, cut_off, network, nodes, disks):
    work = Load(cut)
    of_writer = make_directory(writer, f"writer.{cut}")
    of_cut_off = make_directory(cut_off, f"cut-off.{cut}")
    work.beside(work.stream, streamer)
    work.beside(work.write_and_break_links, of_cut_off, network)
    work.write_until_cut(of_writer, [int(pid) for pid in nodes.split(",")], [int(pid) for pid in disks.split(",")])
    with open(ledger, "a") as file:
        file.writelines(name + "\n" for name in list(work.acknowledged))


def judge(ledger, mount):
    names = Path(ledger).read_text().split()
    lost = []
    for name in names:
        try:
            if Path(mount, name).read_bytes() != contents(name):
                lost.append(f"{name}: other contents")
        except OSError as error:
            lost.append(f"{name}: {error.strerror}")
    if lost:
        sys.exit("acknowledged and lost: " + "; ".join(lost))
    print(f"all {len(names)} acknowledged files are whole")


def probe():
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    with socket.create_server(("127.0.0.1", LINK_PORT)), socket.create_connection(("127.0.0.1", LINK_PORT)):
        sys.exit(b"ESTAB" not in subprocess.check_output(BREAK_LINKS, shell=True))


{"load": load, "judge": judge, "probe": probe}[sys.argv[1]](*sys.argv[2:])
