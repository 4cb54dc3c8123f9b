#!/usr/bin/env bash
# Installs the operator, with a self-signed certificate for its webhook. Run it as a cluster administrator.
set -euo pipefail
cd "$(dirname -- "$0")"
keys=$(mktemp -d)
trap 'rm -r -- "$keys"' EXIT

shoal apply -f definition.yaml -f operator.yaml
if ! shoal get secret webhook -n website-system >/dev/null 2>&1; then
    openssl req -config /dev/null -x509 -newkey rsa:2048 -nodes -days 3650 -subj /CN=website-operator \
        -addext subjectAltName=DNS:webhook.website-system.svc -keyout "$keys/tls.key" -out "$keys/tls.crt" 2>/dev/null
    shoal create secret tls webhook -n website-system --cert "$keys/tls.crt" --key "$keys/tls.key"
fi
certificate=$(shoal get secret webhook -n website-system -o 'jsonpath={.data.tls\.crt}')
sed "s|CERTIFICATE|$certificate|" webhooks.yaml | shoal apply -f -
shoal rollout status deployment/operator -n website-system
