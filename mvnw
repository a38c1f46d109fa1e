#!/bin/sh
# Runs Maven on the JDK 25 that the launcher finds. It prefers the machine's Maven, which knows the site's mirrors and proxies.
# Without one of version 3.10 or later, it fetches the Maven of .mvn/wrapper/maven-wrapper.properties, and checks its sum.
#
#   MVNW_REPOURL      a Maven repository to fetch it from instead
#   MAVEN_USER_HOME   where it is kept, default ~/.m2
set -eu

die() { printf 'mvnw: %s\n' "$*" >&2; exit 1; }

root=$(dirname -- "$(readlink -f -- "$0")")
JAVA_HOME=$("$root/cairn" java-home)
MAVEN_OPTS="--enable-native-access=ALL-UNNAMED --sun-misc-unsafe-memory-access=allow ${MAVEN_OPTS-}"
export JAVA_HOME MAVEN_OPTS
if command -v mvn >/dev/null && ! mvn -B -v 2>/dev/null | grep -qE 'Apache Maven (2|3\.[0-9])\.'; then exec mvn "$@"; fi

property() { sed -n "s/^$1=//p" "$root/.mvn/wrapper/maven-wrapper.properties"; }
url=$(property distributionUrl) sum=$(property distributionSha256Sum)
name=$(basename "$url" -bin.tar.gz)
maven=${MAVEN_USER_HOME:-$HOME/.m2}/wrapper/dists/$name/$sum
if [ ! -d "$maven" ]; then (
    [ -z "${MVNW_REPOURL-}" ] || url=$MVNW_REPOURL/org/apache/maven/apache-maven/${name#apache-maven-}/$name-bin.tar.gz
    mkdir -p "${maven%/*}"
    new=$(mktemp -d "$maven.XXXXXX")
    trap 'rm -rf "$new"' EXIT
    remedy="install Maven 3.10 or later, or set MVNW_REPOURL to a Maven repository"
    if command -v curl >/dev/null; then curl -fsSL "$url"; else wget -qO - "$url"; fi >"$new/archive" || die "cannot fetch $url: $remedy"
    [ "$(sha256sum <"$new/archive")" = "$sum  -" ] || die "$url has another checksum than the pinned one: $remedy"
    tar -xzf "$new/archive" --no-same-owner --strip-components=1 -C "$new"
    rm "$new/archive"
    # Another build may have been faster.
    mv -T "$new" "$maven" || [ -d "$maven" ]
) fi
exec "$maven/bin/mvn" "$@"
