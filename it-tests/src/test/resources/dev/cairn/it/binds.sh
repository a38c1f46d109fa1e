#!/bin/bash
# Bind mounts on the host and in other mount namespaces, through kills and stops of their node: see RebindTest.
#
#   binds.sh CAIRN DIR RESIDENT_CAIRN
#
# RESIDENT_CAIRN runs outside this mount namespace, so it only asks the node.
set -Eeuo pipefail
cairn=$1 dir=$2 resident=$3
cd "$dir"
trap '((BASH_SUBSHELL)) || { echo "line $LINENO has failed"; cat out status; tail -n 20 state/node.log; }' ERR
trap 'jobs -pr | xargs -r kill; "$cairn" down --lazy --state state; umount -Rl host' EXIT
: >status
# As under systemd, the host's mounts are shared.
mkdir host
mount -t tmpfs --make-shared none host
mkdir host/{archive,other,rw,ro,foreign}
archive=$dir/host/archive

up() { "$cairn" up --state state "$@" "$archive" >out; }
status() { "$resident" status --state state >status || true; }
crash() {    # STATE
    local pid
    pid=$(tr -cd '0-9,' <"$1/running.json" | cut -d , -f 1)
    kill -KILL "$pid"
    while [ -e "/proc/$pid/task" ] && grep -qs '^State:.[^Z]' /proc/"$pid"/task/*/status; do sleep 0.1; done
}
fails_with() {    # MESSAGE COMMAND...
    if "${@:2}" >/dev/null 2>error; then return 1; fi
    grep -qF "$1" error
}
# Sets pid to a process in a new mount namespace, which has run the commands and then has lost its copies of the host's mounts.
contain() {    # COMMANDS
    unshare --mount bash -ec "$1; umount -Rl host; exec sleep 900" >/dev/null &
    pid=$!
    until [ "$(cat "/proc/$pid/comm")" = sleep ]; do kill -0 "$pid"; sleep 0.05; done
}
inside() { nsenter -t "$app" -m -w "$@"; }
# The container's binds and their parents. Its copies of the machine's other mounts may go at any time.
mounts() { awk -v c="$dir/c/" 'index($5, c) == 1 || index(c, $5) == 1 { print $5, $6, $7 }' "/proc/$app/mountinfo" | sort; }
says() { test "$(inside cat "$1")" = "$2"; }

"$cairn" up --state other --data-size 256M --meta-size 64M host/other >out
mount --bind host/other host/foreign
crash other
umount host/other

up --data-size 256M --meta-size 64M
mkdir "$archive"/{media,moved,deleted,outer,outer/inner,secret} c c/{media,ro,moved,deleted,outer,snapshot,whole} u u/{plain,ro}
for name in media moved secret; do echo "$name" >"$archive/$name/file"; done
echo single >"$archive/single"
echo linked >"$archive/linked"
ln "$archive/linked" "$archive/link"
touch c/{single,linked}
"$cairn" snapshot create first "$archive" >out
echo newer >"$archive/secret/file"

mount --bind "$archive/media" host/rw
# Nothing can go beneath a bind that covers another mount.
mount -t tmpfs none host/ro
mount --bind -o ro "$archive/media" host/ro
contain 'for name in media moved deleted outer single linked; do mount --bind host/archive/$name c/$name; done
    mount --bind -o ro,nosuid,nodev,noexec,noatime host/archive/media c/ro
    mount --bind host/archive/.snapshots/first/secret c/snapshot
    mount --bind host/archive c/whole
    mount -t tmpfs none c/outer/inner'
app=$pid
unshare --mount bash -ec 'mount --bind host/archive/media u/plain; mount --bind -o ro host/archive/media u/ro; umount -Rl host
    exec unshare --user --map-root-user --mount sleep 900' >/dev/null &
user=$!
until [ "$(cat "/proc/$user/comm")" = sleep ]; do kill -0 "$user"; sleep 0.05; done

mv "$archive/moved" "$archive/elsewhere"
ln -s secret "$archive/moved"
rmdir "$archive/deleted"
# The kernel mounts nothing on top of a bind whose name has gone.
rm "$archive/linked"
"$cairn" sync "$archive"
exec 3>>"/proc/$app/cwd/c/media/log"
mounts >mounts-before
until grep -qF "$(readlink "/proc/$user/ns/mnt")" state/binds.json; do sleep 0.1; done

is_back() {
    grep -F "10 bind mounts work again: " out
    says c/media/file media
    says c/ro/file media
    says c/moved/file moved
    says c/single single
    says c/linked linked
    says c/snapshot/file secret
    says c/whole/secret/file newer
    inside touch c/media/new
    rm "$archive/media/new"
    fails_with 'Read-only' inside touch c/ro/new
    # The container has the same mounts as before, with the same flags and propagation.
    mounts >mounts-now
    diff mounts-before mounts-now
    touch host/rw/new
    fails_with 'Read-only' rm host/ro/new
    rm "/proc/$user/cwd/u/plain/new"
    fails_with 'not connected' bash -c 'echo late >&3'
    for dead in "/proc/$app/cwd/c/"{deleted,outer} "/proc/$user/cwd/u/ro" host/foreign; do fails_with 'not connected' stat -f "$dead"; done
    status
    grep -F "$dir/c/deleted in sleep ($app): its file or directory was deleted" status
    grep -qF "$dir/c/outer in sleep ($app): a new mount would hide the one at $dir/c/outer/inner" status
    grep -qF "$dir/u/ro in sleep ($user): the root of its user namespace could clear the flags" status
    test "$(grep -c foreign status)" = 0
}

echo "a kill"
crash state
fails_with 'not connected' inside stat -f c/media
up
is_back

echo "a stop, and a start with the option that leaves binds dead"
"$cairn" down --lazy --state state >out
mkdir images
cp --sparse=always state/*.img images/
up -o norebind
fails_with 'not connected' inside stat -f c/media
status
grep -qF "$dir/host/rw: the mount has the option norebind" status
"$cairn" restart -o rebind --state state >out
"$cairn" up --state state "$archive" >out
is_back
test "$(grep -cF " $dir/host/rw " /proc/self/mountinfo)" = 1
test "$(grep -cF " $dir/host/ro " /proc/self/mountinfo)" = 4

echo "the remedy ends the warning, and a cover that the operator has unmounted stays away"
kill "$app" "$user"
exec 3>&-
umount host/ro
until status; [ "$(grep -F "$dir/host/ro: the mount above it was removed" status | grep -vcF "in sleep")" = 1 ]; do sleep 1; done
while grep -qF " $dir/host/ro " /proc/self/mountinfo; do umount -i -c "$dir/host/ro"; done
while status; grep -q dead-binds status; do sleep 1; done

echo "devices that were restored from an image may give an inode number to another file"
"$cairn" down --lazy --state state >out
cp --sparse=always images/*.img state/
up
fails_with 'not connected' stat -f host/rw
status
grep -F "$dir/host/rw: the volume's history has changed" status
