services:
  web:
    environment: {STAGE: development}
    ports: ["8001:80"]
