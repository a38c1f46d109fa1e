#!/bin/bash
# Has a release fill a small tier, and writes NAME.tar.zst beside this script: the volume, the bucket's objects, and the files as they were.
#
#   make-tier.sh LAUNCHER NAME ENDPOINT      as root, with an empty bucket `archive` there and its credentials in the environment
set -euo pipefail
cairn=$(realpath "$1") name=$2 endpoint=$3 here=$(dirname "$(realpath "$0")")
work=$(mktemp -d)
mkdir -p "$work/$name"/{bucket,files/dir}
cd "$work/$name"

blocks() { for nr in $(seq "$1"); do printf '%4095s\n' "$2 $nr"; done; }
s3() { curl -fsS --aws-sigv4 aws:amz:us-east-1:s3 -u "$AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY" "$endpoint/archive$1"; }

for nr in 1 2 3 4; do echo "small $nr" >files/dir/small$nr; done
blocks 2200 large >files/large
blocks 2 sparse | dd of=files/sparse bs=1M seek=9 status=none
ln files/dir/small1 files/link
ln -s dir/small2 files/symlink
setfattr -n user.colour -v blue files/large
blocks 300 deleted >deleted
blocks 300 earlier >earlier

"$cairn" up --state state --meta-size 256M --data-size 256M "$work/m"
trap '"$cairn" down --state state' EXIT
cp -a files deleted earlier "$work/m"
"$cairn" tier add --endpoint "$endpoint" cold s3://archive/volume "$work/m"
printf 'copy.after = 0s\nrelease.after = 0s\ndeleted.keep = 36500 days\n' >>"$work/m/.cairn/tiers/cold/policy.conf"
"$cairn" tier run --once cold "$work/m"
"$cairn" snapshot create then "$work/m"
rm "$work/m/deleted"
echo later >"$work/m/earlier"
"$cairn" tier run --once cold "$work/m"
trap - EXIT
"$cairn" down --state state

for key in $(s3 '?list-type=2' | grep -oP '(?<=<Key>)[^<]+'); do
    mkdir -p "bucket/${key%/*}"
    s3 "/$key" >"bucket/$key"
done
tar -C "$work" -cS --xattrs --exclude node.log --exclude token --exclude secret "$name" | zstd -19 --long -qfo "$here/$name.tar.zst"
rm -r "$work"
