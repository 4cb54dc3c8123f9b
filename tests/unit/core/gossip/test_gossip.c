/* Tests the gossip queue in isolation, and dissemination across many queues (proto/gossip.md 8). */
#include "gossip/gossip.h"

#include "base/array.h"
#include "base/memory.h"
#include "base/prng.h"
#include "gossip/duplicate_cache.h"

#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static const struct instant start = {.boot_ms = 1000, .wall_ms = 1000};

static struct gossip *queue_of(size_t updates_max, size_t bytes_max)
{
    return gossip_new(&(struct gossip_config){.updates_max = updates_max, .bytes_max = bytes_max});
}

/* Queues an update whose content is its key, padded with dots to `size_bytes`. */
static enum gossip_verdict enqueue(struct gossip *gossip, enum gossip_class class, uint64_t key,
                                   uint64_t variant, uint64_t origin, size_t size_bytes)
{
    struct buf message = BUF_INIT;
    buf_printf(&message, "<%llu", (unsigned long long)key);
    while (message.size_bytes + 1 < size_bytes)
        buf_append_byte(&message, '.');
    buf_append_byte(&message, '>');
    enum gossip_verdict verdict =
        gossip_enqueue(gossip, start,
                       &(struct gossip_entry){.class = class,
                                              .key = key,
                                              .variant = variant,
                                              .origin = origin,
                                              .message = {message.data, message.size_bytes}});
    buf_fini(&message);
    gossip_validate(gossip);
    return verdict;
}

static struct bytes text_of(const char *text)
{
    return (struct bytes){.data = (const uint8_t *)text, .size_bytes = strlen(text)};
}

static size_t count_in(const struct buf *packet, uint64_t key)
{
    char text[32];
    size_t count = 0,
           length = (size_t)snprintf(text, sizeof(text), "<%llu", (unsigned long long)key);
    for (size_t i = 0; i + length < packet->size_bytes; i++)
        count += memcmp(packet->data + i, text, length) == 0 &&
                 (packet->data[i + length] == '.' || packet->data[i + length] == '>');
    return count;
}

static size_t queued(const struct gossip *gossip)
{
    struct gossip_stats stats;
    gossip_stats(gossip, &stats);
    return stats.updates_count[0] + stats.updates_count[1];
}

START_TEST(test_an_update_is_retransmitted_and_then_dropped)
{
    static const struct {
        enum gossip_class class;
        size_t members;
        uint32_t times;
    } cases[] = {
        {GOSSIP_SYSTEM, 2, 4},    {GOSSIP_STATE, 2, 4},      {GOSSIP_SYSTEM, 5, 6},
        {GOSSIP_STATE, 5, 6},     {GOSSIP_SYSTEM, 64, 14},   {GOSSIP_STATE, 64, 12},
        {GOSSIP_STATE, 1000, 14}, {GOSSIP_STATE, 10000, 17},
    };
    for (size_t i = 0; i < ARRAY_LENGTH(cases); i++) {
        struct gossip *gossip = queue_of(0, 0);
        enqueue(gossip, cases[i].class, 1, 0, 7, 50);
        uint32_t times = 0;
        struct buf packet = BUF_INIT;
        while (gossip_fill(gossip, &packet, 1185, cases[i].members, true) > 0) {
            ck_assert_uint_eq(count_in(&packet, 1), 1);
            buf_clear(&packet);
            times++;
        }
        ck_assert_uint_eq(times, cases[i].times);
        ck_assert_uint_eq(times, gossip_transmissions(cases[i].class, cases[i].members));
        ck_assert_uint_eq(queued(gossip), 0);
        buf_fini(&packet);
        gossip_free(gossip);
    }
}
END_TEST

struct send_counts {
    uint32_t full, hints;
};

/* Queues 100 updates `pause_ms` apart, and returns how often each is sent in full and as a hint. */
static struct send_counts count_sends(enum gossip_class class, uint64_t pause_ms, bool may_hint,
                                      bool comes_again, bool *ret_storm)
{
    struct gossip *gossip = queue_of(0, 0);
    struct buf packet = BUF_INIT;
    struct instant at = start;
    struct send_counts send_counts = {.full = 0};
    struct gossip_hint hints[100];
    for (uint64_t key = 1; key <= 100; key++, at.boot_ms += pause_ms)
        (void)gossip_enqueue(gossip, at,
                             &(struct gossip_entry){
                                 .class = class,
                                 .key = key,
                                 .origin = 7,
                                 .high = 3 * key,
                                 .low = 5 * key,
                                 .may_hint = may_hint,
                                 .message = text_of("an update on someone, in a few words more")});
    *ret_storm = gossip_in_storm(gossip, at);
    for (uint64_t key = 1; key <= 100 && comes_again; key++)
        gossip_heard_again(gossip, class, key);
    while (queued(gossip) > 0) {
        size_t hinted = gossip_hints(gossip, hints, 100, 64);
        for (size_t i = 0; i < hinted; i++)
            ck_assert(hints[i].high == 3 * hints[i].key && hints[i].low == 5 * hints[i].key);
        buf_clear(&packet);
        size_t full = gossip_fill(gossip, &packet, 1 << 20, 64, false);
        gossip_validate(gossip);
        ck_assert_uint_eq(hinted + full, 100); /* Each update is sent once, in full or as a hint. */
        send_counts.full += full > 0;
        send_counts.hints += hinted > 0;
    }
    at.boot_ms += 1000;
    ck_assert(!gossip_in_storm(gossip, at));
    buf_fini(&packet);
    gossip_free(gossip);
    return send_counts;
}

/* 200 updates per second are a storm and 50 are not. Membership updates, and updates that peers
 * cannot request, are always sent in full. Fails if becomes_hint() ignores either the storm or
 * `may_hint`. */
START_TEST(test_in_a_storm_state_is_sent_as_hints)
{
    static const struct {
        enum gossip_class class;
        uint64_t pause_ms;
        bool may_hint, comes_again, storm;
        struct send_counts send_counts;
    } cases[] = {
        {GOSSIP_STATE, 20, true, false, false, {12, 0}},
        {GOSSIP_STATE, 20, true, true, false, {12, 0}},
        {GOSSIP_STATE, 5, true, false, true, {3, 9}},
        {GOSSIP_STATE, 5, true, true, true, {0, 12}},
        {GOSSIP_STATE, 5, false, true, true, {12, 0}},
        {GOSSIP_SYSTEM, 5, true, true, false, {14, 0}},
    };
    for (size_t i = 0; i < ARRAY_LENGTH(cases); i++) {
        bool storm = false;
        struct send_counts send_counts = count_sends(
            cases[i].class, cases[i].pause_ms, cases[i].may_hint, cases[i].comes_again, &storm);
        ck_assert_int_eq(storm, cases[i].storm);
        ck_assert_uint_eq(send_counts.full, cases[i].send_counts.full);
        ck_assert_uint_eq(send_counts.hints, cases[i].send_counts.hints);
    }
}
END_TEST

/* Fails if becomes_hint() ignores the class. */
START_TEST(test_in_a_storm_membership_is_sent_in_full)
{
    struct gossip *gossip = queue_of(0, 0);
    struct buf packet = BUF_INIT;
    struct gossip_hint hints[100];
    uint32_t times = 0;
    const struct gossip_entry entry = {.class = GOSSIP_SYSTEM,
                                       .key = 1000,
                                       .origin = 7,
                                       .may_hint = true,
                                       .message =
                                           text_of("<1000> has something to say about a member")};
    for (uint64_t key = 1; key <= 100; key++)
        enqueue(gossip, GOSSIP_STATE, key, 0, 7, 50);
    ck_assert(gossip_in_storm(gossip, start));
    (void)gossip_enqueue(gossip, start, &entry);
    for (int i = 0; i < 30; i++) {
        buf_clear(&packet);
        (void)gossip_hints(gossip, hints, 100, 64);
        (void)gossip_fill(gossip, &packet, 1 << 20, 64, false);
        times += (uint32_t)count_in(&packet, 1000);
    }
    ck_assert_uint_eq(times, gossip_transmissions(GOSSIP_SYSTEM, 64));
    buf_fini(&packet);
    gossip_free(gossip);
}
END_TEST

START_TEST(test_a_newer_update_replaces_an_older_one)
{
    struct gossip *gossip = queue_of(0, 0);
    enqueue(gossip, GOSSIP_SYSTEM, 1, 10, 10, 50);
    enqueue(gossip, GOSSIP_SYSTEM, 1, 11, 11, 50); /* A different accuser, so both are kept. */
    enqueue(gossip, GOSSIP_SYSTEM, 2, 10, 10, 50);
    ck_assert_uint_eq(queued(gossip), 3);
    enqueue(gossip, GOSSIP_SYSTEM, 1, 11, 11, 60);
    ck_assert_uint_eq(queued(gossip), 3);
    enqueue(gossip, GOSSIP_STATE, 1, 0, 12, 50); /* Keys are separate per class. */
    ck_assert_uint_eq(queued(gossip), 4);
    enqueue(gossip, GOSSIP_SYSTEM, 1, 0, 1, 50); /* The refutation replaces all accusations. */
    ck_assert_uint_eq(queued(gossip), 3);
    gossip_validate(gossip);
    gossip_free(gossip);
}
END_TEST

START_TEST(test_least_transmitted_updates_go_first)
{
    struct gossip *gossip = queue_of(0, 0);
    struct buf packet = BUF_INIT;
    for (uint64_t key = 1; key <= 6; key++)
        enqueue(gossip, GOSSIP_STATE, key, 0, 7, 500);
    for (int round = 0; round < 3; round++) { /* Two updates fit in a packet. */
        buf_clear(&packet);
        ck_assert_uint_eq(gossip_fill(gossip, &packet, 1185, 64, true), 2);
        for (uint64_t key = 1; key <= 6; key++)
            ck_assert_uint_eq(count_in(&packet, key),
                              key == 2 * (uint64_t)round + 1 || key == 2 * (uint64_t)round + 2);
    }
    buf_fini(&packet);
    gossip_free(gossip);
}
END_TEST

/* Consecutive packets to one target contain no duplicates. A new target gets every update again. */
START_TEST(test_packets_for_one_target_repeat_nothing)
{
    struct gossip *gossip = queue_of(0, 0);
    for (uint64_t key = 1; key <= 9; key++)
        enqueue(gossip, GOSSIP_STATE, key, 0, key, 400);
    for (int target = 0; target < GOSSIP_FANOUT; target++) {
        struct buf packet = BUF_INIT, all = BUF_INIT;
        bool fresh = true;
        while (gossip_fill(gossip, &packet, 1185, 64, fresh) > 0) {
            ck_assert_uint_le(packet.size_bytes, 1185);
            buf_append(&all, packet.data, packet.size_bytes);
            buf_clear(&packet);
            fresh = false;
            gossip_validate(gossip);
        }
        for (uint64_t key = 1; key <= 9; key++)
            ck_assert_uint_eq(count_in(&all, key), 1);
        buf_fini(&packet);
        buf_fini(&all);
    }
    gossip_free(gossip);
}
END_TEST

/* Only the remaining space of a partly filled packet is used. */
START_TEST(test_piggyback_fills_the_remaining_space)
{
    struct gossip *gossip = queue_of(0, 0);
    struct buf packet = BUF_INIT;
    for (uint64_t key = 1; key <= 9; key++)
        enqueue(gossip, GOSSIP_SYSTEM, key, 0, key, key * 40);
    buf_printf(&packet, "%0100d", 0);
    ck_assert_uint_gt(gossip_fill(gossip, &packet, 400, 64, true), 0);
    ck_assert_uint_le(packet.size_bytes, 400);
    size_t before = packet.size_bytes;
    ck_assert_uint_eq(gossip_fill(gossip, &packet, before, 64, true), 0);
    ck_assert_uint_eq(gossip_fill(gossip, &packet, before - 50, 64, true), 0);
    ck_assert_uint_eq(packet.size_bytes, before);
    buf_fini(&packet);
    gossip_free(gossip);
}
END_TEST

/* Neither system updates nor state updates may starve the other class. Fails without `half` in
 * gossip_fill(). */
START_TEST(test_neither_class_starves_the_other)
{
    for (int busy = 0; busy < 2; busy++) {
        struct gossip *gossip = queue_of(0, 0);
        struct buf packet = BUF_INIT;
        enum gossip_class many = busy == 0 ? GOSSIP_SYSTEM : GOSSIP_STATE;
        enum gossip_class few = busy == 0 ? GOSSIP_STATE : GOSSIP_SYSTEM;
        uint64_t key = 1000;
        for (int i = 0; i < 200; i++)
            enqueue(gossip, many, key++, 0, 7, 100);
        enqueue(gossip, few, 1, 0, 8, 100);
        for (uint32_t i = 0; i < gossip_transmissions(few, 64); i++) {
            for (int j = 0; j < 20; j++)
                enqueue(gossip, many, key++, 0, 7, 100); /* A continuous stream. */
            buf_clear(&packet);
            ck_assert_uint_ge(gossip_fill(gossip, &packet, 1185, 64, true), 10);
            ck_assert_uint_eq(count_in(&packet, 1), 1);
        }
        buf_fini(&packet);
        gossip_free(gossip);
    }
}
END_TEST

/* A busy origin delays only its own updates, as in chitchat. Fails without the tags in
 * lane_next_tag(). */
START_TEST(test_a_chatty_origin_does_not_delay_the_others)
{
    struct gossip *gossip = queue_of(0, 0);
    struct buf packet = BUF_INIT;
    for (uint64_t key = 1000; key < 1500; key++)
        enqueue(gossip, GOSSIP_STATE, key, 0, 7, 100);
    for (uint64_t origin = 1; origin <= 5; origin++)
        enqueue(gossip, GOSSIP_STATE, origin, 0, 100 + origin, 100);
    ck_assert_uint_eq(gossip_fill(gossip, &packet, 1185, 64, true), 11);
    for (uint64_t origin = 1; origin <= 5; origin++)
        ck_assert_uint_eq(count_in(&packet, origin), 1);
    buf_fini(&packet);
    gossip_free(gossip);
}
END_TEST

/* A node without peers must not accumulate updates. Fails if gossip_flushed() does not empty the
 * queue. */
START_TEST(test_an_isolated_node_keeps_nothing_and_limits_hold)
{
    struct gossip *gossip = queue_of(100, 20000);
    struct buf packet = BUF_INIT;
    struct gossip_stats stats;
    for (uint64_t key = 1; key <= 1000; key++)
        enqueue(gossip, key % 3 == 0 ? GOSSIP_SYSTEM : GOSSIP_STATE, key, 0, key % 7, 150);
    gossip_stats(gossip, &stats);
    ck_assert_uint_le(stats.updates_count[0] + stats.updates_count[1], 100);
    ck_assert_uint_le(stats.bytes[0] + stats.bytes[1], 20000);
    ck_assert_uint_gt(stats.dropped, 800);
    ck_assert(gossip_flush_due(gossip, (struct instant){.boot_ms = 2000}));
    ck_assert_uint_eq(gossip_fill(gossip, &packet, 1185, 1, true), 0);
    gossip_flushed(gossip, (struct instant){.boot_ms = 2000}, 1);
    ck_assert_uint_eq(queued(gossip), 0);
    ck_assert_uint_eq(gossip_deadline(gossip), BOOT_MS_NEVER);
    buf_fini(&packet);
    gossip_free(gossip);
}
END_TEST

/* A full queue drops the most transmitted update, not the newest, and one class cannot displace the
 * other. Fails without the victim selection in evict_for(). */
START_TEST(test_a_full_queue_drops_the_most_transmitted_update)
{
    struct gossip *gossip = queue_of(20, 1 << 20);
    struct buf packet = BUF_INIT;
    for (uint64_t key = 1; key <= 10; key++)
        enqueue(gossip, GOSSIP_STATE, key, 0, key, 200);
    enqueue(gossip, GOSSIP_SYSTEM, 500, 0, 1, 50);
    /* Three of them are state updates. */
    ck_assert_uint_eq(gossip_fill(gossip, &packet, 800, 64, true), 4);
    for (uint64_t key = 11; key <= 13; key++)
        ck_assert_int_eq(enqueue(gossip, GOSSIP_STATE, key, 0, key, 200), GOSSIP_QUEUED);
    struct buf all = BUF_INIT;
    gossip_fill(gossip, &all, 100000, 64, true);
    for (uint64_t key = 4; key <= 13; key++)
        ck_assert_uint_eq(count_in(&all, key), 1);
    for (uint64_t key = 1; key <= 3; key++)
        ck_assert_uint_eq(count_in(&all, key), 0);
    ck_assert_uint_eq(count_in(&all, 500), 1);
    buf_fini(&packet);
    buf_fini(&all);
    gossip_free(gossip);
}
END_TEST

START_TEST(test_large_updates_go_by_stream_once)
{
    struct gossip *gossip = queue_of(0, 0);
    struct buf packet = BUF_INIT, large = BUF_INIT;
    enqueue(gossip, GOSSIP_STATE, 1, 0, 7, 50000);
    enqueue(gossip, GOSSIP_SYSTEM, 2, 0, 7, GOSSIP_SMALL_BYTES_MAX + 1);
    enqueue(gossip, GOSSIP_STATE, 3, 0, 7, GOSSIP_SMALL_BYTES_MAX);
    ck_assert_uint_eq(gossip_fill(gossip, &packet, 1185, 64, true), 1);
    ck_assert_uint_eq(count_in(&packet, 3), 1);
    size_t taken = 0;
    while (gossip_take_large(gossip, &large)) {
        taken++;
        gossip_validate(gossip);
    }
    ck_assert_uint_eq(taken, 2);
    ck_assert_uint_eq(count_in(&large, 1), 1);
    ck_assert_uint_eq(count_in(&large, 2), 1);
    /* An update that is too large for its class is dropped without an error. */
    struct gossip *small = queue_of(0, 4000);
    ck_assert_int_eq(enqueue(small, GOSSIP_STATE, 1, 0, 7, 3000), GOSSIP_DROPPED);
    ck_assert_uint_eq(queued(small), 0);
    gossip_free(small);
    buf_fini(&packet);
    buf_fini(&large);
    gossip_free(gossip);
}
END_TEST

START_TEST(test_flush_times)
{
    struct gossip *gossip = queue_of(0, 0);
    struct buf packet = BUF_INIT;
    ck_assert_uint_eq(gossip_deadline(gossip), BOOT_MS_NEVER);
    enqueue(gossip, GOSSIP_STATE, 1, 0, 7, 50);
    ck_assert_uint_eq(gossip_deadline(gossip), 1002); /* The first update after an idle period. */
    ck_assert(!gossip_flush_due(gossip, (struct instant){.boot_ms = 1001}));
    ck_assert(gossip_flush_due(gossip, (struct instant){.boot_ms = 1002}));
    gossip_flushed(gossip, (struct instant){.boot_ms = 998}, 64);
    enqueue(gossip, GOSSIP_STATE, 2, 0, 7, 50);
    ck_assert_uint_eq(gossip_deadline(gossip), 1008); /* A consecutive update. */
    gossip_flushed(gossip, (struct instant){.boot_ms = 1010}, 64);
    ck_assert_uint_eq(gossip_deadline(gossip), 1060); /* Retransmission of the same update. */
    while (gossip_fill(gossip, &packet, 100000, 64, true) > 0)
        ;
    gossip_flushed(gossip, (struct instant){.boot_ms = 1060}, 64);
    ck_assert_uint_eq(gossip_deadline(gossip), BOOT_MS_NEVER);
    buf_fini(&packet);
    gossip_free(gossip);
}
END_TEST

/* ---- dissemination latency and coverage across many queues */

#define NODES_MAX   64
#define UPDATES_MAX 2000
#define LATENCY_MS  1

struct spreading {
    struct gossip *queues[NODES_MAX];
    size_t nodes;
    uint32_t loss_ppm;
    struct prng prng;
    uint64_t now_ms;
    uint64_t heard_ms[NODES_MAX][UPDATES_MAX + 1];
    struct buf inbox[NODES_MAX]; /* Delivered in the next millisecond. */
    size_t packets, bytes;
};

static void hear(struct spreading *spreading, size_t node, uint64_t update, size_t size_bytes)
{
    if (spreading->heard_ms[node][update] != 0) {
        gossip_heard_again(spreading->queues[node], GOSSIP_STATE, update);
        return; /* Each update is forwarded only the first time. */
    }
    spreading->heard_ms[node][update] = spreading->now_ms;
    struct buf message = BUF_INIT;
    buf_printf(&message, "<%llu", (unsigned long long)update);
    while (message.size_bytes + 1 < size_bytes)
        buf_append_byte(&message, '.');
    buf_append_byte(&message, '>');
    (void)gossip_enqueue(spreading->queues[node], (struct instant){.boot_ms = spreading->now_ms},
                         &(struct gossip_entry){.class = GOSSIP_STATE,
                                                .key = update,
                                                .origin = update % spreading->nodes,
                                                .may_hint = true,
                                                .message = {message.data, message.size_bytes}});
    buf_fini(&message);
}

static void receive_all(struct spreading *spreading, size_t node, size_t size_bytes)
{
    struct buf inbox = spreading->inbox[node];
    spreading->inbox[node] = BUF_INIT;
    for (size_t i = 0; i < inbox.size_bytes; i++) {
        uint64_t update = strtoull((const char *)inbox.data + i + 1, NULL, 10);
        if (inbox.data[i] == '<')
            hear(spreading, node, update, size_bytes);
        else if (inbox.data[i] == '?' && spreading->heard_ms[node][update] == 0)
            buf_printf(&spreading->inbox[node], "<%llu>",
                       (unsigned long long)update); /* Fetched in response to the hint. */
    }
    buf_fini(&inbox);
}

static void flush(struct spreading *spreading, size_t node)
{
    struct gossip *gossip = spreading->queues[node];
    struct instant now = {.boot_ms = spreading->now_ms};
    if (!gossip_flush_due(gossip, now))
        return;
    size_t targets[GOSSIP_FANOUT];
    for (size_t i = 0; i < GOSSIP_FANOUT; i++) {
        bool taken = true;
        while (taken) {
            targets[i] = prng_below(&spreading->prng, spreading->nodes);
            taken = targets[i] == node;
            for (size_t j = 0; j < i; j++)
                taken = taken || targets[j] == targets[i];
        }
        struct buf packet = BUF_INIT;
        struct gossip_hint hints[32];
        size_t hints_count = gossip_hints(gossip, hints, 32, spreading->nodes);
        for (size_t j = 0; j < hints_count; j++)
            buf_printf(&packet, "?%-24llu ", (unsigned long long)hints[j].key);
        for (int j = 0; j < GOSSIP_PACKETS_MAX; j++) {
            (void)gossip_fill(gossip, &packet, 1185, spreading->nodes, false);
            if (packet.size_bytes == 0)
                break;
            spreading->packets++;
            spreading->bytes += packet.size_bytes;
            if (!prng_chance_ppm(&spreading->prng, spreading->loss_ppm))
                buf_append(&spreading->inbox[targets[i]], packet.data, packet.size_bytes);
            buf_clear(&packet);
        }
        buf_fini(&packet);
    }
    gossip_flushed(gossip, now, spreading->nodes);
}

static struct spreading *spreading_new(size_t nodes, uint32_t loss_ppm, uint64_t seed)
{
    struct spreading *spreading = MEM_NEW(struct spreading);
    spreading->nodes = nodes;
    spreading->loss_ppm = loss_ppm;
    spreading->now_ms = 1000;
    prng_seed(&spreading->prng, seed);
    for (size_t i = 0; i < nodes; i++)
        spreading->queues[i] = queue_of(0, 0);
    return spreading;
}

static void spreading_free(struct spreading *spreading)
{
    for (size_t i = 0; i < spreading->nodes; i++) {
        gossip_free(spreading->queues[i]);
        buf_fini(&spreading->inbox[i]);
    }
    mem_free(spreading);
}

static void tick(struct spreading *spreading, size_t size_bytes)
{
    spreading->now_ms += LATENCY_MS;
    for (size_t i = 0; i < spreading->nodes; i++)
        receive_all(spreading, i, size_bytes);
    for (size_t i = 0; i < spreading->nodes; i++)
        flush(spreading, i);
}

static int compare_ms(const void *a, const void *b)
{
    uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;
    return x < y ? -1 : x > y;
}

/* With 64 nodes and 1% loss, an update must arrive within 30 ms at p50 and 150 ms at p99. */
START_TEST(test_one_update_reaches_all_of_sixty_four)
{
    static uint64_t delays[100 * 64];
    size_t count = 0, missed = 0;
    for (uint64_t seed = 0; seed < 100; seed++) {
        struct spreading *spreading = spreading_new(64, 10000, seed);
        hear(spreading, seed % 64, 1, 250);
        for (int i = 0; i < 1500; i++)
            tick(spreading, 250);
        for (size_t i = 0; i < 64; i++) {
            if (spreading->heard_ms[i][1] == 0)
                missed++;
            else
                delays[count++] = spreading->heard_ms[i][1] - 1000;
        }
        spreading_free(spreading);
    }
    qsort(delays, count, sizeof(delays[0]), compare_ms);
    printf("one update, 64 members, 1%% loss: p50 %llu p99 %llu max %llu ms, %zu of %d missed\n",
           (unsigned long long)delays[count / 2], (unsigned long long)delays[count * 99 / 100],
           (unsigned long long)delays[count - 1], missed, 6400);
    ck_assert_uint_eq(missed, 0);
    ck_assert_uint_le(delays[count / 2], 30);
    ck_assert_uint_le(delays[count * 99 / 100], 150);
}
END_TEST

/* Sends 200 updates of 250 bytes per second, a load at which memberlist delivers 346 of 900. After
 * seven transmissions or hints, an update misses a node with probability 1 in 1,000. Anti-entropy
 * delivers the rest (see storm.sim). */
START_TEST(test_a_storm_of_updates_reaches_nearly_all)
{
    struct spreading *spreading = spreading_new(32, 10000, 7);
    uint64_t update = 0, worst_ms = 0;
    size_t missed = 0;
    uint64_t said_ms[UPDATES_MAX + 1];
    for (int i = 0; i < 3000; i++) {
        if (i % 5 == 0 && i < 1500) {
            update++;
            said_ms[update] = spreading->now_ms;
            hear(spreading, prng_below(&spreading->prng, 32), update, 250);
        }
        tick(spreading, 250);
    }
    for (uint64_t i = 1; i <= update; i++) {
        for (size_t j = 0; j < 32; j++) {
            if (spreading->heard_ms[j][i] == 0)
                missed++;
            else if (spreading->heard_ms[j][i] - said_ms[i] > worst_ms)
                worst_ms = spreading->heard_ms[j][i] - said_ms[i];
        }
    }
    printf("storm: %llu updates, 32 members, 1%% loss: slowest %llu ms, %zu missed, %zu packets, "
           "%zu bytes a member and second\n",
           (unsigned long long)update, (unsigned long long)worst_ms, missed, spreading->packets,
           spreading->bytes / 32 / 2);
    ck_assert_uint_le(missed, update * 32 / 500);
    ck_assert_uint_le(worst_ms, 2000);
    spreading_free(spreading);
}
END_TEST

/* ---- duplicate cache */

START_TEST(test_recent_duplicates_are_skipped)
{
    const char *message = "a record of thirty-eight bytes, v. 001";
    const char *packet = "a record of thirty-eight bytes, v. 001 and what follows it";
    struct gossip_heard *heard = gossip_heard_new(7);
    struct instant late = start, too_late = start;
    late.boot_ms += GOSSIP_HEARD_MS;
    too_late.boot_ms += GOSSIP_HEARD_MS + 1;
    uint64_t key = 0;
    ck_assert_uint_eq(gossip_heard_size(heard, start, text_of(packet), &key), 0);
    gossip_heard_note(heard, start, text_of(message), 99);
    ck_assert_uint_eq(gossip_heard_size(heard, start, text_of(packet), &key), strlen(message));
    ck_assert_uint_eq(key, 99);
    ck_assert_uint_eq(gossip_heard_size(heard, start, text_of(message), &key), strlen(message));
    ck_assert_uint_eq(gossip_heard_size(heard, late, text_of(packet), &key), strlen(message));
    ck_assert_uint_eq(gossip_heard_size(heard, too_late, text_of(packet), &key), 0);
    gossip_heard_free(heard);
}
END_TEST

START_TEST(test_different_messages_are_not_skipped)
{
    static const char *const others[] = {
        "a record of thirty-eight bytes, v. 002", /* Same prefix, different suffix. */
        "a record of thirty-eight bytes, v. 00",  /* Truncated. */
        "A record of thirty-eight bytes, v. 001", /* Different prefix. */
        "a record of thirty-ei",                  /* Shorter than the lookup key. */
        "",
    };
    struct gossip_heard *heard = gossip_heard_new(7);
    uint64_t key = 0;
    gossip_heard_note(heard, start, text_of("a record of thirty-eight bytes, v. 001"), 1);
    for (size_t i = 0; i < ARRAY_LENGTH(others); i++)
        ck_assert_uint_eq(gossip_heard_size(heard, start, text_of(others[i]), &key), 0);
    gossip_heard_note(heard, start, text_of("too short to be noted"), 2);
    ck_assert_uint_eq(gossip_heard_size(heard, start, text_of("too short to be noted"), &key), 0);
    gossip_heard_free(heard);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("core/gossip");
    TCase *tcase = tcase_create("queue");
    tcase_set_timeout(tcase, 120);
    tcase_add_test(tcase, test_an_update_is_retransmitted_and_then_dropped);
    tcase_add_test(tcase, test_in_a_storm_state_is_sent_as_hints);
    tcase_add_test(tcase, test_in_a_storm_membership_is_sent_in_full);
    tcase_add_test(tcase, test_a_newer_update_replaces_an_older_one);
    tcase_add_test(tcase, test_least_transmitted_updates_go_first);
    tcase_add_test(tcase, test_packets_for_one_target_repeat_nothing);
    tcase_add_test(tcase, test_piggyback_fills_the_remaining_space);
    tcase_add_test(tcase, test_neither_class_starves_the_other);
    tcase_add_test(tcase, test_a_chatty_origin_does_not_delay_the_others);
    tcase_add_test(tcase, test_an_isolated_node_keeps_nothing_and_limits_hold);
    tcase_add_test(tcase, test_a_full_queue_drops_the_most_transmitted_update);
    tcase_add_test(tcase, test_large_updates_go_by_stream_once);
    tcase_add_test(tcase, test_flush_times);
    tcase_add_test(tcase, test_one_update_reaches_all_of_sixty_four);
    tcase_add_test(tcase, test_a_storm_of_updates_reaches_nearly_all);
    tcase_add_test(tcase, test_recent_duplicates_are_skipped);
    tcase_add_test(tcase, test_different_messages_are_not_skipped);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
