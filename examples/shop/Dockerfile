# One stage for each component of the shop: shoal build --target web -t shop-web:1 .
ARG BASE=debian:12-slim

FROM $BASE AS web
RUN apt-get update && apt-get install --yes --no-install-recommends nginx-light && rm -r /var/lib/apt/lists/*
COPY web/nginx.conf /etc/nginx/nginx.conf
COPY web/index.html /srv/web/
USER 33
EXPOSE 8080
CMD ["nginx"]

FROM $BASE AS api
RUN apt-get update && apt-get install --yes --no-install-recommends python3-psycopg2 python3-redis && rm -r /var/lib/apt/lists/*
COPY api/server.py /srv/api/
USER 65534
EXPOSE 8080
CMD ["python3", "/srv/api/server.py"]

FROM $BASE AS cache
# The user ID is numeric, so that a node can verify that it is not root.
RUN useradd --uid 999 --no-create-home redis && \
    apt-get update && apt-get install --yes --no-install-recommends redis-server && rm -r /var/lib/apt/lists/*
USER 999
EXPOSE 6379
# The cache writes nothing to disk, and evicts its oldest entries when it is full.
CMD ["redis-server", "--bind", "0.0.0.0", "--protected-mode", "no", "--save", "", "--maxmemory", "32mb", "--maxmemory-policy", "allkeys-lru"]

FROM $BASE AS database
# Debian's package would create a database during installation. This image creates one at startup instead.
RUN useradd --uid 999 --no-create-home --home-dir /var/lib/postgresql postgres && \
    mkdir /etc/postgresql-common && echo "create_main_cluster = false" >/etc/postgresql-common/createcluster.conf && \
    apt-get update && apt-get install --yes --no-install-recommends postgresql && rm -r /var/lib/apt/lists/*
ENV PATH=/usr/lib/postgresql/15/bin:/usr/bin:/bin PGDATA=/data/shop
COPY database/start.sh /srv/database/
USER 999
EXPOSE 5432
# With SIGTERM, the server would wait for its clients to disconnect.
STOPSIGNAL SIGINT
CMD ["/srv/database/start.sh"]
