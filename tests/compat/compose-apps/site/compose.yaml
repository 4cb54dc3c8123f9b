# nginx, built with arguments. The override file is merged, and "$$" is a dollar sign.
services:
  web:
    build:
      context: .
      args: {TITLE: "${TITLE:-Untitled}"}
    command: [sh, -c, 'echo "$$STAGE costs \$$5" >/srv/stage.txt && exec nginx']
    environment: {STAGE: production}
    volumes: [./nginx.conf:/etc/nginx/nginx.conf:ro]
