#!/bin/bash
# notifications.sh DMA.deb
#
# Prints the mail of two nodes from a pulled disk to the end of its rebuild, and of a start that fails. Needs root.
# The transport is Debian's dma (apt-get download dma). It runs in namespaces without a network, and delivers to a mailbox in memory.
set -eu
[ "${2-}" = inside ] || exec unshare --net --mount "$0" "$(realpath "$1")" inside
CAIRN=$(realpath "${CAIRN:-$(dirname "$0")/../../cairn}")
work=$(mktemp -d) loop=
cd "$work"
clean_up() {
    set +e
    cat /var/mail/root
    grep -E 'condition |notif' ./*.state/node.log
    for node in b a; do "$CAIRN" down --lazy --state $node.state; done
    losetup -d "$loop"
    rm -rf --one-file-system "$work"
}
await() { timeout 240 sh -c 'until grep -q "^$0" /var/mail/root; do sleep 1; done' "$1"; }

ip link set lo up
dpkg -x "$1" dma
echo 'MAILNAME localhost' >dma/etc/dma/dma.conf
: >dma/etc/aliases
mount -t overlay -o "lowerdir=$work/dma/etc:/etc" etc /etc
for dir in /var/mail /var/spool; do mount -t tmpfs mail $dir; done
install -d -m 770 -g mail /var/spool/dma
install -m 660 -g mail /dev/null /var/mail/root
PATH=$work/dma/usr/sbin:$PATH
trap clean_up EXIT

truncate -s 1G disk{0,1,2}
loop=$(losetup -f --show disk0)
mkdir b
"$CAIRN" up --state a.state --listen 127.0.0.1 --device "$loop" --device disk1 --device disk2 -o notify=root a >/dev/null
"$CAIRN" mount -o secret=a.state/secret,state=b.state,notify=root 127.0.0.1:/ b
"$CAIRN" notify --test b
await 'Subject: .* test'
"$CAIRN" copies --rebuild-after 80 a
dd if=/dev/urandom of=a/file bs=1M count=16 conv=fsync status=none
"$CAIRN" status --check a

truncate -s 0 disk0
losetup -c "$loop"
dd if=/dev/urandom of=a/file bs=1M count=16 conv=fsync,notrunc status=none
await 'problem: device-out'
if "$CAIRN" status --check b; then exit 1; fi
await 'resolved: too-few-copies'
[ "$(grep -c '^problem: device-out' /var/mail/root)" = 1 ]
if grep device-recovered /var/mail/root; then exit 1; fi

"$CAIRN" down b
sed -i 's,a.state/secret,missing,' b.state/node.conf
for _ in 1 2; do if "$CAIRN" node b.state/node.conf; then exit 1; fi; done
await 'problem: not-running'
[ "$(grep -c '^problem: not-running' /var/mail/root)" = 1 ]
