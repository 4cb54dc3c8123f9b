/* Tests AddressPools and the floating addresses of Services through the API of a single agent. */
#include <check.h>
#include <string.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/text.h"
#include "model/decode/address_pool.h"
#include "service/ingress.h"
#include "service/service.h"
#include "shoal/floating.h"
#include "src/api/floating/floating.h"
#include "tests/unit/api/client.h"

#define POOLS    "/apis/shoal.dev/v1/addresspools"
#define SERVICES "/api/v1/namespaces/default/services"
#define POOL(name, spec)                                                                           \
    "{\"apiVersion\":\"shoal.dev/v1\",\"kind\":\"AddressPool\",\"metadata\":{\"name\":\"" name     \
    "\"},\"spec\":{" spec "}}"
#define RANGE(text) "\"addresses\":[\"" text "\"]"
#define SERVICE(name, metadata, spec)                                                              \
    "{\"apiVersion\":\"v1\",\"kind\":\"Service\",\"metadata\":{" metadata "\"name\":\"" name       \
    "\"},\"spec\":{" spec "\"type\":\"LoadBalancer\",\"ports\":[{\"port\":5432}]}}"
#define REQUEST(ip)      "\"loadBalancerIP\":\"" ip "\","
#define ANNOTATION(text) "\"annotations\":{\"shoal.dev/floating-address\":\"" text "\"},"
#define LAN(last)        (0xc0000200u + (last))

static struct rig rig;
static struct response response;
static struct floating_report report;

static void publish(void)
{
    rig_event(&rig, &(struct event){.kind = EVENT_FLOATING, .floating = &report});
}

static void setup(void)
{
    rig_init(&rig);
    report = (struct floating_report){
        .links = {{.ip = LAN(2), .prefix_bits = 24, .router = LAN(1)}}, .links_count = 1};
    publish();
}

static void teardown(void)
{
    response_free(&response);
    rig_fini(&rig);
}

/* Sends a request, and expects `text` in the headers or the body of the response. */
static void expect(const char *method, const char *url, const char *body, int status,
                   const char *text)
{
    response_free(&response);
    ask(&rig, method, url, string_equal(method, "PATCH") ? "application/merge-patch+json" : NULL,
        body, &response);
    ck_assert_msg(response.status == status, "%s %s: %s", method, url, response.text);
    ck_assert_msg(strstr(response.text, text) != NULL || strstr(response.head, text) != NULL,
                  "no %s in\n%s%s", text, response.head, response.text);
}

static void expect_no_address(void)
{
    ck_assert_msg(strstr(response.text, "floating-address\":\"") == NULL, "%s", response.text);
}

START_TEST(invalid_pools_are_rejected)
{
    expect("POST", POOLS, POOL("a", ""), 422, "is required");
    expect("POST", POOLS, POOL("a", RANGE("192.0.2.9-192.0.2.8")), 422, "at most 256");
    expect("POST", POOLS, POOL("a", RANGE("192.0.2.9/29")), 422, "at most 256");
    expect("POST", POOLS, POOL("a", RANGE("10.0.0.0/8")), 422, "at most 256");
    expect("POST", POOLS, POOL("a", RANGE("169.254.169.254")), 422, "link-local");
    expect("POST", POOLS, POOL("a", "\"api\":\"fd00::1\""), 422, "IPv4");
    expect("POST", POOLS, POOL("a", RANGE("192.0.2.0/24")), 201, "");
    expect("POST", POOLS, POOL("b", RANGE("198.51.100.1")), 403, "the limit is 256");
}
END_TEST

START_TEST(only_free_and_permitted_addresses_can_be_requested)
{
    expect("POST", SERVICES, SERVICE("early", "", REQUEST("192.0.2.5")), 201, "Warning");
    expect_no_address();
    expect("POST", POOLS, POOL("a", RANGE("192.0.2.0/29") ",\"api\":\"192.0.2.3\""), 201, "");
    expect("POST", POOLS, POOL("b", RANGE("192.0.2.4") ",\"namespaces\":[\"shop\"]"), 201, "");
    expect("POST", SERVICES, SERVICE("a", "", REQUEST("192.0.2.0")), 422, "first or last");
    expect("POST", SERVICES, SERVICE("a", "", REQUEST("192.0.2.1")), 422, "a router");
    expect("POST", SERVICES, SERVICE("a", "", REQUEST("192.0.2.2")), 422, "a node");
    expect("POST", SERVICES, SERVICE("a", "", REQUEST("192.0.2.3")), 422, "not in an AddressPool");
    expect("POST", SERVICES, SERVICE("a", "", REQUEST("192.0.2.4")), 422, "not in an AddressPool");
    expect("POST", SERVICES, SERVICE("a", "", REQUEST("192.0.2.8")), 422, "not in an AddressPool");
    expect("POST", SERVICES, SERVICE("a", "", REQUEST("192.0.2.5")), 201, "\"ip\":\"192.0.2.5\"");
    /* Neither an older Service nor a forged annotation takes it. */
    expect("PUT", SERVICES "/early", SERVICE("early", "", REQUEST("192.0.2.5")), 200, "another");
    expect_no_address();
    expect("PUT", SERVICES "/early", SERVICE("early", ANNOTATION("192.0.2.5"), ""), 200, "another");
    expect("GET", SERVICES "/a", NULL, 200, "\"ip\":\"192.0.2.5\"");
}
END_TEST

/* No known document fails here and passes validation, so the test calls the function. */
START_TEST(a_draft_that_cannot_be_decoded_keeps_no_unchecked_address)
{
    expect("POST", POOLS, POOL("a", RANGE("192.0.2.4-192.0.2.5")), 201, "");
    json_t *stored = json_loads(SERVICE("a", ANNOTATION("192.0.2.4"), ""), 0, NULL);
    json_t *draft = json_loads(SERVICE("a", ANNOTATION("192.0.2.5"), "\"clusterIP\":7,"), 0, NULL);
    ck_assert(floating_assign(&(struct api_request){.api = rig.api}, "default", draft,
                              _i == 0 ? NULL : stored));
    ck_assert_str_eq(model_service_floating_annotation(draft), _i == 0 ? "" : "192.0.2.4");
    json_decref(draft);
    json_decref(stored);
}
END_TEST

START_TEST(an_allocated_address_is_stable)
{
    expect("POST", SERVICES, SERVICE("early", "", ""), 201, "");
    expect("POST", POOLS, POOL("a", RANGE("10.95.255.255-10.96.0.0")), 422, "Service range");
    expect("POST", POOLS, POOL("a", RANGE("192.0.2.1-192.0.2.3")), 201, "");
    expect("PUT", SERVICES "/early", SERVICE("early", "", ""), 200, "");
    expect_no_address();
    expect("POST", SERVICES, SERVICE("a", "", ""), 201, "\"ip\":\"192.0.2.3\"");
    expect("POST", SERVICES, SERVICE("b", "", ""), 201, "no AddressPool has a free address");
    expect("POST", POOLS, POOL("b", RANGE("192.0.2.9")), 201, "");
    expect("PUT", SERVICES "/a", SERVICE("a", "", ""), 200, "\"ip\":\"192.0.2.3\"");
    expect("PUT", SERVICES "/early", SERVICE("early", ANNOTATION("auto"), ""), 200,
           "\"ip\":\"192.0.2.9\"");
    expect("GET", POOLS "/b", NULL, 200, "Service default/early");
    expect("DELETE", POOLS "/b", NULL, 200, "");
    expect("GET", SERVICES "/early", NULL, 200, "AddressNotPermitted");
}
END_TEST

START_TEST(conditions_explain_an_address_without_a_holder)
{
    expect("POST", POOLS, POOL("a", RANGE("192.0.2.9")), 201, "");
    expect("POST", SERVICES, SERVICE("a", "", "\"externalTrafficPolicy\":\"Local\","), 201,
           "NoEndpoints");
    expect("PUT", SERVICES "/a", SERVICE("a", "", "\"externalTrafficPolicy\":\"Cluster\","), 200,
           "");
    expect("GET", POOLS "/a", NULL, 200, "\"Held\"");
    report.conflicts[report.conflicts_count++] =
        (struct wire_conflict){.ip = LAN(9), .mac = {2, 0, 0, 0, 0, 7}};
    publish();
    expect("GET", SERVICES "/a", NULL, 200, "MAC address 02:00:00:00:00:07");
    report.links_count = 0;
    publish();
    expect("GET", POOLS "/a", NULL, 200, "NoLink");
}
END_TEST

START_TEST(a_draining_node_is_unhealthy_but_holds_as_a_last_resort)
{
    expect("POST", POOLS, POOL("a", RANGE("192.0.2.9")), 201, "");
    expect("POST", SERVICES, SERVICE("a", "", ""), 201, "");
    expect("GET", "/readyz/traffic", NULL, 200, "ok");
    report.draining = true;
    publish();
    expect("GET", "/readyz/traffic", NULL, 503, "draining");
    expect("GET", POOLS "/a", NULL, 200, "\"node\":");
}
END_TEST

#define SOURCES(list)     "\"loadBalancerSourceRanges\":[" list "],"
#define OLD_SOURCES(text) "\"annotations\":{\"" MODEL_ANNOTATION_SOURCE_RANGES "\":\"" text "\"},"

/* Expects that Service "a" has `count` sources, or that it accepts all clients if that is -1. */
static void expect_sources(const char *body, int count)
{
    expect("PUT", SERVICES "/a", body, 200, "");
    ck_assert_ptr_null(strstr(response.head, "not enforced"));
    const struct model_service *spec = services_find(core_services(rig.core), "default", "a")->spec;
    ck_assert_int_eq(spec->restricts_sources ? (int)spec->sources_count : -1, count);
}

START_TEST(source_ranges_are_validated)
{
    expect("POST", SERVICES, SERVICE("a", "", SOURCES("\"10.0.0.1\"")), 422, "must be a CIDR");
    expect("POST", SERVICES, SERVICE("a", OLD_SOURCES("10.0.0.0/8,"), ""), 422, "must be a CIDR");
    expect("POST", SERVICES,
           "{\"metadata\":{\"name\":\"a\"},\"spec\":{" SOURCES(
               "\"10.0.0.0/8\"") "\"ports\":[{\"port\":1}]}}",
           422, "only when type is LoadBalancer");
    expect("POST", SERVICES, SERVICE("a", "", SOURCES("\"::/0\"")), 201, "blocks all clients");
    expect_sources(SERVICE("a", "", SOURCES("\"::/0\"")), 0);
    expect_sources(SERVICE("a", "", SOURCES("\" 10.0.0.0/8\",\"10.0.0.1/8 \",\"10.0.0.0/9\"")), 2);
    expect_sources(SERVICE("a", "", SOURCES("\"10.0.0.0/8\",\"0.0.0.0/0\"")), -1);
    expect_sources(SERVICE("a", OLD_SOURCES("0.0.0.0/0"), SOURCES("\"10.0.0.0/8\"")), 1);
    expect_sources(SERVICE("a", OLD_SOURCES(" "), ""), -1);
    expect_sources(SERVICE("a", OLD_SOURCES("10.0.0.0/8, 192.0.2.1/32"), ""), 2);
}
END_TEST

#define SHARING(name, annotations, port)                                                           \
    "{\"metadata\":{\"name\":\"" name "\",\"annotations\":{" annotations "}},\"spec\":{"           \
    "\"type\":\"LoadBalancer\",\"ports\":[{\"targetPort\":0,\"port\":" #port "}]}}"
#define KEY         "\"metallb.io/allow-shared-ip\":\"k\""
#define OLD_KEY     "\"metallb.universe.tf/allow-shared-ip\":\"k\""
#define METALLB(ip) "\"metallb.io/loadBalancerIPs\":\"" ip "\""
#define HAS(last)   "\"ip\":\"192.0.2." #last "\""

START_TEST(annotations_request_an_address)
{
    expect("POST", POOLS, POOL("a", RANGE("192.0.2.8/29")), 201, "");
    expect("POST", SERVICES, SHARING("a", METALLB("192.0.2.7"), 1), 422,
           "loadBalancerIPs]: 192.0.2.7 is not in");
    expect("POST", SERVICES, SHARING("a", METALLB("fd00::1"), 1), 422, "not an IPv4 address");
    expect("POST", SERVICES, SHARING("a", METALLB("fd00::1, 192.0.2.8"), 1), 201, HAS(8));
    ck_assert_ptr_nonnull(strstr(response.head, "ignored: every address but 192.0.2.8"));
    expect("PUT", SERVICES "/a",
           SHARING("a", "\"metallb.universe.tf/loadBalancerIPs\":\"192.0.2.9\"", 1), 200, HAS(9));
    expect("PUT", SERVICES "/a",
           SERVICE("a", "\"annotations\":{\"kube-vip.io/loadbalancerIPs\":\"192.0.2.10\"},",
                   REQUEST("192.0.2.10")),
           200, HAS(10));
    ck_assert_ptr_null(strstr(response.head, "Warning"));
}
END_TEST

START_TEST(services_of_one_namespace_share_an_address)
{
    static const char others[] = "/api/v1/namespaces/kube-public/services";
    expect("POST", POOLS, POOL("a", RANGE("192.0.2.8")), 201, "");
    expect("POST", SERVICES, SHARING("a", KEY "," METALLB("192.0.2.8"), 1), 201, HAS(8));
    expect("POST", POOLS, POOL("b", RANGE("192.0.2.9")), 201, "");
    expect("POST", SERVICES, SHARING("b", METALLB("192.0.2.8"), 2), 422, "allow-shared-ip");
    expect("POST", SERVICES, SHARING("b", KEY "," METALLB("192.0.2.8"), 1), 422, "same ports");
    expect("POST", others, SHARING("a", KEY "," METALLB("192.0.2.8"), 2), 422, "another namespace");
    expect("POST", others, SHARING("a", KEY ",\"shoal.dev/floating-address\":\"192.0.2.8\"", 2),
           201, HAS(9));
    expect("POST", others,
           SHARING("b", METALLB("192.0.2.8") ",\"shoal.dev/floating-address\":\"x\"", 2), 422, "");
    expect("POST", SERVICES, SHARING("b", OLD_KEY, 2), 201, HAS(8));
    expect("GET", POOLS "/a", NULL, 200, ", default/");
    /* An update of either Service neither evicts the other nor moves the Service unasked. */
    expect("PUT", SERVICES "/a", SHARING("a", KEY "," METALLB("192.0.2.8"), 2), 422, "same ports");
    expect("PUT", SERVICES "/a", SHARING("a", METALLB("192.0.2.8"), 1), 422, "allow-shared-ip");
    expect("POST", POOLS, POOL("c", RANGE("192.0.2.10")), 201, "");
    expect("PUT", SERVICES "/b", SHARING("b", "", 2), 422, "allow-shared-ip");
    expect("PUT", SERVICES "/b", SHARING("b", KEY, 3), 200, HAS(8));
    expect("PUT", SERVICES "/b", SHARING("b", "\"shoal.dev/floating-address\":\"auto\"", 2), 200,
           HAS(10));
}
END_TEST

START_TEST(a_pool_name_causes_a_warning)
{
    expect("POST", SERVICES, SHARING("a", "\"metallb.io/address-pool\":\"a\"", 1), 201,
           "address-pool is ignored");
}
END_TEST

/* ---- Ingresses */

#define NETWORKING "/apis/networking.k8s.io/v1"
#define INGRESS(class)                                                                             \
    "{\"metadata\":{\"name\":\"a\"},\"spec\":{\"ingressClassName\":\"" class "\",\"rules\":[{"     \
    "\"host\":\"a.io\",\"http\":{\"paths\":[{\"path\":\"/"                                         \
    "\",\"pathType\":\"Prefix\",\"backend\":{"                                                     \
    "\"service\":{\"name\":\"a\",\"port\":{\"number\":80}}}}]}}]}}"

START_TEST(the_deletion_of_a_class_moves_no_host)
{
    expect("POST", NETWORKING "/ingressclasses",
           "{\"metadata\":{\"name\":\"other\"},\"spec\":{\"controller\":\"example.com/a\"}}", 201,
           "");
    expect("POST", NETWORKING "/namespaces/default/ingresses", INGRESS("other"), 201, "");
    expect("POST", NETWORKING "/namespaces/kube-public/ingresses", INGRESS("shoal"), 201, "");
    expect("DELETE", NETWORKING "/ingressclasses/other", NULL, 403, "the Ingress default/a, but");
    expect("DELETE", NETWORKING "/ingressclasses", NULL, 403, "the Ingress default/a, but");
    expect("DELETE", NETWORKING "/namespaces/default/ingresses/a", NULL, 200, "");
    expect("DELETE", NETWORKING "/ingressclasses/other", NULL, 200, "");
}
END_TEST

/* ---- Gateways */

#define GATEWAY_API "/apis/gateway.networking.k8s.io/v1"
#define GATEWAYS    GATEWAY_API "/namespaces/default/gateways"
#define DEFINITION(plural, kind, scope)                                                            \
    "{\"metadata\":{\"name\":\"" plural ".gateway.networking.k8s.io\",\"annotations\":{"           \
    "\"api-approved.kubernetes.io\":\"unapproved\"}},\"spec\":{\"group\":"                         \
    "\"gateway.networking.k8s.io\",\"scope\":\"" scope "\",\"names\":{\"plural\":\"" plural        \
    "\",\"kind\":\"" kind "\"},\"versions\":[{\"name\":\"v1\",\"served\":true,\"storage\":true,"   \
    "\"schema\":{\"openAPIV3Schema\":{\"type\":\"object\","                                        \
    "\"x-kubernetes-preserve-unknown-fields\":true}}}]}}"
#define OBJECT(kind, name, metadata, spec)                                                         \
    "{\"apiVersion\":\"gateway.networking.k8s.io/v1\",\"kind\":\"" kind                            \
    "\",\"metadata\":{" metadata "\"name\":\"" name "\"},\"spec\":{" spec "}}"
#define GATEWAY(name, metadata) OBJECT("Gateway", name, metadata, "\"gatewayClassName\":\"c\"")
#define STORES(last)            "floating-address\":\"192.0.2." #last "\""

static void install_gateways(void)
{
    static const char url[] = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";
    expect("POST", url, DEFINITION("gateways", "Gateway", "Namespaced"), 201, "");
    expect("POST", url, DEFINITION("gatewayclasses", "GatewayClass", "Cluster"), 201, "");
    expect("POST", GATEWAY_API "/gatewayclasses",
           OBJECT("GatewayClass", "c", "", "\"controllerName\":\"shoal.dev/gateway\""), 201, "");
}

START_TEST(a_gateway_records_who_had_the_catch_all)
{
    static const char ingresses[] = "/apis/networking.k8s.io/v1/namespaces/kube-public/ingresses";
    static const char owner[] = "catch-all-owner\":\"kube-public\"";
    install_gateways();
    expect(
        "POST", ingresses,
        "{\"metadata\":{\"name\":\"i\"},\"spec\":{\"rules\":[{\"http\":{\"paths\":[{\"path\":\"/\","
        "\"pathType\":\"Prefix\",\"backend\":{\"service\":{\"name\":\"s\",\"port\":{\"number\":80}}"
        "}}]}}]}}",
        201, "");
    expect("POST", GATEWAYS,
           OBJECT("Gateway", "a", "",
                  "\"gatewayClassName\":\"c\",\"listeners\":[{\"port\":80,\"protocol\":\"HTTP\"}]"),
           201, owner);
    expect("PATCH", GATEWAYS "/a", "{\"metadata\":{\"annotations\":null}}", 200, owner);
    expect("POST", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions",
           DEFINITION("httproutes", "HTTPRoute", "Namespaced"), 201, "");
    expect("POST", GATEWAY_API "/namespaces/default/httproutes",
           OBJECT("HTTPRoute", "r", "", "\"parentRefs\":[{\"kind\":null,\"name\":\"b\"}]"), 201,
           owner);
    expect("POST", GATEWAYS, OBJECT("Gateway", "b", "\"annotations\":7,", "\"listeners\":[{}]"),
           400, "annotations");
}
END_TEST

START_TEST(an_annotation_takes_no_address_that_is_in_use)
{
    install_gateways();
    expect("POST", POOLS, POOL("a", RANGE("192.0.2.8-192.0.2.9")), 201, "");
    expect("POST", GATEWAYS, GATEWAY("old", ANNOTATION("none")), 201, "");
    expect_no_address();
    expect("POST", SERVICES, SERVICE("old", ANNOTATION("none"), REQUEST("192.0.2.9")), 201, "");
    expect_no_address();
    expect("POST", SERVICES, SERVICE("a", ANNOTATION("192.0.2.8"), ""), 201, STORES(8));
    expect("POST", GATEWAYS, GATEWAY("a", ANNOTATION("192.0.2.8")), 201, STORES(9));
    expect("PUT", SERVICES "/old", SERVICE("old", ANNOTATION("192.0.2.9"), ""), 200, "a Gateway");
    expect_no_address();
    expect("PATCH", GATEWAYS "/old", GATEWAY("old", ANNOTATION("192.0.2.9")), 422,
           "no AddressPool");
}
END_TEST

/* Its old object would take the address back if the pool admitted it again. */
START_TEST(an_address_is_not_given_away_while_an_object_stores_it)
{
    static const char others[] = "/api/v1/namespaces/kube-public/services";
    install_gateways();
    expect("POST", POOLS, POOL("a", RANGE("192.0.2.8-192.0.2.9")), 201, "");
    expect("POST", SERVICES, SERVICE("a", "", REQUEST("192.0.2.8")), 201, "");
    expect("POST", GATEWAYS, GATEWAY("a", ""), 201, STORES(9));
    expect("POST", POOLS,
           POOL("b", RANGE("192.0.2.8-192.0.2.9") ",\"namespaces\":[\"kube-public\"]"), 201, "");
    expect("POST", others, SERVICE("a", "", REQUEST("192.0.2.8")), 422, "still stored");
    expect("POST", others, SERVICE("a", "", ""), 201, "no AddressPool has a free address");
    expect("POST", GATEWAY_API "/namespaces/kube-public/gateways",
           GATEWAY("a", ANNOTATION("192.0.2.9")), 422, "no AddressPool");
    expect("DELETE", GATEWAYS "/a", NULL, 200, "");
    expect("POST", others, SERVICE("b", "", ""), 201, HAS(9));
}
END_TEST

START_TEST(the_quota_counts_the_addresses_of_gateways)
{
    static const char quotas[] = "/api/v1/namespaces/default/resourcequotas";
    install_gateways();
    expect("POST", POOLS, POOL("a", RANGE("192.0.2.8/29")), 201, "");
    expect("POST", quotas,
           "{\"metadata\":{\"name\":\"q\"},\"spec\":{\"hard\":{\"services.loadbalancers\":2}}}",
           201, "");
    expect("POST", SERVICES, SERVICE("a", "", ""), 201, "");
    expect("POST", GATEWAYS, GATEWAY("a", ""), 201, "floating-address");
    expect("POST", GATEWAYS, GATEWAY("b", ""), 403, "services.loadbalancers=1, used: 2");
    expect("POST", SERVICES, SERVICE("b", "", ""), 403, "exceeded quota");
    expect("POST", GATEWAYS, GATEWAY("b", ANNOTATION("none")), 201, "");
    expect("PATCH", GATEWAYS "/b", GATEWAY("b", ANNOTATION("auto")), 403, "exceeded quota");
    expect("GET", quotas, NULL, 200, "\"used\":{\"services.loadbalancers\":\"2\"}");
}
END_TEST

#define INGRESSES_OF(namespace) "/apis/networking.k8s.io/v1/namespaces/" namespace "/ingresses"
#define CLASSES                 "/apis/networking.k8s.io/v1/ingressclasses"
#define FORGED                  "{\"hosts\":{\"a.io\":1}}"
#define HOST_INGRESS(name, class)                                                                  \
    "{\"metadata\":{\"name\":\"" name "\"},\"shoal\":" FORGED                                      \
    ",\"spec\":{\"ingressClassName\":\"" class "\","                                               \
    "\"rules\":[{\"host\":\"a.io\",\"http\":{"                                                     \
    "\"paths\":[{\"path\":\"/"                                                                     \
    "\",\"pathType\":\"Prefix\","                                                                  \
    "\"backend\":{\"service\":{\"name\":\"s\","                                                    \
    "\"port\":{\"number\":80}}}}]}}]}}"

START_TEST(a_host_outlasts_the_oldest_object_of_its_owner)
{
    static const struct {
        const char *method, *url, *body;
        int status;
    } steps[] = {
        {"POST", INGRESSES_OF("default"), HOST_INGRESS("first", "shoal"), 201},
        {"POST", CLASSES, "{\"metadata\":{\"name\":\"x\"},\"spec\":{\"controller\":\"a.io/x\"}}",
         201},
        {"POST", INGRESSES_OF("kube-public"), HOST_INGRESS("loser", "x"), 201},
        {"DELETE", CLASSES "/x", NULL, 200},
        {"PATCH", INGRESSES_OF("kube-public") "/loser", "{\"shoal\":" FORGED "}", 200},
        {"POST", INGRESSES_OF("default"), HOST_INGRESS("second", "shoal"), 201},
        {"DELETE", INGRESSES_OF("default") "/first", NULL, 200},
        {"POST", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions",
         DEFINITION("httproutes", "HTTPRoute", "Namespaced"), 201},
        {"POST", GATEWAY_API "/namespaces/default/httproutes",
         OBJECT("HTTPRoute", "r", "", "\"hostnames\":[\"a.io\"]"), 201},
        {"DELETE", INGRESSES_OF("default") "/second", NULL, 200},
    };
    install_gateways();
    for (size_t i = 0; i < ARRAY_LENGTH(steps); i++) {
        rig_turn(&rig, 10);
        expect(steps[i].method, steps[i].url, steps[i].body, steps[i].status, "");
        ck_assert_pstr_eq(services_host_owner(core_services(rig.core), "a.io"), "default");
    }
    expect("DELETE", GATEWAY_API "/namespaces/default/httproutes/r", NULL, 200, "");
    ck_assert_pstr_eq(services_host_owner(core_services(rig.core), "a.io"), "kube-public");
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("api/floating");
    TCase *tcase = tcase_create("floating");
    tcase_set_timeout(tcase, 60);
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_test(tcase, invalid_pools_are_rejected);
    tcase_add_test(tcase, only_free_and_permitted_addresses_can_be_requested);
    tcase_add_loop_test(tcase, a_draft_that_cannot_be_decoded_keeps_no_unchecked_address, 0, 2);
    tcase_add_test(tcase, an_allocated_address_is_stable);
    tcase_add_test(tcase, conditions_explain_an_address_without_a_holder);
    tcase_add_test(tcase, a_draining_node_is_unhealthy_but_holds_as_a_last_resort);
    tcase_add_test(tcase, source_ranges_are_validated);
    tcase_add_test(tcase, annotations_request_an_address);
    tcase_add_test(tcase, services_of_one_namespace_share_an_address);
    tcase_add_test(tcase, the_deletion_of_a_class_moves_no_host);
    tcase_add_test(tcase, a_pool_name_causes_a_warning);
    tcase_add_test(tcase, a_gateway_records_who_had_the_catch_all);
    tcase_add_test(tcase, an_annotation_takes_no_address_that_is_in_use);
    tcase_add_test(tcase, an_address_is_not_given_away_while_an_object_stores_it);
    tcase_add_test(tcase, the_quota_counts_the_addresses_of_gateways);
    tcase_add_test(tcase, a_host_outlasts_the_oldest_object_of_its_owner);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
