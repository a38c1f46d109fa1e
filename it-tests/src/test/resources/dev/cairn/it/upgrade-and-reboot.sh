#!/bin/bash
# upgrade-and-reboot.sh REPOSITORY DIR OLD: three machines with the launcher and the JAR in OLD are upgraded, and then rebooted, in turn
# and under writers. See BootTest.
set -eEu
W=$2 SHARED=("$("$1/cairn" java-home)")
. "$(dirname "$0")/hosts.sh"
trap 'echo "line $LINENO has failed"; tail -n 30 "$W"/?/root/state/node.log "$W"/?/var/log/units' ERR
step() { echo "== $SECONDS s: $*"; }

# Holds one locked descriptor, ends at its first error, and notes each durable record outside the volume.
start_writer() {    # HOST
    cat >"$W/$1/root/writer" <<'END'
cd /archive
exec 3>>"$HOSTNAME"
flock 3
while sleep 0.5; do
    record=$EPOCHREALTIME
    echo "$record" >&3
    sync /proc/self/fd/3
    echo "$record" >>/root/durable
done
END
    on "$1" 'systemd-run -q -u writer bash -e /root/writer'
}

has_grown() { [ "$(wc -l <"$W/$1/root/durable")" -gt "$2" ]; }

all_write() {
    local host
    for host in a b c; do
        await has_grown $host "$(wc -l <"$W/$host/root/durable")"
        on $host 'systemctl -q is-active writer'
    done
}

step "the old version starts"
boot a b c
join=
for host in a b c; do
    install -D -t "$W/$host/opt/cairn" "$3/cairn" "$3/cairn-node.jar"
    echo "PATH=/opt/cairn:\$PATH JAVA_HOME=${SHARED[0]@Q} JAVA_TOOL_OPTIONS=-XX:TieredStopAtLevel=1" >"$W/$host/etc/environment"
    on $host "cairn up --state /root/state --data-size 1G --at-boot --listen $(address $host) $join /archive" >"$W/up.out"
    join=$(grep -o -- '--join [^ ]*' "$W/up.out")
    : >"$W/$host/root/durable"
done
for host in a b c; do start_writer $host; done
all_write

for host in a b c; do
    step "$host is upgraded"
    install -t "$W/$host/opt/cairn" "$1/cairn" "$1/node/target/cairn-node.jar"
    on $host 'systemctl reload cairn-archive'
    grep 'restarted with version .* stayed mounted' "$W/$host/var/log/units"
    all_write
    on a "! flock -n /archive/$host true"
    await test -e "$W/$host/etc/needrestart/conf.d/cairn-archive.conf"
    await on $host 'systemctl show cairn-archive | grep -x WatchdogUSec=5min'
done

for host in a b c; do
    await on $host 'cairn status | grep "survives *any one machine"'
    step "$host reboots"
    shut_down $host
    await_off $host
    mkdir "$W/$host/archive/early" 2>&1 | grep 'not permitted'
    boot $host
    await on $host 'systemctl is-active cairn-archive'
    start_writer $host
    all_write
done

for host in a b c; do
    on $host 'systemctl stop writer'
    on a "cat /archive/$host" | grep -Fxf "$W/$host/root/durable" | cmp - "$W/$host/root/durable"
done
on a 'cairn check /archive'
step "all $(cat "$W"/?/root/durable | wc -l) durable records are there, and no writer has seen an error"
