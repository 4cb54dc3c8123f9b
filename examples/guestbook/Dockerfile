FROM debian:12-slim
RUN apt-get update && apt-get install --yes --no-install-recommends python3-psycopg2 && rm -r /var/lib/apt/lists/*
COPY server.py /app/
USER 65534
CMD ["python3", "/app/server.py"]
