#!/usr/bin/env python3
"""Compares `cairn snapshot diff` with `rsync -ani` on a new volume of `cairn up`, before and after a merge of all files' items.

Usage, as root: diff.py [DIRECTORIES]. Each of the 1000 directories has 1000 empty files, and 100 files change.
The node starts anew after the filling. The diff's time is the median of three whole commands. rsync runs once.
"""
import contextlib, json, os, pathlib, statistics, subprocess, sys, tempfile, time
from collections.abc import Iterator

LAUNCHER = str(pathlib.Path(__file__).resolve().parents[2] / 'cairn')
CHANGES = 100


def run(*words: str) -> str:
    return subprocess.run(words, check=True, stdout=subprocess.PIPE, text=True).stdout


def seconds(*words: str) -> float:
    began = time.monotonic()
    lines = run(*words).splitlines()
    assert len(lines) == CHANGES, lines[:10]
    return time.monotonic() - began


def report(when: str, mount: str) -> None:
    times = [seconds(LAUNCHER, 'snapshot', 'diff', '--json', 'before', mount) for _ in range(3)]
    unshared = json.loads(run(LAUNCHER, 'snapshot', 'list', '--json', mount))['snapshots'][0]['unique_metadata_blocks']
    print(f'diff {when}: {statistics.median(times):.2f} s (first {times[0]:.2f} s); only the snapshot has {unshared} blocks', flush=True)


@contextlib.contextmanager
def mounted(work: str, *options: str) -> Iterator[str]:
    run(LAUNCHER, 'up', '--state', f'{work}/state', *options, f'{work}/mount')
    try:
        yield f'{work}/mount'
    finally:
        run(LAUNCHER, 'down', '--state', f'{work}/state')


def fill(work: str, count: int) -> None:
    with mounted(work, '--meta-size', '16G', '--data-size', '1G') as mount:
        for directory in range(count):
            os.mkdir(f'{mount}/d{directory}')
            for nr in range(1000):
                os.mknod(f'{mount}/d{directory}/file-{nr}')


def measure(mount: str, count: int) -> None:
    dirs = [f'{mount}/d{nr}' for nr in range(count)]
    run(LAUNCHER, 'snapshot', 'create', 'before', mount)
    print(run(LAUNCHER, 'df', mount), flush=True)
    for nr in range(CHANGES):
        pathlib.Path(f'{dirs[nr * count // CHANGES]}/file-{nr}').write_text('changed')
    report('at once', mount)
    print(f'rsync: {seconds("rsync", "-ani", f"{mount}/.snapshots/before/", mount):.1f} s', flush=True)
    # Hidden xattrs are no change. Their bulk, spread over all keys, makes the merges rewrite every level.
    for nr in range(8):
        for path in dirs:
            os.setxattr(path, f'cairn.hide.bulk{nr}', os.urandom(60000))
    for nr in range(8):
        for path in dirs:
            os.removexattr(path, f'cairn.hide.bulk{nr}')
    report('during the merges', mount)
    report('after the merges', mount)


def main() -> None:
    count = int(sys.argv[1]) if sys.argv[1:] else 1000
    with tempfile.TemporaryDirectory() as work:
        fill(work, count)
        with mounted(work) as mount:
            measure(mount, count)


if __name__ == '__main__':
    main()
