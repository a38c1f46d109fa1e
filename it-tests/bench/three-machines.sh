# Gives a benchmark a cluster of three machines, which are network namespaces. Their mounts are $work/m0 to m2. $1 names the bottleneck:
#
#   disks      each machine has two modelled hard disks (harddisk.c) of $DISK_MBPS, by default 25
#   network    the disks are fast, and each machine's link carries $LINK_MBIT, by default 200
#   none       the disks and the links are fast
#
# It needs root, libfuse3-dev and iproute2. $CAIRN is the launcher, and $COPIES is given to `cairn copies --data`.
# shellcheck shell=bash
set -u
export DISK_MBPS=${DISK_MBPS:-25}
limit=${1:?disks, network or none} cairn=${CAIRN:-cairn} work=$(mktemp -d) space=three$$ loops=() join=()

on() { nsenter --net="/run/netns/$space-$1" "$cairn" "${@:2}"; }    # MACHINE ARGUMENT...

remove_cluster() {
    # The volume is thrown away, and the last slot would wait for the others if they stopped in order.
    for n in 0 1 2; do ip netns pids "$space-$n"; done | xargs -r kill -9
    umount -c -i -l "$work"/m{0,1,2}
    for n in 0 1 2 switch; do ip netns del "$space-$n"; done
    losetup -d "${loops[@]}"
    umount -q -l "$work"/disk*
    rm -rf --one-file-system "$work"
}

await_repair() {
    for _ in $(seq 100); do
        sleep 2
        on 0 status --state "$work/s0" | grep -qE '^(repair|converting)' || break
    done
}

read -ra fuse_flags < <(pkg-config --cflags --libs fuse3)
gcc -std=gnu23 -O2 -o "$work/harddisk" "$(dirname "${BASH_SOURCE[0]}")/harddisk.c" "${fuse_flags[@]}" || exit
trap remove_cluster EXIT
# The last disk is a spare.
for n in 0 1 2 3 4 5 6; do
    disk=$work/image$n
    truncate -s 20G "$disk"
    mkdir "$work/disk$n"
    [ "$limit" = disks ] && "$work/harddisk" "$disk" "$work/disk$n" && disk=$work/disk$n/disk
    loops+=("$(losetup -f --show --direct-io=on "$disk")")
    [ "$limit" != disks ] || echo 1 >"/sys/block/${loops[n]#/dev/}/queue/rotational"
done
ip netns add "$space-switch"
ip -n "$space-switch" link add name switch up type bridge
for n in 0 1 2; do
    ip netns add "$space-$n"
    ip -n "$space-switch" link add name port$n up master switch type veth peer name eth0 netns "$space-$n"
    ip -n "$space-$n" addr add 10.79.0.$((n + 1))/24 dev eth0
    ip -n "$space-$n" link set eth0 up
    ip -n "$space-$n" link set lo up
    if [ "$limit" = network ]; then
        shape=(root tbf rate "${LINK_MBIT:-200}mbit" burst 256k latency 10ms)
        tc -n "$space-$n" qdisc add dev eth0 "${shape[@]}"
        tc -n "$space-switch" qdisc add dev port$n "${shape[@]}"
    fi
    on $n up --state "$work/s$n" --listen 10.79.0.$((n + 1)) --device "${loops[2 * n]}" --device "${loops[2 * n + 1]}" "${join[@]}" \
        "$work/m$n" >"$work/log" 2>&1 || { cat "$work/log"; exit 1; }
    [ $n = 2 ] || join=(--join "$(on 0 invite "$work/m0")")
done
[ -z "${COPIES-}" ] || on 0 copies --data "$COPIES" "$work/m0" >/dev/null || exit
await_repair
