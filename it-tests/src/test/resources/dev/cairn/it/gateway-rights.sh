# shellcheck shell=bash disable=SC2016,SC2154
# Steps of shared-address.sh about who gets what: rights, revocations and reloads.

table() { in_network timeout 200 /usr/bin/python3 -B "$here/rights_table.py" "$@"; }

add_members() {
    local member
    for member in 'member1 2001 team,red:3001' 'member2 2002 team,red,blue:3002' 'member3 2003 team'; do
        # shellcheck disable=SC2086
        set -- $member
        on a "cairn gateway user add --uid $2 --groups $3 $1 /archive; smbpasswd -s -a $1" <<<$'secret\nsecret'
    done
    on a 'cairn gateway user list --groups /archive' | grep -x red:x:3001:member1,member2
    on a 'chgrp team /archive/shared; chmod 2770 /archive/shared'
}

nobody_gets_more_than_on_the_mount() {    # SEED
    local python="python3 -B ${here@Q}/rights_table.py" listing=$W/a/root/users
    add_members
    on a "cairn gateway user list --json /archive >/root/users
        $python make /root/users $1; cairn snapshot create rights /archive
        $python probe_mount /root/users /archive .snapshots" >"$W/mount"
    table begin_team_work
    table probe_smb "$listing" >"$W/smb" &
    # The next grace period would wait for a client that has not unmounted.
    nfs_guest "/usr/bin/$python probe_mount ${listing@Q} /run/nfs; /usr/bin/$python work_by_nfs ${listing@Q}
        umount -iR /run/nfs"
    in_network "${guest[@]}" >"$W/nfs" || { tail "$W/nfs"; return 1; }
    wait $!
    table compare "$W" "$(on a 'ganesha.nfsd -v' | grep -oP -m 1 'V\K\d+')"
    table end_team_work
}

buckets_stay_private() {
    client put_private
    on a 'cairn snapshot create buckets /archive; cat /archive/.snapshots/buckets/s3/private/passport'
    refused ACCESS_DENIED in_network smbclient -s /dev/null -U alice%secret "//$ADDRESS/snapshots" -c 'get buckets/s3/private/passport -'
    refused NFS4ERR_ACCESS in_network nfs-cat "nfs://$ADDRESS/snapshots/buckets/s3/private/passport?version=4&uid=2001&gid=2001"
    on a 'chmod 755 /archive/s3; cairn gateway reload /archive 2>&1; chmod 700 /archive/s3' | grep 'can read the S3 buckets without a key'
}

# The session writes, waits for the command, and must then be refused.
session_ends_by() {    # USER HOST SCRIPT
    rm -f "$W"/session.*
    client outlive_session "$1" "$W/session" &
    await test -e "$W/session.open"
    on "$2" "$3"
    touch "$W/session.ended"
    wait $!
}

a_reload_changes_what_runs() {
    local conf=/archive/.cairn/gateway
    session_ends_by member1 b "cp $conf/*.conf /root; sed -i '/^path = .archive.shared/a invalid users = member1' $conf/smb.conf
        cairn gateway reload /archive"
    on b "mkdir -p /archive/closed/open /archive/projects; touch /archive/projects/new; chmod 750 /archive/closed
        sed -i 's|Path = /archive/shared|Path = /archive/closed/open|; s/Export_Id = 1/Export_Id = 3/' $conf/ganesha.conf"
    refused 'every user pass /archive/closed' on b 'cairn gateway reload /archive'
    on b "sed -i 's|closed/open|projects|; s/PrivilegedPort = false/PrivilegedPort = true/' $conf/ganesha.conf
        cairn gateway reload /archive"
    in_network nfs-ls "nfs://$ADDRESS/shared?version=4" | grep -w new
    refused NFS4ERR in_network setpriv --reuid 2003 nfs-ls "nfs://$ADDRESS/shared?version=4&uid=2001"
    on b "cp /root/smb.conf $conf"
}

# The machines b and c miss two revocations, and b then starts alone.
revocations_are_final() {
    local holder
    holder=$(holders)
    session_ends_by member2 "$(tr -d "$holder" <<<abc | cut -c 1)" 'cairn gateway user remove member2 /archive'
    refused 'differs from the user alice only by case' on a 'cairn gateway user add Alice /archive'
    # This is the unit of a volume at /gateway/data.
    on b 'systemd-run -u cairn-gateway-data sleep 1d; systemctl stop cairn-gateway'
    on c 'systemctl stop cairn-gateway'
    await on a 'printf "fresh\nfresh\n" | timeout 20 smbpasswd -s member3'
    on a 'cairn gateway key remove scanner /archive; systemctl stop cairn-gateway'
    on b 'systemctl is-active cairn-gateway-data; systemctl start cairn-gateway'
    await smb "$ADDRESS" ls
    refused LOGON_FAILURE smb "$ADDRESS" ls member3%secret
    await refused InvalidAccessKeyId client list_buckets "$ADDRESS"
    await_status a 'gateway-failing: .*latest version of a secret'
    on c 'systemctl start cairn-gateway'
    on a 'systemctl start cairn-gateway'
    await smb "$ADDRESS" ls member3%fresh
    await_health
}

# Samba and versitygw get a restart. Ganesha's restart fails, so the address moves.
hung_servers_are_replaced() {    # STEP...: that need no server, and fill the wait
    local victim meanwhile
    victim=$(holders)
    on "$victim" 'mount --bind /bin/false /usr/bin/ganesha.nfsd; systemctl kill --signal=STOP cairn-gateway-{smb,nfs,s3}'
    for meanwhile; do $meanwhile; done
    await is_held_besides "$victim"
    smb "$(address "$victim")" ls
    client list_buckets "$(address "$victim")"
    status_has c 'gateway-failing: .*ganesha.nfsd does not start'
    status_has c 'gateway-failing: .*smbd has answered no request'
    on "$victim" 'umount /usr/bin/ganesha.nfsd; cairn gateway reload /archive'
    await_health
}
