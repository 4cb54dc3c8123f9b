# Installs scikit-learn from local Debian packages, and trains the model during the build.
ARG BASE=debian:12-slim
FROM $BASE

COPY packages/ /tmp/packages/
RUN apt-get install --yes --no-install-recommends /tmp/packages/*.deb && rm -r /tmp/packages

WORKDIR /srv/model
COPY train.py ./
RUN python3 train.py

COPY server.py apply.py ./
USER nobody
EXPOSE 8080
CMD ["python3", "server.py"]
