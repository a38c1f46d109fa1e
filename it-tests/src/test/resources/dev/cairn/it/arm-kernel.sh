#!/bin/bash
# arm-kernel.sh DIR COMMAND...
#
# Runs a command as root on Debian 13 for arm64, with pages of 16 KiB and Java 25. It needs root, and Debian's packages qemu-system-arm,
# mmdebstrap, kmod and cpio. The first run fetches the guest from this machine's Debian mirror.
# DIR moves into the guest's memory, and back afterwards. The guest sees this machine's other files read-only below /host, and starts in
# the current directory there. It has one CPU and a loopback network, and is killed after $SECONDS_MAX, 7200 by default.
set -euo pipefail
dir=$(realpath "$1")
shift
work=$(mktemp -d)
trap 'rm -rf --one-file-system "$work"' EXIT

packages=linux-image-arm64-16k,openjdk-25-jre-headless,python3,mount,kmod,dmsetup,iproute2,mawk
root=~/.cache/cairn-tests/arm64-$(cksum <<<$packages | cut -d ' ' -f 1)
if [ ! -d "$root" ]; then
    # shellcheck disable=SC2016
    mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' | sed -n 1p)
    : "${mirror:?apt knows no mirror of Debian: run apt-get update on a machine with Debian}"
    mkdir -p "${root%/*}"
    rm -rf --one-file-system "$root.new"
    # This machine cannot run the packages' scripts, so the packages are only unpacked.
    mmdebstrap --variant=extract --arch=arm64 --include='?essential' --include=$packages trixie "$root.new" "deb $mirror trixie main"
    depmod -b "$root.new" "$(ls "$root.new/lib/modules")"
    mv -T "$root.new" "$root"
fi

mkdir "$work/shared"
tar -Scf "$work/shared/dir.tar" -C "$dir" .
cat >"$work/init" <<INIT
#!/bin/bash
export PATH=/usr/lib/jvm/java-25-openjdk-arm64/bin:/usr/sbin:/usr/bin HOME=/root LANG=C.UTF-8
(
    set -e
    mount -t proc proc /proc
    mount -t sysfs sysfs /sys
    mount -t devtmpfs devtmpfs /dev
    mount -t fusectl fusectl /sys/fs/fuse/connections
    mount -t tmpfs tmpfs /tmp
    ln -s /proc/self/fd /dev/fd
    ln -s mawk /usr/bin/awk
    cp /usr/share/base-passwd/passwd.master /etc/passwd
    cp /usr/share/base-passwd/group.master /etc/group
    echo 127.0.0.1 localhost >/etc/hosts
    hostname localhost
    ip link set lo up
    modprobe -a 9p 9pnet_virtio loop dm-flakey
    mount -m -t 9p -o ro,cache=loose,msize=512000 host /host
    mount -m -t 9p -o msize=512000 shared /shared
    mount -m -t tmpfs tmpfs ${dir@Q}
    tar -xf /shared/dir.tar -C ${dir@Q}
    cd /host${PWD@Q}
    ${*@Q}
    tar -Scf /shared/dir.tar -C ${dir@Q} .
)
echo "exit code in the guest: \$?"
# The kernel panics if this process ends before the power is off.
echo o >/proc/sysrq-trigger
sleep 60
INIT
chmod +x "$work/init"
(cd "$root" && find . -path ./boot -prune -o -print | cpio --quiet -o -H newc) >"$work/initrd"
cpio --quiet -o -H newc -D "$work" <<<init >>"$work/initrd"

# With -icount the guest's clock counts instructions, so Cairn's deadlines hold however slow the emulation is.
timeout --verbose --foreground "${SECONDS_MAX:-7200}" qemu-system-aarch64 -M virt -cpu cortex-a76 -smp 1 -m 5G -icount shift=0 \
    -nic none -display none -serial stdio -no-reboot -kernel "$root"/boot/vmlinuz-* -initrd "$work/initrd" -append 'quiet panic=-1' \
    -virtfs local,path=/,mount_tag=host,security_model=none,readonly=on,multidevs=remap \
    -virtfs "local,path=$work/shared,mount_tag=shared,security_model=none" </dev/null 2>&1 | sed -u 's/\r$//' | tee "$work/console"
grep -q 'exit code in the guest: 0$' "$work/console"
find "$dir" -xdev -mindepth 1 -delete
tar -xf "$work/shared/dir.tar" -C "$dir"
