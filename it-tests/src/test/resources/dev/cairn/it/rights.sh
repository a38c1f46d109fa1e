# rights.sh CAIRN MOUNT STATE STORY [ARGUMENT]: what users, containers and clients without a token get from a mounted volume. Run it as root.
set -eEuo pipefail
launcher=$1 mount=$2 state=$3 work=${3%/*}
trap 'echo "line $LINENO failed: $BASH_COMMAND" >&2; tail -n 12 "$work/out" "$state/node.log" | tr -cd "[:print:]\n" | tail -c 3000 >&2' ERR
cairn() { "$launcher" "$@"; }
chmod 755 "$work"

# says CODE PATTERN COMMAND...
says() {
    local code=0
    "${@:3}" > "$work/out" 2>&1 || code=$?
    [ "$code" = "$1" ] && also "$2"
}
also() { grep -aEq -- "$1" "$work/out"; }
but_not() { ! also "$1"; }
soon() {
    local end=$((SECONDS + 30))
    until "$@"; do [ "$SECONDS" -lt "$end" ] || return 1; sleep 0.1; done
}

# get ROUTE [HEADER VALUE]...: prints the status code and the body.
get() { python3 -c 'import http.client, json, sys
node = http.client.HTTPConnection(json.load(open(sys.argv[1]))["http"], timeout=30)
node.request("GET", sys.argv[2], headers=dict(zip(sys.argv[3::2], sys.argv[4::2])))
answer = node.getresponse()
print(answer.status, answer.read().decode())' "$state/running.json" "$@"; }

# damage NAME: makes a file, flips one of its bits on the device, and lets a reader find that.
damage() {
    soon says 0 "^200 " get /health
    head -c 4096 /dev/urandom > "$work/contents"
    cp "$work/contents" "$mount/$1"
    sync "$mount/$1"
    python3 -c 'import mmap, os, sys
device = mmap.mmap(os.open(sys.argv[1], os.O_RDWR), 0)
device[device.find(open(sys.argv[2], "rb").read())] ^= 8
device.flush()' "$state/data.img" "$work/contents"
    says 1 'Input/output error' dd if="$mount/$1" iflag=direct bs=4096 status=none
}

container() {
    mkdir "$mount/given"
    echo text > "$mount/given/file"
    local without_capabilities=(setpriv --bounding-set=-all --inh-caps=-all "$launcher")
    says 1 'uid 0 counts only with CAP_SYS_ADMIN' "${without_capabilities[@]}" ino-path 1 "$mount/given"
    says 1 'not permitted' "${without_capabilities[@]}" release -V 1 "$mount/given/file"
    says 1 'not permitted' "${without_capabilities[@]}" walk-inodes meta_seq 0 -1 "$mount/given"
    says 1 'not permitted' unshare --user --map-root-user "$launcher" find "$mount/given"
    says 0 data_version "${without_capabilities[@]}" stat "$mount/given/file"
    # Real root stays root in a pid namespace below the node's. A mount namespace would keep the mounts of other tests in use.
    says 0 given/file unshare --pid --fork "$launcher" find "$mount/given"
}

read_only() {
    mkdir "$work/bound"
    truncate -s 256M "$work/disk"
    mount --bind -o ro "$mount" "$work/bound"
    trap 'umount -i "$work/bound"' EXIT
    for order in 'scrub schedule --days 0' "device add $work/disk"; do says 1 'bound is mounted read-only' cairn $order "$work/bound"; done
    umount -i "$work/bound"
    mount -i -o remount,ro "$mount"
    trap 'mount -i -o remount,rw "$mount"' EXIT
    for order in resize recount upgrade 'copies --metadata 2'; do says 1 'is mounted read-only' cairn $order "$mount"; done
    cairn copies --dry-run --metadata 2 "$mount"
}

untrusted_files() {
    local slot=127.0.0.1:$1
    mkdir -m 777 "$work/open"
    mkdir "$work/second"
    cp "$state/secret" "$work/open/secret"
    says 1 'secret is not trusted' cairn mount -f -o "secret=$work/open/secret,state=$work/second-state" "$slot:/" "$work/second"
    says 1 'fence is not trusted' \
        cairn mount -f -o "secret=$state/secret,fence=$work/open/fence,state=$work/second-state" "$slot:/" "$work/second"
}

on_terminal() { python3 -c 'import os, pty, sys; sys.exit(os.waitstatus_to_exitcode(pty.spawn(sys.argv[1:])))' "$launcher" "$@"; }

names() {
    mkdir "$mount/names"
    cd "$mount/names"
    echo other > x
    echo text > @x
    says 0 ' @x$' cairn sum -- @x

    local name=$'a\nforged\e[2J' escaped='a\\nforged\\u001b\[2J'
    damage "names/$name"
    soon says 0 "$escaped" cat "$state/node.log"
    but_not '^forged'
    says 0 "$escaped" on_terminal find .
    says 1 'gone\\u001b\[2J' on_terminal stat $'gone\e[2J'
    says 0 '^\}' on_terminal df --json
    [ "$(cairn find . -name 'a*')" = "./$name" ]
    rm "$name"
}

http_port() {
    local token="Bearer $(cat "$state/token")"
    damage merger-plans
    soon says 0 merger-plans get /health Authorization "$token"
    for route in /status /health /ready; do
        says 0 "inode $(stat -c %i "$mount/merger-plans") is damaged" get "$route"
        but_not merger-plans
    done
    says 1 merger-plans cairn status --state "$state"
    rm "$mount/merger-plans"

    for route in / /status /health /history; do says 0 '^421 ' get "$route" Host rebound.example:80; done
    for host in localhost:1 127.0.0.1 '[::1]:80' "$(uname -n)"; do says 0 '^200 ' get /status Host "$host"; done
    says 0 '^200 ' get /metrics Host node.example:9477
    says 0 '^200 ' get /status Host node.example Authorization "$token"

    python3 -c 'import json, os, socket, sys
node = json.load(open(sys.argv[1]))
host, port = node["http"].rsplit(":", 1)
descriptors = lambda: len(os.listdir("/proc/%d/fd" % node["pid"]))
before = descriptors()
clients = [socket.create_connection((host, int(port)), timeout=5) for _ in range(300)]
assert clients[-1].recv(1) == b"", "the node closes a connection beyond its limit"
assert descriptors() < before + 280, descriptors()' "$state/running.json"
    soon says 0 '^200 ' get /status
}

"${@:4}"
