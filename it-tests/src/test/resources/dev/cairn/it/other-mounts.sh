# Bind mounts, a container and umount -l, for OtherMountsTest. It runs in a private mount namespace, in an empty directory.
# $1 is the repository, and $2 a free port.
set -eu
umount --all --types fuse.cairn --lazy --internal-only --no-canonicalize    # copies of other tests' mounts
cairn=$1/cairn
trap 'kill $(jobs -p) 2>/dev/null || true' EXIT
await() { for _ in $(seq 600); do if "$@"; then return; fi; sleep 0.1; done; echo "never true: $*"; return 1; }
mounted() { grep -q " $PWD/$1 " /proc/self/mountinfo; }
start() {
    "$cairn" mount -f -o "quorum_slot_nr=0,metadev_path=meta,state=state" data mnt >>log 2>&1 &
    node=$!
    await mounted mnt
}
stop() { kill -TERM $node; wait $node && echo "$1: exit 0"; }
refused() { if "${@:2}" >out 2>&1; then echo "$1: not refused"; else echo "$1: $(cat out)"; fi; }

mkdir mnt bound helper
truncate -s 256M meta data
"$cairn" mkfs -Q "0,127.0.0.1,$2" meta data >&2
start
mkdir mnt/sub
mount --bind mnt/sub bound
unshare --mount sh -ec 'umount -i bound; exec sleep 600' &
container=$!
await grep -qx sleep /proc/$container/comm
refused umount "$cairn" umount mnt
refused down "$cairn" down --state state
refused tier env AWS_ACCESS_KEY_ID=none AWS_SECRET_ACCESS_KEY=none "$cairn" tier add --endpoint "http://127.0.0.1:$2" cold s3://bucket/a bound
[ ! -e mnt/sub/.cairn ]
echo "through the bind mount" >bound/file
stop "with a container"
kill $container
umount -i -l bound

start
cat mnt/sub/file
cp "$1/deploy/mount.fuse.cairn" helper/umount.fuse.cairn
ln -s "$cairn" helper/cairn
exec 3>mnt/open
helper/umount.fuse.cairn "$PWD/mnt" -l 3>&-
mounted mnt || echo "after umount -l" >&3
refused status "$cairn" status --state state 3>&- | grep -o "mount-ended.*still in use"
stop "detached"
exec 3>&-

start
cat mnt/open
stop "idle"
