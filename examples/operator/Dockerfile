ARG BASE=debian:12-slim
FROM $BASE

COPY packages/ /tmp/packages/
RUN apt-get install --yes --no-install-recommends /tmp/packages/*.deb && rm -r /tmp/packages
COPY *.py /srv/operator/
USER 65534
CMD ["python3", "/srv/operator/main.py"]
