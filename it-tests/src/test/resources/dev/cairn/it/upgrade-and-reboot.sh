#!/bin/bash
# upgrade-and-reboot.sh REPOSITORY DIR OLD: three machines with the launcher and the JAR in OLD are upgraded, and then rebooted, in turn
# and under writers. See BootTest.
set -eEu
W=$2 SHARED=("$("$1/cairn" java-home)" "$1" "$3")
. "$(dirname "$0")/hosts.sh"
trap 'echo "line $LINENO has failed"; tail -n 30 "$W"/?/root/state/node.log "$W"/?/var/log/units' ERR
step() { echo "== $SECONDS s: $*"; }
quick_start='-XX:TieredStopAtLevel=1 -XX:+UnlockDiagnosticVMOptions -XX:-AOTReplayTraining'

# The AOT caches shorten every start. They are valid only for a JAR with the same modification time.
install_version() {    # HOST LAUNCHER JAR
    install -pD -t "$W/$1/opt/cairn" "$2" "$3"
    ln -sf "${3%.jar}".{aot,command.aot} "$W/$1/opt/cairn"
}

# Holds one locked descriptor, ends at its first error, and notes each durable record outside the volume.
start_writer() {    # HOST
    cat >"$W/$1/root/writer" <<'END'
cd /archive
exec 3>>"$HOSTNAME"
flock 3
while sleep 1; do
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
    install_version $host "$3/cairn" "$3/cairn-node.jar"
    echo "PATH=/opt/cairn:\$PATH JAVA_HOME=${SHARED[0]@Q} JAVA_TOOL_OPTIONS=${quick_start@Q}" >"$W/$host/etc/environment"
    on $host "cairn up --state /root/state --data-size 1G --at-boot --listen $(address $host) $join /archive" >"$W/up.out"
    join=$(grep -o -- '--join [^ ]*' "$W/up.out")
    : >"$W/$host/root/durable"
done
for host in a b c; do start_writer $host; done
all_write

for host in a b c; do
    step "$host is upgraded"
    install_version $host "$1/cairn" "$1/node/target/cairn-node.jar"
    on $host 'systemctl reload cairn-archive'
    grep 'restarted with version .* stayed mounted' "$W/$host/var/log/units"
    all_write
    on a "! flock -n /archive/$host true"
    await test -e "$W/$host/etc/needrestart/conf.d/cairn-archive.conf"
    await on $host 'systemctl show cairn-archive | grep -x WatchdogUSec=5min'
done

for host in a b c; do
    # Each try starts a JVM, which takes CPU time from the repair.
    await on $host 'cairn status | grep "survives *any one machine" || { sleep 2; false; }'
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
