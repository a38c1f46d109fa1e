"""address_clients.py STEP ARGUMENT...: the clients of shared-address.sh.

A writer prints the number of each acknowledged file. It repeats a call only after a broken connection, and ends at any other error.
"""
import fcntl
import itertools
import os
import socket
import sys
import time
from pathlib import Path

from refusals import refused

ADDRESS = '10.78.0.100'
# As in Windows and boto3. So only a reset by the next holder can end a wait in time.
TIMEOUT_SECONDS = 60
PART = bytes(range(256)) * (5 << 12)


def contents(number):
    """A full volume takes only empty files."""
    return b'' if any(word.startswith('empty') for word in sys.argv) else b'%7d\n' % number * 1000


def smb(host=ADDRESS, share='shared', user='alice'):
    from samba import credentials
    from samba.samba3 import libsmb_samba_internal, param
    socket.create_connection((host, 445), 1).close()
    settings = param.get_context()
    settings.load('/dev/null')
    login = credentials.Credentials()
    login.guess(settings)
    login.parse_string(user + '%secret')
    login.set_kerberos_state(credentials.DONT_USE_KERBEROS)
    link = libsmb_samba_internal.Conn(host, share, settings, login)
    link.settimeout(TIMEOUT_SECONDS * 1000)
    return link


def s3(host=ADDRESS):
    import boto3
    from botocore.config import Config
    name, secret = os.environ['S3_KEY'].split(':')
    return boto3.client('s3', 'us-east-1', endpoint_url=f'http://{host}:7070', aws_access_key_id=name, aws_secret_access_key=secret,
                        config=Config(connect_timeout=1, read_timeout=TIMEOUT_SECONDS, retries={'total_max_attempts': 1}, proxies={}))


def write(save):
    for number in itertools.count():
        while not save(number):
            time.sleep(0.3)
        print(number)
        time.sleep(0.5)


def write_smb(name):
    from samba import NTSTATUSError, ntstatus
    broken = [getattr(ntstatus, 'NT_STATUS_' + word) for word in
              ('CONNECTION_DISCONNECTED', 'CONNECTION_RESET', 'CONNECTION_REFUSED', 'IO_TIMEOUT', 'HOST_UNREACHABLE')]
    link = smb()
    link.mkdir(f'smb-{name}')

    def save(number):
        nonlocal link
        try:
            link = link or smb()
            file = link.create(f'smb-{name}\\{number}', DesiredAccess=3, CreateDisposition=5)
            link.write(file, contents(number), 0)
            link.close(file)
        except (OSError, NTSTATUSError) as error:
            if isinstance(error, NTSTATUSError) and error.args[0] not in broken:
                raise
            link = None
        return link
    write(save)


def write_s3(name):
    from botocore import exceptions
    client = s3()
    client.create_bucket(Bucket=f's3-{name}')

    def save(number):
        try:
            return client.put_object(Bucket=f's3-{name}', Key=str(number), Body=contents(number))
        except (exceptions.ConnectionError, exceptions.HTTPClientError):
            return False
    write(save)


def write_nfs(name):
    """It runs on the kernel's client, which must hide every fault. One locked file and one of a snapshot stay open."""
    top = Path(f'/run/nfs/shared/nfs-{name}')
    top.mkdir()
    log = os.open(top / 'log', os.O_CREAT | os.O_RDWR)
    fcntl.lockf(log, fcntl.LOCK_EX)
    old = os.open('/run/nfs/snapshots/first/shared/letter', os.O_RDONLY | os.O_DIRECT)
    refused('Permission denied', os.listdir, '/run/nfs/snapshots/first/.cairn')

    def save(number):
        os.write(log, contents(number))
        (top / str(number)).write_bytes(contents(number))
        os.fsync(log)
        assert os.pread(old, 99, 0) == b'letter\n'
        return True
    write(save)


def verify(protocol, name, last):
    """It runs on a host."""
    top = Path('/archive', 's3' if protocol == 's3' else 'shared', f'{protocol}-{name}')
    numbers = range(int(last) + 1)
    lost = [number for number in numbers if (top / str(number)).read_bytes() != contents(number)]
    assert not lost, f'{top} has lost {lost}'
    if protocol == 'nfs':
        with open(top / 'log', 'r+b') as log:
            assert log.read().startswith(b''.join(map(contents, numbers))), 'the open file has lost bytes'
            refused('unavailable', fcntl.lockf, log, fcntl.LOCK_EX | fcntl.LOCK_NB)


def share_modes():
    first, second = smb('10.78.0.1'), smb('10.78.0.2')
    exclusive = {'DesiredAccess': 3, 'ShareAccess': 0, 'CreateDisposition': 3}
    file = first.create('document', **exclusive)
    refused('share access', second.create, 'document', **exclusive)
    first.close(file)
    second.close(second.create('document', **exclusive))


def smb_snapshots():
    link = smb(share='snapshots')
    assert link.loadfile('first\\shared\\letter') == b'letter\n'
    refused('Access Denied', link.loadfile, 'first\\.cairn\\gateway\\settings.json')


def outlive_session(user, signals):
    link = smb(user=user)
    link.savefile('before', b'')
    Path(signals + '.open').touch()
    while not Path(signals + '.ended').exists():
        time.sleep(0.2)
    from samba import NTSTATUSError
    try:
        link.savefile('after', b'')
    except NTSTATUSError:
        return
    raise AssertionError(f'the session of {user} still writes')


def put_private():
    client = s3()
    client.create_bucket(Bucket='private')
    client.put_object(Bucket='private', Key='passport', Body=b'private')


def begin_upload(bucket):
    client = s3()
    client.create_bucket(Bucket=bucket)
    upload = client.create_multipart_upload(Bucket=bucket, Key='large')['UploadId']
    client.upload_part(Bucket=bucket, Key='large', UploadId=upload, PartNumber=1, Body=PART)


def complete_upload(bucket):
    client = s3()
    upload = {'Bucket': bucket, 'Key': 'large', 'UploadId': client.list_multipart_uploads(Bucket=bucket)['Uploads'][0]['UploadId']}
    client.upload_part(**upload, PartNumber=2, Body=b'end')
    parts = [{'PartNumber': part['PartNumber'], 'ETag': part['ETag']} for part in client.list_parts(**upload)['Parts']]
    client.complete_multipart_upload(**upload, MultipartUpload={'Parts': parts})
    assert client.get_object(Bucket=bucket, Key='large')['Body'].read() == PART + b'end'


def list_buckets(host):
    s3(host).list_buckets()


if __name__ == '__main__':
    globals()[sys.argv[1]](*sys.argv[2:])
