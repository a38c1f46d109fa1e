"""acknowledgements.py STEP ARGUMENT...: real clients record what the gateways acknowledge, while the gateways' node is killed or evicted.

It runs on the host of gateways.sh. The gateways serve /archive, and /b and /c are the cluster's other members. A client repeats a call only
after a broken connection, or if the server tells it to. Any other error fails the test.
"""
import json
import os
import random
import re
import shutil
import subprocess
import sys
import time
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from ctypes import c_uint64
from pathlib import Path

import gateways
import samba
from gateways import eventually, follow, sh
from samba import credentials, ntstatus
from samba.samba3 import libsmb_samba_internal, param

WITH_S3 = shutil.which('versitygw') is not None
# Each script prints a line when the node has stopped answering.
FAULTS = {
    'kill': 'kill -KILL $node; echo',
    # The other member needs the stopped node's locks.
    'evict': 'kill -STOP $node; echo; ls -lR /b/shared >/dev/null; kill -CONT $node',
    # execve(2) gives the process new random addresses.
    'kill_in_restart': '''first=$(cksum </proc/$node/auxv); cairn restart --force /archive >&2 &
        while [ "$(cksum </proc/$node/auxv)" = "$first" ]; do sleep 0.1; done
        kill -KILL $node; echo''',
}


class Loss(Exception):
    """The volume lacks something that a client was told."""


class Client:
    """Works in a directory of its own. `files` has the contents that were acknowledged, and None for a directory."""
    top = '/b/shared'

    def __init__(self, seed):
        self.directory = f'{type(self).__name__.lower()}-{seed}'
        self.random = random.Random(self.directory)
        self.files, self.modes = {}, {}
        self.link = None
        self.breaks = self.acknowledged = 0
        self.insist(self.mkdir, self.directory)

    def insist(self, call, *arguments):
        end = time.monotonic() + 200
        while True:
            try:
                self.link = self.link or self.connect()
                return call(*arguments)
            except Exception as error:
                is_transient = re.search('NFS4ERR_(GRACE|DELAY|EXPIRED|STALE_CLIENTID)', str(error))
                if time.monotonic() > end or not (self.is_broken(error) or is_transient):
                    raise
                if self.is_broken(error):
                    self.disconnect(error)
                elif re.search('EXPIRED|STALE_CLIENTID', str(error)):
                    self.link = None
                time.sleep(0.5)

    def disconnect(self, error):
        if self.link:
            print(f'{self.directory}: {error}')
            self.breaks += 1
        self.link = None

    def path(self, name):
        return f'{self.directory}/{name}'

    def contents(self):
        return self.random.randbytes(self.random.choice([1, 100, 4096, 4097, 20_000]))

    def save(self, name):
        contents = self.contents()
        self.insist(self.put, self.path(name), contents)
        self.files[name] = contents
        self.acknowledged += 1

    def step(self, kind):
        old = self.random.choice(sorted(name for name in self.files if name.startswith('file')) or [None])
        new = f'file{self.acknowledged}'
        if kind in ('create', 'overwrite') or not old:
            self.save(old if old and kind == 'overwrite' else new)
            return
        if kind == 'mkdir':
            self.insist(self.mkdir, self.path('dir' + new))
            self.files['dir' + new] = None
        elif kind == 'remove':
            self.insist(self.remove, self.path(old))
            del self.files[old]
        elif kind == 'rename':
            self.insist(self.rename, self.path(old), self.path(new))
            self.files[new] = self.files.pop(old)
        elif kind == 'chmod':
            self.modes[old] = 0o600 | self.random.randrange(0o100)
            self.insist(self.call, 'chmod', self.path(old), self.modes[old])
        else:
            self.files[old] = self.files[old][:len(self.files[old]) // 2]
            self.insist(self.call, 'truncate', self.path(old), c_uint64(len(self.files[old])))
        self.acknowledged += 1

    def finish(self, draft, contents):
        """Closes a file that was written before the fault. A client that gets an error for it saves again."""
        try:
            self.close(draft)
            self.files['draft'] = contents
        except Exception as error:
            if not self.is_broken(error):
                raise
            self.disconnect(error)
            self.save('draft')

    def verify(self):
        directory = Path(self.top, self.directory)
        found = {path.name: None if path.is_dir() else path.read_bytes() for path in directory.glob('[!.]*')}
        wrong = sorted({name for name, _ in found.items() ^ self.files.items()})
        wrong += [name for name, mode in self.modes.items() if name in found and (directory / name).stat().st_mode & 0o777 != mode]
        if wrong:
            raise Loss(f'{directory} differs in {wrong}')
        print(f'{self.directory}: {self.acknowledged} acknowledgements hold, after {self.breaks} broken connections')


class Smb(Client):
    kinds = ['create', 'overwrite', 'mkdir', 'remove', 'rename']

    def connect(self):
        settings = param.get_context()
        settings.load('/dev/null')
        user = credentials.Credentials()
        user.guess(settings)
        user.parse_string('alice%secret')
        link = libsmb_samba_internal.Conn('127.0.0.1', 'shared', settings, user)
        link.settimeout(200_000)
        return link

    def is_broken(self, error):
        return isinstance(error, samba.NTSTATUSError) and error.args[0] in (
            ntstatus.NT_STATUS_CONNECTION_DISCONNECTED, ntstatus.NT_STATUS_CONNECTION_RESET, ntstatus.NT_STATUS_CONNECTION_REFUSED,
            ntstatus.NT_STATUS_IO_TIMEOUT)

    def path(self, name):
        return f'{self.directory}\\{name}'

    def open(self, path):
        return self.link.create(path, DesiredAccess=3, CreateDisposition=5)

    def write(self, file, contents, offset=0):
        self.link.write(file, contents, offset)

    def close(self, file):
        self.link.close(file)

    def put(self, path, contents):
        file = self.open(path)
        self.write(file, contents)
        self.close(file)

    def mkdir(self, path):
        self.link.mkdir(path)

    def remove(self, path):
        self.link.unlink(path)

    def rename(self, old, new):
        self.link.rename(old, new)


class Nfs(Client):
    kinds = [*Smb.kinds, 'chmod', 'truncate']
    put = Smb.put

    def connect(self):
        return gateways.nfs_client()

    def is_broken(self, error):
        return isinstance(error, OSError) and 'NFS4ERR' not in str(error)

    def call(self, name, *arguments):
        return self.link.call(name, *(f'/{one}'.encode() if isinstance(one, str) else one for one in arguments))

    def open(self, path):
        # libnfs 4 creates files only exclusively.
        with suppress(FileExistsError):
            return self.link.open('/' + path, os.O_CREAT | os.O_RDWR)
        return self.link.open('/' + path, os.O_RDWR | os.O_TRUNC)

    def write(self, file, contents, offset=0):
        # libnfs 4 cannot encode a call of 4 KiB.
        for at in range(0, len(contents), 3000):
            piece = contents[at:at + 3000]
            assert self.call('pwrite', file, c_uint64(offset + at), c_uint64(len(piece)), piece) == len(piece)

    def close(self, file):
        self.call('fsync', file)
        self.call('close', file)

    def mkdir(self, path):
        self.call('mkdir', path)

    def remove(self, path):
        self.call('unlink', path)

    def rename(self, old, new):
        self.call('rename', old, new)


class S3(Client):
    kinds = ['create', 'overwrite', 'remove']
    top = '/b/s3'

    def connect(self):
        return gateways.s3_client()

    def is_broken(self, error):
        from botocore.exceptions import ConnectionClosedError, EndpointConnectionError
        return isinstance(error, (ConnectionClosedError, EndpointConnectionError))

    def path(self, name):
        return name

    def put(self, path, contents):
        self.link.put_object(Bucket=self.directory, Key=path, Body=contents)

    def mkdir(self, path):
        self.link.create_bucket(Bucket=path)

    def remove(self, path):
        self.link.delete_object(Bucket=self.directory, Key=path)


def make_cluster():
    join = ''
    for number, (name, mount) in enumerate([('b', '/b'), ('c', '/c'), ('a', '--at-boot /archive')]):
        said = sh(f'''truncate -s 3G {name}.img
            cairn up {join} --state /root/{name} --listen 127.0.0.{number + 2} --device {name}.img {mount}''')
        join = re.search(r'--join \S+|$', said)[0]


def start_gateways():
    follow('smb', 'Mount')
    for guide in ['smb', 'nfs', 's3'][:2 + WITH_S3]:
        follow(guide, 'Start')
    sh(r'printf "secret\nsecret\n" | smbpasswd -s -a alice')


def metric(name):
    address = json.loads(Path('/root/a/running.json').read_text())['http']
    with urllib.request.urlopen(f'http://{address}/metrics') as reply:
        return float(re.search(rf'^{name}\b\S* (\S+)', reply.read().decode(), re.M)[1])


def count_commits():
    sh('mkdir small; for number in $(seq 50); do echo $number >small/$number; done')
    eventually(lambda: gateways.smbclient('ls'))
    before = metric('cairn_commit_seconds_count')
    gateways.smbclient('lcd small; prompt; mput *')
    commits = metric('cairn_commit_seconds_count') - before
    print(f'50 small files through SMB cost {commits:.0f} commits')
    assert 50 <= commits <= 100


def await_protection():
    eventually(lambda: sh('cairn status /archive | grep "survives *any one machine"'))


def strike(fault, node):
    """Returns when the fault has begun."""
    script = subprocess.Popen(['bash', '-c', f'node={node}; {FAULTS[fault]}'], stdout=subprocess.PIPE)
    script.stdout.readline()
    return script


def node_pid():
    return int(sh('systemctl show -P MainPID cairn-archive'))


def work(clients, seed, each_step=lambda: None):
    dice = random.Random(seed)
    for _ in range(100):
        each_step()
        client = dice.choice(clients)
        client.step(dice.choice(client.kinds))


def play(fault, seed):
    await_protection()
    node = node_pid()
    clients = [kind(seed) for kind in [Smb, Nfs, S3][:2 + WITH_S3]]
    # These clients overwrite a document, and close it only after the fault has begun.
    writers = [Smb(seed + 'a'), Nfs(seed + 'a'), Nfs(seed + 'b')]
    for writer in writers:
        writer.save('draft')
    drafts = [(writer.insist(writer.open, writer.path('draft')), writer.contents()) for writer in writers]
    # libnfs renews its lease only by using a file.
    work(clients, seed, lambda: [writers[nfs].link.read(drafts[nfs][0]) for nfs in (1, 2)])
    for writer, draft in zip(writers, drafts, strict=True):
        writer.write(*draft)
    with strike(fault, node), ThreadPoolExecutor(8) as threads:
        calls = [threads.submit(client.step, 'create') for client in clients[1:]] + [threads.submit(writers[1].finish, *drafts[1])]
        # Samba's library works only on the main thread.
        clients[0].step('create')
        for call in calls:
            call.result()
    for late in 0, 2:
        writers[late].finish(*drafts[late])
    for client in clients + writers:
        client.verify()
        assert client.breaks > 0, f'the server of {client.directory} has outlived the fault'


def omit_the_option(seed):
    """A periodic commit may save everything by chance, so the search has several tries."""
    sh('cairn restart -o nogateway /archive')
    with suppress(Loss):
        for attempt in range(3):
            await_protection()
            node, clients = node_pid(), [Smb(f'{seed}-{attempt}'), Nfs(f'{seed}-{attempt}')]
            work(clients, seed)
            clients[0].step('create')
            strike('kill', node).wait()
            for client in clients:
                client.verify()
        raise AssertionError('the clients find no loss although the mount lacks the option')


if __name__ == '__main__':
    globals()[sys.argv[1]](*sys.argv[2:])
