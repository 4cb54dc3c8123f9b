/* Tests a core's lifecycle from restore to departure, including timing profiles, deletion of single
 * pods, and message tracing. */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/text.h"
#include "shoal/evictions.h"
#include "shoal/shutdown.h"
#include "tests/unit/core/existing_object.h"
#include "tests/unit/core/step/cluster.h"

#define WEB         "deployments.apps/default/web"
#define PEERS_COUNT 8

static const char web[] =
    "{\"apiVersion\":\"apps/"
    "v1\",\"kind\":\"Deployment\",\"metadata\":{\"name\":\"web\",\"namespace\":"
    "\"default\"},\"spec\":{\"progressDeadlineSeconds\":600,\"replicas\":2,"
    "\"revisionHistoryLimit\":"
    "10,\"selector\":{\"matchLabels\":{\"app\":\"web\"}},\"strategy\":{\"rollingUpdate\":{"
    "\"maxSurge\":"
    "\"25%\",\"maxUnavailable\":\"25%\"},\"type\":\"RollingUpdate\"},\"template\":{\"metadata\":{"
    "\"labels\":{\"app\":\"web\"}},\"spec\":{\"containers\":[{\"image\":\"x\",\"imagePullPolicy\":"
    "\"Always\",\"name\":\"web\"}],\"restartPolicy\":\"Always\",\"terminationGracePeriodSeconds\":"
    "30}}"
    "}}";

static struct cluster c;

static void start(size_t count)
{
    cluster_init(&c, count, 1000);
    for (size_t i = 0; i < count; i++)
        cluster_start(&c, i);
    cluster_agree(&c, 20000);
    cluster_run(&c, 1000);
}

static enum core_member_status status_of(size_t observer, size_t subject)
{
    struct core_member member;
    ck_assert(core_member(c.peers[observer].core, c.peers[subject].node, &member));
    return member.status;
}

/* A distant node is never suspected, and only its own death takes longer to detect. */
START_TEST(timeouts_follow_the_round_trip)
{
    static const struct {
        uint64_t distance_ms;
        size_t victim;
        uint64_t least_ms, most_ms;
    } cases[] = {{0, 3, 1000, 3000}, {400, 2, 1000, 3000}, {400, 3, 8000, 25000}};
    struct core_member member = {.evictable = false};
    struct core_stats before, after;
    start(4);
    c.peers[3].distance_ms = cases[_i].distance_ms;
    cluster_run(&c, 15000);
    core_stats(c.peers[3].core, &before);
    cluster_run(&c, 60000);
    core_stats(c.peers[3].core, &after);
    ck_assert_uint_eq(after.probes_failed, before.probes_failed);
    ck_assert_uint_eq(after.refutations, before.refutations);
    cluster_kill(&c, cases[_i].victim);
    const uint64_t began_ms = c.now_ms;
    while (!member.evictable && c.now_ms < began_ms + 60000) {
        cluster_run(&c, 10);
        ck_assert(core_member(c.peers[0].core, c.peers[cases[_i].victim].node, &member));
    }
    ck_assert_uint_ge(c.now_ms - began_ms, cases[_i].least_ms);
    ck_assert_uint_le(c.now_ms - began_ms, cases[_i].most_ms);
    ck_assert_int_eq(status_of(0, 1), CORE_MEMBER_ALIVE);
    cluster_fini(&c);
}
END_TEST

/* A node restarts and is now cordoned. */
START_TEST(assignments_from_before_a_restart_are_rescheduled)
{
    start(3);
    cluster_write(&c, 0, CORE_APPLY, WEB, web, CORE_ACK_LOCAL, 0);
    cluster_run(&c, 40000); /* Let all timers from the write expire. */
    ck_assert_uint_eq(c.peers[0].pods_started + c.peers[1].pods_started + c.peers[2].pods_started,
                      2);
    size_t holder = c.peers[1].pods_started > 0 ? 1 : 2;
    uint64_t held = c.peers[holder].pods_started;
    ck_assert_uint_gt(held, 0);
    cluster_kill(&c, holder);
    c.peers[holder].cordoned = true;
    c.peers[holder].pods_started = 0;
    cluster_start(&c, holder);
    cluster_run(&c, 10000);
    ck_assert_uint_eq(c.peers[holder].pods_started, 0);
    ck_assert_uint_eq(c.peers[0].pods_started + c.peers[3 - holder].pods_started, 2);
    cluster_fini(&c);
}
END_TEST

/* Assignments from a previous incarnation become stale once the new one reports that its list is
 * complete. Peers then reschedule those slots without waiting for the node to release them. Fails
 * if mark_before() does nothing. */
START_TEST(a_complete_status_triggers_a_reconcile_of_stale_assignments)
{
    struct core_stats before, after;
    struct core_member member;
    struct wire_node_status status;
    struct buf payload = BUF_INIT;
    start(3);
    cluster_write(&c, 0, CORE_APPLY, WEB, web, CORE_ACK_LOCAL, 0);
    cluster_run(&c, 40000);
    size_t holder = c.peers[1].pods_started > 0 ? 1 : 2;
    ck_assert_uint_gt(c.peers[holder].pods_started, 0);
    uint64_t restarted_ms = c.now_ms;
    cluster_kill(&c, holder);
    cluster_start(&c, holder);
    do {
        cluster_run(&c, 1);
        ck_assert(core_member(c.peers[0].core, c.peers[holder].node, &member));
    } while (member.record->generation < 1000 + restarted_ms);
    wire_node_status_init(&status);
    status.node = member.node;
    status.generation = member.record->generation;
    status.seq = 1;
    status.assignments_complete = true;
    wire_put_node_status(&payload, &status);
    core_stats(c.peers[0].core, &before);
    cluster_step(
        &c, 0,
        &(struct event){
            .kind = EVENT_DATAGRAM,
            .node = member.node,
            .address = {.ip = {[10] = 0xff, [11] = 0xff, [12] = 10, [15] = (uint8_t)(holder + 1)},
                        .port = 7600},
            .payload = {payload.data, payload.size_bytes}});
    core_stats(c.peers[0].core, &after);
    ck_assert_uint_ge(after.workload_reconciles - before.workload_reconciles, 1);
    buf_fini(&payload);
    cluster_fini(&c);
}
END_TEST

/* Wake-ups dominate the cost of an idle agent. A probe causes two, for the ping and the ack, and no
 * other work may add its own. Eight members probe twice a second and skip every eighth round. Fails
 * if probe_woken() does nothing, if may_skip_next_round() returns false, if rounds_deadline() or
 * heal_deadline() returns its exact due time, or if the registers' PATIENCE_MS is 0. */
START_TEST(an_idle_core_rarely_wakes_up)
{
    const uint64_t seconds = 60;
    uint64_t wakes = 0;
    start(PEERS_COUNT);
    cluster_run(&c, 20000);
    for (size_t i = 0; i < PEERS_COUNT; i++)
        wakes -= c.peers[i].wakes;
    cluster_run(&c, seconds * 1000);
    for (size_t i = 0; i < PEERS_COUNT; i++) {
        wakes += c.peers[i].wakes;
        ck_assert_int_eq(status_of(0, i), CORE_MEMBER_ALIVE);
    }
    /* 3.9 per second as built; at least 4.1 with any of those changes. */
    ck_assert_uint_le(wakes, PEERS_COUNT * seconds * 40 / 10);
    cluster_fini(&c);
}
END_TEST

/* An agent admits clients and reschedules pods only once it is synchronized. If rounds_sync_with()
 * did not ask, an up-to-date node would wait over 5 s for a peer to start a sync. */
START_TEST(an_up_to_date_node_learns_that_it_is_synchronized)
{
    uint64_t longest_ms = 0;
    start(PEERS_COUNT);
    cluster_write(&c, 0, CORE_APPLY, WEB, web, CORE_ACK_LOCAL, 0);
    cluster_run(&c, 10000);
    for (size_t i = 1; i < PEERS_COUNT; i++) {
        cluster_kill(&c, i);
        cluster_run(&c, 12000 + i * 100);
        uint64_t since_ms = c.now_ms;
        cluster_start(&c, i);
        while (!core_synced(c.peers[i].core))
            cluster_run(&c, 10);
        longest_ms = c.now_ms - since_ms > longest_ms ? c.now_ms - since_ms : longest_ms;
        cluster_run(&c, 3000);
    }
    ck_assert_uint_le(longest_ms, 600);
    cluster_fini(&c);
}
END_TEST

/* Suspicions are frequent on bad networks, so they must not reconcile thousands of pending
 * workloads. Fails if is_suspicion_change() returns false. */
START_TEST(deaths_trigger_reconciles_and_suspicions_do_not)
{
    struct core_stats before, after;
    char picky[sizeof(web) + 64];
    const char *pod = strstr(web, "\"restartPolicy\"");
    TEXT_FORMAT(picky, "%.*s\"nodeSelector\":{\"disk\":\"none\"},%s", (int)(pod - web), web, pod);
    start(4);
    cluster_write(&c, 0, CORE_APPLY, WEB, picky, CORE_ACK_LOCAL, 0);
    cluster_run(&c, 40000);
    core_stats(c.peers[0].core, &before);
    for (unsigned doubts = 0; doubts < 10; doubts++) {
        for (size_t i = 0; i < 3; i++)
            cluster_cut(&c, i, 3, true);
        for (unsigned i = 0; i < 5000 && status_of(0, 3) != CORE_MEMBER_SUSPECT; i++)
            cluster_run(&c, 1);
        ck_assert_int_eq(status_of(0, 3), CORE_MEMBER_SUSPECT);
        for (size_t i = 0; i < 3; i++)
            cluster_cut(&c, i, 3, false);
        for (unsigned i = 0; i < 2000 && status_of(0, 3) != CORE_MEMBER_ALIVE; i++)
            cluster_run(&c, 1);
        ck_assert_int_eq(status_of(0, 3), CORE_MEMBER_ALIVE);
        cluster_run(&c, 1000);
    }
    core_stats(c.peers[0].core, &after);
    ck_assert_uint_le(after.workload_reconciles - before.workload_reconciles, 3);
    cluster_kill(&c, 3);
    cluster_run(&c, 10000);
    before = after;
    core_stats(c.peers[0].core, &after);
    ck_assert_uint_ge(after.workload_reconciles - before.workload_reconciles, 1);
    cluster_fini(&c);
}
END_TEST

/* Under constant membership churn, the reconcile interval grows with the number of pending slots.
 * 4,000 slots are reconciled every 200 ms while a member restarts every 100 ms. Fails if
 * MEMBERS_SLOTS_PER_MS is 4,000. */
START_TEST(reconcile_interval_grows_with_pending_slots)
{
    struct core_stats before, after;
    char many[sizeof(web) + 64];
    const char *pod = strstr(web, "\"restartPolicy\""), *count = strstr(web, "\"replicas\":2");
    const char *rest = count + strlen("\"replicas\":2");
    TEXT_FORMAT(many, "%.*s\"replicas\":4000%.*s\"nodeSelector\":{\"disk\":\"none\"},%s",
                (int)(count - web), web, (int)(pod - rest), rest, pod);
    start(4);
    cluster_write(&c, 0, CORE_APPLY, WEB, many, CORE_ACK_LOCAL, 0);
    cluster_run(&c, 40000);
    core_stats(c.peers[0].core, &before);
    for (unsigned restarts = 0; restarts < 40; restarts++) {
        cluster_kill(&c, 3);
        cluster_start(&c, 3);
        cluster_run(&c, 100);
    }
    core_stats(c.peers[0].core, &after);
    ck_assert_uint_le(after.workload_reconciles - before.workload_reconciles, 21);
    ck_assert_uint_ge(after.workload_reconciles - before.workload_reconciles, 5);
    cluster_fini(&c);
}
END_TEST

START_TEST(a_departure_is_acknowledged_and_observed)
{
    start(3);
    cluster_write(&c, 0, CORE_APPLY, WEB, web, CORE_ACK_LOCAL, 0);
    cluster_run(&c, 3000);
    uint64_t request = ++c.requests;
    uint64_t stopped = c.peers[0].pods_stopped;
    uint64_t held = c.peers[0].pods_started;
    cluster_step(
        &c, 0,
        &(struct event){.kind = EVENT_REQUEST,
                        .request = {.verb = CORE_LEAVE, .ack_timeout_ms = 10000, .id = request}});
    /* In this fixture, pods never become Ready or exit. They get 10 s to move and 70 s to stop,
     * after the node has handed over its vote. */
    cluster_run(&c, 80000);
    ck_assert_ptr_null(cluster_response(&c, request));
    cluster_run(&c, 5000);
    ck_assert_ptr_nonnull(cluster_response(&c, request));
    ck_assert_int_eq(cluster_response(&c, request)->code, ERROR_NONE);
    ck_assert_uint_eq(c.peers[0].pods_stopped - stopped, held);
    for (size_t i = 1; i < 3; i++)
        ck_assert_int_eq(status_of(i, 0), CORE_MEMBER_LEFT);
    cluster_fini(&c);
}
END_TEST

/* Corrupt bytes in any table produce a descriptive error. */
START_TEST(a_damaged_disk_is_rejected_in_every_table)
{
    static const enum effect_table tables[] = {EFFECT_TABLE_MEMBER, EFFECT_TABLE_OBJECT,
                                               EFFECT_TABLE_HISTORY, EFFECT_TABLE_ASSIGNMENT,
                                               EFFECT_TABLE_REGISTER};
    static const uint8_t garbage[] = {0xc1, 1, 2, 3};
    struct core_config *config = calloc(1, sizeof(*config));
    ck_assert_ptr_nonnull(config);
    config->self.node = 1;
    config->self.generation = 1;
    config->self.name = (struct bytes){(const uint8_t *)"n", 1};
    config->self.address =
        (struct wire_address){.ip = {[10] = 0xff, [11] = 0xff, [12] = 10}, .port = 7600};
    struct core *core = core_new(config, (struct instant){.boot_ms = 1, .wall_ms = WALL_0});
    for (size_t i = 0; i < ARRAY_LENGTH(tables); i++) {
        struct error error = ERROR_INIT;
        ck_assert_int_eq(core_restore(core, tables[i], (struct bytes){garbage, 4},
                                      (struct bytes){garbage, sizeof(garbage)}, &error),
                         -1);
        ck_assert_int_eq(error.code, ERROR_CORRUPT);
        ck_assert_uint_gt(strlen(error.message), 10);
    }
    ck_assert_uint_eq(core_deadline(core), BOOT_MS_NEVER); /* The core has not started. */
    core_validate(core);
    core_free(core);
    core_free(NULL);
    free(config);
}
END_TEST

/* A pod whose tag was not written by a core is stopped instead of adopted. */
START_TEST(a_pod_with_a_foreign_tag_is_stopped)
{
    static const uint8_t garbage[] = {0xc1};
    start(1);
    cluster_step(&c, 0,
                 &(struct event){.kind = EVENT_POD_ADOPTED,
                                 .payload = {garbage, 1},
                                 .pod = {.pod_uid = {9}, .state = WIRE_ASSIGNMENT_STATE_RUNNING}});
    ck_assert_uint_eq(c.peers[0].pods_stopped, 1);
    cluster_fini(&c);
}
END_TEST

/* ---- deletion of a single pod of a workload */

struct pods {
    char keys[4][300];
    uint64_t nodes[4];
    size_t count;
};

static void note_pod(struct pods *pods, const struct wire_assignment *assignment)
{
    ck_assert_uint_lt(pods->count, 4);
    snprintf(pods->keys[pods->count], sizeof(pods->keys[0]), "pods/default/%.*s",
             (int)assignment->pod_name.size_bytes, (const char *)assignment->pod_name.data);
    pods->nodes[pods->count++] = assignment->node;
}

START_TEST(one_pod_is_deleted_wherever_it_runs)
{
    struct pods pods = {.count = 0};
    start(3);
    cluster_write(&c, 0, CORE_APPLY, WEB, web, CORE_ACK_LOCAL, 0);
    cluster_run(&c, 3000);
    STORE_ASSIGNMENTS_FOREACH (assignment, core_store(c.peers[0].core))
        note_pod(&pods, assignment);
    ck_assert_uint_eq(pods.count, 2);
    uint64_t absent =
        cluster_write(&c, 0, CORE_DELETE, "pods/default/absent", "", CORE_ACK_LOCAL, 0);
    ck_assert_int_eq(cluster_response(&c, absent)->code, ERROR_NOT_FOUND);
    uint64_t elsewhere =
        cluster_write(&c, 0, CORE_DELETE, "pods/other/web-0", "", CORE_ACK_LOCAL, 0);
    ck_assert_int_eq(cluster_response(&c, elsewhere)->code, ERROR_NOT_FOUND);
    for (size_t i = 0; i < pods.count; i++) {
        uint64_t before =
            c.peers[0].pods_stopped + c.peers[1].pods_stopped + c.peers[2].pods_stopped;
        uint64_t request = cluster_write(&c, 0, CORE_DELETE, pods.keys[i], "", CORE_ACK_LOCAL, 0);
        cluster_run(&c, 500);
        ck_assert_int_eq(cluster_response(&c, request)->code, ERROR_NONE);
        uint64_t after =
            c.peers[0].pods_stopped + c.peers[1].pods_stopped + c.peers[2].pods_stopped;
        ck_assert_uint_ge(after, before + 1);
    }
    cluster_fini(&c);
}
END_TEST

START_TEST(a_node_confirms_the_deletion_of_its_pod_once_that_is_on_disk)
{
    struct pods pods = {.count = 0};
    start(1);
    cluster_write(&c, 0, CORE_APPLY, WEB, web, CORE_ACK_LOCAL, 0);
    cluster_run(&c, 3000);
    STORE_ASSIGNMENTS_FOREACH (assignment, core_store(c.peers[0].core))
        note_pod(&pods, assignment);
    c.peers[0].disk_extra_ms = 1000;
    uint64_t request = cluster_write(&c, 0, CORE_DELETE, pods.keys[0], "", CORE_ACK_LOCAL, 0);
    cluster_run(&c, 500);
    ck_assert_ptr_null(cluster_response(&c, request));
    cluster_run(&c, 3000);
    ck_assert_int_eq(cluster_response(&c, request)->code, ERROR_NONE);
    cluster_fini(&c);
}
END_TEST

/* Runs the Deployment, and returns a peer other than that of the first pod. */
static size_t run_web(struct pods *pods, size_t *ret_host)
{
    start(3);
    c.pods_run = true;
    cluster_write(&c, 0, CORE_APPLY, WEB, web, CORE_ACK_LOCAL, 0);
    cluster_run(&c, 3000);
    STORE_ASSIGNMENTS_FOREACH (assignment, core_store(c.peers[0].core))
        note_pod(pods, assignment);
    for (*ret_host = 0; c.peers[*ret_host].node != pods->nodes[0];)
        ++*ret_host;
    return (*ret_host + 1) % 3;
}

static uint64_t delete_pod(size_t peer, const char *key, uint32_t grace_ms)
{
    const struct core_request request = {.id = ++c.requests,
                                         .verb = CORE_DELETE,
                                         .key = key,
                                         .commit = CORE_COMMIT_COORDINATED,
                                         .grace_ms = grace_ms};
    cluster_step(&c, peer, &(struct event){.kind = EVENT_REQUEST, .request = request});
    return request.id;
}

static enum error_code await_reply(uint64_t request, uint64_t at_most_ms)
{
    for (uint64_t ms = 0; cluster_response(&c, request) == NULL; ms++) {
        ck_assert_uint_lt(ms, at_most_ms);
        cluster_run(&c, 1);
    }
    return cluster_response(&c, request)->code;
}

/* The forced deletion is the second run. */
START_TEST(a_deletion_is_shown_before_its_reply)
{
    struct pods pods = {.count = 0};
    struct wire_assignment pod;
    size_t host;
    const size_t via = run_web(&pods, &host);
    STORE_ASSIGNMENTS_FOREACH (assignment, core_store(c.peers[0].core)) {
        pod = *assignment;
        break;
    }
    c.pods_linger = _i == 0;
    const uint64_t request = delete_pod(via, pods.keys[0], _i == 0 ? 0 : CORE_GRACE_FORCED_MS);
    ck_assert_int_eq(await_reply(request, _i == 0 ? 500 : 2000), ERROR_NONE);
    const struct wire_assignment *shown = core_assignment_of_pod(c.peers[via].core, pod.pod_uid);
    ck_assert(_i == 0 ? shown->state == WIRE_ASSIGNMENT_STATE_STOPPING && !shown->ready
                      : shown == NULL);
    cluster_fini(&c);
}
END_TEST

START_TEST(a_forced_deletion_waits_only_briefly_for_a_pod_that_hangs)
{
    struct pods pods = {.count = 0};
    size_t host;
    const size_t via = run_web(&pods, &host);
    c.pods_linger = true;
    const uint64_t request = delete_pod(via, pods.keys[0], CORE_GRACE_FORCED_MS);
    cluster_run(&c, 4000);
    ck_assert_ptr_null(cluster_response(&c, request));
    ck_assert_int_eq(await_reply(request, 2000), ERROR_NONE);
    cluster_fini(&c);
}
END_TEST

/* The third peer keeps the pod's node alive. In the later runs, the link stays down. In the last,
 * no stream reaches that node through a relay either. */
START_TEST(a_deletion_that_does_not_reach_the_node_is_repeated_or_fails)
{
    struct pods pods = {.count = 0};
    size_t host;
    const size_t via = run_web(&pods, &host);
    cluster_cut(&c, via, host, true);
    const uint64_t request = delete_pod(via, pods.keys[0], 0);
    cluster_run(&c, 500);
    cluster_cut(&c, via, host, _i > 0);
    c.peers[host].blocks_tcp = _i == 2;
    ck_assert_int_eq(await_reply(request, 21000), _i < 2 ? ERROR_NONE : ERROR_UNAVAILABLE);
    cluster_run(&c, 5000);
    ck_assert_uint_eq(c.peers[host].pods_stopped, _i < 2);
    cluster_fini(&c);
}
END_TEST

START_TEST(a_deletion_waits_for_an_agent_that_restarts)
{
    struct pods pods = {.count = 0};
    size_t host;
    const size_t via = run_web(&pods, &host);
    const struct event refusal = {
        .kind = EVENT_UNREACHABLE,
        .refused = true,
        .address = {.ip = {[10] = 0xff, 0xff, 10, 0, 0, (uint8_t)(host + 1)}, .port = 7600}};
    for (size_t i = 1; i < 3; i++)
        cluster_cut(&c, host, (host + i) % 3, true);
    for (int ms = 0; status_of(via, host) != CORE_MEMBER_DEAD; ms++) {
        ck_assert_int_lt(ms, 1000);
        cluster_step(&c, (host + 1 + (size_t)ms % 2) % 3, &refusal);
        cluster_run(&c, 1);
    }
    const uint64_t request = delete_pod(via, pods.keys[0], 0);
    cluster_run(&c, 100);
    ck_assert_ptr_null(cluster_response(&c, request));
    for (size_t i = 1; i < 3; i++)
        cluster_cut(&c, host, (host + i) % 3, false);
    ck_assert_int_eq(await_reply(request, 3000), ERROR_NONE);
    cluster_run(&c, 5000);
    ck_assert_uint_ge(c.peers[host].pods_stopped, 1);
    cluster_fini(&c);
}
END_TEST

/* The pod is no longer listed, but would be again if its node returned. */
START_TEST(a_deletion_fails_if_the_node_is_lost_first)
{
    struct pods pods = {.count = 0};
    size_t host;
    const size_t via = run_web(&pods, &host);
    for (size_t i = 1; i < 3; i++)
        cluster_cut(&c, host, (host + i) % 3, true);
    ck_assert_int_eq(await_reply(delete_pod(via, pods.keys[0], 0), 10000), ERROR_UNAVAILABLE);
    cluster_fini(&c);
}
END_TEST

/* ---- message tracing */

START_TEST(messages_are_traced_only_while_watched)
{
    static const uint8_t garbage[] = {0xc1};
    start(2);
    ck_assert_uint_eq(c.peers[0].traces_fine, 0);
    c.peers[0].traces_messages = true;
    cluster_write(&c, 1, CORE_APPLY, WEB, web, CORE_ACK_LOCAL, 0);
    cluster_run(&c, 3000);
    ck_assert_uint_gt(c.peers[0].traces_fine, 10);
    uint64_t before = c.peers[0].traces_fine;
    cluster_step(&c, 0,
                 &(struct event){.kind = EVENT_DATAGRAM,
                                 .node = c.peers[1].node,
                                 .address = {.ip = {[10] = 0xff, [11] = 0xff, [12] = 10, [15] = 2},
                                             .port = 7600},
                                 .payload = {garbage, 1}});
    ck_assert_uint_gt(c.peers[0].traces_fine, before); /* Traced as "undecoded". */
    before = c.peers[0].traces_fine;
    for (int rejected = 0; rejected < 2; rejected++)
        cluster_step(&c, 0,
                     &(struct event){.kind = EVENT_UNREACHABLE,
                                     .refused = rejected == 1,
                                     .address = {.port = 1}});
    cluster_step(&c, 0, &(struct event){.kind = EVENT_STREAM_FAILED, .node = c.peers[1].node});
    ck_assert_uint_ge(c.peers[0].traces_fine, before + 3);
    c.peers[0].traces_messages = false;
    before = c.peers[0].traces_fine;
    cluster_run(&c, 2000);
    ck_assert_uint_eq(c.peers[0].traces_fine, before);
    cluster_fini(&c);
}
END_TEST

START_TEST(round_trip_times_are_learned)
{
    struct core_member member;
    start(3);
    cluster_run(&c, 20000);
    ck_assert(core_member(c.peers[0].core, c.peers[1].node, &member));
    ck_assert_uint_gt(member.rtt_us, 0);
    ck_assert_uint_le(member.rtt_us, 20000);
    cluster_fini(&c);
}
END_TEST

/* ---- slot status */

/* Checks docs/adr/0023 with complete cores, both on the node that accepts the write and on those
 * that get offers. */
START_TEST(nothing_starts_before_it_is_on_disk)
{
    uint64_t started = 0;
    start(3);
    for (size_t i = 0; i < 3; i++)
        c.peers[i].disk_stuck = true;
    cluster_write(&c, 0, CORE_APPLY, WEB, web, CORE_ACK_LOCAL, 0);
    cluster_run(&c, 500);
    for (size_t i = 0; i < 3; i++) {
        ck_assert(cluster_has(&c, i, WEB));
        ck_assert_uint_eq(c.peers[i].pods_started, 0);
        c.peers[i].disk_stuck = false;
    }
    /* A peer's next step starts the commit, and its completion starts the pods. */
    cluster_run(&c, 600);
    for (size_t i = 0; i < 3; i++)
        started += c.peers[i].pods_started;
    ck_assert_uint_eq(started, 2);
    cluster_fini(&c);
}
END_TEST

START_TEST(pods_start_although_every_disk_is_slow)
{
    start(3);
    for (size_t i = 0; i < 3; i++)
        c.peers[i].disk_extra_ms = 3000;
    cluster_write(&c, 0, CORE_APPLY, WEB, web, CORE_ACK_LOCAL, 0);
    cluster_run(&c, 30000);
    ck_assert_uint_eq(c.peers[0].pods_started + c.peers[1].pods_started + c.peers[2].pods_started,
                      2);
    cluster_fini(&c);
}
END_TEST

/* The pod requests more CPU than any node has, and every node can explain why it is pending. */
START_TEST(an_unschedulable_slot_has_a_reason)
{
    static char body[2048];
    const char *container = strstr(web, "\"name\":\"web\"}],");
    char text[512];
    ck_assert_ptr_nonnull(container);
    TEXT_FORMAT(body, "%.*s\"name\":\"web\",\"resources\":{\"requests\":{\"cpu\":\"100\"}}}],%s",
                (int)(container - web), web, container + strlen("\"name\":\"web\"}],"));
    start(3);
    cluster_write(&c, 0, CORE_APPLY, WEB, body, CORE_ACK_LOCAL, 0);
    cluster_run(&c, 5000);
    struct store_object object = existing_object(c.peers[0].core, WEB);
    ck_assert_uint_gt(strlen(core_why_pending(c.peers[0].core, object.uid, 0, text, sizeof(text))),
                      10);
    ck_assert_uint_eq(c.peers[0].pods_started + c.peers[1].pods_started + c.peers[2].pods_started,
                      0);
    cluster_fini(&c);
}
END_TEST

/* The runtime's status is truncated to fit an assignment, and reaches all peers. */
START_TEST(a_waiting_pod_reports_its_reason)
{
    static char reason[1000], message[2000];
    uint8_t pod_uid[16] = {0};
    uint64_t node = 0;
    bool found = false;
    memset(reason, 'r', sizeof(reason) - 1);
    memset(message, 'm', sizeof(message) - 1);
    start(2);
    cluster_write(&c, 0, CORE_APPLY, WEB, web, CORE_ACK_LOCAL, 0);
    cluster_run(&c, 3000);
    STORE_ASSIGNMENTS_FOREACH (each, core_store(c.peers[0].core)) {
        memcpy(pod_uid, each->pod_uid, sizeof(pod_uid));
        node = each->node;
        found = true;
        break;
    }
    ck_assert(found);
    size_t holder = node == c.peers[0].node ? 0 : 1;
    struct event event = {
        .kind = EVENT_POD_STATUS,
        .pod = {.state = WIRE_ASSIGNMENT_STATE_WAITING, .reason = reason, .message = message}};
    memcpy(event.pod.pod_uid, pod_uid, sizeof(pod_uid));
    cluster_step(&c, holder, &event);
    cluster_run(&c, 1000);
    for (size_t i = 0; i < 2; i++) {
        const struct wire_assignment *assignment = core_assignment_of_pod(c.peers[i].core, pod_uid);
        ck_assert_ptr_nonnull(assignment);
        ck_assert_int_eq(assignment->state, WIRE_ASSIGNMENT_STATE_WAITING);
        ck_assert_uint_eq(assignment->reason.size_bytes, WIRE_ASSIGNMENT_REASON_BYTES_MAX);
        ck_assert_uint_eq(assignment->message.size_bytes, WIRE_ASSIGNMENT_MESSAGE_BYTES_MAX);
    }
    cluster_fini(&c);
}
END_TEST

/* A workload that is larger than a datagram is sent by stream, along with its offers. */
START_TEST(a_large_workload_is_offered_by_stream)
{
    static char body[8192], note[4000];
    memset(note, 'n', sizeof(note) - 1);
    TEXT_FORMAT(body, "%.*s\"annotations\":{\"note\":\"%s\"},%s",
                (int)(strstr(web, "\"name\"") - web), web, note, strstr(web, "\"name\""));
    start(3);
    uint64_t request = cluster_write(&c, 0, CORE_APPLY, WEB, body, CORE_ACK_LOCAL, 0);
    cluster_run(&c, 3000);
    ck_assert_int_eq(cluster_response(&c, request)->code, ERROR_NONE);
    ck_assert_uint_eq(c.peers[0].pods_started + c.peers[1].pods_started + c.peers[2].pods_started,
                      2);
    for (size_t i = 0; i < 3; i++)
        ck_assert(cluster_has(&c, i, WEB));
    cluster_fini(&c);
}
END_TEST

/* A peer holds an assignment for this node that the node does not know, so the node releases it
 * cluster-wide. */
START_TEST(an_unknown_local_assignment_is_released)
{
    struct buf bytes = BUF_INIT;
    struct core_member member;
    start(2);
    ck_assert(core_member(c.peers[0].core, c.peers[0].node, &member));
    struct wire_assignment assignment = {
        .node = c.peers[0].node,
        .node_generation = member.record->generation,
        .seq = 1000,
        .pod_uid = {7},
        .slot = {.workload_uid = {8}},
        .object_generation = 1,
        .state = WIRE_ASSIGNMENT_STATE_RUNNING,
        .created_wall_ms = WALL_0,
        .workload_key = {(const uint8_t *)WEB, strlen(WEB)},
        .pod_name = {(const uint8_t *)"web-x", 5},
    };
    wire_put_assignment(&bytes, &assignment);
    for (size_t to = 2; to-- > 0;)
        cluster_step(
            &c, to,
            &(struct event){
                .kind = EVENT_DATAGRAM,
                .node = c.peers[1 - to].node,
                .address = {.ip = {[10] = 0xff, [11] = 0xff, [12] = 10, [15] = (uint8_t)(2 - to)},
                            .port = 7600},
                .payload = {bytes.data, bytes.size_bytes}});
    cluster_agree(&c, 10000);
    for (size_t i = 0; i < 2; i++)
        ck_assert_ptr_null(core_assignment_of_pod(c.peers[i].core, assignment.pod_uid));
    buf_fini(&bytes);
    cluster_fini(&c);
}
END_TEST

/* Neither re-resolved seeds nor a packet with the node's own ID stop the core. */
START_TEST(new_seeds_and_duplicate_identities_are_handled)
{
    struct address seed = {.ip = {[10] = 0xff, [11] = 0xff, [12] = 10, [15] = 2}, .port = 7600};
    start(2);
    cluster_step(&c, 0, &(struct event){.kind = EVENT_SEEDS, .seeds = &seed, .seeds_count = 1});
    cluster_step(&c, 0, &(struct event){.kind = EVENT_DUPLICATE_IDENTITY, .address = seed});
    cluster_run(&c, 2000);
    ck_assert_int_eq(status_of(1, 0), CORE_MEMBER_ALIVE);
    cluster_fini(&c);
}
END_TEST

static size_t member_changes_count;

static void count_member_changes(const struct effects *effects)
{
    for (size_t i = 0; i < effects->count; i++)
        member_changes_count += effects->items[i].kind == EFFECT_NOTIFY &&
                                effects->items[i].table == EFFECT_TABLE_MEMBER;
}

START_TEST(an_address_change_is_announced)
{
    const struct address new = {.ip = {[10] = 0xff, [11] = 0xff, [12] = 10, [15] = 77},
                                .port = 7600};
    struct core_member member;
    start(3);
    c.step_ended = count_member_changes;
    cluster_step(&c, 0, &(struct event){.kind = EVENT_MOVED, .address = new});
    ck_assert_uint_eq(member_changes_count, 1); /* For the watches on the node itself. */
    cluster_run(&c, 1000);
    for (size_t i = 0; i < 3; i++) {
        ck_assert(core_member(c.peers[i].core, c.peers[0].node, &member));
        ck_assert_int_eq(memcmp(member.record->address.ip, new.ip, sizeof(new.ip)), 0);
    }
    cluster_fini(&c);
}
END_TEST

START_TEST(every_change_of_its_own_record_reaches_the_watches_of_a_node)
{
    static const uint8_t subnet[] = {10, 77, 0, 0, 24};
    struct core_member self;
    buf_auto_t cordoned = BUF_INIT;
    start(3);
    ck_assert(core_member(c.peers[0].core, c.peers[0].node, &self));
    struct wire_member record = *self.record;
    record.unschedulable = true;
    wire_member_encode(&record, &cordoned);
    const struct event events[] = {
        {.kind = EVENT_POD_SUBNET, .payload = {subnet, sizeof(subnet)}},
        {.kind = EVENT_NODE_METADATA, .payload = {cordoned.data, cordoned.size_bytes}}};
    member_changes_count = 0;
    c.step_ended = count_member_changes;
    cluster_step(&c, 0, &events[_i]);
    ck_assert_uint_eq(member_changes_count, 1);
    cluster_fini(&c);
}
END_TEST

/* Runs the Deployment, and returns a peer that has one of its pods. */
static size_t start_with_pods(size_t count)
{
    size_t peer = 0;
    start(count);
    c.pods_run = true;
    cluster_write(&c, 0, CORE_APPLY, WEB, web, CORE_ACK_LOCAL, 0);
    cluster_run(&c, 40000);
    while (peer < count && c.peers[peer].pods_count == 0)
        peer++;
    ck_assert_uint_lt(peer, count);
    return peer;
}

static bool is_cordoned(size_t observer, size_t subject)
{
    struct core_member member;
    ck_assert(core_member(c.peers[observer].core, c.peers[subject].node, &member));
    return member.record->unschedulable;
}

START_TEST(a_shutdown_moves_the_pods_and_keeps_the_member)
{
    const size_t peer = start_with_pods(2), other = 1 - peer;
    const uint64_t started = c.peers[peer].pods_started;
    cluster_step(&c, peer, &(struct event){.kind = EVENT_SHUTDOWN});
    cluster_run(&c, 3000);
    ck_assert(core_shutdown_is_done(c.peers[peer].core));
    ck_assert_uint_eq(c.peers[peer].pods_count, 0);
    ck_assert_uint_eq(c.peers[peer].pods_started, started);
    ck_assert_uint_eq(c.peers[other].pods_count, 2);
    ck_assert_int_eq(status_of(other, peer), CORE_MEMBER_ALIVE);
    ck_assert(is_cordoned(other, peer));
    cluster_kill(&c, peer);
    cluster_start(&c, peer);
    cluster_run(&c, 3000);
    ck_assert(!is_cordoned(other, peer));
    cluster_fini(&c);
}
END_TEST

/* The agent exits with its pods running (0), or during a shutdown that stops them (1). */
START_TEST(peers_wait_only_for_an_agent_that_leaves_its_pods_running)
{
    const size_t peer = start_with_pods(2), other = 1 - peer;
    c.pods_linger = true;
    if (_i == 1)
        cluster_step(&c, peer, &(struct event){.kind = EVENT_SHUTDOWN});
    cluster_step(&c, peer, &(struct event){.kind = EVENT_EXIT});
    cluster_kill(&c, peer);
    cluster_run(&c, 8000);
    ck_assert_int_eq(c.peers[other].pods_count == 2, _i == 1);
    cluster_run(&c, 8000);
    ck_assert_uint_eq(c.peers[other].pods_count, 2);
    cluster_fini(&c);
}
END_TEST

/* The node is alone (0), has a peer (1), or cannot reach its peer (2). */
START_TEST(a_shutdown_waits_for_the_grace_period_but_not_forever)
{
    const size_t peer = start_with_pods(_i == 0 ? 1 : 2);
    c.pods_linger = true;
    cluster_cut(&c, 0, 1, _i == 2);
    cluster_step(&c, peer, &(struct event){.kind = EVENT_SHUTDOWN});
    cluster_run(&c, 15000);
    ck_assert(c.peers[peer].pods[0].stopped);
    cluster_run(&c, 30000);
    cluster_step(&c, peer, &(struct event){.kind = EVENT_SHUTDOWN}); /* Does not extend the wait. */
    ck_assert(!core_shutdown_is_done(c.peers[peer].core));
    cluster_run(&c, 30000);
    ck_assert(core_shutdown_is_done(c.peers[peer].core));
    cluster_fini(&c);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("core/step/lifecycle");
    TCase *tcase = tcase_create("lifecycle");
    tcase_set_timeout(tcase, 120);
    tcase_add_loop_test(tcase, timeouts_follow_the_round_trip, 0, 3);
    tcase_add_test(tcase, assignments_from_before_a_restart_are_rescheduled);
    tcase_add_test(tcase, a_complete_status_triggers_a_reconcile_of_stale_assignments);
    tcase_add_test(tcase, an_idle_core_rarely_wakes_up);
    tcase_add_test(tcase, an_up_to_date_node_learns_that_it_is_synchronized);
    tcase_add_test(tcase, deaths_trigger_reconciles_and_suspicions_do_not);
    tcase_add_test(tcase, reconcile_interval_grows_with_pending_slots);
    tcase_add_test(tcase, a_departure_is_acknowledged_and_observed);
    tcase_add_test(tcase, a_damaged_disk_is_rejected_in_every_table);
    tcase_add_test(tcase, a_pod_with_a_foreign_tag_is_stopped);
    tcase_add_test(tcase, one_pod_is_deleted_wherever_it_runs);
    tcase_add_loop_test(tcase, a_deletion_is_shown_before_its_reply, 0, 2);
    tcase_add_test(tcase, a_forced_deletion_waits_only_briefly_for_a_pod_that_hangs);
    tcase_add_test(tcase, a_deletion_waits_for_an_agent_that_restarts);
    tcase_add_test(tcase, a_deletion_fails_if_the_node_is_lost_first);
    tcase_add_loop_test(tcase, a_deletion_that_does_not_reach_the_node_is_repeated_or_fails, 0, 3);
    tcase_add_test(tcase, a_node_confirms_the_deletion_of_its_pod_once_that_is_on_disk);
    tcase_add_test(tcase, messages_are_traced_only_while_watched);
    tcase_add_test(tcase, round_trip_times_are_learned);
    tcase_add_test(tcase, nothing_starts_before_it_is_on_disk);
    tcase_add_test(tcase, pods_start_although_every_disk_is_slow);
    tcase_add_test(tcase, an_unschedulable_slot_has_a_reason);
    tcase_add_test(tcase, a_waiting_pod_reports_its_reason);
    tcase_add_test(tcase, a_large_workload_is_offered_by_stream);
    tcase_add_test(tcase, an_unknown_local_assignment_is_released);
    tcase_add_test(tcase, new_seeds_and_duplicate_identities_are_handled);
    tcase_add_test(tcase, an_address_change_is_announced);
    tcase_add_loop_test(tcase, every_change_of_its_own_record_reaches_the_watches_of_a_node, 0, 2);
    tcase_add_test(tcase, a_shutdown_moves_the_pods_and_keeps_the_member);
    tcase_add_loop_test(tcase, peers_wait_only_for_an_agent_that_leaves_its_pods_running, 0, 2);
    tcase_add_loop_test(tcase, a_shutdown_waits_for_the_grace_period_but_not_forever, 0, 3);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
