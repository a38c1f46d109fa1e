#!/bin/bash
# debian-13-root.sh GUIDE: prints the directory of a Debian 13 that has the guide's packages. The first run fetches it from this machine's
# Debian mirror.
set -eu -o pipefail

packages=systemd,iproute2,procps,curl,python3,$(sed -n 's/^    apt-get install //p' "$1" | tr ' ' ,)
root=~/.cache/cairn-tests/trixie-$(cksum <<<"$packages" | cut -d ' ' -f 1)
if [ ! -d "$root" ]; then
    # shellcheck disable=SC2016
    mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' | sed -n 1p)
    : "${mirror:?apt knows no mirror of Debian: run apt-get update on a machine with Debian}"
    mkdir -p "${root%/*}"
    rm -rf --one-file-system "$root.new"
    mmdebstrap --variant=minbase --dpkgopt=force-unsafe-io --include="$packages" trixie "$root.new" "deb $mirror trixie main" >&2
    mv -T "$root.new" "$root"
fi
echo "$root"
