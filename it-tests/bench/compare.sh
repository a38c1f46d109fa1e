#!/usr/bin/env bash
# Runs fsbench and views on Cairn and on other file systems, and prints one table of medians.
#
#   it-tests/bench/compare.sh [-a] [-i] [-j] [-n FILES] [-p PROCS] [-m MIB] [-t TURNS] [-u WARM_UPS] [-r ROUNDS] [-w WORK] [KIND[:NAME=LAUNCHER] ...]
#
#   one       a volume of plain 'cairn up', which only one machine can mount
#   device    a volume of 'cairn up --device', which other machines can join
#   slots     three slots with shared devices, and a fourth node that they serve; no measured mount is on the server's node
#   copies    three machines with a disk each and two copies; no measured mount is on the server's node
#   parity    the same with 'cairn copies --data 2+1'; only streams are measured
#   witness   two such machines and a witness, so the measured mount has a local copy of everything
#   copy      the same with one copy of data, measured on the witness, so that copy is remote
#   repair    as 'copies', while the server's disk is replaced: in turns with that repair throttled to nothing, and at its default rate
#   cephfs    CephFS with two copies, and its streams with 2+1 (see cephfs.sh)
#   moosefs   MooseFS with two copies (see moosefs.sh)
#   ceiling   a FUSE file system in memory, written in C++
#   plain     a directory of the disk itself
#
# The default is 'one slots', and the peers that are installed. 'slots:old=/opt/cairn-0.2/cairn' measures another build.
# WORK is a directory on the disk to measure (default: /tmp). Needs root and a C compiler. Leaves nothing behind.
#
# One kind runs at a time, because idle nodes cost CPU time. Its first rounds warm up caches and compilers, and are not counted.
# A kind without a JVM gets only one such round. Before smallcold, seqread and randread4k, file contents leave the caches of clients,
# servers and kernel, while names and attributes stay. So WORK must not be in memory.
# With -a all kinds run at once and take turns, so that a change in the machine's speed hits them alike. 'repair' comes last.
# With -j the kinds with two mounts run jobs.py too. With -i and without -a, a last row has the CPU time of an idle node in ms a second.
# A further kind is a function start_KIND, which mounts below $at and names each thing to measure with 'column'.
set -euo pipefail

files=1000 procs=1 mib=128 turns=20 warm_ups=1 rounds=3 parent=/tmp at_once=false idle_too=false jobs_too=false
while getopts aijn:p:m:t:u:r:w: option; do
    case $option in
        n) files=$OPTARG ;; p) procs=$OPTARG ;; m) mib=$OPTARG ;; t) turns=$OPTARG ;; r) rounds=$OPTARG ;; w) parent=$OPTARG ;;
        u) warm_ups=$OPTARG ;; a) at_once=true ;; i) idle_too=true ;; j) jobs_too=true ;;
        *) exit 2 ;;
    esac
done
shift $((OPTIND - 1))
[ $# -gt 0 ] || set -- one slots $(command -v ceph-fuse >/dev/null && echo cephfs) $(command -v mfsmaster >/dev/null && echo moosefs)

here=$(dirname "$(readlink -f "$0")")
work=$(mktemp -d "$parent/cairn-bench.XXXXXX")
running=$work/running

# NAME DIR [OTHER [FIRST]]: fsbench runs in DIR, after the command FIRST. If another mount shows the same directory as OTHER, views runs
# between the two.
column() {
    columns+=("$1${build:+/$build}") directories+=("$2") others+=("${3-}") firsts+=("${4-}") homes+=("$at") prefixes+=('')
}

# NAME DIR
column_of_streams() {
    column "$@"
    prefixes[-1]=seq
}

# Runs a command, and shows its output only if it fails.
quietly() {
    local output
    output=$("$@" 2>&1) || { echo "$output" >&2; return 1; }
}

start_one() {
    mkdir "$at/mount"
    quietly "$cairn" up --state "$at/state" --meta-size 2G --data-size 8G "$at/mount"
    column one "$at/mount"
}

start_device() {
    mkdir "$at/mount"
    truncate -s 10G "$at/disk"
    quietly "$cairn" up --state "$at/state" --device "$at/disk" "$at/mount"
    column device "$at/mount"
}

start_slots() {
    local slot job jobs=() clients=()
    truncate -s 2G "$at/meta"
    truncate -s 8G "$at/data"
    quietly "$cairn" mkfs -Q 0,127.0.46.1,23460 -Q 1,127.0.46.2,23460 -Q 2,127.0.46.3,23460 "$at/meta" "$at/data"
    mkdir "$at"/mount{0,1,2,3}
    for slot in 0 1 2; do
        quietly "$cairn" mount -o "quorum_slot_nr=$slot,metadev_path=$at/meta,state=$at/state$slot" "$at/data" "$at/mount$slot" &
        jobs+=($!)
    done
    for job in "${jobs[@]}"; do wait "$job"; done
    for slot in 0 1 2; do
        [[ $("$cairn" status --state "$at/state$slot") == *'server on this node'* ]] || clients+=("$slot")
    done
    (umask 077; "$cairn" secret "$at/mount0" >"$at/secret")
    quietly "$cairn" mount -o "secret=$at/secret,state=$at/served" "127.0.46.$((clients[1] + 1)):23460:/" "$at/mount3"
    column slots "$at/mount${clients[0]}" "$at/mount${clients[1]}"
    column served "$at/mount3"
}

# COPIES [OPTION...]: the options are those of the third machine. Sets 'server' and 'clients' to the machines' numbers.
cluster() {
    local nr options join=()
    for nr in 0 1 2; do
        if [ $nr = 2 ] && [ $# -gt 1 ]; then options=("${@:2}"); else options=(--data-size 4G); fi
        quietly "$cairn" up "${join[@]}" "${options[@]}" --listen "127.0.47.$((3 * ${at##*/} + nr + 1)):23470" --state "$at/state$nr" "$at/mount$nr"
        join=(--join "$("$cairn" invite "$at/mount0")")
    done
    until [[ $("$cairn" status --state "$at/state0") == *'any one machine'* ]]; do sleep 1; done
    quietly "$cairn" copies --data "$1" "$at/mount0"
    while is_repairing; do sleep 1; done
    clients=()
    for nr in 0 1 2; do
        if [[ $("$cairn" status --state "$at/state$nr") == *'server on this node'* ]]; then server=$nr; else clients+=("$nr"); fi
    done
}

is_repairing() {
    [[ $("$cairn" status --state "$at/state0") =~ $'\n'(repair|converting)' ' ]]
}

start_copies() {
    cluster 2
    column copies "$at/mount${clients[0]}" "$at/mount${clients[1]}"
}

start_parity() {
    cluster 2+1
    column_of_streams parity "$at/mount${clients[0]}"
}

start_copy() {
    cluster 1 --witness
    column copy "$at/mount2"
}

start_witness() {
    cluster 2 --witness
    column witness "$at/mount${clients[0]}"
}

repair_at() {
    kill -0 "$replacing"
    "$cairn" status --state "$at/state0" | grep '^repair ' >&2 || true
    quietly "$cairn" copies --rate "$1" "$at/mount0"
    # A job that has begun runs to its end.
    [ "$1" != 1M ] || sleep 3
}

replace_again_and_again() {
    local old=$at/state$server/disk.img nr
    for ((nr = 1; ; nr++)); do
        truncate -s 5G "$at/disk$nr"
        quietly "$cairn" device replace "$old" "$at/disk$nr" "$at/mount$server"
        echo "repair: replacement $nr has ended after $SECONDS s" >&2
        rm "$old"
        old=$at/disk$nr
    done
}

start_repair() {
    cluster 2
    quietly dd if=/dev/zero of="$at/mount$server/stored" bs=1M count=4096 conv=fsync
    quietly "$cairn" copies --rate 1M "$at/mount0"
    replace_again_and_again &
    replacing=$!
    column throttled "$at/mount${clients[0]}" '' 'repair_at 1M'
    column repair "$at/mount${clients[0]}" '' 'repair_at 200M'
}

start_cephfs() {
    "$here/cephfs.sh" up "$at/cephfs" || { tail "$at/cephfs/setup.log" >&2; return 1; }
    ceph-fuse --version >&2
    column cephfs "$at/cephfs/a/two" "$at/cephfs/b/two"
    column_of_streams cephfs-2+1 "$at/cephfs/a/coded"
}

start_moosefs() {
    "$here/moosefs.sh" up "$at/moosefs"
    column moosefs "$at/moosefs/a/two" "$at/moosefs/b/two"
}

start_ceiling() {
    mkdir "$at/ceiling"
    g++ -O2 -std=c++17 -o "$work/fuseceil" "$here/fuseceil.cc" -lpthread
    "$work/fuseceil" "$at/ceiling" >/dev/null 2>&1 &
    until mountpoint -q "$at/ceiling"; do kill -0 $!; sleep 0.1; done
    column ceiling "$at/ceiling"
}

start_plain() {
    column plain "$at"
}

stop() {
    local mount
    if [ -n "$replacing" ]; then kill "$replacing" $(pgrep -f "device replace $running/") || true; fi
    # The volume is thrown away, and the last slot would wait for the others if they stopped in order.
    node_pids | xargs -r kill -9 || true
    for mount in $(awk -v below="$running/" '$3 == "fuse.cairn" && index($2, below) == 1 { print $2 }' /proc/mounts); do
        umount -c -i -l "$mount"
    done
    for at in "$running"/*; do
        if [ -d "$at/cephfs" ]; then "$here/cephfs.sh" down "$at/cephfs" || true; fi
        if [ -d "$at/moosefs" ]; then "$here/moosefs.sh" down "$at/moosefs" || true; fi
        if [ -d "$at/ceiling" ]; then umount "$at/ceiling" || true; fi
    done
    wait
    rm -rf --one-file-system "$running"
}

# COLUMN DIR OTHER HOME PREFIX: prints lines of column, row and value.
measure() {
    local cold=(-c "'$here/drop-caches.py' '$2' '$4'")
    [ "$1" != ceiling ] || cold=()
    # While a node's clients are busy, and some 30 ms longer, it asks the machine's CPUs to wake promptly.
    sleep 0.1
    "$work/fsbench" -n "$files" -p "$procs" -m "$mib" -o "$5" "${cold[@]}" "$2" | awk -v column="$1" 'NR > 1 { print column, $1, $4 }'
    if [ -n "$3" ] && [ "$turns" -gt 0 ]; then
        # The exit code 1 says that some look was stale, which the table shows. MooseFS sometimes fails the last kind of turn.
        { "$work/views" -n "$turns" "$2" "$3" || [ $? = 1 ] || echo "views has failed on $1; its last rows lack this round" >&2; } |
            awk -v column="$1" 'NR > 1 { print column, "turn:" $1, $4 / 1000; stale += $3 } END { print column, "stale", stale }'
    fi
    if [ -n "$3" ] && $jobs_too; then "$here/jobs.py" "$mib" "$2" "$3" | awk -v column="$1" '{ print column, $0 }'; fi
    rm -rf "$2"/fsbench.*
    sync "$2"
}

node_pids() {
    grep -sohP '"pid": ?\K\d+' "$running"/*/{state*,served}/running.json || true
}

# Prints the mean CPU time of the nodes in ms.
node_cpu() {
    node_pids | sed 's|.*|/proc/&/stat|' | xargs awk -v hz="$(getconf CLK_TCK)" '{ ticks += $14 + $15 } END { print int(ticks * 1000 / hz / NR) }'
}

measure_idle() {
    local before
    # Deletions, merges and compilers come to rest first.
    sleep 60
    before=$(node_cpu)
    sleep 20
    echo "${columns[0]} idle $((($(node_cpu) - before) / 20))"
}

print_table() {
    echo "fsbench -n $files -p $procs -m $mib and views -n $turns, medians of $rounds rounds after $warm_ups; $(uname -r), $(nproc) CPUs"
    echo "operations/s; MiB/s for seq*; ms for a turn or a job; stale looks in all rounds"
    python3 - "$work/results" <<'PYTHON'
import statistics, sys

rows, columns = {}, {}
for line in open(sys.argv[1]):
    column, row, value = line.split()
    columns[column] = max(10, len(column) + 2)
    rows.setdefault(row, {}).setdefault(column, []).append(float(value))

def cell(row, values):
    if not values:
        return ''
    return format(sum(values) if row == 'stale' else statistics.median(values), '.1f' if row.startswith('turn:') else '.0f')

print(' ' * 18 + ''.join(column.rjust(width) for column, width in columns.items()))
for row, values in rows.items():
    print(row.ljust(18) + ''.join(cell(row, values.get(column)).rjust(width) for column, width in columns.items()))
PYTHON
}

# A kind that fails leaves the results of the earlier ones.
trap '[ ! -d "$running" ] || stop; [ ! -s "$work/results" ] || print_table; rm -rf --one-file-system "$work"' EXIT
cc -O2 -o "$work/fsbench" "$here/fsbench.c"
cc -O2 -o "$work/views" "$here/views.c"

for kind in "$@"; do
    shift
    [ -d "$running" ] || columns=() directories=() others=() firsts=() homes=() prefixes=() replacing=''
    build='' cairn=$here/../../cairn at=$running/$#
    if [[ $kind == *:*=* ]]; then
        cairn=${kind#*=} build=${kind%%=*} build=${build#*:} kind=${kind%%:*}
    fi
    mkdir -p "$at"
    "start_$kind"
    if $at_once && [ $# -gt 0 ]; then continue; fi
    for ((round = 1 - warm_ups; round <= rounds; round++)); do
        if [ $round -lt 0 ] && [ -z "$(node_pids)" ]; then continue; fi
        for i in "${!columns[@]}"; do
            ${firsts[i]}
            measure "${columns[i]}" "${directories[i]}" "${others[i]}" "${homes[i]}" "${prefixes[i]}" >"$work/round"
            if [ $round -gt 0 ]; then cat "$work/round" >>"$work/results"; fi
        done
    done
    if $idle_too && ! $at_once && [ -n "$(node_pids)" ]; then measure_idle >>"$work/results"; fi
    stop
    echo "$kind${build:+/$build} is done after $SECONDS s" >&2
done
