# shellcheck shell=bash disable=SC2016,SC2154
# The faults of shared-address.sh, and the writers that run through them. NFS uses the kernel's client, in a guest of old-kernel.sh.

holders() {
    local host
    for host in "${!init[@]}"; do
        [ -z "$(nsenter -t "${init[$host]}" -n ip -4 address show to "$ADDRESS/32" 2>/dev/null)" ] || echo "$host"
    done
}
is_held_besides() { [ -n "$(holders | tr -d "$1")" ]; }
is_free_of_address() { [[ $(holders) != *$1* ]]; }
node_pid='$(systemctl show -P MainPID cairn-archive)'

has_metric() { on "$1" "curl -s localhost:9477/metrics | grep ^cairn_${2@Q} || { sleep 0.5; false; }"; }

await_health() {
    await on a 'ctdb nodestatus all || { sleep 1; false; }'
    [ -n "${degraded-}" ] || await has_metric a 'survives.*machines.* 1'
}

start_writer() {    # PROTOCOL COMMAND...
    : >"$W/$1.log"
    # The namespace ends the guest's processes with this script.
    setpriv --pdeathsig KILL nsenter -t "$switch" -n unshare --pid --mount-proc --kill-child "${@:2}" \
        > >(while read -r line; do echo "$EPOCHREALTIME $line"; done >>"$W/$1.log") 2>&1 &
    writers+=($!)
}

# Sets $guest to the command of a machine that mounts the exports at /run/nfs, and then runs the script.
nfs_guest() {    # SCRIPT
    local tap=tap$SECONDS
    in_network sh -c "ip tuntap add $tap mode tap; ip link set $tap master switch up"
    guest=(env SECONDS_MAX=43200 KERNEL_ARGUMENTS="eth0=tuntap,$tap,02:00:00:00:00:08" bash "$here/old-kernel.sh" bash -ec "
        mkdir /run/lib /run/nfs; ln -s /usr/lib/uml/modules /run/lib/; modprobe -d /run nfsv4
        ip address add 10.78.0.8/24 dev eth0; ip link set eth0 up
        mount -i -t nfs4 -o vers=4.2,addr=$ADDRESS,clientaddr=10.78.0.8 $ADDRESS:/ /run/nfs
        $1")
}

start_writers() {    # [empty]
    local python="/usr/bin/python3 -Bu ${here@Q}/address_clients.py"
    writers=() run=${1-}$EPOCHSECONDS
    nfs_guest "setpriv --reuid $(on a 'id -u alice') $python write_nfs $run || dmesg | tail"
    start_writer nfs "${guest[@]}"
    start_writer smb bash -c "$python write_smb $run"
    [ -z "$versitygw" ] || start_writer s3 bash -c "$python write_s3 $run"
    await_writers
}

stop_writers() { kill -KILL "${writers[@]}"; }
has_ended() { grep -q Traceback "$W/$1.log"; }
has_written() { has_ended "$1" || [ "$(awk -v since="$2" '$1 > since && $2 ~ /^[0-9]+$/' "$W/$1.log" | wc -l)" -ge "$3" ]; }

await_writers() {    # [FILES]
    local protocol since=$EPOCHREALTIME
    for protocol in "${protocols[@]}"; do
        if ! await has_written "$protocol" "$since" "${1-3}" || has_ended "$protocol"; then tail -n 30 "$W/$protocol.log"; return 1; fi
    done
}

# A fault strikes $victim, the holder, or $other. Then no acknowledgement may be lost, and no pause may be longer than its limit.
trial() {    # FAULT moves|stays|returns SECONDS NFS_SECONDS
    local victim other leader began
    await_health
    # The worst case is the loss of CTDB's leader.
    leader=$(on a 'ctdb leader' | tr 012 abc)
    if [ "$2" = moves ] && [ "$1" != is_moved ] && [ "$(holders)" != "$leader" ]; then move_to "$leader"; fi
    if [ "$1" = other_loses_power ] && [ "$(holders)" = "$leader" ]; then follow "$leader" Maintenance; fi
    victim=$(holders)
    other=$(tr -d "$victim" <<<"${leader}abc" | cut -c 1)
    await_writers 12
    began=$EPOCHREALTIME
    $1
    await_health
    await_writers
    verify_writers "$1: from $victim to $(holders | xargs)" "$began" "$3" "$4"
    [ "$(holders | wc -l)" = 1 ]
    case $2 in
    moves) is_free_of_address "$victim"; has_moved_since "$other" "$began" ;;
    stays) [ "$(holders)" = "$victim" ]; if has_moved_since "$victim" "$began"; then return 1; fi ;;
    esac
}

verify_writers() {    # TITLE SINCE SECONDS NFS_SECONDS
    local protocol pause last line within=true
    line="$1, load $(cut -d ' ' -f 1 /proc/loadavg)"
    for protocol in "${protocols[@]}"; do
        read -r pause last < <(awk -v since="$2" '$2 !~ /^[0-9]+$/ { next }
            $1 > since && $1 - at > max { max = $1 - at } { at = $1; last = $2 }
            END { printf "%.1f %d\n", max, last }' "$W/$protocol.log")
        on "$(holders)" "python3 -B ${here@Q}/address_clients.py verify $protocol $run $last" >/dev/null
        line+="; $protocol paused for $pause s, and $((last + 1)) files hold"
        [ "${pause%.*}" -lt "$([ "$protocol" = nfs ] && echo "$4" || echo "$3")" ] || within=false
    done
    echo "$line"
    $within
}

has_moved_since() {    # HOST TIME
    status_has "$1" ^event --events | awk -v since="$(date -ud "@$2" +%FT%T)" '$2 >= since' | grep "address $ADDRESS moved from"
}

move_to() { await on "$1" "cairn gateway move --to $1 /archive"; }
pull_cable() { in_network ip link set "port${outer[$1]}" nomaster; }
plug_cable() { in_network ip link set "port${outer[$1]}" master switch; }

power_off() {    # HOST...
    local host
    for host; do pull_cable "$host"; done
    for host; do
        # No process survives to end the calls that wait for the mount.
        kill -STOP "${init[$host]}"
        nsenter -t "${init[$host]}" -m -p sh -c 'kill -STOP -1; umount -cifl /archive'
        kill -KILL "${init[$host]}"
    done
    await_off "$@"
}

loses_power() { power_off "$victim"; await_writers; boot "$victim"; }
other_loses_power() { power_off "$other"; await_writers 20; boot "$other"; }
blackout() { power_off a b c; boot c b a; }
loses_node() { on "$victim" "kill -KILL $node_pid"; await is_held_besides "$victim"; }
is_moved() { follow "$victim" Maintenance; }
all_restart() { local host; for host in a b c; do on $host 'cairn restart /archive'; done; }
loses_cable() { pull_cable "$victim"; await_writers; await is_free_of_address "$victim"; plug_cable "$victim"; }
# The cable returns while both machines may have the address.
loses_cable_briefly() { pull_cable "$victim"; await is_held_besides "$victim"; plug_cable "$victim"; }

stalls() {
    on "$victim" "kill -STOP $node_pid"
    await is_free_of_address "$victim"
    await_writers
    on "$victim" "kill -CONT $node_pid"
}

fill_volume() {
    local holder
    holder=$(holders)
    refused 'No space left' on a 'fallocate -l $(($(df -B1 --output=avail /archive | tail -n 1) * 19 / 20)) /archive/filler
        cat /dev/zero >/archive/rest'
    await_status a data-low
    [ "$(holders)" = "$holder" ]
}

# The leader loses a disk, because its machine dies next, and the volume has only two replicas.
begin_rebuild() {
    local leader
    leader=$(on a 'ctdb leader' | tr 012 abc)
    on "$leader" 'rm -f /archive/{filler,rest}; head -c 150M /dev/zero >/archive/large
        cairn copies --rate 100K /archive
        truncate -s 0 /root/disk2; truncate -s 600M /root/disk3
        cairn device replace --no-wait /root/disk2 /root/disk3 /archive'
    degraded=true
    rebuild_runs
}
rebuild_runs() { await has_metric a 'repair_left_bytes.* [1-9]'; }

# With working locks and caches, each machine sees the data grow by the number of machines.
ping_pong() {
    local host jobs=()
    for host in a b c; do
        on $host 'timeout 20 ping_pong -rw /archive/ping 4 | tr "\r" "\n" >/root/ping' &
        jobs+=($!)
    done
    wait "${jobs[@]}"
    for host in a b c; do on $host 'grep -x "data increment = 3" /root/ping; grep locks/sec /root/ping | sed -n 8,12p | xargs'; done
}

upload_spans() {    # COMMAND...
    local bucket=upload-$EPOCHSECONDS
    [ -z "$versitygw" ] || client begin_upload "$bucket"
    "$@"
    [ -z "$versitygw" ] || client complete_upload "$bucket"
}
