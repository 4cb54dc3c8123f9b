# Three servers for the model.json that train.py has written, behind one host name.
services:
  api:
    build: .
    volumes: ["./model.json:/model/model.json:ro"]
    deploy: {replicas: 3}
    x-shoal:
      ingress: {host: model.localhost, port: 8080, tls: false}
