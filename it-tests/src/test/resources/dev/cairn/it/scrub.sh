# scrub.sh CAIRN MOUNT STATE STORY: flips bits on the devices of a mounted volume, and deals with them as an operator does.
set -eEuo pipefail
launcher=$1 mount=$2 state=$3 work=${3%/*}
trap 'echo "line $LINENO failed: $BASH_COMMAND" >&2; tail -n 20 "$work/out" "$state/node.log" | tr -cd "[:print:]\n" | tail -c 4000 >&2' ERR
cairn() { "$launcher" "$@"; }

# says CODE PATTERN COMMAND...
says() {
    local code=0
    "${@:3}" > "$work/out" 2>&1 || code=$?
    [ "$code" = "$1" ] && also "$2"
}
also() { grep -aEq -- "$1" "$work/out"; }
soon() {
    local end=$((SECONDS + 60))
    until "$@"; do [ "$SECONDS" -lt "$end" ] || return 1; sleep 0.2; done
}
get() { python3 -c 'import http.client, json, sys
node = http.client.HTTPConnection(json.load(open(sys.argv[1]))["http"], timeout=30)
node.request("GET", sys.argv[2])
print(node.getresponse().read().decode())' "$state/running.json" "$1"; }
direct() { dd if="$1" iflag=direct bs=1M status=none; }
reads_as() { direct "$1" | cmp - "$2"; }

# flip DEVICE FILE OFFSET: one bit of the device, wherever it has the 32 random bytes that the file has there.
flip() { python3 -c 'import mmap, os, sys
device = mmap.mmap(os.open(sys.argv[1], os.O_RDWR), 0)
wanted = os.pread(os.open(sys.argv[2], os.O_RDONLY), 32, int(sys.argv[3]))
assert device.find(wanted) >= 0
while (at := device.find(wanted)) >= 0: device[at] ^= 8
device.flush()' "$state/$1.img" "$2" "$3"; }

put() { head -c "$2" /dev/urandom > "$work/$1"; cp "$work/$1" "$mount/$1"; sync "$mount/$1"; }

found() {
    says 0 'every 30 days' cairn scrub schedule "$mount"
    says 0 'does not scrub itself' cairn scrub schedule --days 0 "$mount"
    put read 20000
    put unread 3000000
    put database 1048576
    mkdir "$mount/tree"
    echo text > "$mount/tree/"$'odd\\\nname'
    touch "$mount/tree/empty"
    echo end | dd of="$mount/tree/sparse" bs=1M seek=2 status=none
    python3 -c 'import os, sys
fd = os.open(sys.argv[1], os.O_RDWR)
for block in range(0, 256, 3): os.pwrite(fd, os.pread(fd, 4096, block * 4096), block * 4096)' "$mount/database"
    local times
    times=$(stat -c '%y %z' "$mount/database")

    flip data "$work/read" 9000
    flip data "$work/unread" 2000000
    says 1 'Input/output error' direct "$mount/read"
    soon grep -Eq 'read at offset 8192: block [0-9]+ of .*data.img' "$state/node.log"
    says 0 '^cairn_data_checksum_errors_total [1-9]' get /metrics
    soon says 0 data-damaged get /health

    local latin=$'caf\351'
    put "$latin" 5000
    flip data "$work/$latin" 10
    says 1 '^unread at offset 1998848: .*no tier has' cairn scrub start --wait "$mount"
    LC_ALL=C also "^$latin at offset 0"
    also '^read at offset 8192'
    also defragmented
    says 1 '"path_base64": "Y2Fm6Q=="' cairn scrub status --json "$mount"
    rm "$mount/$latin"
    says 0 'volume +last sound 2' cairn audit "$mount/database"
    says 1 'volume +last sound never; DAMAGED 2' cairn audit "$mount/unread"
    reads_as "$mount/database" "$work/database"
    [ "$(stat -c '%y %z' "$mount/database")" = "$times" ]
    says 0 '"read":false' cairn sum --json "$mount/tree/sparse"
    echo more >> "$mount/tree/"odd*
    says 0 'volume +last sound never' cairn audit "$mount/tree/"odd*
    diff <(cairn sum -r "$mount/tree") <(sha256sum "$mount"/tree/*)
    says 1 'database: OK$' cairn sum --check "$mount/database" "$mount/read"
    for lister in 'cairn sum' 'sha256sum --tag' 'md5sum --binary' 'cairn sum --json'; do
        { echo '# photos'; $lister "$mount/database"; } > "$mount/manifest"
        says 0 'only its own bytes, NOT the listed files' cairn sum --check "$mount/manifest"
    done
    says 0 'warning: .*manifest is a manifest.*run "sha256sum --check' cairn sum --check --json "$mount/database" "$mount/manifest"
    rm "$mount/manifest"

    cairn snapshot create then "$mount"
    rm "$mount/unread" "$mount/tree/sparse"
    dd if="$work/read" of="$mount/read" bs=1M conv=notrunc status=none
    # Nobody has read the snapshot, and it is newer than the scrub.
    soon says 0 'damaged snapshots: then' get /health
    soon says 1 '^.snapshots/then/unread at offset 1998848' cairn scrub status "$mount"
    says 1 'Input/output error' direct "$mount/.snapshots/then/read"
    soon grep -q '.snapshots/then/read at offset 8192' "$state/node.log"
    says 1 '^.snapshots/then/unread at offset 1998848' cairn scrub start --wait "$mount"
    diff <(cairn sum -r "$mount/.snapshots/then/tree") <(sha256sum "$mount"/.snapshots/then/tree/*)
    cairn snapshot delete then "$mount"
    soon says 0 '^cairn_damage 0' get /metrics
    cairn check "$mount"

    # So large a commit goes to the metadata device. A merge may move it at any time, so the flip is repeated.
    head -c 60000 /dev/urandom > "$work/value"
    python3 -c 'import os, sys; os.setxattr(sys.argv[1], "user.x", open(sys.argv[2], "rb").read())' "$mount/read" "$work/value"
    sync "$mount/read"
    cairn snapshot create last "$mount"
    soon metadata_is_found
    also '^metadata of snapshot last: .*meta.img: block [0-9]+'
}

metadata_is_found() {
    flip meta "$work/value" 1000
    # A merge that meets the block first replaces it, and leaves its files lost.
    says 1 '^metadata: .*(meta.img: block [0-9]+|were skipped: their metadata is lost)' cairn scrub start --wait "$mount"
}

repaired() {
    says 0 "$(sha256sum < "$work/large" | cut -c1-64)\",\"read\":false" cairn sum --json "$mount/large"
    flip data "$work/large" 9000000
    chown 1234 "$mount/.cairn"
    says 1 'not repaired: .*policy.conf is not trusted' cairn scrub start --wait "$mount"
    chown 0 "$mount/.cairn"
    says 0 '^large at offset 8998912: .*repaired from tier cold' cairn scrub start --wait "$mount"
    reads_as "$mount/large" "$work/large"

    # A repair serves the snapshots that share the block, and an older copy serves a block that has not changed since.
    cairn snapshot create one "$mount"
    cairn snapshot create two "$mount"
    cp "$work/large" "$work/then"
    echo x | tee -a "$work/large" >> "$mount/large"
    flip data "$work/large" 5000
    says 0 '^large at offset 4096: .*repaired from tier cold' cairn scrub start --wait "$mount"
    reads_as "$mount/large" "$work/large"
    # An older copy does not serve a block that has changed. The snapshots have their own, which only the tier can replace.
    head -c 4096 /dev/urandom > "$work/block"
    dd if="$work/block" of="$mount/large" bs=4096 seek=5 conv=notrunc,fsync status=none
    flip data "$work/block" 0
    flip data "$work/then" 20480
    says 1 '^large at offset 20480: .*not repaired: tier cold: its copy is older' cairn scrub start --wait "$mount"
    also '^.snapshots/one/large at offset 20480: .*readers get it from tier cold'
    also '^.snapshots/two/large at offset 20480'
    rm "$mount/large"
    soon says 0 finished cairn scrub status "$mount"
    "$launcher" tier run cold "$mount" > "$work/agent" 2>&1 &
    trap "kill $!" EXIT
    reads_as "$mount/.snapshots/one/large" "$work/then"

    # A reader's error starts the repair too, also with a policy that an older version took and that Windows saved.
    local policy=$mount/.cairn/tiers/cold/policy.conf
    { cat "$policy"; echo 'deleted.keep = 90'; } | iconv -t UTF-16 > "$work/policy"
    cp "$work/policy" "$policy"
    rm "${policy%/*}/strict-policy"
    flip data "$work/small" 4500
    says 1 'Input/output error' direct "$mount/small"
    soon reads_as "$mount/small" "$work/small"
}

upgraded() {
    put old 5000000
    put short 100
    says 1 'upgrade' cairn scrub schedule --days 7 "$mount"
    says 0 '1222 blocks have no checksum' cairn scrub start --wait "$mount"
    says 0 'about to raise' cairn upgrade "$mount"
    cairn scrub start --rate 64K "$mount"
    soon says 0 '"offset": [1-9]' cairn scrub status --json "$mount"
    says 0 '^stopped' cairn scrub stop "$mount"
}

resumed() {
    says 0 '^1222 blocks of an older format got a checksum' cairn scrub start --rate 1G --wait "$mount"
    says 0 "$(sha256sum < "$work/short" | cut -c1-64)\",\"read\":false" cairn sum --json "$mount/short"
    flip data "$work/old" 4999000
    says 1 'Input/output error' direct "$mount/old"
}

served() {
    says 2 'Input/output error' cmp "$mount/old" "$work/old"
    says 1 '^old at offset 4997120' cairn scrub start --wait "$mount"
}

"$4"
