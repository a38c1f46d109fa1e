# Runs a Ceph cluster in memory and on loopback, with its files in the current directory: ceph.sh MONITOR_PORT GATEWAY_PORT
# It ends with its standard input.
set -eu
monitor=$1 gateway=$2 id=$(cat /proc/sys/kernel/random/uuid)
trap 'kill -9 $(jobs -p); wait' EXIT
export CEPH_CONF=$PWD/ceph.conf
mkdir mon osd rgw
cat >"$CEPH_CONF" <<EOF
[global]
fsid = $id
mon host = v2:127.0.0.1:$monitor
public addr = 127.0.0.1
cluster addr = 127.0.0.1
auth cluster required = none
auth service required = none
auth client required = none
ms mon client mode = crc
run dir = $PWD
crash dir = $PWD
log file = $PWD/\$name.log
mon cluster log file = $PWD/cluster.log
mon data = $PWD/mon
mon data avail crit = 0
osd data = $PWD/osd
osd objectstore = memstore
osd pool default size = 1
osd pool default pg num = 2
osd crush chooseleaf type = 0
rgw data = $PWD/rgw
rgw frontends = beast endpoint=127.0.0.1:$gateway
rgw thread pool size = 24
EOF
monmaptool --create --fsid "$id" --addv a "[v2:127.0.0.1:$monitor]" map
ceph-mon -i a --mkfs --monmap map
ceph-mon -f -i a --public-addr "127.0.0.1:$monitor" &
timeout 120 ceph osd create
timeout 120 ceph-osd -i 0 --mkfs
ceph-osd -f -i 0 &
timeout 120 radosgw-admin user create --uid test --display-name test --access-key test --secret test
radosgw -f &
cat
