#!/bin/bash
# slow-client.sh LAUNCHER DIR key|secret|pair: a client streams at 8 Mbit/s, while a member changes the directory. See SlowClientTest.
set -eEuo pipefail
# The end of the pid namespace ends the nodes.
[ $$ = 1 ] || exec unshare --net --pid --kill-child --mount-proc bash "$0" "$@"
cairn=$1
cd "$2"
trap 'echo "line $LINENO has failed"; tail -n 30 ./*-state/node.log' ERR
umask 077
export CAIRN_HEAP='384m -XX:TieredStopAtLevel=1'

mount -t tmpfs tmpfs /run
ip netns add far
ip link add near type veth peer name far netns far
ip addr add 192.0.2.1/24 dev near
ip -n far addr add 192.0.2.2/24 dev far
for link in lo near; do ip link set "$link" up; done
for link in lo far; do ip -n far link set "$link" up; done

truncate -s 300M disk1 disk2
if [ "$3" = pair ]; then
    mkdir member
    "$cairn" mkfs -Q 0,192.0.2.1,12345 disk1 disk2 >/dev/null
    "$cairn" mount -o quorum_slot_nr=0,metadev_path=disk1,state=member-state disk2 member
else
    "$cairn" up --state member-state --listen 192.0.2.1 --device disk1 --device disk2 member >/dev/null
fi
mkdir client member/films
head -c 16M /dev/urandom >first
head -c 16M /dev/urandom >second
cp first member/films/film
# A writable client then has to commit a new access time.
touch -d 2001-01-01 member/films/film
sync member/films/film
access=rw
if [ "$3" = key ]; then
    access=ro
    "$cairn" client add --read-only laptop member >key
else
    "$cairn" secret member >key
fi
nsenter --net=/run/netns/far "$cairn" mount -o "$access,secret=key,state=client-state" 192.0.2.1:/ client

slow_down() { tc qdisc add dev near root tbf rate 8mbit burst 32k latency 50ms; }
sent() { tc -s qdisc show dev near | awk '/Sent/ { print $2 }'; }
await_megabytes() { until [ "$(sent)" -ge $(($1 << 20)) ]; do sleep 0.1; done; }
tcp_timeouts() { nstat -asz TcpExtTCPTimeouts | awk '/Timeouts/ { print $2 }'; }

# The full queue may drop a revocation several times in a row. A create counts unless TCP has waited for such a packet.
create_at_megabytes() {
    local nr began millis timeouts counted=0
    for nr; do
        await_megabytes "$nr"
        timeouts=$(tcp_timeouts) began=$(date +%s%3N)
        : >"member/films/new$began"
        millis=$(($(date +%s%3N) - began)) timeouts=$(($(tcp_timeouts) - timeouts))
        echo "a create took $millis ms, with $timeouts timeouts of TCP"
        if [ $timeouts = 0 ]; then
            [ $millis -lt 1000 ]
            counted=$((counted + 1))
        fi
    done
    [ $((2 * counted)) -ge $# ]
}

# The first hand-over of a lock loads its classes.
ls client >/dev/null
: >member/warms-up

slow_down
cmp first client/films/film &
create_at_megabytes {3..12}
tc qdisc del dev near root
wait $!

# Reads are under way while the file gets other blocks. A mapping sees what they leave in the cache, because it asks for no attributes.
: >member/films/drops-the-cache
slow_down
mkfifo overwritten
python3 -c '
import mmap, os
fd = os.open("client/films/film", os.O_RDONLY)
mapping = mmap.mmap(fd, 0, prot=mmap.PROT_READ)
os.posix_fadvise(fd, 0, 0, os.POSIX_FADV_WILLNEED)
open("overwritten").read()
assert mapping[:] == open("second", "rb").read()' &
await_megabytes 1
dd if=second of=member/films/film bs=16M conv=notrunc,fsync
create_at_megabytes 4 5 6
head -c 64M /dev/zero >member/reuses-the-blocks
tc qdisc del dev near root
: >overwritten
wait $!
if grep -E 'ERROR|bad blocks|evicted' ./*-state/node.log; then false; fi
