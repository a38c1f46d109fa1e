#!/bin/bash
# reader-boot.sh REPOSITORY DIR: after a power failure, a machine with a client key boots long before its cluster. See BootTest.
set -eEu
W=$2 SHARED=("$1" "$("$1/cairn" java-home)")
. "$(dirname "$0")/hosts.sh"
trap 'echo "line $LINENO has failed"; tail -n 30 "$W"/?/root/state/node.log "$W"/?/var/log/units' ERR

boot a b
for host in a b; do
    mkdir -p "$W/$host"/{etc/cairn,root/bin,archive}
    ln -s "$1/cairn" "$W/$host/root/bin/"
    printf '%s\n' PATH=/root/bin:/usr/sbin:/usr/bin "JAVA_HOME=${SHARED[1]@Q}" "CAIRN_JAR=${1@Q}/node/target/cairn-node.jar" >"$W/$host/etc/environment"
done
login a "cairn up --state /root/state --data-size 1G --listen $(address a) --at-boot /archive"
on a 'echo first >/archive/file'
(umask 077; on a 'cairn client add --read-only b /archive' >"$W/b/etc/cairn/b.key")
sed 's|@PREFIX@|/root|; /^\[Service\]/a EnvironmentFile=/etc/environment' "$1/deploy/cairn@.service" >"$W/b/etc/systemd/system/cairn@.service"
cat >"$W/b/etc/cairn/archive.conf" <<END
cairn {
  state = "/root/state"
  volume { hosts = ["a"], secret = "/etc/cairn/b.key" }
  mounts = [{ dir = "/archive", read-only = true }]
}
END
on b 'systemctl enable --now cairn@archive; grep -x first /archive/file'

shut_down a b
await_off a b
boot b
await on b '[ "$(systemctl show -P NRestarts cairn@archive)" -gt 0 ]'
boot a
await on a 'systemctl is-active cairn-archive'
on a 'echo second >/archive/file'
await on b 'systemctl is-active cairn@archive'
on b 'grep -x second /archive/file'
on b 'touch /archive/new' 2>&1 | grep 'Read-only file system'
