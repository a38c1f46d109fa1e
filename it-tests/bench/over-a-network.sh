#!/bin/bash
# What a network's delay (delay.c) costs a client without disks. One machine has the server and two disks.
# The jobs that write and those that read each get a new mount, so the client's caches are empty and the server's are full.
# For each delay after the first, it also prints the round trips that a job has waited for: its additional time, divided by the
# additional delay. That figure hardly depends on the machine's speed, but the machine has to be idle.
#
#   over-a-network.sh [cairn | moosefs] [ROUND_TRIP_MS...]        by default cairn, 0 and 10
#
# $FILES small files (600) lie in directories of 30, and the stream has $MIB MiB (256). $CAIRN may name another launcher.
# As root, with gcc, iproute2 and rsync. MooseFS needs Debian's moosefs-master, moosefs-chunkserver and moosefs-client.
set -u
here=$(dirname "$(readlink -f "$0")")
kind=${1:-cairn} cairn=$(readlink -f "${CAIRN:-$here/../../cairn}") files=${FILES:-600} mib=${MIB:-256} server=10.99.0.1 link=
[[ $kind =~ ^(cairn|moosefs)$ ]] || { echo "$kind is neither cairn nor moosefs" >&2; exit 2; }
delays_ms=("${@:2}"); [ $# -gt 1 ] || delays_ms=(0 10)
work=$(mktemp -d -p /var/tmp); cd "$work" || exit

# The machines `a` and `b` are network namespaces.
on() { nsenter --net="/run/netns/far$1$$" "${@:2}"; }
logged() { "$@" >log 2>&1 || { cat log; exit 1; }; }
trap '{ "detach_$kind"; "stop_$kind"; kill $link; ip netns del fara$$; ip netns del farb$$; } >/dev/null 2>&1
      cd /; rm -rf --one-file-system "$work"' EXIT

start_cairn() {
    truncate -s 4G d0 d1
    on a "$cairn" up --state "$work/state" --listen $server --device="$work"/d{0,1} "$work/near" && (umask 077; "$cairn" secret near >secret)
}
attach_cairn() { on b "$cairn" mount -o "secret=$work/secret,state=$work/client" $server:/ "$work/mnt"; }
detach_cairn() { on b "$cairn" umount "$work/mnt"; }
stop_cairn() { on a "$cairn" down --state "$work/state"; }

start_moosefs() {
    mkdir master chunks disk
    printf 'MFSM NEW' >master/metadata.mfs; echo '* / rw,alldirs,admin,maproot=0:0' >master/exports; echo "$work/disk" >chunks/disks
    printf '%s\n' WORKING_{USER,GROUP}=root "DATA_PATH=$work/master" "EXPORTS_FILENAME=$work/master/exports" >master/cfg
    printf '%s\n' WORKING_{USER,GROUP}=root "DATA_PATH=$work/chunks" "HDD_CONF_FILENAME=$work/chunks/disks" MASTER_HOST=$server >chunks/cfg
    on a mfsmaster -c "$work/master/cfg" start && on a mfschunkserver -c "$work/chunks/cfg" start && sleep 3
}
attach_moosefs() { on b mfsmount -H $server "$work/mnt"; }
detach_moosefs() { umount "$work/mnt"; }
stop_moosefs() { on a mfschunkserver -c "$work/chunks/cfg" stop; on a mfsmaster -c "$work/master/cfg" stop; }

mount_anew() { if mountpoint -q mnt; then logged "detach_$kind"; fi; logged "attach_$kind"; }
join() { # MACHINE ADDRESS
    ip netns add "far$1$$" && ip link set "f$1$$" netns "far$1$$" &&
        on "$1" sysctl -qw net.ipv4.tcp_{w,r}mem="4096 131072 67108864" &&    # The default of 4 MiB would cap a stream at a long round trip.
        on "$1" sh -ec "ip link set lo up; ip addr add $2/24 dev f$1$$; ip link set f$1$$ mtu 60000 txqueuelen 2000 up"
}
declare -A first_ms
job() { # NAME COUNT COMMAND
    local began_ns ms; began_ns=$(date +%s%N)
    timeout 300 bash -eo pipefail -c "$3" >/dev/null || { echo "$1 FAILED"; exit 1; }
    ms=$((($(date +%s%N) - began_ns) / 1000000))
    printf '%-8s %3d ms  %-26s %7d ms' "$kind" "$delay_ms" "$1" $ms
    [ "$delay_ms" = "${delays_ms[0]}" ] && first_ms[$1]=$ms ||
        awk "BEGIN { printf \"  %6.2f round trips each\", ($ms - ${first_ms[$1]}) / ($delay_ms - ${delays_ms[0]}) / $2 }"
    echo
}

gcc -std=gnu23 -O2 -o delay "$here/delay.c" || exit
echo 0 >one-way-us; ./delay fa$$ fb$$ one-way-us & link=$!
sleep 1; logged join a $server; logged join b 10.99.0.2
mkdir mnt tree
for ((n = 0; n < files; n++)); do
    mkdir -p tree/$((n / 30)); head -c $((1000 + n * 37 % 20000)) /dev/urandom >tree/$((n / 30))/$n
done
tar -cf tree.tar tree; head -c "${mib}M" /dev/urandom >large
logged "start_$kind"

for round in "${!delays_ms[@]}"; do
    delay_ms=${delays_ms[round]} top=mnt/$round
    echo $((delay_ms * 500)) >one-way-us; kill -HUP $link
    mount_anew
    job 'tar -x, for a file' "$files" "mkdir $top; tar -C $top -xf tree.tar; sync $top"
    job 'rsync in, for a file' "$files" "rsync -a tree $top/copy; sync $top"
    job 'fsync' 40 "for n in {1..40}; do echo \$n >>$top/log; sync $top/log; done"
    job 'stream written, for a MiB' "$mib" "dd if=large of=$top/large bs=1M conv=fsync status=none"
    mount_anew
    job 'ls -lR, for a file' "$files" "ls -lR $top/tree"
    job 'tar -c, for a file' "$files" "tar -c $top/tree | cat"
    job 'rsync out, for a file' "$files" "rsync -a $top/copy out$round"
    job 'stream read, for a MiB' "$mib" "dd if=$top/large bs=1M status=none"
    job 'rm -r, for a file' "$files" "rm -r $top/tree; sync $top"
done
