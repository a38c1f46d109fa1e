#!/usr/bin/env bash
# Times how fast a tier copies and stages: an older version, this one, and this one with a key.
#
#   ENDPOINT=http://HOST:PORT BUCKET=NAME it-tests/bench/tier.sh OLD_LAUNCHER [LARGE_MIB] [SMALL_FILES] [ROUNDS]
#
# Each variant gets a new volume and a prefix of its own in each round. Copying is one `tier run --once`. Staging is the start of an
# agent and one reader of all released files. The table has the medians, and the speeds relative to the older version.
#
# VARIANTS chooses among: old plain key zstd key+zstd. The volumes lie in TMPDIR. It needs root, python3 and the bucket's credentials
# in the environment, and leaves its objects below the prefix cairn-bench/.
set -euo pipefail

old=$1 large_mib=${2:-1024} small_files=${3:-10000} rounds=${4:-1}
new=$(dirname "$(readlink -f "$0")")/../../cairn
work=$(mktemp -d -t cairn-bench.XXXXXX)
cairn=$new agent=

stop_agent() {
    if [ -n "$agent" ]; then kill "$agent"; wait "$agent" || true; agent=; fi
}
down() {
    stop_agent
    "$cairn" down --state "$work/state" >/dev/null
    rm -rf "$work/state"
}
trap '[ ! -d "$work/state" ] || down; rm -rf --one-file-system "$work"' EXIT

timed() {    # WHAT COMMAND...
    local began=$EPOCHREALTIME
    "${@:2}"
    local ms=$(((${EPOCHREALTIME//[.,]} - ${began//[.,]}) / 1000))
    echo "$1 $variant $ms" | tee -a "$work/times" >&2
}
run_once() {    # RELEASE_AFTER
    echo "release.after = $1" >>"$policy"
    "$cairn" tier run --once cold "$work/mount"
}
read_all() {    # DIR
    (cd "$1" && find . -type f | sort | xargs cat | cksum)
}
stage() {    # KIND
    echo "release.after = never" >>"$policy"
    "$cairn" tier run cold "$work/mount" >/dev/null &
    agent=$!
    read_all "$work/mount/$1" | cmp - "$work/$1.sum"
}

python3 - "$work" "$large_mib" "$small_files" <<'PYTHON'
import os, sys
work, mib, count = sys.argv[1], int(sys.argv[2]), int(sys.argv[3])
for path, size in [("large/%d" % n, mib << 18) for n in range(4)] + [("small/%03d/%05d" % (n // 100, n), 4096) for n in range(count)]:
    os.makedirs(os.path.dirname("%s/%s" % (work, path)), exist_ok=True)
    with open("%s/%s" % (work, path), "wb") as file:
        file.write(os.urandom(size))
PYTHON
for kind in large small; do read_all "$work/$kind" >"$work/$kind.sum"; done
"$new" tier key new "$work/key" >/dev/null
policy=$work/mount/.cairn/tiers/cold/policy.conf

for round in $(seq "$rounds"); do
    for variant in ${VARIANTS:-old plain key}; do
        cairn=$new options=()
        case $variant in old) cairn=$old ;; key*) options+=(--key "$work/key") ;; esac
        case $variant in *zstd) options+=(--compress) ;; esac
        "$cairn" up --state "$work/state" --meta-size 2G --data-size "$((2 * large_mib + 2048))M" "$work/mount" >/dev/null
        "$cairn" tier add --endpoint "$ENDPOINT" "${options[@]}" cold "s3://$BUCKET/cairn-bench/${work##*.}-$round-$variant" "$work/mount" >/dev/null
        echo "copy.after = 0s" >>"$policy"
        for kind in large small; do
            # tar keeps the order of the names, in which the files are read later.
            tar -C "$work" --sort=name -c "$kind" | tar -C "$work/mount" -x
            timed "copy-$kind" run_once never
        done
        run_once 0s
        "$cairn" stat "$(find "$work/mount/small" -type f | tail -n 1)" | grep -q 'online_blocks *0$'
        for kind in large small; do
            timed "stage-$kind" stage "$kind"
            stop_agent
        done
        down
    done
done

python3 - "$work/times" <<'PYTHON'
import collections, statistics, sys
times = collections.defaultdict(lambda: collections.defaultdict(list))
for what, variant, ms in map(str.split, open(sys.argv[1])):
    times[what][variant].append(int(ms) / 1000)
for what, variants in times.items():
    medians = {variant: statistics.median(seconds) for variant, seconds in variants.items()}
    first = next(iter(medians.values()))
    print("%-12s" % what, "   ".join("%s %5.2f s (%.2f)" % (variant, s, first / s) for variant, s in medians.items()))
PYTHON
