#!/bin/bash
# How much of many hard disks one large copy uses. The disks are modelled (harddisk.c), and so slow that they are the
# limit, and not the CPUs. For a read the limit is the speed of all disks. For a write it is that speed less the redundancy.
#
#   one-stream.sh [FORM [DISKS [MIB]]]        by default 2 replicas, 6 disks and 384 MiB; FORM goes to `cairn copies --data`
#
# $KINDS names the files, which are written and then read after a restart. By default it names the first four:
#
#   plain       is written from its start to its end
#   allocated   gets its blocks from fallocate first, as a download does
#   sized       gets its size first, as a copy from Windows does
#   swapped     has each pair of neighbouring writes exchanged, as a gateway's threads may do it
#   smb, nfs    comes from smbclient through Samba, or from nfs-cp through Ganesha; the write's time includes the server's start
#
# $DISK_MBPS is the speed of each disk (15), $MACHINES share the disks (1), and $CAIRN may name another launcher.
# As root, with gcc, libfuse3-dev and python3; the last two kinds need samba, smbclient, nfs-ganesha-vfs, rpcbind and libnfs-utils.
set -u
here=$(dirname "$(readlink -f "$0")")
form=${1:-2} disks=${2:-6} mib=${3:-384} cairn=${CAIRN:-$here/../../cairn} work=$(mktemp -d -p /var/tmp) loops=()
read -ra kinds <<<"${KINDS:-plain allocated sized swapped}"
export DISK_MBPS=${DISK_MBPS:-15}
machines=${MACHINES:-1} mnt=$work/mnt0

up() { # MACHINE OPTION...
    local own=("${loops[@]:$1 * disks / machines:disks / machines}")
    "$cairn" up --state "$work/state$1" --listen "127.0.14.$(($1 + 1))" "${own[@]/#/--device=}" "${@:2}" "$work/mnt$1" >"$work/log$1" 2>&1 ||
        { cat "$work/log$1"; exit 2; }
}
down() { "$cairn" down --state "$work/state$1" >/dev/null; }
on_all() { # FUNCTION
    for ((n = 0; n < machines; n++)); do "$1" $n & done
    wait
}
remove_all() {
    on_all down
    losetup -d "${loops[@]}"
    umount -q -l "$work"/disk*
    rm -rf --one-file-system "$work"
}
await_repair() {
    for _ in $(seq 100); do
        sleep 2
        "$cairn" status --state "$work/state0" | grep -qE '^(repair|converting)' || break
    done
}

counts() { awk -v now="$EPOCHREALTIME" '{ seeks += $6; flushes += $8 } END { print now, seeks, flushes }' "$work"/disk*/counts; }
job() { # write|read KIND BYTES_ON_DISKS_FOR_A_BYTE
    local before
    before=$(counts)
    "$1_file" "$2" "$mnt/$2" >/dev/null || { echo "$1 $2 FAILED"; exit 1; }
    echo "$before $(counts)" | awk -v name="$1 $2" -v mib="$mib" -v limit=$((disks * DISK_MBPS)) -v raw="$3" '{
        rate = mib * 1.048576 / ($4 - $1)
        printf "%-16s %6.1f MB/s  %.2f of the limit  %5d seeks %5d flushes\n", name, rate, rate * raw / limit, $5 - $2, $6 - $3
    }'
}
write_file() { # KIND FILE
    case $1 in
    plain) ;;
    allocated) fallocate -l "${mib}M" "$2" || return ;;
    sized) truncate -s "${mib}M" "$2" || return ;;
    swapped)
        python3 -c 'import os, sys
file = os.open(sys.argv[1], os.O_WRONLY | os.O_CREAT)
for n in range(int(sys.argv[2])): os.pwrite(file, bytes(1 << 20), (n ^ 1) << 20)
os.fsync(file)' "$2" "$mib"
        return
        ;;
    smb | nfs)
        mkdir -p "$work/$1/log"
        truncate -s "${mib}M" "$work/zeros"
        unshare --net --pid --fork --mount-proc bash -ec "$(declare -f "copy_by_$1"); ip link set lo up; cd $work/$1; copy_by_$1 $mnt" && sync "$2"
        return
        ;;
    *) return 2 ;;
    esac
    dd if=/dev/zero of="$2" bs=1M count="$mib" conv=notrunc,fsync status=none
}
read_file() { cat "$2"; }

# These run in namespaces of their own, whose end stops the server.
copy_by_smb() { # MOUNT
    printf '%s\n' '[global]' {lock,state,cache,pid}" directory = $PWD" "private dir = $PWD" "ncalrpc dir = $PWD/rpc" \
        "log file = $PWD/log/smbd" 'map to guest = bad user' '[share]' "path = $1" 'read only = no' 'guest ok = yes' 'force user = root' >smb.conf
    smbd --foreground --no-process-group -s smb.conf </dev/null &
    until ss -ltn | grep -q :445; do kill -0 $!; sleep 0.1; done
    smbclient -s smb.conf -N //127.0.0.1/share -c 'put ../zeros smb' 2>log/client || { cat log/client >&2; return 1; }
}
copy_by_nfs() { # MOUNT
    # Debian 12's nfs-cp cannot send large writes by NFSv4.
    mount -t tmpfs none /run
    rpcbind
    echo "NFS_CORE_PARAM { Protocols = 3; Enable_UDP = false; Enable_NLM = false; Enable_RQUOTA = false; }
        NFSv4 { Graceless = true; RecoveryRoot = $PWD; } NFS_KRB5 { Active_krb5 = false; }
        EXPORT { Export_Id = 1; Path = $1; Pseudo = /share; Access_Type = RW; Squash = None; Protocols = 3; FSAL { Name = VFS; } }" >nfs.conf
    ganesha.nfsd -F -f "$PWD/nfs.conf" -L "$PWD/log/ganesha" -p "$PWD/pid" &
    until grep -qs 'SERVER INITIALIZED' log/ganesha; do kill -0 $!; sleep 0.1; done
    nfs-cp ../zeros "nfs://127.0.0.1$1/nfs"
}

read -ra fuse_flags < <(pkg-config --cflags --libs fuse3)
gcc -std=gnu23 -O2 -o "$work/harddisk" "$here/harddisk.c" "${fuse_flags[@]}" || exit
trap remove_all EXIT
for n in $(seq "$disks"); do
    truncate -s 40G "$work/image$n"
    mkdir "$work/disk$n"
    "$work/harddisk" "$work/image$n" "$work/disk$n" || exit
    loops+=("$(losetup -f --show --direct-io=on "$work/disk$n/disk")")
done
up 0
for ((n = 1; n < machines; n++)); do up $n --join "$("$cairn" invite "$mnt")"; done
[ "$form" = 2 ] || "$cairn" copies --data "$form" "$mnt" >/dev/null || exit
await_repair

raw=$(awk -F+ '{ print $2 ? ($1 + $2) / $1 : $1 }' <<<"$form")
dd if=/dev/zero of="$mnt/warm" bs=1M count=64 conv=fsync status=none
for kind in "${kinds[@]}"; do job write "$kind" "$raw"; done
on_all down
blockdev --flushbufs "${loops[@]}"
on_all up
await_repair
for kind in "${kinds[@]}"; do job read "$kind" 1; done
