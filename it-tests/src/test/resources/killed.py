"""For SilentServerTest: killed.py MOUNT PID. Programs are killed while they wait for the node PID, which is stopped."""
import fcntl, os, signal, sys, time

os.chdir(sys.argv[1])
node = int(sys.argv[2])


def until(what, test):
    end = time.monotonic() + 40
    while not test():
        assert time.monotonic() < end, what
        time.sleep(0.05)


def prepare(name, call):
    """A stopped child that has a file open. The kernel reports only a call's first signal, so the child survives one."""
    pid = os.fork()
    if pid == 0:
        signal.signal(signal.SIGUSR1, lambda *_: None)
        fd = os.open(name, os.O_RDWR | os.O_CREAT)
        os.kill(os.getpid(), signal.SIGSTOP)
        while True:
            call(fd)
    os.waitpid(pid, os.WUNTRACED)
    return name, pid


def waits(pid):
    before = open(f"/proc/{pid}/status").read().split("voluntary")[1:]
    time.sleep(0.3)
    return before == open(f"/proc/{pid}/status").read().split("voluntary")[1:]


calls = {
    "fsync": lambda fd: (os.fchmod(fd, 0o600), os.fsync(fd)),
    "flock": lambda fd: fcntl.flock(fd, fcntl.LOCK_EX),
    **{f"write{n}": lambda fd: os.write(fd, bytes(65536)) for n in range(4)},
    "df": lambda _: (os.statvfs("."), time.sleep(0.01)),
    "mkdir": lambda _: os.mkdir("late"),
}
children = [prepare(*one) for one in calls.items()]
try:
    kept = os.open("kept", os.O_WRONLY | os.O_CREAT)
    os.write(kept, b"not yet durable")
    os.kill(node, signal.SIGSTOP)
    for name, pid in children:
        if name == "mkdir":
            time.sleep(5)  # The lease ends.
        os.kill(pid, signal.SIGCONT)
        if name != "df":
            until(name + " waits", lambda: waits(pid))
        if name != "flock":
            os.kill(pid, signal.SIGUSR1)
finally:
    for name, pid in children:
        os.kill(pid, signal.SIGTERM if name == "flock" else signal.SIGKILL)
try:
    for name, pid in children:
        until(name + " ends", lambda: os.waitpid(pid, os.WNOHANG)[0])
finally:
    os.kill(node, signal.SIGCONT)
os.fsync(kept)
fcntl.flock(os.open("flock", os.O_RDWR), fcntl.LOCK_EX)
assert not os.path.exists("late")
