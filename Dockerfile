# The image of a Cairn node: see docs/getting-started/container.md.
#
#   docker build -t cairn .

# Any image of Debian 13 or later will do.
ARG BASE=debian:13-slim

FROM $BASE AS tools
RUN apt-get update \
    && apt-get install -y --no-install-recommends openjdk-25-jdk-headless maven asciidoctor binutils

FROM tools AS package
COPY . /src
RUN /src/deploy/package --out /packages deb
RUN sha256sum /packages/*.deb >/packages/package.sha256

FROM $BASE
RUN apt-get update \
    && apt-get install -y --no-install-recommends libstdc++6 mount openssh-client smartmontools tzdata \
    && rm -rf /var/lib/apt/lists/*
# Debian's certificate authorities, for tiers in S3.
COPY --from=tools /etc/ssl/certs/java/cacerts /etc/ssl/certs/java/cacerts
# Podman's cache does not look into a bind mount. Without this line, a second build would install the first build's package.
COPY --from=package /packages/package.sha256 /usr/share/doc/cairn/
# A layer keeps only whole seconds, and an AOT cache is valid only with its JAR's exact time. dpkg gives the JAR such a time.
RUN --mount=type=bind,from=package,source=/packages,target=/packages \
    dpkg -i /packages/*.deb \
    && cairn prepare \
    && for cache in /usr/lib/cairn/cairn-node.aot /usr/lib/cairn/cairn-node.command.aot; do \
        test -s $cache || { cat $cache.log; exit 1; }; done \
    && rm -rf /var/lib/cairn /run/cairn /tmp/*
COPY deploy/container/entrypoint /usr/lib/cairn/entrypoint

# There is no VOLUME on purpose: `docker run --rm` would delete that anonymous volume with all files.
ENV CAIRN_CONTAINER=1 XDG_DATA_HOME=/var/lib/cairn
HEALTHCHECK --interval=30s --timeout=30s --start-period=2m CMD cairn status || exit 1
ENTRYPOINT ["/usr/lib/cairn/entrypoint"]
CMD ["up", "/mnt/cairn/archive"]
