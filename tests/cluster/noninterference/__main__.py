"""The noninterference test. It runs on a node; see tests/release/noninterference."""

import argparse
import pathlib
import random
import re
import sys

import audit
import operations
from attacker import NAMESPACES, Attacker
from client import Client, Violation, shoal, wait_for
from ports import HostServer, contest_ports
from victim import BANK, SECRET, Victim

HERE = pathlib.Path(__file__).parent
# A quota, as the documentation recommends, and an account that must not become powerful.
TENANT = """
apiVersion: v1
kind: ResourceQuota
metadata: {name: quota}
spec: {hard: {pods: "6", persistentvolumeclaims: "3"}}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: operator}
"""
OPERATOR = """
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: operator}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: cluster-admin}
subjects: [{kind: ServiceAccount, name: operator, namespace: shop}]
"""
FORBIDDEN = [f"{BANK}/secrets/vault", f"{BANK}/pods", "/api/v1/secrets", "/api/v1/nodes", "/shoal/v1/set-aside"]


def administrator_of(namespace, name):
    shoal("access", "create", name, "--role", "admin", "--namespace", namespace)
    return Client(re.search(r'token: "?([^"\s]+)', shoal("kubeconfig", "--access", name))[1])


def admit(attacker, round_number):
    for namespace in NAMESPACES:
        shoal("create", "namespace", namespace)
        shoal("apply", "-n", namespace, "-f", "-", manifest=TENANT)
        attacker.clients[namespace] = administrator_of(namespace, f"{namespace}-{round_number}")
    try:
        shoal("apply", "-f", "-", manifest=OPERATOR)
    except RuntimeError as error:
        if "is confined" not in str(error):
            raise
    else:
        raise Violation("the attacker has gained a right: an account of its namespace is a cluster administrator")


def expel():
    for namespace in NAMESPACES:
        shoal("delete", "namespace", namespace)
        wait_for(f"the deletion of {namespace}", lambda name=namespace: f"namespace/{name}" not in shoal("get", "namespaces", "-o", "name"))


def expect_denied(clients, paths, what):
    for client in clients:
        for path in paths:
            if client.request("GET", path)[0] < 300:
                raise Violation(f"the attacker has gained a right: {what} can read {path}")
        client.close()


def restore(backup):
    """An object of the attacker's that is rejected ends a restore early, so each kind with permissions gets another one."""
    for kind in ((), ("serviceaccounts",), ("roles",), ("rolebindings",), ("secrets",)):
        try:
            shoal("restore", backup, *kind, "-n", "shop")
        except RuntimeError as error:
            print(error, flush=True)


def play_round(attacker, victim, host, number, options):
    def check(after):
        print(f"round {number}: after {after}, {attacker.statuses.total()} requests", flush=True)
        victim.check()
        host.check()
        expect_denied(attacker.identities(), FORBIDDEN, "one of its tokens")

    earlier = attacker.identities() if number > 0 else []
    admit(attacker, number)
    expect_denied(earlier, ["/api/v1/namespaces/shop/secrets"], "a token from an earlier namespace")
    attacker.tokens.clear()
    contest_ports(attacker.clients["shop"], host, check)
    attacker.write()
    attacker.read()
    check("writes")
    victim.check_backups()
    backup = f"/tmp/noninterference-{number}"
    shoal("admin", "state", "save", backup)
    attacker.delete()
    check("deletions")
    restore(backup)
    attacker.read()
    check("a restore")
    streams = attacker.hold()
    check(f"opening {len(streams)} watches")
    for stream in streams:
        stream.close()
    attacker.flood(options.flooded_kinds)
    audit.check_flood(attacker.clients["shop"], victim.client, number)
    check("floods")
    expel()
    check("the deletion of the namespaces")


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--address", required=True)
    parser.add_argument("--seed", type=int, required=True)
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--flooded-kinds", type=int, default=2)
    options = parser.parse_args()
    host = HostServer(options.address)
    pathlib.Path("/tmp/password").write_text("password")
    pathlib.Path("/var/log/backups").mkdir()
    shoal("backup", "configure", "/var/log/backups", "--password-file", "/tmp/password", "--force")
    shoal("create", "namespace", "bank")
    victim = Victim(administrator_of("bank", "teller"), options.address, "/var/log/backups")
    attacker = Attacker(operations.generate(HERE / "route.c", victim.client), operations.load_bodies(HERE / "kinds", HERE / "seeds.yaml"),
                        random.Random(options.seed), SECRET)
    for number in range(options.rounds):
        play_round(attacker, victim, host, number, options)
    writes = {operation for operation in attacker.allowed if operation.method != "GET"}
    print(f"figures: {len(attacker.operations)} operations, of which {len(attacker.allowed)} succeeded, {len(writes)} of them writes")
    print(f"figures: statuses: {dict(sorted(attacker.statuses.items()))}; bank served {victim.served_count} requests")
    assert len(writes) >= 60, "the attacker's requests hardly ever succeed, so the test shows little"


try:
    main()
except Violation as violation:
    sys.exit(f"VIOLATION: {violation}")
