/* Tests operator actions on pods that wait for a node or must not run twice (proto/placement.md
 * 13). */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/load.h"
#include "model/object/owner.h"
#include "shoal/pod_objects.h"
#include "tests/unit/core/existing_object.h"
#include "tests/unit/core/step/cluster.h"

#define POD        "pods/default/p"
#define DEPLOYMENT "deployments.apps/default/d"
#define JOB        "jobs.batch/default/j"
#define CONTAINERS "containers: [{name: c, image: i}]"

static struct cluster c;

static void start(size_t count, bool cordoned)
{
    cluster_init(&c, count + 1, 1000); /* The last peer joins later, if at all. */
    c.pods_run = true;
    for (size_t i = 0; i < count; i++) {
        c.peers[i].cordoned = cordoned;
        cluster_start(&c, i);
    }
    cluster_agree(&c, 10000);
    cluster_run(&c, 20000);
}

static void end(void)
{
    cluster_fini(&c);
}

static void apply(size_t peer, const char *key, const char *format, const char *argument)
{
    char text[1024];
    struct model_objects objects;
    struct model_issues issues;
    const char *hole = strchr(format, '$');
    TEXT_FORMAT(text, "%.*s%s%s", (int)(hole - format), format, argument, hole + 1);
    ck_assert_int_eq(model_load(text, strlen(text), NULL, NULL, &objects, &issues), 0);
    cluster_write(&c, peer, CORE_APPLY, key, objects.items[0].canonical, CORE_ACK_LOCAL, 0);
    model_objects_fini(&objects);
    model_issues_fini(&issues);
    cluster_run(&c, 3000);
}

static void apply_pod(size_t peer, const char *image)
{
    apply(peer, POD,
          "{apiVersion: v1, kind: Pod, metadata: {name: p}, spec: {restartPolicy: Never, "
          "containers: [{name: c, image: $}]}}",
          image);
}

static void apply_deployment(const char *tolerations)
{
    apply(0, DEPLOYMENT,
          "{apiVersion: apps/v1, kind: Deployment, metadata: {name: d}, spec: {selector: "
          "{matchLabels: {a: b}}, template: {metadata: {labels: {a: b}}, spec: {"
          "tolerations: [$], " CONTAINERS "}}}}",
          tolerations);
}

static uint64_t starts(void)
{
    uint64_t count = 0;
    for (size_t i = 0; i < c.peers_count; i++)
        count += c.peers[i].pods_started;
    return count;
}

/* Returns the peer that has started a pod. */
static size_t runner(void)
{
    size_t peer = 0;
    ck_assert_uint_eq(starts(), 1);
    while (c.peers[peer].pods_started == 0)
        peer++;
    return peer;
}

static void expect_status(size_t peer, const char *phase, const char *reason)
{
    struct store_object object = existing_object(c.peers[peer].core, POD);
    json_t *status = core_workload_status(c.peers[peer].core, object.uid);
    ck_assert_str_eq(field_text(status, "phase"), phase);
    ck_assert_str_eq(field_text(status, "reason"), reason);
    json_decref(status);
}

static void leave(size_t peer)
{
    const struct core_request request = {
        .id = ++c.requests, .verb = CORE_LEAVE, .ack_timeout_ms = 10000};
    cluster_step(&c, peer, &(struct event){.kind = EVENT_REQUEST, .request = request});
    for (int i = 0; i < 60000 && cluster_response(&c, request.id) == NULL; i++)
        cluster_run(&c, 1);
    ck_assert_int_eq(cluster_response(&c, request.id)->code, ERROR_NONE);
    cluster_kill(&c, peer);
    cluster_run(&c, 20000);
}

static void ban(size_t at, size_t peer)
{
    char key[128];
    TEXT_FORMAT(key, CORE_BAN_PREFIX "%016llx", (unsigned long long)c.peers[peer].node);
    cluster_write(&c, at, CORE_APPLY, key, "{}", CORE_ACK_LOCAL, 0);
    cluster_run(&c, 10000);
}

/* Reports a runtime state for the cluster's only pod. */
static void report(size_t peer, enum wire_assignment_state state)
{
    struct event event = {.kind = EVENT_POD_STATUS, .pod = {.state = state}};
    STORE_ASSIGNMENTS_FOREACH (assignment, core_store(c.peers[peer].core)) {
        memcpy(event.pod.pod_uid, assignment->pod_uid, sizeof(assignment->pod_uid));
        break;
    }
    cluster_step(&c, peer, &event);
    cluster_run(&c, 3000);
}

/* ---- tolerations */

#define NO_CONTACT "key: node.kubernetes.io/unreachable, operator: Exists"
#define NOT_READY  "key: node.kubernetes.io/not-ready, operator: Exists"
#define FOR(s)     ", effect: NoExecute, tolerationSeconds: " #s

static const struct {
    const char *tolerations;
    bool waits;
} matches[] = {
    {"", false},
    {"{" NO_CONTACT "}", true},
    {"{" NOT_READY FOR(300) "}", true},
    {"{operator: Exists}", true},
    {"{operator: Exists, effect: NoSchedule}", false},
    {"{key: other, operator: Exists}", false},
    {"{key: node.kubernetes.io/unreachable, value: x}", false},
    {"{" NO_CONTACT FOR(0) "}", false},
    {"{" NOT_READY FOR(300) "}, {" NO_CONTACT FOR(5) "}", false},
    {"{" NO_CONTACT FOR(9223372036854775806) "}", true},
};

START_TEST(only_a_matching_toleration_delays_the_replacement)
{
    start(3, false);
    apply_deployment(matches[_i].tolerations);
    cluster_kill(&c, runner());
    cluster_run(&c, 20000);
    ck_assert_uint_eq(starts(), matches[_i].waits ? 1 : 2);
}
END_TEST

START_TEST(an_old_pod_has_its_own_toleration)
{
    static const char *const tolerations[] = {"{operator: Exists}", ""};
    start(3, false);
    apply_deployment(tolerations[_i]);
    apply(0, DEPLOYMENT,
          "{apiVersion: apps/v1, kind: Deployment, metadata: {name: d}, spec: {paused: true, "
          "selector: {matchLabels: {a: b}}, template: {metadata: {labels: {a: b}}, spec: {"
          "tolerations: [$], " CONTAINERS "}}}}",
          tolerations[1 - _i]);
    cluster_kill(&c, runner());
    cluster_run(&c, 20000);
    ck_assert_uint_eq(starts(), _i == 0 ? 1 : 2);
}
END_TEST

START_TEST(banning_the_node_ends_the_wait)
{
    start(3, false);
    apply_deployment("{operator: Exists}");
    size_t peer = runner();
    cluster_kill(&c, peer);
    cluster_run(&c, 20000);
    ban((peer + 1) % 3, peer);
    ck_assert_uint_eq(starts(), 2);
}
END_TEST

static uint8_t watched_uid[16];
static size_t vanished_count;

static void count_vanished_pods(const struct effects *effects)
{
    for (size_t i = 0; i < effects->count; i++)
        vanished_count += effects->items[i].kind == EFFECT_NOTIFY &&
                          effects->items[i].table == EFFECT_TABLE_ASSIGNMENT &&
                          effects->items[i].change == EFFECT_VANISHED &&
                          memcmp(effects->items[i].key.data, watched_uid, sizeof(watched_uid)) == 0;
}

static void isolate(size_t peer, bool is_cut)
{
    cluster_cut(&c, peer, (peer + 1) % 3, is_cut);
    cluster_cut(&c, peer, (peer + 2) % 3, is_cut);
}

/* Watches show the pod during the wait, so its end must be reported. The node restarts alone, so it
 * never learns of the pod, and publishes no release. */
START_TEST(a_node_that_returns_without_its_pod_ends_the_pod_for_readers)
{
    struct core_member self;
    start(3, false);
    apply_deployment("{operator: Exists}");
    const size_t peer = runner();
    c.watched = (peer + 1) % 3;
    c.step_ended = count_vanished_pods;
    vanished_count = 0;
    ARRAY_COPY(watched_uid, c.peers[peer].pods[0].uid);
    ck_assert(core_member(c.peers[peer].core, c.peers[peer].node, &self));
    c.peers[peer].generation = self.record->generation + 1;
    cluster_kill(&c, peer);
    cluster_run(&c, 20000);
    isolate(peer, true);
    cluster_start(&c, peer);
    cluster_run(&c, 20000);
    ck_assert_uint_eq(vanished_count, 0);
    isolate(peer, false);
    cluster_run(&c, 30000);
    ck_assert_uint_eq(vanished_count, 1);
}
END_TEST

/* Readers see the finished pod although its node is dead. A third node then relays a later record.
 */
START_TEST(a_record_that_hides_a_finished_pod_ends_it_for_readers)
{
    buf_auto_t payload = BUF_INIT;
    start(3, false);
    apply(0, JOB,
          "{apiVersion: batch/v1, kind: Job, metadata: {name: $}, spec: {template: {spec: {"
          "restartPolicy: Never, " CONTAINERS "}}}}",
          "j");
    const size_t peer = runner();
    ARRAY_COPY(watched_uid, c.peers[peer].pods[0].uid);
    report(peer, WIRE_ASSIGNMENT_STATE_SUCCEEDED);
    c.watched = (peer + 1) % 3;
    c.step_ended = count_vanished_pods;
    vanished_count = 0;
    cluster_kill(&c, peer);
    cluster_run(&c, 20000);
    struct wire_assignment stopping = *core_assignment_of_pod(c.peers[c.watched].core, watched_uid);
    stopping.seq++;
    stopping.state = WIRE_ASSIGNMENT_STATE_STOPPING;
    wire_put_assignment(&payload, &stopping);
    ck_assert_uint_eq(vanished_count, 0);
    cluster_step(&c, c.watched,
                 &(struct event){.kind = EVENT_STREAM,
                                 .node = c.peers[(peer + 2) % 3].node,
                                 .payload = bytes_of_buf(&payload)});
    ck_assert_uint_eq(vanished_count, 1);
}
END_TEST

/* The node comes back with the same name and address, and a new identity. */
static void reinstall(size_t peer)
{
    cluster_kill(&c, peer);
    cluster_run(&c, 20000);
    c.peers[peer].node += 1000;
    cluster_start(&c, peer);
    cluster_run(&c, 20000);
}

START_TEST(reinstalling_the_node_ends_the_wait)
{
    start(3, false);
    apply_deployment("{operator: Exists}");
    reinstall(runner());
    ck_assert_uint_eq(starts(), 2);
}
END_TEST

/* ---- run-once Pods */

START_TEST(a_pod_fails_when_its_node_is_reinstalled)
{
    start(3, false);
    apply_pod(0, "i");
    size_t peer = runner();
    reinstall(peer);
    ck_assert_uint_eq(starts(), 1);
    expect_status(peer, "Failed", "NodeLost");
}
END_TEST

/* A verdict needs half of the nodes. Four earlier identities must not outnumber three nodes. */
START_TEST(earlier_identities_do_not_put_a_cluster_in_the_minority)
{
    start(3, false);
    for (size_t i = 0; i < 3; i++)
        reinstall(i);
    apply_pod(0, "i");
    size_t peer = runner();
    reinstall(peer);
    expect_status(peer, "Failed", "NodeLost");
}
END_TEST

START_TEST(a_pod_fails_when_its_node_leaves)
{
    start(3, false);
    apply_pod(0, "i");
    size_t peer = runner();
    leave(peer);
    ck_assert_uint_eq(starts(), 1);
    expect_status((peer + 1) % 3, "Failed", "Evicted");
}
END_TEST

/* The time for moving pods runs out, or is zero on a single node. */
START_TEST(a_leaving_node_waits_until_a_pod_that_cannot_move_has_stopped)
{
    start(_i == 0 ? 1 : 3, false);
    apply_pod(0, "i");
    const size_t peer = runner();
    const struct core_request request = {
        .id = ++c.requests, .verb = CORE_LEAVE, .ack_timeout_ms = 10000};
    c.pods_run = false;
    cluster_step(&c, peer, &(struct event){.kind = EVENT_REQUEST, .request = request});
    cluster_run(&c, 25000);
    ck_assert_uint_eq(c.peers[peer].pods_stopped, 1);
    ck_assert_ptr_null(cluster_response(&c, request.id));
    report(peer, WIRE_ASSIGNMENT_STATE_RELEASED);
    ck_assert_ptr_nonnull(cluster_response(&c, request.id));
    ck_assert_int_eq(cluster_response(&c, request.id)->code, ERROR_NONE);
}
END_TEST

START_TEST(a_leaving_node_waits_for_a_grace_period_of_at_most_ten_minutes)
{
    const uint64_t grace_ms = _i == 0 ? 120000 : 600000;
    start(1, false);
    apply(0, POD,
          "{apiVersion: v1, kind: Pod, metadata: {name: p}, spec: {restartPolicy: Never, "
          "terminationGracePeriodSeconds: $, containers: [{name: c, image: i}]}}",
          _i == 0 ? "120" : "86400");
    const struct core_request request = {.id = ++c.requests, .verb = CORE_LEAVE};
    c.pods_run = false;
    cluster_step(&c, 0, &(struct event){.kind = EVENT_REQUEST, .request = request});
    /* A pod may take 10 s to leave the endpoints. After its grace period, a container with a
     * preStop hook and a sidecar get 2 s each. */
    cluster_run(&c, 10000 + grace_ms + 4000);
    ck_assert_ptr_null(cluster_response(&c, request.id));
    cluster_run(&c, 30000);
    ck_assert_ptr_nonnull(cluster_response(&c, request.id));
}
END_TEST

START_TEST(a_leaving_node_lets_a_terminating_pod_leave_the_endpoints)
{
    start(1, false);
    apply(0, "services/default/s",
          "{apiVersion: v1, kind: Service, metadata: {name: s}, spec: {selector: {a: b}, "
          "ports: [{port: $}]}}",
          "80");
    apply(0, POD,
          "{apiVersion: v1, kind: Pod, metadata: {name: p, labels: {a: b}}, spec: {"
          "terminationGracePeriodSeconds: $, " CONTAINERS "}}",
          "86400");
    c.pods_run = false;
    cluster_write(&c, 0, CORE_DELETE, POD, "", CORE_ACK_LOCAL, 0);
    cluster_run(&c, 200);
    ck_assert_uint_eq(c.peers[0].pods_stopped, 0);
    const struct core_request request = {.id = ++c.requests, .verb = CORE_LEAVE};
    cluster_step(&c, 0, &(struct event){.kind = EVENT_REQUEST, .request = request});
    cluster_run(&c, 200);
    ck_assert_uint_eq(c.peers[0].pods_stopped, 0);
    cluster_run(&c, 2000);
    ck_assert_uint_eq(c.peers[0].pods_stopped, 1);
}
END_TEST

START_TEST(a_pod_fails_when_its_node_is_banned)
{
    start(3, false);
    apply_pod(0, "i");
    size_t peer = runner(), other = (peer + 1) % 3;
    cluster_kill(&c, peer);
    cluster_run(&c, 20000);
    ban(other, peer);
    ck_assert_uint_eq(starts(), 1);
    expect_status(other, "Failed", "NodeLost");
}
END_TEST

START_TEST(a_pending_pod_outlives_the_node_that_accepted_it)
{
    start(3, true);
    apply_pod(1, "i");
    leave(1);
    cluster_start(&c, 3);
    cluster_run(&c, 20000);
    ck_assert_uint_eq(runner(), 3);
}
END_TEST

/* A bystander is isolated for longer than the Pod tolerates, and regains a majority before it
 * reaches the Pod's node. The iterations vary the bystander, because only the coordinator decides.
 */
START_TEST(a_node_that_returns_from_a_partition_fails_no_pod)
{
    start(3, false);
    apply(0, POD,
          "{apiVersion: v1, kind: Pod, metadata: {name: p}, spec: {restartPolicy: Never, "
          "tolerations: [{operator: Exists, tolerationSeconds: $, effect: NoExecute}], " CONTAINERS
          "}}",
          "5");
    const size_t holder = runner(), bystander = (holder + 1 + (size_t)_i) % 3;
    const size_t other = 3 - holder - bystander;
    cluster_cut(&c, bystander, holder, true);
    cluster_cut(&c, bystander, other, true);
    cluster_run(&c, 30000);
    cluster_cut(&c, bystander, other, false);
    cluster_run(&c, 8000);
    cluster_cut(&c, bystander, holder, false);
    cluster_run(&c, 20000);
    expect_status(holder, "", ""); /* The Pod has no final status. */
}
END_TEST

/* Writes a step of the Pod's permit at `peer`, as its controller would. */
static void write_permit(size_t peer, int step, size_t holder)
{
    struct core_member self;
    char uid[MODEL_UID_TEXT_BYTES], key[128], node[17];
    struct store_object pod = existing_object(c.peers[peer].core, POD);
    ck_assert(core_member(c.peers[peer].core, c.peers[peer].node, &self));
    TEXT_FORMAT(key, "jobprogresses.shoal.dev/default/p.%s", model_uid_format(pod.uid, uid));
    TEXT_FORMAT(node, "%016llx", (unsigned long long)c.peers[holder].node);
    struct store_object permit = existing_object(c.peers[peer].core, key);
    json_t *json = json_loadb((const char *)permit.body.data, permit.body.size_bytes, 0, NULL);
    json_object_update_new(json, json_pack("{s:i, s:s, s:I}", "step", step, "holder", node,
                                           "incarnation", (json_int_t)self.record->generation));
    char *body = json_dumps(json, JSON_COMPACT | JSON_SORT_KEYS);
    cluster_write(&c, peer, CORE_APPLY, key, body, CORE_ACK_LOCAL, 0);
    free(body);
    json_decref(json);
    cluster_run(&c, 3000);
}

START_TEST(a_permit_that_precedes_the_record_of_its_holder_does_not_fail_the_pod)
{
    start(1, true);
    apply_pod(0, "i");
    cluster_run(&c, 60000);
    write_permit(0, 10, 1);
    expect_status(0, "", "");
    cluster_run(&c, 60000);
    expect_status(0, "Failed", "NodeLost");
}
END_TEST

/* Peer 0 hands the permit to a peer that is down, and an older handover to peer 0 overwrites it.
 * Each of the two then takes the other for the holder. The iterations vary the holder, because the
 * coordinator's view matters, and whether peer 0 is still there to repeat its handover. */
START_TEST(an_overwritten_handover_does_not_strand_the_pod)
{
    const bool is_writer_gone = _i >= 2;
    const size_t holder = 1 + (size_t)_i % 2, other = 3 - holder;
    start(3, true);
    apply_pod(0, "i");
    cluster_kill(&c, holder);
    cluster_run(&c, 10000);
    write_permit(0, 5, holder);
    if (is_writer_gone)
        cluster_kill(&c, 0);
    cluster_run(&c, 10000);
    write_permit(other, 3, 0);
    cluster_start(&c, holder);
    cluster_run(&c, 20000);
    if (!is_writer_gone)
        cluster_start(&c, 3); /* The first node that is not cordoned. */
    cluster_run(&c, is_writer_gone ? 400000 : 20000);
    ck_assert_uint_eq(starts(), is_writer_gone ? 0 : 1);
    if (is_writer_gone)
        expect_status(holder, "Failed", "NodeLost");
}
END_TEST

/* As above, but peer 0 has also seen the next step of the new holder, which then loses both. */
START_TEST(a_step_that_its_writer_has_lost_does_not_strand_the_pod)
{
    start(3, true);
    apply_pod(0, "i");
    write_permit(0, 5, 1);
    write_permit(1, 6, 1);
    cluster_kill(&c, 1);
    write_permit(2, 3, 0);
    cluster_start(&c, 1);
    cluster_run(&c, 20000);
    cluster_start(&c, 3); /* The first node that is not cordoned. */
    cluster_run(&c, 20000);
    ck_assert_uint_eq(starts(), 1);
}
END_TEST

START_TEST(a_pod_needs_no_majority)
{
    start(3, false);
    cluster_kill(&c, 0);
    cluster_kill(&c, 1);
    cluster_run(&c, 30000);
    apply_pod(2, "i");
    ck_assert_uint_eq(runner(), 2);
}
END_TEST

START_TEST(an_edit_replaces_only_a_pod_that_never_ran)
{
    bool has_run = _i == 1;
    start(1, false);
    c.pods_run = false;
    apply_pod(0, "wrong");
    report(0, WIRE_ASSIGNMENT_STATE_WAITING);
    if (has_run)
        report(0, WIRE_ASSIGNMENT_STATE_RUNNING);
    apply_pod(0, "right");
    ck_assert_uint_eq(c.peers[0].pods_stopped, has_run ? 0 : 1);
    report(0, WIRE_ASSIGNMENT_STATE_RELEASED);
    ck_assert_uint_eq(starts(), has_run ? 1 : 2);
}
END_TEST

/* ---- Jobs */

START_TEST(a_finished_job_does_not_run_again)
{
    start(3, false);
    apply(0, JOB,
          "{apiVersion: batch/v1, kind: Job, metadata: {name: $}, spec: {template: {spec: {"
          "restartPolicy: Never, " CONTAINERS "}}}}",
          "j");
    size_t peer = runner();
    report(peer, WIRE_ASSIGNMENT_STATE_SUCCEEDED);
    leave(peer);
    cluster_start(&c, 3);
    cluster_run(&c, 20000);
    leave((peer + 1) % 3);
    leave((peer + 2) % 3);
    ck_assert(cluster_has(&c, 3, JOB));
    ck_assert_uint_eq(starts(), 1);
}
END_TEST

/* ---- Jobs without retries */

static void apply_job(size_t peer, const char *fields)
{
    apply(peer, JOB,
          "{apiVersion: batch/v1, kind: Job, metadata: {name: j}, spec: {$, template: {spec: {"
          "restartPolicy: Never, " CONTAINERS "}}}}",
          fields);
}

/* `reason` is that of the Job's first condition, or "". */
static void expect_job_at(int line, size_t peer, const char *reason, int failed, uint64_t started)
{
    struct store_object object = existing_object(c.peers[peer].core, JOB);
    json_t *status = core_workload_status(c.peers[peer].core, object.uid);
    const char *found = field_text(json_array_get(field_at(status, "conditions"), 0), "reason");
    ck_assert_msg(string_equal(found, reason) && field_number(status, "failed", 0) == failed &&
                      starts() == started,
                  "line %d: %u started, %s", line, (unsigned)starts(), json_dumps(status, 0));
    json_decref(status);
}
#define EXPECT_JOB(...) expect_job_at(__LINE__, __VA_ARGS__)

START_TEST(a_job_without_retries_waits_for_its_node_and_then_fails)
{
    start(3, false);
    apply_job(0, "backoffLimit: 0");
    const size_t peer = runner(), other = (peer + 1) % 3;
    for (int is_long = 0; is_long < 2; is_long++) {
        for (size_t i = 0; i < 3; i++)
            cluster_cut(&c, peer, i, true);
        cluster_run(&c, is_long ? 330000 : 60000);
        EXPECT_JOB(other, is_long ? "BackoffLimitExceeded" : "", is_long, 1);
        for (size_t i = 0; i < 3; i++)
            cluster_cut(&c, peer, i, false);
        cluster_run(&c, 40000);
        EXPECT_JOB(peer, is_long ? "BackoffLimitExceeded" : "", is_long, 1);
        ck_assert_uint_eq(c.peers[peer].pods_count, !is_long);
    }
}
END_TEST

START_TEST(a_job_without_retries_fails_when_its_pod_is_gone)
{
    start(3, false);
    apply_job(0, "backoffLimit: 0");
    const size_t peer = runner(), other = (peer + 1) % 3;
    if (_i == 0)
        leave(peer);
    else
        report(peer, WIRE_ASSIGNMENT_STATE_RELEASED);
    cluster_run(&c, 30000);
    EXPECT_JOB(other, "BackoffLimitExceeded", 1, 1);
}
END_TEST

/* Peer 0 records no permit, because the Job has retries at first. It returns with an empty disk,
 * and so sees only the last edit. Twelve edits also push the first version out of peer 1's
 * history. */
START_TEST(edits_do_not_change_who_holds_an_unrecorded_permit)
{
    start(3, false);
    apply_job(0, "backoffLimit: 1, suspend: true");
    cluster_kill(&c, 0);
    cluster_run(&c, 20000);
    for (int i = 0; i < (_i == 0 ? 1 : 12); i++)
        apply_job(1, i % 2 == 0 ? "backoffLimit: 0" : "backoffLimit: 0, parallelism: 2");
    cluster_run(&c, 20000);
    EXPECT_JOB(1, "", 0, 0); /* For all that peer 1 knows, peer 0 has started the pod. */
    apply_job(1, "backoffLimit: 0");
    cluster_start(&c, 0);
    cluster_run(&c, 30000);
    EXPECT_JOB(1, "", 0, 1);
}
END_TEST

START_TEST(a_lost_index_fails_and_the_others_continue)
{
    start(3, false);
    apply_job(0,
              "backoffLimitPerIndex: 0, completionMode: Indexed, completions: 4, parallelism: 3");
    EXPECT_JOB(0, "", 0, 3);
    cluster_kill(&c, 1);
    ban(0, 1);
    EXPECT_JOB(2, "", 1, 4);
}
END_TEST

START_TEST(a_policy_can_ask_for_a_restart_after_a_disruption)
{
    start(3, false);
    apply_job(0, "backoffLimit: 0, podFailurePolicy: {rules: [{action: Ignore, onPodConditions: "
                 "[{type: DisruptionTarget}]}]}");
    const size_t peer = runner();
    cluster_kill(&c, peer);
    cluster_run(&c, 60000);
    EXPECT_JOB((peer + 1) % 3, "", 0, 1);
    cluster_run(&c, 10000);
    EXPECT_JOB((peer + 1) % 3, "", 0, 2);
}
END_TEST

START_TEST(an_ignored_exit_code_runs_the_pod_again)
{
    const struct wire_container_status container = {
        .name = bytes_of_string("c"), .state = WIRE_CONTAINER_STATE_TERMINATED, .exit_code = 42};
    struct event event = {.kind = EVENT_POD_STATUS,
                          .pod = {.state = WIRE_ASSIGNMENT_STATE_FAILED,
                                  .containers = &container,
                                  .containers_count = 1}};
    start(3, false);
    apply_job(0, "backoffLimit: 0, podFailurePolicy: {rules: [{action: Ignore, onExitCodes: "
                 "{operator: In, values: [42]}}]}");
    STORE_ASSIGNMENTS_FOREACH (assignment, core_store(c.peers[0].core)) {
        memcpy(event.pod.pod_uid, assignment->pod_uid, sizeof(assignment->pod_uid));
        break;
    }
    cluster_step(&c, runner(), &event);
    cluster_run(&c, 20000);
    EXPECT_JOB(0, "", 0, 2);
}
END_TEST

START_TEST(a_suspended_job_resumes_without_a_failure)
{
    start(3, false);
    apply_job(0, "backoffLimit: 0, completions: 2, parallelism: 2");
    apply_job(1, "backoffLimit: 0, completions: 2, parallelism: 2, suspend: true");
    EXPECT_JOB(2, "JobSuspended", 0, 2);
    apply_job(1, "backoffLimit: 0, completions: 2, parallelism: 2");
    EXPECT_JOB(2, "", 0, 4);
}
END_TEST

START_TEST(a_resized_job_runs_its_indexes_without_a_failure)
{
    static const struct {
        int size, starts, stops;
    } steps[] = {{3, 3, 0}, {1, 3, 2}, {4, 6, 2}};
    char fields[100];
    start(3, false);
    for (size_t i = 0; i < ARRAY_LENGTH(steps); i++) {
        TEXT_FORMAT(fields,
                    "backoffLimit: %d, completionMode: Indexed, completions: %d, parallelism: %d",
                    _i, steps[i].size, steps[i].size);
        apply_job(i, fields);
        EXPECT_JOB(2, "", 0, (unsigned)steps[i].starts);
        ck_assert_uint_eq(c.peers[0].pods_stopped + c.peers[1].pods_stopped +
                              c.peers[2].pods_stopped,
                          (unsigned)steps[i].stops);
    }
}
END_TEST

START_TEST(a_leaving_node_hands_over_the_permits_of_all_indexes)
{
    start(3, true);
    apply_job(0, "backoffLimit: 0, completions: 300");
    leave(0);
    cluster_start(&c, 3);
    cluster_run(&c, 20000);
    report(3, WIRE_ASSIGNMENT_STATE_SUCCEEDED);
    EXPECT_JOB(3, "", 0, 2);
}
END_TEST

static size_t problems_count(size_t peer)
{
    const struct core_member_details self =
        core_member_details(c.peers[peer].core, c.peers[peer].node);
    return self.problems_count;
}

START_TEST(a_cronjob_that_forbids_overlaps_or_retries_needs_a_majority)
{
    start(3, false);
    cluster_cut(&c, 2, 0, true);
    cluster_cut(&c, 2, 1, true);
    cluster_run(&c, 20000);
    ck_assert_uint_eq(problems_count(2), 1); /* NoMajority */
    apply(
        2, "cronjobs.batch/default/c",
        "{apiVersion: batch/v1, kind: CronJob, metadata: {name: c}, spec: {schedule: '* * * * *', "
        "$ template: {spec: {restartPolicy: Never, " CONTAINERS "}}}}}}",
        _i == 0 ? "concurrencyPolicy: Forbid, jobTemplate: {spec: {"
                : "jobTemplate: {spec: {backoffLimit: 0,");
    cluster_run(&c, 130000);
    ck_assert_uint_eq(starts(), 0);
    ck_assert_uint_eq(problems_count(2), 2); /* NoMajority and CronJobsBlocked. */
    cluster_cut(&c, 2, 0, false);
    cluster_cut(&c, 2, 1, false);
    cluster_run(&c, 130000);
    ck_assert_uint_eq(starts(), _i == 0 ? 1 : 4); /* The last missed run, and three more. */
    ck_assert_uint_eq(problems_count(2), 0);
}
END_TEST

/* A partition begins just before the run is due, so that both sides create its Job. A node that
 * runs some of its pods then fails, before or after the partition ends. */
START_TEST(a_run_that_was_created_twice_does_not_start_again)
{
    const size_t first = (size_t)_i % 5, second = (first + 1) % 5;
    start(5, false);
    apply(0, "cronjobs.batch/default/c",
          "{apiVersion: batch/v1, kind: CronJob, metadata: {name: c}, spec: {schedule: '$', "
          "concurrencyPolicy: Forbid, jobTemplate: {spec: {backoffLimit: 0, completions: 12, "
          "parallelism: 12, template: {spec: {restartPolicy: Never, " CONTAINERS "}}}}}}",
          "* * * * *");
    cluster_run(&c, 59990 - cluster_now(&c, 0).wall_ms % 60000);
    for (int is_cut = 1; is_cut >= 0; is_cut--) {
        for (size_t i = 0; i < 5; i++) {
            cluster_cut(&c, first, i, is_cut && i != second);
            cluster_cut(&c, second, i, is_cut && i != first);
        }
        cluster_run(&c, 15000);
        if (is_cut == _i / 5)
            cluster_kill(&c, (first + 2) % 5);
    }
    cluster_run(&c, 60000);
    ck_assert_uint_eq(starts(), 12);
}
END_TEST

/* ---- The phase of a Pod outlasts its assignment (docs/adr/0182) */

static json_t *render_phase(void *context, const struct wire_assignment *state,
                            const char *node_name)
{
    *(enum wire_pod_phase *)context = state->phase;
    return NULL;
}

/* Asks for the Pod's state as if the peer did not know its assignment. */
static void expect_phase(size_t peer, enum wire_pod_phase expected)
{
    enum wire_pod_phase phase = WIRE_POD_PHASE_PENDING;
    struct store_object object = existing_object(c.peers[peer].core, POD);
    (void)core_pod_state(c.peers[peer].core, object.uid, NULL, render_phase, &phase);
    ck_assert_int_eq(phase, expected);
}

static size_t run_pod(const char *policy)
{
    start(3, false);
    apply(0, POD,
          "{apiVersion: v1, kind: Pod, metadata: {name: p, finalizers: [example.com/f]}, spec: "
          "{restartPolicy: $, " CONTAINERS "}}",
          policy);
    return runner();
}

START_TEST(a_pod_is_running_while_it_fails_over)
{
    const size_t peer = run_pod("Always");
    cluster_kill(&c, peer);
    for (int i = 0; i < 2000 && starts() < 2; i++) {
        cluster_run(&c, 10);
        expect_phase((peer + 1) % 3, WIRE_POD_PHASE_RUNNING);
    }
    ck_assert_uint_eq(starts(), 2);
}
END_TEST

START_TEST(a_finished_pod_does_not_run_again_without_its_node)
{
    const size_t peer = run_pod("OnFailure"), other = (peer + 1) % 3;
    report(peer, WIRE_ASSIGNMENT_STATE_SUCCEEDED);
    if (_i == 0) {
        leave(peer);
    } else {
        cluster_kill(&c, peer);
        cluster_run(&c, 20000);
        ban(other, peer);
    }
    cluster_run(&c, 200000);
    ck_assert_uint_eq(starts(), 1);
    expect_phase(other, WIRE_POD_PHASE_SUCCEEDED);
}
END_TEST

START_TEST(a_deleted_pod_fails_when_its_node_is_lost)
{
    const size_t peer = run_pod(_i == 0 ? "Always" : "Never"), other = (peer + 1) % 3;
    cluster_kill(&c, peer);
    cluster_write(&c, other, CORE_DELETE, POD, "", CORE_ACK_LOCAL, 0);
    expect_phase(other, WIRE_POD_PHASE_RUNNING);
    cluster_run(&c, 40000);
    expect_phase(other, WIRE_POD_PHASE_FAILED);
    ck_assert_uint_eq(starts(), 1);
}
END_TEST

START_TEST(a_pod_that_succeeds_after_its_verdict_stays_failed)
{
    const size_t peer = run_pod("Never");
    for (size_t i = 1; i < 3; i++)
        cluster_cut(&c, peer, (peer + i) % 3, true);
    cluster_run(&c, 340000);
    expect_phase((peer + 1) % 3, WIRE_POD_PHASE_FAILED);
    report(peer, WIRE_ASSIGNMENT_STATE_SUCCEEDED);
    for (size_t i = 1; i < 3; i++)
        cluster_cut(&c, peer, (peer + i) % 3, false);
    for (int i = 0; i < 600; i++) {
        cluster_run(&c, 100);
        expect_phase((peer + 1) % 3, WIRE_POD_PHASE_FAILED);
    }
    expect_phase(peer, WIRE_POD_PHASE_FAILED);
    ck_assert_uint_eq(c.peers[peer].pods_stopped, 1);
}
END_TEST

START_TEST(orphaning_starts_no_pod_that_lacks_its_permit)
{
    start(3, _i == 1); /* On cordoned nodes, the pod stays Pending. */
    apply_job(0, "backoffLimit: 0, suspend: true");
    cluster_kill(&c, 0);
    cluster_run(&c, 20000);
    apply_job(1, "backoffLimit: 0");
    cluster_run(&c, 10000);
    const struct core_request request = {
        .id = ++c.requests, .verb = CORE_DELETE, .key = JOB, .orphans = true};
    cluster_step(&c, 1, &(struct event){.kind = EVENT_REQUEST, .request = request});
    cluster_run(&c, 20000);
    ck_assert(!cluster_has(&c, 1, JOB));
    ck_assert_uint_eq(starts(), 0);
    CORE_OBJECTS_FOREACH (object, c.peers[1].core, "pods/") {
        ck_abort_msg("%s exists", object->key);
        break;
    }
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("core/step/run_once");
    TCase *tcase = tcase_create("run_once");
    tcase_set_timeout(tcase, 120);
    tcase_add_checked_fixture(tcase, NULL, end);
    tcase_add_loop_test(tcase, only_a_matching_toleration_delays_the_replacement, 0,
                        ARRAY_LENGTH(matches));
    tcase_add_loop_test(tcase, an_old_pod_has_its_own_toleration, 0, 2);
    tcase_add_test(tcase, banning_the_node_ends_the_wait);
    tcase_add_test(tcase, a_node_that_returns_without_its_pod_ends_the_pod_for_readers);
    tcase_add_test(tcase, a_record_that_hides_a_finished_pod_ends_it_for_readers);
    tcase_add_test(tcase, reinstalling_the_node_ends_the_wait);
    tcase_add_test(tcase, a_pod_fails_when_its_node_is_reinstalled);
    tcase_add_test(tcase, earlier_identities_do_not_put_a_cluster_in_the_minority);
    tcase_add_test(tcase, a_pod_fails_when_its_node_leaves);
    tcase_add_loop_test(tcase, a_leaving_node_waits_until_a_pod_that_cannot_move_has_stopped, 0, 2);
    tcase_add_loop_test(tcase, a_leaving_node_waits_for_a_grace_period_of_at_most_ten_minutes, 0,
                        2);
    tcase_add_test(tcase, a_leaving_node_lets_a_terminating_pod_leave_the_endpoints);
    tcase_add_test(tcase, a_pod_fails_when_its_node_is_banned);
    tcase_add_test(tcase, a_pending_pod_outlives_the_node_that_accepted_it);
    tcase_add_loop_test(tcase, a_node_that_returns_from_a_partition_fails_no_pod, 0, 2);
    tcase_add_loop_test(tcase, an_overwritten_handover_does_not_strand_the_pod, 0, 4);
    tcase_add_test(tcase, a_step_that_its_writer_has_lost_does_not_strand_the_pod);
    tcase_add_test(tcase, a_pod_needs_no_majority);
    tcase_add_loop_test(tcase, an_edit_replaces_only_a_pod_that_never_ran, 0, 2);
    tcase_add_test(tcase, a_finished_job_does_not_run_again);
    tcase_add_test(tcase, a_job_without_retries_waits_for_its_node_and_then_fails);
    tcase_add_loop_test(tcase, a_job_without_retries_fails_when_its_pod_is_gone, 0, 2);
    tcase_add_loop_test(tcase, edits_do_not_change_who_holds_an_unrecorded_permit, 0, 2);
    tcase_add_test(tcase, a_lost_index_fails_and_the_others_continue);
    tcase_add_test(tcase, a_policy_can_ask_for_a_restart_after_a_disruption);
    tcase_add_test(tcase, an_ignored_exit_code_runs_the_pod_again);
    tcase_add_test(tcase, a_suspended_job_resumes_without_a_failure);
    tcase_add_loop_test(tcase, a_resized_job_runs_its_indexes_without_a_failure, 0, 2);
    tcase_add_test(tcase, a_leaving_node_hands_over_the_permits_of_all_indexes);
    tcase_add_loop_test(tcase, a_run_that_was_created_twice_does_not_start_again, 0, 10);
    tcase_add_loop_test(tcase, a_cronjob_that_forbids_overlaps_or_retries_needs_a_majority, 0, 2);
    tcase_add_test(tcase, a_pod_is_running_while_it_fails_over);
    tcase_add_loop_test(tcase, a_finished_pod_does_not_run_again_without_its_node, 0, 2);
    tcase_add_loop_test(tcase, a_deleted_pod_fails_when_its_node_is_lost, 0, 2);
    tcase_add_test(tcase, a_pod_that_succeeds_after_its_verdict_stays_failed);
    tcase_add_loop_test(tcase, orphaning_starts_no_pod_that_lacks_its_permit, 0, 2);
    tcase_add_test(tcase, a_permit_that_precedes_the_record_of_its_holder_does_not_fail_the_pod);
    suite_add_tcase(suite, tcase);
    SRunner *tests = srunner_create(suite);
    srunner_run_all(tests, CK_NORMAL);
    int failed_count = srunner_ntests_failed(tests);
    srunner_free(tests);
    return failed_count == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
