"""restart.py REPOSITORY CAIRN DIR PORT: programs live through the restarts of a served node and of the server's. See RestartTest."""
import contextlib
import fcntl
import mmap
import multiprocessing
import os
import subprocess
import sys
import time
from pathlib import Path

repository, commands, work, port = Path(sys.argv[1]), sys.argv[2], Path(sys.argv[3]), sys.argv[4]
installed, gate, in_gap = work / 'installed', work / 'gate', work / 'in-gap'
a, b, bound = work / 'a', work / 'b', work / 'bound'
PAGE, PATIENCE_SECONDS = mmap.PAGESIZE, 180
os.environ['CAIRN_JAR'] = str(repository / 'node/target/cairn-node.jar')


def run(*words, check=True):
    ran = subprocess.run(list(map(str, words)), capture_output=True, text=True, timeout=PATIENCE_SECONDS)
    assert not check or ran.returncode == 0, ran
    return ran


def until(condition):
    end = time.monotonic() + PATIENCE_SECONDS
    while not condition():
        assert time.monotonic() < end, 'not in time'
        time.sleep(.05)


def install(first_line):
    installed.write_text('#!/bin/sh\n' + first_line + '\n' + (repository / 'cairn').read_text())
    installed.chmod(0o755)


def start(function):
    child = multiprocessing.get_context('fork').Process(target=function, daemon=True)
    child.start()
    return child


def finish(*children):
    for child in children:
        child.join(PATIENCE_SECONDS)
        assert child.exitcode == 0, child


def same(found, expected):
    assert found == expected, (found, expected)


def is_locked(path, lock):
    with open(path, 'r+') as file:
        try:
            lock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
            return False
        except BlockingIOError:
            return True


def fail_after_the_pause(mount):
    install('cd "$3"; rm restart.state; mkdir restart.state; echo this version can take over; exit')
    refused = run(commands, 'restart', mount, check=False)
    assert refused.returncode == 1 and 'not restarted' in refused.stderr and 'restart.state' in refused.stderr, refused
    os.rmdir(f'{mount}.state/restart.state')


def restart(mount, other, other_runs_in_gap):
    here, there = mount / mount.name, other / mount.name
    (here / 'many').mkdir(parents=True)
    for name in 'mapped', 'flocked', 'ranges', 'unlinked', 'removed', 'offline', 'grows':
        (here / name).write_bytes(b'o' * 2 * PAGE)
    names = {f'{nr:0200}' for nr in range(400)}
    for name in names:
        (here / 'many' / name).touch()
    run('mount', '--bind', here, bound)
    version = run(commands, 'stat', '-s', 'data_version', here / 'offline').stdout.strip()
    run(commands, 'release', '-V', version, here / 'offline')

    def read_mapped():
        with open(here / 'offline') as file:
            same(mmap.mmap(file.fileno(), 0, mmap.MAP_PRIVATE, mmap.PROT_READ)[PAGE], ord('o'))

    waiters = [start(lambda: same((here / 'offline').read_bytes(), b'o' * 2 * PAGE)), start(read_mapped)]
    until(lambda: all(str(child.pid) in run(commands, 'data-waiting', '--json', mount).stdout for child in waiters))
    # Its lock leaves the mount while the readers wait.
    (there / 'offline').chmod(0o600)

    go, stop, count = multiprocessing.Event(), multiprocessing.Event(), multiprocessing.Value('i', 0)

    def change():
        with open(here / 'log', 'ab', buffering=0) as log:
            while not stop.wait(.01):
                (here / 'once').mkdir()
                log.write(b'%d\n' % count.value)
                (here / 'once').rmdir()
                count.value += 1

    def meanwhile():
        until(in_gap.exists)
        try:
            if other_runs_in_gap:
                until(lambda: 'grace-period' in run(commands, 'status', '--state', f'{other}.state', check=False).stdout)
                change_there()
        finally:
            gate.unlink()

    def change_there():
        with open(there / 'mapped', 'r+b', buffering=0) as file:
            same(file.read(5), b'dirty')
            times = os.stat(file.fileno())
            os.pwrite(file.fileno(), b'newer', PAGE)
            os.utime(file.fileno(), ns=(times.st_atime_ns, times.st_mtime_ns))
        (there / 'removed').unlink()
        (there / 'created').touch()
        os.truncate(there / 'grows', 3 * PAGE)

    def try_in_gap():
        until(in_gap.exists)
        assert is_locked(there / 'flocked', fcntl.flock)

    def order():
        go.wait()
        assert 'stayed mounted' in run(commands, 'restart', mount).stdout

    # These start first: a child that closes an inherited descriptor writes the dirty page back, or waits for the paused mount.
    gate.touch()
    changer, helpers = start(change), [start(order), start(meanwhile), start(try_in_gap)]
    with contextlib.ExitStack() as stack:
        files = {name: stack.enter_context(open(here / name, 'r+b', buffering=0))
                 for name in ('mapped', 'flocked', 'ranges', 'unlinked', 'removed', 'grows')}
        fcntl.flock(files['flocked'], fcntl.LOCK_EX)
        fcntl.lockf(files['ranges'], fcntl.LOCK_EX, 10, 5)
        lockers = [start(lambda: fcntl.lockf(os.open(side / 'ranges', os.O_RDWR), fcntl.LOCK_EX)) for side in (here, there)]
        (here / 'unlinked').unlink()
        listing = os.scandir(here / 'many')
        listed = [next(listing).name]
        directory = os.open(here, os.O_PATH)
        fail_after_the_pause(mount)
        install(f'if [ "$2" = --resume ]; then touch "{in_gap}"; while [ -e "{gate}" ]; do sleep 0.1; done; fi')
        mapping = stack.enter_context(mmap.mmap(files['mapped'].fileno(), 0))
        mapping[:5] = b'dirty'
        same(mapping[PAGE:PAGE + 5], b'ooooo')
        assert not (here / 'created').exists()
        until(lambda: count.value > 0)

        go.set()
        finish(*helpers)
        in_gap.unlink()
        if not other_runs_in_gap:
            change_there()

        same(mapping[:5] + mapping[PAGE:PAGE + 5], b'dirtynewer')
        same(os.stat('grows', dir_fd=directory).st_size, 3 * PAGE)
        os.close(directory)
        assert (bound / 'created').exists() and not (here / 'removed').exists()
        same(sorted(listed + [entry.name for entry in listing]), sorted(names))
        assert is_locked(there / 'flocked', fcntl.flock) and is_locked(there / 'ranges', fcntl.lockf)
        assert all(child.is_alive() for child in lockers + waiters)
        (work / 'archive').write_bytes(b'o' * 2 * PAGE)
        run(commands, 'stage', '-V', version, work / 'archive', here / 'offline')
        finish(*waiters)
        for name in 'unlinked', 'removed':
            same(files[name].read(), b'o' * 2 * PAGE)
    finish(*lockers)
    until(lambda: not is_locked(there / 'flocked', fcntl.flock))
    stop.set()
    finish(changer)
    same((there / 'log').read_text().split(), [str(nr) for nr in range(count.value)])
    run('umount', '-i', '-l', bound)


for made in a, b, bound:
    made.mkdir()
run('truncate', '-s', '512M', work / 'meta', work / 'data')
run(commands, 'mkfs', '-Q', f'0,127.0.0.1,{port}', work / 'meta', work / 'data')
install('')
nodes = []
try:
    for mount, volume in ((a, f'slot = 0, volume {{ meta = "{work}/meta", data = "{work}/data" }}'),
                          (b, f'volume {{ hosts = ["127.0.0.1:{port}"], secret = "{a}.state/secret" }}')):
        config = mount.with_suffix('.conf')
        config.write_text(f'cairn {{ state = "{mount}.state", {volume}, mounts = [{{ dir = "{mount}" }}] }}')
        nodes.append(subprocess.Popen([installed, 'node', config]))
        until(lambda: os.path.ismount(mount))
        until(lambda: run(commands, 'status', '--state', f'{mount}.state', check=False).returncode == 0)

    install('echo "cairn: there is no Java"; exit 1')
    refused = run(commands, 'restart', '--config', a.with_suffix('.conf'), check=False)
    assert refused.returncode == 1 and 'cannot take over (there is no Java)' in refused.stderr, refused

    restart(b, a, other_runs_in_gap=True)
    restart(a, b, other_runs_in_gap=False)
    assert all(node.poll() is None for node in nodes)
    run(commands, 'check', a)
finally:
    for node in nodes:
        node.kill()
    for mount in bound, b, a:
        run('umount', '-c', '-i', '-f', '-l', mount, check=False)
