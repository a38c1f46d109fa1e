#!/bin/bash
# renamed-disks.sh REPOSITORY DIR: disks come back under other names, on a host that sees no other disks. See BootTest.
set -eEu
W=$2 SHARED=("$1" "$("$1/cairn" java-home)")
. "$(dirname "$0")/hosts.sh"
loops=()
trap 'echo "line $LINENO has failed"; tail -n 30 "$W/a/root/state/node.log"' ERR
# An open loop device is detached at its last close, so also when this script is killed.
attach() { loops+=("$(losetup -f --show "$W/$1")"); exec {held}<"${loops[-1]}"; losetup -d "${loops[-1]}"; }
plug() { cp -a "$1" "/proc/${init[a]}/root${2:-$1}"; }    # DEVICE [NAME]

boot a
echo "PATH=${1@Q}:\$PATH JAVA_HOME=${SHARED[1]@Q} CAIRN_JAR=${1@Q}/node/target/cairn-node.jar CAIRN_HEAP='256m -XX:TieredStopAtLevel=1'" \
    >"$W/a/etc/environment"
truncate -s 512M "$W/meta" "$W/data"
for file in meta data; do attach $file; done
meta=${loops[0]} data=${loops[1]}

echo "== a volume on two devices whose names are swapped, beside an old copy"
plug "$meta" /dev/loop-first
plug "$data" /dev/loop-second
on a 'cairn mkfs -Q 0,127.0.0.1,12345 /dev/loop-first /dev/loop-second; rm /dev/loop*'
cp "$W/data" "$W/copy"
attach copy
for loop in "${loops[@]}"; do plug "$loop"; done
on a "ln -s $meta /dev/loop-first; ln -s $data /dev/loop-second; mkdir /archive
    cairn mount -o state=/root/state,quorum_slot_nr=0,noexec,metadev_path=/dev/loop-first /dev/loop-second /archive
    echo text >/archive/file; cairn umount /archive
    ln -sf $data /dev/loop-first; ln -sf $meta /dev/loop-second
    cairn up --at-boot /archive; grep text /archive/file; grep '^$data /archive .*noexec' /proc/mounts"

echo "== SIGKILL for the whole unit spares the process that frees a dead node"
await on a 'grep "/run-.*scope" "/proc/$(pgrep -of "[m]ount-watchdog$")/cgroup"'

echo "== a cluster's disks: the node finds one beside its clone, and the operator names one that no search finds"
on a 'cairn up --listen 127.0.0.1 /archive; timeout 60 sh -c "until grep serial.*meta /root/state/member.json; do sleep 0.2; done"
    cairn down --no-at-boot --state /root/state; rm /dev/loop*; mkdir /dev/elsewhere'
attach meta
plug "${loops[3]}"
cp "$W/meta" "$W/clone"
attach clone
plug "${loops[4]}"
plug "$data" /dev/elsewhere/disk
on a "cairn up /archive; cairn device add /dev/elsewhere/disk /archive; grep text /archive/file
    grep -w ${loops[3]} /root/state/member.json; grep /dev/elsewhere/disk /root/state/member.json"
