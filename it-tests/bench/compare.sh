#!/usr/bin/env bash
# Measures builds of Cairn and other file systems in turns, and prints rates, ratios with their spread, and counts for each operation.
#
#   it-tests/bench/compare.sh [OPTION...] [KIND[:NAME=LAUNCHER] ...]
#
#   -s SECONDS   of a phase (2)                        -u ROUNDS  to warm up (3)             -r ROUNDS  to measure (8)
#   -m MIB       of a stream (256)                     -n FILES   at most in a phase         -p PROCS   of fsbench (1)
#   -t TURNS     of each kind in views.c (20)          -o REGEX   only these rows            -i         also the CPU time of idle nodes
#   -w WORK      on the disk to measure (/tmp)         -l SECONDS fewer rounds if they would end later than so long after the start
#
#   one       a volume of plain 'cairn up', which only one machine can mount
#   guarded   the same with 'cairn snapshot guard', so its mount counts for the alarm
#   device    a volume of 'cairn up --device', which other machines can join
#   slots     three slots with shared devices, and a fourth node that they serve; no measured mount is on the server's node
#   copies    three machines with a disk each and two copies; no measured mount is on the server's node
#   parity    the same with 'cairn copies --data 2+1'; only streams are measured
#   witness   two such machines and a witness, so the measured mount has a local copy of everything
#   copy      the same with one copy of data, measured on the witness, so that copy is remote
#   repair    as 'copies', while the server's disk is replaced: in turns with that repair throttled to nothing, and at its default rate
#   cephfs    CephFS with two copies, and beside 'parity' its streams with 2+1 (see cephfs.sh)
#   ceiling   a FUSE file system in memory, written in C++
#   plain     a directory of the disk itself
#
# The default is 'copies one', and 'cephfs' if that is installed. 'copies:0.5=/opt/cairn-0.5/cairn' measures another build. Each ratio
# compares the first kind with another one; name a kind twice to see the noise. Needs root and a C compiler. Leaves nothing behind.
#
# All kinds run at once. Within a round they take turns at a few rows, in an order that alternates, so that a change in the machine's speed
# hits them alike. A turn waits up to three seconds for busy nodes. The last round of the warm-up gives the counts, and a kind without a
# JVM gets only that one. The counts include the nodes' periodic work, and whatever else uses the disk. Before smallcold, seqread and
# randread4k, file contents leave the caches of clients, servers and kernel, while names and attributes stay.
# A further kind is a function start_KIND, which mounts below $at and names each thing to measure with 'column'.
set -euo pipefail

parent=/tmp for_rounds=() replacing=''
while getopts is:n:p:m:t:u:r:o:l:w: option; do
    case $option in
        w) parent=$OPTARG ;; i) for_rounds+=(-i) ;; \?) exit 2 ;; *) for_rounds+=("-$option" "$OPTARG") ;;
    esac
done
shift $((OPTIND - 1))
[ $# -gt 0 ] || set -- copies one $(command -v ceph-fuse >/dev/null && echo cephfs)
kinds=$*

here=$(dirname "$(readlink -f "$0")")
work=$(mktemp -d "$parent/cairn-bench.XXXXXX")
running=$work/running

# NAME DIR [OTHER [FIRST [PREFIX]]]: the rows that begin with PREFIX run in DIR, each after the command FIRST. OTHER shows the same
# directory on another mount.
column() {
    printf '%s\t%s\t%s\t%s\t%s\t%s\n' "$1${build:+/$build}" "$2" "${3-}" "${4-}" "$at" "${5-}" >>"$work/columns"
}

# NAME DIR
column_of_streams() {
    column "$1" "$2" '' '' seq
}

# Runs a command, and shows its output only if it fails.
quietly() {
    local output
    output=$("$@" 2>&1) || { echo "$output" >&2; return 1; }
}

start_one() {
    mkdir "$at/mount"
    quietly "$cairn" up --state "$at/state" --meta-size 2G --data-size 8G "$at/mount"
    column "${1-one}" "$at/mount"
}

start_guarded() {
    start_one guarded
    quietly "$cairn" snapshot guard 7d "$at/mount"
    until [[ $("$cairn" snapshot list "$at/mount") == *daily-* ]]; do sleep 1; done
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
        [ $nr = 2 ] || join=(--join "$("$cairn" invite "$at/mount0")")
    done
    until [[ $("$cairn" status --state "$at/state0") == *'any one machine'* ]]; do sleep 1; done
    quietly "$cairn" copies --data "$1" "$at/mount0"
    while is_repairing; do sleep 1; done
    for server in 0 1 2; do
        if [[ $("$cairn" status --state "$at/state$server") == *'server on this node'* ]]; then break; fi
    done
    clients=($(((server + 1) % 3)) $(((server + 2) % 3)))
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
    export -f repair_at quietly
    local first="at=${at@Q} cairn=${cairn@Q} replacing=$replacing repair_at"
    column repair "$at/mount${clients[0]}" '' "$first 200M"
    column throttled "$at/mount${clients[0]}" '' "$first 1M"
}

start_cephfs() {
    "$here/cephfs.sh" up "$at/cephfs" || { tail "$at/cephfs/setup.log" >&2; return 1; }
    ceph-fuse --version >&2
    column cephfs "$at/cephfs/a/two" "$at/cephfs/b/two"
    [[ $kinds != *parity* ]] || column_of_streams cephfs-2+1 "$at/cephfs/a/coded"
}

start_ceiling() {
    mkdir "$at/ceiling"
    g++ -O2 -std=c++23 -o "$work/fuseceil" "$here/fuseceil.cc" -lpthread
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
        if [ -d "$at/ceiling" ]; then umount "$at/ceiling" || true; fi
    done
    wait
    rm -rf --one-file-system "$running"
}

node_pids() {
    grep -sohP '"pid": ?\K\d+' "$running"/*/{state*,served}/running.json || true
}

trap '[ ! -d "$running" ] || stop; rm -rf --one-file-system "$work"' EXIT
# timeout(1) sends its signal twice, and the second one would end the clean-up.
trap 'trap "" TERM; exit 143' TERM
cc -std=gnu23 -O2 -o "$work/fsbench" "$here/fsbench.c"
cc -std=gnu23 -O2 -o "$work/views" "$here/views.c"

for kind in "$@"; do
    shift
    build='' cairn=$here/../../cairn at=$running/$#
    if [[ $kind == *:*=* ]]; then
        cairn=${kind#*=} build=${kind%%=*} build=${build#*:} kind=${kind%%:*}
    fi
    mkdir -p "$at"
    "start_$kind"
    echo "$kind${build:+/$build} runs after $SECONDS s" >&2
done
python3 -B "$here/rounds.py" "${for_rounds[@]}" "$work"
