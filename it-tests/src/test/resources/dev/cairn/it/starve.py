"""Starves nodes of CPU under writers, and then requires that all mounts work within a minute and have every fsynced file.

    starve.py SEED SECONDS PID:MOUNT...

Signals stop and continue each node, so the rest of the machine is not loaded.
"""
import errno
import itertools
import os
import random
import signal
import sys
import threading
import time

RECOVERY_SECONDS_MAX = 60
# A mount works when it has fsynced so many files in a row, and none of them was slow.
STEADY_FILES, STEADY_SECONDS_EACH = 10, 5

seed, seconds = sys.argv[1], int(sys.argv[2])
nodes = {int(pid): mount for pid, mount in (node.split(':', 1) for node in sys.argv[3:])}
end = time.monotonic() + seconds
fsynced, recovered = [], {}


def contents(name):
    return random.Random(name).randbytes(20_000)


def starve(nr, pid):
    lot = random.Random(f'{seed} {nr}')
    while time.monotonic() < end:
        phase_end = min(end, time.monotonic() + lot.uniform(5, 25))
        pause_seconds_max, share = lot.choice([(0.4, 0.03), (0.4, 0.1), (2, 0.03), (2, 0.2), (8, 0.3)])
        while (left := phase_end - time.monotonic()) > 0:
            pause = min(left, lot.uniform(0, pause_seconds_max))
            os.kill(pid, signal.SIGSTOP)
            time.sleep(pause)
            os.kill(pid, signal.SIGCONT)
            time.sleep(pause * share)


def write(nr, mount):
    steady = []
    for name in (f'{seed}-{nr}-{i}' for i in itertools.count()):
        began = time.monotonic()
        try:
            with open(f'{mount}/{name}', 'wb', buffering=0) as file:
                file.write(contents(name))
                os.fsync(file.fileno())
            fsynced.append(name)
            now = time.monotonic()
            steady = steady + [now] if now > end and now - began < STEADY_SECONDS_EACH else []
        except OSError as failure:
            # A mount that was given up reports what it has lost.
            if failure.errno not in (errno.EIO, errno.ESTALE):
                raise
            steady = []
        if len(steady) == STEADY_FILES:
            recovered[mount] = round(steady[0] - end, 1)
            return
        time.sleep(0.3)


assert all(map(os.path.ismount, nodes.values()))
threads = [threading.Thread(target=job, args=(nr, what), daemon=True)
           for nr, (pid, mount) in enumerate(nodes.items()) for job, what in ((starve, pid), (write, mount))]
for thread in threads:
    thread.start()
for thread in threads:
    thread.join(end + RECOVERY_SECONDS_MAX + STEADY_FILES * STEADY_SECONDS_EACH - time.monotonic())
print(f'{len(fsynced)} files are fsynced; seconds until each mount worked: {recovered}', flush=True)
assert len(recovered) == len(nodes) and max(recovered.values()) <= RECOVERY_SECONDS_MAX
for mount, name in itertools.product(nodes.values(), fsynced):
    with open(f'{mount}/{name}', 'rb') as file:
        assert file.read() == contents(name), f'{mount}/{name} has other bytes'
