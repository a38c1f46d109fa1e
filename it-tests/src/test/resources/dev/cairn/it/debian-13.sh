# shellcheck shell=bash disable=SC2034,SC2154
# Steps of shared-address.sh for hosts with Debian 13. They boot with the distribution's own units, and install Cairn's package.

use_debian_13() {    # ROOT: from debian-13-root.sh
    BOOTSTRAPPED=$1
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
