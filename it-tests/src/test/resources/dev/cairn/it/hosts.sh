# Hosts a, b and c, each with a real systemd as process 1 of its own namespaces. A script sources this file, as root.
#
#   W       an empty directory. W/HOST is that host's root file system, and outlives a shutdown
#   SHARED  an array of this machine's directories, which the hosts see read-only at the same paths
#   BOOTSTRAPPED  optionally a root of another distribution, whose programs, settings and units the hosts get
#
# A host sees none of this machine's units, disks or networks, and its changes to /usr go to an overlay.
declare -A outer init
group=$(findmnt -nt cgroup2 -o TARGET | head -n 1)$(sed -n 's/^0:://p' /proc/self/cgroup)/cairn-hosts-$$
mkdir "$group"
# A CAIRN_HEAP for the hosts' nodes, with the options of TestVolume.QUICK_START.
small_heap='300m -XX:TieredStopAtLevel=1 -XX:+UnlockDiagnosticVMOptions -XX:-AOTReplayTraining'
small_heap+=' -XX:-BytecodeVerificationRemote -XX:MetaspaceSize=256m -XX:ReservedCodeCacheSize=240m'

await() {    # COMMAND...
    local end=$((SECONDS + 180))
    until "$@" >/dev/null 2>&1; do
        [ $SECONDS -lt $end ] || { echo "waited in vain for: $*" >&2; return 1; }
        sleep 0.3
    done
}

address() { echo "10.78.0.$(($(printf %d "'$1") - 96))"; }

on() {    # HOST SCRIPT
    timeout -s KILL 240 sh -c 'echo $$ >"$0" && exec "$@"' "$group/$1/init.scope/cgroup.procs" nsenter -t "${init[$1]:?}" -a \
        env -i HOME=/root PATH=/usr/local/bin:/usr/sbin:/usr/bin bash -ec "set -a; . /etc/environment; set +a; $2"
}

# In a scope as logind makes it.
login() { on "$1" "systemd-run -q --scope -p SendSIGHUP=yes -p After=network.target bash -ec ${2@Q}"; }

make_host() (    # HOST
    mkdir "$W/$1" "$W/$1.usr" "$W/$1.work"
    cd "$W/$1"
    mkdir -p usr etc/systemd/system units proc sys dev run tmp var/tmp var/log root old
    for dir in bin sbin lib lib64; do ln -s usr/$dir $dir; done
    if [ -n "${BOOTSTRAPPED-}" ]; then
        cp -a "$BOOTSTRAPPED"/{etc,var} .
        echo "$1" >etc/hostname
        # Debian 13 mounts a tmpfs on /tmp, which would hide the shared files of a checkout there.
        ln -s /dev/null etc/systemd/system/tmp.mount
    else
        cp -a /etc/alternatives etc/
        find /etc -maxdepth 1 -name 'java*' -exec cp -a {} etc/ \;
        echo 'root:x:0:0::/root:/bin/sh' >etc/passwd
        echo 'root:x:0:' >etc/group
        cp /lib/systemd/system/{{local-fs,sysinit,basic,multi-user,network,network-online,shutdown,umount,final,exit}.target,systemd-exit.service} units/
    fi
    tr -d - </proc/sys/kernel/random/uuid >etc/machine-id
    : >etc/environment
    printf '127.0.0.1 localhost\n127.0.1.1 %s\n' "$1" >etc/hosts
    for other in a b c; do [ $other = "$1" ] || echo "$(address $other) $other" >>etc/hosts; done
    mkdir units/multi-user.target.wants units/service.d
    printf '[Service]\nStandardOutput=append:/var/log/units\n' >units/service.d/log.conf
    cat >units/network.service <<END
[Unit]
Wants=network.target
Before=network.target
ConditionPathExists=!/etc/no-network
[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=ip address add $(address "$1")/24 dev eth
ExecStop=ip address flush dev eth
END
    ln -s ../network.service units/multi-user.target.wants/
)

become_host() {    # ROOT BOOTSTRAPPED SHARED...
    local root=$1 base=$2
    shift 2
    mount --bind "$root" "$root"
    cd "$root"
    # An overlay cannot keep its changes on another overlay.
    mount -t overlay -o "lowerdir=$base/usr,upperdir=$root.usr,workdir=$root.work" overlay usr || mount -o bind,ro "$base/usr" usr
    for dir; do mkdir -p ".$dir"; mount -o bind,ro "$dir" ".$dir"; done
    mount -t proc proc proc
    mount -o bind,ro proc/sys proc/sys
    mount -t sysfs -o ro sysfs sys
    mount -t cgroup2 none sys/fs/cgroup
    mount -t tmpfs -o mode=755 tmpfs dev
    cp -a /dev/{null,zero,random,urandom,fuse} dev/
    hostname "${root##*/}"
    pivot_root . old
    umount -l /old
    until ip link set eth up 2>/dev/null; do sleep 0.1; done
    exec setpriv --bounding-set -sys_time,-sys_module,-sys_boot,-sys_rawio,-mknod env -i container=test \
        SYSTEMD_UNIT_PATH=/etc/systemd/system:/run/systemd/transient:/units${base:+:/usr/lib/systemd/system} SYSTEMD_GENERATOR_PATH=/none \
        /lib/systemd/systemd --unit=multi-user.target --log-target=null
}

boot() {    # HOST...
    local host
    for host; do
        [ -d "$W/$host" ] || make_host "$host"
        mkdir "$group/$host"
        (
            echo $BASHPID >"$group/$host/cgroup.procs"
            exec setpriv --pdeathsig KILL unshare -mpnuiC --fork --kill-child \
                bash -ec "$(declare -f become_host); become_host \"\$@\"" host "$W/$host" "${BOOTSTRAPPED-}" "${SHARED[@]}"
        ) &
        outer[$host]=$!
        await pgrep -P $!
        init[$host]=$(pgrep -P $!)
        nsenter -t "$switch" -n sh -ec "ip link add port$! type veth peer name eth address 02:00:00:00:00:0$host netns $!
            ip link set port$! master switch up"
        await grep -qx systemd "/proc/${init[$host]}/comm"
        await on "$host" 'systemctl is-active multi-user.target'
    done
}

# Stops all units in their order, as a poweroff does, and does not wait.
shut_down() { local host; for host; do on "$host" 'systemctl start --no-block --job-mode=replace-irreversibly exit.target' || [ $? -gt 128 ]; done; }

await_off() {    # HOST...
    local host
    for host; do
        await test ! -e "/proc/${outer[$host]}"
        unset "outer[$host]" "init[$host]"
        await find "$group/$host" -depth -type d -delete
    done
}

end_hosts() {
    kill -KILL "$switch" "${outer[@]}" || true
    # --at-boot makes a mount point immutable.
    find "$W"/? -maxdepth 3 -type d -exec chattr -f -i {} + || true
    await find "$group" -depth -type d -delete
}

setpriv --pdeathsig KILL unshare --net sh -ec 'ip link add name switch type bridge; ip link set switch up; exec sleep infinity' &
switch=$!
trap 'end_hosts 2>/dev/null' EXIT
await grep -qx sleep /proc/$switch/comm
