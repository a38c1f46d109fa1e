#!/bin/bash
# shared-address.sh REPOSITORY DIR VERSITYGW STEP...: makes a cluster on three hosts with systemd, and runs each step, which is a function
# of this script or of its parts, with its arguments. VERSITYGW may be empty. See SharedAddressTest.
# shellcheck disable=SC2016,SC2154
set -eEu -o pipefail
here=$(dirname "$(readlink -f "$0")") repository=$1 versitygw=$3
# shellcheck disable=SC2034
W=$2 SHARED=("$1" "$("$1/cairn" java-home)")
ADDRESS=10.78.0.100 protocols=(smb nfs ${versitygw:+s3})
export S3_KEY='' AWS_EC2_METADATA_DISABLED=true
installer=install_packages
for part in hosts address-trials debian-13 gateway-rights gateway-upgrade; do
    # shellcheck source=/dev/null
    . "$here/$part.sh"
done
trap 'echo "failed in line $LINENO: $BASH_COMMAND"; tail -n 40 "$W"/?/var/log/units' ERR

in_network() { nsenter -t "$switch" -n "$@"; }
client() { in_network timeout 200 /usr/bin/python3 -B "$here/address_clients.py" "$@"; }
smb() { in_network smbclient -s /dev/null -U "${3-alice%secret}" "//$1/shared" -c "$2"; }    # ADDRESS COMMANDS [USER%PASSWORD]
status_has() { on "$1" "cairn status ${3-} /archive >/root/status || true; grep -E ${2@Q} /root/status"; }
# Each look starts a JVM.
status_has_or_rest() { status_has "$@" || { sleep 1; false; }; }
await_status() { await status_has_or_rest "$@"; }
status_lacks() { if status_has "$1" '^cluster ' && on "$1" "! grep $2 /root/status"; then return; fi; sleep 1; false; }
await_end() { await status_lacks "$@"; }    # HOST CONDITION

refused() {    # TEXT COMMAND...
    if "${@:2}" >"$W/said" 2>&1; then echo "not refused: ${*:2}"; return 1; fi
    grep -F -- "$1" "$W/said" || { cat "$W/said"; return 1; }
}

# Runs the commands below a heading, with this network's addresses.
follow() {    # HOST HEADING [GUIDE]
    local script
    script=$(sed -n "/^## $2\$/,/^## /s/^    //p" "$repository/docs/guides/${3-shared-address}.md" |
        sed "s/192.0.2.10/$ADDRESS/; s/192.0.2.0/10.78.0.0/; s/--smb --nfs --s3/${protocols[*]/#/--}/")
    echo "$1\$ ${script:?}"
    on "$1" "$script" <<<$'secret\nsecret'
}

# Leaves what the packages of Cairn and of the servers would have left.
install_packages() {    # HOST
    cat >"$W/$1/etc/environment" <<END
PATH=${repository@Q}:\$PATH JAVA_HOME=${SHARED[1]@Q} CAIRN_JAR=${repository@Q}/node/target/cairn-node.jar
CAIRN_HEAP=${small_heap@Q}
END
    DESTDIR=$W/$1/root/package "$repository/deploy/install" --prefix /usr
    cp -a /etc/{ctdb,ganesha,netconfig,protocols,services} "$W/$1/etc/"
    on "$1" "ln -sf ${repository@Q}/cairn /usr/bin/cairn"'
        cp -r /root/package/usr/share/doc/cairn /usr/share/doc/
        cp /root/package/usr/lib/systemd/system/* /lib/systemd/system/{ctdb,smbd}.service /units/
        mkdir -p /etc/samba /var/{lib/samba/private,cache/samba,log/{samba,ctdb},lib/ctdb/{volatile,persistent,state}}
        cp /usr/share/samba/smb.conf /etc/samba/
        printf "%s: files systemd\n" passwd group >/etc/nsswitch.conf
        chmod 1777 /tmp
        ln -s /run /var/run
        ln -sf /proc/self/mounts /etc/mtab
        echo nobody:x:65534:65534::/:/bin/false >>/etc/passwd
        mkdir /run/samba
        systemctl -q enable --now ctdb smbd'
}

# The mount option gateway saves a host the restart that sets it.
make_cluster() {    # HOST...: that have this option from the start
    local host join='' option
    boot a b c
    in_network sh -c 'ip link set switch address 02:00:00:00:00:09; ip address add 10.78.0.9/24 dev switch'
    for host in a b c; do
        echo Environment=AWS_EC2_METADATA_DISABLED=true >>"$W/$host/units/service.d/log.conf"
        [ -z "$versitygw" ] || cp "$versitygw" "/proc/${init[$host]}/root/usr/local/bin/"
        option=$([[ $* != *$host* ]] || echo -o gateway)
        $installer $host
        on $host "truncate -s 600M /root/disk{1,2}
            cairn up $join $option --listen $(address $host) --device=/root/disk{1,2} --at-boot -o http=9477 /archive" >"$W/up"
        [ $host = c ] || join=$(grep -oP -m1 -- '--join \S+' "$W/up")
    done
}

fingerprint() {
    on "$1" 'find /etc/{ctdb,samba,systemd} -type f -exec cksum {} + -o -type l -print | sort; ls -A /etc/cairn /run/userdb 2>&1 |
        grep -v "/\|^$" || true'
}

refusals_change_nothing() {
    local enable='cairn gateway enable --smb --nfs'
    fingerprint a >"$W/fresh"
    refused 'is in use' on a "$enable 10.78.0.9 /archive"
    refused 'fits no interface' on a "$enable 10.79.0.100 /archive"
    refused 'add --smb' on a "cairn gateway enable $ADDRESS /archive"
    refused "'apt-get install ctdb'" on a "unshare -m sh -c 'mount --bind /dev/null /usr/bin/ctdb; $enable $ADDRESS /archive'"
    on a 'echo "[mine]" >>/etc/samba/smb.conf'
    refused 'smb.conf has a configuration of your own' on a "$enable $ADDRESS /archive"
    on a 'sed -i /mine]/d /etc/samba/smb.conf; [ ! -e /archive/.cairn ]; [ "$(cairn statfs -s gateway /archive)" = false ]'
    fingerprint a | diff "$W/fresh" -
}

enable_all() {
    follow a Enable
    await_status b address-no-standby
    refused 'the other gateways serve' on b 'cairn gateway enable 10.78.0.101 /archive'
    follow b Enable
    follow c Enable
    await_end b address-no-standby
}

# The guide's order takes longer.
enable_standbys() {
    follow b Enable &
    follow c Enable
    wait $!
}

enter_once() {
    follow b Users
    follow c Exports
    [ -z "$versitygw" ] || S3_KEY=scanner:$(follow b 'S3 keys' | tail -n 1)
    share_snapshots
}

share_snapshots() {
    on a 'echo letter >/archive/shared/letter; cairn snapshot create first /archive'
    follow a Snapshots
}

all_hosts_serve() {
    local host
    for host in a b c; do
        smb "$(address $host)" "put /etc/services from-$host"
        [ -z "$versitygw" ] || client list_buckets "$(address $host)"
        on $host 'id -nG alice | grep -w team'
    done
    client share_modes
    status_has c "^address +$ADDRESS for smb, nfs.* is on a.*; standby: (b.*, c|c.*, b)"
    on b 'curl -sf localhost:9477/metrics | grep -c "^cairn_address_\(holder.*node=.a\|standby\).* 1" | grep -x 3'
}

secrets_stay_hidden() {
    client smb_snapshots
    on c "{ pdbedit -Lw alice | cut -d: -f4; echo ${S3_KEY#*:}; } | grep . >/root/secrets"
    on c 'grep -rFif /root/secrets /archive/.cairn && exit 1; [ $? = 1 ]'
}

mistakes_reach_no_server() {
    local mistake file
    for mistake in 'smb.conf valid user = x' 'smb.conf path = /archive/shraed' 'ganesha.conf {' \
        ${versitygw:+'s3.env VGW_READONLY=true'}; do
        file=${mistake%% *}
        on b "echo '${mistake#* }' >>/archive/.cairn/gateway/$file"
        refused "correct /archive/.cairn/gateway/$file" on b 'cairn gateway reload /archive'
        grep -E "(line |:)$(on b "wc -l </archive/.cairn/gateway/$file")\b" "$W/said"
        on b "sed -i '\$d' /archive/.cairn/gateway/$file"
    done
}

mistakes_on_a_host_move_nothing() {
    on a 'cp /etc/ctdb/ctdb.conf{.before-cairn,}'
    await_status c 'gateway-failing: .*ctdb.conf has been replaced'
    refused 'still runs' on a 'cairn gateway disable --node b /archive'
    on c 'useradd carol; smbpasswd -s -a carol' <<<$'secret\nsecret'
    refused 'has an account on another gateway' on b 'cairn gateway user add carol /archive'
    on c 'cairn gateway user add carol /archive'
    on a "cairn gateway enable --nfs $ADDRESS /archive" | grep 'for smb, nfs'
    await_end c gateway-failing
    [ "$(holders)" = a ]
}

disable_all() {
    move_to a
    follow a Undo
    await is_held_besides a
    fingerprint a | diff "$W/fresh" -
    await on a 'systemctl is-active smbd'
    on a '[ -z "$(ls /var/lib/ctdb/persistent)" ]'
    on b 'systemctl stop cairn-gateway'
    on c 'systemctl stop cairn-gateway'
    await_status a address-no-holder
    on a 'curl -sf localhost:9477/ready'
    on b 'systemctl start cairn-gateway'
    await_end a address-no-holder
    follow b Undo
    follow c Undo
    follow c Undo
    holders >"$W/holders"
    [ ! -s "$W/holders" ]
    await_status a '^cluster +(ok|warning)'
}

start_single_gateway() {
    local protocol
    on a "systemctl disable --now smbd ${BOOTSTRAPPED:+nmbd nfs-ganesha}"
    for protocol in "${protocols[@]}"; do follow a Start "$protocol"; done
    on a 'groupadd team; usermod -aG team alice; smbpasswd -s -a alice
        sed -i "s|Clients = .*|Clients = 10.78.0.0/24;|" /etc/ganesha/cairn.conf' <<<$'secret\nsecret'
    [ -z "$versitygw" ] || S3_KEY=admin:$(on a '. /etc/cairn/s3.env; echo $ROOT_SECRET_KEY')
}

single_gateway_is_taken_over() {
    on a "cairn gateway enable --nfs $ADDRESS /archive" | grep 'for nfs is on a'
    follow a Enable
    on b 'useradd bob'
    refused 'this machine has the user bob' follow b Enable
    on b 'userdel bob'
    enable_standbys
    all_hosts_serve
}

for step in "${@:4}"; do
    echo "== $SECONDS s: $step"
    $step
done
