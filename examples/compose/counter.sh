#!/bin/sh
# Responds with the number of requests so far.
while read -r line && [ "${#line}" -gt 1 ]; do :; done
n=$(($(cat /numbers/count 2>/dev/null || echo 0) + 1))
echo "$n" >/numbers/count
printf 'HTTP/1.0 200 OK\r\nContent-Length: %s\r\n\r\n%s' "${#n}" "$n"
