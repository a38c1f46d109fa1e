#!/bin/bash
# How long a hard disk (harddisk.c) takes to write and flush a file of 2 GiB, and to read it. Cairn's node has just started each time.
#
#   stream-cold.sh ext4 | cairn        as root, with libfuse3-dev; $CAIRN may name another launcher
size=20G
. "$(dirname "$0")/one-disk.sh"

start; slow_down
job written dd if=/dev/zero of="$mnt/stream" bs=1M count=2048 conv=fsync status=none
job read dd if="$mnt/stream" bs=1M status=none
