version: "3.9"
name: shop
x-common: &common
  restart: unless-stopped
  logging: {driver: json-file}
services:
  db:
    <<: *common
    image: postgres:15
    environment:
      POSTGRES_PASSWORD_FILE: /run/secrets/password
      POSTGRES_DB: ${NAME_OF_DB:-shop}
    secrets: [password]
    volumes:
    - data:/var/lib/postgresql/data
    - ./conf.d:/etc/postgresql/conf.d:ro
    healthcheck: {test: [CMD-SHELL, pg_isready -U postgres], interval: 10s, timeout: 5s, retries: 5, start_period: 1m}
    networks: {back: {aliases: [database]}}
  migrate:
    build: {context: api, target: tools}
    command: python manage.py migrate --note "hello world"
    depends_on: {db: {condition: service_healthy}}
  api:
    build: api
    image: registry.example/api:3
    env_file: ./variables
    environment: [DEBUG=yes, PORT=9000]
    expose: [9000]
    volumes: ["./src:/app:ro", /tmp/scratch, ./start.sh:/start.sh]
    depends_on: {migrate: {condition: service_completed_successfully}}
    extra_hosts: ["old:10.1.2.3"]
    sysctls: {net.ipv4.tcp_keepalive_time: 60}
    stop_grace_period: 1m30s
    shm_size: 64m
    deploy:
      replicas: 3
      resources:
        limits: {cpus: "0.50", memory: 256M}
        reservations: {memory: 128M, devices: [{driver: nvidia, count: 1, capabilities: [gpu]}]}
      placement:
        constraints: [node.labels.disk == ssd, node.hostname != m1, node.role == worker]
        preferences: [{spread: node.labels.zone}]
        max_replicas_per_node: 1
      update_config: {parallelism: 1, order: start-first, delay: 10s, failure_action: rollback}
  web:
    image: nginx:1.25
    ports: ["80:80", "443:443"]
    volumes: ["./nginx.conf:/etc/nginx/nginx.conf"]
    labels: {traefik.enable: "true", com.example.team: shop}
    read_only: true
    tmpfs: /run
    security_opt: [no-new-privileges:true]
  admin:
    image: admin
    ports: ["127.0.0.1:9000:9000", "8080:80", "53:53/udp"]
  monitor_agent:
    image: prom/node-exporter
    deploy: {mode: global}
    pid: host
    user: "65534:65534"
    cap_drop: [ALL]
    volumes: ["/proc:/host/proc:ro", "state:/state", "shared:/shared"]
    ulimits: {nofile: 1000}
volumes:
  data:
  state: {}
  shared: {driver: local, driver_opts: {type: nfs, o: "addr=10.0.0.9,rw", device: ":/exports/shared"}}
secrets:
  password: {file: ./password}
networks:
  back:
