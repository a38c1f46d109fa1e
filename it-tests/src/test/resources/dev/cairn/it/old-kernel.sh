#!/bin/bash
# old-kernel.sh COMMAND...
#
# Runs a command as root on the Linux of Debian's package user-mode-linux, which is an ordinary process here. It needs kmod and gcc.
# The guest sees this machine's files read-only, and has one CPU, a loopback network, and its $TMPDIR in memory.
# It is killed after $SECONDS_MAX, 600 by default. $KERNEL_ARGUMENTS can give it a network device.
set -eu
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cat >"$work/init" <<INIT
#!/bin/bash
export PATH=/usr/sbin:/usr/bin:/sbin:/bin HOME=/run TMPDIR=/run LANG=C.UTF-8
mount -t proc proc /proc
mount -t sysfs sysfs /sys
mount -t tmpfs tmpfs /run
ln -s /proc/self/fd /dev/fd
insmod /usr/lib/uml/modules/\$(uname -r)/kernel/fs/fuse/fuse.ko
mount -t fusectl fusectl /sys/fs/fuse/connections
ip link set lo up
hostname localhost
cd $(printf %q "$PWD") && $(printf '%q ' "$@")
echo "exit code in the guest: \$?"
# The kernel panics if this process ends before the power is off.
echo o >/proc/sysrq-trigger
sleep 60
INIT
chmod +x "$work/init"
gcc -std=gnu23 -O2 -shared -fPIC -o "$work/whole-xstate.so" "$(dirname "$0")/whole-xstate.c"
# Each system call switches between two processes of the host, which is fastest on one CPU.
cpu=$(sed -n 's/^Cpus_allowed_list:.*\b\([0-9]\+\)$/\1/p' /proc/self/status)
{
    TMPDIR=/dev/shm setsid taskset -c "$cpu" env LD_PRELOAD="$work/whole-xstate.so" linux.uml mem=3G rootfstype=hostfs ro \
        init="$work/init" uml_dir="$work" con=null con0=fd:0,fd:1 quiet loglevel=0 ${KERNEL_ARGUMENTS-} </dev/null 2>&1 &
    kernel=$!
    # The kernel's helper processes outlive it when it is killed, and would keep the pipe open.
    trap 'kill -KILL -- -$kernel 2>/dev/null' EXIT
    timeout "${SECONDS_MAX:-600}" tail -s 0.2 --pid=$kernel -f /dev/null || echo "the guest has not ended in time"
} | sed -u 's/\r$//' | tee "$work/console"
grep -q 'exit code in the guest: 0$' "$work/console"
