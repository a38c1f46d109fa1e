"""What operators do with the volumes and nodes of earlier releases: scenarios.py LAUNCHER SCRATCH SCENARIO [ARGUMENT...]

The caller limits the time, and ends the nodes and mounts below SCRATCH."""
import concurrent.futures, contextlib, errno, fcntl, glob, gzip, json, os, re, shutil, signal, stat, subprocess, sys, threading, time

HERE = os.path.dirname(os.path.abspath(__file__))
NEW = [sys.argv[1]]
BEGAN = time.monotonic()
os.chdir(sys.argv[2])


def say(text):
    print(f'{time.monotonic() - BEGAN:4.0f} s: {text}', flush=True)


def run(*command, code=0):
    ran = subprocess.run([str(word) for word in command], capture_output=True, text=True, errors='replace', timeout=180)
    assert ran.returncode == code, f'{command} ended with {ran.returncode}: {ran.stdout} {ran.stderr}'
    return ran.stderr if code else ran.stdout


def cairn(*arguments, code=0):
    return run(*NEW, *arguments, code=code)


def ask(*arguments):
    return json.loads(cairn(*arguments, '--json'))


def same(found, expected):
    assert found == expected, f'found {str(found)[:2000]}, expected {str(expected)[:2000]}'


def refused(words, *arguments):
    said = cairn(*arguments, code=1)
    assert words in said, said


def until(what, condition, pause=0.1, seconds=120):
    end = time.monotonic() + seconds
    while not condition():
        assert time.monotonic() < end, 'waited in vain for ' + what
        time.sleep(pause)


def read(path):
    with open(path) as file:
        return file.read()


def write(path, text):
    with open(path, 'w') as file:
        file.write(text)
        file.flush()
        os.fsync(file.fileno())


def unpack(name, into='state'):
    os.makedirs(into, exist_ok=True)
    run('tar', '-xf', f'{HERE}/{name}.tar.zst', '--no-same-owner', '--strip-components=1', '-C', into)


def compare(name, mount):
    found = [json.loads(line) for line in run(sys.executable, f'{HERE}/manifest.py', mount, 'away', 'rotten').splitlines()]
    with gzip.open(f'{HERE}/{name}.manifest.gz') as manifest:
        expected = [json.loads(line) for line in manifest]
    # A file was unlinked in the root after the manifest was made.
    del found[0]['mtime'], expected[0]['mtime']
    same(len(found), len(expected))
    for one, other in zip(found, expected):
        same(one, other)
    print(f'{name}: {len(found)} names are as the manifest says')


def inodes(top):
    paths = [top] + [os.path.join(parent, name) for parent, dirs, files in os.walk(top) for name in dirs + files]
    return {found.st_ino: found for found in map(os.lstat, paths)}


def consistent(mount):
    """Usage and indexes agree with a walk of the tree, and check finds nothing."""
    until('the orphans to go', lambda: ask('check', mount)['checked']['orphans'] == 0)
    everything = inodes(mount)
    sizes = {ino: found.st_size for ino, found in everything.items() if stat.S_ISREG(found.st_mode)}
    usage = ask('usage', mount)['trees'][0]
    same((usage['files'], usage['bytes']), (len(everything), sum(sizes.values())))
    for index, expected in ('meta_seq', everything), ('data_seq', sizes):
        rows = cairn('walk-inodes', '--json', index, 0, -1, mount).splitlines()
        same(sorted(int(json.loads(row)['ino']) for row in rows), sorted(expected))


def fails(code, call, *arguments):
    try:
        call(*arguments)
    except OSError as failure:
        same(failure.errno, code)
    else:
        raise AssertionError(f'{call.__name__}{arguments} did not fail')


def snapshots_and_checksums():
    """What make-volume.sh adds from format 3 on."""
    first = 'first ' * 2000
    same(sorted(os.listdir('m/.snapshots')), ['first', 'second'])
    same((read('m/.snapshots/first/past/changed'), read('m/.snapshots/first/past/deleted')), (first, 'deleted\n'))
    same(os.listdir('m/.snapshots/second/past'), ['changed'])
    refused('retained', 'snapshot', 'delete', 'first', 'm')
    cairn('snapshot', 'delete', '--force', 'first', 'm')
    same(read('m/.snapshots/second/past/changed'), first[:6000] + 'later' + first[6005:])

    same(ask('sum', 'm/large')['read'], False)
    cairn('sum', '--check', 'm/large')
    fails(errno.EDQUOT, os.setxattr, 'm/owned', 'cairn.totl.more.1.2.3', b'9')

    # Only a checksum that the old version stored can tell that this block has changed.
    with open('state/data.img', 'r+b') as device:
        device.seek(int(ask('fiemap', 'm/checksummed')['physical']) * 4096)
        device.write(b'A')
    fails(errno.EIO, os.read, direct := os.open('m/checksummed', os.O_RDONLY | os.O_DIRECT), 4096)
    os.close(direct)
    os.unlink('m/checksummed')


def old_tier(endpoint):
    """The caller has unpacked what make-tier.sh wrote, and put its objects into the bucket."""
    def same_files(top):
        run('diff', '-r', '--no-dereference', 'files', top + '/files')
        same(os.getxattr(top + '/files/large', 'user.colour'), b'blue')
        same(os.stat(top + '/files/link').st_nlink, 2)

    @contextlib.contextmanager
    def agent(mount):
        with subprocess.Popen([*NEW, 'tier', 'run', 'cold', mount], stdout=subprocess.DEVNULL) as process:
            try:
                yield
            finally:
                process.kill()

    cairn('tier', 'extract', '--endpoint', endpoint, '--to', 'out', 's3://archive/volume')
    same_files('out')
    cairn('up', '--state', 'state', 'm')
    with open('m/.cairn/tiers/cold/policy.conf', 'a') as policy:
        print(f'bucket.endpoint = "{endpoint}"\nrelease.after = never', file=policy)
    same(ask('stat', 'm/files/large')['online_blocks'], '0')
    with agent('m'):
        same_files('m')
        same(read('m/.snapshots/then/earlier'), read('earlier'))
        cairn('undelete', 'm/deleted')
        same(read('m/deleted'), read('deleted'))

    cairn('upgrade', 'm')
    found = ask('tier', 'verify', '--read', '100%', 'cold', 'm')
    # Eight files live, and the snapshot has two more. The plan may still count the record of the undeleted file, which goes by itself.
    same(found['read_files'], found['checked_files'])
    assert int(found['read_files']) >= 10, found
    same([int(found[key]) for key in ('damaged_files', 'catalogue_damaged_objects', 'catalogue_wrong_inodes')], [0, 0, 0])
    cairn('down', '--state', 'state')

    cairn('up', '--state', 'state2', '--meta-size', '256M', '--data-size', '256M', 'new')
    cairn('tier', 'add', '--endpoint', endpoint, 'cold', 's3://archive/volume', 'new')
    cairn('tier', 'restore', 'cold', 'new')
    with agent('new'):
        same_files('new')
        same(read('new/earlier'), 'later\n')


def opens(number):
    name = 'format-' + number
    unpack(name)
    cairn('up', '--state', 'state', 'm')
    compare(name, 'm')
    same(ask('upgrade', 'm'), dict(format=4, format_before=4 if number == '1' else int(number), metadata_twice=True))
    same(ask('copies', 'm')['metadata_copies'], 2)
    if number != '1':
        same(ask('stat', 'm/away')['offline_blocks'], '3000')
        same(ask('stat', 'm/kept')['retained_until'] > 7_000_000_000, True)
        same(json.loads(cairn('quota', 'list', '--json', 'm').splitlines()[0])['kind'], 'USER')
    if int(number) >= 3:
        snapshots_and_checksums()
    os.mkdir('m/tree/a/new')
    for directory in 'm', 'm/tree', 'm/tree/a/b', 'm/tree/a/new':
        write(directory + '/added', directory)
    os.rename('m/tree/a/b', 'm/sticky/b')
    shutil.rmtree('m/names')
    os.unlink('m/large')
    os.truncate('m/unwritten', 5000)
    with open('m/overwritten', 'r+') as file:
        file.write('new')
    same(read('m/overwritten')[:5], 'newaa')
    consistent('m')
    same(ask('usage', 'm/tree')['trees'][0]['files'], len(inodes('m/tree')))


def rescued(number):
    name = 'format-' + number
    unpack(name)
    stored = lambda: run('sh', '-c', 'find state -type f | sort | xargs stat -c "%n %s %y"')
    before = stored()
    own = cairn('up', '--rescue', '--state', 'state', 'm').split()[-1]
    compare(name, 'm')
    cairn('umount', 'm')
    shutil.rmtree(own)
    same(stored(), before)
    refused('cairn upgrade', 'check', '--repair', '--state', 'state')


def interrupted():
    unpack('format-1')
    for stage in lambda: os.path.exists('state/journal/file'), lambda: not os.path.exists('state/journal/raft'), None:
        written = os.stat('state/meta.img').st_mtime_ns
        stage = stage or (lambda: os.stat('state/meta.img').st_mtime_ns != written)
        with subprocess.Popen(NEW + ['upgrade', '--state', os.path.abspath('state')]) as upgrade:
            try:
                until('the next stage', lambda: stage() or upgrade.poll() is not None, pause=0.001)
            finally:
                upgrade.kill()
        assert upgrade.returncode in (0, -signal.SIGKILL)
    cairn('upgrade', '--state', 'state')
    shutil.rmtree('state/journal')
    cairn('check', '--state', 'state')
    cairn('up', '--state', 'state', 'm')
    compare('format-1', 'm')


def power_cut():
    unpack('format-1-power-cut')
    for log in 'front-0', 'front-1':
        os.truncate('state/journal/' + log, 0)
    refused('is damaged', 'upgrade', '--state', 'state')
    refused('has format 1', 'check', '--state', 'state')
    unpack('format-1-power-cut')
    cairn('up', '--state', 'state', 'm')
    compare('format-1-power-cut', 'm')


def copied():
    cairn('up', '--state', 'original', '--meta-size', '256M', '--data-size', '256M', 'm')
    write('m/file', 'both')
    run('cp', '-a', 'original', 'copy')
    cairn('down', '--state', 'copy')
    cairn('up', '--state', 'copy', 'n')
    same(read('n/file'), 'both')
    write('n/file', 'copy')
    cairn('down', '--state', 'copy')
    same(read('m/file'), 'both')
    cairn('check', 'm')
    refused('in use', 'quorum', 'move', '--state', 'original', '0,127.0.0.2,12345')
    cairn('down', '--state', 'original')
    refused('is a copy', 'mount', '-o', 'quorum_slot_nr=0,metadev_path=original/meta.img,state=copy', 'original/data.img', 'n')
    run('cp', '-al', 'copy', 'linked')
    refused('same devices', 'up', '--state', 'linked', 'n')
    os.rename('copy', 'moved')
    run('unshare', '--uts', 'sh', '-ec', 'hostname elsewhere; exec "$@"', 'sh', os.environ['LAUNCHER'], 'up', '--state', 'moved', 'n')
    same(read('n/file'), 'copy')


def scoutfs(port):
    run('truncate', '-s', '1G', 'meta.img', 'data.img')
    cairn('mkfs', '--allow-small-size', '--max-meta-size', '0x8000000', '-Q', f'0,127.0.0.1,{port}', 'meta.img', 'data.img')
    os.mkdir('m')
    cairn('mount', '-o', 'quorum_slot_nr=0,metadev_path=meta.img,state=state,orphan_scan_delay_ms=100', 'data.img', 'm')
    write('m/file', 'x')
    os.link('m/file', 'm/other name')
    cairn('set-attr-x', '--project_id', '0xffffffffffffffff', 'm/file')
    same(cairn('stat', '--single-field', 'project', 'm/file'), f'{2 ** 64 - 1}\n')
    volume = ask('statfs', '-p', 'm')
    same(volume['total_meta_blocks'], 2048)
    assert int(volume['committed_seq']) >= int(cairn('get-attr-x', '--meta_seq', 'm/file'))
    entries = [line.split(' ', 7) for line in cairn('get-referring-entries', '-p', 'm', hex(os.stat('m/file').st_ino)).splitlines()]
    same([(entry[1], entry[5], entry[7]) for entry in entries], [('1', '8', 'file'), ('1', '8', 'other name')])

    def fits(name, value):
        try:
            os.setxattr('m/file', f'cairn.totl.{name}.0.2.3', b'%d' % value)
            return True
        except OSError as refusal:
            same(refusal.errno, errno.EDQUOT)
            return False

    cairn('quota', 'set', '--total', '0.2.3', '--size', 100, '--files', 2, 'm')
    same([fits('a', 60), fits('b', 41), fits('b', 40), fits('c', 0), fits('a', 1)], [True, False, True, False, True])
    same(cairn('quota', 'list', 'm').splitlines()[1].split(), 'xattr 0.2.3 2 - 2 41 - 100'.split())


def slots(network, port):
    return [f'{slot},127.0.{network}.{slot + 1},{port}' for slot in range(3)]


def mount_slot(launcher, slot):
    os.makedirs(f'm{slot}', exist_ok=True)
    run(*launcher, 'mount', '-o', f'quorum_slot_nr={slot},metadev_path=meta.img,state=state{slot}', 'data.img', f'm{slot}')


def mount_all(launcher):
    with concurrent.futures.ThreadPoolExecutor() as pool:
        list(pool.map(lambda slot: mount_slot(launcher, slot), range(3)))


def old_cluster_at_new_addresses(port):
    unpack('format-1-cluster', '.')
    refused('no slot 5', 'quorum', 'move', '5,127.0.0.1,1', 'meta.img', 'data.img')
    same(ask('quorum', 'move', *slots(35, port), 'meta.img', 'data.img')['slots'], slots(35, port))
    same(ask('upgrade', '--state', 'state0', 'meta.img', 'data.img'), dict(format=4, format_before=1))
    mount_all(NEW)
    compare('format-1-cluster', 'm1')
    write('m2/a/b/added', 'after')
    consistent('m0')


def stored_copies(name):
    """Two of the three machines have everything, the third one returns, and the key alone opens the tier."""
    unpack(name, '.')
    up = lambda nr: cairn('up', '--state', f'state{nr}', f'm{nr}')
    with concurrent.futures.ThreadPoolExecutor() as pool:
        list(pool.map(up, (1, 2)))
    compare(name, 'm1')
    write('m2/added', 'after')
    up(0)
    until('the repair', lambda: 'any one machine' in cairn('copies', 'm0'))
    same(read('m0/added'), 'after')
    cairn('check', 'm0')
    cairn('tier', 'extract', '--to', 'out', '--key', 'tier.key', os.path.abspath('bucket'))
    run('diff', '-r', 'out/files', 'm0/files')


def stored_points(name):
    """Each restore point gives its own day, and the snapshot of the volume does too."""
    stored_copies(name)
    for day, choice in ('monday', ['--at', read('monday').strip()]), ('tuesday', []):
        cairn('tier', 'extract', '--point', *choice, '--to', f'out-{day}', '--key', 'tier.key', os.path.abspath('bucket'))
        same({file: read(f'out-{day}/db/{file}') for file in os.listdir(f'out-{day}/db')},
             dict.fromkeys(['table', 'index', f'{day}.log'], day + '\n'))
        run('diff', '-r', f'out-{day}/files', 'm0/files')
    run('diff', '-r', 'out-tuesday/db', 'm1/.snapshots/tuesday/db')


def stored_keys(name):
    """The stored client key reads everything, and the revoked one stays revoked."""
    stored_copies(name)
    same([client['name'] for client in ask('client', 'list', 'm0')['clients']], ['reader'])
    os.mkdir('r')
    mount = lambda key: ('mount', '-o', f'ro,secret={os.getcwd()}/{key}.key,state={os.getcwd()}/state-{key}', '127.0.44.1:23440:/', 'r')
    refused('it was revoked', *mount('revoked'))
    cairn(*mount('reader'))
    run('diff', '-r', 'r/files', 'out/files')


def stored_mirror(name):
    """The stored mirror has wrong bytes. It says that it is in doubt, and ordinary pulls mend it."""
    unpack(name, '.')
    with concurrent.futures.ThreadPoolExecutor() as pool:
        list(pool.map(lambda nr: cairn('up', '--state', f'state{nr}', f'm{nr}'), (0, 1)))
    compare(name, 'm0')
    run('cmp', '-s', 'm0/download', 'm1/archive/download', code=1)
    cairn('mirror', 'status', 'm1', code=1)
    source = os.path.abspath('m0')
    ssh = f"sh -c 'exec {os.environ['LAUNCHER']} mirror serve {source}'"
    cairn('mirror', 'pull', '--ssh', ssh, f'a:{source}', 'm1/archive')
    cairn('mirror', 'status', 'm1')
    cairn('mirror', 'promote', 'm1/archive')
    cairn('compare', 'm0', 'm1/archive')


def stored_restore(name):
    """Deleting the restored files frees nothing that the held snapshot has."""
    unpack(name)
    cairn('up', '--state', 'state', 'm')
    compare(name, 'm')
    same(ask('upgrade', 'm')['format'], 6)
    refused('is held', 'snapshot', 'delete', 'good', 'm')
    shutil.rmtree('m/files')
    consistent('m')
    same(int(ask('snapshot', 'restore', 'good', 'm/files')['copied_bytes']), 2 * 4096)
    for file in 'deleted', 'overwritten':
        same(read('m/files/' + file), run('seq', 20000))
    consistent('m')


def stored_damage(name):
    """The damage is still known before anybody reads it. The tier has the restored files, and the mirror goes on from its last pull."""
    unpack(name, '.')
    with concurrent.futures.ThreadPoolExecutor() as pool:
        list(pool.map(lambda nr: cairn('up', '--state', f'state{nr}', f'm{nr}'), (0, 1)))
    tell = lambda *command: subprocess.run([*NEW, *command], capture_output=True, text=True, timeout=60).stdout
    until('the stored damage', lambda: 'data-damaged' in tell('status', 'm0'))
    listed = tell('scrub', 'status', 'm0')
    assert 'rotten' in listed and 'gone' in listed, listed
    compare(name, 'm0')
    fails(errno.EIO, read, 'm0/rotten')
    refused('is held', 'snapshot', 'delete', 'good', 'm0')
    cairn('tier', 'extract', '--to', 'out', os.path.abspath('bucket'))
    run('diff', '-r', 'out/files', 'm0/files')

    write('m0/files/added', 'after')
    source = os.path.abspath('m0/files')
    ssh = f"sh -c 'exec {os.environ['LAUNCHER']} mirror serve {source}'"
    same(int(ask('mirror', 'pull', '--ssh', ssh, f'a:{source}', 'm1/archive')['content_bytes']), len('after'))
    run('diff', '-r', 'm0/files', 'm1/archive')
    cairn('check', 'm0')


def stored_disks(name):
    """The disks of two machines bring the volume back without any state."""
    unpack(name, 'old')
    disks = []
    for old in glob.glob('old/state[12]/disk*.img'):
        disks.append(old.replace('/', '-'))
        os.rename(old, disks[-1])
    shutil.rmtree('old')
    cairn('recover', '--accept-loss', '--state', 'state', *sorted(disks))
    cairn('up', '--state', 'state', '--listen', '127.0.44.9:23440', 'm')
    compare(name, 'm')
    write('m/added', 'after')
    cairn('check', 'm')


class Writer(threading.Thread):
    """Makes and syncs files in a directory that all mounts share, and notes the longest time that one took."""

    def __init__(self, slot):
        super().__init__(daemon=True)
        self.slot, self.count, self.longest, self.failure, self.turn = slot, 0, 0, None, threading.Lock()
        self.goal = 0
        self.start()

    def run(self):
        try:
            while True:
                with self.turn:
                    began = time.monotonic()
                    write(f'm{self.slot}/{self.slot}-{self.count}', str(self.count) * 3000)
                    self.longest = max(self.longest, time.monotonic() - began)
                    self.count += 1
                time.sleep(0.1 if self.count < self.goal else 0.5)
        except OSError as failure:
            self.failure = failure


def found_cluster(launcher, port):
    for slot in range(3):
        join = ['--join', run(*launcher, 'invite', 'm0').strip()] if slot else []
        run(*launcher, 'up', '--state', f'state{slot}', '--listen', f'127.0.36.{slot + 1}:{port}', '--data-size', '512M', *join, f'm{slot}')


def install(launcher):
    """Replaces the files of the one installation as a package manager does: running nodes keep the former ones."""
    os.makedirs('installed', exist_ok=True)
    jars = (os.path.join(os.path.dirname(launcher), place, 'cairn-node.jar') for place in ('.', 'node/target'))
    jar = next(filter(os.path.exists, jars))
    for source in launcher, jar:
        os.rename(shutil.copy2(source, 'installed/next'), 'installed/' + os.path.basename(source))
    for cache in 'cairn-node.aot', 'cairn-node.command.aot':
        run('ln', '-sf', os.path.join(os.path.dirname(jar), cache), 'installed')
    return os.path.abspath('installed/cairn')


def rolling(old_launcher, old_format, layout, goes_back, keeps_mounts, port):
    old, old_format, copies = ['env', '-u', 'CAIRN_JAR', old_launcher], int(old_format), layout == 'copies'
    if keeps_mounts == 'true':
        old[-1] = install(old_launcher)
    if copies:
        found_cluster(old, port)
    else:
        run('truncate', '-s', '512M', 'meta.img', 'data.img')
        run(*old, 'mkfs', *[word for slot in slots(36, port) for word in ('-Q', slot)], 'meta.img', 'data.img')
        mount_all(old)
    writers = [Writer(slot) for slot in range(3)]

    def healthy(slot):
        ran = subprocess.run(NEW + ['status', '--json', '--state', f'state{slot}'], capture_output=True, timeout=60)
        return json.loads(ran.stdout)['health'] == 'ok' and (not copies or 'survives any one machine' in ' '.join(cairn('copies', f'm{slot}').split()))

    @contextlib.contextmanager
    def step(what):
        yield
        for writer in writers:
            writer.goal = writer.count + 3
        for writer in writers:
            until('writes after ' + what, lambda: writer.count >= writer.goal or writer.failure)
            same(writer.failure, None)
        say(f'{what}: longest pause {max(writer.longest for writer in writers):.1f} s')
        for writer in writers:
            writer.longest = 0

    def hand_over(slot, launcher):
        """The machine's writer goes on, and an open file keeps its lock."""
        install(old_launcher if launcher is old else os.environ['LAUNCHER'])
        version = re.search(r'\d+\.\d+\.\d+', run(*launcher, '--version'))[0]
        with step(f'slot {slot} to version {version}'), open(f'm{slot}/held', 'wb', buffering=0) as held:
            fcntl.flock(held, fcntl.LOCK_EX)
            held.write(b'before ')
            said = cairn('restart', f'm{slot}')
            assert f'version {version};' in said and 'stayed mounted' in said, said
            held.write(b'after')
            with open(f'm{(slot + 1) % 3}/held') as elsewhere:
                fails(errno.EWOULDBLOCK, fcntl.flock, elsewhere, fcntl.LOCK_EX | fcntl.LOCK_NB)
                same(elsewhere.read(), 'before after')

    def stop_and_start(slot, launcher):
        with step(f'slot {slot} to the {"old" if launcher is old else "new"} version'), writers[slot].turn:
            if copies:
                cairn('down', '--state', f'state{slot}')
                run(*launcher, 'up', '--state', f'state{slot}', f'm{slot}')
            else:
                cairn('umount', f'm{slot}')
                mount_slot(launcher, slot)
            until('all slots', lambda: healthy(slot), pause=3)

    restart = hand_over if keeps_mounts == 'true' else stop_and_start
    with step('all old'):
        until('all slots', lambda: healthy(0), pause=3)
        if old_format == 2:
            refused('one at a time', 'upgrade', 'm0')
    restart(0, NEW)
    restart(1, NEW)
    if old_format < 4:
        refused('slot 2', 'upgrade', 'm0')
    restart(2, NEW)
    if goes_back == 'true':
        restart(0, old)
        restart(0, NEW)
    with step('cairn upgrade'):
        upgraded = ask('upgrade', 'm1')
        same((upgraded['format'], upgraded['format_before']), (4, old_format))
        assert copies or upgraded['metadata_twice']
        if old_format == 2:
            until('TLS', lambda: all('with TLS' in read(f'state{slot}/node.log') for slot in range(3)))
        until('all slots', lambda: all(map(healthy, range(3))), pause=3)
    for writer in writers:
        writer.turn.acquire()
    for writer in writers:
        for count in range(writer.count):
            same(read(f'm{(writer.slot + 1) % 3}/{writer.slot}-{count}'), str(count) * 3000)
    cairn('check', 'm0')
    if old_format < 4:
        assert 'use a newer Cairn' in run(*old, 'check', 'meta.img', 'data.img', code=1)
    say(f'{sum(writer.count for writer in writers)} files were synced, and read on another mount')


if __name__ == '__main__':
    globals()[sys.argv[3]](*sys.argv[4:])
