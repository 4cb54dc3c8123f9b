/* Tests edge cases of the network and of startup. See docs/development/edge-cases.md and the
 * comment at the top of test_identity.c. */
#include "tests/unit/core/membership/cluster.h"

#include "base/memory.h"

#include <check.h>
#include <string.h>

/* Asserts that no running process ever considered another one evictable. */
static void assert_nobody_evicted(struct cluster *cluster)
{
    for (size_t i = 0; i < cluster->hosts_count; i++)
        for (size_t j = 0; j < cluster->hosts_count; j++)
            if (cluster->hosts[i].table != NULL && cluster->hosts[j].table != NULL)
                ck_assert_msg(cluster->hosts[i].evictable_ms[j] == NEVER_MS,
                              "host %zu evicted host %zu", i, j);
}

/* Fails if probe_round() does not handle having no target. */
START_TEST(test_one_member_alone)
{
    struct cluster *cluster = cluster_new(1, 1);
    cluster_start(cluster, 0);
    cluster_run(cluster, 60000);
    ck_assert(cluster_is_agreed(cluster));
    ck_assert_uint_eq(member_live_count(cluster->hosts[0].table), 1);
    ck_assert_uint_eq(cluster->hosts[0].datagrams_sent, 0);
    cluster_leave(cluster, 0);
    cluster_run(cluster, 1000);
    ck_assert(cluster->hosts[0].leave_done);
    cluster_free(cluster);
}
END_TEST

/* The survivor of two may declare the other dead after the full suspicion window. Fails without the
 * two-member rule in suspicion_confirmations_wanted(). */
START_TEST(test_two_members)
{
    struct cluster *cluster = cluster_of_joined(2, 2);
    cluster_kill_host(cluster, 1);
    uint64_t took_ms = cluster_wait_evictable_everywhere(cluster, 1, 10000);
    ck_assert_uint_ne(took_ms, NEVER_MS);
    ck_assert_uint_ge(took_ms, 3600);
    cluster_host_up(cluster, 1);
    cluster_start(cluster, 1);
    ck_assert_uint_ne(cluster_wait_agreed(cluster, 5000), NEVER_MS);
    cluster_free(cluster);
}
END_TEST

/* What the last survivor does about the deaths is tested in step/test_silence.c. */
START_TEST(test_three_members_lose_two)
{
    struct cluster *cluster = cluster_of_joined(3, 3);
    cluster_kill_host(cluster, 1);
    cluster_kill_host(cluster, 2);
    uint64_t dead_ms = cluster_wait_status_everywhere(cluster, 1, MEMBER_DEAD, 20000);
    ck_assert_uint_ne(dead_ms, NEVER_MS);
    ck_assert_uint_ne(cluster_wait_status_everywhere(cluster, 2, MEMBER_DEAD, 20000), NEVER_MS);
    ck_assert_uint_ne(cluster_wait_evictable_everywhere(cluster, 1, 1100), NEVER_MS);
    cluster_free(cluster);
}
END_TEST

/* A packet filter makes sendto() fail with EPERM, a partition that memberlist 0.2.2 did not detect.
 * Both sides must notice it. Fails if timers start only after a successful send. */
START_TEST(test_failed_sendto_is_a_failed_probe)
{
    struct cluster *cluster = cluster_of_joined(5, 4);
    cluster->send_fails[4] = true;
    for (size_t i = 0; i < 4; i++)
        cluster->blocked[i][4] = true; /* Block incoming traffic too. */
    cluster_run(cluster, 25000);
    for (size_t i = 0; i < 4; i++) {
        ck_assert(cluster_sees(cluster, i, 4, MEMBER_DEAD));
        ck_assert(cluster_sees(cluster, 4, i, MEMBER_DEAD));
    }
    cluster_heal(cluster);
    ck_assert_uint_ne(cluster_wait_agreed(cluster, 10000), NEVER_MS);
    cluster_free(cluster);
}
END_TEST

/* ---- sends that fail immediately */

static size_t pings_lost, requests_sent;

/* Drops all datagrams from host 0 to host 1, and counts pings and ping requests. */
static bool lose_pings_to_1(struct cluster *cluster, size_t from, size_t to, struct bytes payload)
{
    struct wire_arena arena;
    struct wire_message message;
    size_t consumed = 0;
    wire_arena_init(&arena, 1 << 20);
    ck_assert_int_eq(wire_message_decode(payload, &arena, &message, &consumed), WIRE_OK);
    pings_lost += from == 0 && to == 1 && message.type == WIRE_MESSAGE_PING;
    requests_sent += from == 0 && message.type == WIRE_MESSAGE_PING_REQUEST;
    wire_arena_fini(&arena);
    return !(from == 0 && to == 1);
}

/* If the kernel reports that a ping was not sent (EPERM, ENETUNREACH, ENOBUFS), there is no reason
 * to wait for an ack. Fails if member_unreachable() does not advance the probe immediately. */
START_TEST(test_failed_sendto_tries_indirect_probes_immediately)
{
    struct cluster *cluster = cluster_of_joined(4, 19);
    struct host *host = &cluster->hosts[0];
    pings_lost = requests_sent = 0;
    cluster->on_datagram = lose_pings_to_1;
    while (pings_lost == 0)
        cluster_run(cluster, 1);
    for (size_t told = 0; told < 2; told++) {
        ck_assert_uint_eq(pings_lost, told + 1);
        member_unreachable(host->table, cluster_instant(cluster), &cluster->hosts[1].address, false,
                           &host->output);
        cluster_run(cluster, 1);
    }
    ck_assert_uint_eq(requests_sent, 2); /* One to each other member. */
    cluster_run(cluster, 20000);
    ck_assert_uint_eq(cluster_count_changes(cluster, 1, MEMBER_SUSPECT), 0);
    cluster_free(cluster);
}
END_TEST

/* A brief ENOBUFS does not count as a failure. */
START_TEST(test_brief_sendto_failures_kill_no_member)
{
    struct cluster *cluster = cluster_of_joined(5, 5);
    for (int round = 0; round < 10; round++) {
        cluster->send_fails[4] = true;
        cluster_run(cluster, 300);
        cluster->send_fails[4] = false;
        cluster_run(cluster, 1500);
    }
    assert_nobody_evicted(cluster);
    cluster_free(cluster);
}
END_TEST

/* A cannot reach B, but B can reach A. Neither is ever suspected. */
START_TEST(test_one_way_loss_between_two_members)
{
    struct cluster *cluster = cluster_of_joined(5, 6);
    cluster_block(cluster, 0, 1, true);
    cluster_run(cluster, 60000);
    assert_nobody_evicted(cluster);
    ck_assert_uint_eq(cluster_count_changes(cluster, 1, MEMBER_SUSPECT), 0);
    ck_assert_uint_eq(cluster_count_changes(cluster, 0, MEMBER_SUSPECT), 0);
    cluster_free(cluster);
}
END_TEST

/* A and B cannot reach each other, but the others reach both. Fails without the ping requests in
 * probe_step(). */
START_TEST(test_link_between_two_members_is_down)
{
    struct cluster *cluster = cluster_of_joined(5, 6);
    cluster_block(cluster, 0, 1, true);
    cluster_block(cluster, 1, 0, true);
    cluster_run(cluster, 60000);
    assert_nobody_evicted(cluster);
    ck_assert_uint_eq(cluster_count_changes(cluster, 1, MEMBER_SUSPECT), 0);
    ck_assert_uint_eq(cluster_count_changes(cluster, 0, MEMBER_SUSPECT), 0);
    cluster_free(cluster);
}
END_TEST

/* A member that can send but not receive has unreachable pods too. All peers declare it dead, and
 * its status does not flap (see the Rapid paper). Fails without the exception for dead members in
 * note_alive(). */
START_TEST(test_a_member_that_cannot_receive_is_detected_and_does_not_flap)
{
    struct cluster *cluster = cluster_of_joined(5, 7);
    for (size_t i = 0; i < 4; i++)
        cluster_block(cluster, i, 4, true);
    ck_assert_uint_le(cluster_wait_status_everywhere(cluster, 4, MEMBER_DEAD, 60000), 8000);
    cluster_run(cluster, 10000);
    cluster_clear_changes(cluster);
    cluster_run(cluster, 60000);
    ck_assert_uint_eq(cluster_count_changes(cluster, 4, MEMBER_ALIVE), 0);
    cluster_heal(cluster);
    ck_assert_uint_ne(cluster_wait_agreed(cluster, 10000), NEVER_MS);
    cluster_free(cluster);
}
END_TEST

/* Other parts of a node, such as its leases, keep sending after it has declared its peers dead.
 * Fails without is_unresponsive(). */
START_TEST(test_packets_do_not_keep_a_member_alive_that_never_responds)
{
    const size_t count = _i == 0 ? 3 : 12, subject = count - 1;
    struct cluster *cluster = cluster_of_joined(count, 7);
    for (size_t i = 0; i < subject; i++)
        cluster_block(cluster, i, subject, true);
    for (int ms = 0; ms < 40000; ms += 100) {
        for (size_t i = 0; i < 2; i++)
            cluster_inject(cluster, subject, i, &(struct wire_message){.type = WIRE_MESSAGE_NACK});
        cluster_run(cluster, 100);
    }
    for (size_t i = 0; i < subject; i++)
        ck_assert(cluster_sees(cluster, i, subject, MEMBER_DEAD));
    cluster_heal(cluster);
    ck_assert_uint_ne(cluster_wait_agreed(cluster, 10000), NEVER_MS);
    cluster_free(cluster);
}
END_TEST

/* The member keeps sending, but reads its packets only every 1.5 s. */
START_TEST(test_a_slow_member_is_not_flooded_with_pings)
{
    struct cluster *cluster = cluster_of_joined(5, 7);
    size_t packets_count = 0;
    for (int round = 0; round < 40; round++) {
        cluster_stop(cluster, 4);
        for (int ms = 0; ms < 1500; ms += 100) {
            for (size_t i = 0; i < 4; i++)
                cluster_inject(cluster, 4, i, &(struct wire_message){.type = WIRE_MESSAGE_NACK});
            cluster_run(cluster, 100);
        }
        packets_count += cluster->hosts[4].inbox_count;
        cluster_resume(cluster, 4);
    }
    assert_nobody_evicted(cluster);
    ck_assert_uint_le(packets_count, 60 * 5); /* Five per second. */
    cluster_free(cluster);
}
END_TEST

/* Fails if a change of status restarts the time after which refutations are forgotten. */
START_TEST(test_old_refutations_do_not_delay_detection_after_a_reboot)
{
    struct cluster *cluster = cluster_of_joined(2, 7);
    for (int i = 0; i < 3; i++) {
        cluster_stop(cluster, 1);
        ck_assert_uint_ne(cluster_wait_status_everywhere(cluster, 1, MEMBER_SUSPECT, 30000),
                          NEVER_MS);
        cluster_resume(cluster, 1);
        ck_assert_uint_ne(cluster_wait_agreed(cluster, 10000), NEVER_MS);
    }
    cluster_run(cluster, 120000);
    for (int i = 0; i < 2; i++) {
        cluster_kill_host(cluster, 1);
        ck_assert_uint_le(cluster_wait_status_everywhere(cluster, 1, MEMBER_SUSPECT, 30000), 1500);
        ck_assert_uint_ne(cluster_wait_status_everywhere(cluster, 1, MEMBER_DEAD, 30000), NEVER_MS);
        cluster_host_up(cluster, 1);
        cluster_start(cluster, 1);
        ck_assert_uint_ne(cluster_wait_agreed(cluster, 10000), NEVER_MS);
        cluster_run(cluster, 10000);
    }
    cluster_free(cluster);
}
END_TEST

/* Fails without the stream ping in probe_step() and verify_step(). */
START_TEST(test_tcp_works_but_udp_does_not)
{
    struct cluster *cluster = cluster_of_joined(4, 8);
    for (size_t i = 0; i < 3; i++)
        cluster->udp_blocked[i][3] = cluster->udp_blocked[3][i] = true;
    cluster_run(cluster, 60000);
    assert_nobody_evicted(cluster);
    for (size_t i = 0; i < 4; i++)
        ck_assert_uint_eq(cluster_count_changes(cluster, i, MEMBER_SUSPECT), 0);
    cluster_free(cluster);
}
END_TEST

/* A member receives nothing and accuses all peers. Fails unless accusations are verified first
 * (verify_open()). */
START_TEST(test_half_isolated_accuser_evicts_no_member)
{
    struct cluster *cluster = cluster_of_joined(6, 9);
    for (size_t i = 1; i < 6; i++)
        cluster_block(cluster, i, 0, true);
    cluster_run(cluster, 60000);
    for (size_t i = 1; i < 6; i++)
        for (size_t j = 1; j < 6; j++)
            ck_assert_uint_eq(cluster->hosts[i].evictable_ms[j], NEVER_MS);
    size_t suspicions = 0;
    for (size_t i = 1; i < 6; i++)
        for (size_t j = 0; j < cluster->hosts[i].changes_count; j++)
            suspicions += cluster->hosts[i].changes[j].status_new == MEMBER_SUSPECT &&
                          cluster->hosts[i].changes[j].subject != cluster->hosts[0].id;
    ck_assert_uint_eq(suspicions, 0); /* There is no storm of suspicions either. */
    cluster_free(cluster);
}
END_TEST

/* One member constantly reports all peers as dead and names other accusers. No member is evicted
 * and few are suspected, even with 10% packet loss. Fails unless accusations are verified first
 * (verify_open()). */
START_TEST(test_lying_observer_evicts_no_member)
{
    struct cluster *cluster = cluster_of_joined(6, 10);
    cluster->loss_ppm = 100000;
    for (int round = 0; round < 200; round++) {
        uint64_t accusers[5];
        for (size_t i = 0; i < 5; i++)
            accusers[i] = cluster->hosts[i].id;
        for (size_t i = 0; i < 5; i++) {
            struct member_view view = cluster_view(cluster, (i + 1) % 5, i);
            struct wire_message lie = {.type = WIRE_MESSAGE_ACCUSE};
            lie.as.accuse = (struct wire_accuse){.subject = cluster->hosts[i].id,
                                                 .generation = view.record->generation,
                                                 .incarnation = view.record->incarnation,
                                                 .status = WIRE_MEMBER_STATUS_DEAD,
                                                 .accuser = cluster->hosts[5].id,
                                                 .accusers = accusers,
                                                 .accusers_count = 5,
                                                 .connection_refused = true};
            cluster_inject(cluster, 5, (i + 1 + (size_t)round % 4) % 5, &lie);
        }
        cluster_run(cluster, 200);
    }
    size_t suspicions = 0;
    for (size_t i = 0; i < 5; i++) {
        suspicions += cluster_count_changes(cluster, i, MEMBER_SUSPECT);
        for (size_t j = 0; j < 5; j++)
            ck_assert_uint_eq(cluster->hosts[i].evictable_ms[j], NEVER_MS);
    }
    ck_assert_uint_le(suspicions, 20); /* Out of 1,000 accusations. */
    cluster_free(cluster);
}
END_TEST

/* For comparison, Serf heals in 9.8 s and memberlist does not heal within 90 s. Fails without
 * try_dead() when no seed is on the other side. */
START_TEST(test_partition_heals_by_itself)
{
    for (uint64_t seed = 0; seed < 10; seed++) {
        struct cluster *cluster = cluster_of_joined(6, 60 + seed);
        for (size_t i = 0; i < 6; i++)
            member_set_seeds(cluster->hosts[i].table, cluster_instant(cluster), NULL, 0);
        cluster_partition(cluster, 3);
        cluster_run(cluster, 60000);
        ck_assert(cluster_sees(cluster, 0, 3, MEMBER_DEAD));
        ck_assert(cluster_sees(cluster, 3, 0, MEMBER_DEAD));
        cluster_heal(cluster);
        uint64_t took_ms = cluster_wait_agreed(cluster, 20000);
        ck_assert_uint_le(took_ms, 8000);
        cluster_free(cluster);
    }
}
END_TEST

/* Fails without heals_eagerly(). */
START_TEST(test_an_isolated_member_returns_within_three_seconds)
{
    for (uint64_t seed = 0; seed < 40; seed++) {
        struct cluster *cluster = cluster_of_joined(2 + seed % 2, seed);
        cluster_partition(cluster, 1);
        cluster_run(cluster, 4000 + 900 * seed);
        cluster_heal(cluster);
        ck_assert_uint_le(cluster_wait_agreed(cluster, 20000), 2500);
        cluster_free(cluster);
    }
}
END_TEST

/* The partition outlasts the retention of dead members, but the last 32 are always kept. Fails
 * without DEAD_KEPT_COUNT. */
START_TEST(test_partition_longer_than_dead_memory_heals)
{
    struct cluster *cluster = cluster_new(5, 11);
    cluster->timing.dead_memory_ms = 100000;
    cluster->seeds_count = 1;
    for (size_t i = 0; i < 5; i++)
        cluster_start(cluster, i);
    ck_assert_uint_ne(cluster_wait_agreed(cluster, 5000), NEVER_MS);
    cluster_partition(cluster, 2);
    for (size_t i = 0; i < 5; i++)
        member_set_seeds(cluster->hosts[i].table, cluster_instant(cluster), NULL, 0);
    cluster_run(cluster, 400000);
    cluster_heal(cluster);
    ck_assert_uint_ne(cluster_wait_agreed(cluster, 20000), NEVER_MS);
    cluster_free(cluster);
}
END_TEST

/* All nodes restart without seeds, and the network comes up only after every first contact has
 * failed. Serf is still isolated after 100 s in this case. Fails without the retries in
 * contact_failed(). */
START_TEST(test_full_restart_with_every_peer_down_at_the_first_try)
{
    struct cluster *cluster = cluster_of_joined(16, 12);
    cluster->seeds_count = 0;
    for (size_t i = 0; i < 16; i++)
        cluster_kill_host(cluster, i);
    cluster_run(cluster, 10000);
    for (size_t i = 0; i < 16; i++)
        for (size_t j = 0; j < 16; j++)
            cluster_block(cluster, i, j, true);
    for (size_t i = 0; i < 16; i++) {
        cluster_host_up(cluster, i);
        cluster_start(cluster, i);
        cluster_run(cluster, 400);
    }
    cluster_heal(cluster);
    ck_assert_uint_le(cluster_wait_agreed(cluster, 20000), 5000);
    for (size_t i = 0; i < 16; i++)
        ck_assert_uint_eq(cluster_count_changes(cluster, i, MEMBER_DEAD),
                          0); /* Members are unknown, not dead. */
    cluster_free(cluster);
}
END_TEST

/* One outdated peer record on disk is enough to rejoin. Fails if member_start() does not contact
 * the stored peers. */
START_TEST(test_unflushed_snapshot)
{
    struct cluster *cluster = cluster_of_joined(5, 13);
    cluster->seeds_count = 0;
    cluster_kill_host(cluster, 4);
    cluster_run(cluster, 5000);
    while (cluster->hosts[4].disk_count > 1)
        buf_fini(&cluster->hosts[4].disk[--cluster->hosts[4].disk_count].encoded);
    if (cluster->hosts[4].disk[0].node ==
        cluster->hosts[4].id) { /* Replace its own record with a peer's. */
        struct disk_record *other = &cluster->hosts[0].disk[0];
        buf_clear(&cluster->hosts[4].disk[0].encoded);
        cluster->hosts[4].disk[0].node = other->node;
        buf_append(&cluster->hosts[4].disk[0].encoded, other->encoded.data,
                   other->encoded.size_bytes);
    }
    for (size_t i = 0; i < 2; i++) { /* That peer restarts in the meantime. */
        cluster_kill_process(cluster, i);
        cluster_start(cluster, i);
    }
    cluster_host_up(cluster, 4);
    cluster_start(cluster, 4);
    ck_assert_uint_ne(cluster_wait_agreed(cluster, 10000), NEVER_MS);
    cluster_free(cluster);
}
END_TEST

/* ---- lost updates */

static size_t lost_subject;
static size_t lost_target;

/* Drops every datagram that carries the subject's record to the target. */
static bool lose_update(struct cluster *cluster, size_t from, size_t to, struct bytes payload)
{
    struct wire_arena arena;
    bool found = false;
    if (to != lost_target)
        return true;
    wire_arena_init(&arena, 1 << 20);
    while (payload.size_bytes > 0) {
        struct wire_message message;
        size_t consumed = 0;
        ck_assert_int_eq(wire_message_decode(payload, &arena, &message, &consumed), WIRE_OK);
        found = found || (message.type == WIRE_MESSAGE_MEMBER &&
                          message.as.member.node == cluster->hosts[lost_subject].id);
        payload.data += consumed;
        payload.size_bytes -= consumed;
    }
    wire_arena_fini(&arena);
    return !found;
}

/* Many members start together, and one misses another's record. memberlist needed 63-85 s in 3 of 6
 * runs, waiting for a push-pull. Fails without exchange_compare(). */
START_TEST(test_mass_join_losing_one_update)
{
    struct cluster *cluster = cluster_new(32, 14);
    lost_subject = 17;
    lost_target = 5;
    cluster->on_datagram = lose_update;
    for (size_t i = 0; i < 32; i++)
        if (i != lost_subject)
            cluster_start(cluster, i);
    cluster_run(cluster, 100);
    cluster_start(cluster, lost_subject);
    ck_assert_uint_le(cluster_wait_agreed(cluster, 20000), 5000);
    cluster_free(cluster);
}
END_TEST

/* Fails without exchange_compare(). */
START_TEST(test_last_copy_lost_at_five)
{
    struct cluster *cluster = cluster_of_joined(5, 15);
    lost_subject = 4;
    lost_target = 1;
    cluster->on_datagram = lose_update;
    cluster_block(cluster, 4, 1, true); /* Block direct contact too. */
    struct wire_member record = cluster_record(cluster, 4);
    record.unschedulable = true;
    member_update_self(cluster->hosts[4].table, cluster_instant(cluster), &record,
                       &cluster->hosts[4].output);
    cluster_run(cluster, 5000);
    ck_assert(cluster_view(cluster, 1, 4).record->unschedulable);
    cluster_free(cluster);
}
END_TEST

START_TEST(test_mass_start_of_sixty_four)
{
    for (uint64_t seed = 0; seed < 3; seed++) {
        struct cluster *cluster = cluster_new(64, 70 + seed);
        cluster->loss_ppm = seed == 2 ? 10000 : 0;
        for (size_t i = 0; i < 64; i++)
            cluster_start(cluster, i);
        ck_assert_uint_le(cluster_wait_agreed(cluster, 20000), 2000);
        cluster_free(cluster);
    }
}
END_TEST

/* Detection takes at most 1 s on average if the host refuses connections to the stopped agent.
 * Fails without is_refused_by_enough(). */
START_TEST(test_refused_connections_skip_the_suspicion_window)
{
    static const size_t sizes[] = {2, 3, 5, 48};
    for (size_t i = 0; i < 4; i++) {
        uint64_t sum_ms = 0;
        for (uint64_t seed = 0; seed < 10; seed++) {
            struct cluster *cluster = cluster_of_joined(sizes[i], 80 + seed);
            cluster_kill_process(cluster, 1);
            uint64_t took_ms = cluster_wait_status_everywhere(cluster, 1, MEMBER_DEAD, 10000);
            /* Includes the wait for the first probe. */
            ck_assert_uint_le(took_ms, sizes[i] <= 5 ? 1800 : 3500);
            sum_ms += took_ms;
            uint64_t held_ms = cluster_wait_evictable_everywhere(cluster, 1, 10000);
            ck_assert_uint_ge(held_ms, 1000); /* Leaves time for an agent restart. */
            cluster_free(cluster);
        }
        ck_assert_uint_le(sum_ms / 10, 1000);
    }
}
END_TEST

/* Secondhand reports do not make an unresponsive member alive. Fails without contact_open() in
 * take_new(). */
START_TEST(test_secondhand_records_do_not_make_a_member_alive)
{
    struct cluster *cluster = cluster_new(5, 16);
    for (size_t i = 0; i < 4; i++)
        cluster_start(cluster, i);
    cluster_run(cluster, 3000);
    cluster_kill_host(cluster, 4);
    struct wire_message tombstone = {.type = WIRE_MESSAGE_MEMBER};
    tombstone.as.member = cluster_record(cluster, 4);
    for (size_t i = 0; i < 4; i++)
        (void)cluster_deliver(cluster, (i + 1) % 4, i, MEMBER_VIA_DATAGRAM, &tombstone);
    cluster_run(cluster, 60000);
    ck_assert_uint_eq(cluster_count_changes(cluster, 4, MEMBER_ALIVE), 0);
    ck_assert(cluster_sees(cluster, 0, 4, MEMBER_DEAD)); /* Eventually it is declared dead. */
    cluster_free(cluster);
}
END_TEST

/* A full table rejects a new member until a dead one can be dropped. Fails without the limit in
 * reserve_entry(). */
START_TEST(test_member_limit)
{
    struct cluster *cluster = cluster_new(5, 17);
    cluster->members_max = 4;
    for (size_t i = 0; i < 4; i++)
        cluster_start(cluster, i);
    ck_assert_uint_ne(cluster_wait_agreed(cluster, 5000), NEVER_MS);
    cluster_start(cluster, 4);
    cluster_run(cluster, 5000);
    ck_assert_uint_eq(member_count(cluster->hosts[0].table), 4);
    cluster_kill_host(cluster, 2);
    cluster_run(cluster, 20000);
    ck_assert_uint_eq(member_count(cluster->hosts[0].table), 4);
    ck_assert(cluster_sees(cluster, 0, 4, MEMBER_ALIVE));
    cluster_free(cluster);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("core/membership/network_faults");
    TCase *tcase = tcase_create("edge cases");
    tcase_set_timeout(tcase, 120);
    tcase_add_test(tcase, test_one_member_alone);
    tcase_add_test(tcase, test_two_members);
    tcase_add_test(tcase, test_three_members_lose_two);
    tcase_add_test(tcase, test_failed_sendto_is_a_failed_probe);
    tcase_add_test(tcase, test_failed_sendto_tries_indirect_probes_immediately);
    tcase_add_test(tcase, test_brief_sendto_failures_kill_no_member);
    tcase_add_test(tcase, test_one_way_loss_between_two_members);
    tcase_add_test(tcase, test_link_between_two_members_is_down);
    tcase_add_test(tcase, test_a_member_that_cannot_receive_is_detected_and_does_not_flap);
    tcase_add_loop_test(tcase, test_packets_do_not_keep_a_member_alive_that_never_responds, 0, 2);
    tcase_add_test(tcase, test_a_slow_member_is_not_flooded_with_pings);
    tcase_add_test(tcase, test_old_refutations_do_not_delay_detection_after_a_reboot);
    tcase_add_test(tcase, test_tcp_works_but_udp_does_not);
    tcase_add_test(tcase, test_half_isolated_accuser_evicts_no_member);
    tcase_add_test(tcase, test_lying_observer_evicts_no_member);
    tcase_add_test(tcase, test_partition_heals_by_itself);
    tcase_add_test(tcase, test_an_isolated_member_returns_within_three_seconds);
    tcase_add_test(tcase, test_partition_longer_than_dead_memory_heals);
    tcase_add_test(tcase, test_full_restart_with_every_peer_down_at_the_first_try);
    tcase_add_test(tcase, test_unflushed_snapshot);
    tcase_add_test(tcase, test_mass_join_losing_one_update);
    tcase_add_test(tcase, test_last_copy_lost_at_five);
    tcase_add_test(tcase, test_mass_start_of_sixty_four);
    tcase_add_test(tcase, test_refused_connections_skip_the_suspicion_window);
    tcase_add_test(tcase, test_secondhand_records_do_not_make_a_member_alive);
    tcase_add_test(tcase, test_member_limit);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
