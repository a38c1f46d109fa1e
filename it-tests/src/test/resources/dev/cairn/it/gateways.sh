#!/bin/bash
# gateways.sh REPOSITORY DIR VERSITYGW STEP...: prepares a host with systemd, and runs each step there, such as "gateways.py smb".
# VERSITYGW may be empty. See GatewaysTest.
set -eEu
here=$(dirname "$0")
W=$2 SHARED=("$1" "$("$1/cairn" java-home)")
. "$here/hosts.sh"
trap 'tail -n 40 $(find "$W/a" -name node.log) "$W"/a/var/log/{units,samba/log.smbd}' ERR

boot a
cat >"$W/a/etc/environment" <<END
PATH=${1@Q}:\$PATH JAVA_HOME=${SHARED[1]@Q} CAIRN_JAR=${1@Q}/node/target/cairn-node.jar
CAIRN_HEAP=${small_heap@Q}
AWS_EC2_METADATA_DISABLED=true
END
# What the packages of Cairn and of the servers would have installed.
DESTDIR=$W/a/root/package "$1/deploy/install" --prefix /usr
cp /etc/netconfig "$W/a/etc/"
mkdir "$W/a/root/bin"
[ -z "$3" ] || { cp "$3" "$W/a/root/bin/versitygw"; on a "ln -sf ${1@Q}/cairn /usr/bin/cairn"; }
on a 'mount --bind /root/package/usr/share/doc /usr/share/doc
    mount --bind /root/bin /usr/local/bin
    cp /root/package/usr/lib/systemd/system/* /units/
    mkdir -p /etc/{samba,ganesha} /var/{lib/samba/private,cache/samba,log/samba}
    chmod 1777 /tmp
    ln -s /run /var/run
    ln -sf /proc/self/mounts /etc/mtab
    touch /etc/samba/smb.conf
    echo nobody:x:65534:65534::/:/bin/false >>/etc/passwd
    cd /usr/share/doc/cairn/deploy/gateways
    sed -i "/^\[global/a interfaces = 127.0.0.1\nbind interfaces only = yes" smb.conf
    sed -i "/^NFS_CORE_PARAM/a Bind_Addr = 127.0.0.1;" ganesha.conf'

for step in "${@:4}"; do
    echo "== $SECONDS s: $step"
    on a "cd /root; ADDRESS=$(address a) python3 -Bu ${here@Q}/$step"
done
