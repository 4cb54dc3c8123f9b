# A Docker Compose project. To run it on a cluster:
#   shoal up -f examples/compose/compose.yaml
# Every node then serves the same visitor count at http://NODE:8080/cgi-bin/visits.
name: visitors
services:
  web:
    image: busybox:1
    command: httpd -f -p 8000 -h /site
    environment:
      COUNTER: http://counter:9000/
      GREETING: ${GREETING:-Welcome}
    ports: ["8080:8000"]
    volumes: ["./pages:/site/cgi-bin:ro"]
    healthcheck: {test: nc 127.0.0.1 8000 </dev/null, interval: 5s}
    init: true
    deploy: {replicas: 3}

  counter:
    image: busybox:1
    init: true
    command: sh -c "while :; do nc -l -p 9000 -e /counter.sh; done"
    volumes:
    - numbers:/numbers
    - ./counter.sh:/counter.sh:ro

volumes:
  numbers:
