"""The cases of tests/release/gateway. Those of the core HTTP profile have the names that the Gateway API 1.6 gives them.

Usage: cases.py OWN_ADDRESS SHOAL_ADDRESS. Prints "passed NAME" or "failed NAME: REASON" for each.
"""

import collections

import rig
from rig import (APP, CONTROLLER, INFRA, apply, backend, delete, gateway, grant, listener, listeners_are, match, parent, ref,
                 responds, route, rule, secret, status_is, step, thing, to)

CASES = []
# The requests for which Traefik departs from the specification, by case.
TRAEFIK_DIFFERS = {
    "HTTPRouteNoBackendRefs": {"/omitted", "/empty"},  # Status 503.
    "HTTPRouteRedirectHostAndStatus": {"/301/x?y", "/302/x?y"},  # The location has no scheme.
    "redirects": {"a.example/port/x"},  # Likewise.
}
NOT_PROGRAMMED = "Programmed=False:Invalid"
BAD_CERTIFICATE = f"{NOT_PROGRAMMED} ResolvedRefs=False:InvalidCertificateRef"
NOT_PERMITTED = "ResolvedRefs=False:RefNotPermitted"


def case(function):
    CASES.append(function)
    return function


def serve(*rules, **fields):
    apply(gateway("main"), route("web", *rules, **fields))


def each_responds(table):
    for request, wanted in table.items():
        responds(request, wanted)


def only_shoal(wanted, address=rig.SHOAL_ADDRESS):
    for request, outcome in wanted.items():
        rig.expect(f"{request} at {address}", lambda: (seen := rig.send(address, request)).get("backend", seen["status"]), outcome)


# ---- GatewayClasses and Gateways


@case
def GatewayClassObservedGenerationBump():
    for description in ("old", "new"):
        apply(thing("GatewayClass", "second", None, spec={"controllerName": CONTROLLER, "description": description}))
        status_is("GatewayClass", "second")


@case
def GatewayObservedGenerationBump():
    for listeners in ([listener()], [listener(), listener("more", hostname="more.example")]):
        apply(gateway("main", *listeners))
        status_is("Gateway", "main")
        listeners_are("main", **{each["name"]: (0, 2, "") for each in listeners})


@case
def GatewayInvalidParametersRef():
    apply(gateway("main", infrastructure={"parametersRef": ref("none", "Unknown", "example.com")}))
    status_is("Gateway", "main", f"Accepted=False:InvalidParameters {NOT_PROGRAMMED}")


@case
def GatewayListenerUnsupportedProtocol():
    odd, rejected = listener("odd", protocol="ODD", port=1111), (0, 0, f"Accepted=False:UnsupportedProtocol {NOT_PROGRAMMED}")
    apply(gateway("none", odd), gateway("some", listener(), odd))
    status_is("Gateway", "none", f"Accepted=False:ListenersNotValid {NOT_PROGRAMMED}")
    status_is("Gateway", "some", "Accepted=True:ListenersNotValid")
    listeners_are("some", http=(0, 2, ""), odd=rejected)


@case
def GatewayInvalidRouteKind():
    apply(gateway("none", listener(kinds=["OddRoute"])), gateway("some", listener(kinds=["OddRoute", "HTTPRoute"])))
    listeners_are("none", http=(0, 0, "ResolvedRefs=False:InvalidRouteKinds"))
    listeners_are("some", http=(0, 1, "ResolvedRefs=False:InvalidRouteKinds"))


@case
def GatewayInvalidTLSConfiguration():
    refs = {"missing": ref("missing", "Secret"), "group": ref("tls", "Secret", "example.com"), "kind": ref("tls", "Odd"),
            "malformed": ref("malformed", "Secret")}
    apply(secret("malformed", valid=False), *(gateway(name, listener("tls", each)) for name, each in refs.items()))
    for name in refs:
        listeners_are(name, tls=(0, 2, BAD_CERTIFICATE))


@case
def GatewayModifyListeners():
    secure = listener("tls", ref("tls", "Secret"), hostname="secure.example")
    apply(gateway("main", secure), route("web", rule("v1")))
    listeners_are("main", tls=(1, 2, ""))
    apply(gateway("main", secure, listener()))
    listeners_are("main", tls=(1, 2, ""), http=(1, 2, ""))
    apply(gateway("main", listener()))
    listeners_are("main", http=(1, 2, ""))


def foreign_secret_is(wanted, *grants):
    apply(gateway("main", listener("tls", ref("tls", "Secret", namespace=APP))), *grants)
    listeners_are("main", tls=(0, 2, wanted))


@case
def GatewaySecretMissingReferenceGrant():
    foreign_secret_is(f"{NOT_PROGRAMMED} {NOT_PERMITTED}")


@case
def GatewaySecretInvalidReferenceGrant():
    foreign_secret_is(f"{NOT_PROGRAMMED} {NOT_PERMITTED}", grant("a", "Gateway", "Secret", namespace=INFRA), grant("b", "HTTPRoute", "Secret"),
                      grant("c", "Gateway", "Service"), grant("d", "Gateway", "Secret", source_namespace=APP),
                      grant("e", "Gateway", "Secret", only="other"))


@case
def GatewaySecretReferenceGrantAllInNamespace():
    foreign_secret_is("", grant("all", "Gateway", "Secret"))


@case
def GatewaySecretReferenceGrantSpecific():
    foreign_secret_is("", grant("one", "Gateway", "Secret", only="tls"))


@case
def GatewayWithAttachedRoutes():
    apply(gateway("main", listener(hostname="a.example", kinds=["HTTPRoute"]), listener("tls", ref("missing", "Secret"))),
          route("one", rule("v1")), route("two", rule("v2"), parents=[parent("main", sectionName="http")]),
          route("stray", rule("v1"), hostnames=["b.example"], parents=[parent("main", sectionName="http")]))
    listeners_are("main", http=(2, 1, ""), tls=(1, 2, BAD_CERTIFICATE))
    status_is("HTTPRoute", "stray", "Accepted=False:NoMatchingListenerHostname")


# ---- Attachment and references


@case
def HTTPRouteSimpleSameNamespace():
    serve(rule("v1"))
    status_is("HTTPRoute", "web")
    responds("/", "v1")
    rig.expect("the controllers in the status", lambda: {each["controllerName"] for each in rig.read("HTTPRoute", "web")["status"]["parents"]},
               {CONTROLLER, "traefik.io/gateway-controller"})


@case
def HTTPRouteObservedGenerationBump():
    for name in ("v1", "v2"):
        serve(rule(name))
        status_is("HTTPRoute", "web")
        responds("/", name)


@case
def HTTPRouteCrossNamespace():
    apply(gateway("main", listener(namespaces={"from": "Selector", "selector": {"matchLabels": {"team": "app"}}})),
          route("web", rule("shop"), namespace=APP))
    responds("/", "shop")


@case
def HTTPRouteInvalidCrossNamespaceParentRef():
    serve(rule("shop"), namespace=APP)
    status_is("HTTPRoute", "web", "Accepted=False:NotAllowedByListeners")
    listeners_are("main", http=(0, 2, ""))
    responds("/", 404)


@case
def HTTPRouteInvalidParentRefNotMatchingSectionName():
    serve(rule("v1"), parents=[parent("main", sectionName="other")])
    status_is("HTTPRoute", "web", "Accepted=False:NoMatchingParent")
    listeners_are("main", http=(0, 2, ""))


def backend_is_invalid(reference, reason, *grants):
    apply(gateway("main"), route("web", rule([reference])), *grants)
    status_is("HTTPRoute", "web", f"ResolvedRefs=False:{reason}")
    responds("/", 500)


@case
def HTTPRouteInvalidBackendRefUnknownKind():
    backend_is_invalid(to("v1", kind="Odd", group="example.com"), "InvalidKind")


@case
def HTTPRouteInvalidNonExistentBackendRef():
    backend_is_invalid(to("missing"), "BackendNotFound")


@case
def HTTPRouteInvalidCrossNamespaceBackendRef():
    backend_is_invalid(to("shop", namespace=APP), "RefNotPermitted")


@case
def HTTPRouteInvalidReferenceGrant():
    backend_is_invalid(to("shop", namespace=APP), "RefNotPermitted", grant("a", "HTTPRoute", "Service", namespace=INFRA),
                       grant("b", "Gateway", "Service"), grant("c", "HTTPRoute", "Secret"),
                       grant("d", "HTTPRoute", "Service", source_namespace=APP), grant("e", "HTTPRoute", "Service", only="other"))


@case
def HTTPRouteReferenceGrant():
    apply(grant("one", "HTTPRoute", "Service", only="shop"))
    serve(rule([to("shop", namespace=APP)]))
    responds("/", "shop")
    delete(("ReferenceGrant", "one"))
    responds("/", 500)


@case
def HTTPRoutePartiallyInvalidViaInvalidReferenceGrant():
    apply(grant("one", "HTTPRoute", "Service", only="shop"))
    serve(rule([to("blog", namespace=APP)], match("/blog")), rule([to("shop", namespace=APP)]))
    status_is("HTTPRoute", "web", NOT_PERMITTED)
    each_responds({"/": "shop", "/blog": 500})


@case
def HTTPRouteNoBackendRefs():
    serve({"matches": [match("/omitted")]}, rule([], match("/empty")), rule("v1"))
    status_is("HTTPRoute", "web")
    each_responds({"/": "v1", "/omitted": 500, "/empty": 500})


@case
def HTTPRouteServiceTypes():
    apply(*backend("headless", clusterIP="None"))
    serve(rule("headless", match("/headless")), rule("v1"))
    each_responds({"/headless": "headless", "/": "v1"})


@case
def HTTPRouteMultipleGateways():
    """Traefik has one address for all Gateways."""
    apply(gateway("public"), route("public", rule("v1", match("/public")), parents=[parent("public")]))
    apply(pool("10.77.0.201-10.77.0.202"))
    apply(gateway("main"), gateway("other"), route("both", rule("v1", match("/both")), parents=[parent("main"), parent("other")]),
          route("first", rule("v2")), route("second", rule("v3"), parents=[parent("other")]))
    only_shoal({"/both": "v1", "/": "v2", "/public": "v2"}, address_of("main"))
    only_shoal({"/both": "v1", "/": "v3", "/public": "v3"}, address_of("other"))
    only_shoal({"/both": 404, "/": 404, "/public": "v1"})


def pool(*addresses, **fields):
    return thing("AddressPool", "lan", None, "shoal.dev/v1", spec={"addresses": addresses, **fields})


def address_of(name):
    status_is("Gateway", name)
    return rig.read("Gateway", name)["status"]["addresses"][0]["value"]


def is_rejected(wanted, each):
    try:
        rig.shoal("apply", "-f", "-", objects=[each])
    except AssertionError as error:
        assert wanted in str(error), error
    else:
        raise AssertionError(f"{each} was accepted")


@case
def a_gateway_requests_and_keeps_its_address():
    shared, own = "10.77.0.200", "10.77.0.203"
    tls = listener("tls", ref("tls", "Secret"))
    apply(pool(own, ingress=shared, autoAssign=False))
    apply(gateway("main", listener(), tls, addresses=[{"value": own}]), route("private", rule("v1")),
          gateway("public", addresses=[{"value": shared}]), route("public", rule("v2", match("/public")), parents=[parent("public")]))
    only_shoal({"/": "v1", "https://a.example/": "v1"}, own)
    only_shoal({"/": 404, "/public": "v2"}, shared)
    is_rejected("is in use", gateway("other", addresses=[{"value": own}]))
    is_rejected("no AddressPool has a free address", gateway("other", addresses=[{"type": "IPAddress"}]))
    is_rejected("used by a Gateway", thing("Service", "db", INFRA, "v1", spec={"type": "LoadBalancer", "loadBalancerIP": own, "ports": [{"port": 5432}]}))
    apply(gateway("main"))
    assert address_of("main") == own
    delete(("HTTPRoute", "private"))
    only_shoal({"/public": 404}, own)
    apply(route("private", rule("v1")))
    only_shoal({"/": "v1"}, own)
    delete(("AddressPool", "lan"))
    status_is("Gateway", "main", "Programmed=False:AddressNotUsable")
    only_shoal({"/": 404})


# ---- Hosts


@case
def HTTPRouteHTTPSListener():
    certificate = ref("tls", "Secret")
    apply(gateway("main", listener("any", certificate), listener("named", certificate, hostname="b.example")),
          route("a", rule("v1"), hostnames=["a.example"]), route("b", rule("v2"), parents=[parent("main", sectionName="named")]))
    each_responds({"https://a.example/": "v1", "https://b.example/": "v2", "https://c.example/": 404, "a.example/": 404})


@case
def HTTPRouteListenerHostnameMatching():
    hosts = {"v1": "bar.example", "v2": "foo.bar.example", "v3": "*.bar.example"}
    apply(gateway("main", *(listener(name, hostname=host) for name, host in hosts.items())),
          *(route(name, rule(name), parents=[parent("main", sectionName=name)]) for name in hosts))
    each_responds({"bar.example/": "v1", "foo.bar.example/": "v2", "baz.bar.example/": "v3", "a.b.bar.example/": "v3", "foo.example/": 404})


@case
def HTTPRouteHostnameIntersection():
    apply(gateway("main", listener("exact", hostname="one.exact.example"), listener("wild", hostname="*.wild.example")),
          route("a", rule("v1", match("/a")), hostnames=["other.example", "one.exact.example"]),
          route("b", rule("v2", match("/b")), hostnames=["wild.example", "x.wild.example", "x.y.wild.example"]),
          route("c", rule("v3", match("/c")), hostnames=["*.exact.example"]),
          route("d", rule("v1", match("/d")), hostnames=["*.wild.example"]), route("e", rule("v1"), hostnames=["wild.example"]))
    status_is("HTTPRoute", "e", "Accepted=False:NoMatchingListenerHostname")
    each_responds({"one.exact.example/a": "v1", "one.exact.example:1234/a": "v1", "other.example/a": 404, "x.wild.example/a": 404,
                   "x.wild.example/b": "v2", "x.y.wild.example/b": "v2", "wild.example/b": 404, "z.wild.example/b": 404,
                   "one.exact.example/c": "v3", "two.exact.example/c": 404,
                   "x.wild.example/d": "v1", "p.q.wild.example/d": "v1", "wild.example/d": 404})


# ---- Matches


@case
def HTTPRouteExactPathMatching():
    serve(rule("v1", match("/one", exact=True)), rule("v2", match("/two", exact=True)))
    each_responds({"/one": "v1", "/two": "v2", "/": 404, "/one/more": 404, "/two/": 404, "/Two": 404})


@case
def HTTPRoutePathMatchOrder():
    serve(rule("v1", match("/a/")), rule("v2", match("/a/b")), rule("v3", match("/a", exact=True)), rule("v3", match("/a/b/c", exact=True)))
    each_responds({"/a": "v3", "/a/x": "v1", "/a/b": "v2", "/a/b/c": "v3", "/a/b/c/d": "v2", "/a/bc": "v1"})


@case
def HTTPRouteMatching():
    serve(rule("v1", match(), match(headers={"version": "one"})), rule("v2", match("/v2"), match(headers={"version": "two"})))
    each_responds({"/": "v1", "/v2": "v2", "/v2/": "v2", "/v2/x": "v2", "/v2x": "v1", "/x/v2": "v1"})
    responds("/", "v2", {"Version": "two"})
    responds("/v2", "v2", {"Version": "one"})


@case
def HTTPRouteMatchingAcrossRoutes():
    apply(gateway("main"), route("one", rule("v1"), hostnames=["a.example", "b.example"]),
          route("two", rule("v2", match("/v2"), match(headers={"version": "two"})), hostnames=["a.example"]))
    each_responds({"a.example/": "v1", "a.example/v2": "v2", "b.example/v2": "v1"})
    responds("a.example/", "v2", {"Version": "two"})
    responds("b.example/", "v1", {"Version": "two"})


@case
def HTTPRouteHeaderMatching():
    serve(rule("v1", match(headers={"version": "one"})), rule("v2", match(headers={"version": "two"})),
          rule("v3", match(headers={"version": "two", "color": "red"}), match(headers={"color": "blue"})))
    for wanted, headers in (("v1", {"Version": "one"}), ("v2", {"Version": "two"}), ("v3", {"Version": "two", "Color": "red"}),
                            ("v2", {"Version": "two", "Color": "blue"}), ("v3", {"Color": "blue"}), (404, {"Color": "red"}),
                            (404, {"Version": "One"})):
        responds("/", wanted, headers)


# ---- Filters and weights


def headers(**values):
    return [{"name": name.replace("_", "-"), "value": value} for name, value in values.items()]


@case
def HTTPRouteRequestHeaderModifier():
    serve(rule("v1", filters=[step("RequestHeaderModifier", set=headers(X_Set="new"), add=headers(X_Add="new"), remove=["X-Remove"])]))
    responds("/", {"x-set": "new", "x-add": "new"})
    responds("/", {"x-set": "new", "x-add": "old,new", "x-remove": None, "x-keep": "old"},
             dict.fromkeys(("x-set", "x-add", "x-remove", "x-keep"), "old"))


@case
def HTTPRouteRedirectHostAndStatus():
    serve(*(rule([], match(f"/{code}"), filters=[step("RequestRedirect", hostname="new.example", statusCode=code)]) for code in (301, 302)))
    each_responds({f"/{code}/x?y": {"status": code, "<location": f"http://new.example/{code}/x?y"} for code in (301, 302)})


@case
def HTTPRouteWeight():
    serve(rule([to("v1", weight=70), to("v2", weight=30), to("v3", weight=0)]))
    responds("/", "v2")
    for address in (rig.SHOAL_ADDRESS, "127.0.0.1"):
        counts = collections.Counter(rig.send(address, "/").get("backend") for _ in range(1000))
        assert set(counts) == {"v1", "v2"} and 620 < counts["v1"] < 780, f"the shares at {address}: {counts}"


# ---- Extended features


@case
def methods_and_query_parameters():
    serve(rule("v1", match(query={"animal": "whale"})), rule("v2", match(method="POST")), rule("v3", match("/long")))
    each_responds({"/?animal=whale": "v1", "/?animal=whales": 404, "POST /?animal=whale": "v2", "POST /long": "v3", "PUT /": 404})


def prefix(value):
    return {"type": "ReplacePrefixMatch", "replacePrefixMatch": value}


@case
def rewrites():
    serve(rule("v1", match("/strip"), filters=[step("URLRewrite", path=prefix("/"))]),
          rule("v1", match("/old"), filters=[step("URLRewrite", hostname="new.example", path=prefix("/new"))]),
          rule("v1", match("/full"), filters=[step("URLRewrite", path={"type": "ReplaceFullPath", "replaceFullPath": "/one"})]))
    each_responds({"/strip": {"path": "/"}, "/strip/a?b": {"path": "/a?b"}, "/old/a": {"path": "/new/a", "host": "new.example"},
                   "/full/a?b": {"path": "/one?b"}})


@case
def redirects():
    serve(rule([], match("/tls"), filters=[step("RequestRedirect", scheme="https", statusCode=301)]),
          rule([], match("/port"), filters=[step("RequestRedirect", port=8443, path=prefix("/new"), statusCode=302)]))
    each_responds({"a.example/tls": {"<location": "https://a.example/tls"}, "a.example/port/x": {"<location": "http://a.example:8443/new/x"}})


@case
def response_headers():
    serve(rule("v1", filters=[step("ResponseHeaderModifier", add=headers(X_Add="new"), remove=["X-Own"])]))
    responds("/", {"status": 200, "<x-add": "new", "<x-own": None})


@case
def mirrors_and_timeouts():
    serve(rule("v1", filters=[step("RequestMirror", backendRef=ref("v2", "Service", port=80))], timeouts={"request": "1500ms"}))
    rig.expect("the response", lambda: rig.send(rig.SHOAL_ADDRESS, "/slow")["status"], 504)
    rig.expect("the response", lambda: rig.send(rig.SHOAL_ADDRESS, "/copied").get("backend"), "v1")
    rig.expect("the copy", lambda: ("v2", "/copied") in rig.received, True)


# ---- Tenants. Traefik has no such rules.


@case
def a_shared_wildcard_leaves_out_narrower_listeners():
    apply(gateway("main", listener("all", hostname="*.a.example", namespaces={"from": "All"}), listener("own", hostname="admin.a.example")),
          route("guest", rule("shop"), namespace=APP))
    only_shoal({"x.a.example/": "shop", "admin.a.example/": 404})


@case
def no_spelling_evades_an_unsupported_filter():
    serve(rule("v1", match("/admin"), filters=[step("ExtensionRef", group="example.com", name="login")]), rule("v1"))
    only_shoal({"/": "v1", "/admin": 500, "/ADMIN": 400, "/admin;x": 400})


def main():
    namespaces = [thing("Namespace", name, None, "v1") for name in (INFRA, APP)]
    namespaces[1]["metadata"]["labels"] = {"team": "app"}
    apply(*namespaces, secret("tls"), secret("tls", APP), *backend("v1"), *backend("v2"), *backend("v3"), *backend("shop", APP), *backend("blog", APP),
          thing("GatewayClass", "shoal", None, spec={"controllerName": CONTROLLER}),
          thing("GatewayClass", "traefik", None, spec={"controllerName": "traefik.io/gateway-controller"}))
    rig.applied.clear()
    for function in CASES:
        name = function.__name__
        rig.differences.clear()
        try:
            function()
            unexpected = {request: theirs for request, theirs in rig.differences.items() if request not in TRAEFIK_DIFFERS.get(name, ())}
            assert not unexpected, f"Traefik differs: {unexpected}"
            print("passed", name, flush=True)
        except AssertionError as error:
            print(f"failed {name}: {error}".replace("\n", " "), flush=True)
        delete()
    print("figures", len(rig.compared), "requests were compared with Traefik")


main()
