"""The programs of FailoverTest: failover.py PROGRAM DIRECTORY SEED. Each prints what it has done, and ends with its standard input."""
import itertools, os, random, select, struct, subprocess, sys, time

program, where, seed = sys.argv[1], sys.argv[2] + "/", int(sys.argv[3])
random.seed(seed)


def sync(name, data, flags):
    fd = os.open(where + name, os.O_WRONLY | flags)
    try:
        while data:
            data = data[os.write(fd, data):]
        os.fsync(fd)
    finally:
        os.close(fd)


def files(number, begin):
    sync(f"{number}.new", b"%d " % number * (number % 500 + 1), os.O_CREAT | os.O_EXCL)
    os.rename(f"{where}{number}.new", f"{where}{number}")
    sync("list", b"%d\n" % number, os.O_CREAT | os.O_APPEND)
    print(number, begin, time.monotonic_ns(), flush=True)


def rows(number, _):
    insert = f"create table if not exists acknowledged (n integer primary key); insert into acknowledged values ({number})"
    if subprocess.call(["sqlite3", where + "rows", insert], stdin=subprocess.DEVNULL) == 0:
        print(number, flush=True)


def ballast(number, _):
    """Small commits travel in the journal, and fill it."""
    sync("ballast", b"", os.O_CREAT)
    os.setxattr(where + "ballast", "user.x", random.randbytes(24000))


def read(name):
    begin = time.monotonic_ns()
    with open(where + name, "rb") as file:
        data = file.read()
    print(name, begin, time.monotonic_ns(), 0, *struct.unpack(f">{len(data) // 8}q", data), flush=True)


def history(number, begin):
    name = random.choice(["register", "log"])
    if random.random() < 0.5:
        return read(name)
    value, end = seed * 1_000_000 + number, 2**63 - 1
    try:
        sync(name, struct.pack(">q", value), os.O_APPEND if name == "log" else 0)
        end = time.monotonic_ns()
    finally:
        print(name, begin, end, value, flush=True)


# The pauses leave some CPU to a node that starts again.
step, pause = {"files": (files, 0.25), "rows": (rows, 0.5), "ballast": (ballast, 0.005), "history": (history, 0.02)}[program]
for count in itertools.count(1):
    if select.select([sys.stdin], [], [], pause)[0]:
        break
    try:
        step(count, time.monotonic_ns())
    except OSError:
        pass  # The machine is dead, or was declared dead: this step is not acknowledged.
if program == "history":
    read("register")
    read("log")
