/* Tests that a node hands over its vote before it leaves or shuts down (proto/registers.md 4.7). */
#include <check.h>
#include <stdlib.h>
#include <string.h>

#include "base/bytes.h"
#include "base/prng.h"
#include "base/text.h"
#include "shoal/majority.h"
#include "shoal/problems.h"
#include "shoal/shutdown.h"
#include "shoal/volume_moves.h"
#include "tests/unit/core/step/cluster.h"

static struct cluster c;

static void start(size_t count)
{
    cluster_init(&c, count, 1000);
    for (size_t i = 0; i < count; i++)
        cluster_start(&c, i);
    cluster_agree(&c, 10000);
    cluster_run(&c, 60000);
}

static void end(void)
{
    cluster_fini(&c);
}

static uint64_t submit(size_t peer, struct core_request request)
{
    request.id = ++c.requests;
    cluster_step(&c, peer, &(struct event){.kind = EVENT_REQUEST, .request = request});
    return request.id;
}

static const struct response *await(uint64_t request)
{
    for (int i = 0; i < 10000 && cluster_response(&c, request) == NULL; i++)
        cluster_run(&c, 10);
    ck_assert_ptr_nonnull(cluster_response(&c, request));
    return cluster_response(&c, request);
}

/* Creates a register. ERROR_CONFLICT shows that a majority responds and still has it. */
static enum error_code create_register(size_t peer)
{
    const struct core_register_request write = {.verb = CORE_REGISTER_WRITE,
                                                .check_sequence = true};
    return await(submit(peer, (struct core_request){.verb = CORE_REGISTER,
                                                    .key = "counter",
                                                    .body = {(const uint8_t *)"x", 1},
                                                    .strong = &write}))
        ->code;
}

static uint64_t begin_leaving(size_t peer, bool force)
{
    return submit(
        peer, (struct core_request){.verb = CORE_LEAVE, .ack_timeout_ms = 10000, .force = force});
}

static void expect_gone(size_t peer, uint64_t request)
{
    const struct response *response = await(request);
    ck_assert_msg(response->code == ERROR_NONE, "%s", response->text);
    cluster_kill(&c, peer);
}

/* Covers every departure order of three nodes, with no pause in between. */
START_TEST(a_cluster_shrinks_to_one_node)
{
    size_t first = (size_t)_i / 2, second = (first + 1 + (size_t)_i % 2) % 3;
    size_t last = 3 - first - second;
    start(3);
    ck_assert_int_eq(create_register(first), ERROR_NONE);
    expect_gone(first, begin_leaving(first, false));
    expect_gone(second, begin_leaving(second, false));
    ck_assert_int_eq(create_register(last), ERROR_CONFLICT);
    expect_gone(last, begin_leaving(last, false));
}
END_TEST

START_TEST(a_majority_leaves_at_once)
{
    size_t last = (size_t)_i, a = (last + 1) % 3, b = (last + 2) % 3;
    start(3);
    ck_assert_int_eq(create_register(a), ERROR_NONE);
    uint64_t request = begin_leaving(a, false);
    expect_gone(b, begin_leaving(b, false));
    expect_gone(a, request);
    ck_assert_int_eq(create_register(last), ERROR_CONFLICT);
}
END_TEST

/* The old voter alone decides the last step of a change. If it left immediately and that message
 * was lost, its successor would wait forever. Fails without the read in hand_over(). */
START_TEST(a_voter_stays_until_its_successor_knows)
{
    start(2);
    size_t voter = core_is_voter(c.peers[0].core) ? 0 : 1;
    uint64_t request = begin_leaving(voter, false);
    for (int i = 0; i < 10000 && core_is_voter(c.peers[voter].core); i++)
        cluster_run(&c, 1);
    cluster_cut(&c, 0, 1, true);
    cluster_run(&c, 1000);
    ck_assert_ptr_null(cluster_response(&c, request));
    struct core_member self;
    ck_assert(core_member(c.peers[voter].core, c.peers[voter].node, &self));
    ck_assert_int_eq(self.status, CORE_MEMBER_ALIVE);
    cluster_cut(&c, 0, 1, false);
    expect_gone(voter, request);
    ck_assert_int_eq(create_register(1 - voter), ERROR_NONE);
}
END_TEST

/* Runs with one link blocked, and stops each node as soon as it has left. */
static void run_with_a_cut(struct prng *prng, uint64_t requests[static PEERS_MAX])
{
    size_t a = prng_between(prng, 0, c.peers_count - 1),
           b = prng_between(prng, 0, c.peers_count - 1);
    cluster_cut(&c, a, b, a != b);
    for (uint64_t ms = prng_between(prng, 0, 3000); ms > 0; ms -= ms < 5 ? ms : 5) {
        cluster_run(&c, 5);
        for (size_t i = 0; i < c.peers_count; i++) {
            const struct response *response =
                requests[i] != 0 ? cluster_response(&c, requests[i]) : NULL;
            if (response != NULL && response->code == ERROR_NONE)
                cluster_kill(&c, i);
            requests[i] = response != NULL ? 0 : requests[i];
        }
    }
    cluster_cut(&c, a, b, false);
}

/* Whichever nodes leave, and however their departures overlap, the remaining nodes keep a majority
 * and every value. `_i` is the seed. */
START_TEST(no_departure_loses_registers)
{
    struct prng prng;
    uint64_t requests[PEERS_MAX] = {0};
    prng_seed(&prng, (uint64_t)_i);
    start(prng_between(&prng, 2, 7));
    size_t last = prng_between(&prng, 0, c.peers_count - 1);
    ck_assert_int_eq(create_register(last), ERROR_NONE);
    for (int round = 0; round < 60; round++) {
        size_t peer = prng_between(&prng, 0, c.peers_count - 1);
        if (round < 12 && peer != last && c.peers[peer].core != NULL && requests[peer] == 0)
            requests[peer] = begin_leaving(peer, false);
        run_with_a_cut(&prng, requests);
    }
    cluster_run(&c, 70000);
    ck_assert_int_eq(create_register(last), ERROR_CONFLICT);
}
END_TEST

static size_t taints_of(size_t peer)
{
    struct core_member member;
    ck_assert(core_member(c.peers[peer].core, c.peers[peer].node, &member));
    return member.record->taints_count;
}

/* If `_i` is set, the other node is known to be down. Otherwise it has only just failed. */
START_TEST(the_only_voter_stays_without_a_successor)
{
    start(2);
    size_t voter = core_is_voter(c.peers[0].core) ? 0 : 1;
    cluster_kill(&c, 1 - voter);
    cluster_run(&c, _i ? 30000 : 0);
    const struct response *response = await(begin_leaving(voter, false));
    ck_assert_int_eq(response->code, ERROR_UNAVAILABLE);
    ck_assert_ptr_nonnull(strstr(response->text, "cannot hand over its vote"));
    ck_assert_uint_eq(taints_of(voter), 0);
    cluster_run(&c, 1000); /* The leases of its pods must not expire. */
    ck_assert_int_eq(create_register(voter), ERROR_NONE);
    expect_gone(voter, begin_leaving(voter, true));
}
END_TEST

START_TEST(a_node_without_a_vote_needs_no_majority)
{
    start(2);
    size_t voter = core_is_voter(c.peers[0].core) ? 0 : 1;
    cluster_kill(&c, voter);
    expect_gone(1 - voter, begin_leaving(1 - voter, false));
}
END_TEST

/* Each node returns with a new identity, long before its old one has been dead for 5 minutes. */
START_TEST(reinstalling_one_node_after_another_keeps_the_majority)
{
    start(3);
    ck_assert_int_eq(create_register(0), ERROR_NONE);
    for (size_t i = 0; i < 3; i++) {
        cluster_kill(&c, i);
        c.peers[i].node += 1000;
        cluster_start(&c, i);
        cluster_run(&c, 20000);
    }
    ck_assert_int_eq(create_register(1), ERROR_CONFLICT);
}
END_TEST

static bool is_superseded(uint64_t node)
{
    struct core_member member;
    ck_assert(core_member(c.peers[0].core, node, &member));
    return member.superseded;
}

START_TEST(an_earlier_identity_stays_superseded_after_its_successor_has_left)
{
    start(2);
    const uint64_t earlier = c.peers[1].node;
    expect_gone(1, begin_leaving(1, false));
    c.peers[1].node += 1000;
    cluster_start(&c, 1);
    cluster_run(&c, 30000);
    ck_assert(is_superseded(earlier) && !is_superseded(c.peers[1].node));
    cluster_kill(&c, 1);
    cluster_run(&c, 30000);
    ck_assert(is_superseded(earlier) && !is_superseded(c.peers[1].node));
    c.peers[1].node += 1000;
    cluster_start(&c, 1);
    cluster_run(&c, 30000);
    expect_gone(1, begin_leaving(1, false));
    ck_assert(is_superseded(earlier + 1000) && !is_superseded(c.peers[1].node));
    expect_gone(0, begin_leaving(0, false)); /* No node is left that needs its vote. */
}
END_TEST

static bool reports_no_majority(size_t peer)
{
    const struct core_member_details self =
        core_member_details(c.peers[peer].core, c.peers[peer].node);
    return self.problems_count == 1 && self.problems[0].reason.size_bytes == 10 &&
           memcmp(self.problems[0].reason.data, "NoMajority", 10) == 0;
}

START_TEST(a_lost_majority_is_a_problem_until_it_returns)
{
    start(3);
    cluster_cut(&c, 0, 1, true);
    cluster_cut(&c, 0, 2, true);
    cluster_run(&c, 30000);
    ck_assert(reports_no_majority(0) && !reports_no_majority(1));
    cluster_cut(&c, 0, 1, false);
    cluster_run(&c, 60000);
    ck_assert(!reports_no_majority(0));
}
END_TEST

static uint64_t request_reset(size_t peer, const char *off)
{
    const struct core_register_request reset = {.verb = CORE_ROSTER_RESET};
    return submit(peer, (struct core_request){.verb = CORE_REGISTER,
                                              .key = "",
                                              .body = bytes_of_string(off),
                                              .strong = &reset});
}

static const struct response *reset_voters(size_t peer, const char *off)
{
    return await(request_reset(peer, off));
}

/* Returns the list for which the peer would take over, in the form that a reset takes. */
static const char *must_be_off(size_t peer, char ret_off[static 256])
{
    buf_auto_t names = BUF_INIT;
    (void)core_needs_takeover(c.peers[peer].core, &names);
    snprintf(ret_off, 256, "%s", buf_text(&names));
    for (char *at = ret_off; (at = strchr(at, ' ')) != NULL;)
        *at = ',';
    return ret_off;
}

START_TEST(a_reset_demands_the_names_of_a_majority_that_could_return)
{
    static const size_t counts[] = {2, 3, 5};
    const size_t last = counts[_i] - 1, lost_count = (size_t)_i + 1;
    char off[256], part[256];
    start(counts[_i]);
    ck_assert_str_eq(must_be_off(last, off), "");
    for (size_t i = 0; i < lost_count; i++)
        cluster_kill(&c, i);
    cluster_run(&c, 20000);
    const struct response *refusal = reset_voters(last, "");
    ck_assert_int_eq(refusal->code, ERROR_CONFLICT);
    ck_assert_ptr_nonnull(strstr(refusal->text, must_be_off(last, off)));
    size_t named_count = 1;
    for (const char *at = off; *at != '\0'; at++)
        named_count += *at == ',';
    ck_assert_uint_eq(named_count, lost_count);
    TEXT_FORMAT(part, "%.*s", (int)strlen(off) - 1, off);
    ck_assert_int_eq(reset_voters(last, part)->code, ERROR_CONFLICT);
    ck_assert_int_eq(create_register(last), ERROR_UNAVAILABLE);
    ck_assert_int_eq(reset_voters(last, off)->code, ERROR_NONE);
    ck_assert_int_eq(create_register(last), ERROR_NONE);
}
END_TEST

/* One of the three lost nodes has no vote. All may still be running behind a partition. */
START_TEST(a_reset_names_every_possible_holder)
{
    size_t survivor = 0;
    start(4);
    while (!core_is_voter(c.peers[survivor].core))
        survivor++;
    for (size_t i = 0; i < 4; i++)
        if (i != survivor)
            cluster_kill(&c, i);
    for (size_t i = 0; i < 2; i++) {
        cluster_run(&c, 590000);
        char off[256];
        ck_assert_ptr_nonnull(strstr(reset_voters(survivor, "")->text, must_be_off(survivor, off)));
        ck_assert_uint_eq(strlen(off) + 1, 3 * strlen("m0,"));
    }
}
END_TEST

/* With three nodes, the other two are a majority, and this one has noticed only half of that. */
START_TEST(a_running_voter_is_not_taken_over)
{
    start((size_t)_i);
    if (_i == 3) {
        cluster_kill(&c, 2);
        cluster_run(&c, 20000);
        cluster_cut(&c, 1, 0, true);
        cluster_cut(&c, 1, 2, true);
        cluster_start(&c, 2);
    }
    ck_assert_int_eq(reset_voters(1, "")->code, ERROR_CONFLICT);
}
END_TEST

START_TEST(only_one_of_two_takeovers_remains)
{
    cluster_init(&c, 3, 1000);
    c.peers[1].node += 1023 * (uint64_t)_i; /* Both resets then choose the same epoch. */
    for (size_t i = 0; i < 3; i++)
        cluster_start(&c, i);
    cluster_run(&c, 60000);
    cluster_kill(&c, 2);
    cluster_cut(&c, 0, 1, true);
    cluster_run(&c, 20000);
    ck_assert_int_eq(reset_voters(0, "p1,p2")->code, ERROR_NONE);
    ck_assert_int_eq(reset_voters(1, "p0,p2")->code, ERROR_NONE);
    cluster_cut(&c, 0, 1, false);
    cluster_run(&c, 60000);
    ck_assert_int_eq(create_register(0), ERROR_NONE);
    ck_assert_int_eq(create_register(1), ERROR_CONFLICT);
}
END_TEST

/* The node that was taken over must learn that on first contact, before it decides anything. */
START_TEST(an_old_voter_yields_as_soon_as_it_is_in_contact)
{
    start(2);
    cluster_cut(&c, 0, 1, true);
    cluster_run(&c, 20000);
    ck_assert_int_eq(reset_voters(1, "p0")->code, ERROR_NONE);
    ck_assert_int_eq(create_register(1), ERROR_NONE);
    cluster_run(&c, 60000 + 7000 * (uint64_t)_i);
    cluster_cut(&c, 0, 1, false);
    cluster_agree(&c, 60000);
    cluster_run(&c, 10);
    ck_assert_int_eq(create_register(0), ERROR_CONFLICT);
}
END_TEST

static size_t last_without_a_vote(size_t count)
{
    size_t peer = count - 1;
    while (core_is_voter(c.peers[peer].core))
        peer--;
    return peer;
}

/* A node without a vote misses the replacement of the voters that it knows, because it is off,
 * paused or cut off. A reset on its return would discard the registers of the new voters. */
START_TEST(an_outdated_roster_is_not_reset)
{
    const size_t count = 6;
    char off[64] = "";
    cluster_init(&c, count, 1000);
    c.keeps_disks = true;
    for (size_t i = 0; i < count; i++)
        cluster_start(&c, i);
    cluster_run(&c, 60000);
    ck_assert_int_eq(create_register(0), ERROR_NONE);
    const size_t absent = last_without_a_vote(count);
    for (size_t i = 0; i < count; i++)
        cluster_cut(&c, absent, i, i != absent);
    c.peers[absent].is_paused = _i % 2 == 1;
    if (_i == 0)
        cluster_kill(&c, absent);
    for (size_t i = 0, lost_count = 0; lost_count < 3; i++) {
        if (i == absent || !core_is_voter(c.peers[i].core))
            continue;
        expect_gone(i, begin_leaving(i, false));
        snprintf(off + strlen(off), sizeof(off) - strlen(off), "p%zu,", i);
        lost_count++;
        cluster_run(&c, 60000);
    }
    cluster_run(&c, 1300 * (uint64_t)_i); /* Varies the time until its next periodic query. */
    for (size_t i = 0; i < count; i++)
        cluster_cut(&c, absent, i, false);
    c.peers[absent].is_paused = false;
    if (_i == 0)
        cluster_start(&c, absent);
    for (size_t i = 0; i < 6000; i++) {
        ck_assert_msg(reset_voters(absent, off)->code == ERROR_CONFLICT, "after %zu ms", 10 * i);
        c.responses[c.requests--].request = 0; /* The table has too few entries for all of them. */
        cluster_run(&c, 10);
    }
    ck_assert_int_eq(create_register(absent), ERROR_CONFLICT);
}
END_TEST

/* The other survivor is paused, and still counts as alive when the reset is requested. */
START_TEST(a_reset_waits_for_the_roster_of_every_live_peer)
{
    start(5);
    for (size_t i = 0; i < 3; i++)
        cluster_kill(&c, i);
    cluster_run(&c, 20000);
    c.peers[3].is_paused = true;
    const uint64_t first = request_reset(4, "p0,p1,p2");
    ck_assert_ptr_nonnull(strstr(reset_voters(4, "p0,p1,p2")->text, "already taking over"));
    cluster_run(&c, 200);
    ck_assert_ptr_null(cluster_response(&c, first));
    c.peers[3].is_paused = _i == 1;
    ck_assert_int_eq(await(first)->code, _i == 1 ? ERROR_CONFLICT : ERROR_NONE);
    ck_assert(_i == 0 || strstr(await(first)->text, "p3") != NULL);
}
END_TEST

/* The response waits in the socket of the paused node, and is the first thing that it reads. */
START_TEST(a_response_from_before_a_pause_allows_no_reset)
{
    const uint64_t pause_ms = 20000;
    start(5);
    for (size_t i = 0; i < 3; i++)
        cluster_kill(&c, i);
    cluster_run(&c, 20000);
    const uint64_t request = request_reset(4, "p0,p1,p2");
    c.peers[3].distance_ms = pause_ms;
    c.peers[4].is_paused = true;
    cluster_run(&c, pause_ms + 1);
    c.peers[4].is_paused = false;
    ck_assert_int_eq(await(request)->code, ERROR_CONFLICT);
    ck_assert_ptr_nonnull(strstr(await(request)->text, "was paused"));
}
END_TEST

START_TEST(a_peer_that_never_sends_a_roster_is_named)
{
    start(5);
    for (size_t i = 0; i < 4; i++)
        cluster_kill(&c, i);
    cluster_run(&c, 20000);
    c.peers[3].disk_stuck = true;
    cluster_start(&c, 3);
    cluster_run(&c, 5000);
    ck_assert_ptr_nonnull(strstr(reset_voters(4, "p0,p1,p2")->text, "node p3 has not said"));
}
END_TEST

/* The disk of p0. */
static struct {
    enum effect_table table;
    struct buf key, value;
} stored[64];
static size_t stored_count;

static void store_effects(const struct effects *effects)
{
    for (size_t i = 0; i < effects->count; i++) {
        const struct effect *effect = &effects->items[i];
        size_t at = 0;
        if (effect->kind != EFFECT_PERSIST)
            continue;
        while (at < stored_count && (stored[at].table != effect->table ||
                                     !bytes_equal(bytes_of_buf(&stored[at].key), effect->key)))
            at++;
        ck_assert_uint_lt(at, 64);
        if (at == stored_count)
            buf_append_bytes(&stored[stored_count++].key, effect->key);
        stored[at].table = effect->table;
        buf_clear(&stored[at].value);
        buf_append_bytes(&stored[at].value, effect->payload);
    }
}

static void restore_stored(struct core *core)
{
    for (size_t i = 0; i < stored_count; i++)
        if (stored[i].value.size_bytes > 0)
            ck_assert_int_eq(core_restore(core, stored[i].table, bytes_of_buf(&stored[i].key),
                                          bytes_of_buf(&stored[i].value), &ERROR_INIT),
                             0);
}

static void start_pair_with_disk(void)
{
    for (size_t i = 0; i < stored_count; i++)
        buf_clear(&stored[i].value);
    cluster_init(&c, 3, 1000);
    c.step_ended = store_effects;
    c.restores = restore_stored;
    cluster_start(&c, 0);
    cluster_start(&c, 1);
    cluster_run(&c, 60000);
}

static bool votes_after_restart(uint64_t off_ms)
{
    cluster_kill(&c, 0);
    cluster_run(&c, off_ms);
    cluster_start(&c, 0);
    cluster_run(&c, 20);
    return core_require_majority(c.peers[0].core, &ERROR_INIT) == 0;
}

START_TEST(an_old_voter_that_starts_isolated_decides_nothing)
{
    start_pair_with_disk();
    cluster_kill(&c, 0);
    cluster_run(&c, 10000);
    ck_assert_int_eq(reset_voters(1, "p0")->code, ERROR_NONE);
    ck_assert_int_eq(create_register(1), ERROR_NONE);
    cluster_cut(&c, 0, 1, true);
    cluster_cut(&c, 2, 1, true);
    cluster_start(&c, 0);
    if (_i == 1) /* A new node knows nothing of the takeover. */
        cluster_start(&c, 2);
    cluster_run(&c, 30000);
    ck_assert_int_eq(create_register(0), ERROR_UNAVAILABLE);
    ck_assert(!core_sees_majority(c.peers[2 * _i].core));
    ck_assert(!votes_after_restart(0));
    cluster_cut(&c, 0, 1, false);
    cluster_cut(&c, 2, 1, false);
    cluster_run(&c, 60000);
    ck_assert_int_eq(create_register(0), ERROR_CONFLICT);
}
END_TEST

START_TEST(the_only_voter_needs_its_peer_or_the_administrator_after_a_boot)
{
    start_pair_with_disk();
    ck_assert_int_eq(create_register(1), ERROR_NONE);
    ck_assert(votes_after_restart(60000));
    for (int round = 0; round < 2; round++) { /* The word lasts until the peer returns. */
        cluster_kill(&c, 1);
        cluster_run(&c, 60000);
        ck_assert(votes_after_restart(12000));
        ck_assert(!votes_after_restart(30000));
        ck_assert_ptr_nonnull(strstr(reset_voters(0, "")->text, "powered off: p1"));
        ck_assert_str_eq(must_be_off(0, (char[256]){""}), "p1");
        ck_assert_int_eq(reset_voters(0, "p1")->code, ERROR_NONE);
        ck_assert_int_eq(create_register(0), ERROR_CONFLICT);
        ck_assert(votes_after_restart(60000));
        cluster_start(&c, 1);
        cluster_run(&c, 10000);
    }
}
END_TEST

static void shut_down(size_t peer)
{
    cluster_step(&c, peer, &(struct event){.kind = EVENT_SHUTDOWN});
    for (int i = 0; i < 15000 && !core_shutdown_is_done(c.peers[peer].core); i++)
        cluster_run(&c, 1);
    ck_assert(core_shutdown_is_done(c.peers[peer].core));
    cluster_kill(&c, peer);
}

/* The successor has only just started. If `_i` is set, it is also cordoned. */
START_TEST(a_shutdown_hands_over_the_vote)
{
    start(2);
    ck_assert(core_is_voter(c.peers[0].core));
    shut_down(1);
    ck_assert_int_eq(create_register(0), ERROR_NONE);
    c.peers[1].cordoned = _i;
    cluster_start(&c, 1);
    cluster_run(&c, 1000);
    shut_down(0);
    ck_assert_int_eq(create_register(1), ERROR_CONFLICT);
    cluster_run(&c, 5000);
    shut_down(1);
}
END_TEST

static void set_metadata(size_t peer, bool is_cordoned, bool is_unhealthy)
{
    struct wire_taint taint = {.name = bytes_of_string("node.kubernetes.io/not-ready"),
                               .value = bytes_of_string("RuntimeStuck"),
                               .effect = bytes_of_string("NoSchedule")};
    struct core_member self;
    buf_auto_t encoded = BUF_INIT;
    ck_assert(core_member(c.peers[peer].core, c.peers[peer].node, &self));
    struct wire_member record = *self.record;
    record.unschedulable = is_cordoned;
    record.taints = &taint;
    record.taints_count = is_unhealthy;
    wire_member_encode(&record, &encoded);
    cluster_step(&c, peer,
                 &(struct event){.kind = EVENT_NODE_METADATA, .payload = bytes_of_buf(&encoded)});
}

START_TEST(a_cordon_moves_the_vote_only_to_a_fit_node)
{
    start(2);
    set_metadata(1, _i == 1, _i == 2);
    set_metadata(0, true, false);
    cluster_run(&c, 4000);
    ck_assert(core_is_voter(c.peers[_i == 0].core));
}
END_TEST

/* The registers are copied one second after the voters have begun to change. */
START_TEST(a_handover_survives_a_partition)
{
    struct core_voter voters[CORE_VOTERS_MAX];
    start(2);
    ck_assert_int_eq(create_register(0), ERROR_NONE);
    set_metadata(0, true, false);
    while (core_voters(c.peers[0].core, voters) == 1)
        cluster_run(&c, 1);
    cluster_run(&c, _i == 0 ? 0 : 998 + 2 * (uint64_t)_i);
    cluster_cut(&c, 0, 1, true);
    cluster_run(&c, 20000);
    cluster_cut(&c, 0, 1, false);
    cluster_run(&c, 30000);
    ck_assert(core_is_voter(c.peers[0].core) != core_is_voter(c.peers[1].core));
    ck_assert_int_eq(create_register(0), ERROR_CONFLICT);
    ck_assert_int_eq(create_register(1), ERROR_CONFLICT);
}
END_TEST

static void report_fault(size_t peer, const char *reason)
{
    const struct core_problem problem = core_problem_of(reason, PROBLEM_ERROR, "it fails");
    cluster_step(&c, peer, &(struct event){.kind = EVENT_PROBLEM, .problem = &problem});
    cluster_run(&c, 30000);
}

START_TEST(a_voter_with_a_failed_disk_is_replaced)
{
    start(4);
    ck_assert_int_eq(create_register(0), ERROR_NONE);
    c.peers[_i].disk_stuck = true;
    report_fault((size_t)_i, "DiskFailed");
    struct core_voter voters[CORE_VOTERS_MAX];
    ck_assert_uint_eq(core_voters(c.peers[(_i + 1) % 4].core, voters), 3);
    for (size_t i = 0; i < 3; i++)
        ck_assert_uint_ne(voters[i].node, c.peers[_i].node);
    cluster_kill(&c, (size_t)(_i + 1) % 4);
    ck_assert_int_eq(create_register((size_t)(_i + 2) % 4), ERROR_CONFLICT);
}
END_TEST

START_TEST(the_only_voter_hands_over_if_its_runtime_is_stuck)
{
    start(2);
    ck_assert_int_eq(create_register(0), ERROR_NONE);
    report_fault(0, "RuntimeStuck");
    cluster_kill(&c, 0);
    ck_assert_int_eq(create_register(1), ERROR_CONFLICT);
}
END_TEST

START_TEST(a_dead_node_does_not_reduce_the_voters)
{
    struct core_voter voters[CORE_VOTERS_MAX];
    start(3);
    cluster_kill(&c, 2);
    cluster_run(&c, 400000);
    ck_assert_uint_eq(core_voters(c.peers[0].core, voters), 3);
    ck_assert(voters[0].is_essential && !voters[0].hands_over && !voters[2].is_essential);
}
END_TEST

START_TEST(only_two_nodes_get_a_notice)
{
    buf_auto_t notice = BUF_INIT;
    start((size_t)_i);
    core_voter_notice(c.peers[0].core, &notice);
    ck_assert((notice.size_bytes > 0) == (_i == 2));
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("core/step/leave");
    TCase *tcase = tcase_create("all");
    tcase_set_timeout(tcase, 60);
    tcase_add_checked_fixture(tcase, NULL, end);
    tcase_add_loop_test(tcase, a_cluster_shrinks_to_one_node, 0, 6);
    tcase_add_loop_test(tcase, a_majority_leaves_at_once, 0, 3);
    tcase_add_loop_test(tcase, the_only_voter_stays_without_a_successor, 0, 2);
    tcase_add_test(tcase, reinstalling_one_node_after_another_keeps_the_majority);
    tcase_add_test(tcase, an_earlier_identity_stays_superseded_after_its_successor_has_left);
    tcase_add_test(tcase, a_lost_majority_is_a_problem_until_it_returns);
    tcase_add_loop_test(tcase, a_reset_demands_the_names_of_a_majority_that_could_return, 0, 3);
    tcase_add_test(tcase, a_node_without_a_vote_needs_no_majority);
    tcase_add_test(tcase, a_voter_stays_until_its_successor_knows);
    tcase_add_loop_test(tcase, no_departure_loses_registers, 0, 3);
    tcase_add_loop_test(tcase, a_running_voter_is_not_taken_over, 2, 4);
    tcase_add_loop_test(tcase, only_one_of_two_takeovers_remains, 0, 2);
    tcase_add_loop_test(tcase, an_old_voter_that_starts_isolated_decides_nothing, 0, 2);
    tcase_add_test(tcase, the_only_voter_needs_its_peer_or_the_administrator_after_a_boot);
    tcase_add_loop_test(tcase, an_old_voter_yields_as_soon_as_it_is_in_contact, 0, 3);
    tcase_add_loop_test(tcase, an_outdated_roster_is_not_reset, 0, 8);
    tcase_add_loop_test(tcase, a_reset_waits_for_the_roster_of_every_live_peer, 0, 2);
    tcase_add_test(tcase, a_response_from_before_a_pause_allows_no_reset);
    tcase_add_test(tcase, a_peer_that_never_sends_a_roster_is_named);
    tcase_add_loop_test(tcase, a_handover_survives_a_partition, 0, 12);
    tcase_add_loop_test(tcase, a_shutdown_hands_over_the_vote, 0, 2);
    tcase_add_loop_test(tcase, a_cordon_moves_the_vote_only_to_a_fit_node, 0, 3);
    tcase_add_loop_test(tcase, a_voter_with_a_failed_disk_is_replaced, 0, 4);
    tcase_add_test(tcase, the_only_voter_hands_over_if_its_runtime_is_stuck);
    tcase_add_test(tcase, a_dead_node_does_not_reduce_the_voters);
    tcase_add_loop_test(tcase, only_two_nodes_get_a_notice, 1, 4);
    tcase_add_test(tcase, a_reset_names_every_possible_holder);
    suite_add_tcase(suite, tcase);
    TCase *large = tcase_create("large");
    tcase_set_tags(large, "large");
    tcase_set_timeout(large, 60);
    tcase_add_checked_fixture(large, NULL, end);
    tcase_add_loop_test(large, no_departure_loses_registers, 3, 200);
    suite_add_tcase(suite, large);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
