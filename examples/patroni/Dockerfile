# Installs Patroni and PostgreSQL from Debian packages.
ARG BASE=debian:12-slim
FROM $BASE

# The user gets a fixed ID, and the package must not create a database of its own.
RUN useradd --uid 999 --user-group --home-dir /tmp postgres && \
    mkdir /etc/postgresql-common && echo 'create_main_cluster = false' >/etc/postgresql-common/createcluster.conf
RUN apt-get update && DEBIAN_FRONTEND=noninteractive apt-get install --yes -o Dpkg::Options::=--force-confold \
    --no-install-recommends patroni postgresql-15 && rm -r /var/lib/apt/lists/*
USER 999
CMD ["patroni", "/etc/patroni/patroni.yml"]
