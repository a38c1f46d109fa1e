"""Stories of SnapshotRestoreTest: STORY QUICK_LAUNCHER LAUNCHER MOUNT OTHER_MOUNT SEED. The quick launcher always runs as root."""
import concurrent.futures, glob, itertools, json, mmap, os, random, re, shlex, shutil, stat, subprocess, sys, threading, time

story, quick, launcher, mount, other, seed = sys.argv[1:]
rng = random.Random(int(seed))
os.chdir(mount)
USER = ['setpriv', '--reuid=1234', '--regid=1234', '--groups=77']


def cairn(*words, code=0, user=False):
    ran = subprocess.run((USER + [launcher] if user else [quick]) + list(words), capture_output=True, text=True, errors='surrogateescape')
    assert ran.returncode == code, (words, ran)
    return ran.stdout + (ran.stderr if code else '')


def sh(script):
    subprocess.run(['bash', '-euc', script], check=True)


def same(found, expected):
    assert found == expected, f'\nfound    {found!r}\nexpected {expected!r}'


def walk(root, top='t'):
    """Maps each path to its inode number, and to all that a restore has to bring back."""
    path = os.path.join(root, top)
    s = os.lstat(path)
    contents = (open(path, 'rb').read(), s.st_blocks // 8) if stat.S_ISREG(s.st_mode) else os.readlink(path) if stat.S_ISLNK(s.st_mode) else None
    xattrs = {name: os.getxattr(path, name, follow_symlinks=False) for name in os.listxattr(path, follow_symlinks=False)}
    tree = {top: (s.st_ino % 2**44, (s.st_mode, s.st_uid, s.st_gid, s.st_mtime_ns, hash(str(sorted(xattrs.items()))), hash(contents)))}
    for name in os.listdir(path) if stat.S_ISDIR(s.st_mode) else []:
        tree.update(walk(root, f'{top}/{name}'))
    return tree


def same_tree(found, expected):
    def shape(tree):
        return {path: (state, sorted(link for link in tree if tree[link][0] == ino)) for path, (ino, state) in tree.items()}
    found, expected = shape(found), shape(expected)
    for path in found.keys() | expected.keys():
        same((path, found.get(path)), (path, expected.get(path)))


def write(path):
    with open(os.open(path, os.O_CREAT | os.O_WRONLY), 'wb') as file:
        file.seek(rng.choice([0, 0, 5000, 70000]))
        file.write(rng.randbytes(rng.randrange(1, 6000)))


def change():
    everything = sorted(os.path.join(at, name) for at, dirs, files in os.walk('t') for name in dirs + files)
    new = rng.choice(['t'] + [path for path in everything if os.path.isdir(path)]) + '/' + rng.choice('abcde\n\\ä') * rng.choice([1, 90])
    free = not os.path.lexists(new)
    path = rng.choice(everything or ['t'])
    is_file, is_dir = os.path.isfile(path), os.path.isdir(path)
    s = os.lstat(path)
    steps = [
        (free, lambda: write(new)), (free, lambda: write(new)), (free, lambda: os.mkdir(new)),
        (free, lambda: os.symlink('nowhere//x/', new) if rng.random() < .7 else os.mkfifo(new)),
        (free and not is_dir, lambda: os.link(path, new, follow_symlinks=False)),
        ((free or not is_dir and not os.path.isdir(new)) and not new.startswith(path + '/'), lambda: os.rename(path, new)),
        (path != 't', lambda: shutil.rmtree(path) if is_dir else os.unlink(path)),
        (is_file, lambda: (write(path), os.utime(path, ns=(0, s.st_mtime_ns)))),
        (is_file and free, lambda: (write(new), os.rename(new, path))),
        (is_file, lambda: os.truncate(path, rng.randrange(90000))),
        (is_file or is_dir, lambda: os.chmod(path, rng.randrange(0o10000))),
        (is_file or is_dir, lambda: os.setxattr(path, 'user.' + rng.choice('xy'), rng.randbytes(rng.choice([0, 3000])))),
        (is_file or is_dir, lambda: subprocess.check_call(['setfacl', '-m', f'{"d:" * is_dir}u:{rng.randrange(9)}:rx', path])),
        (True, lambda: os.lchown(path, rng.randrange(3), rng.randrange(3))),
        (True, lambda: os.setxattr(path, 'cairn.hide.note', rng.randbytes(3), follow_symlinks=False))]
    rng.choice([step for possible, step in steps if possible])()
    fd = os.open('t', os.O_RDONLY)
    os.fsync(fd)
    os.close(fd)


def compare_diff(snapshots, before, after):
    """Which of several hard links counts as renamed is open, so a rename is taken as a removal and an addition."""
    def names(tree):
        return {(tree.get(os.path.dirname(path), [0])[0], os.path.basename(path), ino): path for path, (ino, _) in tree.items()}
    old, new, states = names(before), names(after), dict(before.values())
    gone, came, changed, added = [], [], [], []
    for row in map(json.loads, cairn('snapshot', 'diff', '--json', *snapshots, other + '/t').splitlines()):
        path, ino = row['path'], int(row['ino'])
        if row['changes'] == ['replaced']:
            gone.append(old[after[os.path.dirname(path)][0], os.path.basename(path), ino])
            came.append(path)
        elif row['what'] == 'renamed':
            same(before[row['old_path']][0], after[path][0])
            gone.append(row['old_path'])
            came.append(path)
        else:
            {'added': added, 'removed': gone, 'changed': changed}[row['what']].append(path)
            assert row['what'] == 'changed' or not (ino in {key[2] for key in old.keys() - new} & {key[2] for key in new.keys() - old}
                                                    and row['directory']), 'a renamed tree is one row'
    same(sorted(gone), sorted(old[key] for key in old.keys() - new))
    same(sorted(came + added), sorted(new[key] for key in new.keys() - old))
    assert set(changed) <= after.keys()
    for path, (ino, state) in after.items():
        assert changed.count(path) == (states.get(ino, state) != state and path not in added), (states.get(ino), state, path)


def history():
    os.mkdir('t')
    saved = {}
    for round in range(6):
        for _ in range(150 if round == 0 else 60):
            change()
        cairn('snapshot', 'create', f's{round}', mount)
        saved[f's{round}'] = walk(mount)
        for _ in range(20):
            change()
        a, b = rng.choice(list(saved)), rng.choice(list(saved))
        present = walk(mount)
        compare_diff([a, b], saved[a], saved[b])
        compare_diff([a], saved[a], present)
        cairn('snapshot', 'restore', '--dry-run', '--delete', a, 't')
        same(walk(mount), present)
        undo = json.loads(cairn('snapshot', 'restore', '--json', '--delete', a, 't'))
        same_tree(walk(other), saved[a])
        assert 'nothing to restore' in cairn('snapshot', 'restore', '--delete', a, 't')
        if round % 3:
            cairn(*(['snapshot', 'restore', '--delete', undo['undo_snapshot'], 't'] if round == 1 else undo['undo_arguments']))
            same_tree(walk(other), present)


def owner():
    sh("""chmod 755 . ..; mkdir -m 700 .cairn; mkdir -p t/{photos/2026,sealed} secret shared denied
          for f in t/{report,kept,photos/2026/a,sealed/b} {secret,shared,denied}/f; do echo good >$f; done; ln t/report t/link
          setfattr -n user.x -v 1 t/sealed/b; chmod 444 t/sealed/b; chmod 555 t/sealed; chown -R 1234:77 t
          chmod 711 secret; chmod 700 shared; setfacl -m g:77:rx shared; setfacl -m u:1234:- denied""")
    cairn('snapshot', 'create', 'good', mount)
    good = walk(mount)
    sh(r"""for f in t/report {secret,shared,denied}/f; do echo junk >$f; done; mv t/photos t/pics; rm t/sealed/b
           touch t/$'odd\n\xff' t/.cairn-restore-0123456789abcdef""")
    cairn('snapshot', 'create', 'bad', mount)
    same(sorted(cairn('snapshot', 'diff', 'good', 'bad', '.', user=True).replace(mount + '/', '').splitlines()),
         ['+\tt/.cairn-restore-0123456789abcdef', '+\tt/odd\\n\\xff', '-\tt/sealed/b', 'M\tshared/f', 'M\tt/', 'M\tt/link', 'M\tt/report',
          'M\tt/sealed/', 'R\tt/photos/ -> t/pics/'])
    same(cairn('snapshot', 'diff', '-0', 'good', 't/pics/2026', user=True), f'R\0{mount}/t/photos\0{mount}/t/pics\0')
    versions = cairn('versions', 't/report', user=True)
    assert f'cairn snapshot restore good {mount}/t/report' in versions and 'only root' in versions, versions
    same([one['snapshots'] for one in json.loads(cairn('versions', '--json', 't/kept'))['versions']], [['good', 'bad']])
    assert 'kept       2 newer' in cairn('snapshot', 'restore', 'good', 't', user=True)
    restored = walk(other)
    same(restored['t/kept'], good['t/kept'])
    same(sorted(restored.keys() - good), ['t/odd\n\udcff', 't/pics', 't/pics/2026', 't/pics/2026/a'])
    same_tree({path: restored[path] for path in good}, good)
    assert 'may not write' in cairn('snapshot', 'restore', 'good', 'shared/f', user=True, code=1)
    sh('chmod 700 .snapshots')
    assert 'closed to you' in cairn('snapshot', 'diff', 'good', 't', user=True, code=1)


def refusals():
    sh('mkdir -p t/{d/e,m} outside; echo good | tee t/{a,z,d/e/f} >outside/f; head -c 140M /dev/zero >large')
    sh('head -c 2M /dev/zero >limited; chown 5 limited')
    cairn('project', '-r', '7', 't/d')
    cairn('snapshot', 'create', 'good', mount)
    sh('echo junk | tee t/a >t/z; mv large in-use; echo more >>in-use; rm -r limited t/d; ln -s ../outside t/d')
    cairn('retain', '--until', 'forever', 't/z')
    before, outside = walk(mount), walk(mount, 'outside')
    refusal = cairn('snapshot', 'restore', 'good', 't', code=1)
    assert 't/z cannot be restored: it is retained' in refusal and 't/d cannot be restored: it is a directory on only' in refusal, refusal
    assert 'the restore needs 140M' in cairn('snapshot', 'restore', 'good', 'large', code=1)
    assert 'does not have' in cairn('snapshot', 'restore', '--delete', 'good', 'typo', code=1)
    assert 'neither side has' in cairn('snapshot', 'diff', 'good', 'typo', code=1)
    cairn('retain', '--end', 't/z')
    cairn('quota', 'set', '--user', '5', '--size', '1M', mount)
    assert 'quota of user 5' in cairn('snapshot', 'restore', 'good', 'limited', code=1)
    sh('mount --bind outside t/m')
    try:
        assert 'something is mounted there' in cairn('snapshot', 'restore', '--delete', 'good', 't', code=1)
    finally:
        sh('umount t/m')
    same((walk(mount), os.listdir('.snapshots')), (before, ['good']))
    cairn('snapshot', 'restore', '--delete', 'good', 't')
    same(walk(mount, 'outside'), outside)
    sh('rm -r t')
    cairn('snapshot', 'restore', 'good', 't/d/e/f')
    same(sorted(walk(mount)), ['t', 't/d', 't/d/e', 't/d/e/f'])
    same([cairn('stat', '-s', 'project', path).strip() for path in ('t', 't/d', 't/d/e/f')], ['0', '7', '7'])


def undo(said, **how):
    return cairn(*shlex.split(re.search("to undo +'.*cairn (snapshot .*)'", said)[1]), **how)


def later_work():
    def files():
        return {path[2:]: open(f'{other}/{path}').read().strip() for path in walk(other) if os.path.isfile(f'{other}/{path}')}

    for options in [], ['--delete']:
        sh("""rm -rf t; mkdir -p t/{gone,used,shared}; cd t
              echo good | tee thesis obsolete renamed spoilt mended locked db gone/f used/f >shared/f""")
        cairn('snapshot', 'create', 'good', mount)
        sh('cd t; rm -r gone used; echo junk | tee spoilt mended locked db >extra')
        said = cairn('snapshot', 'restore', *options, 'good', 't')
        sh('cd t; echo later | tee thesis mended scan used/scan >db-wal; rm -f obsolete extra; mv renamed better; chmod 700 shared locked')
        named = re.findall(f'(?m)^keep +{mount}/t/(.*)\t', undo(said))
        later = ['thesis', 'mended', 'scan', 'used/scan', 'db-wal']
        same(files(), dict.fromkeys(later, 'later') | dict.fromkeys(['better', 'locked', 'db', 'shared/f'], 'good')
             | dict.fromkeys(['spoilt', 'extra'] if options else ['spoilt'], 'junk'))
        same(sorted(named), sorted(later + ['obsolete', 'renamed', 'better', 'shared', 'locked', 'db'] + ([] if options else ['extra'])))
        same((os.stat('t/shared').st_mode, os.path.exists('t/gone')), (0o40700, False))
        assert 'nothing to restore' in undo(said)
        cairn('snapshot', 'delete', 'good', mount)
        assert 'snapshot good is gone' in undo(said, code=1)

    sh('rm -r t; mkdir -p t/{photos,d}; echo good | tee t/{photos/a,letter,d/one} >t/d/two')
    cairn('snapshot', 'create', 'good', mount)
    sh('cd t; mv photos pictures; mv letter note; rm -r d')
    first = cairn('snapshot', 'restore', 'good', 't/d/one')
    cairn('snapshot', 'restore', 'good', 't/d/two')
    undo(first)
    said = cairn('snapshot', 'restore', '--delete', 'good', 't')
    sh('echo later | tee t/photos/b >t/note')
    restored = files()
    said = undo(said)
    same(files(), {'pictures/a': 'good', 'pictures/b': 'later', 'letter': 'good', 'note': 'later', 'd/two': 'good'})
    undo(said)
    same(files(), restored)


def team():
    sh("""chmod 755 . ..; install -d v1/conf; install -d -m 775 -g 77 t; cd t; mkdir work; echo good | tee mine thesis salaries >work/draft
          setfattr -n user.x -v 1 work; chown -R 1234:77 mine work; chown 5:77 thesis; chown 1234:88 salaries; chmod 640 salaries""")
    cairn('snapshot', 'create', 'good', mount)
    sh('cd t; echo today | tee mine thesis salaries work/draft >work/results; chmod 644 work')
    before = walk(mount)
    plan = cairn('snapshot', 'restore', '--dry-run', '--delete', 'good', 't', user=True, code=1)
    for line in 't/salaries\towner 1234:88 to 1234:1234, mode 640 to 600', 't/work\tmode 644 to 744', 't/thesis cannot be restored':
        assert line in plan, plan
    said = cairn('snapshot', 'restore', '--delete', 'good', 't', user=True, code=1)
    after = walk(other)
    same({path for path in before if before[path] != after[path]}, {'t', 't/mine', 't/salaries', 't/work'})
    same((open('t/mine').read(), os.stat('t/salaries').st_mode), ('good\n', 0o100600))
    undo(said, user=True, code=1)       # She cannot look into that snapshot's 'work'.
    same((open('t/mine').read(), open('t/salaries').read(), os.stat('t/work').st_mode), ('today\n', 'today\n', 0o40644))
    assert 'root' in cairn('snapshot', 'delete', 'good', mount, user=True, code=1)

    first, second = sorted(glob.glob('before-*', root_dir='.snapshots'))
    for nr in range(14):
        cairn('snapshot', 'create', time.strftime(f'before-restore-%FT%H%M%S.{nr:03}-u1234', time.gmtime(time.time() + 1)),
              mount + '/.snapshots', user=True)
    at_limit = set(os.listdir('.snapshots'))
    assert '.013-u1234 has the present state' in cairn('snapshot', 'restore', 'good', 't/mine', user=True)
    cairn('snapshot', 'restore', first, 't/mine', user=True)
    same((at_limit - set(os.listdir('.snapshots')), open('t/mine').read()), ({second}, 'today\n'))

    sh('chmod 700 v1; install -m 644 /dev/null v1/conf/secret')
    assert 'more users reach it' in cairn('snapshot', 'restore', 'good', 'v1', code=1)
    same(os.stat('v1').st_mode, 0o40700)
    sh('chmod 600 v1/conf/secret')
    cairn('snapshot', 'restore', 'good', 'v1')

    sh('chmod 700 v1; chmod 644 v1/conf/secret')
    with open(other + '/v1/conf/secret', 'a'):
        assert 'more users reach it' in cairn('snapshot', 'restore', '--delete', 'good', 'v1', code=1)
    same(os.stat('v1').st_mode, 0o40700)
    sh('chmod 755 v1; mkdir -m 700 v1/closed; mv v1/conf v1/closed')
    with open(other + '/v1/closed/conf/secret', 'a'):
        cairn('snapshot', 'restore', '--delete', 'good', 'v1', code=1)
    same((os.listdir('v1/conf'), os.listdir('v1/closed/conf')), ([], ['secret']))


def accidents():
    sh("""mkdir -p t/{photos,misc} home app v1/conf v2/conf; mkdir -m 700 private; ln -s v1 current; mknod -m 666 t/null c 1 3
          head -c 140M /dev/zero >t/photos/large; echo good | tee t/photos/{a,b} home/{1..6} app/db >private/f; chown 5 home/*""")
    cairn('snapshot', 'create', 'good', mount)
    large = os.stat('t/photos/large').st_ino
    for then, now, path in ('t/photos', 'v2/pictures', 't'), ('t/photos', 'pictures', 't/photos'), ('t', 'v2/t', 't/photos/large'):
        os.rename(then, now)
        said = cairn('snapshot', 'restore', 'good', path)
        assert 'moved 1; copied 0' in said, said
        same(os.stat('t/photos/large').st_ino, large)
        undo(said)
        same((os.path.exists(then), os.stat('t/photos/large'.replace(then, now, 1)).st_ino), (False, large))
        os.rename(now, then)
    sh('mv t/photos t/misc; mv t/misc/photos/a t; echo junk >t/misc/photos/b; rm t/null')
    assert f"mv -nT {mount}/t/misc/photos {mount}/t/photos" in cairn('snapshot', 'restore', 'good', 't/photos', code=1)
    for options in ['--delete'], []:
        said = cairn('snapshot', 'restore', *options, 'good', 't')
        assert 'created 1, replaced 1' in said and 'deleted 0, moved 2' in said, said
        same((os.stat('t/photos/large').st_ino, os.stat('t/null').st_mode, open('t/photos/b').read()), (large, 0o20666, 'good\n'))
        undo(said)
        same((os.stat('t/misc/photos/large').st_ino, sorted(os.listdir('t'))), (large, ['a', 'misc']))

    sh('rm home/{1..3}; echo junk | tee home/{4..8} >home/9; chown 5 home/*')
    cairn('quota', 'set', '--user', '5', '--files', '6', mount)
    assert 'quota of user 5 is 3 files too small' in cairn('snapshot', 'restore', 'good', 'home', code=1)
    cairn('snapshot', 'restore', '--delete', 'good', 'home')
    same_tree(walk(other, 'home'), walk('.snapshots/good', 'home'))

    sh('echo junk | tee app/{db,db-wal} >app/notes; ln -sfn v2 current; rm -r private')
    for words in ['good', 'app'], ['--delete', 'good', 'app/db']:
        assert 'newer log db-wal' in cairn('snapshot', 'restore', *words, code=1)
    with open(other + '/app/db', 'a'):
        assert 'db-wal was not restored' in cairn('snapshot', 'restore', '--delete', 'good', 'app', code=1)
    sh('mv app/db-wal app/aside')
    assert 'app/aside\tnewer than' in cairn('snapshot', 'restore', 'good', 'app')
    assert 'leads to v2 now' in cairn('snapshot', 'restore', 'good', 'current/conf', code=1)
    undo(cairn('snapshot', 'restore', 'good', 'private/f'))
    sh('mkdir -m 755 private')
    assert 'admitted fewer users' in cairn('snapshot', 'restore', 'good', 'private/f', code=1)


def killed():
    sh('mkdir -p t/{gone,moved}; echo good | tee t/{gone,moved}/{1..30} >t/f; ln t/gone/1 t/gone/link')
    cairn('snapshot', 'create', 'good', mount)
    sh('rm -r t/gone; mv t/moved t/elsewhere; echo junk | tee t/elsewhere/* >t/newer')
    with subprocess.Popen([launcher, 'snapshot', 'restore', '--delete', 'good', 't']) as restore:
        while restore.poll() is None and not os.path.exists('t/gone/3'):
            time.sleep(.01)
        restore.kill()
    assert 'restored' in cairn('snapshot', 'restore', '--delete', 'good', 't')
    same_tree(walk(other), walk('.snapshots/good'))


def writers():
    """Each version has a word of its own. No writer destroys one, except by saving its own document again."""
    sh('mkdir t; touch t/log{0..19} t/document{0..3}')
    cairn('snapshot', 'create', 'good', mount)
    stop, synced, documents, numbers = threading.Event(), set(), {}, itertools.count()

    def append(file):
        word = b'%08d' % next(numbers)
        file.write(word + b'\n')
        os.fsync(file.fileno())
        return word

    def work(nr, dice):
        top = [mount, other][nr % 2] + '/t/'
        while not stop.wait(dice.random() / 5):
            kind = dice.choice(['append', 'append', 'hold', 'deliver', 'map', 'save'])
            name = f'log{dice.randrange(20)}' if kind in ('append', 'hold') else '../' * (kind == 'save') + f'new{next(numbers)}'
            with open(top + name, 'w+b' if kind == 'map' else 'ab', 0) as file:
                word = append(file)
                if kind == 'hold':
                    stop.wait(dice.random())
                    synced.add(append(file))
                elif kind == 'map':
                    with mmap.mmap(file.fileno(), 8) as pages:
                        stop.wait(dice.random())
                        pages[:] = word = b'%08d' % next(numbers)
                        pages.flush()
            if kind == 'save':
                os.rename(top + name, f'{top}document{nr}')
                documents[nr] = word
            else:
                synced.add(word)

    destroyed = spared = rounds = 0
    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        workers = [pool.submit(work, nr, random.Random(rng.random())) for nr in range(4)]
        try:
            while (rounds < 6 or destroyed < 60 or spared < 15) and not any(worker.done() for worker in workers):
                words = ['snapshot', 'restore', '--json'] + ['--delete'] * (rounds % 3 > 0) + ['good', rng.choice([mount, other]) + '/t']
                ran = subprocess.run([quick] + words, capture_output=True, text=True)
                assert ran.stdout, ran
                done = json.loads(ran.stdout)
                same((ran.returncode, ran.stderr.count(' restored: ')), (min(1, int(done['failed'])), int(done['failed'])))
                destroyed += int(done['replaced']) + int(done['deleted'])
                spared += int(done['failed'])
                rounds += 1
        finally:
            stop.set()
        for worker in workers:
            worker.result()
    found = {word for path in glob.glob('t/*') + glob.glob('.snapshots/*/t/*') for word in open(path, 'rb').read().split()}
    same(synced.union(documents.values()) - found, set())
    print(f'{rounds} restores removed {destroyed} files and left {spared} alone; all {len(synced)} versions are there')


globals()[story]()
