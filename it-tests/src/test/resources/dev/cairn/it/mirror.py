"""Changes and describes trees for the tests of mirrors. It shares no code with Cairn.

    mirror.py change DIR SEED COUNT    makes random changes
    mirror.py describe DIR             prints all that a mirror has to keep of what is below DIR
"""
import ctypes, errno, hashlib, os, random, shutil, stat, struct, sys

NAMES = [b'a', b'b', b'c', b'a-b', b'a b', b'new\nline', b'latin\xe9', 'ü'.encode(), b'-rf', b'n' * 255]
KEEP_SIZE, PUNCH_HOLE = 1, 2
# Random calls meet these.
REFUSALS = {errno.EEXIST, errno.ENOTEMPTY, errno.EISDIR, errno.ENOTDIR, errno.EINVAL}


def below(top):
    for name in sorted(os.listdir(top)):
        path = top + b'/' + name
        yield path
        if is_a(stat.S_ISDIR, path):
            yield from below(path)


def is_a(kind, path):
    return kind(os.lstat(path).st_mode)


def describe():
    first_names = {}
    for path in below(b'.'):
        status = os.lstat(path)
        contents = os.readlink(path) if stat.S_ISLNK(status.st_mode) else status.st_rdev
        if stat.S_ISREG(status.st_mode):
            with open(path, 'rb') as file:
                contents = status.st_size, hashlib.md5(file.read()).hexdigest()
        xattrs = sorted((name, os.getxattr(path, name, follow_symlinks=False)) for name in os.listxattr(path, follow_symlinks=False))
        print(path, oct(status.st_mode), status.st_uid, status.st_gid, status.st_mtime_ns, contents, xattrs,
              first_names.setdefault(status.st_ino, path))


def change_contents(rng, path):
    with open(path, 'r+b', buffering=0) as file:
        for _ in range(rng.randint(1, 3)):
            size = file.seek(0, os.SEEK_END)
            offset = rng.choice([0, size, rng.randint(0, size), rng.randint(0, size) // 4096 * 4096, size + rng.randint(0, 300_000)])
            length = rng.choice([1, 100, 4096, 9000, 70_000, 600_000])
            kind = rng.randrange(7)
            if kind < 3:
                os.pwrite(file.fileno(), rng.randbytes(length), offset)
            elif kind < 5:
                file.truncate(offset)
                file.truncate(rng.choice([offset, size]))
            else:
                mode = KEEP_SIZE | PUNCH_HOLE if kind == 5 else rng.choice([0, KEEP_SIZE])
                assert ctypes.CDLL(None).fallocate(file.fileno(), mode, ctypes.c_long(offset), ctypes.c_long(length)) == 0


def change_attributes(rng, path):
    kind = rng.randrange(2 if is_a(stat.S_ISLNK, path) else 5)
    if kind == 0:
        os.lchown(path, rng.choice([0, 1000, 2**32 - 2]), rng.randrange(3))
    elif kind == 1:
        os.setxattr(path, 'trusted.' + rng.choice('xy'), rng.randbytes(rng.randrange(4)), follow_symlinks=False)
    elif kind == 2:
        os.chmod(path, rng.randrange(0o10000))
    elif kind == 3:
        acl = struct.pack('<I', 2) + b''.join(struct.pack('<HHI', tag, rng.randrange(8), 7) for tag in (1, 2, 4, 16, 32))
        os.setxattr(path, 'system.posix_acl_' + (rng.choice(['access', 'default']) if os.path.isdir(path) else 'access'), acl)
    else:
        for name in os.listxattr(path):
            os.removexattr(path, name)


def change(rng):
    """The directory `served` stays, so that names also cross the border of a mirrored subdirectory."""
    paths = [path for path in below(b'.') if path != b'./served']
    dirs = [path for path in paths if is_a(stat.S_ISDIR, path)]
    files = [path for path in paths if is_a(stat.S_ISREG, path)]
    parent = rng.choice(dirs + [b'.', b'./served', b'./served'])
    new = parent + b'/' + rng.choice(NAMES)
    kind = rng.choice(['create'] * 3 + ['mkdir'] * 2 + ['special'] + (['move', 'write'] * 3 + ['link', 'swap', 'set'] * 2 + ['remove']) * bool(files))
    old = rng.choice(files if kind == 'write' else paths) if files else None
    times = {path: os.lstat(path) for path in (parent, old, old and os.path.dirname(old)) if path}
    if kind == 'create':
        os.mknod(b'saving')
        change_contents(rng, b'saving')
        os.rename(b'saving', new)
    elif kind == 'mkdir':
        os.mkdir(new)
    elif kind == 'special':
        os.mkfifo(new) if rng.random() < 0.3 else os.symlink(rng.choice([b'nowhere', b'x//y\xff/', b'.']), new)
    elif kind == 'move':
        os.rename(old, new)
    elif kind == 'write':
        change_contents(rng, old)
    elif kind == 'link':
        os.link(rng.choice(files) if old in dirs else old, new, follow_symlinks=False)
    elif kind == 'swap':
        other = rng.choice(paths)
        if os.path.commonpath([old, other]) not in (old[2:], other[2:]):
            for pair in (old, b'swapping'), (other, old), (b'swapping', other):
                os.rename(*pair)
    elif kind == 'set':
        change_attributes(rng, old)
    else:
        shutil.rmtree(old) if old in dirs else os.unlink(old)
    # Like rsync, some programs put the times back.
    for path, status in times.items():
        if rng.random() < 0.4 and os.path.lexists(path):
            os.utime(path, ns=(0, status.st_mtime_ns), follow_symlinks=False)


def change_often(rng, count):
    for _ in range(count):
        try:
            change(rng)
        except OSError as error:
            if error.errno not in REFUSALS:
                raise
            if os.path.lexists(b'saving'):
                os.unlink(b'saving')


os.chdir(sys.argv[2])
describe() if sys.argv[1] == 'describe' else change_often(random.Random(sys.argv[3]), int(sys.argv[4]))
