#!/bin/bash
# sshd.sh DIR PORT COMMAND: runs a private sshd on loopback. With `ssh -F DIR/config`, the host `source` has the forced COMMAND, and the
# host `shell` has none.
set -euo pipefail
dir=$1 port=$2
for key in host source shell; do ssh-keygen -q -t ed25519 -N '' -f "$dir/$key.key"; done
{ echo "restrict,command=\"$3\" $(cat "$dir/source.key.pub")"; cat "$dir/shell.key.pub"; } >"$dir/authorized_keys"
echo "[127.0.0.1]:$port $(cat "$dir/host.key.pub")" >"$dir/known_hosts"
for host in source shell; do
    printf '%s\n' "Host $host" 'HostName 127.0.0.1' "Port $port" "IdentityFile $dir/$host.key" 'IdentitiesOnly yes' 'IdentityAgent none' \
        "UserKnownHostsFile $dir/known_hosts"
done >"$dir/config"
mkdir -p /run/sshd
# Another HOME keeps the user's start-up files out.
exec /usr/sbin/sshd -D -e -f /dev/null -h "$dir/host.key" -o "ListenAddress 127.0.0.1:$port" -o "AuthorizedKeysFile $dir/authorized_keys" \
    -o "PidFile $dir/pid" -o 'StrictModes no' -o 'AuthenticationMethods publickey' -o 'LogLevel ERROR' -o "SetEnv HOME=$dir"
