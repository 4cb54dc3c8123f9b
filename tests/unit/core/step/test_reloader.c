/* Tests the restart of workloads whose ConfigMaps or Secrets change. */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/json_text.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_writer.h"
#include "model/object/reseal.h"
#include "model/validation/canonical.h"
#include "tests/unit/core/existing_object.h"
#include "tests/unit/core/step/cluster.h"

#define PEERS      3
#define DEPLOYMENT "deployments.apps/default/web"
#define SETTINGS   "configmaps/default/settings"
#define SECRET     "secrets/default/password"
#define CHANGED    "shoal.dev/configs-changed"

static struct cluster c;

static void put(size_t peer, const char *key, json_t *json)
{
    struct error error = ERROR_INIT;
    char *body = NULL;
    size_t size_bytes = 0;
    ck_assert_ptr_nonnull(json);
    ck_assert_msg(model_canonicalize(json, &body, &size_bytes, &error) == 0, "%s", error.message);
    cluster_write(&c, peer, CORE_APPLY, key, body, CORE_ACK_LOCAL, 0);
    cluster_run(&c, 10);
    mem_free(body);
    json_decref(json);
}

static void put_config(size_t peer, const char *key, const char *value)
{
    put(peer, key,
        json_pack("{s:s, s:s, s:{s:s}, s:{s:s}}", "apiVersion", "v1", "kind",
                  string_equal(key, SECRET) ? "Secret" : "ConfigMap", "metadata", "name",
                  strrchr(key, '/') + 1, "data", "value", value));
}

/* Replaces the whole Deployment, which drops the template's annotations. */
static void put_deployment(size_t peer, bool opts_in, int replicas)
{
    put(peer, DEPLOYMENT,
        json_pack("{s:s, s:s, s:{s:s, s:{s:s}}, s:{s:i, s:{s:{s:s}}, s:{s:{s:{s:s}}, "
                  "s:{s:[{s:s, s:s, s:[{s:{s:s}}]}], s:[{s:s, s:{s:s}}]}}}}",
                  "apiVersion", "apps/v1", "kind", "Deployment", "metadata", "name", "web",
                  "annotations", "shoal.dev/restart-on-change", opts_in ? "true" : "false", "spec",
                  "replicas", replicas, "selector", "matchLabels", "app", "web", "template",
                  "metadata", "labels", "app", "web", "spec", "containers", "name", "web", "image",
                  "web:1", "envFrom", "configMapRef", "name", "settings", "volumes", "name",
                  "password", "secret", "secretName", "password"));
}

static struct store_object get(size_t peer, const char *key)
{
    struct store_object object = existing_object(c.peers[peer].core, key);
    return object;
}

static uint64_t started_count(void)
{
    uint64_t count = 0;
    for (size_t i = 0; i < PEERS; i++)
        count += c.peers[i].pods_started;
    return count;
}

/* Returns the version that the template was last restarted for, or 0. */
static uint64_t restarted_for(size_t peer)
{
    const struct store_object object = get(peer, DEPLOYMENT);
    json_t *json = json_loadb((const char *)object.body.data, object.body.size_bytes, 0, NULL);
    const json_t *annotations = field_at(json, "spec.template.metadata.annotations");
    uint64_t hlc = strtoull(json_text(json_object_get(annotations, CHANGED)), NULL, 10);
    json_decref(json);
    return hlc;
}

static void setup(void)
{
    cluster_init(&c, PEERS, 1000);
    c.pods_run = true;
    for (size_t i = 0; i < PEERS; i++)
        cluster_start(&c, i);
    cluster_agree(&c, 10000);
    cluster_run(&c, 1000);
    put_config(0, SETTINGS, "AAAA");
    put_config(0, SECRET, "AAAA");
    put_deployment(0, true, 2);
    cluster_run(&c, 15000);
    ck_assert_uint_eq(started_count(), 2);
}

static void teardown(void)
{
    cluster_fini(&c);
}

START_TEST(a_secret_that_is_encrypted_again_has_not_changed)
{
    const struct store_object secret = get(1, SECRET);
    buf_auto_t body = BUF_INIT;
    json_auto_t *json = json_loadb((const char *)secret.body.data, secret.body.size_bytes, 0, NULL);
    model_reseal_mark(json, (struct model_reseal){secret.version.hlc, secret.version.node});
    model_json_write_sorted(json, &body);
    cluster_write(&c, 1, CORE_REPLACE, SECRET, buf_text(&body), CORE_ACK_LOCAL, 0);
    cluster_run(&c, 10000);
    ck_assert_uint_eq(get(0, SECRET).version.node, c.peers[1].node);
    ck_assert_uint_eq(restarted_for(0), 0);
    put_config(2, SECRET, "BBBB");
    cluster_run(&c, 500);
    ck_assert_uint_eq(restarted_for(0), get(0, SECRET).version.hlc);
}
END_TEST

START_TEST(the_node_that_accepts_a_change_restarts_the_pods_once)
{
    const char *key = _i < PEERS ? SETTINGS : SECRET;
    size_t peer = (size_t)_i % PEERS;
    put_config(peer, key, "BBBB");
    cluster_run(&c, 500);
    ck_assert_uint_eq(restarted_for(0), get(0, key).version.hlc);
    cluster_run(&c, 30000);
    ck_assert_uint_eq(get(0, DEPLOYMENT).version.node, c.peers[peer].node);
    ck_assert_uint_eq(get(0, DEPLOYMENT).generation, 2);
    ck_assert_uint_eq(started_count(), 4);
}
END_TEST

START_TEST(changes_made_together_cause_one_restart)
{
    put_config(1, SETTINGS, "BBBB");
    put_config(1, SECRET, "BBBB");
    cluster_run(&c, 30000);
    ck_assert_uint_eq(restarted_for(0), get(0, SECRET).version.hlc);
    ck_assert_uint_eq(get(0, DEPLOYMENT).generation, 2);
}
END_TEST

START_TEST(a_concurrent_write_does_not_cancel_or_delay_the_restart)
{
    put_config((size_t)_i, SETTINGS, "BBBB");
    put_deployment(((size_t)_i + 1) % PEERS, true, 3);
    cluster_run(&c, 500);
    ck_assert_uint_eq(restarted_for(0), get(0, SETTINGS).version.hlc);
}
END_TEST

START_TEST(an_unrelated_change_restarts_nothing)
{
    put_config(1, "configmaps/default/other", "BBBB");
    put_config(1, "configmaps/default/password", "BBBB");
    cluster_run(&c, 30000);
    ck_assert_uint_eq(restarted_for(0), 0);
}
END_TEST

/* Another node might overwrite a newer workload that only the author has seen. */
START_TEST(only_the_author_of_a_change_acts_on_it)
{
    put_config(2, SETTINGS, "BBBB");
    cluster_run(&c, 150);
    ck_assert_uint_eq(get(0, SETTINGS).version.node, c.peers[2].node);
    cluster_kill(&c, 2);
    put_deployment(0, true, 3);
    cluster_run(&c, 60000);
    ck_assert_uint_eq(restarted_for(0), 0);
    cluster_start(&c, 2);
    cluster_run(&c, 60000);
    ck_assert_uint_eq(restarted_for(0), get(0, SETTINGS).version.hlc);
}
END_TEST

/* An upgrade restarts every agent, and must not restart pods for a change in the past. */
START_TEST(opting_in_later_restarts_nothing_even_after_an_agent_restart)
{
    put_deployment(0, false, 2);
    put_config(0, SETTINGS, "BBBB");
    cluster_run(&c, 30000);
    put_deployment(0, true, 2);
    cluster_run(&c, 30000);
    cluster_kill(&c, 0);
    cluster_start(&c, 0);
    cluster_run(&c, 60000);
    ck_assert_uint_eq(restarted_for(0), 0);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("core/step/reloader");
    TCase *tcase = tcase_create("all");
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_set_timeout(tcase, 60);
    tcase_add_loop_test(tcase, the_node_that_accepts_a_change_restarts_the_pods_once, 0, 2 * PEERS);
    tcase_add_test(tcase, a_secret_that_is_encrypted_again_has_not_changed);
    tcase_add_test(tcase, changes_made_together_cause_one_restart);
    tcase_add_loop_test(tcase, a_concurrent_write_does_not_cancel_or_delay_the_restart, 0, PEERS);
    tcase_add_test(tcase, an_unrelated_change_restarts_nothing);
    tcase_add_test(tcase, only_the_author_of_a_change_acts_on_it);
    tcase_add_test(tcase, opting_in_later_restarts_nothing_even_after_an_agent_restart);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed_count = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed_count == 0 ? 0 : 1;
}
