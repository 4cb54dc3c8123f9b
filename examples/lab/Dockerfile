# Installs Jupyter, Dask and scikit-learn from local Debian packages. The notebook and all Dask pods use this image.
ARG BASE=debian:12-slim
FROM $BASE

COPY packages/ /tmp/packages/
RUN apt-get install --yes --no-install-recommends /tmp/packages/*.deb && rm -r /tmp/packages
RUN useradd --uid 1000 --create-home lab
USER 1000
WORKDIR /home/lab
ENV HOME=/home/lab
