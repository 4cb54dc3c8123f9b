# Installs scikit-learn from Debian packages, and trains the model during the build.
ARG BASE=debian:12-slim
FROM $BASE

RUN apt-get update && apt-get install --yes --no-install-recommends python3-sklearn && rm -r /var/lib/apt/lists/*

WORKDIR /srv/model
COPY train.py ./
RUN python3 train.py

COPY server.py apply.py ./
USER nobody
EXPOSE 8080
CMD ["python3", "server.py"]
