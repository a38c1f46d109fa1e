"""gateway_rates.py STEP [OPTION]: a step of it-tests/bench/gateways.sh."""
import os
import pwd
import socket
import statistics
import struct
import sys
import time

from acknowledgements import S3, WITH_S3, Nfs, Smb, start_gateways
from gateways import sh

MIB = os.urandom(1 << 20)
LARGE_MIB, SMALL_FILES = 256, 50
COMMIT, GETFH, LOOKUP, PUTFH, PUTROOTFH, WRITE = 5, 10, 15, 22, 24, 38
# The tests' nodes do without the optimising compiler.
del os.environ['CAIRN_HEAP']


def set_up():
    sh('cairn up --at-boot --data-size 8G --listen $ADDRESS /archive')
    start_gateways()
    with open('large', 'wb') as file:
        file.writelines([MIB] * LARGE_MIB)


def rate(amount, action):
    rates = []
    for run in range(4):
        began = time.monotonic()
        action(run)
        rates.append(amount / (time.monotonic() - began))
        # No run pays for the previous one.
        os.fsync(os.open('/archive', os.O_RDONLY))
    return statistics.median(rates[1:])


def numbers(*values):
    return struct.pack(f'>{len(values)}I', *values)


def stream_by_nfs(path):
    """Sends unstable WRITEs of 1 MiB and one COMMIT, as Linux does. libnfs 4 cannot send such large calls."""
    lookups = [numbers(LOOKUP, len(name)) + name.encode() + bytes(-len(name) % 4) for name in ['shared', *path.split('/')]]
    with socket.create_connection(('127.0.0.1', 2049)) as link, link.makefile('rb') as replies:
        def compound(*operations):
            head = numbers(0, 2, 100003, 4, 1, 1, 20, 0, 0, pwd.getpwnam('alice').pw_uid, 0, 0, 0, 0, 0, 0, len(operations))
            call = b''.join([os.urandom(4), head, *operations])
            link.sendall(numbers(1 << 31 | len(call)) + call)
            reply = replies.read(int.from_bytes(replies.read(4)) & 0x7fffffff)
            assert reply[24:28] == numbers(0), reply
            return reply[36 + 8 * len(operations):]

        file = numbers(PUTFH) + compound(numbers(PUTROOTFH), *lookups, numbers(GETFH))
        for number in range(LARGE_MIB):
            compound(file, numbers(WRITE, 0, 0, 0, 0, 0, number << 20, 0, len(MIB)) + MIB)
        compound(file, numbers(COMMIT, 0, 0, 0))


def write_large(client, path):
    if isinstance(client, S3):
        with open('large', 'rb') as file:
            client.put(path, file)
        return
    file = client.open(path)
    if isinstance(client, Nfs):
        stream_by_nfs(path)
    else:
        for number in range(LARGE_MIB):
            client.write(file, MIB, number << 20)
    client.close(file)


def report(client, option):
    client.save('first')
    large = rate(LARGE_MIB, lambda run: write_large(client, client.path(f'large{run}')))
    small = rate(SMALL_FILES, lambda run: [client.put(client.path(f'{run}-{number}'), MIB[:2048]) for number in range(SMALL_FILES)])
    print(f'rate: {type(client).__name__:3} {option:9} {large:5.0f} MiB/s {small:5.0f} files/s')
    sh('rm /archive/s*/*/large*')


def measure(option):
    sh(f'cairn restart -o {option} /archive')
    for kind in [Smb, Nfs, S3][:2 + WITH_S3]:
        report(kind(os.getpid()), option)


if __name__ == '__main__':
    globals()[sys.argv[1]](*sys.argv[2:])
