#!/bin/bash
# Services and containers with restricted mounts, through a kill and a stop of their node: see RebindTest.
#
#   sandboxes.sh CAIRN DIR RESIDENT_CAIRN
#
# RESIDENT_CAIRN runs outside this mount namespace, so it only asks the node.
set -Eeuo pipefail
cairn=$1 dir=$2 resident=$3
cd "$dir"
trap '((BASH_SUBSHELL)) || { echo "line $LINENO has failed, called from ${BASH_LINENO[*]}"; cat out status; tail -n 20 state/node.log; }' ERR
trap 'jobs -pr | xargs -r kill; "$cairn" down --lazy --state state; umount -icl "$dir/host"' EXIT
: >status
# As under systemd, the host's mounts are shared.
mkdir host data
mount -t tmpfs --make-shared none host
mkdir host/{archive,www}
archive=$dir/host/archive

up() { "$cairn" up --state state "$@" "$archive" >out; }
status() { "$resident" status --state state >./status || grep -q '^health' status; }
shows() { status && grep -q "$1" status; }
lacks() { status && [ "$(grep -c "$1" status)" = 0 ]; }
await() {
    local deadline=$((SECONDS + 90))
    until "$@"; do
        [ $SECONDS -lt $deadline ]
        sleep 0.2
    done
}
fails_with() {    # MESSAGE COMMAND...
    if "${@:2}" >/dev/null 2>error; then return 1; fi
    grep -qF "$1" error
}
# Sets pid to a process in a new mount namespace, which has run the commands.
contain() {    # PROPAGATION COMMANDS
    unshare --mount --propagation "$1" bash -ec "$2; exec sleep 3000" >/dev/null &
    pid=$!
    await grep -qx sleep "/proc/$pid/comm"
}
inside() { nsenter -t "$1" -m -w "${@:2}"; }
count_mounts() { grep -cF " $dir/$2 " "/proc/$1/mountinfo" || true; }
has_ended() { ! grep -qs '^State:.[^Z]' /proc/"$1"/task/*/status; }
protect='mount -i -o remount,bind,ro'

up --data-size 256M --meta-size 64M
mkdir -p "$archive"/{www,photos/originals,secret}
echo only | tee "$archive"/{.,www,photos/originals,secret}/file >/dev/null
"$cairn" sync "$archive"
mount --bind "$archive/www" host/www
# These are the mounts of ProtectSystem=strict, of the same with ReadWritePaths=, and of InaccessiblePaths=.
contain slave "$protect host; $protect host/www; $protect,noexec host/archive; mount --make-rshared /"
strict=$pid
contain slave "$protect host; mount --make-rshared /"
writer=$pid
contain slave 'mount -t tmpfs none host/archive/secret; mount --make-rshared /'
masked=$pid
contain private 'mount --bind host/archive/photos data; mount --bind -o ro data/originals data/originals; umount -icl host'
app=$pid
await grep -qF "$dir/data/originals" state/binds.json
nsenter -t "$strict" -m -w bash -c 'while sleep 0.01; do echo >host/archive/breach; echo >host/www/breach; done' 2>/dev/null &

has_its_old_rights() {
    for path in host/archive host/www; do
        test "$(inside "$strict" cat $path/file)" = only
        fails_with Read-only inside "$strict" rm $path/file
        test ! -e $path/breach
        inside "$writer" touch $path/new
        rm $path/new
    done
    grep -q " $archive ro,[^ ]*noexec" "/proc/$strict/mountinfo"
    fails_with 'not connected' inside "$app" rm data/originals/file
    lacks "($strict)\|($writer)"
    grep -qF "$dir/data in sleep ($app): it had another mount at $dir/data/originals" status
    grep "restrictions-lost.*$archive in sleep ($masked)[^;]* has lost the mount at $archive/secret" status
}

echo "a kill, after which failed lookups make the kernel drop names and the mounts on them"
node=$(tr -cd '0-9,' <state/running.json | cut -d , -f 1)
# The kernel looks a name up only while it has the parent's attributes. An exclusive create does so even if the name is cached.
stat --cached=never "$archive" "$archive/photos" >/dev/null
kill -KILL "$node"
await has_ended "$node"
mkdir "/proc/$app/cwd/data/originals" "$archive"/{www,secret} 2>error || true
test "$(count_mounts "$app" data/originals) $(count_mounts "$masked" host/archive/secret)" = "0 0"
grep -qF "/www//deleted $dir/host/www " /proc/self/mountinfo
up
has_its_old_rights

echo "a stop, during which a container starts"
"$cairn" down --lazy --state state >out
mkdir "$archive/uploads"
contain private 'mount --bind host/archive/uploads data; umount -icl host'
early=$pid
up
has_its_old_rights
grep "bare-binds.*$dir/data in sleep ($early)" status
inside "$early" sh -c 'echo text >data/new'
await shows files-hidden

echo "the remedies end the warnings, and an unmount on the host reaches the services"
inside "$early" rm data/new
kill "$early" "$masked" "$app"
await lacks 'bare-binds\|restrictions-lost\|dead-binds\|files-hidden'
umount -icl "$dir/host/www"
test "$(count_mounts self host/www) $(count_mounts "$strict" host/www) $(count_mounts "$writer" host/www)" = "0 0 0"
