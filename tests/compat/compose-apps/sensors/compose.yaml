# Mosquitto, and a subscriber that writes to a directory that does not exist yet.
services:
  broker:
    image: apps:1
    command: mosquitto -c /mosquitto.conf
    configs: [mosquitto.conf]
  recorder:
    image: apps:1
    init: true
    command: sh -c 'exec mosquitto_sub -h broker -t "sensors/#" -v >>/records/all'
    restart: always
    volumes: [./records:/records]
    depends_on: [broker]
configs:
  mosquitto.conf:
    content: |
      listener 1883
      allow_anonymous true
