/* Tests per-node records: assignments, statuses and declines (proto/state.md 5). */
#include <check.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/status/cause.h"
#include "base/text.h"
#include "src/core/store/records/records.h"
#include "store/loops.h"
#include "store/pod_phase.h"
#include "store/pods.h"
#include "store/revision.h"
#include "tests/unit/core/store/lib.h"

/* The local node is node 1 in generation 100. Peers have IDs from 2 up. */
static struct store *store;

static void setup(void)
{
    store = make_store_with((struct store_config){.node = 1, .generation = 100});
}

static void teardown(void)
{
    store_validate(store);
    store_free(store);
}

static enum store_verdict assignment_arrives(uint64_t node, uint64_t generation, uint64_t seq,
                                             bool released)
{
    struct wire_assignment assignment = make_assignment(node, generation, seq, 1, 9, 0);
    if (released)
        assignment.state = WIRE_ASSIGNMENT_STATE_RELEASED;
    enum store_verdict verdict = put_assignment(store, 0, &assignment);
    store_validate(store);
    return verdict;
}

static bool held(uint64_t node)
{
    uint8_t pod[16];
    fill_uid(pod, 1);
    return store_assignment(store, node, pod) != NULL;
}

static size_t shown(void)
{
    size_t count = 0;
    STORE_ASSIGNMENTS_FOREACH (assignment, store)
        ++count;
    return count;
}

START_TEST(a_uid_stays_running_after_its_separate_pod_has_ended)
{
    static const uint8_t separate_uid[16] = {7};
    struct wire_assignment winner = make_assignment(2, 5, 1, 1, 9, 0);
    struct wire_assignment loser = make_assignment(3, 5, 1, 1, 9, 0);
    loser.separate_uid = (struct bytes){separate_uid, sizeof(separate_uid)};
    put_assignment(store, 0, &winner);
    put_assignment(store, 0, &loser);
    ck_assert_int_eq(store_pod_phase(store, winner.pod_uid).phase, WIRE_POD_PHASE_PENDING);
    loser.seq++;
    loser.state = WIRE_ASSIGNMENT_STATE_RELEASED;
    loser.phase = WIRE_POD_PHASE_FAILED;
    put_assignment(store, 0, &loser);
    ck_assert_int_eq(store_pod_phase(store, winner.pod_uid).phase, WIRE_POD_PHASE_RUNNING);
}
END_TEST

struct step {
    uint64_t generation, seq;
    bool released;
    enum store_verdict verdict;
};
static const struct {
    const char *name;
    struct step steps[5];
    bool held;
} scenarios[] = {
    {"newer seq replaces", {{5, 1, false, STORE_NEW}, {5, 2, false, STORE_REPLACED}}, true},
    {"older is stale", {{5, 2, false, STORE_NEW}, {5, 1, false, STORE_STALE}}, true},
    {"equal is a duplicate", {{5, 2, false, STORE_NEW}, {5, 2, false, STORE_DUPLICATE}}, true},
    {"generation goes before seq",
     {{5, 9, false, STORE_NEW}, {6, 1, false, STORE_REPLACED}, {5, 10, false, STORE_STALE}},
     true},
    {"released is gone", {{5, 1, false, STORE_NEW}, {5, 2, true, STORE_REPLACED}}, false},
    {"and stays gone for older copies",
     {{5, 1, false, STORE_NEW}, {5, 2, true, STORE_REPLACED}, {5, 1, false, STORE_STALE}},
     false},
    {"also when its end arrives first",
     {{5, 2, true, STORE_NEW}, {5, 1, false, STORE_STALE}},
     false},
    {"one version twice: the end wins",
     {{5, 2, false, STORE_NEW}, {5, 2, true, STORE_REPLACED}, {5, 2, false, STORE_STALE}},
     false},
    {"but its node may assign it again",
     {{5, 2, true, STORE_NEW}, {5, 3, false, STORE_REPLACED}},
     true},
};

START_TEST(the_newest_record_wins)
{
    for (size_t i = 0; scenarios[_i].steps[i].seq != 0; i++) {
        const struct step *step = &scenarios[_i].steps[i];
        enum store_verdict verdict =
            assignment_arrives(2, step->generation, step->seq, step->released);
        ck_assert_msg(verdict == step->verdict, "%s, step %zu: verdict %d", scenarios[_i].name, i,
                      (int)verdict);
    }
    ck_assert_int_eq(held(2), scenarios[_i].held);
    ck_assert_uint_eq(shown(), scenarios[_i].held);
}
END_TEST

/* Fails without the first check in note_newest(). */
START_TEST(the_newest_sequence_of_a_generation_is_tracked)
{
    ck_assert_uint_eq(store_node_seq(store, 2, 5), 0);
    assignment_arrives(2, 5, 7, false);
    assignment_arrives(2, 5, 3, false);
    ck_assert_uint_eq(store_node_seq(store, 2, 5), 7);
    assignment_arrives(2, 6, 1, false);
    ck_assert_uint_eq(store_node_seq(store, 2, 6), 1);
    ck_assert_uint_eq(store_node_seq(store, 2, 5), 0);
}
END_TEST

/* Fails without the loop in incoming_drop_older(), or if check_generation() ignores the floor. */
START_TEST(a_complete_generation_ends_older_assignments)
{
    assignment_arrives(2, 5, 7, false);
    struct wire_node_status status = make_status(2, 6, 1, false);
    ck_assert_int_eq(put_status(store, &status), STORE_NEW);
    ck_assert(held(2)); /* The node may still be adopting the pod. */
    status = make_status(2, 6, 5, true);
    ck_assert_int_eq(put_status(store, &status), STORE_REPLACED);
    ck_assert(!held(2));
    struct store_change change;
    struct wire_assignment assignment = make_assignment(2, 5, 8, 1, 9, 0);
    ck_assert_int_eq(store_put_assignment(store, at_ms(0), &assignment, STORE_REMOTE, &change),
                     STORE_DEAD);
    /* A peer that still has the assignment is sent the status that ended it. */
    ck_assert(change.response);
    struct buf out = BUF_INIT, expected = BUF_INIT;
    store_put_record(store, &change, &out);
    wire_put_node_status(&expected, &status);
    ck_assert_uint_eq(out.size_bytes, expected.size_bytes);
    ck_assert_mem_eq(out.data, expected.data, out.size_bytes);
    buf_fini(&out);
    buf_fini(&expected);
    ck_assert_int_eq(assignment_arrives(2, 6, 6, false), STORE_NEW);
    ck_assert(store_assignment_is_stale(store, 2, 5) && !store_assignment_is_stale(store, 2, 6));
}
END_TEST

static bool takes_more(uint64_t node)
{
    return record_node_at(store, record_node_find(store, node))->more != NULL;
}

/* A node that has only a status uses no extra memory, even if it once had assignments, was stale or
 * was ahead of its status. Fails if record_node_release() keeps `more`. */
START_TEST(a_node_with_only_a_status_uses_no_extra_memory)
{
    struct wire_node_status first = make_status(2, 5, 5, true), next = make_status(2, 6, 2, false),
                            complete = make_status(2, 6, 3, true);
    put_status(store, &first);
    ck_assert(!takes_more(2));
    ck_assert_int_eq(assignment_arrives(2, 5, 6, false), STORE_NEW);
    ck_assert(takes_more(2));
    put_status(store, &next);
    store_set_node_stale(store, 2, 5);
    put_status(store, &complete); /* Ends the assignment. */
    ck_assert(takes_more(2));
    store_set_node_stale(store, 2, 0);
    ck_assert(!takes_more(2));
    ck_assert_uint_eq(store_node_seq(store, 2, 6), 3);
    store_validate(store);
}
END_TEST

/* A peer that sees only the next, incomplete generation must still learn that the previous one was
 * complete. Fails without keep_as_complete() or keep_older(). */
START_TEST(the_newest_complete_status_is_not_lost)
{
    struct wire_node_status complete = make_status(2, 6, 5, true),
                            next = make_status(2, 7, 1, false);
    put_status(store, &complete);
    put_status(store, &next);
    ck_assert_uint_eq(store_node_status(store, 2)->generation, 7);
    struct wire_node_status space;
    ck_assert_uint_eq(store_node_status_transient(store, 2, &space)->generation, 7);
    ck_assert_ptr_null(store_node_status_transient(store, 99, &space));
    ck_assert_int_eq(assignment_arrives(2, 5, 7, false), STORE_DEAD);
    ck_assert_int_eq(put_status(store, &complete), STORE_DUPLICATE);
    struct store *other = make_store(3);
    put_status(other, &next);
    ck_assert(store_digest(store, NULL) != store_digest(other, NULL));
    ck_assert_int_eq(put_status(other, &complete), STORE_NEW);
    ck_assert_uint_eq(store_node_status(other, 2)->generation, 7);
    ck_assert_uint_eq(store_digest(store, NULL), store_digest(other, NULL));
    struct wire_assignment assignment = make_assignment(2, 5, 7, 1, 9, 0);
    ck_assert_int_eq(put_assignment(other, 0, &assignment), STORE_DEAD);
    struct wire_node_status older = make_status(2, 6, 4, true),
                            incomplete = make_status(2, 6, 2, false);
    ck_assert_int_eq(put_status(other, &older), STORE_STALE);
    ck_assert_int_eq(put_status(other, &incomplete), STORE_STALE);
    next.assignments_complete = true;
    next.seq = 2;
    ck_assert_int_eq(put_status(other, &next), STORE_REPLACED);
    store_validate(other);
    store_free(other);
}
END_TEST

START_TEST(stale_assignments_are_stored_but_hidden)
{
    assignment_arrives(2, 5, 1, false);
    uint64_t root = store_digest(store, NULL);
    store_set_node_stale(store, 2, 5);
    ck_assert(held(2));
    ck_assert_uint_eq(shown(), 0);
    uint8_t uid[16];
    fill_uid(uid, 1);
    ck_assert_ptr_null(store_assignment_of_pod(store, uid));
    fill_uid(uid, 9);
    size_t count = 0;
    STORE_ASSIGNMENTS_FOREACH (assignment, store, .workload_uid = uid)
        ++count;
    ck_assert_uint_eq(count, 0);
    STORE_NODE_ASSIGNMENTS_FOREACH (assignment, store, 2)
        ++count;
    ck_assert_uint_eq(count, 1);
    /* Staleness is a local opinion, so it does not affect the digest. */
    ck_assert_uint_eq(store_digest(store, NULL), root);
    store_set_node_stale(store, 2, 0);
    ck_assert_uint_eq(shown(), 1);
    /* A node can be marked stale before its first record arrives. */
    store_set_node_stale(store, 3, 5);
    assignment_arrives(3, 5, 1, false);
    ck_assert_uint_eq(shown(), 1);
    assignment_arrives(3, 6, 1, false);
    ck_assert_uint_eq(shown(), 2);
}
END_TEST

/* Fails if is_stale() ignores `complete`. */
START_TEST(an_awaited_assignment_loses_its_cause_with_its_message)
{
    struct wire_assignment pod = make_assignment(2, 5, 1, 1, 9, 0);
    pod.message = bytes_of_string("x");
    pod.cause = CAUSE_AWAITS_GANG;
    put_assignment(store, 0, &pod);
    ck_assert_uint_eq(store_assignment(store, 2, pod.pod_uid)->cause, CAUSE_AWAITS_GANG);
    store_set_node_stale(store, 2, 5);
    ck_assert(store_await_assignment(store, 2, pod.pod_uid, true));
    ck_assert_uint_eq(shown(), 1);
    STORE_ASSIGNMENTS_FOREACH (assignment, store)
        ck_assert_uint_eq(assignment->cause, CAUSE_NONE);
}
END_TEST

START_TEST(finished_assignments_outlive_their_node)
{
    struct wire_assignment assignment = make_assignment(2, 5, 1, 1, 9, 0);
    store_set_node_stale(store, 2, 5);
    static const struct {
        enum wire_assignment_state state;
        size_t shown;
    } rows[] = {{WIRE_ASSIGNMENT_STATE_RUNNING, 0},
                {WIRE_ASSIGNMENT_STATE_SUCCEEDED, 1},
                {WIRE_ASSIGNMENT_STATE_FAILED, 1}};
    for (size_t i = 0; i < ARRAY_LENGTH(rows); i++) {
        assignment.state = rows[i].state;
        assignment.seq++;
        put_assignment(store, 0, &assignment);
        ck_assert_uint_eq(shown(), rows[i].shown);
    }
}
END_TEST

/* ---- revisions, which increase with a workload's assignments and identify the version that was
 * read */

START_TEST(assignments_raise_the_revision_of_their_workload)
{
    struct wire_object object = make_object("deployments.apps/default/a", 10, 2, 0, 9, "{}");
    struct wire_assignment assignment = make_assignment(2, 5, hlc_at(500), 1, 9, 0);
    put_object(store, &object);
    const struct store_object *held = store_object(store, "deployments.apps/default/a");
    ck_assert_uint_eq(store_revision(store, held), hlc_at(10));
    put_assignment(store, 500, &assignment);
    uint64_t running = store_revision(store, held);
    ck_assert_uint_gt(running, hlc_at(500));
    ck_assert_uint_lt(running, hlc_at(501));
    ck_assert(revision_matches(running, hlc_at(10)));
    ck_assert(revision_matches(hlc_at(10), hlc_at(10)));
    ck_assert(!revision_matches(running, hlc_at(11))); /* A concurrent write on another node. */
    ck_assert(!revision_matches(hlc_at(9), hlc_at(10)));
    /* A raised revision still matches its version. */
    ck_assert_uint_gt(revision_raise(hlc_at(10), hlc_at(10)), hlc_at(10));
    ck_assert(revision_matches(revision_raise(hlc_at(10), hlc_at(10)), hlc_at(10)));
    ck_assert(revision_matches(revision_raise(running, running), hlc_at(10)));
    /* The revision does not decrease when the pod is gone. */
    assignment.seq = hlc_at(700);
    assignment.state = WIRE_ASSIGNMENT_STATE_RELEASED;
    put_assignment(store, 700, &assignment);
    ck_assert_uint_gt(store_revision(store, held), running);
}
END_TEST

/* ---- lookup by pod name, and paginated iteration */

struct names {
    size_t count, max;
    struct store_assignment_cursor place;
};

static bool take_some(void *context, const struct wire_assignment *assignment)
{
    struct names *names = context;
    names->place = (struct store_assignment_cursor){.ordinal = assignment->slot.ordinal,
                                                    .node = assignment->node};
    memcpy(names->place.workload_uid, assignment->slot.workload_uid, 16);
    memcpy(names->place.pod_uid, assignment->pod_uid, 16);
    return ++names->count % names->max != 0;
}

START_TEST(assignments_are_visited_in_pages)
{
    for (uint8_t i = 0; i < 10; i++) {
        struct wire_assignment assignment = make_assignment(2, 5, 1 + i, 1 + i, 9 + i % 3, i);
        put_assignment(store, 0, &assignment);
    }
    struct names names = {.max = 3};
    for (size_t before = SIZE_MAX; before != names.count;) {
        before = names.count;
        STORE_ASSIGNMENTS_FOREACH (each, store, .after = &names.place)
            if (!take_some(&names, each))
                break;
    }
    ck_assert_uint_eq(names.count, 10);
}
END_TEST

START_TEST(assignments_are_found_by_pod_name)
{
    struct wire_assignment assignment = make_assignment(2, 5, 1, 1, 9, 0);
    struct names names = {.max = 10};
    assignment.workload_key = (struct bytes){(const uint8_t *)"deployments.apps/lab/web", 24};
    assignment.pod_name = (struct bytes){(const uint8_t *)"web-1", 5};
    put_assignment(store, 0, &assignment);
    store_each_assignment_by_name(store, "lab", "web-1", take_some, &names);
    ck_assert_uint_eq(names.count, 1);
    store_each_assignment_by_name(store, "default", "web-1", take_some, &names);
    store_each_assignment_by_name(store, "la", "web-1", take_some, &names);
    store_each_assignment_by_name(store, "lab", "we", take_some, &names);
    ck_assert_uint_eq(names.count, 1);
}
END_TEST

START_TEST(the_indexes_by_name_agree_with_a_scan)
{
    char key[64];
    for (unsigned i = 0; i < 400; i++) {
        const uint8_t pod = (uint8_t)(1 + i * 7 % 101), workload = (uint8_t)(1 + pod % 37);
        struct wire_assignment next = make_assignment(2, 5, 1 + i, pod, workload, pod);
        TEXT_FORMAT(key, "%s/n%d/w%d", workload % 2 ? "jobs.batch" : "pods", workload % 3,
                    workload);
        next.workload_key = bytes_of_string(key);
        next.state = i % 5 == 0   ? WIRE_ASSIGNMENT_STATE_RELEASED
                     : i % 3 == 0 ? WIRE_ASSIGNMENT_STATE_SUCCEEDED
                                  : next.state;
        put_assignment(store, 0, &next);
        if (i % 150 == 149)
            store_drop_node(store, 2);
        struct store_assignments_walk walk = {.store = store};
        struct names all = {.max = 999}, named = {.max = 999};
        store_each_assignment_by_name(store, "n1", NULL, take_some, &all);
        store_each_assignment_by_name(store, "n1", "w13-x", take_some, &named);
        STORE_ASSIGNMENTS_FOREACH (each, store) {
            const uint32_t ordinal = each->slot.ordinal, owner = 1 + ordinal % 37;
            all.count -= owner % 3 == 1;
            named.count -= owner == 1 || owner == 13;
            if (owner % 3 == 1 &&
                (owner % 2 == 0 || each->state != WIRE_ASSIGNMENT_STATE_SUCCEEDED))
                ck_assert_uint_eq(store_next_pod(&walk, "n1", true)->slot.ordinal, ordinal);
        }
        ck_assert(store_next_pod(&walk, "n1", true) == NULL && all.count == 0 && named.count == 0);
    }
}
END_TEST

/* ---- the local node's assignments */

START_TEST(local_assignments_received_from_peers)
{
    struct wire_assignment assignment = make_assignment(0, 0, 0, 1, 9, 0);
    struct store_change change;
    ck_assert_int_eq(store_write_assignment(store, at_ms(0), &assignment, &change), STORE_NEW);
    ck_assert_uint_eq(assignment.node, 1);
    ck_assert_uint_eq(assignment.node_generation, 100);
    ck_assert_uint_eq(change.persists_count, 1);
    ck_assert_int_eq(change.persists[0].table, EFFECT_TABLE_ASSIGNMENT);
    ck_assert_int_eq(assignment_arrives(1, 100, assignment.seq, false), STORE_DUPLICATE);
    ck_assert_int_eq(assignment_arrives(1, 99, 5, false), STORE_STALE);
    /* An unknown assignment, and one that is newer than ours. Fails if incoming_foreign_own()
     * stores them. */
    struct wire_assignment unknown = make_assignment(1, 99, 50, 2, 9, 1);
    ck_assert_int_eq(store_put_assignment(store, at_ms(0), &unknown, STORE_REMOTE, &change),
                     STORE_FOREIGN_OWN);
    ck_assert_uint_eq(shown(), 1);
    ck_assert_int_eq(assignment_arrives(1, 100, hlc_at(1000), false), STORE_FOREIGN_OWN);
    /* Our next record supersedes it. */
    struct wire_assignment released;
    ck_assert_int_eq(store_release_foreign(store, at_ms(0), &unknown, &released, &change),
                     STORE_NEW);
    ck_assert_uint_gt(released.seq, hlc_at(1000));
    ck_assert(change.spread);
    ck_assert_int_eq(put_assignment(store, 0, &unknown), STORE_STALE);
    /* The release of an unknown assignment is ignored. */
    unknown = make_assignment(1, 99, 50, 3, 9, 1);
    unknown.state = WIRE_ASSIGNMENT_STATE_RELEASED;
    ck_assert_int_eq(put_assignment(store, 0, &unknown), STORE_STALE);
}
END_TEST

START_TEST(local_assignments_are_persisted_and_erased)
{
    struct wire_assignment assignment = make_assignment(0, 0, 0, 1, 9, 0);
    struct store_change change;
    /* An assignment restored from the previous run. */
    struct wire_assignment old = make_assignment(1, 99, 7, 2, 9, 1);
    ck_assert_int_eq(store_put_assignment(store, at_ms(0), &old, STORE_DISK, &change), STORE_NEW);
    store_write_assignment(store, at_ms(0), &assignment, &change);
    assignment.state = WIRE_ASSIGNMENT_STATE_RELEASED;
    store_write_assignment(store, at_ms(0), &assignment, &change);
    ck_assert_uint_eq(change.persists_count, 1);
    ck_assert_uint_eq(change.persists[0].payload.size_bytes, 0);
    /* When adoption completes, unadopted assignments are removed from memory and disk. */
    struct wire_node_status status = make_status(0, 0, 0, true);
    store_write_node_status(store, at_ms(0), &status, &change);
    ck_assert(change.visible);
    ck_assert_uint_eq(change.persists_count, 1);
    ck_assert_mem_eq(change.persists[0].key.data, old.pod_uid, 16);
    ck_assert_uint_eq(change.persists[0].payload.size_bytes, 0);
    ck_assert_uint_eq(shown(), 0);
    /* Assignments of other nodes are not persisted. */
    struct wire_assignment theirs = make_assignment(2, 5, 1, 4, 9, 0);
    store_put_assignment(store, at_ms(0), &theirs, STORE_REMOTE, &change);
    ck_assert_uint_eq(change.persists_count, 0);
}
END_TEST

START_TEST(local_status_received_from_peers)
{
    struct wire_node_status old = make_status(1, 99, 5, true), same = make_status(1, 100, 9, false);
    ck_assert_int_eq(put_status(store, &old), STORE_NEW);
    ck_assert_int_eq(put_status(store, &same), STORE_FOREIGN_OWN);
    struct wire_node_status status = make_status(0, 0, 0, false);
    struct store_change change;
    ck_assert_int_eq(store_write_node_status(store, at_ms(0), &status, &change), STORE_REPLACED);
    ck_assert_uint_gt(status.seq, 9);
    ck_assert_int_eq(put_status(store, &same), STORE_STALE);
}
END_TEST

/* An assignment read from the store can be changed and written back. */
START_TEST(returned_assignments_can_be_written_back)
{
    struct wire_assignment assignment = make_assignment(0, 0, 0, 1, 9, 0);
    struct store_change change;
    store_write_assignment(store, at_ms(0), &assignment, &change);
    uint8_t pod[16];
    fill_uid(pod, 1);
    for (int i = 0; i < 100; i++) {
        struct wire_assignment next = *store_assignment_of_pod(store, pod);
        next.ready = i % 2 == 0;
        ck_assert_int_eq(store_write_assignment(store, at_ms(0), &next, &change), STORE_REPLACED);
        ck_assert_int_eq(memcmp(change.assignment->pod_name.data, "web-1", 5), 0);
        ck_assert_int_eq(store_assignment_of_pod(store, pod)->ready, next.ready);
    }
}
END_TEST

/* ---- declines */

static bool count_decline(void *context, const struct wire_decline *decline,
                          boot_ms_t until_boot_ms)
{
    ++*(size_t *)context;
    return true;
}

static size_t declines_at(uint64_t ms)
{
    struct wire_slot slot = {.ordinal = 0};
    fill_uid(slot.workload_uid, 9);
    size_t count = 0;
    store_each_decline_of_slot(store, at_ms(ms), &slot, count_decline, &count);
    return count;
}

/* If expire_decline() dropped the record, the last two calls would return STORE_NEW. */
START_TEST(declines_expire)
{
    struct wire_decline decline = make_decline(2, 5, 1, 9, 0, 1000);
    ck_assert_int_eq(put_decline(store, 0, &decline), STORE_NEW);
    ck_assert_uint_eq(declines_at(999), 1);
    ck_assert_uint_eq(declines_at(1000), 0);
    ck_assert_int_eq(put_decline(store, 500, &decline),
                     STORE_DUPLICATE); /* A duplicate does not extend it. */
    ck_assert_uint_eq(store_deadline(store), at_ms(1000).boot_ms);
    store_tick(store, at_ms(1000));
    store_validate(store);
    ck_assert_uint_eq(declines_at(0), 0);
    ck_assert_int_eq(put_decline(store, 1500, &decline), STORE_DUPLICATE);
    ck_assert_uint_eq(declines_at(1500), 0);
    struct wire_decline older = make_decline(2, 4, 9, 9, 0, 1000),
                        newer = make_decline(2, 5, 2, 9, 0, 1000);
    ck_assert_int_eq(put_decline(store, 1500, &older), STORE_STALE);
    ck_assert_int_eq(put_decline(store, 1500, &newer), STORE_REPLACED);
    ck_assert_uint_eq(declines_at(2499), 1);
    store_set_node_stale(store, 2, 5);
    ck_assert_uint_eq(declines_at(2000), 0);
    store_set_node_stale(store, 2, 0);
    store_tick(store, at_ms(2500));
    store_tick(store, at_ms(2500 + STORE_TOMBSTONE_KEEP_MS));
    ck_assert_uint_eq(store_deadline(store), BOOT_MS_NEVER);
    struct store_stats stats;
    store_stats(store, &stats);
    ck_assert_uint_eq(stats.nodes, 0);
}
END_TEST

START_TEST(declines_of_an_earlier_generation_are_dropped)
{
    struct wire_decline decline = make_decline(2, 5, 1, 9, 0, 100000);
    put_decline(store, 0, &decline);
    struct wire_node_status status = make_status(2, 6, 1, true);
    put_status(store, &status);
    ck_assert_uint_eq(declines_at(1), 0);
    ck_assert_int_eq(put_decline(store, 0, &decline), STORE_DEAD);
    struct wire_decline own = make_decline(1, 100, 1, 9, 0, 1000);
    ck_assert_int_eq(put_decline(store, 0, &own), STORE_STALE);
    struct store_change change;
    ck_assert_int_eq(store_write_decline(store, at_ms(0), &own, &change), STORE_NEW);
    ck_assert_uint_eq(declines_at(1), 1);
}
END_TEST

/* ---- forgetting nodes */

START_TEST(a_forgotten_node_does_not_reappear)
{
    uint64_t root = store_digest(store, NULL);
    struct wire_node_status status = make_status(2, 5, 3, true);
    assignment_arrives(2, 5, 1, false);
    put_status(store, &status);
    store_set_node_stale(store, 2, 5);
    store_forget_node(store, at_ms(0), 2);
    store_validate(store);
    ck_assert_uint_eq(store_digest(store, NULL), root);
    ck_assert(!held(2));
    /* Without `rejected_generation`, both would be STORE_NEW. */
    ck_assert_int_eq(assignment_arrives(2, 5, 1, false), STORE_DEAD);
    ck_assert_int_eq(put_status(store, &status), STORE_DEAD);
    ck_assert_int_eq(assignment_arrives(2, 6, 1, false), STORE_NEW); /* The node has restarted. */
    store_tick(store, at_ms(STORE_TOMBSTONE_KEEP_MS));
    ck_assert_int_eq(put_status(store, &status), STORE_NEW);
    store_forget_node(store, at_ms(0), 77); /* An unknown node. */
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("core/store/assignments");
    TCase *tcase = tcase_create("assignments");
    tcase_set_timeout(tcase, 60);
    tcase_add_checked_fixture(tcase, setup, teardown);
    suite_add_tcase(suite, tcase);
    tcase_add_test(tcase, a_uid_stays_running_after_its_separate_pod_has_ended);
    tcase_add_loop_test(tcase, the_newest_record_wins, 0, ARRAY_LENGTH(scenarios));
    tcase_add_test(tcase, the_newest_sequence_of_a_generation_is_tracked);
    tcase_add_test(tcase, a_complete_generation_ends_older_assignments);
    tcase_add_test(tcase, a_node_with_only_a_status_uses_no_extra_memory);
    tcase_add_test(tcase, the_newest_complete_status_is_not_lost);
    tcase_add_test(tcase, stale_assignments_are_stored_but_hidden);
    tcase_add_test(tcase, an_awaited_assignment_loses_its_cause_with_its_message);
    tcase_add_test(tcase, finished_assignments_outlive_their_node);
    tcase_add_test(tcase, assignments_raise_the_revision_of_their_workload);
    tcase_add_test(tcase, assignments_are_visited_in_pages);
    tcase_add_test(tcase, assignments_are_found_by_pod_name);
    tcase_add_test(tcase, the_indexes_by_name_agree_with_a_scan);
    tcase_add_test(tcase, local_assignments_received_from_peers);
    tcase_add_test(tcase, local_assignments_are_persisted_and_erased);
    tcase_add_test(tcase, local_status_received_from_peers);
    tcase_add_test(tcase, returned_assignments_can_be_written_back);
    tcase_add_test(tcase, declines_expire);
    tcase_add_test(tcase, declines_of_an_earlier_generation_are_dropped);
    tcase_add_test(tcase, a_forgotten_node_does_not_reappear);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
