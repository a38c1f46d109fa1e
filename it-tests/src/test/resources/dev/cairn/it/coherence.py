"""Programs that use two mounts of one volume: coherence.py CASE A B [ROUNDS]. A case fails with a traceback or a signal."""
import ctypes
import fcntl
import mmap
import os
import signal
import struct
import subprocess
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor

A, B = sys.argv[2] + "/f", sys.argv[3] + "/f"
ROUNDS = int(sys.argv[4]) if len(sys.argv) > 4 else 100
PAGE = mmap.PAGESIZE
CREATE = os.O_CREAT | os.O_RDWR
libc = ctypes.CDLL(None)
pool = ThreadPoolExecutor(2)


def removed_names():
    for turn in range(ROUNDS):
        os.close(os.open(B, CREATE))
        other = pool.submit(lambda: os.close(os.open(A, CREATE)))
        os.unlink(B)
        other.result()
        assert os.path.exists(A) == os.path.exists(B), turn
        if os.path.exists(B):
            os.unlink(B)


def lock_files():
    inside = threading.Lock()

    def work(path):
        for _ in range(ROUNDS):
            fd = os.open(path, CREATE | os.O_TRUNC)
            try:
                fcntl.flock(fd, fcntl.LOCK_EX)
                if os.stat(path).st_ino == os.fstat(fd).st_ino:
                    assert inside.acquire(False), "both programs hold the lock file"
                    os.write(fd, b"mine")
                    inside.release()
                    os.unlink(path)
            except FileNotFoundError:
                pass
            finally:
                os.close(fd)

    list(pool.map(work, [A, B]))


def lock(fd, command):
    answer = struct.unpack("hhqqi4x", fcntl.fcntl(fd, command, struct.pack("hhqqi4x", fcntl.F_WRLCK, 0, 0, 0, 0)))
    return answer[0], answer[4]


def open_file_locks():
    here, there = os.open(A, CREATE), os.open(B, CREATE)
    lock(here, fcntl.F_OFD_SETLK)
    os.close(os.dup(here))
    os.close(os.open(A, CREATE))
    assert lock(there, fcntl.F_GETLK) == (fcntl.F_WRLCK, 0), "held, and by no process of this machine"
    os.close(here)
    signal.alarm(30)
    lock(there, fcntl.F_OFD_SETLKW)


def copies_of_mappings():
    # The shell starts first: starting a process closes a descriptor, which writes the pages back.
    for copy in ["cp f copy", "cp --sparse=always f copy", "tar -Scf - f | tar -xOf - > copy"]:
        shell = subprocess.Popen("read go; " + copy, shell=True, stdin=subprocess.PIPE, cwd=sys.argv[2])
        with open(A, "w+b") as file:
            file.truncate(1 << 20)
            with mmap.mmap(file.fileno(), 0) as mapped:
                for at in (500000, 500000 + PAGE, 900000):
                    mapped[at:at + 5] = b"hello"
                shell.communicate(b"\n")
                with open(sys.argv[2] + "/copy", "rb") as result:
                    assert result.read() == mapped[:], copy
                assert os.lseek(file.fileno(), 0, os.SEEK_DATA) == 500000 // PAGE * PAGE, "holes stay holes"
        os.unlink(A)


def growing_mappings():
    libc.mmap.restype = ctypes.c_void_p
    libc.mmap.argtypes = [ctypes.c_void_p, ctypes.c_size_t] + [ctypes.c_int] * 3 + [ctypes.c_long]
    here, there = os.open(A, CREATE), os.open(B, CREATE)
    os.write(here, b"x" * PAGE)
    start = libc.mmap(None, 16 * PAGE, mmap.PROT_READ, mmap.MAP_SHARED, there, 0)
    os.close(there)

    def page(nr):
        return ctypes.string_at(start + nr * PAGE, 1)

    assert page(0) == b"x"
    os.write(here, b"y" * PAGE)
    os.write(here, b"z" * PAGE)
    assert page(2) == b"z"
    os.ftruncate(here, 4 * PAGE)
    assert page(3) == b"\0"
    os.posix_fallocate(here, 0, 5 * PAGE)
    assert page(4) == b"\0"
    os.copy_file_range(here, here, PAGE, 0, 5 * PAGE)
    assert page(5) == b"x"
    os.write(os.open(A, os.O_WRONLY | os.O_APPEND), b"e")
    assert page(6) == b"e"
    assert os.stat(B).st_size == 6 * PAGE + 1


def rewritten_files():
    here = os.open(A, CREATE)

    def rewrite():
        for turn in range(ROUNDS):
            os.ftruncate(here, 0)
            os.pwrite(here, b"x" * (100, 700000, 5000, 70000, 3000)[turn % 5], 0)
            os.fsync(here)

    writer, reads, wrong = pool.submit(rewrite), 0, []
    while not writer.done():
        there = os.open(B, os.O_RDONLY)
        for _ in range(3):
            read = os.pread(there, 1 << 20, 0)
            reads += 1
            if 0 in read:
                wrong.append((len(read), read.index(0), read.count(0)))
        os.close(there)
    writer.result()
    assert not wrong, f"{len(wrong)} of {reads} reads had zeros (length, first, count): {wrong[:12]}"


def listings_beside_lookups():
    # The kernel stops in the middle of a listing's reply while another program looks up one of its names.
    names, stalls = 120, 0
    os.mkdir(A)
    for nr in range(names):
        os.close(os.open(f"{A}/{nr}", CREATE))
    listers = [subprocess.Popen(["sh", "-c", f'while :; do ls {option} "$0"; done', B], stdout=subprocess.DEVNULL,
                                stderr=subprocess.DEVNULL, start_new_session=True) for option in ("-l", "-f")]
    try:
        for turn in range(1, 2 * ROUNDS):
            name, began = turn * 37 % names, time.monotonic()
            if turn % 3:
                os.truncate(f"{A}/{name}", turn)
            else:
                with open(f"{A}/new", "w") as new:
                    new.write("x" * turn)
                os.rename(f"{A}/new", f"{A}/{name}")
            stalls += time.monotonic() - began > 1
            assert os.stat(f"{B}/{name}").st_size == turn, turn
    finally:
        for lister in listers:
            os.killpg(lister.pid, signal.SIGKILL)
            lister.wait()
    assert stalls <= ROUNDS // 50, f"{stalls} changes have waited for a second"


globals()[sys.argv[1]]()
