"""Clients of service account tokens for tests/release/rotation. Needs Debian's python3-jwt.

tokens.py poll DIRECTORY SECONDS HOST...   calls the hosts in turn, and prints "ok" or the failure of each call. Reads the
                                           token and the CA from the directory again after that many seconds
tokens.py verify DIRECTORY HOST AUDIENCE   verifies the token with the published keys alone, and prints its issuer and subject
tokens.py forge RING TOKEN_FILE            prints the tokens with those claims that a copy of a key ring yields
"""

import hashlib
import hmac
import http.client
import itertools
import json
import pathlib
import re
import ssl
import sys
import time

import jwt
from cryptography.hazmat.primitives.asymmetric import ec


def get(context, host, path, token=None):
    """Uses a new connection, so that every call verifies the node's certificate."""
    connection = http.client.HTTPSConnection(host, 6443, context=context, timeout=60)
    try:
        connection.request("GET", path, headers={"Authorization": f"Bearer {token}"} if token else {})
        response = connection.getresponse()
        return response.status, response.read()
    finally:
        connection.close()


def poll(directory, seconds, *hosts):
    reload_at = 0
    for host in itertools.cycle(hosts):
        try:
            if time.monotonic() >= reload_at:
                token = pathlib.Path(directory, "token").read_text()
                context = ssl.create_default_context(cafile=f"{directory}/ca.crt")
                reload_at = time.monotonic() + float(seconds)
            status, _ = get(context, host, "/api", token)
            print("ok" if status == 200 else f"{host}: {status}", flush=True)
        except OSError as error:
            print(f"{host}: {error}", flush=True)
        time.sleep(0.05)


def verify(directory, host, audience):
    token = pathlib.Path(directory, "token").read_text()
    context = ssl.create_default_context(cafile=f"{directory}/ca.crt")
    provider = json.loads(get(context, host, "/.well-known/openid-configuration")[1])
    keys = jwt.PyJWKSet.from_json(get(context, host, provider["jwks_uri"].removeprefix(provider["issuer"]))[1])
    claims = jwt.decode(token, keys[jwt.get_unverified_header(token)["kid"]].key, audience=audience, issuer=provider["issuer"],
                        algorithms=provider["id_token_signing_alg_values_supported"], options={"require": ["exp", "iat", "nbf"]})
    print(claims["iss"], claims["sub"])


def forge(ring, token_file):
    """Follows proto/keys.md 9, with every MessagePack string of 32 bytes as the authority key."""
    claims = jwt.decode(pathlib.Path(token_file).read_text().strip(), options={"verify_signature": False})
    for secret in re.findall(rb"(?=\xc4\x20(.{32}))", pathlib.Path(ring).read_bytes(), re.S):
        seed = int.from_bytes(hmac.digest(secret, b"shoal token signing key 1", hashlib.sha256), "big")
        print(jwt.encode(claims, ec.derive_private_key(seed % 2**254 + 2**254, ec.SECP256R1()), "ES256"))


{"poll": poll, "verify": verify, "forge": forge}[sys.argv[1]](*sys.argv[2:])
