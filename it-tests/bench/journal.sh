#!/usr/bin/env bash
# Fsyncs per second on a volume of format 3, whose journal is in the state directory, and on one of format 4, whose journal is on the
# metadata device. Both are mounted at once and take short turns, so that other load hits both alike.
#
#   it-tests/bench/journal.sh [-n FSYNCS] [-s SLOTS] [-p PORT] [WORK]
#
# WORK is a directory on the disk to be measured (default: /tmp). CAIRN names another launcher. Leaves nothing behind.
set -euo pipefail

fsyncs=5000 slots=1 port=23450
while getopts n:s:p: option; do
    case $option in
        n) fsyncs=$OPTARG ;; s) slots=$OPTARG ;; p) port=$OPTARG ;;
        *) exit 2 ;;
    esac
done
shift $((OPTIND - 1))

cairn=${CAIRN:-$(dirname "$(readlink -f "$0")")/../../cairn}
work=$(mktemp -d "${1:-/tmp}/cairn-journal.XXXXXX")
end() {
    for state in "$work"/*/state*; do "$cairn" down --state "$state" >/dev/null 2>&1 & done
    wait
    rm -rf --one-file-system "$work"
}
trap end EXIT

for format in 3 4; do
    at=$work/$format quorum=()
    for ((slot = 0; slot < slots; slot++)); do
        mkdir -p "$at/mount$slot"
        quorum+=(-Q "$slot,127.0.$format.$((slot + 1)),$port")
    done
    truncate -s 2G "$at/meta" "$at/data"
    "$cairn" mkfs --format $format "${quorum[@]}" "$at/meta" "$at/data" >/dev/null
    for ((slot = 0; slot < slots; slot++)); do
        "$cairn" mount -o "quorum_slot_nr=$slot,metadev_path=$at/meta,state=$at/state$slot" "$at/data" "$at/mount$slot" 2>/dev/null &
    done
    wait
    mountpoint -q "$at/mount0"
done

python3 - "$fsyncs" "$work/3/mount0" "$work/4/mount0" <<'PYTHON'
import os, sys, time

TURN = 25
count, mounts, block = int(sys.argv[1]), sys.argv[2:], os.urandom(4096)
changes = {
    'append 4 KiB': lambda fd, n: os.write(fd, block),
    'overwrite 4 KiB': lambda fd, n: os.pwrite(fd, block, 0),
    'set the mtime': lambda fd, n: os.utime(fd, (n, n)),
}

def measure(name, change, count):
    files = [os.open(f'{mount}/{name}', os.O_CREAT | os.O_WRONLY) for mount in mounts]
    seconds = [0, 0]
    for turn in range(count // TURN):
        for which in (0, 1) if turn % 2 else (1, 0):
            began = time.perf_counter()
            for n in range(TURN):
                change(files[which], turn * TURN + n)
                os.fsync(files[which])
            seconds[which] += time.perf_counter() - began
    for file in files:
        os.close(file)
    return [count // TURN * TURN / spent for spent in seconds]

for name, change in changes.items():
    measure('warm-up ' + name, change, count // 2)
print(f'{"fsyncs per second":18} format 3  format 4')
for name, change in changes.items():
    old, new = measure(name, change, count)
    print(f'{name:18} {old:8.0f}  {new:8.0f}  {100 * (new / old - 1):+4.0f} %')
PYTHON
