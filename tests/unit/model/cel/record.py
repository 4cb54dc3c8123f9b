"""Records what kube-apiserver makes of CEL expressions. Run it through tests/release/cel.

    record.py PROGRAMS DIRECTORY [--update]

Each line of results.jsonl is [expression, result, cost]. `self` has the schema and the value in self.json. The result
is true, false, or the message of the error. Only an expression that yields true or false has a cost.

A cost must not depend on the order of a map, which is random.

kube-apiserver does not report costs. So a second rule evaluates the expression together with padding whose cost the
object determines, and a search finds the most padding that stays within the limit of 1,000,000.
"""

import http.client
import json
import pathlib
import re
import ssl
import subprocess
import sys
import time

HERE = pathlib.Path(__file__).parent
TABLE = HERE / "results.jsonl"
SELF = json.loads((HERE / "self.json").read_text())
DEFINITIONS = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"
TOKEN = "reference-token"
BATCH = 40  # The estimated cost of all rules of one definition is limited.
BALLAST_BYTES, PADDING_MAX = 9985, 1995  # The ballast costs 999 * 999.
COMPILE_ERROR = r"(compilation failed|program instantiation failed|cel expression must).*|estimated rule cost exceeds"
PADDED = "[dyn(%s\n), dyn(self.ballast.contains(self.ballast)), dyn(self.padding.contains('y'))].size() == 3"


class Server:
    def __init__(self, programs, directory):
        subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
        key, tokens = f"{directory}/accounts.key", pathlib.Path(directory, "tokens.csv")
        subprocess.run(["openssl", "genrsa", "-out", key, "2048"], check=True, capture_output=True)
        tokens.write_text(f"{TOKEN},admin,,system:masters\n")
        quiet = {"stdout": subprocess.DEVNULL, "stderr": subprocess.DEVNULL}
        subprocess.Popen([f"{programs}/etcd", "--data-dir", f"{directory}/data", "--unsafe-no-fsync"], **quiet)
        subprocess.Popen([f"{programs}/kube-apiserver", "--etcd-servers=http://127.0.0.1:2379",
                          f"--cert-dir={directory}/certificates", "--advertise-address=192.0.2.1",
                          "--service-cluster-ip-range=10.96.0.0/16", f"--token-auth-file={tokens}",
                          "--service-account-issuer=https://kubernetes.default.svc",
                          f"--service-account-key-file={key}", f"--service-account-signing-key-file={key}"], **quiet)
        self.connection = http.client.HTTPSConnection("127.0.0.1", 6443, context=ssl._create_unverified_context())
        self.definitions_count = 0
        self.wait_for("/readyz")

    def request(self, method, path, body=None):
        headers = {"Authorization": f"Bearer {TOKEN}", "Content-Type": "application/json"}
        self.connection.request(method, path, body and json.dumps(body).encode(), headers)
        response = self.connection.getresponse()
        return response.status, response.read()

    def wait_for(self, path):
        for _ in range(3000):
            try:
                if self.request("GET", path)[0] == 200:
                    return
            except OSError:
                self.connection.close()
            time.sleep(0.1)
        sys.exit(f"kube-apiserver does not serve {path}")

    def create(self, path, body):
        """Returns the reasons why the object is invalid."""
        status, reply = self.request("POST", path, body)
        if status not in (201, 422):
            sys.exit(f"POST {path}: {status} {reply}")
        return json.loads(reply)["details"]["causes"] if status == 422 else []

    def define(self, schemas, query=""):
        """Defines a kind with a field for each schema. Returns its name and the reasons why it is invalid."""
        self.definitions_count += 1
        kind = f"K{self.definitions_count}"
        plural = kind.lower() + "s"
        version = {"name": "v1", "served": True, "storage": True,
                   "schema": {"openAPIV3Schema": {"type": "object", "properties": schemas}}}
        return kind, self.create(DEFINITIONS + query, {
            "metadata": {"name": f"{plural}.example.com"},
            "spec": {"group": "example.com", "scope": "Cluster", "names": {"kind": kind, "plural": plural},
                     "versions": [version]}})

    def validate(self, kind, field, value):
        """Returns the message of the field's rule, or None if the rule holds."""
        path = f"/apis/example.com/v1/{kind.lower()}s"
        body = {"apiVersion": "example.com/v1", "kind": kind, "metadata": {"name": "a"}, field: value}
        causes = self.create(path + "?dryRun=All", body)
        return causes[0]["message"] if causes else None


def schema_with(rule, **strings_bytes):
    strings = {name: {"type": "string", "maxLength": size} for name, size in strings_bytes.items()}
    return {"type": "object", "properties": SELF["schema"]["properties"] | strings,
            "x-kubernetes-validations": [{"rule": rule, "message": "RULE"}]}


def compile_errors(server, schemas):
    errors = {}
    for cause in server.define(schemas, "?dryRun=All")[1]:
        if "cost total" in cause["message"]:
            continue
        field = re.search(r"properties\[(\w+)\]", cause["field"])[1]
        message = re.search(COMPILE_ERROR, cause["message"], re.S)[0]
        errors[field] = re.sub(r"selfType\d+", "selfType", message)
    return errors


def result_of(message):
    if message is None:
        return True
    message = re.sub(r'^Invalid value: ("object": )?', "", message)
    if message == "RULE":
        return False
    quoted = re.match(r"'(.*)': (call arguments did not match|no further validation rules)", message, re.S)
    return quoted[1] if quoted else message.removesuffix(" evaluating rule: RULE")


def headroom(server, kind, field, guess):
    """Returns the highest cost of padding with which the field's rule holds. Tries `guess` first."""
    low, high, probes = 0, PADDING_MAX, [guess + 1, guess, PADDING_MAX - 64]
    while low + 1 < high:
        cost = probes.pop(0) if probes else (low + high) // 2
        if low < cost < high:
            value = SELF["value"] | {"ballast": "x" * BALLAST_BYTES, "padding": "x" * (10 * cost - 5)}
            low, high = (low, cost) if server.validate(kind, field, value) else (cost, high)
    return low


def record(server, rows):
    rows = {f"e{index}": row for index, row in enumerate(rows)}
    errors = compile_errors(server, {field: schema_with(row[0]) for field, row in rows.items()})
    valid = {field: row[0] for field, row in rows.items() if field not in errors}
    schemas = {field: schema_with(expression) for field, expression in valid.items()}
    for field, expression in (valid | {"base": "true"}).items():
        # The estimate takes a character for four bytes, which is why the ballast is an enumeration.
        schemas["padded" + field] = schema = schema_with(PADDED % expression, padding=10 * PADDING_MAX)
        schema["properties"]["ballast"] = {"type": "string", "enum": ["x" * BALLAST_BYTES]}
    kind, causes = server.define(schemas)
    if causes:
        sys.exit(f"unexpected errors: {causes}")
    server.wait_for(f"/apis/example.com/v1/{kind.lower()}s")
    base = headroom(server, kind, "paddedbase", 0)
    for field, row in rows.items():
        result = errors.get(field) or result_of(server.validate(kind, field, SELF["value"]))
        if isinstance(result, bool):
            # The call of dyn() costs 1, except around the constant that `base` measures.
            left = headroom(server, kind, "padded" + field, base - 1 - row[2] if row[2:] else 0)
            yield [row[0], result, max(base - left - 1, 0)]
        else:
            yield [row[0], result]


def main():
    server = Server(*sys.argv[1:3])
    old = [json.loads(line) for line in TABLE.read_text().splitlines()]
    new = [row for start in range(0, len(old), BATCH) for row in record(server, old[start:start + BATCH])]
    if "--update" in sys.argv:
        TABLE.write_text("".join(json.dumps(row, ensure_ascii=False) + "\n" for row in new))
        return
    changes = [f"recorded {before}, but got {after}" for before, after in zip(old, new) if before != after]
    print(*changes, f"{len(new) - len(changes)} of {len(new)} expressions are as recorded", sep="\n")
    sys.exit(1 if changes else 0)


main()
