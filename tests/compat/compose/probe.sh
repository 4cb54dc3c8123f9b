#!/bin/sh
# shellcheck shell=dash
# The program of every container. It serves its identity over HTTP, and runs the requests that probes.py writes to a FIFO.
trap 'exit 0' TERM
echo >>/tmp/starts
mkdir -p /tmp/www
echo "$CASE $PROJECT/$SERVICE" >/tmp/www/index.html
rm -f /tmp/requests /tmp/healthy /tmp/result
[ "$1" = one-off ] || httpd -p "$PORT" -h /tmp/www || exit 99
mkfifo /tmp/requests
exec 9<>/tmp/requests
while :; do
    read -r number request <&9 || continue
    eval "$request"
    echo "$number $?" >/tmp/result
done
