"""The life of volumes with 4+2: parity.py LAUNCHER SCRATCH SCENARIO LAUNCHER_OF_0.4 PORT

The caller limits the time, and ends the nodes and mounts below SCRATCH."""
import errno, glob, json, os, random, re, shutil, signal, subprocess, sys

sys.dont_write_bytecode = True
from scenarios import NEW, ask, cairn, fails, read, run, same, say, until

OLD, PORT = ['env', '-u', 'CAIRN_JAR', sys.argv[4]], sys.argv[5]
BLOCK = 4096
randbytes = random.Random(1).randbytes


def new_disk(name, size):
    run('truncate', '-s', size, name)
    return os.path.abspath(name)


def devices(paths):
    return [f'--device={path}' for path in paths]


def numbers(mount):
    return {device['path']: device['nr'] for device in ask('device', 'list', mount)['devices']}


def kill(state, mount):
    pid = json.loads(read(f'{state}/running.json'))['pid']
    os.kill(pid, signal.SIGKILL)
    run('umount', '-l', mount)
    until('the end of the node', lambda: len(glob.glob(f'/proc/{pid}/task/*')) <= 1)


def await_rest(mount, survives_devices):
    def rests():
        copies = ask('device', 'list', mount)
        return (copies['survives_devices'] == survives_devices and not copies.get('repair') and not copies.get('conversion')
                and all(device['state'] == 'in' for device in copies['devices']))
    until('all copies', rests, pause=1, seconds=400)


def forget_cached(top):
    for parent, _, names in os.walk(top):
        for path in (os.path.join(parent, name) for name in names):
            if not os.path.islink(path):
                with open(path) as file:
                    os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def compare(step, mount):
    for expected, found in ('now', f'{mount}/tree'), ('then', f'{mount}/.snapshots/then/tree'):
        forget_cached(found)
        run('diff', '-r', '--no-dereference', expected, found)
    say(f'{step}: the tree and its snapshot are equal to their originals')


def append(mount, name, record_bytes, count, syncs=False, preallocates=False):
    """Writes to the volume's tree and to the expected one."""
    with open(f'{mount}/tree/{name}', 'ab', buffering=0) as file, open(f'now/{name}', 'ab') as expected:
        if preallocates:
            run('fallocate', '--keep-size', '-l', record_bytes * count, file.name)
        for _ in range(count):
            record = randbytes(record_bytes)
            same(file.write(record), expected.write(record))
            if syncs:
                os.fsync(file.fileno())
        os.fsync(file.fileno())


def take_snapshot(launcher, mount):
    run(*launcher, 'snapshot', 'create', 'then', mount)
    run('cp', '-a', 'now', 'then')


def extents(path):
    return cairn('fiemap', path).splitlines()[1:]


def rot(name, index, offset):
    """Inverts a byte in a fragment of a file's first block, and returns a test of whether the byte is right again."""
    nr, start = map(int, re.search(rf'(\d+):(\d+)#{index}', extents(f'm/tree/{name}')[0]).groups())
    disk = os.open(next(path for path, other in numbers('m').items() if other == nr), os.O_RDWR | os.O_DSYNC)
    right = os.pread(disk, 1, start + offset)
    os.pwrite(disk, bytes([right[0] ^ 255]), start + offset)
    return lambda: os.pread(disk, 1, start + offset) == right


def appends_keep_off_committed_sectors():
    append('m', 'log', 1000, 40, syncs=True)
    sectors = [int(line.split()[2]) // 4 for line in extents('m/tree/log')]
    same(len(set(sectors)), len(sectors))
    for name, preallocates in ('stream', False), ('preallocated', True):
        append('m', name, 10240, 1000, preallocates=preallocates)
        assert len(extents(f'm/tree/{name}')) < 30, extents(f'm/tree/{name}')


def scrub_heals():
    """No checksum covers the rot behind the end of a file, and no reader meets that in parity."""
    healed = [rot('stream', 0, 7), rot('stream', 2, 9), rot('log', 5, 0), rot('short', 3, 500)]
    cairn('scrub', 'start', '--wait', 'm')
    until('the healing', lambda: all(test() for test in healed))
    recorded = ask('sum', 'm/tree/preallocated')
    same((recorded['sha256'], recorded['read']), (run('sha256sum', 'now/preallocated')[:64], False))
    assert 'last sound 2' in cairn('audit', 'm/tree/stream')


def space_is_exact():
    with open('m/filler', 'ab', buffering=0) as filler:
        os.posix_fallocate(filler.fileno(), 0, (os.statvfs('m').f_bavail - 1000) * BLOCK)
        fails(errno.ENOSPC, lambda: [filler.write(bytes(BLOCK)) for _ in range(100_000)])
    same(os.statvfs('m').f_bavail, 0)
    # Each of these appends moves the file's last block.
    append('m', 'short', 10, 20, syncs=True)
    os.unlink('m/filler')
    until('the free space', lambda: os.statvfs('m').f_bavail > 10_000)


def old_version_refuses(disks):
    for command in (['up', '--state', 'state', 'm'], ['recover', '--accept-loss', '--state', 'other', *disks],
                    ['up', '--state', 'blank', '--listen', f'127.0.0.1:{PORT}', *devices(disks), 'm']):
        ran = subprocess.run(OLD + command, capture_output=True, text=True, timeout=120)
        assert ran.returncode and re.search('newer Cairn|cannot be read', ran.stderr), ran
        say('version 0.4: ' + ran.stderr.strip())


def one_machine():
    disks = [new_disk(f'disk{nr}', '160M') for nr in range(6)]
    cairn('up', '--state', 'state', '--listen', f'127.0.0.1:{PORT}', '--data', '4+2', *devices(disks), 'm')
    run('mkdir', 'now', 'm/tree')
    append('m', 'short', 100, 1)
    appends_keep_off_committed_sectors()
    take_snapshot(NEW, 'm')
    append('m', 'log', 333, 20, syncs=True)
    scrub_heals()
    await_rest('m', 2)
    compare('healed', 'm')

    dead = [numbers('m')[path] for path in disks[:2]]
    append('m', 'log', 333, 3, syncs=True)
    kill('state', 'm')
    old_version_refuses(disks)
    run('rm', *disks[:2])
    cairn('up', '--rescue', '--state', 'state', 'm')
    compare('rescued without two disks', 'm')
    cairn('umount', 'm')
    cairn('up', '--state', 'state', 'm')
    append('m', 'stream', 10240, 100)
    space_is_exact()
    compare('written without two disks', 'm')
    for nr in dead:
        disks.append(new_disk(f'new{nr}', '160M'))
        cairn('device', 'replace', '--no-wait', nr, disks[-1], 'm')
    await_rest('m', 2)
    cairn('down', '--state', 'state')
    cairn('check', '--state', 'state')

    run('rm', '-r', 'state', *disks[2:4])
    cairn('recover', '--accept-loss', '--state', 'state', *disks[4:])
    cairn('up', '--state', 'state', 'm')
    compare('recovered from two old and two rebuilt disks', 'm')


def converted_cluster():
    disks = [[new_disk(f'disk{slot}{nr}', '1G') for nr in range(2)] for slot in range(3)]

    def start(launcher, slot, inviter):
        join = [] if slot == inviter else ['--join', run(*launcher, 'invite', f'm{inviter}').strip()]
        run(*launcher, 'up', '--state', f'state{slot}', '--listen', f'127.0.37.{slot + 1}:{PORT}', *devices(disks[slot]), *join, f'm{slot}')

    for slot in range(3):
        start(OLD, slot, 0)
    run('cp', '-a', '/usr/include/linux', 'now')
    run('cp', '-a', 'now', 'm0/tree')
    append('m0', 'large', 1_000_001, 20)
    take_snapshot(OLD, 'm0')
    run('rm', '-r', 'now/netfilter', 'm1/tree/netfilter')
    append('m1', 'large', 777, 10)
    await_rest('m0', 1)
    say(run('df', '-m', 'm0'))
    for slot in range(3):
        if slot == 2:
            say('beside version 0.4: ' + cairn('copies', '--data', '4+2', 'm0', code=1))
        cairn('down', '--state', f'state{slot}')
        cairn('up', '--state', f'state{slot}', f'm{slot}')
        await_rest('m0', 1)
    compare('upgraded', 'm2')

    cairn('copies', '--data', '4+2', 'm0')
    until('the conversion', lambda: append('m1', 'log', 777, 3, syncs=True) or not ask('device', 'list', 'm0').get('conversion'),
          pause=1, seconds=400)
    await_rest('m0', 2)
    say(run('df', '-m', 'm0') + cairn('copies', 'm0'))
    compare('converted', 'm2')

    dead = {slot: numbers('m0')[disks[slot][0]] for slot in (0, 1)}
    for slot in dead:
        kill(f'state{slot}', f'm{slot}')
        os.unlink(disks[slot][0])
        cairn('up', '--state', f'state{slot}', f'm{slot}')
    compare('without two disks', 'm2')
    for slot, nr in dead.items():
        disks[slot][0] = new_disk(f'new{slot}', '1G')
        cairn('device', 'replace', '--no-wait', nr, disks[slot][0], f'm{slot}')
    await_rest('m0', 2)
    compare('rebuilt', 'm2')

    kill('state2', 'm2')
    run('rm', '-r', 'state2', *disks[2])
    append('m0', 'large', 777, 10)
    compare('without a machine', 'm1')

    for slot in 0, 1:
        cairn('down', '--lazy', '--state', f'state{slot}')
        shutil.rmtree(f'state{slot}')
    refusals = [cairn('recover', '--state', f'state{slot}', *disks[slot], code=1) for slot in (0, 1)]
    latest = max(0, 1, key=lambda slot: int(re.search(r'up to event (\d+)', refusals[slot])[1]))
    cairn('recover', '--accept-loss', '--state', f'state{latest}', *disks[latest])
    for slot in latest, 1 - latest:
        start(NEW, slot, latest)
    compare('without any state directory', 'm0')
    cairn('check', 'm0')


globals()[sys.argv[3]]()
