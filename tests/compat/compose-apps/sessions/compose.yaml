# memcached on a TCP port and a UDP port, with as few privileges as possible.
services:
  cache:
    image: apps:1
    command: memcached --udp-port 11211 --memory-limit ${MEGABYTES}
    user: "11:12"
    read_only: true
    tmpfs: [/scratch]
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    mem_limit: 128m
    env_file: [cache.env]
    ports: ["8006:11211", "8006:11211/udp"]
