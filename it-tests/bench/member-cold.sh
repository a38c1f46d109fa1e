#!/bin/bash
# Counts the seeks of all disks while a cluster's member reads trees of small files that are not cached. Each tree has 1 500 files of 1 to
# 21 kB, a hundred in each directory. Each machine has written some trees, so the member has a replica of only some.
#
#   member-cold.sh disks        three-machines.sh explains the argument
# shellcheck source=/dev/null disable=SC2154
. "$(dirname "$0")/three-machines.sh"

counts() { awk -v now="$EPOCHREALTIME" '{ seeks += $6; mib += $10 } END { print seeks, mib, now }' "$work"/disk[0-5]/counts; }
read_by_tar() { tar -C "$1" -c . | wc -c; }
read_by_rsync() { rsync -a "$1" "$(mktemp -d -p "$work")"; }

python3 -c "
import hashlib, os
for n in range(1500):
    os.makedirs(f'$work/tree/{n // 100}', exist_ok=True)
    open(f'$work/tree/{n // 100}/{hashlib.md5(str(n).encode()).hexdigest()}', 'wb').write(os.urandom(1000 + n * 37 % 20000))"
for writer in 0 1 2; do
    for program in tar rsync; do
        cp -a "$work/tree" "$work/m$writer/$program$writer"
        # A later access time keeps the reads from committing, which would move the heads too.
        find "$work/m$writer/$program$writer" -exec touch -a -d tomorrow {} +
    done
    sync "$work/m$writer"
done
ls -lR "$work/m2" >/dev/null
# The slots stop writing to the disks when the journal has been idle for 30 s.
sleep 35
for writer in 0 1 2; do
    for program in tar rsync; do
        python3 -c "
import glob, os
for path in glob.glob('$work/m2/$program$writer/*/*'):
    with open(path) as file: os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)"
        blockdev --flushbufs "${loops[@]}"
        before=$(counts)
        "read_by_$program" "$work/m2/$program$writer" >/dev/null || exit
        echo "$before $(counts)" | awk -v name="$program, written by $writer" \
            '{ printf "%-24s %5d seeks %4d MiB read %5.1f s\n", name, $4 - $1, $5 - $2, $6 - $3 }'
    done
done
