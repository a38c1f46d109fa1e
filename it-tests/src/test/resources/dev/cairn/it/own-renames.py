"""own-renames.py HERE THERE COUNT KIND...: renames working directories while threads poll their old paths.

THERE is the same directory on another mount. Prints for each kind how many renames have cost the working directory or a mount below it.
"""
import ctypes, os, sys, threading, time

here, there, count, *kinds = sys.argv[1:]
libc = ctypes.CDLL(None)
CLONE_NEWNS, MS_REC_PRIVATE, AT_FDCWD, RENAME_EXCHANGE = 0x20000, 0x44000, -100, 2
assert libc.unshare(CLONE_NEWNS) == 0 and libc.mount(None, b"/", None, MS_REC_PRIVATE, None) == 0


def poll(path, done):
    while not done.is_set():
        os.path.exists(path)


def survives(kind, nr):
    old = f"{here}/{kind}{nr}"
    new = f"{here}/done/{nr}" if kind == "across" else old + ".done"
    # After this revoke, names get no timeout.
    os.utime(there)
    os.makedirs(old + "/below")
    if kind == "exchange":
        os.mkdir(new)
    os.chdir(old)
    assert libc.mount(b"none", b"below", b"tmpfs", 0, None) == 0
    done = threading.Event()
    pollers = [threading.Thread(target=poll, args=[old, done], daemon=True) for _ in range(2)]
    for poller in pollers:
        poller.start()
    time.sleep(0.005)
    assert libc.renameat2(AT_FDCWD, old.encode(), AT_FDCWD, new.encode(), RENAME_EXCHANGE if kind == "exchange" else 0) == 0
    assert not os.path.exists(old + "/below"), "the old name still leads to the directory"
    done.set()
    for poller in pollers:
        poller.join()
    return (os.readlink("/proc/self/cwd"), libc.umount(b"below")) == (new, 0)


os.mkdir(here + "/done")
for kind in kinds:
    print(kind, sum(not survives(kind, nr) for nr in range(int(count))))
