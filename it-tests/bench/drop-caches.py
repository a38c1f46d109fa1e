#!/usr/bin/env python3
"""Takes the contents of fsbench's files out of the caches below a mount. rounds.py runs it before cold reads.

    drop-caches.py DIR HOME

DIR is where fsbench works, and HOME holds the files in which the file system stores everything. Other files keep their pages.
"""
import os
import subprocess
import sys
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path


def files_below(directory: Path) -> Iterator[Path]:
    for parent, directories, names in os.walk(directory):
        directories[:] = [name for name in directories if not Path(parent, name).is_mount()]
        yield from filter(Path.is_file, (Path(parent, name) for name in names))


def drop_pages(directory: Path, *, flush: bool) -> None:
    for path in files_below(directory):
        with suppress(FileNotFoundError), path.open("rb", buffering=0) as file:
            if flush:
                os.fdatasync(file)
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def main() -> None:
    directory, home = map(Path, sys.argv[1:])
    subprocess.run(["sync", directory], check=True)
    if (home / "cephfs").exists():
        subprocess.run([Path(__file__).with_name("cephfs.sh"), "drop", home / "cephfs"], check=True, stdout=subprocess.DEVNULL)
    drop_pages(home, flush=True)
    # This walk also gives a new client the names and attributes that the others still have.
    for tree in directory.glob("fsbench.*"):
        drop_pages(tree, flush=False)


if __name__ == "__main__":
    main()
