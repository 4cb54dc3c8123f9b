FROM nginx:1.28
ARG VERSION=1
COPY nginx.conf /etc/nginx/nginx.conf
COPY index.html /srv/www/
RUN sed -i "s/@VERSION@/$VERSION/" /srv/www/index.html
EXPOSE 8080
CMD ["nginx"]
