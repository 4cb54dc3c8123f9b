/* Tests coordinated writes (proto/commits.md). */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/hash.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/object/status_register.h"
#include "shoal/coordinator.h"
#include "shoal/majority.h"
#include "shoal/quotas.h"
#include "store/hlc.h"
#include "tests/unit/core/existing_object.h"
#include "tests/unit/core/step/cluster.h"

#define KEY "configmaps/default/shared"
/* Longer than the time after a membership change in which keys are fetched first. */
#define SETTLED_MS 31000

static struct cluster c;
/* The coordinator of KEY and the two other peers. */
static size_t first, a, b;

static size_t coordinator_at(size_t peer)
{
    return (size_t)(core_coordinator(c.peers[peer].core, KEY) - c.peers[0].node);
}

static void start(void)
{
    cluster_init(&c, 3, 1000);
    for (size_t i = 0; i < 3; i++)
        cluster_start(&c, i);
    cluster_agree(&c, 10000);
    cluster_run(&c, SETTLED_MS);
    first = coordinator_at(0);
    a = (first + 1) % 3;
    b = (first + 2) % 3;
}

static void end(void)
{
    cluster_fini(&c);
}

static uint64_t send_request(size_t peer, struct core_request request, const char *body)
{
    request.id = ++c.requests;
    request.key = request.key != NULL ? request.key : KEY;
    request.body = (struct bytes){(const uint8_t *)body, strlen(body)};
    cluster_step(&c, peer, &(struct event){.kind = EVENT_REQUEST, .request = request});
    cluster_step(&c, peer, &(struct event){.kind = EVENT_TIMER}); /* Sends its first messages. */
    return request.id;
}

static uint64_t version_at(size_t peer)
{
    const struct store_object *object = core_get(c.peers[peer].core, KEY);
    return object != NULL ? object->version.hlc : 0;
}

/* Writes on the condition that the peer's version is the newest. */
static uint64_t swap(size_t peer, const char *body)
{
    return send_request(peer,
                        (struct core_request){.verb = CORE_APPLY,
                                              .commit = CORE_COMMIT_COORDINATED,
                                              .has_base = true,
                                              .base_hlc = version_at(peer)},
                        body);
}

static enum error_code await(uint64_t request, uint64_t at_most_ms)
{
    for (uint64_t i = 0; i < at_most_ms && cluster_response(&c, request) == NULL; i++)
        cluster_run(&c, 1);
    ck_assert_msg(cluster_response(&c, request) != NULL, "no response to request %d", (int)request);
    return cluster_response(&c, request)->code;
}

static void expect_body(size_t peer, const char *body)
{
    struct store_object object = existing_object(c.peers[peer].core, KEY);
    ck_assert_uint_eq(object.body.size_bytes, strlen(body));
    ck_assert_mem_eq(object.body.data, body, strlen(body));
}

static void create(void)
{
    ck_assert_int_eq(await(swap(a, "{}"), 20), ERROR_NONE);
    cluster_agree(&c, 1000);
}

static void isolate(size_t peer, bool cut)
{
    cluster_cut(&c, peer, (peer + 1) % 3, cut);
    cluster_cut(&c, peer, (peer + 2) % 3, cut);
}

/* Gives one peer a version that the others have not received. */
static void write_unseen(size_t peer, const char *body)
{
    isolate(peer, true);
    cluster_write(&c, peer, CORE_APPLY, KEY, body, CORE_ACK_LOCAL, 0);
    isolate(peer, false);
}

START_TEST(one_of_three_concurrent_writes_wins)
{
    static const char *const bodies[] = {"{\"n\":0}", "{\"n\":1}", "{\"n\":2}"};
    for (int round = 0; round < 3; round++) { /* The first round creates the object. */
        uint64_t requests[3];
        size_t winners_count = 0, winner = 0;
        for (size_t i = 0; i < 3; i++)
            requests[i] = swap(i, bodies[i]);
        for (size_t i = 0; i < 3; i++) {
            enum error_code code = await(requests[i], 20);
            ck_assert(code == ERROR_NONE || code == ERROR_CONFLICT);
            winners_count += code == ERROR_NONE;
            winner = code == ERROR_NONE ? i : winner;
        }
        ck_assert_uint_eq(winners_count, 1);
        cluster_agree(&c, 1000);
        expect_body(a, bodies[winner]);
        ck_assert_int_eq(await(swap(b, "{}"), 20), ERROR_NONE);
        cluster_agree(&c, 1000);
    }
}
END_TEST

START_TEST(the_loser_of_two_creations_is_told_that_the_object_exists)
{
    const struct core_request request = {.verb = CORE_CREATE, .commit = CORE_COMMIT_COORDINATED};
    uint64_t at_a = send_request(a, request, "{}"), at_b = send_request(b, request, "{}");
    enum error_code code_a = await(at_a, 20), code_b = await(at_b, 20);
    ck_assert((code_a == ERROR_NONE && code_b == ERROR_EXISTS) ||
              (code_a == ERROR_EXISTS && code_b == ERROR_NONE));
}
END_TEST

START_TEST(a_deletion_does_not_miss_a_concurrent_finalizer)
{
    create();
    uint64_t update = swap(a, "{\"metadata\":{\"finalizers\":[\"example.com/f\"]}}");
    uint64_t deletion = send_request(
        b, (struct core_request){.verb = CORE_DELETE, .commit = CORE_COMMIT_COORDINATED}, "");
    ck_assert_int_eq(await(update, 20), ERROR_NONE);
    ck_assert_int_eq(await(deletion, 20), ERROR_NONE);
    cluster_agree(&c, 1000);
    ck_assert(cluster_has(&c, first, KEY));
}
END_TEST

START_TEST(a_write_that_changes_nothing_locally_is_still_compared)
{
    create();
    write_unseen(first, "{\"n\":1}");
    ck_assert_int_eq(await(swap(a, "{}"), 3), ERROR_CONFLICT);
    expect_body(a, "{\"n\":1}");
}
END_TEST

START_TEST(a_fetch_brings_the_version_of_the_coordinator)
{
    write_unseen(first, "{}");
    ck_assert_int_eq(await(send_request(a, (struct core_request){.verb = CORE_FETCH}, ""), 3),
                     ERROR_NONE);
    ck_assert(cluster_has(&c, a, KEY));
    cluster_kill(&c, first);
    ck_assert_int_eq(await(send_request(a, (struct core_request){.verb = CORE_FETCH}, ""), 201),
                     ERROR_NONE);
}
END_TEST

START_TEST(a_write_is_confirmed_only_once_the_successor_has_it)
{
    isolate(first, true);
    uint64_t request = swap(first, "{}");
    cluster_run(&c, 100);
    ck_assert_ptr_null(cluster_response(&c, request));
    isolate(first, false);
    ck_assert_int_eq(await(request, 300), ERROR_NONE);
}
END_TEST

START_TEST(a_lost_verdict_does_not_turn_into_a_conflict)
{
    create();
    c.cut[first][a] = c.cut[b][a] = true;
    uint64_t request = swap(a, "{\"n\":1}");
    cluster_run(&c, 30);
    (void)swap(first, "{\"n\":2}");
    c.cut[first][a] = c.cut[b][a] = false;
    ck_assert_int_eq(await(request, 300), ERROR_NONE);
    expect_body(first, "{\"n\":2}");
}
END_TEST

/* The coordinator writes as a controller does, until the proposal's parent has left its
 * history. Either the first proposal or its verdict is lost. */
START_TEST(a_repeated_proposal_is_a_conflict_only_if_it_was_not_accepted)
{
    const bool is_accepted = _i == 1;
    create();
    isolate(a, true);
    c.cut[a][first] = !is_accepted;
    uint64_t request = swap(a, "{\"n\":1}");
    cluster_run(&c, 10);
    isolate(first, true);
    for (int i = 0; i < 20; i++) {
        buf_auto_t body = BUF_INIT;
        buf_printf(&body, "{\"n\":\"%d\"}", i);
        cluster_write(&c, first, CORE_APPLY, KEY, buf_text(&body), CORE_ACK_LOCAL, 0);
    }
    cluster_run(&c, 10);
    cluster_cut(&c, a, first, false);
    ck_assert_int_eq(await(request, 300), is_accepted ? ERROR_TIMEOUT : ERROR_CONFLICT);
}
END_TEST

START_TEST(conditional_writes_wait_for_the_verdict_on_a_dead_coordinator)
{
    create();
    cluster_kill(&c, first);
    uint64_t at_a = swap(a, "{\"n\":1}"), at_b = swap(b, "{\"n\":2}");
    cluster_run(&c, 500);
    ck_assert(cluster_response(&c, at_a) == NULL && cluster_response(&c, at_b) == NULL);
    enum error_code code_a = await(at_a, 2500), code_b = await(at_b, 500);
    ck_assert((code_a == ERROR_NONE && code_b == ERROR_CONFLICT) ||
              (code_a == ERROR_CONFLICT && code_b == ERROR_NONE));
}
END_TEST

/* The new coordinator has not seen a version that the remaining peer holds. */
START_TEST(a_new_coordinator_fetches_the_key_first)
{
    create();
    cluster_kill(&c, first);
    cluster_run(&c, 6000);
    size_t second = coordinator_at(a), other = second == a ? b : a;
    write_unseen(other, "{\"n\":1}");
    ck_assert_int_eq(await(swap(second, "{\"n\":2}"), 20), ERROR_CONFLICT);
    cluster_agree(&c, 5000);
    expect_body(second, "{\"n\":1}");
}
END_TEST

/* ---- Companions */

#define STATUS_KEY     "status/default/1"
#define STATUS_BODY(n) "{\"n\":" #n ",\"object\":\"" KEY "\"}"

static uint64_t version_of(size_t peer, const char *key)
{
    const struct store_object *object = core_get(c.peers[peer].core, key);
    return object != NULL ? object->version.hlc : 0;
}

/* Writes KEY or its status, on the condition that the peer has the newest versions of both. */
static uint64_t swap_pair(size_t peer, bool writes_status)
{
    const char *key = writes_status ? STATUS_KEY : KEY, *other = writes_status ? KEY : STATUS_KEY;
    return send_request(peer,
                        (struct core_request){.verb = CORE_APPLY,
                                              .key = key,
                                              .commit = CORE_COMMIT_COORDINATED,
                                              .has_base = true,
                                              .base_hlc = version_of(peer, key),
                                              .companion_key = other,
                                              .companion_hlc = version_of(peer, other)},
                        "{\"n\":1}");
}

START_TEST(an_object_and_its_status_have_one_winner)
{
    size_t writer = (size_t)_i % 3, status_writer = (size_t)_i / 3;
    create();
    uint64_t before = version_at(a);
    uint64_t update = swap_pair(writer, false), status = swap_pair(status_writer, true);
    enum error_code code = await(update, 20), status_code = await(status, 20);
    cluster_agree(&c, 1000);
    /* On the coordinator itself, the second write has seen the first. */
    if (writer != first || status_writer != first)
        ck_assert_int_eq(code == ERROR_NONE ? status_code : code, ERROR_CONFLICT);
    ck_assert((version_at(a) != before) == (code == ERROR_NONE));
    ck_assert(cluster_has(&c, a, STATUS_KEY) == (status_code == ERROR_NONE));
}
END_TEST

START_TEST(a_new_coordinator_fetches_the_companion_too)
{
    create();
    cluster_kill(&c, first);
    cluster_run(&c, 6000);
    size_t second = coordinator_at(a), other = second == a ? b : a;
    write_unseen(other, "{\"n\":2}");
    ck_assert_int_eq(await(swap_pair(second, true), 20), ERROR_CONFLICT);
}
END_TEST

/* Only the coordinator notices its pause and is in handover, so it asks the origin to fetch. */
START_TEST(a_companion_that_wins_during_a_fetch_is_a_conflict)
{
    create();
    struct core *paused = c.peers[first].core;
    isolate(first, true);
    c.peers[first].core = NULL;
    cluster_run(&c, 400);
    c.peers[first].core = paused;
    isolate(first, false);
    cluster_run(&c, 2000);
    uint64_t update = swap_pair(a, false), status = swap_pair(b, true);
    enum error_code code = await(update, 20), status_code = await(status, 20);
    ck_assert_int_eq(code == ERROR_NONE ? status_code : code, ERROR_CONFLICT);
}
END_TEST

/* The failed coordinator could have accepted the loser, so a conflict would be a false promise. */
START_TEST(the_outcome_is_unknown_if_the_companion_wins_during_a_failover)
{
    create();
    cluster_kill(&c, first);
    uint64_t update = swap_pair(a, false), status = swap_pair(b, true);
    enum error_code code = await(update, 3000), status_code = await(status, 500);
    ck_assert((code == ERROR_NONE && status_code == ERROR_TIMEOUT) ||
              (code == ERROR_TIMEOUT && status_code == ERROR_NONE));
}
END_TEST

/* The coordinator rejects the first transmission because it lacks the origin's status, and accepts
 * a later one. The status changes again before the two verdicts arrive. */
START_TEST(a_late_rejection_does_not_hide_an_accepted_retransmission)
{
    create();
    ck_assert_int_eq(await(swap_pair(a, true), 20), ERROR_NONE);
    cluster_agree(&c, 1000);
    isolate(a, true);
    cluster_write(&c, a, CORE_APPLY, STATUS_KEY, "{\"n\":2}", CORE_ACK_LOCAL, 0);
    isolate(a, false);
    const uint64_t request = swap_pair(a, false), begin_ms = c.now_ms;
    while (version_at(first) == version_at(a) && c.now_ms < begin_ms + 200) {
        for (size_t i = 0; i < c.packets_count; i++)
            c.packets[i].due_ms += c.packets[i].to == a;
        cluster_run(&c, 1);
    }
    ck_assert_uint_ge(c.now_ms, begin_ms + 40);
    expect_body(first, "{\"n\":1}");
    cluster_write(&c, a, CORE_APPLY, STATUS_KEY, "{\"n\":3}", CORE_ACK_LOCAL, 0);
    ck_assert_int_eq(await(request, 300), ERROR_NONE);
}
END_TEST

/* A client that has read the losing status must not meet the precondition of the other. */
START_TEST(a_concurrent_status_of_the_same_millisecond_gets_a_later_one)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    create();
    ck_assert(model_status_key_of(KEY, existing_object(c.peers[a].core, KEY).uid, key));
    cluster_write(&c, a, CORE_APPLY, key, STATUS_BODY(1), CORE_ACK_LOCAL, 0);
    cluster_write(&c, b, CORE_APPLY, key, STATUS_BODY(2), CORE_ACK_LOCAL, 0);
    const uint64_t read_ms = hlc_wall_ms(version_of(a, key));
    ck_assert_uint_eq(hlc_wall_ms(version_of(b, key)), read_ms);
    cluster_agree(&c, 1000);
    ck_assert_uint_gt(hlc_wall_ms(version_of(a, key)), read_ms);
}
END_TEST

/* The origin and the coordinator have two statuses with one clock. In runs 2 and 3 the bodies are
 * equal, as when both nodes have reissued the same status. */
START_TEST(a_status_with_the_same_clock_is_compared_by_its_body)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    const size_t origin = _i % 2 == 0 ? a : b;
    const bool is_same = _i >= 2;
    create();
    ck_assert(model_status_key_of(KEY, existing_object(c.peers[a].core, KEY).uid, key));
    isolate(first, true);
    isolate(origin, true);
    cluster_write(&c, origin, CORE_APPLY, key, STATUS_BODY(1), CORE_ACK_LOCAL, 0);
    cluster_write(&c, first, CORE_APPLY, key, is_same ? STATUS_BODY(1) : STATUS_BODY(2),
                  CORE_ACK_LOCAL, 0);
    isolate(first, false);
    isolate(origin, false);
    ck_assert_uint_eq(version_of(origin, key), version_of(first, key));
    const struct core_request update = {.verb = CORE_APPLY,
                                        .commit = CORE_COMMIT_COORDINATED,
                                        .companion_key = key,
                                        .companion_hlc = version_of(origin, key)};
    ck_assert_int_eq(await(send_request(origin, update, "{\"n\":1}"), is_same ? 20 : 1000),
                     is_same ? ERROR_NONE : ERROR_CONFLICT);
    cluster_agree(&c, 1000);
    expect_body(first, is_same ? "{\"n\":1}" : "{}");
}
END_TEST

/* The origin gets a newer object before the verdict on its status. A client that reads in between
 * must not meet the precondition afterward. */
START_TEST(an_origin_reissues_its_own_late_status)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    create();
    ck_assert(model_status_key_of(KEY, existing_object(c.peers[a].core, KEY).uid, key));
    const struct core_request status = {.verb = CORE_APPLY,
                                        .key = key,
                                        .commit = CORE_COMMIT_COORDINATED,
                                        .companion_key = KEY,
                                        .companion_hlc = version_at(a)};
    const uint64_t request = send_request(a, status, STATUS_BODY(1));
    c.cut[first][a] = c.cut[b][a] = true;
    cluster_run(&c, 39); /* Gossip is lost, and the retransmission gets the verdict. */
    ck_assert(cluster_has(&c, first, key) && !cluster_has(&c, a, key));
    write_unseen(a, "{\"n\":1}");
    const uint64_t read_ms = hlc_wall_ms(version_at(a));
    ck_assert_int_eq(await(request, 20), ERROR_NONE);
    ck_assert_uint_gt(hlc_wall_ms(version_of(a, key)), read_ms);
}
END_TEST

/* ---- Fallbacks and limits */

/* The coordinator is slow for 1 s, and has accepted a write that the origin has not seen. */
START_TEST(a_plain_apply_does_not_bypass_a_slow_coordinator)
{
    create();
    write_unseen(first, "{\"n\":1}");
    isolate(first, true);
    uint64_t request = send_request(a,
                                    (struct core_request){.verb = CORE_APPLY,
                                                          .commit = CORE_COMMIT_PREFER_COORDINATED,
                                                          .has_base = true,
                                                          .base_hlc = version_at(a)},
                                    "{\"n\":2}");
    cluster_run(&c, 1000);
    isolate(first, false);
    ck_assert_int_eq(await(request, 600), ERROR_CONFLICT);
    expect_body(a, "{\"n\":1}");
}
END_TEST

START_TEST(a_plain_apply_outlasts_its_coordinator)
{
    const struct core_request plain = {.verb = CORE_APPLY,
                                       .commit = CORE_COMMIT_PREFER_COORDINATED};
    cluster_kill(&c, first);
    uint64_t request = send_request(a, plain, "{\"n\":1}");
    ck_assert_int_eq(await(request, 3000), ERROR_NONE);
    ck_assert_str_eq(cluster_response(&c, request)->text, "");
    expect_body(b, "{\"n\":1}");
}
END_TEST

START_TEST(a_third_node_relays_around_a_broken_link)
{
    cluster_cut(&c, first, a, true);
    ck_assert_int_eq(await(swap(a, "{}"), 500), ERROR_NONE);
    cluster_run(&c, 10000);
    ck_assert_int_eq(await(swap(a, "{\"n\":1}"), 1500), ERROR_NONE);
    ck_assert_int_eq(await(swap(first, "{\"n\":2}"), 1500), ERROR_NONE);
}
END_TEST

/* Only peer 2 reaches both sides. Trying one relay at a time would take seconds. */
START_TEST(writes_find_the_only_bridge_at_once)
{
    cluster_fini(&c);
    cluster_init(&c, 5, 1000);
    for (size_t i = 0; i < 5; i++)
        cluster_start(&c, i);
    cluster_agree(&c, 10000);
    cluster_run(&c, SETTLED_MS);
    for (size_t i = 0; i < 4; i++)
        cluster_cut(&c, i / 2, 3 + i % 2, true);
    for (size_t i = 0; i < 20; i++) {
        char key[40];
        TEXT_FORMAT(key, "configmaps/default/c%zu", i);
        const struct core_request request = {
            .verb = CORE_CREATE, .key = key, .commit = CORE_COMMIT_COORDINATED};
        ck_assert_int_eq(await(send_request(i % 2 * 4, request, "{}"), 1000), ERROR_NONE);
    }
}
END_TEST

START_TEST(large_objects_are_coordinated_too)
{
    size_t size_bytes = 600000;
    char *body = mem_alloc(1, size_bytes + 1);
    memset(body, ' ', size_bytes);
    memcpy(body, "{}", 2);
    body[size_bytes] = '\0';
    uint64_t winner = swap(a, body), loser = swap(b, "{}");
    ck_assert_int_eq(await(winner, 20), ERROR_NONE);
    ck_assert_int_eq(await(loser, 20), ERROR_CONFLICT);
    expect_body(b, body);
    mem_free(body);
}
END_TEST

START_TEST(a_key_that_cannot_be_sent_is_rejected)
{
    struct core_request request = {
        .verb = CORE_APPLY, .key = "configmaps/default/\xff", .commit = CORE_COMMIT_COORDINATED};
    ck_assert_int_eq(await(send_request(a, request, "{}"), 1), ERROR_INVALID);
    request.verb = CORE_FETCH;
    ck_assert_int_eq(await(send_request(a, request, ""), 1), ERROR_NONE);
}
END_TEST

START_TEST(waiting_writes_are_limited)
{
    isolate(a, true);
    c.requests = 1000; /* The responses to these requests are not recorded. */
    for (int i = 0; i < 1024; i++)
        (void)swap(a, "{}");
    c.requests = 0;
    ck_assert_int_eq(await(swap(a, "{}"), 1), ERROR_UNAVAILABLE);
    struct core_request read = {.verb = CORE_FETCH, .commit = CORE_COMMIT_PREFER_COORDINATED};
    ck_assert_int_eq(await(send_request(a, read, ""), 1), ERROR_LIMIT);
}
END_TEST

/* ---- The majority */

#define REJECT_MS 5000

static uint64_t apply(size_t peer, const char *body)
{
    return send_request(peer,
                        (struct core_request){.verb = CORE_APPLY,
                                              .commit = CORE_COMMIT_PREFER_COORDINATED,
                                              .allows_minority = true},
                        body);
}

static void restart_cluster(size_t peers_count)
{
    cluster_fini(&c);
    cluster_init(&c, peers_count, 1000);
    for (size_t i = 0; i < peers_count; i++)
        cluster_start(&c, i);
    cluster_agree(&c, 10000);
    cluster_run(&c, SETTLED_MS);
}

static void heal_and_expect(size_t isolated, const char *body)
{
    isolate(isolated, false);
    cluster_agree(&c, 20000);
    for (size_t i = 0; i < 3; i++)
        expect_body(i, body);
}

START_TEST(a_minority_rejects_conditional_writes_and_accepts_an_apply)
{
    create();
    ck_assert(core_sees_majority(c.peers[first].core));
    isolate(first, true);
    cluster_run(&c, REJECT_MS);
    ck_assert(!core_sees_majority(c.peers[first].core) && core_sees_majority(c.peers[a].core));
    ck_assert_int_eq(await(swap(first, "{\"n\":1}"), 1), ERROR_UNAVAILABLE);
    uint64_t request = apply(first, "{\"n\":2}");
    ck_assert_int_eq(await(request, 210), ERROR_NONE);
    ck_assert_ptr_nonnull(strstr(cluster_response(&c, request)->text, "majority"));
    heal_and_expect(first, "{\"n\":2}");
    ck_assert_int_eq(await(swap(first, "{\"n\":3}"), 1000), ERROR_NONE);
}
END_TEST

/* The isolated node writes later and more often. Odd runs begin with a creation. */
START_TEST(the_applies_of_a_minority_lose)
{
    const size_t isolated = _i / 2 == 0 ? first : b;
    if (_i % 2 == 0)
        create();
    isolate(isolated, true);
    ck_assert_int_eq(await(swap(a, "{\"n\":1}"), 6000), ERROR_NONE);
    for (int i = 0; i < 30; i++)
        ck_assert_int_eq(await(apply(isolated, i % 2 == 0 ? "{\"n\":2}" : "{\"n\":3}"),
                               i == 0 ? REJECT_MS : 210),
                         ERROR_NONE);
    const uint64_t lost_hlc = version_at(isolated);
    heal_and_expect(isolated, "{\"n\":1}");
    ck_assert_uint_gt(version_at(isolated), lost_hlc);
}
END_TEST

/* Neither side has a verdict yet, and the isolated coordinator stores its own proposal. */
START_TEST(the_majority_wins_before_the_verdict)
{
    create();
    ck_assert_int_eq(await(swap(first, "{\"n\":0}"), 20), ERROR_NONE);
    cluster_agree(&c, 1000);
    isolate(first, true);
    uint64_t applied = apply(a, "{\"n\":1}");
    cluster_run(&c, 200);
    uint64_t failed = swap(first, "{\"n\":2}");
    ck_assert_int_eq(await(failed, REJECT_MS), ERROR_TIMEOUT);
    ck_assert_int_eq(await(applied, REJECT_MS), ERROR_NONE);
    expect_body(first, "{\"n\":2}");
    heal_and_expect(first, "{\"n\":1}");
}
END_TEST

/* Only the coordinator knows that it has accepted the write when an uncoordinated one reaches the
 * origin. That one is the newer of the two, except in run 2. The verdict arrives only in run 0. */
START_TEST(a_write_that_can_still_prevail_is_not_a_conflict)
{
    create();
    if (_i == 2)
        write_unseen(b, "{\"n\":2}");
    isolate(b, true);
    cluster_run(&c, 2);
    c.cut[first][a] = true;
    uint64_t request = swap(a, "{\"n\":1}");
    cluster_run(&c, 5);
    expect_body(first, "{\"n\":1}");
    isolate(first, true);
    cluster_cut(&c, a, b, false);
    if (_i != 2)
        cluster_write(&c, b, CORE_APPLY, KEY, "{\"n\":2}", CORE_ACK_LOCAL, 0);
    cluster_run(&c, 100);
    isolate(first, _i != 0);
    const enum error_code code = await(request, 6000);
    heal_and_expect(first, "{\"n\":1}");
    ck_assert_int_eq(code, _i == 0 ? ERROR_NONE : ERROR_TIMEOUT);
}
END_TEST

/* An outdated version with a later clock makes the origin reissue the base of a proposal that the
 * coordinator has accepted. In run 1, another client has already built on that proposal. */
START_TEST(an_origin_that_reissues_the_base_keeps_its_write)
{
    create();
    isolate(b, true);
    (void)swap(a, "{\"n\":0}");
    cluster_run(&c, 5);
    c.cut[first][a] = true;
    const uint64_t base_hlc = version_at(a), request = swap(a, "{\"n\":1}");
    cluster_run(&c, 5);
    expect_body(first, "{\"n\":1}");
    isolate(first, true);
    if (_i == 1)
        cluster_write(&c, first, CORE_APPLY, KEY, "{\"n\":2}", CORE_ACK_LOCAL, 0);
    cluster_write(&c, b, CORE_APPLY, KEY, "{\"n\":-1}", CORE_ACK_LOCAL, 0);
    c.cut[b][a] = false;
    for (int i = 0; i < 200 && version_at(a) == base_hlc; i++)
        cluster_run(&c, 1);
    ck_assert_uint_gt(version_at(a), version_at(first));
    expect_body(a, "{\"n\":0}");
    c.cut[a][b] = false;
    heal_and_expect(first, _i == 1 ? "{\"n\":2}" : "{\"n\":1}");
    ck_assert_int_eq(await(request, 1000), ERROR_NONE);
}
END_TEST

/* Whenever a short partition heals, the apply reaches its coordinator. */
START_TEST(an_apply_does_not_bypass_a_coordinator_that_is_back)
{
    create();
    isolate(a, true);
    uint64_t request = apply(a, "{\"n\":1}");
    cluster_run(&c, 10 + 20 * (uint64_t)_i);
    isolate(a, false);
    ck_assert_int_eq(await(request, 200), ERROR_NONE);
    ck_assert_str_eq(cluster_response(&c, request)->text, "");
}
END_TEST

START_TEST(a_deletion_before_the_verdict_is_not_stored)
{
    const struct core_request deletion = {.verb = CORE_DELETE, .commit = CORE_COMMIT_COORDINATED};
    ck_assert_int_eq(await(swap(first, "{}"), 20), ERROR_NONE);
    cluster_agree(&c, 1000);
    isolate(first, true);
    ck_assert_int_eq(await(send_request(first, deletion, ""), REJECT_MS), ERROR_UNAVAILABLE);
    heal_and_expect(first, "{}");
}
END_TEST

/* The deletion is on its coordinator alone. In odd runs it only marks the object. In runs 2 and 3,
 * nobody writes the object in the meantime. */
START_TEST(a_stranded_deletion_undoes_no_later_write)
{
    const struct core_request deletion = {.verb = CORE_DELETE, .commit = CORE_COMMIT_COORDINATED};
    const char *body = _i % 2 == 0 ? "{}" : "{\"metadata\":{\"finalizers\":[\"example.com/f\"]}}";
    ck_assert_int_eq(await(swap(first, body), 20), ERROR_NONE);
    cluster_agree(&c, 1000);
    const uint64_t base_hlc = version_at(first), request = send_request(first, deletion, "");
    while (version_at(first) == base_hlc) {
        cluster_run(&c, 1);
        ck_assert_ptr_null(cluster_response(&c, request));
    }
    isolate(first, true);
    cluster_kill(&c, first);
    ck_assert_uint_eq(version_at(a), base_hlc);
    if (_i < 2)
        ck_assert_int_eq(await(swap(a, "{\"n\":1}"), 6000), ERROR_CONFLICT);
    cluster_run(&c, 6000);
    ck_assert_uint_ne(version_at(b), base_hlc);
    ck_assert(cluster_has(&c, b, KEY) == (_i % 2 == 1));
}
END_TEST

/* The voters have been told of the deletion when its origin fails, but the update came first. */
START_TEST(a_rejected_deletion_is_not_resumed)
{
    const struct core_request deletion = {.verb = CORE_DELETE, .commit = CORE_COMMIT_COORDINATED};
    create();
    ck_assert_int_eq(await(swap(a, "{\"n\":0}"), 20), ERROR_NONE);
    cluster_agree(&c, 1000);
    isolate(first, true);
    (void)send_request(a, deletion, "");
    cluster_run(&c, 20);
    cluster_kill(&c, a);
    cluster_write(&c, first, CORE_APPLY, KEY, "{\"n\":1}", CORE_ACK_LOCAL, 0);
    isolate(first, false);
    cluster_run(&c, 15000);
    expect_body(b, "{\"n\":1}");
}
END_TEST

START_TEST(a_deletion_outlasts_its_coordinator)
{
    const struct core_request deletion = {.verb = CORE_DELETE, .commit = CORE_COMMIT_COORDINATED};
    create();
    cluster_kill(&c, first);
    ck_assert_int_eq(await(send_request(a, deletion, ""), 3000), ERROR_NONE);
    ck_assert(!cluster_has(&c, b, KEY));
}
END_TEST

/* The write is still waiting when the partition heals, and a newer version covers it. */
START_TEST(a_write_that_has_lost_is_not_confirmed_by_a_majority)
{
    const struct core_request local = {
        .verb = CORE_APPLY, .ack = CORE_ACK_MAJORITY, .ack_timeout_ms = 20000};
    create();
    isolate(first, true);
    uint64_t request = send_request(first, local, "{\"n\":1}");
    ck_assert_int_eq(await(swap(a, "{\"n\":2}"), 6000), ERROR_NONE);
    heal_and_expect(first, "{\"n\":2}");
    ck_assert_int_eq(await(request, 20000), ERROR_TIMEOUT);
}
END_TEST

/* The write is newer than the deletion, of which its node learns only afterward. */
START_TEST(a_write_of_a_deleted_object_is_not_confirmed_by_a_majority)
{
    const struct core_request local = {
        .verb = CORE_APPLY, .ack = CORE_ACK_MAJORITY, .ack_timeout_ms = 5000};
    create();
    isolate(first, true);
    ck_assert_int_eq(await(cluster_write(&c, a, CORE_DELETE, KEY, "", CORE_ACK_MAJORITY, 0), 20),
                     ERROR_NONE);
    uint64_t request = send_request(first, local, "{\"n\":1}");
    isolate(first, false);
    ck_assert_int_eq(await(request, 5100), ERROR_TIMEOUT);
}
END_TEST

/* Controllers do not coordinate their deletions. Their requests have the highest IDs. */
START_TEST(a_write_that_crosses_the_deletion_by_a_controller_is_a_conflict)
{
    const struct core_request deletion = {.id = UINT64_MAX, .verb = CORE_DELETE, .key = KEY};
    ck_assert_int_eq(await(swap(first, "{}"), 20), ERROR_NONE);
    cluster_agree(&c, 1000);
    isolate(first, true);
    cluster_step(&c, a, &(struct event){.kind = EVENT_REQUEST, .request = deletion});
    cluster_run(&c, 10);
    const uint64_t request = swap(first, "{\"n\":1}");
    isolate(first, false);
    ck_assert_int_eq(await(request, 1000), ERROR_CONFLICT);
}
END_TEST

/* Cuts the peers of the bit mask `side` off from the others. */
static void split(uint32_t side, bool cut)
{
    for (size_t i = 0; i < c.peers_count; i++)
        for (size_t k = 0; k < c.peers_count; k++)
            c.cut[i][k] = cut && (side >> i & 1) != (side >> k & 1);
}

/* Waits until gossip has given up on the write. */
static void write_long_ago(size_t peer, enum core_verb verb, const char *body)
{
    cluster_write(&c, peer, verb, KEY, body, CORE_ACK_LOCAL, 0);
    cluster_run(&c, 10000);
}

/* The newest version of the key is the tombstone of another UID. The second run writes a status. */
START_TEST(a_returning_node_learns_that_its_object_was_deleted)
{
    create();
    isolate(first, true);
    write_long_ago(a, CORE_DELETE, "");
    write_long_ago(a, CORE_CREATE, "{}");
    write_long_ago(a, CORE_DELETE, "");
    write_long_ago(first, CORE_APPLY, "{\"n\":2}");
    isolate(first, false);
    while (!core_sees_majority(c.peers[first].core))
        cluster_run(&c, 1);
    ck_assert(cluster_has(&c, first, KEY));
    ck_assert_int_eq(await(swap_pair(first, _i == 1), 2000), ERROR_CONFLICT);
}
END_TEST

/* The node is cut off, or in the second run, stopped. */
START_TEST(a_returning_node_is_current_only_once_it_has_what_it_missed)
{
    ck_assert(core_is_current(c.peers[first].core));
    isolate(first, true);
    if (_i == 1)
        cluster_kill(&c, first);
    cluster_run(&c, 30000);
    ck_assert_int_eq(await(swap(a, "{}"), 6000), ERROR_NONE);
    cluster_run(&c, 30000);
    ck_assert(core_is_current(c.peers[a].core));
    isolate(first, false);
    if (_i == 1)
        cluster_start(&c, first);
    for (int ms = 0; !core_is_current(c.peers[first].core); ms++) {
        ck_assert_int_lt(ms, 9000);
        cluster_run(&c, 1);
    }
    ck_assert(cluster_has(&c, first, KEY));
}
END_TEST

/* Returns the first three peers in the key's order as a bit mask. */
static uint32_t preferred_peers(void)
{
    const uint64_t seed = hash64(KEY, strlen(KEY), 0);
    uint32_t peers = 0;
    for (size_t i = 0; i < c.peers_count; i++) {
        size_t rank = 0;
        for (size_t k = 0; k < c.peers_count; k++)
            rank += hash64_pair(seed, c.peers[k].node) > hash64_pair(seed, c.peers[i].node);
        peers |= (uint32_t)(rank < 3) << i;
    }
    return peers;
}

/* None of the first three nodes has the newest version. */
START_TEST(a_handover_asks_a_quorum_of_the_voters)
{
    restart_cluster(7);
    const uint32_t side = preferred_peers();
    first = coordinator_at(0);
    a = (size_t)__builtin_ctz(~side);
    cluster_kill(&c, a);
    cluster_start(&c, a);
    cluster_run(&c, 10000);
    ck_assert_int_eq(await(swap(first, "{}"), 2000), ERROR_NONE);
    cluster_agree(&c, 1000);
    split(side, true);
    ck_assert_int_eq(
        await(cluster_write(&c, a, CORE_APPLY, KEY, "{\"n\":1}", CORE_ACK_MAJORITY, 0), 20),
        ERROR_NONE);
    split(side, false);
    ck_assert_int_eq(await(swap(first, "{\"n\":2}"), 20), ERROR_CONFLICT);
}
END_TEST

/* The first three nodes and one more voter are a quorum without the previous coordinator. */
START_TEST(a_handover_asks_the_previous_coordinator)
{
    restart_cluster(7);
    const uint32_t side = preferred_peers();
    first = coordinator_at(0);
    split(side, true);
    cluster_run(&c, 15000);
    const size_t previous = coordinator_at((size_t)__builtin_ctz(~side));
    split(side, false);
    cluster_agree(&c, 20000);
    split(1u << previous, true);
    cluster_write(&c, previous, CORE_APPLY, KEY, "{\"n\":1}", CORE_ACK_LOCAL, 0);
    uint64_t request = swap(first, "{\"n\":2}");
    cluster_run(&c, 100);
    split(0, false);
    ck_assert_int_eq(await(request, 500), ERROR_CONFLICT);
}
END_TEST

/* The voters store the write only after they have learned of a coordinator that could have accepted
 * a competitor. */
START_TEST(a_majority_includes_the_new_coordinator)
{
    restart_cluster(5);
    first = coordinator_at(0);
    cluster_kill(&c, first);
    cluster_run(&c, 10000 + SETTLED_MS);
    a = coordinator_at((first + 1) % 5);
    create();
    const uint32_t others = preferred_peers() & ~(1u << first);
    split(others, true); /* The write is decided between the coordinator and its successor. */
    uint64_t request = send_request(a,
                                    (struct core_request){.verb = CORE_APPLY,
                                                          .commit = CORE_COMMIT_COORDINATED,
                                                          .ack = CORE_ACK_MAJORITY},
                                    "{\"n\":1}");
    cluster_start(&c, first);
    cluster_run(&c, 600);
    c.peers[first].disk_stuck = true;
    split(0, false);
    cluster_run(&c, 3000);
    ck_assert_ptr_null(cluster_response(&c, request));
    c.peers[first].disk_stuck = false;
    ck_assert_int_eq(await(request, 3000), ERROR_NONE);
}
END_TEST

START_TEST(a_majority_does_not_need_the_disk_of_the_coordinator)
{
    const struct core_request request = {
        .verb = CORE_APPLY, .commit = CORE_COMMIT_COORDINATED, .ack = CORE_ACK_MAJORITY};
    c.peers[first].disk_stuck = true;
    for (int i = 0; i < 2; i++) /* The second write changes nothing. */
        ck_assert_int_eq(await(send_request(a, request, "{}"), 50), ERROR_NONE);
}
END_TEST

/* The voter has the announcement, but not the update that has won. */
START_TEST(a_minority_resumes_no_deletion)
{
    const struct core_request deletion = {.verb = CORE_DELETE, .commit = CORE_COMMIT_COORDINATED};
    create();
    ck_assert_int_eq(await(swap(a, "{\"n\":0}"), 20), ERROR_NONE);
    cluster_agree(&c, 1000);
    isolate(first, true);
    uint64_t request = send_request(a, deletion, "");
    cluster_run(&c, 20);
    cluster_write(&c, first, CORE_APPLY, KEY, "{\"metadata\":{\"finalizers\":[\"a/f\"]}}",
                  CORE_ACK_LOCAL, 0);
    isolate(first, false);
    isolate(b, true);
    ck_assert_int_eq(await(request, REJECT_MS), ERROR_NONE);
    cluster_run(&c, 20000);
    ck_assert(cluster_has(&c, b, KEY));
}
END_TEST

/* The other agents crash, and this one starts to delete the cause. */
START_TEST(safe_mode_deletes_without_a_majority)
{
    const struct core_request deletion = {.verb = CORE_DELETE, .commit = CORE_COMMIT_COORDINATED};
    cluster_kill(&c, a);
    c.peers[a].safe_mode = true;
    cluster_start(&c, a);
    cluster_run(&c, SETTLED_MS);
    create();
    cluster_kill(&c, first);
    cluster_kill(&c, b);
    cluster_run(&c, REJECT_MS);
    ck_assert(!core_sees_majority(c.peers[a].core) && core_get(c.peers[a].core, KEY) != NULL);
    ck_assert_int_eq(await(send_request(a, deletion, ""), REJECT_MS), ERROR_NONE);
    ck_assert(core_get(c.peers[a].core, KEY) == NULL);
}
END_TEST

START_TEST(a_reset_of_the_voters_restores_writes)
{
    const struct core_register_request reset = {.verb = CORE_ROSTER_RESET};
    create();
    cluster_kill(&c, first);
    cluster_kill(&c, b);
    cluster_run(&c, REJECT_MS);
    ck_assert_int_eq(await(swap(a, "{\"n\":1}"), 1), ERROR_UNAVAILABLE);
    (void)send_request(a, (struct core_request){.verb = CORE_REGISTER, .strong = &reset},
                       "p0,p1,p2");
    ck_assert_int_eq(await(swap(a, "{\"n\":1}"), 3000), ERROR_NONE);
    ck_assert(core_sees_majority(c.peers[a].core));
}
END_TEST

START_TEST(a_pair_follows_the_rule_of_larger_clusters)
{
    restart_cluster(2);
    ck_assert_int_eq(await(swap(0, "{}"), 20), ERROR_NONE);
    cluster_cut(&c, 0, 1, true);
    cluster_run(&c, 2 * REJECT_MS);
    const size_t voter = core_sees_majority(c.peers[0].core) ? 0 : 1;
    ck_assert_int_eq(await(swap(voter, "{\"n\":1}"), 20), ERROR_NONE);
    uint64_t request = swap(1 - voter, "{\"n\":2}");
    ck_assert_int_eq(await(request, 20), ERROR_UNAVAILABLE);
    ck_assert_ptr_nonnull(strstr(cluster_response(&c, request)->text, "`shoal node remove p"));
    request = apply(1 - voter, "{\"n\":2}");
    ck_assert_int_eq(await(request, 210), ERROR_NONE);
    ck_assert_ptr_nonnull(strstr(cluster_response(&c, request)->text, "majority"));
    cluster_cut(&c, 0, 1, false);
    cluster_agree(&c, 20000);
    expect_body(1 - voter, "{\"n\":1}");
}
END_TEST

/* No node has a majority, so all versions inherit one precedence. The winner is then
 * overwritten more often than the history reaches back, or deleted. */
START_TEST(a_minority_write_that_has_lost_is_not_confirmed_in_the_same_term)
{
    const struct core_request request = {.verb = CORE_APPLY,
                                         .commit = CORE_COMMIT_PREFER_COORDINATED,
                                         .ack = CORE_ACK_MAJORITY,
                                         .allows_minority = true,
                                         .ack_timeout_ms = 60000};
    create();
    for (size_t i = 0; i < 3; i++)
        isolate(i, true);
    cluster_run(&c, 2 * REJECT_MS);
    const uint64_t loser = send_request(0, request, "{\"n\":1}");
    cluster_run(&c, 1000);
    for (int i = 0; i < 30; i++)
        ck_assert_int_eq(await(apply(1, i % 2 == 0 ? "{\"n\":2}" : "{\"n\":3}"), 210), ERROR_NONE);
    if (_i == 1)
        cluster_write(&c, 1, CORE_DELETE, KEY, "", CORE_ACK_LOCAL, 0);
    cluster_cut(&c, 1, 2, false);
    cluster_run(&c, 20000);
    isolate(0, false);
    ck_assert_int_eq(await(loser, 60000), ERROR_TIMEOUT);
}
END_TEST

START_TEST(a_restarted_node_admits_no_charge_until_it_is_synchronized)
{
    ck_assert(!core_quota_has_open_charge(c.peers[a].core, "default"));
    cluster_kill(&c, a);
    cluster_start(&c, a);
    while (core_coordinator(c.peers[a].core, KEY) == c.peers[a].node)
        cluster_run(&c, 1);
    ck_assert(core_quota_has_open_charge(c.peers[a].core, "default"));
    cluster_run(&c, 1000);
    ck_assert(!core_quota_has_open_charge(c.peers[a].core, "default"));
}
END_TEST

/* The coordinator is cut off with each other peer: before the write, or once it has stored it. */
START_TEST(a_new_minority_completes_no_write_that_needs_a_quorum)
{
    const struct core_request write = {.verb = CORE_APPLY, .commit = CORE_COMMIT_QUORUM};
    restart_cluster(5);
    first = coordinator_at(0);
    const size_t partner = (first + 1 + (size_t)_i / 2) % 5;
    ck_assert_int_eq(await(send_request(first, write, "{}"), 20), ERROR_NONE);
    cluster_run(&c, 1000);
    const uint64_t before_hlc = version_at(first);
    uint64_t request = _i % 2 == 1 ? send_request(first, write, "{\"n\":1}") : 0;
    while (request != 0 && version_at(first) == before_hlc)
        cluster_run(&c, 1);
    for (size_t i = 0; i < 5; i++)
        if (i != first && i != partner) {
            cluster_cut(&c, first, i, true);
            cluster_cut(&c, partner, i, true);
        }
    if (request == 0)
        request = send_request(first, write, "{\"n\":1}");
    ck_assert_int_eq(await(request, 20000), _i % 2 == 1 ? ERROR_TIMEOUT : ERROR_UNAVAILABLE);
    ck_assert(_i % 2 == 1 || version_at(first) == before_hlc);
}
END_TEST

/* Each node misses a write in turn, so that it is also the key's coordinator once. */
START_TEST(a_fetch_from_a_quorum_fails_or_has_what_the_majority_wrote)
{
    const struct core_request fetch = {.verb = CORE_FETCH, .commit = CORE_COMMIT_QUORUM};
    const size_t stale = (size_t)_i % 3, writer = (stale + 1) % 3;
    isolate(stale, true);
    cluster_write(&c, writer, CORE_APPLY, KEY, "{}", CORE_ACK_LOCAL, 0);
    cluster_run(&c, 500);
    const bool heals = _i < 3;
    isolate(stale, !heals);
    ck_assert_uint_eq(version_at(stale), 0);
    ck_assert_int_eq(await(send_request(stale, fetch, ""), heals ? 20 : 6000),
                     heals ? ERROR_NONE : ERROR_UNAVAILABLE);
    ck_assert_uint_eq(version_at(stale), heals ? version_at(writer) : 0);
}
END_TEST

static bool append_body(void *context, const struct store_object *object, bool lost)
{
    buf_append_bytes(context, object->body);
    return true;
}

START_TEST(only_permits_stay_in_the_history_of_a_job)
{
    static const char key[] = "jobprogresses.shoal.dev/default/j";
    static const char *const bodies[] = {"{\"holder\":\"a\",\"step\":1}",
                                         "{\"n\":1}",
                                         "{\"step\":[]}",
                                         "{\"holder\":\"a\",\"step\":2}",
                                         "{\"step\":3}" /* A plan. */,
                                         "{}"};
    buf_auto_t history = BUF_INIT;
    for (size_t i = 0; i < ARRAY_LENGTH(bodies); i++)
        cluster_write(&c, a, CORE_APPLY, key, bodies[i], CORE_ACK_LOCAL, 0);
    core_each_version(c.peers[a].core, key, append_body, &history);
    ck_assert_str_eq(buf_text(&history),
                     "{\"holder\":\"a\",\"step\":2}{\"holder\":\"a\",\"step\":1}");
}
END_TEST

START_TEST(the_history_has_small_configmaps_but_no_secrets)
{
    const char *key = _i == 0 ? "configmaps/default/h" : "secrets/default/h";
    buf_auto_t large = BUF_INIT, history = BUF_INIT;
    buf_printf(&large, "{\"n\":\"%5000d\"}", 0);
    const char *const bodies[] = {"{\"n\":1}", buf_text(&large), "{\"n\":2}", "{}"};
    for (size_t i = 0; i < ARRAY_LENGTH(bodies); i++)
        cluster_write(&c, a, CORE_APPLY, key, bodies[i], CORE_ACK_LOCAL, 0);
    core_each_version(c.peers[a].core, key, append_body, &history);
    ck_assert_str_eq(buf_text(&history), _i == 0 ? "{\"n\":2}{\"n\":1}" : "");
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("core/step/commits");
    TCase *tcase = tcase_create("commits");
    tcase_set_timeout(tcase, 60);
    tcase_add_checked_fixture(tcase, start, end);
    tcase_add_test(tcase, one_of_three_concurrent_writes_wins);
    tcase_add_test(tcase, the_loser_of_two_creations_is_told_that_the_object_exists);
    tcase_add_test(tcase, a_deletion_does_not_miss_a_concurrent_finalizer);
    tcase_add_test(tcase, a_write_that_changes_nothing_locally_is_still_compared);
    tcase_add_test(tcase, a_fetch_brings_the_version_of_the_coordinator);
    tcase_add_test(tcase, a_write_is_confirmed_only_once_the_successor_has_it);
    tcase_add_test(tcase, a_lost_verdict_does_not_turn_into_a_conflict);
    tcase_add_loop_test(tcase, a_repeated_proposal_is_a_conflict_only_if_it_was_not_accepted, 0, 2);
    tcase_add_test(tcase, conditional_writes_wait_for_the_verdict_on_a_dead_coordinator);
    tcase_add_test(tcase, a_new_coordinator_fetches_the_key_first);
    tcase_add_loop_test(tcase, an_object_and_its_status_have_one_winner, 0, 9);
    tcase_add_test(tcase, a_new_coordinator_fetches_the_companion_too);
    tcase_add_test(tcase, a_companion_that_wins_during_a_fetch_is_a_conflict);
    tcase_add_test(tcase, the_outcome_is_unknown_if_the_companion_wins_during_a_failover);
    tcase_add_test(tcase, a_late_rejection_does_not_hide_an_accepted_retransmission);
    tcase_add_test(tcase, a_concurrent_status_of_the_same_millisecond_gets_a_later_one);
    tcase_add_loop_test(tcase, a_status_with_the_same_clock_is_compared_by_its_body, 0, 4);
    tcase_add_test(tcase, an_origin_reissues_its_own_late_status);
    tcase_add_test(tcase, a_plain_apply_does_not_bypass_a_slow_coordinator);
    tcase_add_test(tcase, a_plain_apply_outlasts_its_coordinator);
    tcase_add_test(tcase, a_third_node_relays_around_a_broken_link);
    tcase_add_test(tcase, writes_find_the_only_bridge_at_once);
    tcase_add_test(tcase, large_objects_are_coordinated_too);
    tcase_add_test(tcase, a_key_that_cannot_be_sent_is_rejected);
    tcase_add_test(tcase, waiting_writes_are_limited);
    tcase_add_test(tcase, a_minority_rejects_conditional_writes_and_accepts_an_apply);
    tcase_add_loop_test(tcase, the_applies_of_a_minority_lose, 0, 4);
    tcase_add_test(tcase, the_majority_wins_before_the_verdict);
    tcase_add_loop_test(tcase, a_write_that_can_still_prevail_is_not_a_conflict, 0, 3);
    tcase_add_loop_test(tcase, an_origin_that_reissues_the_base_keeps_its_write, 0, 2);
    tcase_add_loop_test(tcase, an_apply_does_not_bypass_a_coordinator_that_is_back, 0, 10);
    tcase_add_test(tcase, a_deletion_before_the_verdict_is_not_stored);
    tcase_add_loop_test(tcase, a_stranded_deletion_undoes_no_later_write, 0, 4);
    tcase_add_test(tcase, a_rejected_deletion_is_not_resumed);
    tcase_add_test(tcase, a_deletion_outlasts_its_coordinator);
    tcase_add_test(tcase, a_write_that_has_lost_is_not_confirmed_by_a_majority);
    tcase_add_test(tcase, a_write_of_a_deleted_object_is_not_confirmed_by_a_majority);
    tcase_add_test(tcase, a_write_that_crosses_the_deletion_by_a_controller_is_a_conflict);
    tcase_add_loop_test(tcase, a_returning_node_is_current_only_once_it_has_what_it_missed, 0, 2);
    tcase_add_loop_test(tcase, a_returning_node_learns_that_its_object_was_deleted, 0, 2);
    tcase_add_test(tcase, a_handover_asks_a_quorum_of_the_voters);
    tcase_add_test(tcase, a_handover_asks_the_previous_coordinator);
    tcase_add_test(tcase, a_majority_includes_the_new_coordinator);
    tcase_add_test(tcase, a_majority_does_not_need_the_disk_of_the_coordinator);
    tcase_add_test(tcase, a_minority_resumes_no_deletion);
    tcase_add_test(tcase, safe_mode_deletes_without_a_majority);
    tcase_add_test(tcase, a_reset_of_the_voters_restores_writes);
    tcase_add_test(tcase, a_pair_follows_the_rule_of_larger_clusters);
    tcase_add_loop_test(tcase, a_minority_write_that_has_lost_is_not_confirmed_in_the_same_term, 0,
                        2);
    tcase_add_test(tcase, a_restarted_node_admits_no_charge_until_it_is_synchronized);
    tcase_add_loop_test(tcase, a_new_minority_completes_no_write_that_needs_a_quorum, 0, 8);
    tcase_add_loop_test(tcase, a_fetch_from_a_quorum_fails_or_has_what_the_majority_wrote, 0, 6);
    tcase_add_test(tcase, only_permits_stay_in_the_history_of_a_job);
    tcase_add_loop_test(tcase, the_history_has_small_configmaps_but_no_secrets, 0, 2);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed_count = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed_count == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
