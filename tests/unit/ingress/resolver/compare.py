"""Resolves names on a node and in its pods, with glibc and musl, for a table of name server behaviors.

    compare.py DIRECTORY [REGEX]    DIRECTORY has the probes, at the same path in the pods

With glibc, a pod must get what the host gets. With musl, it may instead get what glibc gets on the host, because the DNS
server applies the host's search list by the rules of glibc. See `is_excused` for the two exceptions.
"""

import concurrent.futures
import itertools
import pathlib
import re
import socket
import subprocess
import sys
import time

import servers
from servers import CLOSED, FAILING, GOOD, GOOD_IPV6, LAME, NO_EDNS, NO_TCP, NO_UDP, PUBLIC, REFUSING, SILENT, SLOW

DIRECTORY, SELECTED = sys.argv[1], re.compile("".join(sys.argv[2:]))
PODS = ["plain", "searching"]  # The second has a search domain of its own.
LIBRARIES = ["glibc", "musl"]


def config(*addresses, search="", options=""):
    return "".join(f"nameserver {each}\n" for each in addresses) + f"search {search}\n" * bool(search) + f"options {options}\n"


def shop(labels):
    return [f"{label}.shop.example" for label in labels.split()]


PLAIN, OFFICE = config(GOOD), config(GOOD, search="corp.example lab.example")
USUAL = shop("www none") + ["nas"]
BEHAVIORS = [
    ("both families, one family, no addresses", PLAIN, shop("www v4 v6 text")),
    ("missing names, with and without an SOA", PLAIN, shop("none nosoa") + ["none", "none.nosoa.example"]),
    ("a name that exists without its last label", PLAIN, ["www.shop.example.none", "www.shop.example.kube-system"]),
    ("absolute names, and names with many dots", PLAIN, ["www.shop.example.", "a.b.c.d.e.shop.example", "tld", "tld."]),
    ("mixed case", PLAIN, ["WwW.sHoP.eXample", "ALIAS.shop.example"]),
    ("aliases", PLAIN, shop("alias alias4 dangling")),
    ("a chain of aliases that fills a datagram", PLAIN, shop("chain")),
    ("answers that need TCP", PLAIN, shop("many20 many100 long")),
    ("a space in a name, and a reverse name", PLAIN, ["a b.shop.example", "1.2.0.192.in-addr.arpa"]),
    ("SERVFAIL and REFUSED for a name", PLAIN, shop("servfail refused")),
    ("SERVFAIL for the first query only", PLAIN, shop("flaky")),
    ("a lost query", PLAIN, shop("lossy")),
    ("a slow answer", PLAIN, shop("slow")),
    ("a response with the wrong ID", PLAIN, shop("forged")),
    ("errors for AAAA queries only", PLAIN, shop("sixfails sixmissing")),
    ("the first and the second search domain", OFFICE, ["nas", "printer", "none", "link", "tld"]),
    ("a name with a dot in a search domain", OFFICE, ["db.prod", "_sip._tcp"]),
    ("a name that also exists in a search domain", OFFICE, shop("www v4")),
    ("search domains with different families", OFFICE, ["four", "six"]),
    ("the name of a namespace in a search domain", OFFICE, ["default"]),
    ("SERVFAIL before the search", OFFICE, shop("servfail")),
    ("ndots", config(GOOD, search="corp.example", options="ndots:3"), shop("www v6 none") + ["db.prod"]),
    ("a search domain with a wildcard", config(GOOD, search="wild.example"), USUAL + shop("v4")),
    ("a search domain with empty answers", config(GOOD, search="mail.example corp.example"), USUAL),
    ("a search domain with SERVFAIL", config(GOOD, search="servfail.example corp.example"), USUAL + ["none"]),
    ("a search domain with REFUSED", config(GOOD, search="refused.example corp.example"), USUAL),
    ("a silent search domain", config(GOOD, search="silent.example corp.example", options="timeout:1 attempts:1"), USUAL),
    ("nine search domains", config(GOOD, search=" ".join(f"d{i}.example" for i in range(8)) + " lab.example"), USUAL),
    ("the first server is silent", config(SILENT, GOOD, search="corp.example"), USUAL),
    ("the first server's port is closed", config(CLOSED, GOOD, search="corp.example"), USUAL),
    ("the first server has SERVFAIL", config(FAILING, GOOD, search="corp.example"), USUAL),
    ("only the third server works", config(REFUSING, SILENT, GOOD, search="corp.example", options="timeout:1"), USUAL),
    ("only the fourth server works", config(FAILING, FAILING, FAILING, GOOD), shop("www")),
    ("the first server does not recurse", config(LAME, GOOD, search="corp.example"), USUAL),
    ("a slow server has names that the next lacks", config(SLOW, PUBLIC, search="corp.example"), ["nas.corp.example"]),
    ("all servers are silent", config(SILENT, options="timeout:1 attempts:1"), shop("www")),
    ("all ports are closed", config(CLOSED), shop("www")),
    ("an IPv6 server", config(GOOD_IPV6, search="corp.example"), USUAL),
    ("rotate", config(GOOD, GOOD_IPV6, options="rotate"), USUAL),
    ("a server without EDNS", config(NO_EDNS), shop("www many100")),
    ("a server without TCP, with edns0", config(NO_TCP, options="edns0"), shop("www many40")),
    ("a server without UDP, with use-vc", config(NO_UDP, options="use-vc"), shop("www")),
]
# The results in the cluster, where the host has nothing to compare with: the pod, the name and kind, and a pattern.
CLUSTER = [
    ("plain", "kubernetes A", r"10\.96\.0\.1 name=kubernetes.default.svc.cluster.local"),
    ("plain", "kube-dns.kube-system A", r"[\d.]+ name=kube-dns.kube-system.svc.cluster.local"),
    ("plain", "dns-version.cluster.local. TXT", "05312e312e30"),
    ("plain", "outside.default.svc.cluster.local. MX", "0001mail5.shop.example"),
    ("plain", "outside A", r"192\.0\.2\.5 name=front-6.*"),
    ("searching", "cache A", r"192\.0\.2\.24 name=cache.extra.example"),
    ("service-address", "www.shop.example A", r"192\.0\.2\.1 name=www.shop.example"),
    ("service-address", "long.shop.example TXT", r"(ff\w+ ?)+"),
    ("host-policy", "cache A", r"192\.0\.2\.24 name=cache.extra.example"),
    ("host-policy", "www.shop.example A", r"192\.0\.2\.1 name=www.shop.example"),
]


def run(*command):
    return subprocess.run(command, check=True, capture_output=True, text=True).stdout


def probe(pod, library, names):
    """Returns the result for each "NAME KIND". `pod` is None for the host."""
    output = run(*(["shoal", "exec", pod, "--"] if pod else []), f"{DIRECTORY}/probe-{library}", *names)
    # musl ignores a canonical name that is not a valid host name.
    lines = (re.sub(r"name=(_\S*|a b\S*)", "", line).partition(":") for line in output.splitlines())
    return {key: " ".join(sorted(result.lower().split())) for key, _, result in lines}


def configure(text, serial=itertools.count()):
    """The agent sends the file no later than the records of a new Service."""
    name = f"marker-{next(serial)}"
    pathlib.Path("/etc/resolv.conf").write_text(text)
    subprocess.run(["shoal", "apply", "-f", "-"], check=True, capture_output=True, text=True,
                   input=f"{{apiVersion: v1, kind: Service, metadata: {{name: {name}}}, spec: {{ports: [{{port: 80}}]}}}}")
    absolute, deadline = f"{name}.default.svc.cluster.local.", time.monotonic() + 60
    while "name=" not in probe(PODS[0], "musl", [absolute])[f"{absolute} A"]:
        assert time.monotonic() < deadline, f"{absolute} does not resolve"


def is_excused(pod, library, key, results):
    found, complete = (set(results[place][key].split()) for place in [(pod, library), (None, "glibc")])
    # This musl has no TCP. It keeps the addresses that fit in a datagram, where an alias also takes up space.
    if library == "musl" and re.match("many(40|100)", key):
        return len(found) > 20 and found < complete
    # In a pod with its own search domains, an address of the other family ends the search, as it does with musl.
    return (pod, key) == ("searching", "v4.shop.example AAAA") and results[pod, library][key] == results[None, "musl"][key]


def compare(names):
    """Returns the number of lookups in pods, how many of them are like those of glibc only, and the differences."""
    places = list(itertools.product([None, *PODS], LIBRARIES))
    with concurrent.futures.ThreadPoolExecutor(len(places)) as pool:
        results = dict(zip(places, pool.map(lambda place: probe(*place, names), places)))
    lookups = list(itertools.product(PODS, LIBRARIES, results[None, "glibc"]))
    unlike = [(pod, library, key) for pod, library, key in lookups
              if results[pod, library][key] != results[None, library][key] and not is_excused(pod, library, key, results)]
    differences = [f"{key}, {library}: the host has '{results[None, library][key][:200]}', pod {pod} has '{results[pod, library][key][:200]}'"
                   for pod, library, key in unlike if results[pod, library][key] != results[None, "glibc"][key]]
    return len(lookups), len(unlike) - len(differences), differences


def check_cluster():
    configure(PLAIN)
    results = [(library, key, pattern, probe(pod, library, key.split()[:1])[key])
               for (pod, key, pattern), library in itertools.product(CLUSTER, LIBRARIES)]
    return len(results), 0, [f"{key}, {library}: '{result}'" for library, key, pattern, result in results if not re.fullmatch(pattern, result)]


def check_flood():
    """The host, as a client of the DNS server, fills its share of the queue. A pod must still resolve a new name."""
    address = run("shoal", "exec", PODS[0], "--", "awk", "/^nameserver/ {print $2}", "/etc/resolv.conf").strip()
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as client:
        for number in range(3000):
            client.sendto(b"id\1\0\0\1" + bytes(6) + b"\4%04d\6silent\7example\0\0\1\0\1" % number, (address, 53))
            time.sleep(0.0005)
    result = probe(PODS[0], "musl", ["flood.wild.example"])["flood.wild.example A"]
    return 1, 0, [result] * ("name=" not in result)


def report(title, lookups, like_glibc, differences):
    print(f"{'FAILED' if differences else 'ok':6} {title}: {lookups} lookups" + f", {like_glibc} with musl as with glibc" * bool(like_glibc))
    print("".join(f"         {line}\n" for line in differences), end="", flush=True)
    return bool(differences)


def main():
    servers.start()
    failures, current = report("cluster names and DNS policies", *check_cluster()), PLAIN
    failures += report("a client that floods the queue", *check_flood())
    for title, text, names in BEHAVIORS:
        if SELECTED.search(title):
            if text != current:
                configure(current := text)
            failures += report(title, *compare(names))
    return bool(failures)


sys.exit(main())
