#!/bin/bash
# Runs the image's entry point in namespaces of its own, as a container engine would: see ForegroundTest.
#
#   container.sh REPOSITORY DIR
set -Eeuo pipefail
repository=$1 dir=$2
archive=$dir/mounts/archive count=0 limit=$((1000 << 20))
export PATH=$repository:$PATH XDG_DATA_HOME=$dir/data
unset CAIRN_HEAP
cd "$dir"
trap '((BASH_SUBSHELL)) || { echo "line $LINENO has failed"; cat log; }' ERR
mkdir data mounts memory
mount --bind data data
mount --bind --make-shared mounts mounts
mount -t tmpfs -o mode=755 none memory

cgroup=$(findmnt -n -f -t cgroup2 -o TARGET || true)$(sed -n 's/^0:://p' /proc/self/cgroup)
if [ -w "$cgroup/cgroup.procs" ]; then cgroup=$(mktemp -d "$cgroup/cairn-test.XXXXXX"); else cgroup=; fi
trap '[ -z "$cgroup" ] || rmdir "$cgroup"' EXIT

# Each container has another host name, and a /run and a memory limit of its own. It has no record of earlier mounts.
launch() {
    count=$((count + 1))
    # shellcheck disable=SC2016
    CAIRN_CONTAINER=1 unshare --uts --mount --propagation unchanged ${OWN_PIDS:+--pid --mount-proc} --kill-child sh -ec '
        echo "$1" >/proc/sys/kernel/hostname
        [ -z "${CGROUP-}" ] || echo $$ >"$CGROUP/cgroup.procs"
        mount -t tmpfs none /run
        mkdir -p /var/lib/cairn
        mount -t tmpfs none /var/lib/cairn
        mount -t tmpfs none /sys/fs/cgroup
        echo "$2" >/sys/fs/cgroup/memory.max
        shift 2
        exec "$@"' "$dir" "container-$count" "$limit" "$repository/deploy/container/entrypoint" "$@" >log 2>&1 &
}

refused() {    # MESSAGE ARGUMENT...
    launch "${@:2}"
    if wait $!; then return 1; fi
    grep -F -- "$1" log
}

start() {
    : >log
    launch up --data-size 256M --meta-size 256M "$archive"
    engine=$!
    until grep -q ' usable ' log; do
        kill -0 $engine || return 1
        sleep 0.2
    done
    node=$(pgrep -P $engine)
}

stop() {
    kill -TERM "$node"
    wait $engine
}

refused 'would vanish with the container' up --state "$dir/memory/state" "$archive"
refused 'would vanish with the container' up --device "$dir/memory/disk.img" "$archive"
refused 'would vanish with the container' tier key new "$dir/memory/cold.key"
refused 'mount below it' up "$dir/mounts"
CAIRN_HEAP=1g refused 'cannot hold a heap of 1g' up "$archive"
find data memory -mindepth 1 >made
test ! -s made

CGROUP=$cgroup start
if [ -n "$cgroup" ]; then
    # An engine may kill the container's whole cgroup, and the watchdog has to outlive that.
    grep -qx "$node" "$cgroup/cgroup.procs"
    watchdog=$(pgrep -P "$node" -f 'mount-watchdog')
    until cmp -s "/proc/$watchdog/cgroup" /proc/self/cgroup; do kill -0 "$watchdog"; sleep 0.2; done
fi
grep -z -e -Xmx500m "/proc/$node/cmdline"
grep -zF "ErrorFile=$dir/data/hs_err" "/proc/$node/cmdline"
cp data/cairn/node_id first-id
refused 'is running' up "$archive"
refused 'would vanish with the container' tier add cold "$dir/memory/store" "$archive"
test ! -e memory/store
# Nothing is synced, and a program still uses the mount.
cp -r "$repository/docs" "$archive/"
exec 3<"$archive/docs"
stop
exec 3<&-
test "$(grep -cF " $archive " /proc/mounts)" = 0

OWN_PIDS=1 start
diff -r "$repository/docs" "$archive/docs"
cp -r "$repository/deploy" "$archive/"
sync "$archive/deploy"
kill -KILL "$node"
wait $engine || true
grep 'not connected' <(stat -f "$archive" 2>&1)
refused 'not connected' tier run cold "$archive"

start
test "$(findmnt -n "$archive" | wc -l)" = 1
diff -r "$repository/docs" "$archive/docs"
diff -r "$repository/deploy" "$archive/deploy"
cmp data/cairn/node_id first-id
grep 'the node crashed at about .* may be lost' log
stop

# The host's disk is not mounted.
mv data/cairn away
refused "rmdir $archive" up "$archive"
refused 'would repeat --new' up --new "$archive"
test ! -e data/cairn
rmdir "$archive"
start
stop
