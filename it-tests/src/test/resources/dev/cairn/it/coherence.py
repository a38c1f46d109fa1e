"""Programs that use two mounts of one volume: coherence.py CASE[,CASE...] A B [ROUNDS]. A case fails with a traceback or a signal."""
import ctypes
import errno
import fcntl
import mmap
import os
import shutil
import signal
import struct
import subprocess
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor

ROUNDS = int(sys.argv[4]) if len(sys.argv) > 4 else 100
PAGE = mmap.PAGESIZE
CREATE = os.O_CREAT | os.O_RDWR
STATX_BTIME = 0x800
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
        shell = subprocess.Popen("read go; " + copy, shell=True, stdin=subprocess.PIPE, cwd=os.path.dirname(A))
        with open(A, "w+b") as file:
            file.truncate(1 << 20)
            with mmap.mmap(file.fileno(), 0) as mapped:
                for at in (500000, 500000 + PAGE, 900000):
                    mapped[at:at + 5] = b"hello"
                shell.communicate(b"\n")
                with open(os.path.dirname(A) + "/copy", "rb") as result:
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
    # Portable builds of Python lack os.copy_file_range.
    source, target = (ctypes.byref(ctypes.c_int64(offset)) for offset in (0, 5 * PAGE))
    assert libc.copy_file_range(here, source, here, target, ctypes.c_size_t(PAGE), 0) == PAGE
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


def own_renames():
    lost = subprocess.check_output([sys.executable, os.path.dirname(__file__) + "/own-renames.py", os.path.dirname(A), os.path.dirname(B),
                                    str(ROUNDS), "within", "across"], text=True)
    assert lost == "within 0\nacross 0\n", lost


def unchanged_names():
    os.makedirs(A + "/work")
    os.mkdir(A + "/point")
    os.chdir(A + "/work")
    assert libc.mount(b"scratch", (A + "/point").encode(), b"tmpfs", 0, None) == 0
    try:
        put(A + "/point/file", b"kept")
        with open(A + "/open", "w") as held:
            for turn in range(10):
                put(B + "/neighbour", b"")
                os.unlink(A + "/neighbour")
                assert os.path.exists(A + "/open") and os.path.exists(A + "/point/file"), turn
                assert os.readlink(f"/proc/self/fd/{held.fileno()}") == A + "/open", turn
                assert os.getcwd() == A + "/work", turn
    finally:
        os.chdir("/")
        libc.umount((A + "/point").encode())


def replace_and_compare(here, there):
    os.rename(there + "/name", there + "/old")
    put(there + "/name", b"new")
    assert os.lstat(here + "/name").st_ino == os.lstat(there + "/name").st_ino, here


def cached_names():
    # Each way in which a kernel gets a name has a directory of its own: after one change, a directory's names are not cached.
    ways = {
        "create": lambda here, there: put(here + "/name", b""),
        "mkdir": lambda here, there: os.mkdir(here + "/name"),
        "mknod": lambda here, there: os.mkfifo(here + "/name"),
        "symlink": lambda here, there: os.symlink("x", here + "/name"),
        "link": lambda here, there: (put(here + "/x", b""), os.link(here + "/x", here + "/name")),
        "rename": lambda here, there: (os.makedirs(here + "/x/y"), os.rename(here + "/x/y", here + "/name")),
        "lookup": lambda here, there: (put(there + "/name", b""), os.stat(here + "/name")),
        "listing": lambda here, there: (put(there + "/name", b""), os.listdir(here)),
    }
    for way, learn in ways.items():
        os.mkdir((B if way in ("lookup", "listing") else A) + way)
        learn(A + way, B + way)
        replace_and_compare(A + way, B + way)


def names_in_busy_directories():
    # A create holds the kernel's lock of its directory, for which the notice about a changed name waits.
    def create(directory):
        while not enough.is_set():
            os.mknod(f"{directory}/{time.monotonic_ns()}")

    for turn in range(ROUNDS // 12):
        here, there, enough = f"{A}{turn}", f"{B}{turn}", threading.Event()
        os.mkdir(here)
        put(here + "/name", b"")
        creator = pool.submit(create, here)
        try:
            replace_and_compare(here, there)
        finally:
            enough.set()
        creator.result()


def failure(call, *arguments):
    try:
        call(*arguments)
    except OSError as error:
        return errno.errorcode[error.errno]


def inodes():
    for mount in sys.argv[2:4]:
        fd = os.open(mount, os.O_RDONLY)
        os.fsync(fd)
        os.close(fd)
    space = os.statvfs(sys.argv[2])
    return space.f_files - space.f_ffree


def await_inodes(count):
    end = time.monotonic() + 90
    while inodes() != count:
        assert time.monotonic() < end, f"the volume has {inodes()} inodes instead of {count}"
        time.sleep(0.05)


def put(path, contents):
    with open(path, "wb") as file:
        file.write(contents)


def emptied_volume():
    def allocate(name, size):
        with open(name, "wb") as file:
            os.posix_fallocate(file.fileno(), 0, size)

    before, files = inodes(), 0
    os.makedirs(A + "/directory")
    os.symlink("0", A + "/link")
    while not failure(allocate, f"{A}/{files}", 16 << 20):
        files += 1
    assert files > 4 and failure(allocate, A + "/more", 32 << 20) == "ENOSPC"
    for name in os.listdir(B):
        os.lstat(f"{B}/{name}")
    shutil.rmtree(A)
    await_inodes(before)
    allocate(A, (files - 1) * 16 << 20)
    os.unlink(A)
    await_inodes(before)


def stale_names():
    # The kernel that removes the last name still has an earlier one.
    before = inodes()
    for name in "moved", "linked":
        put(A + name, b"x")
    os.rename(B + "moved", B + "1")
    os.link(B + "linked", B + "2")
    os.unlink(B + "linked")
    os.unlink(A + "1")
    os.unlink(A + "2")
    await_inodes(before)


def deleted_while_used():
    libc.mmap.restype = ctypes.c_void_p
    before, names = inodes(), ("read", "written", "mapped", "path", "seen")
    os.mkdir(A)
    for name in names:
        put(A + name, b"x" * PAGE)
    read, written, mapped, path = map(os.open, [B + name for name in names], (os.O_RDONLY, os.O_WRONLY, os.O_RDONLY, os.O_PATH))
    directory = os.open(B, os.O_RDONLY)
    start = libc.mmap(None, ctypes.c_size_t(PAGE), mmap.PROT_READ, mmap.MAP_SHARED, mapped, ctypes.c_long(0))
    os.close(mapped)
    os.stat(B + "seen")
    os.rmdir(A)
    for name in names:
        os.unlink(A + name)
    # Before Linux 6.18 O_PATH does not keep the file. It is then gone as a whole, and never seen empty.
    while inodes() > before + 5:
        time.sleep(0.05)
    try:
        with open(f"/proc/self/fd/{path}", "rb") as file:
            assert file.read() == b"x" * PAGE
    except OSError as error:
        assert error.errno == errno.ESTALE
    os.close(path)
    await_inodes(before + 4)
    assert os.read(read, PAGE) == ctypes.string_at(start, PAGE) == b"x" * PAGE
    assert os.write(written, b"y") == 1 and os.fstat(written).st_size == PAGE
    assert os.fstat(directory).st_nlink == 0
    for fd in read, written, directory:
        os.close(fd)
    libc.munmap(ctypes.c_void_p(start), ctypes.c_size_t(PAGE))
    await_inodes(before)


def replaced_files():
    def replace(times):
        for _ in range(times):
            put(A + "new", b"whole")
            os.rename(A + "new", A)

    before = inodes()
    replace(1)
    writer = pool.submit(replace, ROUNDS)
    while not writer.done():
        with open(B, "rb") as file:
            assert file.read() == b"whole" and os.stat(B).st_size == 5
    writer.result()
    await_inodes(before + 1)


def direct_writes_beside_mappings():
    for flags in os.O_WRONLY | os.O_DIRECT, os.O_RDWR | os.O_DIRECT, os.O_WRONLY | os.O_APPEND, os.O_RDWR | os.O_APPEND:
        put(A, b"......")
        fd = os.open(A, flags)
        with open(A, "r+b") as file, mmap.mmap(file.fileno(), 0) as mapped:
            mapped[:4] = b"mmmm"
            os.write(fd, b"ww")
            mapped.flush()
        os.close(fd)
        for path in A, B:
            with open(path, "rb") as file:
                found = file.read()
                assert found == (b"mmmm..ww" if flags & os.O_APPEND else b"wwmm.."), (oct(flags), found)


def appends_read_back():
    fds, log = [os.open(path, CREATE | os.O_APPEND) for path in (A, B)], b""
    for turn in range(ROUNDS // 2):
        for fd in fds:
            record = bytes([turn % 200 + fd]) * (100, PAGE, 3 * PAGE - 200)[turn % 3]
            os.write(fd, record)
            log += record
            found = os.pread(fd, len(log) + 1, 0)
            assert found == log, (turn, len(found), len(log))


def kernel_features():
    put(A, b"x")
    answer = ctypes.create_string_buffer(256)
    assert libc.statx(-100, A.encode(), 0, STATX_BTIME, answer) == 0
    print("time of birth:", struct.unpack_from("I", answer)[0] & STATX_BTIME != 0)
    print("O_TMPFILE fails with:", failure(os.open, sys.argv[2], os.O_TMPFILE | os.O_RDWR))
    print("mapping with O_DIRECT fails with:", failure(mmap.mmap, os.open(A, os.O_RDWR | os.O_DIRECT), 0))


for case in sys.argv[1].split(","):
    A, B = f"{sys.argv[2]}/{case}/f", f"{sys.argv[3]}/{case}/f"
    os.mkdir(os.path.dirname(A))
    globals()[case]()
    signal.alarm(0)
    print(case, "has passed", flush=True)
