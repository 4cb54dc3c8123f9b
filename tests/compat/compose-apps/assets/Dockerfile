FROM apps:1
RUN mkdir -p /app/static/css /app/samples && cd /app && echo 'p {}' >static/css/site.css && ln -s css static/styles && \
    echo sample >samples/one && chown -R 1000:65534 static && chmod 2750 static
USER 1000
