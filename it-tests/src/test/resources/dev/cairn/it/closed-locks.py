"""closed-locks.py DIR DIR TURNS: programs take a lock strictly in turns, and end it only by closing the file.

The directories are mounts of one volume. All cases run on idle mounts, and again while other programs keep the mounts' queues full.
"""
import fcntl
import mmap
import multiprocessing
import os
import statistics
import struct
import sys
import time

A, B, TURNS = sys.argv[1], sys.argv[2], int(sys.argv[3])
WHOLE = struct.pack("hhqqi4x", fcntl.F_WRLCK, 0, 0, 0, 0)


def opened(directory):
    return os.open(directory + "/turns.lock", os.O_CREAT | os.O_RDWR)


def flock(fd):
    fcntl.flock(fd, fcntl.LOCK_EX | fcntl.LOCK_NB)


def ofd(fd):
    fcntl.fcntl(fd, fcntl.F_OFD_SETLK, WHOLE)


def asks_first(fd):
    if struct.unpack("hhqqi4x", fcntl.fcntl(fd, fcntl.F_GETLK, WHOLE))[0] != fcntl.F_UNLCK:
        raise BlockingIOError
    ofd(fd)


def mapped(fd):
    """The mapping outlives the descriptor, so munmap(2) ends the lock."""
    flock(fd)
    return mmap.mmap(fd, 1)


def reads_ahead(fd):
    """The kernel goes on reading after the close, as after HDF5 has read a slice of a cold file."""
    flock(fd)
    os.posix_fadvise(fd, 0, 0, os.POSIX_FADV_DONTNEED)
    os.posix_fadvise(fd, 0, 0, os.POSIX_FADV_WILLNEED)


def is_refused(take, fd):
    """Closes the file."""
    view = None
    try:
        view = take(fd)
        return False
    except BlockingIOError:
        return True
    finally:
        os.close(fd)
        if view:
            view.close()


def refusals(take, directories):
    """The next program has opened the file already, so that nothing comes between the close and its lock."""
    count, fd = 0, opened(directories[0])
    for turn in range(1, TURNS + 1):
        following = opened(directories[turn % 2])
        count += is_refused(take, fd)
        fd = following
    os.close(fd)
    return count


def seconds_to_refuse(directory):
    """The holder has closed a copy of its descriptor, which looks to the node like the last close."""
    holder = opened(A)
    flock(holder)
    os.close(os.dup(holder))
    times = []
    for _ in range(9):
        fd, began = opened(directory), time.monotonic()
        assert is_refused(flock, fd), "a lock that is held is refused"
        times.append(time.monotonic() - began)
    os.close(holder)
    return statistics.median(times)


def check(load, seconds_max):
    for where, other in ("one mount", A), ("two mounts", B):
        refused = {take.__name__: refusals(take, (A, other)) for take in (flock, ofd, asks_first, mapped, reads_ahead)}
        print(f"{load}, {where}: refused of {TURNS} turns: {refused}", flush=True)
        assert not any(refused.values())
        seconds = seconds_to_refuse(other)
        print(f"{load}, {where}: a holder is reported after {seconds * 1000:.1f} ms", flush=True)
        assert seconds < seconds_max, "the node has waited until its time was over"


def keep_busy(directory):
    while True:
        os.statvfs(directory)


with open(A + "/turns.lock", "w") as file:
    file.write("x" * (2 << 20))
check("idle", 0.2)
for mount in [A, B] * 4:
    multiprocessing.get_context("fork").Process(target=keep_busy, args=(mount,), daemon=True).start()
TURNS //= 4
check("busy", 1)
