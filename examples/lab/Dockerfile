# Installs Jupyter, Dask and scikit-learn from Debian packages. The notebook and all Dask pods use this image.
ARG BASE=debian:12-slim
FROM $BASE

RUN apt-get update && apt-get install --yes --no-install-recommends jupyter-notebook python3-distributed python3-sklearn && rm -r /var/lib/apt/lists/*
RUN useradd --uid 1000 --create-home lab
USER 1000
WORKDIR /home/lab
ENV HOME=/home/lab
