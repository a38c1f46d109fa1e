#!/bin/bash
# Cuts the server's machine off, while a program on each of three machines appends to a file and syncs it. For each trial it prints the
# start and the end of each pause of over a second, in seconds since the cut. At its end it lists the servers' terms.
#
#   cut-off.sh none [SECONDS [TRIALS]]        by default 18 and 3; three-machines.sh explains the first argument
# shellcheck source=/dev/null disable=SC2154
. "$(dirname "$0")/three-machines.sh"

sync_until_stopped() {    # MACHINE
    until [ -e "$work/stop" ]; do
        if echo line | dd of="$work/m$1/of$1/log" oflag=append conv=notrunc,fsync status=none; then echo "$EPOCHREALTIME"; fi
        sleep 0.2
    done >"$work/synced$1"
}

for n in 0 1 2; do mkdir -p "$work/m$n/of$n"; done
for trial in $(seq "${3:-3}"); do
    for server in 0 1 2; do [[ $(on $server status --state "$work/s$server") == *'server on this node'* ]] && break; done
    rm -f "$work/stop"
    for n in 0 1 2; do sync_until_stopped $n & done
    sleep 2
    cut=$EPOCHREALTIME since=$(date +%T)
    ip -n "$space-switch" link set "port$server" nomaster
    sleep "${2:-18}"
    ip -n "$space-switch" link set "port$server" master switch
    sleep 30
    touch "$work/stop"
    wait
    echo "trial $trial: machine $server was cut off at $since"
    for n in 0 1 2; do
        awk -v cut="$cut" -v n=$n 'NR > 1 && $1 - last > 1 { printf "  machine %d paused from %.1f to %.1f\n", n, last - cut, $1 - cut }
            { last = $1 }' "$work/synced$n"
    done
done
grep -h 'serves, term' "$work"/s?/*.log | sort
