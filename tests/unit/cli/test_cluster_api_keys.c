/* Tests `shoal access key`, and what protects the keys of an endpoint. */
#include "model/encoding/json_field.h"
#include "shoal/features.h"
#include "src/cli/project/networks/route_keys.h"
#include "tests/unit/cli/cluster.h"

#define NGINX "nginx.ingress.kubernetes.io/"
#define INGRESS(annotations)                                                                       \
    "{apiVersion: networking.k8s.io/v1, kind: Ingress, metadata: {name: llm, annotations: "        \
    "{shoal.dev/model: chat, " annotations "}}, spec: {defaultBackend: {service: {name: llm, "     \
    "port: {number: 80}}}}}"
#define WITH_KEYS NGINX "auth-type: bearer, " NGINX "auth-secret: team"

START_TEST(keys_are_added_and_revoked_through_any_node)
{
    EXPECT_MATCH(SHOAL(1, "access key team --add ann"), "sk-[0-9a-f]{48}");
    cluster_run(1000);
    shoal_exits(0, 2, "old-token\n", "access key team --add bob --stdin");
    cluster_run(1000);
    EXPECT_MATCH(SHOAL(1, "get secret team -o jsonpath={.data.bob}"), "^b2xkLXRva2Vu$");
    EXPECT_MATCH(shoal_exits(1, 1, NULL, "access key team --add bob"), "already has a key");
    EXPECT_MATCH(shoal_exits(1, 1, "a:b", "access key team --add cy --stdin"), "without spaces");
    SHOAL(1, "access key team --revoke ann");
    cluster_run(1000);
    ck_assert_str_eq(SHOAL(2, "access key team"), "bob\n");
    EXPECT_MATCH(shoal_exits(1, 2, NULL, "access key team --revoke ann"), "has no key named ann");
}
END_TEST

START_TEST(only_an_endpoint_with_named_keys_needs_this_release)
{
    EXPECT_MATCH(shoal_exits(0, 1, INGRESS(""), "apply -f -"), "requires no API key");
    ck_assert_uint_eq(core_required_schema(nodes[1].rig.core), 0);
    ck_assert_ptr_null(strstr(shoal_exits(0, 1, INGRESS(WITH_KEYS), "apply -f -"), "Warning"));
    EXPECT_MATCH(shoal_exits(1, 1, NULL, "admin rollback check --schema 13"), "named API keys");
}
END_TEST

static json_t *route(const char *name, const char *host, const char *secret)
{
    return json_pack("{s:s, s:{s:s, s:{s:s*, s:s*}}, s:{s:[{s:s}]}}", "kind", "Ingress", "metadata",
                     "name", name, "annotations", NGINX "auth-type",
                     secret != NULL ? "basic" : NULL, NGINX "auth-secret", secret, "spec", "rules",
                     "host", host);
}

START_TEST(a_rollback_keeps_the_current_token)
{
    json_auto_t *live = json_pack("[oo]", route("a", "llm", "new-a"), route("b", "llm", "new-b"));
    json_auto_t *earlier = json_pack("[ooo]", route("b", "llm", "old"), route("c", "llm", NULL),
                                     route("d", "web", "web"));
    json_auto_t *expected = json_pack("[ooo]", route("b", "llm", "new-b"),
                                      route("c", "llm", "new-a"), route("d", "web", "web"));
    ck_assert(route_keys_keep(earlier, live));
    ck_assert(json_equal(earlier, expected));
    ck_assert(!route_keys_keep(earlier, live));
}
END_TEST

int main(void)
{
    TCase *tcase = tcase_create("api_keys");
    tcase_add_test(tcase, keys_are_added_and_revoked_through_any_node);
    tcase_add_test(tcase, only_an_endpoint_with_named_keys_needs_this_release);
    tcase_add_test(tcase, a_rollback_keeps_the_current_token);
    return cluster_main("cli/cluster_api_keys", tcase);
}
