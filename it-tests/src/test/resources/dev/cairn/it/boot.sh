#!/bin/bash
# boot.sh REPOSITORY DIR: a cluster is shut down and booted under systemd. See BootTest.
set -eEu
W=$2 SHARED=("$1" "$("$1/cairn" java-home)")
. "$(dirname "$0")/hosts.sh"
trap 'echo "line $LINENO has failed"; tail -n 30 "$W"/?/root/*/node.log "$W"/?/var/log/units' ERR
step() { echo "== $SECONDS s: $*"; }
agent=cairn-archive-tier@cold

# Closes files until the shutdown, and notes each one outside the volume.
write_files() {    # HOST NAME
    on "$1" "mkdir /archive/$2; systemd-run -q bash -c 'for n in {1..9999}; do
        echo text >/archive/$2/\$\$n && echo /archive/$2/\$\$n >>/root/closed; sleep 0.2; done'"
    await grep "/$2/3" "$W/$1/root/closed"
}

# Saves a file a second after the signal.
save_at_end() {    # HOST NAME
    on "$1" "systemd-run -q bash -c 'trap \"sleep 1; echo text >/archive/$2; exit\" TERM
        echo /archive/$2 >>/root/closed; sleep infinity & wait'"
    await grep "/$2" "$W/$1/root/closed"
}

check_files() {
    cat "$W"/?/root/closed | on a 'while read -r file; do read -r text <$file; [ "$text" = text ]; done'
    if grep 'could not.* commit\|have not committed\|changes are lost' "$W"/?/root/*/node.log; then false; fi
}

step "a starts at boot; b and c run in logins"
boot a b c
for host in a b c; do
    cat >"$W/$host/etc/environment" <<END
PATH=${1@Q}:\$PATH JAVA_HOME=${SHARED[1]@Q} CAIRN_JAR=${1@Q}/node/target/cairn-node.jar
JAVA_TOOL_OPTIONS='-XX:TieredStopAtLevel=1 -XX:+UnlockDiagnosticVMOptions -XX:-AOTReplayTraining'
STATE='/root/100% "odd" \$state'
END
done
echo 'PRUNEFS="nfs"' >"$W/a/etc/updatedb.conf"
up='CAIRN_HEAP="300m -Xss2m" cairn up --state "$STATE" --data-size 1G /archive'
token=$(login a "$up --at-boot --listen $(address a)" | sed -n 's/.*--join \([^ ]*\).* --at-boot .*/\1/p')
login b "$up --join $token --listen $(address b)" | grep 'at boot .* up --at-boot /archive'
login c "$up --join $(on a 'cairn invite /archive') --listen $(address c)"

step "a mount in use keeps its node, and a later tier gets an agent"
for host in b c; do on $host "systemctl mask $agent; exec 3</archive; cairn up --at-boot /archive" 2>&1 | grep 'at its next start'; done
on a 'mkdir /cold; cairn tier add cold /cold /archive' | grep $agent
await grep 'agent .* of tier cold' "$W/a/var/log/units"

step "all shut down at once"
for host in a b c; do write_files $host "first-$host"; save_at_end $host "saved-$host"; done
shut_down a b c
await_off a b c

step "they boot in another order, and c gets its address late"
touch "$W/c/etc/no-network"
boot c
await on c 'grep "does not have its address" "$STATE/failure"'
on c 'mkdir /archive/early' 2>&1 | grep 'not permitted'
on c 'rm /etc/no-network; systemctl start network'
boot b a
for host in a b c; do await on $host 'systemctl is-active cairn-archive'; done
on b 'pgrep -f "[-]Xmx300m -Xss2m"'
await on a "systemctl is-active $agent"
check_files

step "they stop one after the other, while the last one writes"
write_files c second
on a "cairn down --state \"\$STATE\"; ! systemctl is-active cairn-archive $agent"
on b 'systemctl stop cairn-archive'
step "the last one shuts down alone"
shut_down c
await_off c

step "up starts the unit, or undoes it"
boot c
login b 'cairn up --no-at-boot /archive' &
login a 'cairn up /archive' | grep 'starts as cairn-archive.service'
wait $!
on a 'systemctl is-active cairn-archive'
on b 'pgrep -f "[-]Xmx300m -Xss2m"; test ! -e /etc/systemd/system/cairn-archive.service'
check_files
test ! -e "$W/b/etc/needrestart/conf.d/cairn-archive.conf"
mkdir "$W/b/archive/writable-again"
grep -x 'PRUNEFS="fuse.cairn nfs"' "$W/a/etc/updatedb.conf"
step "no closed file is lost"
