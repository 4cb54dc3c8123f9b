ARG BASE=python:3-slim
FROM $BASE
WORKDIR /app
COPY model.py train.py serve.py sentences.tsv ./
USER 65534
CMD ["python3", "serve.py"]
