/* Tests that all nodes skip a quarantined version, without treating it as absent or reverting to an
 * older version. */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/memory.h"
#include "base/text.h"
#include "model/validation/canonical.h"
#include "tests/unit/core/existing_object.h"
#include "tests/unit/core/step/cluster.h"

#define WEB       "deployments.apps/default/web"
#define NAMESPACE "namespaces//lab"
#define NODES     3

static struct cluster c;

static void put(const char *key, const char *body)
{
    cluster_write(&c, 0, CORE_APPLY, key, body, CORE_ACK_LOCAL, 0);
    cluster_run(&c, 3000);
}

static void erase(const char *key)
{
    cluster_write(&c, 1, CORE_DELETE, key, "", CORE_ACK_LOCAL, 0);
    cluster_run(&c, 15000);
}

static void put_document(const char *key, json_t *json)
{
    struct error error = ERROR_INIT;
    char *body = NULL;
    size_t size_bytes = 0;
    ck_assert_msg(model_canonicalize(json, &body, &size_bytes, &error) == 0, "%s", error.message);
    put(key, body);
    mem_free(body);
    json_decref(json);
}

static json_t *template_of(const char *image, const char *restart_policy)
{
    return json_pack("{s:{s:{s:s}}, s:{s:s, s:[{s:s, s:s}]}}", "metadata", "labels", "app", "web",
                     "spec", "restartPolicy", restart_policy, "containers", "name", "web", "image",
                     image);
}

static void put_web(const char *image, int replicas)
{
    put_document(WEB, json_pack("{s:s, s:s, s:{s:s}, s:{s:i, s:{s:{s:s}}, s:o}}", "apiVersion",
                                "apps/v1", "kind", "Deployment", "metadata", "name", "web", "spec",
                                "replicas", replicas, "selector", "matchLabels", "app", "web",
                                "template", template_of(image, "Always")));
}

static void setup(void)
{
    cluster_init(&c, NODES + 1, 1000);
    c.pods_run = true;
    c.peers[NODES].cordoned = true;
    for (size_t i = 0; i < NODES; i++)
        cluster_start(&c, i);
    cluster_agree(&c, 10000);
    cluster_run(&c, 1000);
}

static void teardown(void)
{
    cluster_fini(&c);
}

/* Starts an extra node, which runs no pods, as if it had crashed twice on this version. */
static void blame_version(const char *key, struct wire_version version)
{
    struct peer *peer = &c.peers[NODES];
    if (peer->core != NULL)
        cluster_kill(&c, NODES);
    peer->culprit = (struct trail_subject){.hlc = version.hlc, .node = version.node};
    TEXT_COPY(peer->culprit.key, key);
    cluster_start(&c, NODES);
    cluster_run(&c, 1000);
    cluster_agree(&c, 20000);
}

static void blame(const char *key)
{
    struct store_object object = existing_object(c.peers[0].core, key);
    blame_version(key, object.version);
}

static void expect_quarantined(const char *key, bool quarantined)
{
    struct store_object object;
    for (size_t i = 0; i < NODES; i++) {
        ck_assert(core_is_quarantined(c.peers[i].core, key) == quarantined);
        ck_assert((core_get(c.peers[i].core, key) == NULL) == quarantined);
        ck_assert(core_raw_object(c.peers[i].core, key, &object));
        ck_assert_uint_eq(core_trail(c.peers[i].core)->depth, 0);
        core_validate(c.peers[i].core);
    }
}

static void expect_pods(uint64_t started, uint64_t stopped)
{
    for (size_t i = 0; i < NODES; i++) {
        started -= c.peers[i].pods_started;
        stopped -= c.peers[i].pods_stopped;
    }
    ck_assert_int_eq((int64_t)started, 0);
    ck_assert_int_eq((int64_t)stopped, 0);
}

struct records {
    size_t count;
    char last_key[CORE_QUARANTINE_KEY_BYTES];
};

static bool note_record(void *context, const struct core_quarantine *quarantine, bool is_current)
{
    struct records *records = context;
    records->count++;
    memcpy(records->last_key, quarantine->record_key, sizeof(records->last_key));
    return true;
}

static struct records records(void)
{
    struct records found = {.count = 0};
    core_each_quarantine(c.peers[0].core, note_record, &found);
    return found;
}

static size_t count_objects(const char *prefix)
{
    size_t count = 0;
    CORE_OBJECTS_FOREACH (object, c.peers[0].core, prefix)
        ++count;
    return count;
}

static void given_quarantined_web(void)
{
    put_web("web:1", 3);
    blame(WEB);
    cluster_run(&c, 120000);
    expect_quarantined(WEB, true);
    expect_pods(3, 0);
    ck_assert_uint_eq(count_objects("replicasets.apps/"), 1);
}

START_TEST(an_edit_ends_the_quarantine)
{
    given_quarantined_web();
    put_web("web:1", 4);
    expect_quarantined(WEB, false);
    expect_pods(4, 0);
}
END_TEST

START_TEST(a_deletion_stops_its_pods)
{
    given_quarantined_web();
    erase(WEB);
    expect_pods(3, 3);
    ck_assert_uint_eq(count_objects("replicasets.apps/"), 0);
}
END_TEST

START_TEST(a_released_version_can_be_quarantined_again)
{
    given_quarantined_web();
    erase(records().last_key);
    expect_quarantined(WEB, false);
    blame(WEB);
    expect_quarantined(WEB, true);
    expect_pods(3, 0);
}
END_TEST

/* Garbage collection treats a missing namespace with an old tombstone as deleted. */
START_TEST(the_contents_of_a_quarantined_namespace_stay)
{
    put(NAMESPACE, "{\"metadata\":{\"name\":\"lab\"}}");
    erase(NAMESPACE);
    put(NAMESPACE, "{\"metadata\":{\"name\":\"lab\"}}");
    blame(NAMESPACE);
    put("configmaps/lab/data", "{\"metadata\":{\"name\":\"data\"}}");
    cluster_run(&c, 120000);
    ck_assert_uint_eq(count_objects("configmaps/lab/"), 1);
}
END_TEST

START_TEST(a_ban_cannot_be_quarantined)
{
    put(CORE_BAN_PREFIX "00000000000000ff", "{}");
    blame(CORE_BAN_PREFIX "00000000000000ff");
    ck_assert_uint_eq(records().count, 0);
    ck_assert(core_is_banned(c.peers[0].core, 0xff));
}
END_TEST

static void pass_a_day(void)
{
    for (size_t i = 0; i <= NODES; i++)
        c.peers[i].wall_ahead_ms += 25 * 3600000;
    cluster_kill(&c, NODES); /* A node checks for expired records at startup. */
    c.peers[NODES].culprit.key[0] = '\0';
    cluster_start(&c, NODES);
    cluster_run(&c, 10000);
}

START_TEST(a_record_expires_only_after_its_version)
{
    given_quarantined_web();
    pass_a_day();
    ck_assert_uint_eq(records().count, 1);
    erase(WEB);
    pass_a_day();
    ck_assert_uint_eq(records().count, 0);
}
END_TEST

START_TEST(repeated_crashes_block_a_namespace_until_a_release)
{
    for (uint64_t i = 1; i <= CORE_QUARANTINES_BLOCKING; i++) {
        ck_assert(!core_namespace_is_blocked(c.peers[0].core, "default"));
        blame_version("jobs.batch/default/gone", (struct wire_version){.hlc = i, .node = 1});
    }
    pass_a_day();
    ck_assert(core_namespace_is_blocked(c.peers[0].core, "default"));
    ck_assert(!core_namespace_is_blocked(c.peers[0].core, "def"));
    put_document("cronjobs.batch/default/often",
                 json_pack("{s:s, s:s, s:{s:s}, s:{s:s, s:{s:{s:o}}}}", "apiVersion", "batch/v1",
                           "kind", "CronJob", "metadata", "name", "often", "spec", "schedule",
                           "* * * * *", "jobTemplate", "spec", "template",
                           template_of("job:1", "Never")));
    cluster_run(&c, 70000);
    ck_assert_uint_eq(count_objects("jobs.batch/"), 0);
    erase(records().last_key);
    cluster_run(&c, 70000);
    ck_assert_uint_gt(count_objects("jobs.batch/"), 0);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("core/step/quarantine");
    TCase *tcase = tcase_create("cluster");
    tcase_set_timeout(tcase, 60);
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_test(tcase, an_edit_ends_the_quarantine);
    tcase_add_test(tcase, a_deletion_stops_its_pods);
    tcase_add_test(tcase, a_released_version_can_be_quarantined_again);
    tcase_add_test(tcase, the_contents_of_a_quarantined_namespace_stay);
    tcase_add_test(tcase, a_ban_cannot_be_quarantined);
    tcase_add_test(tcase, a_record_expires_only_after_its_version);
    tcase_add_test(tcase, repeated_crashes_block_a_namespace_until_a_release);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
