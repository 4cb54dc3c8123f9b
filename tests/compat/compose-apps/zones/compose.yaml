# Services reach each other only on a common network, and an internal network has no way out.
x-server: &server
  image: apps:1
  init: true
  command: sh -c 'echo "$$NAME" >/srv/index.html && exec busybox httpd -f -p 8000 -h /srv'
services:
  edge: {<<: *server, environment: [NAME=edge], networks: [front], ports: ["8009:8000"]}
  api: {<<: *server, environment: [NAME=api], networks: [front, back]}
  vault: {<<: *server, environment: [NAME=vault], networks: [back]}
networks:
  front:
  back: {internal: true}
