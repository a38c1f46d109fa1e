#!/bin/bash
# The rates of SMB, NFS and S3 with and without the mount option gateway, on one machine that the guides have set up.
# The option changes in the order on, off, off, on. Each line is the median of three runs, after one run that warms the node up.
#
#   gateways.sh [VERSITYGW]        as root, with the packages of GatewaysTest
set -eu
root=$(readlink -f "$(dirname "$0")/../..")
work=$(mktemp -d -p /srv)
trap 'rm -rf --one-file-system "$work"' EXIT
chmod 755 "$work"
bash "$root/it-tests/src/test/resources/dev/cairn/it/gateways.sh" "$root" "$work" "${1-}" \
    'gateway_rates.py '{set_up,'measure gateway','measure nogateway','measure nogateway','measure gateway'}
