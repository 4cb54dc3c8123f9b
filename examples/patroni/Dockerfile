# Installs Patroni and PostgreSQL from local Debian packages.
ARG BASE=debian:12-slim
FROM $BASE

# The user gets a fixed ID, and the package must not create a database of its own.
RUN useradd --uid 999 --user-group --home-dir /tmp postgres && \
    mkdir /etc/postgresql-common && echo 'create_main_cluster = false' >/etc/postgresql-common/createcluster.conf
COPY packages/ /tmp/packages/
RUN DEBIAN_FRONTEND=noninteractive apt-get install --yes --no-install-recommends \
    -o Dpkg::Options::=--force-confold /tmp/packages/*.deb && rm -r /tmp/packages
USER 999
CMD ["patroni", "/etc/patroni/patroni.yml"]
