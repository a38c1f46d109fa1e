#!/bin/bash
# mirror-timer.sh REPOSITORY DIR: the units of a mirror, with the settings of its guide. See BootTest.
set -eEu
W=$2 SHARED=("$1" "$("$1/cairn" java-home)")
. "$(dirname "$0")/hosts.sh"
trap 'echo "line $LINENO has failed"; tail -n 30 "$W/a/var/log/units"' ERR

boot a
units=$W/a/etc/systemd/system
mkdir -p "$W/a"/{etc/cairn,root/bin} "$units/cairn-mirror@.timer.d"
cp /lib/systemd/system/timers.target "$units"
ln -s "$1/cairn" "$W/a/root/bin/"
for unit in "$1"/deploy/cairn-mirror@.*; do sed 's|@PREFIX@|/root|' "$unit" >"$units/${unit##*/}"; done
printf '[Timer]\nOnCalendar=*:*:0/5\nRandomizedDelaySec=0\nAccuracySec=1s\n' >"$units/cairn-mirror@.timer.d/often.conf"
printf '%s\n' PATH=/root/bin:/usr/sbin:/usr/bin "JAVA_HOME=${SHARED[1]@Q}" "CAIRN_JAR=${1@Q}/node/target/cairn-node.jar" >"$W/a/etc/environment"
grep -E '^(SOURCE|TARGET|OPTIONS)=' "$1/docs/guides/mirror.md" | cat - "$W/a/etc/environment" >"$W/a/etc/cairn/far.mirror"
cat >"$W/a/root/bin/ssh" <<'END'
#!/bin/sh
[ "$1 $2" = '-i /etc/cairn/mirror.key' ] && exec cairn mirror serve /archive
END
chmod 755 "$W/a/root/bin/ssh"
for volume in archive mirror; do login a "cairn up --state /root/$volume --data-size 1G --at-boot /$volume"; done

on a 'echo first >/archive/small; systemctl enable --now cairn-mirror@far.timer'
await on a 'cmp /archive/small /mirror/archive/small'
on a 'head -c 60M /dev/urandom >/archive/large'
await on a 'find /mirror/.cairn -type f -size +1M | grep staged'
shut_down a
await_off a
boot a
await on a 'cmp /archive/large /mirror/archive/large'
on a 'systemctl disable --now cairn-mirror@far.timer; systemctl stop cairn-mirror@far.service
    [ "$(systemctl is-failed cairn-mirror@far.service)" = inactive ]
    cairn mirror promote /mirror/archive; cairn compare /archive /mirror/archive'
