# Gives a benchmark ext4 or Cairn, as its $1 says, on one disk of $size. The disk is fast until the benchmark calls slow_down, so that
# filling it takes little time. From then on it is a modelled hard disk (harddisk.c).
set -u
kind=${1:?ext4 or cairn} cairn=${CAIRN:-$(dirname "$0")/../../cairn} work=$(mktemp -d -p /var/tmp)
mnt=$work/mnt; mkdir "$mnt" "$work/disk"; truncate -s "$size" "$work/image"; loop=$(losetup -f --show "$work/image")
gcc -std=gnu23 -O2 -o "$work/harddisk" "$(dirname "$0")/harddisk.c" $(pkg-config --cflags --libs fuse3) || exit
if [ "$kind" = ext4 ]; then
    mkfs.ext4 -q -E nodiscard,lazy_journal_init=1 "$loop"
    start() { mount -o noinit_itable,noatime "$loop" "$mnt"; }; stop() { umount "$mnt"; }
else
    start() { "$cairn" up --state "$work/state" --device "$loop" -o noatime "$mnt" >"$work/log" 2>&1 || { cat "$work/log"; exit 1; }; }
    stop() { "$cairn" down --state "$work/state" >/dev/null; }
fi
trap 'stop; losetup -d "$loop"; sleep 1; umount "$work/disk"; rm -rf --one-file-system "$work"' EXIT
slow_down() {
    stop; "$work/harddisk" "$work/image" "$work/disk"; losetup -d "$loop"
    loop=$(losetup -f --show --direct-io=on "$work/disk/disk")
    echo 1 >"/sys/block/${loop#/dev/}/queue/rotational"; start
}
counts() { echo "$(awk '{print $6, $10}' "$work/disk/counts") $(date +%s%N)"; }
# NAME COMMAND...: runs the command with empty caches.
job() {
    local before; stop; blockdev --flushbufs "$loop"; start; sleep 5; before=$(counts)
    "${@:2}" >/dev/null || echo "$1 FAILED"
    echo "$before $(counts)" | awk -v name="$1" '{printf "%-24s %7d seeks %6d MiB read %7.1f s\n", name, $4 - $1, $5 - $2, ($6 - $3) / 1e9}'
}
