#!/bin/bash
# Makes a test volume as kill -9 leaves it, and the manifest of its files. Run it as root, once for each new format.
#
#   make-volume.sh LAUNCHER NAME [everything|power-cut|cluster|copies|parity|points|mirror|keys|restored|damaged] writes NAME.tar.zst and NAME.manifest.gz beside this script
#
#   everything  one of everything; needs format 2 or later, and includes snapshots and recorded sums from format 3 on
#   power-cut   a file whose synced contents are in the journal only; for format 1
#   cluster     three quorum slots, each with loop devices of its own (format 1 may give up on one of the mounts)
#   copies      three machines with a disk each, and a directory tier that is encrypted and compressed; needs format 4 or later
#   parity      the same with two disks each, and 4+2; needs format 5 or later
#   points      as copies, with a snapshot and two restore points; needs version 0.6 or later
#   mirror      two machines with a volume each, of which the second mirrors the first; needs version 0.7 or later
#   keys        as copies, with a client key and a revoked one; needs version 0.8 or later
#   restored    files that have taken their blocks back from a held snapshot; needs version 0.9 or later
#   damaged     as restored, with a directory tier, a mirror on a second machine, and two bad blocks that a scrub has found
set -euo pipefail
cairn=$(realpath "$1") name=$2 kind=${3:-everything} here=$(dirname "$(realpath "$0")")
work=$(mktemp -d) loops=() owned=false mirrored=false
[[ ! $kind =~ mirror|damaged ]] || mirrored=true
[[ ! $kind =~ copies|parity|points|keys ]] || owned=true
state=$work/$name mount=$work/m0
mkdir "$work"/m{0,1,2}

kill_nodes() {
    for pid in $(find "$state" -name running.json -exec grep -ohP '"pid": ?\K\d+' {} +); do kill -9 "$pid" || true; done
    sleep 2
    for dir in "$work"/m?; do umount -l "$dir" 2>/dev/null || true; done
    for loop in "${loops[@]}"; do losetup -d "$loop"; done
}
trap kill_nodes EXIT
pull() { "$cairn" mirror pull --name far --ssh "sh -c 'exec $cairn mirror serve $1'" "a:$1" "$work/m1/archive"; }

if [ "$kind" = cluster ]; then
    mkdir "$state"
    truncate -s 256M "$state"/{meta,data}.img
    "$cairn" mkfs -Q 0,127.0.0.1,12340 -Q 1,127.0.0.1,12350 -Q 2,127.0.0.1,12360 "$state"/{meta,data}.img
    for slot in 0 1 2; do
        loops+=("$(losetup -f --show "$state/meta.img")" "$(losetup -f --show "$state/data.img")")
        "$cairn" mount -o "quorum_slot_nr=$slot,metadev_path=${loops[-2]},state=$state/state$slot" "${loops[-1]}" "$work/m$slot" &
    done
    wait
elif $mirrored; then
    mkdir "$state"
    for nr in 0 1; do "$cairn" up --listen "127.0.44.$((nr + 1)):23440" --state "$state/state$nr" --data-size 256M "$work/m$nr"; done
elif $owned; then
    mkdir "$state"
    join=()
    for nr in 0 1 2; do
        "$cairn" up "${join[@]}" --listen "127.0.44.$((nr + 1)):23440" --state "$state/state$nr" --data-size 256M "$work/m$nr"
        if [ "$kind" = parity ]; then
            truncate -s 256M "$state/state$nr/disk2.img"
            "$cairn" device add "$state/state$nr/disk2.img" "$work/m$nr"
        fi
        join=(--join "$("$cairn" invite "$mount")")
    done
    if [ "$kind" = parity ]; then
        "$cairn" copies --data 4+2 "$mount"
        while [[ $("$cairn" copies "$mount") == *converting* ]]; do sleep 1; done
    fi
    until [[ $("$cairn" status --state "$state/state0") == *'any one machine'* ]]; do sleep 1; done
else
    "$cairn" up --state "$state" --meta-size 1G --data-size 1G "$mount"
fi

cd "$mount"
if [ "$kind" = everything ]; then
    "$here/fill.sh" .
    mkdir project kept
    "$cairn" project 7 project
    echo counted | tee project/file >kept/file
    "$cairn" retain --until 2200-01-01 -r kept
    "$cairn" quota set --user 1234 --size 1G .
    cp large away
    "$cairn" release -V "$("$cairn" stat -s data_version away)" away
    setfattr -n cairn.totl.sum.1.2.3 -v 42 large
    setfattr -n cairn.srch.found -v 1 large
    setfattr -n cairn.indx.place.1.2 large
    setfattr -n cairn.hide.note -v 1 large
    if "$cairn" snapshot list . >/dev/null 2>&1; then
        mkdir past
        printf 'first %.0s' $(seq 2000) >past/changed
        echo deleted >past/deleted
        "$cairn" snapshot create --until 2200-01-01 first .
        printf later | dd of=past/changed bs=1 seek=6000 conv=notrunc status=none
        rm past/deleted
        "$cairn" snapshot create second .
        echo last >past/changed
        echo 'a block that the test damages' >checksummed
        "$cairn" sum large
        "$cairn" quota set --total 1.2.3 --size 50 .
    fi
    exec 3>orphan
    echo open >&3
    rm orphan
elif [ "$kind" = mirror ]; then
    download() { printf "%$(($2 - $1))s" "up to $2" | dd of=download bs=1M seek="$1" oflag=seek_bytes iflag=fullblock conv=notrunc status=none; }
    mkdir files
    for nr in $(seq 600); do printf '%4095s\n' "block $nr"; done >files/large
    ln files/large files/linked
    setfacl -m u:1234:r files/large
    # The first segment goes on in a partly written block, which version 0.7 does not pull again.
    download 0 10000; download 500000 510000
    pull "$mount"
    download 10000 500000; download 510000 1000000
    pull "$mount"
    "$cairn" sync "$work/m1"
elif [[ $kind =~ restored|damaged ]]; then
    mkdir files
    for file in deleted overwritten; do seq 20000 >files/$file; done
    "$cairn" snapshot create good .
    "$cairn" snapshot hold good .
    rm files/deleted
    echo junk | dd of=files/overwritten conv=notrunc status=none
    "$cairn" snapshot restore --upgrade good files
    if [ "$kind" = damaged ]; then
        "$cairn" tier add cold "$state/bucket" .
        printf 'copy.after = 0s\n' >>.cairn/tiers/cold/policy.conf
        "$cairn" tier run --once cold .
        pull "$mount/files"
        "$cairn" sync "$work/m1"
        # No tier has these two files, and only a snapshot has the second one.
        for file in rotten gone; do printf '%4095s\n' "$file "{1..3} >$file; done
        "$cairn" snapshot create bad .
        rm gone
        "$cairn" sync .
        grep -abo -e 'rotten 2$' -e 'gone 2$' "$state/state0/disk.img" | cut -d: -f1 | while read -r offset; do
            printf X | dd of="$state/state0/disk.img" bs=1 seek="$offset" conv=notrunc,fsync status=none
        done
        "$cairn" scrub start --wait . || [ $? = 1 ]
    fi
elif $owned; then
    mkdir files
    for nr in $(seq 600); do printf '%4095s\n' "block $nr"; done >files/large
    echo small >"$work/m1/files/small"
    echo sparse | dd of="$work/m2/files/sparse" bs=1M seek=9 status=none
    "$cairn" tier key new "$state/tier.key"
    "$cairn" tier add --key "$state/tier.key" --compress cold "$state/bucket" .
    printf 'copy.after = 0s\n' >>.cairn/tiers/cold/policy.conf
    if [ "$kind" = keys ]; then
        for client in reader revoked; do (umask 077; "$cairn" client add --read-only $client . >"$state/$client.key"); done
        "$cairn" client revoke revoked .
    elif [ "$kind" = points ]; then
        # Only the points have the database, because its files are too young for a copy.
        printf 'history.keep = 36500 days\n' >>.cairn/tiers/cold/policy.conf
        "$cairn" tier run --once cold .
        printf 'copy.after = 1 day\n' >>.cairn/tiers/cold/policy.conf
        mkdir db
        for day in monday tuesday; do
            rm -f db/*.log
            echo $day | tee db/table db/index >db/$day.log
            "$cairn" tier run --once --point cold .
            sleep 2
            date -u +%FT%TZ >"$state/$day"
        done
        "$cairn" snapshot create tuesday .
        echo wednesday >db/table
    fi
    "$cairn" tier run --once cold .
else
    # Converted, some of these xattrs need one more item.
    mkdir -p a/b a/c
    for bytes in $(seq 4072 4078); do setfattr -n "user.$bytes" -v "$(printf "%${bytes}s")" a/b; done
fi
"$cairn" sync .
echo synced | dd of=synced conv=fsync status=none
"$here/manifest.py" . away rotten | gzip -9n >"$here/$name.manifest.gz"
block=$("$cairn" fiemap synced | awk 'NR == 2 { print $3 }')
# The journal on a cluster's disks may be so many seconds behind.
if $owned || $mirrored; then sleep 10; fi
cd /
trap - EXIT
kill_nodes
[ "$kind" != power-cut ] || dd if=/dev/zero of="$state/data.img" bs=4K seek="$block" count=1 conv=notrunc status=none
tar -C "$work" -cS --exclude node.log --exclude token --exclude secret --exclude .reserve --exclude heap "$name" |
    zstd -19 -qfo "$here/$name.tar.zst"
rm -r "$work"
