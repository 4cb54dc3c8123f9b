# Every pod of the example runs this image. To build on an image that already has PyTorch and MLflow, set BASE.
ARG BASE=libraries

FROM python:3.12-slim AS libraries
RUN pip install --no-cache-dir torch mlflow==3.10.1

FROM $BASE
WORKDIR /app
COPY *.py ./
COPY templates/ templates/
