#!/bin/bash
# host-hazards.sh REPOSITORY CAIRN DIR PORT HTTP_PORT: one node and an open file live through what a server does to them. See RestartTest.
set -eEu
cairn=$2 W=$3 S=$3/system/state M=$3/mnt loops=() backing= pid= holder=
cd "$W"
step() { echo "== $SECONDS s: $*"; }
await() { local end=$((SECONDS + 120)); until "$@"; do [ $SECONDS -lt $end ]; sleep 0.5; done; }
attach() { loops+=("$(losetup -f --show "$1")"); }
shows() { "$cairn" status --state "$S" | grep "$1"; }
lacks() { shows . >status && ! grep -q "$1" status; }
refused() { "$cairn" restart --timeout 1 --state "$S" "${@:2}" 2>&1 | tee -a said | grep "not restarted: .*$1"; }
clean_up() {
    kill -CONT $backing
    kill -KILL $pid $holder
    losetup -d "${loops[@]}"
    umount -c -i -l "$M" below outer system
    kill $backing
}
trap 'echo "line $LINENO has failed"; tail -n 20 said "$S/node.log"' ERR
trap 'trap - ERR; set +e; clean_up 2>/dev/null' EXIT

mkdir system outer bin below "$M"
mount -t tmpfs -o size=128M,mode=755 system system
# A disk that hangs while this process is stopped.
truncate -s 160M outer.img b.img c.img
mkfs.exfat outer.img >/dev/null
attach outer.img
mount.exfat-fuse -d "${loops[0]}" outer >/dev/null 2>&1 &
backing=$!
await mountpoint -q outer
head -c 128M /dev/zero >outer/a.img
attach outer/a.img
disk=${loops[1]}
cat >bin/smartctl <<'END'
#!/bin/sh
echo '{"serial_number": "Z1", "smart_status": {"passed": false}}'
exit 8
END
chmod +x bin/smartctl
cp -aL "$("$1/cairn" java-home)" jdk 2>/dev/null || test -x jdk/bin/java
cp -p "$1/node/target/cairn-node.jar" cairn-node.jar
for cache in aot command.aot; do ln -s "$1/node/target/cairn-node.$cache" cairn-node.$cache; done
echo data >"$M/nightly"
PATH=$W/bin:$PATH CAIRN_JAVA=$W/jdk CAIRN_JAR=$W/cairn-node.jar "$1/cairn" up --state "$S" --listen "127.0.0.1:$4" \
    --device "$disk" --device b.img --device c.img "$M" >said 2>&1
pid=$(sed -n 's/.*node pid \([0-9]*\).*/\1/p' said)
grep 'the mount hides them' said

step "a decaying disk, hidden files and a long log"
await shows "disk-decaying.*$disk (serial Z1)"
await shows files-hidden
mount --bind "$W" below
rm below/mnt/nightly
truncate -s 20M "$S/node.log"
await lacks files-hidden
await test -e "$S/node.log.1" -a "/proc/$pid/fd/2" -ef "$S/node.log"

mkdir -p "$M/work/inner"
mount -t tmpfs inner "$M/work/inner"
mkfifo go
(cd "$M/work"; exec 3>file; flock 3; read -r -t 700 <>"$W/go"; /bin/pwd; echo text >&3; sync file) >held 2>&1 &
holder=$!

step "a full system disk"
fallocate -l $(($(df -B1 --output=avail system | tail -n 1) - 5000000)) system/filler
await shows state-disk-full
refused 'is full'
rm system/filler

step "a damaged JAR, a wrong setting and a renamed disk"
mv cairn-node.jar sound.jar
cp sound.jar cairn-node.jar
at=$(grep -abo -m 1 'dev/cairn/fuse/calls/RequestPause.class' cairn-node.jar | head -n 1 | cut -d: -f1)
dd if=/dev/zero of=cairn-node.jar bs=1 seek=$((at + 200)) count=512 conv=notrunc status=none
refused 'cairn-node.jar is damaged'
mv sound.jar cairn-node.jar
refused 'need a heap of' -o cache=64G
mv b.img moved.img
refused 'b.img no longer leads'
mv moved.img b.img

step "a disk that hangs"
kill -STOP $backing
refused "$disk does not answer" --force
refused "$disk does not answer, and a restart would freeze" --force
kill -CONT $backing

step "an updated JDK, a loop device on the volume, and other settings"
sed -i -E 's/(2[5-9])(\.0\.[0-9]|\+[0-9])/99\2/' jdk/lib/jspawnhelper
truncate -s 16M "$M/image"
attach "$M/image"
CAIRN_HEAP=700m "$1/cairn" restart -o "http=$5,noexec" "$M" | tee said
grep -q "^changed: http.port = $5" said
grep -q '^unchanged until .*noexec' said
grep -q ":$5" "$S/running.json"
grep -qz Xmx700m "/proc/$pid/cmdline"
[ "$(ls -l "/proc/$pid/fd" | grep -c 'node.lock\|restart.lock')" = 1 ]
if flock -n "$M/work/file" true; then false; fi
mountpoint "$M/work/inner"
echo >go
wait $holder
[ "$(cat held "$M/work/file")" = "$M/work"$'\n'text ]
step "the mount has stayed"
