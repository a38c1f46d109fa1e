# shellcheck shell=bash disable=SC2016,SC2034,SC2154
# Steps of shared-address.sh that upgrade a site by docs/operations/upgrading.md. A site of version 0.8 has its gateway on host a. Its
# hosts b and c also run a client each: one with the secret, and one with a read-only key. A site of version 0.9 has a shared address.

use_release() {    # COMMIT DIR: that has the release's launcher and JAR
    release_commit=$1 release_dir=$2 installer=install_release
}

install_release() {    # HOST
    install_packages "$1"
    echo "JAVA_HOME=${SHARED[1]@Q} CAIRN_HEAP=${small_heap@Q}" >"$W/$1/etc/environment"
    install -D -t "$W/$1/opt/cairn" "$release_dir"/{cairn,cairn-node.jar}
    git -C "$repository" archive "$release_commit" deploy | tar -x -C "$W/$1/root"
    on "$1" 'ln -sf /opt/cairn/cairn /usr/bin/cairn
        cp /root/deploy/cairn-{smb,nfs}@.service /units/
        cp -r /root/deploy /opt/cairn/
        cp /root/deploy/gateways/* /usr/share/doc/cairn/deploy/gateways/
        systemctl disable --now ctdb smbd'
}

start_old_gateway() {
    protocols=(smb nfs) versitygw=
    on a "ip address add $ADDRESS/24 dev eth"'
        sed -i "s|Clients = .*|Clients = 10.78.0.0/24;|" /usr/share/doc/cairn/deploy/gateways/ganesha*.conf'
    follow a Start smb
    on a 'smbpasswd -s -a alice; mkdir -m 700 /archive/.cairn
        echo letter >/archive/shared/letter; cairn snapshot create first /archive' <<<$'secret\nsecret'
    on a 'cat /usr/share/doc/cairn/deploy/gateways/ganesha{,-snapshots}.conf >/etc/ganesha/cairn.conf
        systemctl enable --now cairn-nfs@archive'
    await in_network nfs-ls "nfs://$ADDRESS/shared?version=4"
}

# Each program keeps one descriptor, ends at its first error, and notes its records outside the volume.
start_clients() {
    local mount='mkdir /client; cairn mount -o state=/root/client,secret=/root/key' volume='10.78.0.1,10.78.0.2,10.78.0.3:/ /client'
    on b "(umask 077; cairn secret /archive >/root/key); $mount $volume; mkdir /client/own; : >/client/own/log"
    on c "(umask 077; cairn client add --read-only reader /archive >/root/key); $mount,ro $volume"
    echo 'exec 3>>/client/own/log; flock 3
        for ((n = 0; ; n++)); do echo $n >&3; sync /proc/self/fd/3; echo $n >>/root/records; sleep 0.5; done' >"$W/b/root/program"
    echo 'exec 3</client/own/log; while sleep 1; do cat <&3 >>/root/records; done' >"$W/c/root/program"
    on b ': >/root/records; systemd-run -q -u program bash -e /root/program'
    on c ': >/root/records; systemd-run -q -u program bash -e /root/program'
}

has_records() { [ "$(wc -l <"$W/$1/root/records")" -gt "$2" ]; }

clients_go_on() {
    local written
    written=$(wc -l <"$W/b/root/records")
    await has_records b "$written"
    await has_records c "$written"
    head -n "$written" "$W/c/root/records" | cmp - <(seq 0 $((written - 1)))
}

install_upgrade() {    # HOST
    if ! cmp -s "$repository/node/target/cairn-node.jar" "$W/$1/opt/cairn/cairn-node.jar"; then
        install -p -t "$W/$1/opt/cairn" "$repository"/{cairn,node/target/cairn-node.jar}
        find "$repository/node/target" -maxdepth 1 -name 'cairn-node*.aot' -exec install -p -t "$W/$1/opt/cairn" {} +
        on "$1" 'cp /root/package/usr/lib/systemd/system/* /units/; systemctl daemon-reload'
    fi
}

upgrade() {    # HOST DIR [OPTION...]
    local began=$EPOCHREALTIME
    install_upgrade "$1"
    on "$1" "cairn restart ${*:3} $2"
    await_writers
    clients_go_on
    verify_writers "upgrade of $1:$2" "$began" 60 60
}

upgrade_is_complete() {
    await_status a '^cluster +ok'
    if status_has a '\b0\.8\.'; then return 1; fi
    on a 'cairn upgrade --format 6 /archive; cairn check /archive'
    await_writers
    clients_go_on
}

# The address stays through the node's restart, and moves for that of the supervisor.
upgrade_gateway() {    # HOST
    local began=$EPOCHREALTIME holder
    holder=$(holders)
    install_upgrade "$1"
    on "$1" 'cairn restart /archive'
    [ "$(holders)" = "$holder" ]
    follow "$1" Maintenance
    on "$1" 'systemctl restart cairn-gateway'
    await on "$1" 'grep -q credential_changes...[1-9] /run/cairn-gateway/view.json'
    await_health
    await_writers
    verify_writers "upgrade of the gateway $1" "$began" 30 60
}

# Host c is upgraded, and the others are not.
both_versions_change_secrets() {
    local key
    key=old:$(on a 'cairn gateway key add old /archive')
    S3_KEY=$key client list_buckets "$(address c)"
    on c 'cairn gateway key remove old /archive'
    S3_KEY=$key refused InvalidAccessKeyId client list_buckets "$(address a)"
}

gateways_have_kept_everything() {
    on a 'cairn gateway key list /archive | xargs' | grep -x 'admin scanner'
    smb "$ADDRESS" ls
    in_network nfs-ls "nfs://$ADDRESS/snapshots?version=4" | grep -w first
    # Version 0.9 has left the buckets open, and the site shares its snapshots.
    await_status b 'gateway-failing: .*can read the S3 buckets without a key'
    on a 'grep -F "cairn-gateway-*" /etc/systemd/system/cairn-gateway.service && exit 1; [ $? = 1 ]'
}
