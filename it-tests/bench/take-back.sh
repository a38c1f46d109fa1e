#!/bin/bash
# Restores the same deleted folder twice on one node: by copying in format 4, and by taking its blocks back in format 6. For each it
# prints the time of the command, the fresh data space, and the bytes of the node's reads and writes. Those include the contents on
# their way to the kernel and back. Run it as root.
#
#   take-back.sh [FILES [MEGABYTES_EACH]]
set -euo pipefail
cairn=$(realpath "$(dirname "$0")/../../cairn") files=${1:-40} megabytes=${2:-50}
work=$(mktemp -d -p "${TMPDIR:-/var/tmp}")
trap '"$cairn" down --state "$work/state" >/dev/null; rm -rf --one-file-system "$work"' EXIT
"$cairn" up --state "$work/state" --data-size "$((3 * files * megabytes))M" "$work/m" >/dev/null
pid=$(grep -oP '"pid": ?\K\d+' "$work/state/running.json")

counters() {
    echo "$(date +%s.%N) $(stat -f -c %f "$work/m") $(awk '/^[rw]char/ { printf "%s ", $2 }' "/proc/$pid/io")"
}

measure() {
    rm -r "$work/m/folder"
    until [[ $("$cairn" check --json "$work/m") =~ \"orphans\":\ ?0 ]]; do sleep 1; done
    before=$(counters)
    "$cairn" snapshot restore --no-snapshot good "$work/m/folder" | grep ^restored
    echo "$before $(counters)" | awk -v how="$1" '{ printf "%s: %.1f s, %.1f MB of fresh space, %.1f MB read, %.1f MB written\n",
        how, $5 - $1, ($2 - $6) * 4096 / 1e6, ($7 - $3) / 1e6, ($8 - $4) / 1e6 }'
    for file in "$work"/m/folder/*; do cmp "$work/contents" "$file"; done
}

mkdir "$work/m/folder"
head -c "${megabytes}MB" /dev/urandom >"$work/contents"
for nr in $(seq "$files"); do cp "$work/contents" "$work/m/folder/$nr"; done
"$cairn" snapshot create good "$work/m" >/dev/null
measure copying
"$cairn" upgrade --format 6 "$work/m"
measure 'taking back'
"$cairn" check "$work/m"
