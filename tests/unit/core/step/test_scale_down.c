/* Tests which pods a scale-down stops (proto/placement.md 8.3), and the limits of a plan (5). */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/bytes.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "model/load.h"
#include "shoal/pod_objects.h"
#include "tests/unit/core/existing_object.h"
#include "tests/unit/core/step/cluster.h"

#define PEERS    3
#define DECISION "scaledecisions.shoal.dev/default/deployment.w"
#define COST     "controller.kubernetes.io/pod-deletion-cost"

static const struct kind {
    const char *key, *type, *selector;
} kinds[] = {
    {"deployments.apps/default/w", "apps/v1, kind: Deployment", "{matchLabels: {a: b}}"},
    {"replicasets.apps/default/w", "apps/v1, kind: ReplicaSet", "{matchLabels: {a: b}}"},
    {"replicationcontrollers/default/w", "v1, kind: ReplicationController", "{a: b}"},
};

static struct cluster c;
static const struct kind *kind;
static const char *image, *template_annotations;
static const char *spec_fields; /* YAML, each followed by a comma. */

static void setup(void)
{
    kind = &kinds[0];
    image = "i:1";
    template_annotations = spec_fields = "";
    cluster_init(&c, PEERS, 1000);
    c.pods_run = true;
    for (size_t i = 0; i < PEERS; i++)
        cluster_start(&c, i);
    cluster_agree(&c, 10000);
    cluster_run(&c, 40000); /* No node is new any longer, so no pod is rebalanced. */
}

static void teardown(void)
{
    for (size_t i = 0; i < PEERS; i++)
        if (c.peers[i].core != NULL)
            core_validate(c.peers[i].core);
    cluster_fini(&c);
}

/* Free the result with `mem_free`. */
static char *body_of(int replicas)
{
    char text[512];
    struct model_objects objects;
    struct model_issues issues;
    TEXT_FORMAT(text,
                "{apiVersion: %s, metadata: {name: w}, spec: {%sreplicas: %d, selector: %s, "
                "template: {metadata: {labels: {a: b}, annotations: {%s}}, spec: {containers: "
                "[{name: c, image: '%s'}]}}}}",
                kind->type, spec_fields, replicas, kind->selector, template_annotations, image);
    ck_assert_int_eq(model_load(text, strlen(text), NULL, NULL, &objects, &issues), 0);
    char *body = mem_strdup(objects.items[0].canonical);
    model_objects_fini(&objects);
    model_issues_fini(&issues);
    return body;
}

static void scale_at(size_t peer, int replicas, uint64_t run_ms)
{
    char *body = body_of(replicas);
    cluster_write(&c, peer, CORE_APPLY, kind->key, body, CORE_ACK_LOCAL, 0);
    mem_free(body);
    cluster_run(&c, run_ms);
}

static void scale(int replicas)
{
    scale_at(0, replicas, 2000);
}

struct pod {
    uint32_t slot;
    size_t peer;
    uint8_t uid[16];
};

static struct pod pod_in(uint32_t slot)
{
    struct pod pod = {.slot = slot, .peer = PEERS};
    STORE_ASSIGNMENTS_FOREACH (assignment, core_store(c.peers[0].core)) {
        pod.peer =
            assignment->slot.ordinal == pod.slot ? assignment->node - c.peers[0].node : PEERS;
        memcpy(pod.uid, assignment->pod_uid, sizeof(pod.uid));
        if (pod.peer != PEERS)
            break;
    }
    ck_assert_uint_lt(pod.peer, PEERS);
    return pod;
}

static void report(uint32_t slot, enum wire_assignment_state state, bool ready)
{
    const struct pod pod = pod_in(slot);
    struct event event = {.kind = EVENT_POD_STATUS, .pod = {.state = state, .ready = ready}};
    memcpy(event.pod.pod_uid, pod.uid, sizeof(pod.uid));
    cluster_step(&c, pod.peer, &event);
    cluster_run(&c, 100);
}

static void set_ready(uint32_t slot, bool ready)
{
    report(slot, WIRE_ASSIGNMENT_STATE_RUNNING, ready);
}

static void set_cost(uint32_t slot, const char *cost)
{
    const struct wire_assignment *pod = core_assignment_of_pod(c.peers[0].core, pod_in(slot).uid);
    struct buf mirror = BUF_INIT;
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    TEXT_FORMAT(key, "pods/default/%.*s", (int)pod->pod_name.size_bytes,
                (const char *)pod->pod_name.data);
    ck_assert(core_pod_mirror(c.peers[0].core, pod, &mirror));
    json_t *json = model_body_parse((struct bytes){mirror.data, mirror.size_bytes});
    json_object_set_new(json_object_get(json, "metadata"), "annotations",
                        json_pack("{s:s}", COST, cost));
    char *body = json_dumps(json, JSON_COMPACT | JSON_SORT_KEYS);
    cluster_write(&c, 0, CORE_APPLY, key, body, CORE_ACK_LOCAL, 0);
    cluster_run(&c, 100);
    free(body);
    json_decref(json);
    buf_fini(&mirror);
}

/* Asserts the slots that have a pod, one digit each, and how many pods have ever started. */
static void expect_at(int line, const char *slots, uint64_t started)
{
    uint64_t starts = 0;
    for (size_t i = 0; i < PEERS; i++) {
        struct buf found = BUF_INIT;
        if (c.peers[i].core != NULL)
            STORE_ASSIGNMENTS_FOREACH (assignment, core_store(c.peers[i].core))
                buf_printf(&found, "%u", assignment->slot.ordinal);
        ck_assert_msg(c.peers[i].core == NULL || string_equal(buf_text(&found), slots),
                      "line %d: peer %zu has the slots %s", line, i, buf_text(&found));
        starts += c.peers[i].pods_started;
        buf_fini(&found);
    }
    ck_assert_msg(starts == started, "line %d: %u pods started", line, (unsigned)starts);
}
#define EXPECT(slots, started) expect_at(__LINE__, slots, started)

/* Leaves one replica of three, in slot 2. */
static void keep_last_slot(void)
{
    scale(3);
    set_ready(0, false);
    set_ready(1, false);
    scale(1);
    EXPECT("2", 3);
}

START_TEST(the_only_ready_pod_stays)
{
    const uint32_t ready = (uint32_t)_i % 3;
    kind = &kinds[_i / 3];
    scale(3);
    for (uint32_t slot = 0; slot < 3; slot++)
        set_ready(slot, slot == ready);
    scale(1);
    cluster_run(&c, 70000);
    EXPECT(((char[]){(char)('0' + ready), '\0'}), 3);
}
END_TEST

START_TEST(readiness_matters_more_than_cost_and_cost_more_than_age)
{
    template_annotations = COST ": '5'";
    scale(4);
    set_cost(0, "-1");
    set_cost(1, "100");
    set_cost(2, "3");
    set_ready(1, false);
    set_ready(3, false);
    set_ready(3, true);
    scale(3);
    EXPECT("023", 4);
    scale(2);
    EXPECT("23", 4);
    scale(1);
    EXPECT("3", 4);
}
END_TEST

START_TEST(the_pod_that_became_ready_last_goes_first)
{
    scale(3);
    set_ready(1, false);
    set_ready(1, true);
    scale(2);
    EXPECT("02", 3);
}
END_TEST

START_TEST(the_remaining_pods_are_spread)
{
    scale(8);
    scale(3);
    for (size_t i = 0; i < PEERS; i++)
        ck_assert_uint_eq(c.peers[i].pods_count, 1);
}
END_TEST

START_TEST(the_replacement_of_a_lost_pod_goes_first)
{
    scale(3);
    const size_t victim = pod_in(0).peer == 0 ? pod_in(1).peer : pod_in(0).peer;
    const char *others = pod_in(0).peer == 0 ? "02" : "12";
    cluster_kill(&c, victim);
    cluster_run(&c, 10000);
    scale(2);
    EXPECT(others, 4);
}
END_TEST

START_TEST(gaps_are_filled_first_and_rollouts_skip_them)
{
    keep_last_slot();
    scale(2);
    EXPECT("02", 4);
    image = "i:2";
    scale_at(1, 2, 5000);
    EXPECT("02", 6);
    scale(0);
    scale(1);
    EXPECT("0", 7);
}
END_TEST

START_TEST(a_scale_down_with_a_new_template_keeps_the_ready_pod)
{
    scale(3);
    set_ready(0, false);
    set_ready(1, false);
    image = "i:2";
    scale_at(1, 1, 5000);
    EXPECT("2", 4);
}
END_TEST

START_TEST(an_autoscaler_keeps_ready_pods_also_when_it_is_deleted)
{
    scale(1);
    cluster_write(&c, 1, CORE_APPLY, DECISION, "{\"spec\":{\"replicas\":3}}", CORE_ACK_LOCAL, 0);
    cluster_run(&c, 3000);
    set_ready(0, false);
    cluster_write(&c, 1, CORE_APPLY, DECISION, "{\"spec\":{\"replicas\":2}}", CORE_ACK_LOCAL, 0);
    cluster_run(&c, 500);
    EXPECT("12", 3);
    set_ready(1, false);
    cluster_write(&c, 2, CORE_DELETE, DECISION, "", CORE_ACK_LOCAL, 0);
    cluster_run(&c, 8000);
    EXPECT("2", 3);
}
END_TEST

/* Only its own node knows that a pod is unready, which matters if that is the coordinator. */
START_TEST(nodes_with_different_views_stop_the_same_pod)
{
    scale(3);
    const size_t holder = pod_in((uint32_t)_i).peer, writer = (holder + 1) % PEERS;
    for (size_t i = 0; i < PEERS; i++)
        c.cut[holder][i] = true;
    set_ready((uint32_t)_i, false);
    scale_at(writer, 2, 100);
    for (size_t i = 0; i < PEERS; i++)
        c.cut[holder][i] = false;
    cluster_run(&c, 70000);
    static const char *const others[] = {"12", "02", "01"};
    bool knows = false;
    CORE_OBJECTS_FOREACH (plan, c.peers[0].core, "jobprogresses.shoal.dev/")
        knows = plan->version.node == c.peers[holder].node;
    EXPECT(knows ? others[_i] : "01", 3);
}
END_TEST

/* Of two adopted Pods and one own pod, only the one with the loop's index is Ready. */
START_TEST(adopted_pods_are_ranked_with_the_others)
{
    uint8_t uids[3][16];
    kind = &kinds[1];
    for (int i = 0; i < 2; i++) {
        char key[32], text[160];
        struct model_objects objects;
        struct model_issues issues;
        TEXT_FORMAT(key, "pods/default/p%d", i);
        TEXT_FORMAT(text,
                    "{apiVersion: v1, kind: Pod, metadata: {name: p%d, labels: {a: b}}, spec: "
                    "{containers: [{name: c, image: i}]}}",
                    i);
        ck_assert_int_eq(model_load(text, strlen(text), NULL, NULL, &objects, &issues), 0);
        cluster_write(&c, 0, CORE_APPLY, key, objects.items[0].canonical, CORE_ACK_LOCAL, 0);
        model_objects_fini(&objects);
        model_issues_fini(&issues);
    }
    cluster_run(&c, 2000);
    scale_at(0, 3, 5000);
    for (int i = 0; i < 3; i++) {
        struct event event = {.kind = EVENT_POD_STATUS,
                              .pod = {.state = WIRE_ASSIGNMENT_STATE_RUNNING}};
        struct store_object object = existing_object(c.peers[0].core, i == 0   ? "pods/default/p0"
                                                                      : i == 1 ? "pods/default/p1"
                                                                               : kind->key);
        STORE_ASSIGNMENTS_FOREACH (assignment, core_store(c.peers[0].core),
                                   .workload_uid = object.uid) {
            memcpy(uids[i], assignment->pod_uid, sizeof(assignment->pod_uid));
            break;
        }
        memcpy(event.pod.pod_uid, uids[i], sizeof(uids[i]));
        if (i != _i)
            cluster_step(&c,
                         core_assignment_of_pod(c.peers[0].core, uids[i])->node - c.peers[0].node,
                         &event);
    }
    cluster_run(&c, 500);
    scale_at(1, 1, 10000);
    for (int i = 0; i < 3; i++)
        ck_assert_int_eq(core_assignment_of_pod(c.peers[2].core, uids[i]) != NULL, i == _i);
    ck_assert_uint_eq(c.peers[0].pods_count + c.peers[1].pods_count + c.peers[2].pods_count, 1);
}
END_TEST

START_TEST(a_plan_names_the_pods_that_would_stop)
{
    keep_last_slot();
    scale(2);
    set_ready(0, false);
    char *body = body_of(1);
    json_t *plan = core_plan(c.peers[1].core, kind->key, bytes_of_string(body));
    ck_assert_uint_eq(json_array_size(plan), 2);
    ck_assert_int_eq(field_number(json_array_get(plan, 0), "slot", -1), 2);
    ck_assert_str_eq(field_text(json_array_get(plan, 0), "action"), "stays");
    ck_assert_str_eq(field_text(json_array_get(plan, 1), "action"), "stops");
    json_decref(plan);
    mem_free(body);
}
END_TEST

/* The pods of the slots that the plan has dropped are old pods too. */
START_TEST(recreate_waits_for_the_pods_that_were_scaled_down)
{
    spec_fields = "strategy: {type: Recreate}, ";
    scale(2);
    c.pods_linger = true;
    image = "i:2";
    scale(_i);
    scale(1);
    report(0, WIRE_ASSIGNMENT_STATE_RELEASED, false);
    cluster_run(&c, 10000);
    EXPECT("1", 2);
    report(1, WIRE_ASSIGNMENT_STATE_RELEASED, false);
    cluster_run(&c, 10000);
    EXPECT("0", 3);
}
END_TEST

/* A pause scales a rollout to replicas + maxSurge, but a quota is charged only for the replicas. */
START_TEST(a_paused_surge_does_not_escape_a_quota)
{
    const bool has_quota = _i == 1;
    if (has_quota)
        cluster_write(&c, 0, CORE_APPLY, "resourcequotas/default/q",
                      "{\"apiVersion\":\"v1\",\"kind\":\"ResourceQuota\",\"metadata\":{\"name\":"
                      "\"q\",\"namespace\":\"default\"},\"spec\":{\"hard\":{\"pods\":\"2\"}}}",
                      CORE_ACK_LOCAL, 0);
    spec_fields = "strategy: {rollingUpdate: {maxSurge: 20}}, ";
    scale(2);
    c.pods_stay_unready = true;
    image = "i:2";
    scale(2);
    EXPECT("0011", 4);
    spec_fields = "paused: true, strategy: {rollingUpdate: {maxSurge: 20}}, ";
    scale_at(0, 2, 10000);
    ck_assert_uint_eq(c.peers[0].pods_count + c.peers[1].pods_count + c.peers[2].pods_count,
                      has_quota ? 4 : 22);
}
END_TEST

/* There are more edits than a plan has room for, and each arrives at another node. */
START_TEST(a_burst_of_edits_ends_with_the_last_one)
{
    char name[8];
    scale(3);
    c.pods_stay_unready = true;
    image = name;
    for (int i = 2; i < 40; i++) {
        TEXT_FORMAT(name, "i:%d", i);
        scale_at((size_t)i % PEERS, 3 + i % 3, (uint64_t)_i * 100 + 5);
    }
    c.pods_stay_unready = false;
    image = "i:0";
    scale_at(0, 3, 20000);
    json_auto_t *status =
        core_workload_status(c.peers[1].core, existing_object(c.peers[1].core, kind->key).uid);
    ck_assert_int_eq(field_number(status, "replicas", -1), 3);
    ck_assert_int_eq(field_number(status, "updatedReplicas", -1), 3);
    ck_assert_int_eq(field_number(status, "availableReplicas", -1), 3);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("core/step/scale_down");
    TCase *tcase = tcase_create("scale_down");
    tcase_set_timeout(tcase, 120);
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_loop_test(tcase, the_only_ready_pod_stays, 0, 9);
    tcase_add_test(tcase, readiness_matters_more_than_cost_and_cost_more_than_age);
    tcase_add_test(tcase, the_pod_that_became_ready_last_goes_first);
    tcase_add_test(tcase, the_remaining_pods_are_spread);
    tcase_add_test(tcase, the_replacement_of_a_lost_pod_goes_first);
    tcase_add_test(tcase, gaps_are_filled_first_and_rollouts_skip_them);
    tcase_add_test(tcase, a_scale_down_with_a_new_template_keeps_the_ready_pod);
    tcase_add_test(tcase, an_autoscaler_keeps_ready_pods_also_when_it_is_deleted);
    tcase_add_loop_test(tcase, nodes_with_different_views_stop_the_same_pod, 0, 3);
    tcase_add_loop_test(tcase, adopted_pods_are_ranked_with_the_others, 0, 3);
    tcase_add_test(tcase, a_plan_names_the_pods_that_would_stop);
    tcase_add_loop_test(tcase, recreate_waits_for_the_pods_that_were_scaled_down, 0, 2);
    tcase_add_loop_test(tcase, a_paused_surge_does_not_escape_a_quota, 0, 2);
    tcase_add_loop_test(tcase, a_burst_of_edits_ends_with_the_last_one, 0, 3);
    suite_add_tcase(suite, tcase);
    SRunner *tests = srunner_create(suite);
    srunner_run_all(tests, CK_NORMAL);
    int failed_count = srunner_ntests_failed(tests);
    srunner_free(tests);
    return failed_count == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
