/* Tests `shoal access key`, and what protects the keys of an endpoint. */
#include "api/ingress.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "shoal/features.h"
#include "src/api/server/route.h"
#include "src/cli/project/networks/replaced_tokens.h"
#include "tests/unit/cli/cluster.h"

#define NGINX                "nginx.ingress.kubernetes.io/"
#define INGRESS(annotations) MODEL_INGRESS("llm", "chat", annotations)
#define MODEL_INGRESS(name, model, annotations)                                                    \
    "{apiVersion: networking.k8s.io/v1, kind: Ingress, metadata: {name: " name ", annotations: "   \
    "{shoal.dev/model: " model ", " annotations                                                    \
    "}}, spec: {defaultBackend: {service: {name: llm, "                                            \
    "port: {number: 80}}}}}"
#define WITH_KEYS NGINX "auth-type: bearer, " NGINX "auth-secret: team"

START_TEST(keys_are_added_and_revoked_through_any_node)
{
    EXPECT_MATCH(SHOAL(1, "access key team --add ann"), "sk-[0-9a-f]{48}");
    cluster_run(1000);
    shoal_exits(0, 2, "old-token\n", "access key team --add bob --stdin");
    cluster_run(1000);
    EXPECT_MATCH(SHOAL(1, "get secret team.bob -o jsonpath={.data.key}"), "^b2xkLXRva2Vu$");
    EXPECT_MATCH(shoal_exits(1, 1, NULL, "access key team --add bob"), "already has a key");
    EXPECT_MATCH(shoal_exits(1, 1, "a:b", "access key team --add cy --stdin"), "without spaces");
    EXPECT_MATCH(shoal_exits(1, 1, NULL, "access key team --add c.y"), "lowercase letters");
    SHOAL(1, "access key team.b --add cy");
    SHOAL(1, "access key team --revoke ann");
    cluster_run(1000);
    ck_assert_str_eq(SHOAL(2, "access key team"), "bob\n");
    EXPECT_MATCH(shoal_exits(1, 2, NULL, "access key team --revoke ann"), "has no key named ann");
}
END_TEST

/* Returns what the node gives its proxy for the group "team". */
static const char *users_on(int node)
{
    static char text[256];
    const struct model_ingress ingress = {
        .namespace_name = "default",
        .access = {.secret = "team", .secret_format = MODEL_AUTH_SECRET_KEYS}};
    buf_auto_t users = BUF_INIT;
    ck_assert_int_eq(ingress_users_read(&nodes[node].rig.api->host, &ingress, &users, &ERROR_INIT),
                     0);
    TEXT_COPY(text, buf_text(&users));
    return text;
}

#define KEY_SECRET(metadata, type)                                                                 \
    "{apiVersion: v1, kind: Secret, metadata: {" metadata "}, type: " type ", "                    \
    "stringData: {key: k}}"
#define EDITED_KEY                                                                                 \
    KEY_SECRET("name: team.ann, labels: {edited: later}", "ingress.shoal.dev/api-key")

/* The other side writes the revoked key's Secret later, and adds a key. */
START_TEST(a_partition_does_not_undo_a_revocation)
{
    shoal_exits(0, 1, "k", "access key team --add ann --stdin");
    cluster_run(1000);
    nodes[4].side = nodes[5].side = 1;
    cluster_run(20000);
    shoal_exits(1, 4, NULL, "access key team --revoke ann");
    SHOAL(1, "access key team --revoke ann");
    cluster_run(1000);
    APPLY(5, EDITED_KEY);
    APPLY(5, KEY_SECRET("name: team.bob", "ingress.shoal.dev/api-key"));
    nodes[4].side = nodes[5].side = 0;
    cluster_run(40000);
    for (int n = 1; n <= NODES; n++)
        ck_assert_str_eq(users_on(n), "Bearer:{PLAIN}k:bob\n");
}
END_TEST

START_TEST(only_the_live_keys_of_the_group_count)
{
    APPLY(1, KEY_SECRET("name: team.ann, finalizers: [example.com/keep]",
                        "ingress.shoal.dev/api-key"));
    APPLY(1, KEY_SECRET("name: team.b.cy", "ingress.shoal.dev/api-key"));
    APPLY(1, KEY_SECRET("name: team.database", "Opaque"));
    ck_assert_str_eq(users_on(1), "Bearer:{PLAIN}k:ann\n");
    SHOAL(1, "access key team --revoke ann");
    ck_assert_str_eq(users_on(1), "");
}
END_TEST

START_TEST(a_key_that_does_not_fit_is_rejected)
{
    char key[MODEL_API_KEY_CHARS_MAX + 1];
    for (int i = 0; i <= 119; i++) {
        TEXT_FORMAT(key, "%0255d", i);
        shoal_exits(i == 119, 1, key, "access key team --add %03d --stdin", i);
    }
    EXPECT_MATCH(users_on(1), "^Bearer:");
}
END_TEST

static const char *problems_after(const char *manifest)
{
    APPLY(1, manifest);
    cluster_run(1000);
    return SHOAL(1, "describe ingress new");
}

#define NEW(model, annotations) MODEL_INGRESS("new", model, annotations)

START_TEST(a_model_that_is_not_served_has_a_problem)
{
    APPLY(1, INGRESS(WITH_KEYS));
    cluster_run(1000);
    EXPECT_MATCH(problems_after(NEW("code", WITH_KEYS)), "team has none");
    ck_assert(!text_matches(problems_after(NEW("code", WITH_KEYS)), "not served"));
    ck_assert(!text_matches(problems_after(NEW("code", "")), "not served"));
    EXPECT_MATCH(problems_after(NEW("chat", WITH_KEYS)), "Ingress llm has the same host");
    EXPECT_MATCH(problems_after(NEW("code", NGINX "denylist-source-range: 10.0.0.1, " WITH_KEYS)),
                 "differ from those of the older Ingress llm");
    SHOAL(1, "access key team --add ann");
    EXPECT_MATCH(problems_after(NEW("code", WITH_KEYS "s")), "differ from those");
    ck_assert(!text_matches(SHOAL(1, "describe ingress llm"), "not served"));
    SHOAL(1, "annotate ingress llm shoal.dev/model-");
    EXPECT_MATCH(problems_after(NEW("code", WITH_KEYS)), "its access rules do not apply");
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

static json_t *route_to(const char *name, const char *host, const char *secret)
{
    return json_pack("{s:s, s:{s:s, s:{s:s*, s:s*}}, s:{s:[{s:s}]}}", "kind", "Ingress", "metadata",
                     "name", name, "annotations", NGINX "auth-type",
                     secret != NULL ? "basic" : NULL, NGINX "auth-secret", secret, "spec", "rules",
                     "host", host);
}

START_TEST(a_rollback_keeps_the_current_token)
{
    json_auto_t *live =
        json_pack("[[oo]]", route_to("a", "llm", "new-a"), route_to("b", "llm", "new-b"));
    json_auto_t *earlier = json_pack("[ooo]", route_to("b", "llm", "old"),
                                     route_to("c", "llm", NULL), route_to("d", "web", "web"));
    json_auto_t *expected = json_pack("[ooo]", route_to("b", "llm", "new-b"),
                                      route_to("c", "llm", "new-a"), route_to("d", "web", "web"));
    ck_assert(route_keys_keep(earlier, live));
    ck_assert(json_equal(earlier, expected));
    ck_assert(!route_keys_keep(earlier, live));
}
END_TEST

START_TEST(a_route_that_returns_gets_its_latest_token)
{
    json_auto_t *states = json_pack("[[][oo][o]]", route_to("a", "llm", "new"),
                                    route_to("b", "web", "b"), route_to("a", "llm", "old"));
    json_auto_t *earlier =
        json_pack("[oo]", route_to("a", "llm", "old"), route_to("b", "web", NULL));
    json_auto_t *expected =
        json_pack("[oo]", route_to("a", "llm", "new"), route_to("b", "web", NULL));
    ck_assert(route_keys_keep(earlier, states));
    ck_assert(json_equal(earlier, expected));
}
END_TEST

int main(void)
{
    TCase *tcase = tcase_create("api_keys");
    tcase_add_test(tcase, keys_are_added_and_revoked_through_any_node);
    tcase_add_test(tcase, only_an_endpoint_with_named_keys_needs_this_release);
    tcase_add_test(tcase, a_rollback_keeps_the_current_token);
    tcase_add_test(tcase, a_route_that_returns_gets_its_latest_token);
    tcase_add_test(tcase, a_partition_does_not_undo_a_revocation);
    tcase_add_test(tcase, only_the_live_keys_of_the_group_count);
    tcase_add_test(tcase, a_key_that_does_not_fit_is_rejected);
    tcase_add_test(tcase, a_model_that_is_not_served_has_a_problem);
    return cluster_main("cli/cluster_api_keys", tcase);
}
