/* Tests that an agent which is too old for the stored objects gets neither them nor any work,
 * however it arrives, and that it is welcome while no object needs more than it has. */
#include <string.h>

#include "base/bytes.h"
#include "shoal/features.h"
#include "shoal/problems.h"
#include "tests/unit/core/step/cluster.h"

#define OLD    3 /* The peer that runs the older version. */
#define DRIVER "csidrivers.storage.k8s.io//a"
#define PLAIN  "configmaps/default/a"
#define PAGE   "ingresses.networking.k8s.io/default/a"
#define WITH_AUTH(url)                                                                             \
    "{\"metadata\":{\"annotations\":{\"nginx.ingress.kubernetes.io/auth-url\":\"" url "\"}"        \
    "}}"
#define WEB                                                                                        \
    "{\"apiVersion\":\"apps/v1\",\"kind\":\"DaemonSet\",\"metadata\":{\"name\":\"web\","           \
    "\"namespace\":\"default\"},\"spec\":{\"selector\":{\"matchLabels\":{\"a\":\"b\"}},"           \
    "\"template\":{\"metadata\":{%s\"labels\":{\"a\":\"b\"}},\"spec\":{\"containers\":"            \
    "[{\"image\":\"web\",\"name\":\"web\"}]}}}}"
#define WEB_KEY   "daemonsets.apps/default/web"
#define TEMPLATED "\"annotations\":{\"shoal.dev/hostname-template\":\"a\"},"

/* The tests pretend that the newest schema has introduced these. */
static const struct core_feature features[] = {
    {CORE_SCHEMA, "CSI drivers", .kind = &model_kind_csidriver},
    {CORE_SCHEMA, "auth-url", &model_kind_ingress, .text = "/auth-url\":"},
    {CORE_SCHEMA, "templates", .text = "/hostname-template\":"},
    {.schema = 0},
};

static struct cluster c;

static void setup(void)
{
    cluster_init(&c, OLD + 2, 1000);
    c.pods_run = true;
    c.features = features;
    c.peers[OLD].schema = CORE_SCHEMA - 1;
    for (size_t i = 0; i < OLD; i++)
        cluster_start(&c, i);
    cluster_agree(&c, 10000);
    cluster_run(&c, 30000); /* All three become voters. */
}

static void teardown(void)
{
    cluster_fini(&c);
}

static enum error_code put(size_t peer, enum core_verb verb, const char *key, const char *body)
{
    const uint64_t request = cluster_write(&c, peer, verb, key, body, CORE_ACK_LOCAL, 0);
    cluster_run(&c, 200);
    ck_assert_ptr_nonnull(cluster_response(&c, request));
    return cluster_response(&c, request)->code;
}

static void put_web(const char *annotations)
{
    buf_auto_t body = BUF_INIT;
    buf_printf(&body, WEB, annotations);
    ck_assert_int_eq(put(0, CORE_APPLY, WEB_KEY, buf_text(&body)), ERROR_NONE);
}

/* Stores a version as an older agent writes it, whatever it contains. */
static void put_as_old(const char *key, const char *body)
{
    buf_auto_t payload = BUF_INIT;
    wire_put_object(&payload, &(struct wire_object){.key = bytes_of_string(key),
                                                    .version = {.hlc = WALL_0 << 16, .node = 0x77},
                                                    .uid = {1},
                                                    .generation = 1,
                                                    .body = bytes_of_string(body)});
    cluster_step(&c, 0,
                 &(struct event){.kind = EVENT_DATAGRAM,
                                 .node = c.peers[1].node,
                                 .payload = bytes_of_buf(&payload)});
}

static void restart(size_t peer, uint16_t schema)
{
    if (c.peers[peer].core != NULL)
        cluster_kill(&c, peer);
    cluster_run(&c, 10);
    c.peers[peer].schema = schema;
    cluster_start(&c, peer);
}

static void isolate(size_t peer, bool cut)
{
    for (size_t i = 0; i < c.peers_count; i++)
        cluster_cut(&c, peer, i, cut);
}

static size_t count_reports(const char *text)
{
    size_t count = 0;
    for (size_t i = 0; i < OLD; i++)
        count += strstr(core_problem(c.peers[i].core, "OutdatedAgent").message, text) != NULL;
    return count;
}

static void expect_kept_out(void)
{
    cluster_run(&c, 20000);
    for (size_t i = 0; i < OLD; i++) {
        struct core_member member;
        ck_assert(!core_member(c.peers[i].core, c.peers[OLD].node, &member) ||
                  (member.status != CORE_MEMBER_ALIVE && member.status != CORE_MEMBER_LEFT));
        ck_assert(core_all_support(c.peers[i].core, CORE_SCHEMA));
        ck_assert_uint_eq(c.peers[i].pods_count, 1);
    }
    ck_assert_uint_gt(count_reports("node p3 is kept out until you upgrade it, because its version "
                                    "lacks CSI drivers, which " DRIVER " uses"),
                      0);
    ck_assert(!cluster_has(&c, OLD, DRIVER));
    ck_assert(core_is_banned(c.peers[OLD].core, c.peers[OLD].node));
    ck_assert_uint_eq(c.peers[OLD].pods_count, 0);
}

static void expect_admitted(void)
{
    cluster_agree(&c, 30000);
    cluster_run(&c, 15000);
    ck_assert_uint_eq(count_reports("kept out"), 0);
    ck_assert_uint_eq(c.peers[OLD].pods_count, 1);
}

START_TEST(an_older_agent_joins_while_no_feature_is_used)
{
    put_web("");
    cluster_start(&c, OLD);
    expect_admitted();
}
END_TEST

START_TEST(a_joiner_waits_for_its_upgrade_or_for_the_end_of_the_use)
{
    put_web("");
    ck_assert_int_eq(put(0, CORE_APPLY, DRIVER, "{}"), ERROR_NONE);
    cluster_start(&c, OLD);
    expect_kept_out();
    ck_assert(!cluster_has(&c, OLD, WEB_KEY));
    if (_i == 0)
        restart(OLD, CORE_SCHEMA);
    else
        ck_assert_int_eq(put(1, CORE_DELETE, DRIVER, ""), ERROR_NONE);
    expect_admitted();
}
END_TEST

START_TEST(two_older_agents_do_not_readmit_each_other)
{
    isolate(0, true);
    ck_assert_int_eq(put(0, CORE_APPLY, DRIVER, "{}"), ERROR_NONE);
    restart(OLD, CORE_SCHEMA - 1);
    restart(OLD + 1, CORE_SCHEMA - 1);
    cluster_run(&c, 15000);
    isolate(0, false);
    cluster_run(&c, 30000);
    for (size_t i = OLD; i <= OLD + 1; i++)
        ck_assert(core_is_banned(c.peers[i].core, c.peers[i].node));
    ck_assert_int_eq(put(1, CORE_DELETE, DRIVER, ""), ERROR_NONE);
    cluster_agree(&c, 30000);
    for (size_t i = OLD; i <= OLD + 1; i++)
        ck_assert(!core_is_banned(c.peers[i].core, c.peers[i].node));
}
END_TEST

START_TEST(the_report_ends_when_the_agent_is_gone)
{
    ck_assert_int_eq(put(0, CORE_APPLY, DRIVER, "{}"), ERROR_NONE);
    cluster_start(&c, OLD);
    cluster_run(&c, 1000);
    ck_assert_uint_gt(count_reports("kept out"), 0);
    cluster_kill(&c, OLD);
    cluster_run(&c, 61000);
    ck_assert_uint_eq(count_reports("kept out"), 0);
}
END_TEST

START_TEST(a_downgraded_member_counts_as_down)
{
    restart(OLD, CORE_SCHEMA);
    put_web("");
    expect_admitted();
    cluster_kill(&c, OLD);
    ck_assert_int_eq(put(0, CORE_APPLY, DRIVER, "{}"), ERROR_NONE);
    restart(OLD, CORE_SCHEMA - 1);
    expect_kept_out();
    restart(OLD, CORE_SCHEMA);
    expect_admitted();
}
END_TEST

START_TEST(an_agent_that_joins_through_a_stale_seed_is_stopped)
{
    put_web("");
    isolate(0, true);
    ck_assert_int_eq(put(0, CORE_APPLY, DRIVER, "{}"), ERROR_NONE);
    cluster_start(&c, OLD);
    cluster_run(&c, 15000);
    ck_assert_uint_eq(c.peers[OLD].pods_count, 1);
    isolate(0, false);
    expect_kept_out();
}
END_TEST

/* Peer 0 has missed a rollback, which the deletion of its object had made possible. */
START_TEST(a_node_without_a_majority_stops_nobody)
{
    isolate(0, true);
    ck_assert_int_eq(put(0, CORE_APPLY, DRIVER, "{}"), ERROR_NONE);
    cluster_run(&c, 10000);
    for (size_t i = 1; i < OLD; i++) {
        restart(i, CORE_SCHEMA - 1);
        cluster_run(&c, 3000);
    }
    isolate(0, false);
    cluster_run(&c, 20000);
    ck_assert_uint_eq(count_reports(DRIVER), 1);
    for (size_t i = 1; i < OLD; i++)
        ck_assert(!core_is_banned(c.peers[i].core, c.peers[i].node));
    ck_assert_int_eq(put(0, CORE_DELETE, DRIVER, ""), ERROR_NONE);
    cluster_agree(&c, 30000);
}
END_TEST

/* Its object then reaches a newer node, which until that moment has seen all voters alive. */
START_TEST(outdated_voters_make_no_majority)
{
    cluster_start(&c, OLD + 1);
    cluster_agree(&c, 10000);
    isolate(0, true);
    ck_assert_int_eq(put(0, CORE_APPLY, DRIVER, "{}"), ERROR_NONE);
    for (size_t i = 1; i < OLD; i++) {
        restart(i, CORE_SCHEMA - 1);
        cluster_run(&c, 10000);
    }
    isolate(0, false);
    cluster_run(&c, 30000);
    ck_assert(cluster_has(&c, OLD + 1, DRIVER));
    for (size_t i = 1; i < OLD; i++)
        ck_assert(!core_is_banned(c.peers[i].core, c.peers[i].node));
    ck_assert_int_eq(put(0, CORE_DELETE, DRIVER, ""), ERROR_NONE);
    cluster_agree(&c, 30000);
}
END_TEST

START_TEST(removing_the_setting_ends_the_use)
{
    ck_assert_int_eq(put(0, CORE_APPLY, PAGE, WITH_AUTH("a")), ERROR_NONE);
    ck_assert_uint_eq(core_required_schema(c.peers[2].core), CORE_SCHEMA);
    ck_assert_int_eq(put(1, CORE_APPLY, PAGE, "{}"), ERROR_NONE);
    ck_assert_uint_eq(core_required_schema(c.peers[2].core), 0);
}
END_TEST

START_TEST(a_setting_that_predates_its_feature_stays_writable)
{
    put_as_old(PAGE, WITH_AUTH("a"));
    cluster_start(&c, OLD);
    cluster_agree(&c, 10000);
    ck_assert_int_eq(put(0, CORE_APPLY, PAGE, WITH_AUTH("b")), ERROR_NONE);
    ck_assert_uint_eq(core_required_schema(c.peers[0].core), 0);
    restart(OLD, CORE_SCHEMA);
    cluster_agree(&c, 10000);
    ck_assert_int_eq(put(0, CORE_APPLY, PAGE, WITH_AUTH("c")), ERROR_NONE);
    ck_assert_uint_eq(core_required_schema(c.peers[0].core), CORE_SCHEMA);
}
END_TEST

START_TEST(a_controller_that_copies_such_a_setting_prevents_no_rollback)
{
    buf_auto_t body = BUF_INIT;
    size_t revisions_count = 0;
    buf_printf(&body, WEB, TEMPLATED);
    put_as_old(WEB_KEY, buf_text(&body));
    cluster_run(&c, 5000);
    CORE_OBJECTS_FOREACH (object, c.peers[0].core, "controllerrevisions.apps/")
        ++revisions_count;
    ck_assert_uint_eq(revisions_count, 1);
    ck_assert_uint_eq(core_required_schema(c.peers[0].core), 0);
    cluster_start(&c, OLD);
    expect_admitted();
}
END_TEST

START_TEST(an_older_agent_rejects_the_disk_of_a_newer_one)
{
    buf_auto_t record = BUF_INIT;
    struct error error = ERROR_INIT;
    const struct core_config config = {.self = {.node = 1,
                                                .generation = 1,
                                                .name = bytes_of_string("a"),
                                                .address = {.ip = {1}, .port = 1}}};
    const struct wire_object object = {.key = bytes_of_string(PLAIN),
                                       .version = {.hlc = WALL_0 << 16, .node = 1},
                                       .generation = 1,
                                       .schema = CORE_SCHEMA + 1};
    struct core *core = core_new(&config, cluster_now(&c, 0));
    wire_object_encode(&object, &record);
    ck_assert_int_eq(
        core_restore(core, EFFECT_TABLE_OBJECT, object.key, bytes_of_buf(&record), &error), -1);
    ck_assert_int_eq(error.code, ERROR_UNSUPPORTED);
    core_free(core);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("core/step/outdated");
    TCase *tcase = tcase_create("outdated");
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_set_timeout(tcase, 60);
    tcase_add_test(tcase, an_older_agent_joins_while_no_feature_is_used);
    tcase_add_loop_test(tcase, a_joiner_waits_for_its_upgrade_or_for_the_end_of_the_use, 0, 2);
    tcase_add_test(tcase, two_older_agents_do_not_readmit_each_other);
    tcase_add_test(tcase, the_report_ends_when_the_agent_is_gone);
    tcase_add_test(tcase, a_downgraded_member_counts_as_down);
    tcase_add_test(tcase, an_agent_that_joins_through_a_stale_seed_is_stopped);
    tcase_add_test(tcase, a_node_without_a_majority_stops_nobody);
    tcase_add_test(tcase, outdated_voters_make_no_majority);
    tcase_add_test(tcase, removing_the_setting_ends_the_use);
    tcase_add_test(tcase, a_setting_that_predates_its_feature_stays_writable);
    tcase_add_test(tcase, a_controller_that_copies_such_a_setting_prevents_no_rollback);
    tcase_add_test(tcase, an_older_agent_rejects_the_disk_of_a_newer_one);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed_count = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed_count == 0 ? 0 : 1;
}
