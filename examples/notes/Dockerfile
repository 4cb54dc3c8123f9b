FROM debian:12-slim
RUN apt-get update && apt-get install --yes --no-install-recommends python3-psycopg2 && rm -r /var/lib/apt/lists/*
WORKDIR /app
COPY app.py ./
COPY migrations migrations
USER 65534
ENTRYPOINT ["python3", "app.py"]
