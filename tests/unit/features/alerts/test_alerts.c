/* Tests the timing, limits and formats of alerts on one core. The simulator tests failures of nodes
 * (invariant 100). */
#include "src/features/alerts/core/alerts.h"

#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/text.h"
#include "tests/unit/core/step/cluster.h"

#define RECEIVER     ALERTS_RECEIVER_PREFIX "hook"
#define WEB          "namespace/shop/web"
#define FIRING       "\"status\":\"firing\""
#define RESOLVED     "\"status\":\"resolved\""
#define PROBLEMS_MAX 400

static struct cluster c;
static struct effects disk; /* The objects that were written. */
static uint64_t ticket;     /* Of the request in progress, or 0. */
static size_t scans_count;
static struct alerts_problem problems[PROBLEMS_MAX];
static char keys[PROBLEMS_MAX][64], namespaces[PROBLEMS_MAX][16];
static size_t problems_count, attempts_count;
static struct buf received; /* One line for each request that succeeded. */
static bool receiver_fails;

static void submit(struct core_request request)
{
    request.id = 1;
    c.responses[1] = (struct response){.request = 0};
    cluster_step(&c, 0, &(struct event){.kind = EVENT_REQUEST, .request = request});
    cluster_run(&c, 10);
    ck_assert_msg(c.responses[1].code == ERROR_NONE, "%s: %s", request.key, c.responses[1].text);
}

static void set_receiver(const char *body)
{
    submit(
        (struct core_request){.verb = CORE_APPLY, .key = RECEIVER, .body = bytes_of_string(body)});
}

static void execute(const struct effects *effects)
{
    for (size_t i = 0; i < effects->count; i++) {
        const struct effect *effect = &effects->items[i];
        if (effect->kind == EFFECT_PERSIST && effect->table == EFFECT_TABLE_OBJECT)
            effects_persist(&disk, 0, effect->table, effect->key, effect->payload);
        scans_count += effect->feature == &alerts_core && effect->key.size_bytes == 0;
        ck_assert(effect->kind != EFFECT_REPLY || effect->request == 1);
        if (effect->feature != &alerts_core || effect->key.size_bytes == 0)
            continue;
        ticket = effect->request;
        attempts_count++;
        if (!receiver_fails)
            buf_printf(&received, "%.*s\n", (int)effect->body.size_bytes, effect->body.data);
    }
}

static void report(struct alerts_event event)
{
    cluster_step(
        &c, 0, &(struct event){.kind = EVENT_FEATURE, .feature = &alerts_core, .content = &event});
}

static void run(int seconds)
{
    while (seconds-- > 0) {
        report((struct alerts_event){
            .kind = ALERTS_SCANNED, .problems = problems, .problems_count = problems_count});
        cluster_run(&c, 1000);
        if (ticket != 0)
            report((struct alerts_event){.kind = ALERTS_POSTED,
                                         .ticket = ticket,
                                         .error = receiver_fails ? "HTTP status 503" : NULL});
        ticket = 0;
    }
}

static struct alerts_problem *add(const char *namespace_name, const char *key)
{
    size_t i = problems_count++;
    TEXT_COPY(keys[i], key);
    TEXT_COPY(namespaces[i], namespace_name);
    problems[i] = (struct alerts_problem){.key = keys[i],
                                          .reason = "Broken",
                                          .severity = "error",
                                          .namespace_name = namespaces[i],
                                          .summary = "it is broken",
                                          .hint = "Fix it.",
                                          .hides = "",
                                          .hold_s = 10};
    return &problems[i];
}

static void add_many(int namespaces_count, int count)
{
    for (int i = 0; i < namespaces_count * count; i++) {
        char name[16], key[64];
        TEXT_FORMAT(name, "n%d", i / count);
        TEXT_FORMAT(key, "namespace/%s/%d-%d", name, i, (int)c.now_ms);
        (void)add(name, key);
    }
}

static size_t occurrences(const char *part)
{
    size_t count = 0;
    for (const char *at = buf_text(&received); (at = strstr(at, part)) != NULL; at++)
        count++;
    return count;
}

#define EXPECT_SENT(starts, ends)                                                                  \
    ck_assert_msg(occurrences(FIRING) == (starts) && occurrences(RESOLVED) == (ends), "%.900s",    \
                  buf_text(&received))

static void restore(struct core *core)
{
    struct error error = ERROR_INIT;
    for (size_t i = 0; i < disk.count; i++)
        ck_assert_int_eq(core_restore(core, EFFECT_TABLE_OBJECT, disk.items[i].key,
                                      disk.items[i].payload, &error),
                         0);
}

static void restart(void)
{
    cluster_run(&c, 10);
    cluster_kill(&c, 0);
    cluster_start(&c, 0);
}

static void setup(void)
{
    cluster_init(&c, 1, 1000);
    effects_init(&disk);
    c.step_ended = execute;
    c.restores = restore;
    cluster_start(&c, 0);
    cluster_run(&c, 5000);
    set_receiver("{\"format\":\"generic\"}");
    run(5);
}

static void teardown(void)
{
    effects_fini(&disk);
    buf_fini(&received);
    problems_count = attempts_count = 0;
    receiver_fails = false;
    cluster_fini(&c);
}

START_TEST(a_problem_is_sent_once_at_each_end_also_across_restarts)
{
    (void)add("shop", WEB);
    run(9);
    EXPECT_SENT(0, 0);
    run(3);
    EXPECT_SENT(1, 0);
    restart();
    run(60);
    problems_count = 0;
    restart();
    run(9);
    EXPECT_SENT(1, 0);
    run(60);
    EXPECT_SENT(1, 1);
}
END_TEST

/* Gaps that are shorter than the hold time do not count. Longer ones soon stop counting too. */
START_TEST(a_flapping_problem_causes_few_alerts)
{
    static const struct {
        int present_s, absent_s;
        size_t starts;
    } cases[] = {{2, 6, 1}, {15, 30, 3}, {5, 15, 0}};
    (void)add("shop", WEB);
    for (int i = 0; i < 10; i++) {
        problems_count = 1;
        run(cases[_i].present_s);
        problems_count = 0;
        run(cases[_i].absent_s);
    }
    run(60);
    EXPECT_SENT(cases[_i].starts, cases[_i].starts);
}
END_TEST

START_TEST(progress_and_causes_delay_a_start_but_cause_no_end)
{
    struct alerts_problem *problem = add("shop", WEB);
    for (problem->progress = 0; problem->progress < 10; problem->progress++)
        run(5);
    problem->is_suppressed = true;
    run(30);
    problem->is_suppressed = false;
    run(9);
    EXPECT_SENT(0, 0);
    run(5);
    problem->is_suppressed = true;
    run(30);
    problems_count = 0;
    problem = add("shop", "namespace/shop/Truncated");
    problem->is_suppressed = true;
    problem->hides = "namespace/shop/";
    run(30);
    EXPECT_SENT(1, 0);
}
END_TEST

/* A pod that cannot start moves from node to node, and each replacement is new for a moment. */
START_TEST(a_brief_routine_state_does_not_restart_the_hold_time)
{
    struct alerts_problem *problem = add("shop", WEB);
    for (int i = 0; i < 4; i++) {
        problem->is_suppressed = true;
        run(1);
        problem->is_suppressed = false;
        run(4);
    }
    EXPECT_SENT(1, 0);
}
END_TEST

START_TEST(a_receiver_that_was_down_gets_the_start_and_then_the_end)
{
    receiver_fails = true;
    (void)add("shop", WEB);
    run(30);
    problems_count = 0;
    run(900);
    ck_assert_uint_le(attempts_count, 9);
    receiver_fails = false;
    run(310);
    EXPECT_SENT(1, 1);
    ck_assert(strstr(buf_text(&received), FIRING) < strstr(buf_text(&received), RESOLVED));
}
END_TEST

START_TEST(alerts_are_sent_although_nothing_can_be_written)
{
    c.peers[0].disk_stuck = true;
    (void)add("", "cluster/node/m1/DiskFull");
    run(100);
    problems_count = 0;
    run(20);
    EXPECT_SENT(1, 1);
}
END_TEST

START_TEST(a_tenant_cannot_flood_by_replacing_its_problems)
{
    for (int i = 0; i < 10; i++) {
        problems_count = 0;
        add_many(1, 50);
        run(30);
    }
    ck_assert_uint_le(occurrences(FIRING), 5 + 2);
    ck_assert_uint_gt(occurrences("namespace/n0/ManyProblems"), 0);
    (void)add("shop", WEB);
    run(20);
    ck_assert_uint_eq(occurrences(WEB), 1);
}
END_TEST

START_TEST(a_storm_is_one_request_and_leaves_room_for_the_cluster)
{
    add_many(50, 7);
    run(20);
    ck_assert_uint_eq(attempts_count, 1);
    EXPECT_SENT(101, 0);
    ck_assert_uint_eq(occurrences("cluster/namespaces/ManyProblems"), 1);
    restart();
    add("", "cluster/node/m2/NodeDown")->reason = ALERTS_REASON_NODE_DOWN;
    run(90);
    EXPECT_SENT(102, 0);
    problems_count = 0;
    run(90);
    EXPECT_SENT(102, 102);
}
END_TEST

START_TEST(a_tenant_cannot_forge_lines_or_mentions_in_slack)
{
    set_receiver("{\"format\":\"slack\"}");
    add("shop", WEB)->summary = "x`\n*Resolved* <!channel> <https://evil|docs> &";
    run(15);
    ck_assert_str_eq(buf_text(&received),
                     "{\"text\":\"Shoal cluster 01234567\\n*Problem* `" WEB "`\\n`x' *Resolved* "
                     "&lt;!channel&gt; &lt;https://evil|docs&gt; &amp;`\\nFix it.\"}\n");
}
END_TEST

START_TEST(a_tenant_cannot_push_other_alerts_out_of_slack)
{
    char long_text[500] = "";
    memset(long_text, '&', sizeof(long_text) - 1);
    set_receiver("{\"format\":\"slack\"}");
    add_many(1, 5);
    for (size_t i = 0; i < problems_count; i++)
        problems[i].summary = long_text;
    (void)add("shop", WEB);
    run(40);
    ck_assert_uint_eq(occurrences("*Problem*"), 6);
    ck_assert_uint_eq(occurrences(WEB), 1);
}
END_TEST

START_TEST(alertmanager_is_reminded_until_the_end)
{
    set_receiver("{\"format\":\"alertmanager\"}");
    (void)add("shop", WEB);
    run(150);
    ck_assert_uint_eq(occurrences("\"endsAt\":\"2025-06-02T"), 3);
    problems_count = 0;
    run(150);
    ck_assert_uint_eq(attempts_count, 4);
    ck_assert_uint_eq(occurrences("\"endsAt\":\"2025-06-01T"), 1);
}
END_TEST

START_TEST(a_removed_receiver_leaves_nothing_behind)
{
    size_t count = 0;
    (void)add("shop", WEB);
    run(15);
    submit((struct core_request){.verb = CORE_DELETE, .key = RECEIVER});
    run(20);
    CORE_OBJECTS_FOREACH (object, c.peers[0].core, ALERTS_PREFIX)
        ++count;
    ck_assert_uint_eq(count, 0);
    scans_count = 0;
    run(20);
    ck_assert_uint_eq(scans_count, 0);
}
END_TEST

static const struct {
    uint16_t schema; /* 0.4.0 has 13. */
    bool has_pressure, is_in_safe_mode, sends;
} senders[] = {
    {.has_pressure = true, .sends = true},
    {.is_in_safe_mode = true},
    {.schema = 13, .sends = true},
    {.schema = 13, .has_pressure = true},
};

START_TEST(a_node_that_may_be_in_safe_mode_is_not_the_sender)
{
    cluster_kill(&c, 0);
    c.peers[0].schema = senders[_i].schema;
    c.peers[0].safe_mode = senders[_i].is_in_safe_mode;
    cluster_start(&c, 0);
    if (senders[_i].has_pressure)
        cluster_step(&c, 0,
                     &(struct event){.kind = EVENT_PRESSURE, .payload = bytes_of_string("x")});
    cluster_run(&c, 5000);
    ck_assert_uint_eq(core_alerts_sender(c.peers[0].core), senders[_i].sends ? c.peers[0].node : 0);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("features/alerts");
    TCase *tcase = tcase_create("alerts");
    tcase_set_timeout(tcase, 60);
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_test(tcase, a_problem_is_sent_once_at_each_end_also_across_restarts);
    tcase_add_loop_test(tcase, a_flapping_problem_causes_few_alerts, 0, 3);
    tcase_add_test(tcase, progress_and_causes_delay_a_start_but_cause_no_end);
    tcase_add_test(tcase, a_brief_routine_state_does_not_restart_the_hold_time);
    tcase_add_test(tcase, a_receiver_that_was_down_gets_the_start_and_then_the_end);
    tcase_add_test(tcase, alerts_are_sent_although_nothing_can_be_written);
    tcase_add_test(tcase, a_tenant_cannot_flood_by_replacing_its_problems);
    tcase_add_test(tcase, a_storm_is_one_request_and_leaves_room_for_the_cluster);
    tcase_add_test(tcase, a_tenant_cannot_forge_lines_or_mentions_in_slack);
    tcase_add_test(tcase, a_tenant_cannot_push_other_alerts_out_of_slack);
    tcase_add_test(tcase, alertmanager_is_reminded_until_the_end);
    tcase_add_test(tcase, a_removed_receiver_leaves_nothing_behind);
    tcase_add_loop_test(tcase, a_node_that_may_be_in_safe_mode_is_not_the_sender, 0,
                        ARRAY_LENGTH(senders));
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
