#!/bin/bash
# failed-start.sh REPOSITORY DIR: the mail about a failed start outlives the node's unit. See BootTest.
set -eEu
W=$2 SHARED=("$1" "$("$1/cairn" java-home)")
. "$(dirname "$0")/hosts.sh"
trap 'echo "line $LINENO has failed"; tail -n 30 "$W/a/var/log/units"' ERR

boot a
# Like Exim and dma, this mailer delivers in a background child. The child waits until the unit has ended.
cat >"$W/a/root/sendmail" <<'END'
#!/bin/sh
cat >/root/queued
setsid sh -c 'until [ -e /root/ended ]; do sleep 0.1; done; mv /root/queued /root/delivered' &
END
chmod 755 "$W/a/root/sendmail"
echo 'cairn { state = /root/state, slot = 0, notify = on, volume { meta = /root/no-meta, data = /root/no-data } }' >"$W/a/root/node.conf"
on a "systemd-run --unit=node -E PATH=/root:/usr/bin -E JAVA_HOME=${SHARED[1]@Q} -E CAIRN_JAR=${1@Q}/node/target/cairn-node.jar \
    ${1@Q}/cairn node /root/node.conf"
await on a 'systemctl is-failed node'
grep -x 'To: root' "$W/a/root/queued"
touch "$W/a/root/ended"
await grep '^Subject: .*not-running' "$W/a/root/delivered"
