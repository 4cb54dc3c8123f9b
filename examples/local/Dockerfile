# Builds Shoal and runs a local cluster in a privileged container. See docs/how-to/local.md.
#   docker build -t shoal -f examples/local/Dockerfile .
ARG BASE=docker.io/library/debian:13-slim
ARG COMPILER=docker.io/library/gcc:16

FROM $COMPILER AS build
WORKDIR /shoal
COPY scripts scripts
RUN scripts/deps build
COPY . .
RUN meson setup build --buildtype=release -Dstatic_exe=true -Dstrip=true \
    && ninja -C build src/cmd/shoal

FROM $BASE
COPY --from=build /shoal/build/src/cmd/shoal /usr/local/bin/
COPY examples/local/entrypoint.sh /
WORKDIR /work
VOLUME /var/lib/shoal-local
EXPOSE 6443 8080 8443
ENTRYPOINT ["/entrypoint.sh"]
