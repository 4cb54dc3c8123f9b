FROM apps:1
WORKDIR /app
COPY server.py .
USER nobody
CMD ["python3", "server.py"]
