/* Tests how the core checks and serializes the writes that raise quota usage.
 * tests/unit/api/test_quotas.c tests what counts as usage. */
#include "shoal/quotas.h"

#include <stdio.h>

#include "base/bytes.h"
#include "base/status/cause.h"
#include "shoal/coordinator.h"
#include "tests/unit/core/step/cluster.h"

#define PEERS 3
#define QUOTA                                                                                      \
    "{\"apiVersion\":\"v1\",\"kind\":\"ResourceQuota\",\"metadata\":{\"name\":\"q\","              \
    "\"namespace\":"                                                                               \
    "\"default\"},\"spec\":{\"hard\":{\"configmaps\":\"1\"}}}"
#define CONFIG                                                                                     \
    "{\"apiVersion\":\"v1\",\"kind\":\"ConfigMap\",\"metadata\":{\"namespace\":\"default\"}}"

static struct cluster c;

static void setup(void)
{
    cluster_init(&c, PEERS, 1000);
    for (size_t i = 0; i < PEERS; i++)
        cluster_start(&c, i);
    cluster_agree(&c, 10000);
}

static void teardown(void)
{
    cluster_fini(&c);
}

/* Starts a write on peer 0 that another node coordinates. */
static void start_write(bool charges_quota)
{
    char key[64];
    do
        snprintf(key, sizeof(key), "configmaps/default/c%d", (int)++c.requests);
    while (core_coordinator(c.peers[0].core, key) == c.peers[0].node);
    cluster_step(&c, 0,
                 &(struct event){.kind = EVENT_REQUEST,
                                 .request = {.id = c.requests,
                                             .verb = CORE_CREATE,
                                             .key = key,
                                             .body = bytes_of_string(CONFIG),
                                             .commit = CORE_COMMIT_COORDINATED,
                                             .charges_quota = charges_quota}});
}

START_TEST(a_charge_is_open_until_its_write_is_stored)
{
    const struct core *core = c.peers[0].core;
    start_write(false);
    ck_assert(!core_quota_has_open_charge(core, "default"));
    start_write(true);
    ck_assert(core_quota_has_open_charge(core, "default"));
    ck_assert(!core_quota_has_open_charge(core, "other"));
    cluster_run(&c, 100);
    ck_assert(!core_quota_has_open_charge(core, "default"));
}
END_TEST

START_TEST(all_nodes_choose_the_same_coordinator)
{
    for (size_t i = 0; i < PEERS; i++)
        ck_assert_uint_eq(core_quota_coordinator(c.peers[i].core, "default"),
                          core_coordinator(c.peers[0].core, "namespaces//default"));
}
END_TEST

START_TEST(an_implicit_object_counts_once)
{
    struct core *core = c.peers[0].core;
    json_t *implicit = json_pack("[s]", "configmaps/default/root");
    const struct bytes body = bytes_of_string(CONFIG);
    struct buf rejection = BUF_INIT;
    ck_assert(!core_has_quota(core, "default"));
    cluster_write(&c, 0, CORE_APPLY, "resourcequotas/default/q", QUOTA, CORE_ACK_LOCAL, 0);
    ck_assert(core_has_quota(core, "default"));
    enum cause cause;
    ck_assert(core_quota_check(core, NULL, "configmaps/default/a", body, &rejection, &cause));
    ck_assert_int_eq(cause, CAUSE_NONE);
    ck_assert(
        !core_quota_check(core, implicit, "configmaps/default/root", body, &rejection, &cause));
    ck_assert_str_eq(buf_text(&rejection), "");
    ck_assert(core_quota_check(core, implicit, "configmaps/default/a", body, &rejection, &cause));
    ck_assert_str_eq(buf_text(&rejection),
                     "exceeded quota: q: requested: configmaps=1, used: 1, limited: 1");
    ck_assert_int_eq(cause, CAUSE_QUOTA_EXCEEDED);
    buf_fini(&rejection);
    json_decref(implicit);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("core/step/quotas");
    TCase *tcase = tcase_create("all");
    tcase_set_timeout(tcase, 60);
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_test(tcase, a_charge_is_open_until_its_write_is_stored);
    tcase_add_test(tcase, all_nodes_choose_the_same_coordinator);
    tcase_add_test(tcase, an_implicit_object_counts_once);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed_count = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed_count == 0 ? 0 : 1;
}
