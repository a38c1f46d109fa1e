#!/bin/bash
# sandboxed-units.sh REPOSITORY DIR: services of a real systemd gain no rights when their node is killed. See BootTest.
set -eEu
W=$2 SHARED=("$1" "$("$1/cairn" java-home)")
# shellcheck source=hosts.sh
. "$(dirname "$0")/hosts.sh"
trap 'echo "line $LINENO has failed"; tail -n 30 "$W"/a/{var/log/units,root/state/node.log,root/status}' ERR
cairn="JAVA_HOME=${SHARED[1]@Q} CAIRN_JAR=${1@Q}/node/target/cairn-node.jar ${1@Q}/cairn"

start() {    # UNIT LINE...
    printf '%s\n' '[Service]' Type=exec 'ExecStart=sleep infinity' "${@:2}" >"$W/a/etc/systemd/system/$1.service"
    on a "systemctl start $1"
}
pid_of() { on a "systemctl show -P MainPID $1"; }
inside() { on a "nsenter -m -t $(pid_of "$1") $2"; }
only_reads() {    # UNIT FILE
    inside "$1" "grep -x only $2"
    inside "$1" "rm $2" 2>&1 | grep Read-only
}

boot a
# Outside a container, systemd does this itself.
on a 'mount --make-rshared /'
on a "$cairn up --at-boot --state /root/state --data-size 256M --meta-size 64M /archive"
on a 'mkdir /www /archive/www; echo only >/archive/www/file; sync /archive/www/file; mount --bind /archive/www /www'
start strict ProtectSystem=strict
start paths ReadOnlyPaths=/archive
start writer ProtectSystem=strict ReadWritePaths=/archive
start guided ReadOnlyPaths=/archive/www "$(sed -n '/^## Sandboxed services/,/^After=/p' "$1/docs/operations/boot.md" | sed -n '/^\[Unit/,$p')"
start masked InaccessiblePaths=/archive
start part ReadOnlyPaths=/archive/www
await grep -F part.service "$W/a/root/state/binds.json"

before=$(pid_of guided)
has_restarted() { on a 'systemctl is-active guided' && [ "$(pid_of guided)" != "$before" ]; }
on a "kill -KILL $(pid_of cairn-archive)"
await has_restarted

for unit in strict paths guided masked; do only_reads $unit /archive/www/file; done
await on a 'touch /www/new'
only_reads strict /www/file
inside writer 'rm /archive/www/new'
on a "$cairn status --state /root/state >/root/status || true"
grep -o 'sleep ([0-9]*)' "$W/a/root/status" | sort -u >"$W/named"
test "$(cat "$W/named")" = "$(printf 'sleep (%s)\n' "$(pid_of part)" "$(pid_of masked)" | sort)"

# Two services have binds of their own. No other one may keep a copy that holds the node up.
on a "systemctl stop part guided; umount -i /www; $cairn down --state /root/state"
