"""gateways.py STEP: a step of GatewaysTest, on the host of gateways.sh. The servers use /archive, and /other is a second node's mount."""
import fcntl
import os
import pwd
import re
import signal
import subprocess
import sys
import time
from pathlib import Path

from nfs_client import UNLOCK, NfsClient
from refusals import refused

UP = 'cairn up --at-boot --data-size 1G --listen $ADDRESS /archive'
SHARED = Path('/other/shared')
BUCKET = Path('/other/s3/bucket')
OFFLINE = 0x1000
PART = bytes(range(256)) * (5 << 12)


def sh(script: str) -> str:
    print('$', script.strip())
    ran = subprocess.run(['bash', '-ec', script], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    print(ran.stdout, end='')
    assert ran.returncode == 0, ran.stdout
    return ran.stdout


def commands(guide: str, heading: str) -> str:
    """Returns the commands below a heading of a guide."""
    section = Path(f'/usr/share/doc/cairn/docs/guides/{guide}.md').read_text().split(f'\n## {heading}\n')[1].split('\n## ')[0]
    return '\n'.join(re.findall('^    (.*)', section, re.M))


def follow(guide: str, heading: str) -> str:
    return sh(commands(guide, heading))


def eventually(action):
    end = time.monotonic() + 180
    while True:
        try:
            return action()
        except (AssertionError, OSError):
            if time.monotonic() > end:
                raise
            time.sleep(1)


def release(path: Path) -> int:
    version = int(sh(f'cairn stat -s data_version {path} 2>/dev/null'))
    sh(f'cairn release -V {version} {path}')
    return version


def mount() -> None:
    sh(UP)


def s3_needs_the_option() -> None:
    refused('cairn-s3@archive.service failed', follow, 's3', 'Start')
    sh('grep "run cairn restart -o gateway /archive$" /var/log/units; systemctl disable --now cairn-s3@archive; userdel cairn-s3')


def join() -> None:
    sh('mkdir /other; umask 077; cairn secret /archive >secret; cairn mount -o secret=/root/secret,state=/root/other $ADDRESS:/ /other')


def smbclient(commands: str, share: str = 'shared') -> str:
    return sh(f"smbclient -t 200 -U alice%secret //127.0.0.1/{share} -c '{commands}'")


def dos_attributes(name: str) -> int:
    return int(re.search(r'^attributes: .*\((\w+)\)', smbclient(f'allinfo {name}'), re.M)[1], 16)


def smb() -> None:
    follow('smb', 'Start')
    sh(r'printf "secret\nsecret\n" | smbpasswd -s -a alice; echo first >first')
    eventually(lambda: smbclient('ls'))
    # The guide's first step comes late, as on a gateway of version 0.8.
    eventually(lambda: smbclient('ls') + sh("cairn status /archive | grep -A3 'gateway-unsafe' | grep 'cairn restart -o gateway /archive'"))
    follow('smb', 'Mount')
    assert 'gateway-unsafe' not in smbclient('ls') + sh('cairn status --json /archive || true')
    smbclient('put first hidden; setmode hidden +h; put first report')
    (SHARED / 'cold').write_text('first\n')
    stored = dos_attributes('hidden')
    assert stored & 2 and not stored & OFFLINE and not dos_attributes('cold') & OFFLINE

    # No agent runs, so a recall would never end.
    release(SHARED / 'cold')
    version = release(SHARED / 'hidden')
    assert sorted(re.findall(r'^  (\w+) +[A-Z]*[oO][A-Z]* +6 ', smbclient('ls; du'), re.M)) == ['cold', 'hidden']
    assert dos_attributes('hidden') == stored | OFFLINE
    refused('No data', os.getxattr, SHARED / 'cold', 'user.DOSATTRIB')
    sh(f'cairn stage -V {version} first {SHARED}/hidden')
    assert dos_attributes('hidden') == stored

    smbclient(r'mkdir gone; put first gone\letter; put first gone\letter:Zone.Identifier; get gone\letter:Zone.Identifier stream')
    sh(r'{ printf "AFP\0\0\0\1\0\0\0\0\0\x80\0\0\0TEXTttxt"; head -c 36 /dev/zero; } >finder; head -c 200000 /dev/urandom >fork')
    smbclient('cd gone; put finder letter:AFP_AfpInfo; put fork letter:AFP_Resource; get letter:AFP_AfpInfo 1; get letter:AFP_Resource 2')
    sh('cmp first stream; cmp finder 1; cmp fork 2')

    follow('smb', 'Previous versions')
    (SHARED / 'report').write_text('second\n')
    sh('cairn snapshot create daily-2020-01-02T00 /archive')
    (SHARED / 'report').write_text('third\n')
    daily, manual = sorted(re.findall('^@GMT-.*', smbclient('allinfo report'), re.M))
    smbclient(rf'get {manual}\report 1; get {daily}\report 2; get report 3')
    assert sh('cat 1 2 3') == 'first\nsecond\nthird\n'

    sh(f'rm -r {SHARED}/gone')
    follow('smb', 'Snapshots')
    eventually(lambda: smbclient(r'cd daily-2020-01-02T00\shared\gone; get letter 1; get letter:Zone.Identifier 2', 'snapshots'))
    sh('cmp first 1; cmp first 2')


def nfs_client() -> NfsClient:
    return NfsClient(pwd.getpwnam('alice').pw_uid)


def nfs_names() -> set[str]:
    return {line.split()[-1] for line in sh("nfs-ls 'nfs://127.0.0.1/shared?version=4'").splitlines()}


def lock_elsewhere(name: str) -> None:
    with open(SHARED / name, 'r+') as file:
        fcntl.lockf(file, fcntl.LOCK_EX | fcntl.LOCK_NB)


def nfs() -> None:
    assert commands('nfs', 'Mount') == commands('s3', 'Mount') == commands('smb', 'Mount')
    follow('nfs', 'Start')
    names = eventually(nfs_names)
    # The server begins with a grace period.
    eventually(lambda: nfs_client().open('/report'))
    client = nfs_client()
    file = client.open('/file', os.O_CREAT | os.O_RDWR)
    client.write(file, b'by NFS')
    assert (SHARED / 'file').read_bytes() == b'by NFS' and client.size('/file') == 6
    (SHARED / 'file').write_bytes(b'by another node')
    assert client.size('/file') == 15 and client.read(file) == b'by another node'

    refused('NOENT', client.size, '/new')
    for text in b'one', b'another':
        (SHARED / 'draft').write_bytes(text)
        (SHARED / 'draft').rename(SHARED / 'new')
        assert client.read(client.open('/new')) == text
        assert nfs_names() == names | {'file', 'new'}
    (SHARED / 'new').unlink()
    refused('NOENT', client.size, '/new')
    (SHARED / 'many').mkdir()
    for number in range(300):
        os.mknod(SHARED / f'many/{number}')
    assert sh("nfs-ls 'nfs://127.0.0.1/shared/many?version=4' | awk '{print $NF}' | sort | uniq -u | wc -l") == '300\n'

    client = nfs_client()
    file = client.open('/file', os.O_RDWR)
    client.lock(file)
    refused('temporarily unavailable', lock_elsewhere, 'file')
    client.lock(file, UNLOCK)
    with open(SHARED / 'file', 'r+') as holder:
        fcntl.lockf(holder, fcntl.LOCK_EX | fcntl.LOCK_NB)
        refused('DENIED', client.lock, file)

    follow('nfs', 'Snapshots')
    sh('cairn snapshot create later /archive')
    assert 'later' in eventually(lambda: sh("nfs-ls 'nfs://127.0.0.1/snapshots?version=4'"))
    assert sh("nfs-cat 'nfs://127.0.0.1/snapshots/daily-2020-01-02T00/shared/gone/letter?version=4'") == 'first\n'


def uploads() -> None:
    sh('mkdir -p /archive/kept/.sgwtmp/multipart; cd /archive/kept; touch object .sgwtmp/multipart/1; cairn retain -r --until forever --s3-bucket .; rm -r .sgwtmp')
    refused('not permitted', os.unlink, '/archive/kept/object')


def restart() -> None:
    client = nfs_client()
    file = client.open('/log', os.O_CREAT | os.O_RDWR)
    client.lock(file)
    servers = "systemctl show -P InvocationID cairn-smb@archive cairn-nfs@archive"
    before = sh(servers)
    # A container has a Samba, and a directory of its own at the same path. It has to outlive the crash of the next step.
    sh("""cp /bin/sleep /root/smbd; systemd-run -u stranger unshare -m sh -c 'mount -t tmpfs own /archive; cd /archive; exec /root/smbd 1d'
        until grep -qx smbd /proc/$(systemctl show -P MainPID stranger)/comm; do sleep 0.1; done""")
    written = b''
    with subprocess.Popen(['cairn', 'restart', '/archive']) as command:
        while command.poll() is None:
            line = b'%d\n' % len(written)
            client.write(file, line, len(written))
            written += line
            time.sleep(0.2)
    assert command.returncode == 0 and sh(servers) == before
    assert client.read(file) == written == (SHARED / 'log').read_bytes()
    refused('temporarily unavailable', lock_elsewhere, 'log')
    client.lock(file, UNLOCK)
    lock_elsewhere('log')
    assert dos_attributes('cold') & OFFLINE


def kill_node_after(action) -> None:
    node = int(sh('systemctl show -P MainPID cairn-archive'))
    units = os.listdir('/etc/systemd/system/cairn-archive.service.wants')
    runs = {unit: sh(f'systemctl show -P InvocationID {unit}').strip() for unit in units}
    action()
    os.kill(node, signal.SIGKILL)
    for unit, run in runs.items():
        eventually(lambda: sh(f'[ "$(systemctl show -P InvocationID {unit})" != {run} ]; systemctl is-active {unit}'))


def crash() -> None:
    handles = [nfs_client().open('/report'), NfsClient(0, '/snapshots').open('/daily-2020-01-02T00/shared/report')]
    # The open directory keeps the device number from the next mount.
    device = os.fstat(os.open('/archive', os.O_RDONLY)).st_dev
    kill_node_after(lambda: os.setxattr('/archive/shared/report', 'user.tags', b'late'))
    assert os.getxattr('/archive/shared/report', 'user.tags') == b'late'
    assert 'report' in eventually(lambda: smbclient('ls')) and 'report' in eventually(nfs_names)
    assert os.stat('/archive').st_dev != device
    sh('systemctl is-active stranger; systemctl stop stranger')
    assert [nfs_client().size(handle) for handle in handles] == [len('third\n'), len('second\n')]


def s3_secret() -> str:
    return Path('/etc/cairn/s3.env').read_text().split('ROOT_SECRET_KEY=')[1].strip()


def s3_client(seconds: int = 200):
    import boto3
    from botocore.config import Config
    eventually(lambda: sh(': </dev/tcp/127.0.0.1/7070'))
    return boto3.client('s3', 'us-east-1', endpoint_url='http://127.0.0.1:7070', aws_access_key_id='admin', aws_secret_access_key=s3_secret(),
                        config=Config(read_timeout=seconds, retries={'total_max_attempts': 1}))


def at(key: str) -> dict:
    return {'Bucket': 'bucket', 'Key': key}


def get(client, key: str, **more) -> bytes:
    return client.get_object(**at(key), ChecksumMode='ENABLED', **more)['Body'].read()


def upload_parts(client, key: str) -> dict:
    """Returns the arguments that complete the upload."""
    upload = {**at(key), 'UploadId': client.create_multipart_upload(**at(key))['UploadId']}
    parts = [{'PartNumber': number, 'ETag': client.upload_part(**upload, PartNumber=number, Body=PART)['ETag']} for number in (1, 2)]
    return {**upload, 'MultipartUpload': {'Parts': parts}}


def s3() -> None:
    follow('s3', 'Start')
    client = s3_client()
    assert 's3.md' in follow('s3', 'Try it')
    client.create_bucket(Bucket='bucket', ObjectLockEnabledForBucket=True)
    client.put_object(**at('plain'), Body=b'first', Tagging='a=b')
    client.put_object(**at('summed'), Body=b'first', ChecksumAlgorithm='SHA256')
    client.copy_object(**at('copied'), CopySource=at('plain'))
    client.complete_multipart_upload(**upload_parts(client, 'parts'))
    for key in 'plain', 'summed', 'copied', 'parts':
        etag = client.head_object(**at(key))['ETag']
        with open(BUCKET / key, 'r+b') as file:
            file.write(b'other')
        client.download_file('bucket', key, 'download')
        assert get(client, key, IfNoneMatch=etag) == (BUCKET / key).read_bytes() == Path('download').read_bytes()
        refused('PreconditionFailed', get, client, key, IfMatch=etag)
    assert client.get_object_tagging(**at('plain'))['TagSet']
    rclone = f'rclone -q --s3-provider Other --s3-endpoint http://127.0.0.1:7070 --s3-access-key-id admin --s3-secret-access-key {s3_secret()}'
    sh(f'{rclone} copyto --s3-upload-cutoff 5M download :s3:bucket/by-rclone; echo more >>{BUCKET}/by-rclone')
    sh(f'{rclone} copy :s3:bucket back; diff -r -x .sgwtmp back {BUCKET}')

    client.put_object(**at('locked'), Body=b'1', ChecksumAlgorithm='CRC32', ObjectLockMode='COMPLIANCE', ObjectLockRetainUntilDate='2099-01-01')
    refused('AccessDenied', client.delete_object, **at('locked'))
    (BUCKET / 'locked').unlink()
    unfinished = upload_parts(client, 'slow')
    sh('cairn retain -r --until forever --s3-bucket /archive/s3 /archive/s3/*/')
    client.complete_multipart_upload(**unfinished)
    assert not list(BUCKET.glob('.sgwtmp/multipart/*')) and 'settling' in sh(f'cairn retain --show {BUCKET}/slow')
    refused('InternalError', client.delete_object, **at('plain'))
    refused('ExistingObjectIsDirectory', client.put_object, **at('plain'), Body=b'2')
    sh('cairn retain -r --end /archive/s3')


def s3_tier() -> None:
    client = s3_client()
    sh('''systemctl mask cairn-archive-tier@cold; mkdir /cold; cairn tier add cold /cold /archive
        echo 'copy.after = 0, copy.only = ["/s3"], release.after = 1 second' >>/archive/.cairn/tiers/cold/policy.conf''')
    follow('s3', 'Unfinished uploads')
    unfinished = upload_parts(client, 'unfinished')
    etag = client.put_object(**at('cold'), Body=PART)['ETag']
    offline = 'cairn find /archive/s3/bucket -offline'
    eventually(lambda: sh(f'cairn tier run --once cold /archive; {offline} | grep /cold'))
    assert client.head_object(**at('cold'))['ETag'] == etag
    assert {one['StorageClass'] for one in client.list_objects_v2(Bucket='bucket')['Contents']} == {'STANDARD'}
    assert '.sgwtmp' not in sh(offline)
    client.complete_multipart_upload(**unfinished)
    refused('NotImplemented', client.restore_object, **at('cold'), RestoreRequest={'Days': 1})
    refused('timeout', get, s3_client(seconds=3), 'cold')
    sh('systemctl unmask cairn-archive-tier@cold; systemctl start cairn-archive-tier@cold')
    assert get(client, 'cold', IfMatch=etag) == PART
    sh('systemctl mask --now cairn-archive-tier@cold')


def s3_crash() -> None:
    client = s3_client()
    unfinished = {}
    tags = [{'Key': 'a', 'Value': 'b'}]

    def upload() -> None:
        unfinished.update(upload_parts(client, 'resumed'))
        client.delete_object(**at('plain'))
        for number in range(20):
            client.put_object(**at(f'crash/{number}'), Body=PART[number:20_000], Tagging='a=b')
        client.put_object_tagging(**at('summed'), Tagging={'TagSet': tags})

    kill_node_after(upload)
    client = s3_client()
    for number in range(20):
        assert get(client, f'crash/{number}') == PART[number:20_000]
        assert client.get_object_tagging(**at(f'crash/{number}'))['TagSet'] == tags
    assert client.get_object_tagging(**at('summed'))['TagSet'] == tags
    refused('NoSuchKey', get, client, 'plain')
    client.complete_multipart_upload(**unfinished)
    assert get(client, 'resumed') == 2 * PART


if __name__ == '__main__':
    globals()[sys.argv[1]]()
