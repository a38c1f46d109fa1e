# shellcheck shell=bash disable=SC2034,SC2154
# Steps of shared-address.sh for hosts with Debian 13. They boot with the distribution's own units, and install Cairn's package.

# The first run fetches the root from this machine's Debian mirror.
use_debian_13() {
    local packages mirror
    packages=systemd,iproute2,procps,curl,python3,$(sed -n 's/^    apt-get install //p' "$repository/docs/guides/shared-address.md" | tr ' ' ,)
    BOOTSTRAPPED=~/.cache/cairn-tests/trixie-$(cksum <<<"$packages" | cut -d ' ' -f 1)
    if [ ! -d "$BOOTSTRAPPED" ]; then
        # shellcheck disable=SC2016
        mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' | sed -n 1p)
        : "${mirror:?apt knows no mirror of Debian: run apt-get update on a machine with Debian}"
        mkdir -p "${BOOTSTRAPPED%/*}"
        rm -rf --one-file-system "$BOOTSTRAPPED.new"
        mmdebstrap --variant=minbase --dpkgopt=force-unsafe-io --include="$packages" trixie "$BOOTSTRAPPED.new" "deb $mirror trixie main"
        mv -T "$BOOTSTRAPPED.new" "$BOOTSTRAPPED"
    fi
    package=${CAIRN_PACKAGE:-$("$repository/deploy/package" --old-runtime --out "$W/packages" deb)}
    # The hosts get no JDK.
    SHARED=("$here") installer=install_debian_package
}

install_debian_package() {    # HOST
    echo "CAIRN_HEAP=${small_heap@Q}" >"$W/$1/etc/environment"
    cp "$package" "$W/$1/root/cairn.deb"
    # Three hosts that record the JVM's caches at once would starve their nodes.
    on "$1" 'grep ^13 /etc/debian_version
        DEBIAN_FRONTEND=noninteractive apt-get install -y -qq -o Dpkg::Use-Pty=0 /root/cairn.deb
        rm /usr/lib/cairn/cairn-node.aot.wanted'
    # The NFS guide asks for this setting in a container without that capability.
    on "$1" 'setpriv --dump | grep -q sys_resource ||
        sed -i "/^NFS_CORE_PARAM/a Allow_Set_Io_Flusher_Fail = true;" /usr/share/doc/cairn/deploy/gateways/ganesha.conf'
}
