# HAProxy in front of two services, one of which it finds by a network alias. It resolves the names only when it starts.
x-backend: &backend
  image: apps:1
  init: true
  command: sh -c 'hostname >/srv/index.html && exec busybox httpd -f -p 8000 -h /srv'
  healthcheck: {test: "curl -f http://localhost:8000/", interval: 1s, retries: 60}
services:
  proxy:
    image: apps:1
    command: haproxy -f /haproxy.cfg
    stop_signal: SIGUSR1
    ulimits: {nofile: 4096}
    volumes: [./haproxy.cfg:/haproxy.cfg:ro]
    ports: [{target: 80, published: "8005"}]
    depends_on: {blue: {condition: service_healthy}, green: {condition: service_healthy}}
  blue:
    <<: *backend
    hostname: blue-host
  green:
    <<: *backend
    hostname: green-host
    networks: {default: {aliases: [spare]}}
