"""ransomware.py fill|verify SHARE FILES, or attack SHARE FILES DIRECTORY: the share of RansomwareTest.

The attack starts a Samba in a network namespace of its own, with the configuration of deploy/, and works through it.
"""
import ctypes
import os
import random
import re
import shutil
import socket
import subprocess
import sys
import time
from concurrent.futures import ProcessPoolExecutor
from functools import partial
from pathlib import Path

USER = 'www-data'
FILES_PER_FOLDER = 500
CONNECTIONS = 8
YEAR_2015 = 1_420_070_400
# Samba's Python client knows no other port.
SMB_PORT = 445
CLONE_NEWNET = 0x40000000
SAMPLE = Path(__file__).parents[7] / 'deploy/gateways/smb.conf'


def names(count):
    return [f'{number // FILES_PER_FOLDER}/{number}.jpg' for number in range(count)]


def contents(name):
    generator = random.Random(name)
    return generator.randbytes(generator.randint(1, 4096))


def fill(share, count):
    for name in names(count):
        file = share / name
        if not file.parent.exists():
            file.parent.mkdir(parents=True)
            shutil.chown(file.parent, USER)
        file.write_bytes(contents(name))
        shutil.chown(file, USER)
        os.utime(file, (YEAR_2015, YEAR_2015))


def verify(share, count):
    assert sorted(str(file.relative_to(share)) for file in share.glob('*/*')) == sorted(names(count))
    for name in names(count):
        assert (share / name).read_bytes() == contents(name), name


def start_samba(share, directory):
    assert ctypes.CDLL(None).unshare(CLONE_NEWNET) == 0
    subprocess.run(['ip', 'link', 'set', 'lo', 'up'], check=True)
    home = directory / 'samba'
    home.mkdir()
    directory.chmod(0o755)
    own = [f'smb ports = {SMB_PORT}', 'interfaces = 127.0.0.1', 'bind interfaces only = yes', f'log file = {home}/log']
    own += [f'{kind} = {home}' for kind in ('private dir', 'lock directory', 'state directory', 'cache directory', 'pid directory')]
    own.append(f'ncalrpc dir = {home}/ncalrpc')
    config = home / 'smb.conf'
    config.write_text(re.sub('smb ports.*', '\n'.join(own), SAMPLE.read_text().replace('= /archive', f'= {share.parent}')))
    subprocess.run(['smbpasswd', '-c', config, '-s', '-a', USER], input=b'secret\nsecret\n', check=True)
    server = subprocess.Popen(['smbd', '--foreground', '-s', config], stdin=subprocess.DEVNULL)
    while server.poll() is None:
        with socket.socket() as probe:
            if probe.connect_ex(('127.0.0.1', SMB_PORT)) == 0:
                return server, config
        time.sleep(0.1)
    raise AssertionError((home / 'log').read_text())


def encrypt(config, chosen):
    from samba import credentials
    from samba.samba3 import libsmb_samba_internal, param
    settings = param.get_context()
    settings.load(str(config))
    login = credentials.Credentials()
    login.guess(settings)
    login.parse_string(USER + '%secret')
    link = libsmb_samba_internal.Conn('127.0.0.1', 'shared', settings, login)
    link.settimeout(200_000)
    for name in chosen:
        path = name.replace('/', '\\')
        file = link.create(path, DesiredAccess=3, CreateDisposition=1)
        link.write(file, os.urandom(len(contents(name))), 0)
        link.close(file)
        link.rename(path, path + '.locked')


def attack(share, count, directory):
    server, config = start_samba(share, Path(directory))
    try:
        with ProcessPoolExecutor(CONNECTIONS) as pool:
            list(pool.map(partial(encrypt, config), [names(count)[first::CONNECTIONS] for first in range(CONNECTIONS)]))
    finally:
        server.terminate()
        server.wait()


if __name__ == '__main__':
    {'fill': fill, 'verify': verify, 'attack': attack}[sys.argv[1]](Path(sys.argv[2]), int(sys.argv[3]), *sys.argv[4:])
