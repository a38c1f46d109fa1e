# The image of a Cairn node: see docs/getting-started/container.md.
#
#   docker build -t cairn .

# Any image of Debian 13 or later will do.
ARG BASE=debian:13-slim

FROM $BASE AS tools
# Java's packages fail to install if a slim image has dropped this directory.
RUN mkdir -p /usr/share/man/man1 && apt-get update \
    && apt-get install -y --no-install-recommends openjdk-25-jdk-headless ca-certificates curl asciidoctor binutils

FROM tools AS package
# Debian's Maven is too old, so mvnw fetches one. A site may name its own Maven repository for that.
ARG MVNW_REPOURL
COPY . /src
# The package is unpacked here. Installing it in the last stage would need BuildKit, and a slim image's dpkg would drop the manual.
# A layer keeps only whole seconds, and an AOT cache is valid only with its JAR's exact time. dpkg-deb gives the JAR such a time.
RUN /src/deploy/package --out /packages deb && dpkg-deb --extract /packages/*.deb /image

FROM $BASE
RUN apt-get update \
    && apt-get install -y --no-install-recommends libstdc++6 mount openssh-client smartmontools tzdata \
    && rm -rf /var/lib/apt/lists/*
# Debian's certificate authorities, for tiers in S3.
COPY --from=tools /etc/ssl/certs/java/cacerts /etc/ssl/certs/java/cacerts
COPY --from=package /image/usr /usr
RUN cairn prepare \
    && for cache in /usr/lib/cairn/cairn-node.aot /usr/lib/cairn/cairn-node.command.aot; do \
        test -s $cache || { cat $cache.log; exit 1; }; done \
    && rm -rf /var/lib/cairn /run/cairn /tmp/*
COPY deploy/container/entrypoint /usr/lib/cairn/entrypoint

# There is no VOLUME on purpose: `docker run --rm` would delete that anonymous volume with all files.
ENV CAIRN_CONTAINER=1 XDG_DATA_HOME=/var/lib/cairn
HEALTHCHECK --interval=30s --timeout=30s --start-period=2m CMD cairn status || exit 1
ENTRYPOINT ["/usr/lib/cairn/entrypoint"]
CMD ["up", "/mnt/cairn/archive"]
