# A Compose project in the namespace of the viewer.
name: notes
services:
  editor:
    image: shoal.example/web:1
    ports: ["8099:8080"]
    environment: {THEME: dark}
  archive:
    image: shoal.example/busybox:1
    command: [sh, -c, "echo archive is open; sleep 100000"]
    stop_grace_period: 0s
    volumes: ["pages:/pages"]
volumes:
  pages: {}
