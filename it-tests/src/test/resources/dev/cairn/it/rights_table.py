"""rights_table.py STEP ARGUMENT...: gives a tree random owners, modes and ACLs, and compares what each user gets through each protocol.

A probe prints one line for each thing that a user could do. The users come from a file with the output of `cairn gateway user list --json`.
"""
import json
import os
import random
import struct
import sys
from collections import Counter
from pathlib import Path

from address_clients import smb

USER_OBJ, USER, GROUP_OBJ, GROUP, MASK, OTHER = 1, 2, 4, 8, 16, 32
# The ACLs of the second part give the others nothing that a group or the mask lacks. The third part has only modes.
PARTS = ('any-acls', 'usual-acls', 'modes')
DIRECTORIES = [f'{part}/{top}{below}' for part in PARTS for top in 'abcd' for below in ('', '/x', '/y')]
FILES = [f'{directory}/{name}' for directory in (*PARTS, *DIRECTORIES) for name in ('123456789' if directory in PARTS else '12')]
OF_FILES = {'find', 'read', 'write', 'truncate', 'touch'}
OF_DIRECTORIES = {'find', 'list', 'create', 'link', 'move-in', 'touch'}
TREES = {'live': 'shared/rights', 'snapshot': 'snapshots/rights/shared/rights'}


def users(listing):
    return [user for user in json.loads(Path(listing).read_text())['users'] if user['name'].startswith('member')]


def groups_of(user):
    return [user['gid'], *(group['gid'] for group in user['groups'])]


def random_acl(choose, mode, uids, gids, of_every_group):
    def bits():
        return choose.choice((0, 4, 5, 6, 7, 7))
    entries = [(USER_OBJ, mode >> 6, 0), *((USER, bits(), uid) for uid in uids if choose.random() < 0.3),
               (GROUP_OBJ, bits() | of_every_group, 0), *((GROUP, bits() | of_every_group, gid) for gid in gids if choose.random() < 0.15),
               (MASK, mode >> 3, 0), (OTHER, mode, 0)]
    return struct.pack('<I', 2) + b''.join(struct.pack('<HHI', tag, allowed & 7, number) for tag, allowed, number in entries)


def make(listing, seed):
    choose = random.Random(int(seed))
    uids = sorted(user['uid'] for user in users(listing))
    gids = sorted({gid for user in users(listing) for gid in groups_of(user)})
    os.umask(0o022)
    for part in PARTS:
        os.makedirs(f'/archive/shared/rights/{part}')
    for name in DIRECTORIES + FILES:
        path = Path('/archive/shared/rights', name)
        if name in FILES:
            path.write_text('x')
        else:
            path.mkdir()
        classes = (0, 2, 4, 4, 6, 6) if name in FILES else (0, 1, 4, 5, 5, 5, 7, 7, 7)
        mode = sum(choose.choice(classes) << shift for shift in (0, 3, 6))
        of_every_group = 0
        if name.startswith('usual-acls'):
            mode |= (mode & 7) << 3
            of_every_group = mode & 7 | (name in DIRECTORIES)
        os.chown(path, choose.choice([0, *uids]), choose.choice([0, *gids]))
        path.chmod(mode)
        if not name.startswith('modes') and choose.random() < (0.7 if name in FILES else 0.4):
            os.setxattr(path, 'system.posix_acl_access', random_acl(choose, mode, uids, gids, of_every_group))


def probe(user, tree, attempts, refusals):
    for name in (*PARTS, *DIRECTORIES, *FILES):
        for right in sorted(attempts.keys() & (OF_FILES if name in FILES else OF_DIRECTORIES)):
            try:
                attempts[right](name)
            except refusals:
                continue
            print(tree, user['name'], right, name, flush=True)


def posix_attempts(top):
    def write(name):
        descriptor = os.open(top / name, os.O_WRONLY)
        try:
            os.write(descriptor, b'x')
        finally:
            os.close(descriptor)

    def own_file():
        path = top.with_name(os.urandom(6).hex())
        path.touch()
        return path

    def new(name):
        return top / name / os.urandom(6).hex()
    return {'find': lambda name: os.stat(top / name), 'read': lambda name: (top / name).read_bytes(), 'write': write,
            'truncate': lambda name: os.truncate(top / name, random.randint(1, 4000)), 'touch': lambda name: os.utime(top / name),
            'list': lambda name: os.listdir(top / name), 'create': lambda name: os.mkdir(new(name)),
            'link': lambda name: os.link(own_file(), new(name)), 'move-in': lambda name: os.rename(own_file(), new(name))}


def as_user(user, work):
    child = os.fork()
    if child == 0:
        os.setgroups(groups_of(user))
        os.setgid(user['gid'])
        os.setuid(user['uid'])
        work()
        os._exit(0)
    assert os.waitpid(child, 0)[1] == 0


def probe_mount(listing, root, snapshots='snapshots'):
    """It runs on a host, and on the kernel's NFS client."""
    for user in users(listing):
        for tree, top in TREES.items():
            attempts = posix_attempts(Path(root, top.replace('snapshots', snapshots)))
            as_user(user, lambda user=user, tree=tree, attempts=attempts: probe(user, tree, attempts, OSError))


def smb_attempts(link, top):
    def path(name):
        return f'{top}/{name}'.replace('/', '\\')

    def use(name, access, work=lambda file: None):
        file = link.create(path(name), DesiredAccess=access, CreateDisposition=1, ShareAccess=7)
        try:
            work(file)
        finally:
            link.close(file)
    return {'find': lambda name: use(name, 0x80), 'read': lambda name: use(name, 1, lambda file: link.read(file, 0, 1)),
            'write': lambda name: use(name, 2, lambda file: link.write(file, b'x', 0)), 'list': lambda name: link.list(path(name)),
            'create': lambda name: link.mkdir(path(f'{name}/{os.urandom(6).hex()}'))}


def probe_smb(listing):
    from samba import NTSTATUSError
    for user in users(listing):
        for tree, top in TREES.items():
            share, below = top.split('/', 1)
            probe(user, tree, smb_attempts(smb(share=share, user=user['name']), below), NTSTATUSError)


def compare(directory, ganesha_major):
    found = {way: {tuple(line.split()) for line in Path(directory, way).read_text().splitlines() if line.startswith(tuple(TREES))}
             for way in ('mount', 'smb', 'nfs')}
    counts = {way: Counter((tree, name.split('/')[0], right) for tree, _, right, name in rights) for way, rights in found.items()}
    print('tree part right', *found)
    for row in sorted(counts['mount']):
        print(*row, *(counts[way][row] for way in found))
    for way in ('smb', 'nfs'):
        assert found[way] <= found['mount'], f'{way} gives more than the mount: {sorted(found[way] - found["mount"])}'
        assert any(right == 'write' and name.startswith('any-acls') for _, _, right, name in found[way]), f'{way} refuses everything'
    reads_acls = int(ganesha_major) > 4
    equal = ('modes', 'usual-acls') if reads_acls else ('modes',)
    refused = [(tree, user, right, name) for tree, user, right, name in sorted(found['mount'] - found['nfs'])
               if name.startswith(equal) or (name in PARTS and not (reads_acls and right == 'list'))]
    if reads_acls:
        # On any file system, this Ganesha lists a directory only for a user who may also search it.
        refused = [(tree, user, right, name) for tree, user, right, name in refused
                   if right != 'list' or (tree, user, 'find', name + '/1') in found['mount']]
    assert not refused, f'NFS refuses what the mount allows: {refused}'


def begin_team_work():
    link = smb(user='member1')
    link.mkdir('by-smb')
    link.savefile('by-smb\\report', b'first')


def work_by_nfs(listing):
    def work():
        os.umask(0o007)
        Path('/run/nfs/shared/by-smb/report').write_text('second')
        Path('/run/nfs/shared/by-smb/by-nfs').mkdir()
        Path('/run/nfs/shared/by-smb/by-nfs/note').write_text('first')
    as_user(users(listing)[1], work)


def end_team_work():
    link = smb(user='member3')
    assert link.loadfile('by-smb\\report') == b'second'
    for name in ('report', 'by-nfs\\note', 'by-nfs\\reply'):
        link.savefile('by-smb\\' + name, b'third')


if __name__ == '__main__':
    globals()[sys.argv[1]](*sys.argv[2:])
