ARG BASE=debian:12-slim
FROM $BASE

RUN apt-get update && apt-get install --yes --no-install-recommends python3-kubernetes && rm -r /var/lib/apt/lists/*
COPY *.py /srv/operator/
USER 65534
CMD ["python3", "/srv/operator/main.py"]
