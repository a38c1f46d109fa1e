#!/bin/bash
# Counts what a cluster costs as it grows. One cluster grows through the given sizes, and each size gets a column.
# Rows with "ms" or "files/s" depend on this computer's load.
#
#   growth.sh MACHINES[+CLIENTS]...     as root, with python3 and ss; for example 3 6 6+24. $CAIRN may name another tree's launcher
#
#   DISKS=12 SIZE=15T   the sparse disks of each machine
#   WINDOW=15           the seconds of each rate
set -euo pipefail
here=$(dirname "$(readlink -f "$0")")
export CAIRN=${CAIRN:-$here/../../cairn} NET=${NET:-127.0.76} CAIRN_HEAP=${CAIRN_HEAP:-384m} WINDOW=${WINDOW:-15}
: "${DISKS:=12}" "${SIZE:=15T}" "${JDK:=$("$here/../../cairn" java-home)}" "${JAR:=$(dirname "$CAIRN")/node/target/cairn-node.jar}"
[ $# -gt 0 ] || set -- 3 6
work=$(mktemp -d -p "${TMPDIR:-/var/tmp}")
cd "$work"
machines=0 clients=0

clean_up() {
    set +e
    cd /
    grep -sohP '"pid": *\K\d+' "$work"/state-*/running.json | sort -u | xargs -r kill -9
    sleep 2
    grep -oP " \K$work/\S+" /proc/mounts | xargs -r umount -cil
    rm -rf --one-file-system "$work"
}
trap clean_up EXIT
trap 'exit 2' INT TERM

add_machine() {
    local address=$NET.$((machines + 1)) options=() disk
    for ((disk = 0; disk < DISKS; disk++)); do
        truncate -s "$SIZE" "disk$machines-$disk"
        options+=("--device=$work/disk$machines-$disk")
    done
    [ $machines = 0 ] || options+=(--join "$("$CAIRN" invite "$work/m0")")
    "$CAIRN" up --state "$work/state-m$machines" --listen "$address" -o "http=$address:9477" "${options[@]}" "$work/m$machines" >/dev/null
    machines=$((machines + 1))
}

# The clients are real nodes that share one JVM.
add_client() {
    if [ $clients = 0 ]; then
        "$JDK/bin/javac" -proc:none -cp "$JAR" -d classes "$here/../src/test/java/dev/cairn/node/ManyNodes.java"
        (umask 077; "$CAIRN" secret "$work/m0" >"$work/secret")
        exec 8> >(exec "$JDK/bin/java" -Xmx3g --enable-native-access=ALL-UNNAMED -cp "classes:$JAR" dev.cairn.node.ManyNodes &>clients.log)
    fi
    mkdir "c$clients"
    cat >"c$clients.conf" <<CONFIG
cairn {
  state = "$work/state-c$clients", cache.items = 16M, mounts = [{ dir = "$work/c$clients" }]
  volume { hosts = ["$NET.1"], secret = "$work/secret" }
  http { address = "$NET.200", port = $((9500 + clients)) }
}
CONFIG
    echo "$work/c$clients.conf" >&8
    timeout 120 sh -c "until grep -q ' $work/c$clients ' /proc/mounts; do sleep 0.2; done" || { tail clients.log; exit 2; }
    clients=$((clients + 1))
}

for size; do
    while [ $machines -lt "${size%+*}" ]; do add_machine; done
    while [[ $size == *+* && $clients -lt ${size#*+} ]]; do add_client; done
    python3 "$here/growth.py" "$size" $machines $clients >>rows
done
awk -F'\t' '!seen[$1]++ { sizes[++columns] = $1 } !named[$2]++ { names[++rows] = $2 } { cell[$2, $1] = $3 }
    END { for (r = 0; r <= rows; r++) {
        printf "%-58s", r ? names[r] : "machines+clients"
        for (c = 1; c <= columns; c++) printf "%9s", r ? cell[names[r], sizes[c]] : sizes[c]
        print "" } }' rows
