#!/bin/bash
# go-program.sh PACKAGE@VERSION DIR: builds a Go program into DIR, unless it is there. Any go of version 1.19 or later will do.
set -euo pipefail
package=$1 dir=$2
oldest=go1.25 pinned=go1.26.8
path=${package%@*}

mkdir -p "$dir"
cd "$dir"
# Another job may be building the same program.
exec 9<.
flock 9
[ ! -e "${path##*/}" ] || exit 0

go=go
if ! printf '%s\n' $oldest "$(go env GOVERSION)" | sort -CV; then
    # Go publishes its toolchains as modules, but the go of Debian 12 cannot switch to one by itself.
    toolchain=golang.org/toolchain@v0.0.1-$pinned.linux-$(go env GOARCH)
    go mod download "$toolchain"
    export GOROOT=$dir/toolchain
    rm -rf "$GOROOT"
    trap 'rm -rf "$GOROOT"' EXIT
    cp -r --no-preserve=mode "$(GOROOT='' go env GOMODCACHE)/$toolchain" "$GOROOT"
    # A module can hold neither executable files nor further files with the name go.mod.
    chmod -R +x "$GOROOT"/{bin,pkg/tool}
    find "$GOROOT" -name _go.mod -execdir cp _go.mod go.mod \;
    go=$GOROOT/bin/go
fi
# The program also runs on hosts with another libc. Symbols for a debugger would only slow the build down.
GOBIN=$dir/new CGO_ENABLED=0 "$go" install -ldflags=-s -gcflags=all=-dwarf=false "$package"
mv "new/${path##*/}" .
rmdir new
