/* Tests edge cases that need a complete core; see docs/development/edge-cases.md. "Fails without"
 * names the code that a test depends on. */
#include <check.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/bytes.h"
#include "tests/unit/core/existing_object.h"
#include "tests/unit/core/step/cluster.h"

static struct cluster c;

static void start(size_t count)
{
    cluster_init(&c, count, 1000);
    for (size_t i = 0; i < count; i++)
        cluster_start(&c, i);
    cluster_agree(&c, 10000);
    cluster_run(&c, 1000);
}

static struct address address_of(size_t peer)
{
    return (struct address){.ip = {[10] = 0xff, [11] = 0xff, [12] = 10, [15] = (uint8_t)(peer + 1)},
                            .port = 7600};
}

/* Delivers `bytes` as if `from` had sent them to `to`. */
static void say(size_t from, size_t to, const struct buf *bytes, bool stream)
{
    cluster_step(&c, to,
                 &(struct event){.kind = stream ? EVENT_STREAM : EVENT_DATAGRAM,
                                 .node = c.peers[from].node,
                                 .address = address_of(from),
                                 .payload = {bytes->data, bytes->size_bytes}});
}

static void put_object(struct buf *out, const char *key, uint64_t wall_ms, uint8_t uid)
{
    static const char body[] = "{\"kind\":\"ConfigMap\"}";
    struct wire_object object = {
        .key = {(const uint8_t *)key, strlen(key)},
        .version = {.hlc = wall_ms << 16 | 1, .node = 0x77},
        .uid = {uid},
        .generation = 1,
        .created_wall_ms = wall_ms,
        .body = {(const uint8_t *)body, sizeof(body) - 1},
    };
    wire_put_object(out, &object);
}

static uint64_t rejected(size_t peer)
{
    struct core_stats stats;
    core_stats(c.peers[peer].core, &stats);
    return stats.messages_rejected;
}

/* After a malformed message, the start of the next one is unknown. Fails unless receive_payload()
 * stops at the first message that does not decode. */
START_TEST(a_malformed_message_ends_its_payload)
{
    static const uint8_t garbage[] = {0xc1, 0xff, 0x92};
    struct buf bytes = BUF_INIT;
    start(2);
    uint64_t before = rejected(0);
    put_object(&bytes, "configmaps/default/a", WALL_0, 1);
    buf_append(&bytes, garbage, 1);
    put_object(&bytes, "configmaps/default/b", WALL_0, 2);
    say(1, 0, &bytes, false);
    ck_assert(cluster_has(&c, 0, "configmaps/default/a"));
    ck_assert(!cluster_has(&c, 0, "configmaps/default/b"));
    ck_assert_uint_eq(rejected(0), before + 1);
    for (size_t i = 0; i < sizeof(garbage); i++) { /* Only garbage, starting at each offset. */
        buf_clear(&bytes);
        buf_append(&bytes, garbage + i, sizeof(garbage) - i);
        say(1, 0, &bytes, i % 2 == 0);
    }
    buf_fini(&bytes);
    cluster_fini(&c);
}
END_TEST

/* A newer peer sends an unknown message type. Fails without the exception for unknown types in
 * receive_payload(). */
START_TEST(an_unknown_message_is_skipped)
{
    /* Message type 999. */
    static const uint8_t unknown[] = {0x92, 0xcd, 0x03, 0xe7, 0x81, 0x01, 0xa1, 'x'};
    struct buf bytes = BUF_INIT;
    start(2);
    put_object(&bytes, "configmaps/default/a", WALL_0, 1);
    buf_append(&bytes, unknown, sizeof(unknown));
    put_object(&bytes, "configmaps/default/b", WALL_0, 2);
    say(1, 0, &bytes, false);
    ck_assert(cluster_has(&c, 0, "configmaps/default/a"));
    ck_assert(cluster_has(&c, 0, "configmaps/default/b"));
    buf_fini(&bytes);
    cluster_fini(&c);
}
END_TEST

#define WEB "deployments.apps/default/web"
static const char web[] =
    "{\"apiVersion\":\"apps/"
    "v1\",\"kind\":\"Deployment\",\"metadata\":{\"name\":\"web\",\"namespace\":"
    "\"default\"},\"spec\":{\"progressDeadlineSeconds\":600,\"replicas\":1,"
    "\"revisionHistoryLimit\":"
    "10,\"selector\":{\"matchLabels\":{\"app\":\"web\"}},\"strategy\":{\"rollingUpdate\":{"
    "\"maxSurge\":"
    "\"25%\",\"maxUnavailable\":\"25%\"},\"type\":\"RollingUpdate\"},\"template\":{\"metadata\":{"
    "\"labels\":{\"app\":\"web\"}},\"spec\":{\"containers\":[{\"image\":\"x\",\"imagePullPolicy\":"
    "\"Always\",\"name\":\"web\"}],\"restartPolicy\":\"Always\",\"terminationGracePeriodSeconds\":"
    "30}}"
    "}}";

/* A joining node has the workload but not yet its assignment, and must not treat the slot as
 * vacant. Fails without `synced` in swim_may_heal(). */
START_TEST(nothing_is_rescheduled_during_a_sync)
{
    struct buf bytes = BUF_INIT;
    cluster_init(&c, 3, 1000);
    cluster_start(&c, 0);
    cluster_start(&c, 1);
    cluster_agree(&c, 10000);
    cluster_write(&c, 0, CORE_APPLY, WEB, web, CORE_ACK_LOCAL, 0);
    cluster_run(&c, 3000);
    ck_assert_uint_eq(c.peers[0].pods_started + c.peers[1].pods_started, 1);

    for (size_t i = 0; i < 2; i++)
        cluster_cut(&c, i, 2, true);
    cluster_start(&c, 2);
    struct store_object object = existing_object(c.peers[0].core, WEB);
    struct wire_object half = {
        .key = {(const uint8_t *)WEB, strlen(WEB)},
        .version = object.version,
        .generation = object.generation,
        .created_wall_ms = object.created_wall_ms,
        .body = object.body,
    };
    memcpy(half.uid, object.uid, sizeof(half.uid));
    wire_put_object(&bytes, &half);
    say(0, 2, &bytes, true);
    ck_assert(cluster_has(&c, 2, WEB));
    cluster_run(&c, 8000);
    ck_assert(!core_synced(c.peers[2].core));
    ck_assert_uint_eq(c.peers[2].pods_started, 0);

    for (size_t i = 0; i < 2; i++)
        cluster_cut(&c, i, 2, false);
    cluster_agree(&c, 20000);
    cluster_run(&c, 3000);
    ck_assert(core_synced(c.peers[2].core));
    ck_assert_uint_eq(c.peers[2].pods_started, 0); /* It now knows that the slot is assigned. */
    buf_fini(&bytes);
    cluster_fini(&c);
}
END_TEST

/* ---- a malicious member */

#define LIAR 4

/* Accuses every member of being dead or refusing connections, in the name of all members, for the
 * current incarnation and for later incarnations and generations. */
static void put_accusations(struct buf *out, int round)
{
    static const uint32_t later[] = {0, 1, 1000000, 3999999999u, 4000000000u};
    uint64_t accusers[PEERS_MAX];
    for (size_t i = 0; i < c.peers_count; i++)
        accusers[i] = c.peers[i].node;
    for (size_t subject = 0; subject < LIAR; subject++) {
        struct core_member member;
        ck_assert(core_member(c.peers[0].core, c.peers[subject].node, &member));
        struct wire_accuse accuse = {
            .subject = c.peers[subject].node,
            .generation = member.record->generation + (round % 3 == 0 ? UINT64_C(1) << 40 : 0),
            .incarnation = round % 2 == 0 ? member.record->incarnation : later[round % 5],
            .status = round % 4 == 0 ? WIRE_MEMBER_STATUS_SUSPECT : WIRE_MEMBER_STATUS_DEAD,
            .accuser = c.peers[round % 2 == 0 ? LIAR : (subject + 1) % LIAR].node,
            .accusers = accusers,
            .accusers_count = c.peers_count,
            .connection_refused = true,
            .age_s = round % 5 == 0 ? UINT32_MAX : 0,
        };
        wire_put_accuse(out, &accuse);
    }
}

/* Sends maximal counters, both in its own acks and in records forged for others. */
static void put_counters(struct buf *out, size_t to)
{
    struct wire_ack ack = {.seq = UINT32_MAX,
                           .subject = c.peers[LIAR].node,
                           .generation = UINT64_MAX,
                           .incarnation = UINT32_MAX,
                           .view = UINT64_MAX};
    struct wire_ping ping = {
        .seq = UINT32_MAX, .target = c.peers[to].node, .generation = UINT64_MAX, .suspected = true};
    struct wire_node_status status = {
        .node = c.peers[(to + 1) % LIAR].node, .generation = UINT64_MAX, .seq = UINT64_MAX};
    struct wire_assignment assignment = {
        .node = c.peers[to].node,
        .node_generation = UINT64_MAX,
        .seq = UINT64_MAX,
        .object_generation = 1,
        .created_wall_ms = 1,
        .workload_key = {(const uint8_t *)WEB, strlen(WEB)},
        .pod_name = {(const uint8_t *)"web-0", 5},
    };
    wire_put_ack(out, &ack);
    wire_put_ping(out, &ping);
    wire_put_nack(out, &(struct wire_nack){.seq = 1});
    wire_put_node_status(out, &status);
    wire_put_assignment(out, &assignment);
    put_object(out, "configmaps/default/late", WALL_0 * 4, 9);
}

static void lie(int round)
{
    struct buf bytes = BUF_INIT;
    for (size_t to = 0; to < LIAR; to++) {
        buf_clear(&bytes);
        put_accusations(&bytes, round);
        say(LIAR, to, &bytes, round % 2 == 0);
        buf_clear(&bytes);
        put_counters(&bytes, to);
        say(LIAR, to, &bytes, false);
    }
    buf_fini(&bytes);
}

static uint64_t bytes_of_the_honest(void)
{
    uint64_t bytes = 0;
    for (size_t i = 0; i < LIAR; i++)
        bytes += c.peers[i].datagram_bytes + c.peers[i].stream_bytes;
    return bytes;
}

/* A member sends every kind of accusation and extreme counters for 20 seconds. The others stay
 * alive, keep their clocks, and do not amplify the traffic. Fails unless unknown_node_resolve()
 * waits for a record that settles the accusation. */
START_TEST(a_malicious_member_does_no_harm)
{
    start(5);
    cluster_write(&c, 0, CORE_APPLY, WEB, web, CORE_ACK_LOCAL, 0);
    cluster_run(&c, 2000);
    uint64_t before = bytes_of_the_honest();
    for (int round = 0; round < 100; round++) {
        lie(round);
        for (int i = 0; i < 20; i++) {
            cluster_run(&c, 10);
            /* In response to 800 forged payloads of 1 kB. */
            ck_assert_uint_le(bytes_of_the_honest() - before, 800000);
        }
        for (size_t i = 0; i < LIAR; i++) {
            for (size_t j = 0; j < LIAR; j++) {
                struct core_member member;
                ck_assert(core_member(c.peers[i].core, c.peers[j].node, &member));
                ck_assert_int_eq(member.status, CORE_MEMBER_ALIVE);
                ck_assert(!member.evictable);
            }
            core_validate(c.peers[i].core);
            ck_assert(!cluster_has(&c, i, "configmaps/default/late"));
            ck_assert_uint_lt(core_hlc(c.peers[i].core) >> 16, WALL_0 + c.now_ms + 1000);
        }
    }
    cluster_kill(&c, LIAR);
    cluster_run(&c, 20000);
    struct core_member member;
    for (size_t i = 0; i < LIAR; i++) {
        ck_assert(core_member(c.peers[0].core, c.peers[i].node, &member));
        ck_assert_uint_lt(member.record->incarnation, 1000);
    }
    ck_assert(core_member(c.peers[0].core, c.peers[LIAR].node, &member));
    ck_assert_int_eq(member.status, CORE_MEMBER_DEAD);
    cluster_fini(&c);
}
END_TEST

/* ---- Two keys with one UID */

#define SHARED_UID 7

static void put_web(struct buf *out)
{
    wire_put_object(out, &(struct wire_object){.key = bytes_of_string(WEB),
                                               .version = {.hlc = WALL_0 << 16, .node = 0x77},
                                               .uid = {SHARED_UID},
                                               .generation = 1,
                                               .created_wall_ms = WALL_0,
                                               .body = bytes_of_string(web)});
}

/* Delivers `bytes` to each node of a cluster that has a ResourceQuota, and returns how many pods
 * the nodes then start. */
static uint64_t pods_started_after(const struct buf *bytes)
{
    start(3);
    cluster_write(&c, 0, CORE_APPLY, "resourcequotas/default/q",
                  "{\"apiVersion\":\"v1\",\"kind\":\"ResourceQuota\",\"metadata\":{\"name\":\"q\","
                  "\"namespace\":\"default\"},\"spec\":{\"hard\":{\"pods\":\"10\"}}}",
                  CORE_ACK_LOCAL, 0);
    cluster_run(&c, 1000);
    uint64_t count = 0;
    for (size_t to = 0; to < c.peers_count; to++)
        say((to + 1) % c.peers_count, to, bytes, true);
    cluster_run(&c, 10000);
    for (size_t i = 0; i < c.peers_count; i++)
        count += c.peers[i].pods_started;
    cluster_fini(&c);
    return count;
}

/* Returns the assignment of a pod in a slot that the Deployment does not have. */
static struct wire_assignment assignment_of(uint64_t node, const char *workload_key)
{
    return (struct wire_assignment){
        .node = node,
        .node_generation = 1,
        .seq = 1,
        .pod_uid = {9},
        .slot = {.workload_uid = {SHARED_UID}, .ordinal = 5},
        .template_hash = 1,
        .state = WIRE_ASSIGNMENT_STATE_RUNNING,
        .object_generation = 1,
        .created_wall_ms = WALL_0,
        .workload_key = bytes_of_string(workload_key),
        .pod_name = bytes_of_string("web-5"),
    };
}

static void put_assignment_of(struct buf *out, const char *workload_key)
{
    const struct wire_assignment assignment = assignment_of(0x77, workload_key);
    wire_put_assignment(out, &assignment);
}

/* An assignment gives a Deployment's UID the key of a kind without pods, just before the Deployment
 * arrives. Fails unless model_workload_key() checks the kind. */
START_TEST(an_assignment_must_name_a_workload)
{
    buf_auto_t bytes = BUF_INIT;
    put_assignment_of(&bytes, "resourcequotas/default/q");
    put_web(&bytes);
    ck_assert_uint_eq(pods_started_after(&bytes), 1);
}
END_TEST

static const char *const wrong_keys[] = {"deployments.apps/default/other",
                                         "deployments.apps/other/web",
                                         "statefulsets.apps/default/web",
                                         "daemonsets.apps/default/web",
                                         "replicasets.apps/default/web",
                                         "jobs.batch/default/web",
                                         "pods/default/web"};

/* Fails without replace_if_misnamed(). */
START_TEST(an_assignment_with_the_wrong_key_does_not_hide_a_workload)
{
    buf_auto_t bytes = BUF_INIT;
    put_assignment_of(&bytes, wrong_keys[_i]);
    put_web(&bytes);
    ck_assert_uint_eq(pods_started_after(&bytes), 1);
}
END_TEST

static const char *const damaged_keys[] = {"x", "resourcequotas/default/q", "jobs.batch/"};
static struct buf damaged;

static void restore_damaged(struct core *core)
{
    ck_assert_int_eq(core_restore(core, EFFECT_TABLE_ASSIGNMENT,
                                  bytes_of_string("0123456789abcdef"), bytes_of_buf(&damaged),
                                  &ERROR_INIT),
                     0);
}

/* The assignment is on disk in even rounds, and in the tag of a running pod in odd ones. Fails
 * unless decode_stored() checks the key. */
START_TEST(a_stored_assignment_must_name_a_workload)
{
    const bool is_tag = _i % 2 == 1;
    buf_auto_t bytes = BUF_INIT;
    cluster_init(&c, 1, 1000);
    const struct wire_assignment assignment = assignment_of(c.peers[0].node, damaged_keys[_i / 2]);
    wire_assignment_encode(&assignment, &damaged);
    c.restores = is_tag ? NULL : restore_damaged;
    cluster_start(&c, 0);
    if (is_tag)
        cluster_step(&c, 0,
                     &(struct event){.kind = EVENT_POD_ADOPTED,
                                     .payload = bytes_of_buf(&damaged),
                                     .pod = {.pod_uid = {9}, .state = assignment.state}});
    buf_fini(&damaged);
    cluster_run(&c, 5000);
    ck_assert_uint_eq(c.peers[0].pods_stopped, is_tag);
    ck_assert_ptr_null(core_assignment_of_pod(c.peers[0].core, assignment.pod_uid));
    cluster_fini(&c);
}
END_TEST

static void restore_twice(struct core *core)
{
    struct wire_assignment assignment = assignment_of(c.peers[0].node, WEB);
    wire_assignment_encode(&assignment, &damaged);
    restore_damaged(core);
    buf_clear(&damaged);
    assignment.state = WIRE_ASSIGNMENT_STATE_STOPPING;
    wire_assignment_encode(&assignment, &damaged);
    restore_damaged(core);
    buf_fini(&damaged);
}

/* The first record would resume the pod, and the second release its assignment. */
START_TEST(only_one_stored_assignment_of_a_pod_counts)
{
    cluster_init(&c, 1, 1000);
    c.restores = restore_twice;
    cluster_start(&c, 0);
    cluster_run(&c, 1000);
    core_validate(c.peers[0].core);
    cluster_fini(&c);
}
END_TEST

/* The ConfigMap's key sorts first, so a lookup by UID finds it instead of the Deployment. Fails
 * unless workload_object() checks the key. */
START_TEST(an_object_with_the_same_uid_does_not_hide_a_workload)
{
    buf_auto_t bytes = BUF_INIT;
    put_object(&bytes, "configmaps/default/same", WALL_0, SHARED_UID);
    put_web(&bytes);
    ck_assert_uint_eq(pods_started_after(&bytes), 1);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("core/step/bad_peers");
    TCase *tcase = tcase_create("edge cases");
    tcase_set_timeout(tcase, 120);
    tcase_add_test(tcase, a_malformed_message_ends_its_payload);
    tcase_add_test(tcase, an_unknown_message_is_skipped);
    tcase_add_test(tcase, nothing_is_rescheduled_during_a_sync);
    tcase_add_test(tcase, a_malicious_member_does_no_harm);
    tcase_add_test(tcase, an_assignment_must_name_a_workload);
    tcase_add_loop_test(tcase, an_assignment_with_the_wrong_key_does_not_hide_a_workload, 0,
                        ARRAY_LENGTH(wrong_keys));
    tcase_add_loop_test(tcase, a_stored_assignment_must_name_a_workload, 0,
                        2 * ARRAY_LENGTH(damaged_keys));
    tcase_add_test(tcase, only_one_stored_assignment_of_a_pod_counts);
    tcase_add_test(tcase, an_object_with_the_same_uid_does_not_hide_a_workload);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
