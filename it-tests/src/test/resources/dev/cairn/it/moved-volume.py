"""moved-volume.py REPOSITORY DIR PORT STEP: a volume on two disks is made here, used on arm64, and read here again. See ArmKernelTest."""
import mmap
import os
import platform
import random
import stat
import subprocess
import sys
import time
from pathlib import Path

repository, work, port = Path(sys.argv[1]), Path(sys.argv[2]), sys.argv[3]
state, mount, model = work / 'state', work / 'mount', work / 'model'
tree, disks = mount / 'tree', [work / 'disk0', work / 'disk1']
SECTOR, MIB = 512, 1 << 20
DISK_BYTES = 512 * MIB


def run(*words: object) -> None:
    print('$', *words, flush=True)
    subprocess.run(list(map(str, words)), check=True, timeout=300)


def cairn(*words: object) -> None:
    run(repository / 'cairn', *words)


def write_files(directory: Path, seed: int) -> None:
    """The sizes are large and unaligned, because FUSE's requests grow with the page."""
    dice = random.Random(seed)
    directory.mkdir(parents=True)
    for nr in range(1200):
        (directory / f'name-{nr}').touch()
    with open(directory / 'appended', 'ab', buffering=0) as file:
        for size in 1, 3 * MIB + 5, 16_385, 5 * MIB - 1:
            assert file.write(dice.randbytes(size)) == size
    with open(directory / 'random', 'w+b', buffering=0) as file:
        for _ in range(400):
            at, data = dice.randrange(MIB), dice.randbytes(dice.randrange(1, 70_000))
            if dice.random() < .05:
                file.truncate(at)
            elif dice.random() < .5 and at + len(data) <= file.seek(0, os.SEEK_END):
                with mmap.mmap(file.fileno(), 0) as mapping:
                    mapping[at:at + len(data)] = data
            else:
                assert os.pwrite(file.fileno(), data, at) == len(data)
    run('dd', f'if={directory}/appended', f'of={directory}/direct', 'bs=1028K', 'status=none',
        *(['iflag=direct', 'oflag=direct'] if directory.is_relative_to(mount) else []))


def heal_a_bad_sector(image: Path, loop: str) -> None:
    """Reads of the sector fail and writes pass. So a kernel that reads the whole page before it writes a block cannot heal it."""
    wanted = (model / 'here/appended').read_bytes()[MIB:MIB + SECTOR]
    with open(image, 'r+b') as file, mmap.mmap(file.fileno(), 0) as disk:
        # The file 'direct' has the same bytes, and either will do.
        at = next(at for at in range(0, DISK_BYTES, 4096) if disk[at:at + SECTOR] == wanted)
        bad = at // SECTOR
        (work / 'table').write_text(f'0 {bad} linear {loop} 0\n{bad} 1 flakey {loop} {bad} 0 1 1 error_reads\n'
                                    f'{bad + 1} {DISK_BYTES // SECTOR - bad - 1} linear {loop} {bad + 1}\n')
        run('dmsetup', 'load', 'disk', work / 'table')
        run('dmsetup', 'resume', 'disk')
        disk[at:at + SECTOR] = bytes(SECTOR)
        run('blockdev', '--flushbufs', disks[0])
        read = subprocess.run(['dd', f'if={disks[0]}', f'skip={bad}', 'count=1'], capture_output=True)
        assert b'Input/output error' in read.stderr, read
        cairn('scrub', 'start', '--wait', mount)
        end = time.monotonic() + 60
        while disk[at:at + SECTOR] != wanted:
            assert time.monotonic() < end, 'the bad sector was not rewritten'
            time.sleep(.2)


def make() -> None:
    run('truncate', '-s', DISK_BYTES, *disks)
    cairn('up', '--state', state, '--listen', f'127.0.0.1:{port}', '--device', disks[0], '--device', disks[1], mount)
    for top in model, tree:
        write_files(top / 'here', 1)
    cairn('down', '--state', state)


def use() -> None:
    assert (platform.machine(), mmap.PAGESIZE) == ('aarch64', 16_384)
    image, loop = disks[0].rename(work / 'image'), '/dev/loop0'
    run('losetup', loop, image)
    run('dmsetup', 'create', 'disk', '--table', f'0 {DISK_BYTES // SECTOR} linear {loop} 0')
    os.mknod(disks[0], stat.S_IFBLK | 0o600, os.stat('/dev/dm-0').st_rdev)
    cairn('up', '--state', state, mount)
    for top in model, tree:
        write_files(top / 'there', 2)
    cairn('snapshot', 'create', 'arm', mount)
    cairn('restart', mount)
    compare()
    heal_a_bad_sector(image, loop)
    cairn('down', '--state', state)
    image.replace(disks[0])


def compare() -> None:
    run('diff', '-r', model, tree)
    run('diff', '-r', model, mount / '.snapshots/arm/tree')


def read_back() -> None:
    cairn('up', '--state', state, mount)
    compare()
    cairn('scrub', 'start', '--wait', mount)
    cairn('check', mount)
    cairn('down', '--state', state)


try:
    {'make': make, 'use': use, 'read-back': read_back}[sys.argv[4]]()
except Exception:
    run('tail', '-n', 40, state / 'node.log')
    raise
