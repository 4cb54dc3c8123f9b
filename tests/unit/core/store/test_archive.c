/* Tests that deleted objects stay deleted after their tombstones are dropped (proto/state.md 4). */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/text.h"
#include "store/archive.h"
#include "store/limits.h"
#include "tests/unit/core/store/lib.h"

#define TOMBSTONES_MAX 4 /* Applies separately to recent and old tombstones. */

static uint64_t now_ms;

static struct store *small_store(uint64_t node, uint64_t generation)
{
    return make_store_with((struct store_config){.node = node,
                                                 .generation = generation,
                                                 .deletions_max = TOMBSTONES_MAX,
                                                 .tombstones_max = TOMBSTONES_MAX});
}

static void finish(struct store *store)
{
    store_validate(store);
    store_free(store);
}

/* An empty body deletes. */
static void write_body(struct store *store, const char *key, const char *body)
{
    struct store_request request = {.verb = body[0] != '\0' ? STORE_APPLY : STORE_DELETE,
                                    .key = key,
                                    .body = {(const uint8_t *)body, strlen(body)}};
    struct store_change change;
    struct error error = ERROR_INIT;
    now_ms++;
    memcpy(request.new_uid, &now_ms, sizeof(now_ms));
    if (store_write(store, at_ms(now_ms), &request, &change, &error) < 0)
        ck_abort_msg("%s", error.message);
}

static void churn(struct store *store, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        char key[48];
        TEXT_FORMAT(key, "jobs/tenant/%llu", (unsigned long long)now_ms);
        write_body(store, key, "{}");
        write_body(store, key, "");
    }
}

static void sweep(struct store *store)
{
    struct store_change change;
    while (store_sweep_is_due(store))
        (void)store_sweep_deleted(store, &(size_t){3}, &change);
}

/* Returns false after the last page. */
static bool copy_page(const struct store *from, struct store *to, struct wire_archive_query *query)
{
    struct buf stream = BUF_INIT;
    struct wire_arena arena;
    struct wire_message message = {.type = WIRE_MESSAGE_OBJECT};
    struct store_change change;
    wire_arena_init(&arena, 0);
    store_put_archive_page(from, query, &stream);
    for (size_t at = 0, size_bytes = 0; at < stream.size_bytes; at += size_bytes) {
        ck_assert_int_eq(
            wire_message_decode((struct bytes){stream.data + at, stream.size_bytes - at}, &arena,
                                &message, &size_bytes),
            WIRE_OK);
        if (message.type == WIRE_MESSAGE_DELETED_SERIALS)
            store_take_deleted_serials(to, &message.as.deleted_serials, &change);
        else if (message.type == WIRE_MESSAGE_OBJECT)
            (void)store_apply(to, at_ms(now_ms), STORE_REMOTE, &message, &change);
    }
    ck_assert_int_eq(message.type, WIRE_MESSAGE_ARCHIVE_PAGE);
    query->from = message.as.archive_page.next;
    wire_arena_fini(&arena);
    buf_fini(&stream);
    return message.as.archive_page.has_next;
}

static void copy_archive(const struct store *from, struct store *to)
{
    struct wire_archive_query query = {.tombstones_hash = 1};
    while (copy_page(from, to, &query))
        continue;
    sweep(to);
}

static void converge(struct store *a, struct store *b)
{
    for (int i = 0; i < 3; i++) {
        (void)exchange(a, b, at_ms(now_ms), NULL);
        sweep(a);
        sweep(b);
    }
    ck_assert_uint_eq(store_digest(a, NULL), store_digest(b, NULL));
}

enum variant { PLAIN, EDITED_WHILE_AWAY, FROM_AN_OLDER_AGENT, CREATED_TWICE, VARIANTS_COUNT };

START_TEST(a_returning_node_sets_aside_what_was_deleted)
{
    struct store *stays = small_store(1, 1), *away = small_store(2, 1), *fresh = small_store(3, 1);
    const struct wire_object old = make_object("binding", 1, 9, 0, 7, "{}");
    write_body(stays, "kept", "{}");
    if (_i == FROM_AN_OLDER_AGENT)
        ck_assert_int_eq(put_object(away, &old), STORE_NEW);
    else
        write_body(away, "binding", "{}");
    if (_i == CREATED_TWICE) {
        struct store *relay = small_store(4, 1);
        write_body(stays, "binding", "{\"a\":1}");
        converge(away, relay);
        converge(relay, stays);
        finish(relay);
    } else {
        converge(stays, away);
    }
    write_body(away, "only-here", "{}");
    write_body(stays, "binding", "");
    churn(stays, 3 * TOMBSTONES_MAX);
    ck_assert(!store_name_known(stays, "binding"));
    converge(fresh, stays);
    copy_archive(stays, fresh);
    ck_assert_uint_eq(store_archive_hash(fresh), store_archive_hash(stays));
    for (int i = 0; i < 3 && _i == EDITED_WHILE_AWAY; i++)
        write_body(away, "binding", i % 2 == 0 ? "1" : "2");

    (void)exchange(away, fresh, at_ms(now_ms), NULL);
    ck_assert_ptr_null(store_object(fresh, "binding"));
    converge(away, fresh);
    const struct store_object *copy = store_set_aside_find(away, "binding");
    ck_assert_ptr_null(store_object(away, "binding"));
    ck_assert_ptr_nonnull(copy);
    ck_assert_uint_eq(store_set_aside_count(away), 1);
    /* Garbage collection and the deletion of volumes need a tombstone. */
    ck_assert(!store_is_deleted(away, "binding", copy->uid));
    ck_assert_uint_eq(store_last_deletion(away, "binding"), 0);
    ck_assert_ptr_nonnull(store_object(away, "kept"));
    ck_assert_ptr_nonnull(store_object(fresh, "only-here"));

    /* The name can be used again. */
    write_body(away, "binding", "{}");
    converge(away, fresh);
    ck_assert_ptr_nonnull(store_object(fresh, "binding"));
    finish(stays);
    finish(away);
    finish(fresh);
}
END_TEST

/* Node 1 forgets a write of its own: it is restored from a backup, cloned, or rolled back. */
START_TEST(absence_does_not_prove_deletion)
{
    struct store *original = small_store(1, 1), *away = small_store(2, 1);
    struct store *restored = make_store_with((struct store_config){.node = 1,
                                                                   .generation = _i == 0 ? 2 : 1,
                                                                   .seed = _i == 1,
                                                                   .deletions_max = TOMBSTONES_MAX,
                                                                   .tombstones_max = 1});
    write_body(original, "after-the-backup", "{}");
    converge(original, away);
    if (_i == 2) /* A rollback includes memory, so only a peer can reveal it. */
        converge(restored, away);
    churn(restored, 3 * TOMBSTONES_MAX);
    copy_archive(restored, away);
    converge(away, restored);
    ck_assert_ptr_nonnull(store_object(restored, "after-the-backup"));
    ck_assert_uint_eq(store_set_aside_count(away), 0);
    finish(original);
    finish(away);
    finish(restored);
}
END_TEST

START_TEST(a_dropped_tombstone_spares_a_later_creation_with_its_uid)
{
    struct store *stays = small_store(1, 1), *away = small_store(2, 1);
    const struct store_request generated = {
        .verb = STORE_CREATE, .key = "data-db-0", .body = {(const uint8_t *)"{}", 2}};
    struct store_change change;
    struct error error = ERROR_INIT;
    ck_assert_int_eq(store_write(stays, at_ms(now_ms), &generated, &change, &error), 0);
    write_body(stays, generated.key, "");
    converge(stays, away);
    now_ms += _i == 0 ? 0 : 2 * 3600000; /* It is dropped in a burst, or by steady deletions. */
    churn(stays, _i == 0 ? 3 * TOMBSTONES_MAX : TOMBSTONES_MAX);
    ck_assert(!store_name_known(stays, generated.key));
    ck_assert_int_eq(store_write(stays, at_ms(now_ms), &generated, &change, &error), 0);
    (void)exchange(stays, away, at_ms(now_ms), NULL);
    copy_archive(away, stays);
    ck_assert_ptr_nonnull(store_object(stays, generated.key));
    copy_archive(stays, away);
    converge(stays, away);
    ck_assert_ptr_nonnull(store_object(away, generated.key));
    finish(stays);
    finish(away);
}
END_TEST

START_TEST(a_burst_of_deletions_takes_bounded_space_and_blocks_nothing)
{
    struct store *store = small_store(1, 1), *peer = small_store(2, 1);
    struct store_stats stats;
    write_body(store, "first", "{}");
    churn(store, 1000);
    write_body(store, "second", "{}");
    churn(store, 1000);
    store_stats(store, &stats);
    ck_assert_uint_eq(stats.versions, 2 + 2 * TOMBSTONES_MAX);
    ck_assert_uint_eq(store_serial_ranges_count(store), 2);
    write_body(store, "second", "");
    churn(store, 2 * TOMBSTONES_MAX);
    ck_assert_uint_eq(store_serial_ranges_count(store), 1);
    churn(peer, 3 * TOMBSTONES_MAX);
    converge(store, peer);
    finish(store);
    finish(peer);
}
END_TEST

static size_t tombstones_count(const struct store *store)
{
    struct store_stats stats;
    store_validate(store);
    store_stats(store, &stats);
    return stats.versions - stats.objects;
}

/* The peer takes part in every third round, so it offers tombstones that were just dropped. */
START_TEST(steady_deletions_keep_no_more_tombstones_than_promised)
{
    struct store_config config = {.node = 1, .deletions_max = 40, .tombstones_max = 16};
    struct store *store = make_store_with(config);
    config.node = 2;
    struct store *peer = make_store_with(config);
    for (size_t i = 1; i <= 300; i++) {
        now_ms += 600000;
        churn(store, 1);
        ck_assert_uint_eq(tombstones_count(store), i < 16 ? i : 16);
        if (i % 3 != 0)
            continue;
        converge(peer, store);
        ck_assert_uint_eq(store_archive_hash(peer), store_archive_hash(store));
    }
    ck_assert_uint_eq(store_serial_ranges_count(store), 1);

    /* Garbage collection needs an owner's tombstone until all its dependents are deleted. */
    churn(store, 100);
    ck_assert_uint_eq(tombstones_count(store), 40 + 16);
    now_ms += 3600001;
    write_body(store, "later", "{}");
    ck_assert_uint_eq(tombstones_count(store), 16);
    converge(peer, store);
    finish(store);
    finish(peer);
}
END_TEST

START_TEST(a_large_archive_is_copied_in_pages)
{
    struct store_config config = {.node = 1, .deletions_max = 1, .tombstones_max = 600};
    struct store *full = make_store_with(config);
    for (size_t i = 0; i < 1700; i++) {
        char key[16];
        TEXT_FORMAT(key, "%zu", i);
        write_body(full, key, "{}");
        churn(full, 1);
    }
    ck_assert_uint_gt(store_serial_ranges_count(full), WIRE_DELETED_SERIALS_RANGES_COUNT_MAX);
    config.node = 2;
    struct store *fresh = make_store_with(config);
    converge(fresh, full);
    copy_archive(full, fresh);
    ck_assert_uint_eq(store_archive_hash(fresh), store_archive_hash(full));
    ck_assert_uint_eq(store_set_aside_count(fresh), 0);
    finish(full);
    finish(fresh);
}
END_TEST

static void take_range(struct store *store, uint64_t epoch, uint64_t first, uint64_t last)
{
    struct wire_serial_range range = {.epoch = epoch, .first = first, .last = last};
    struct store_change change;
    store_take_deleted_serials(
        store, &(struct wire_deleted_serials){.ranges = &range, .ranges_count = 1}, &change);
    store_validate(store);
}

/* Compares with a bitmap, at both ends of the number space. */
START_TEST(ranges_hold_exactly_the_serials_that_were_added)
{
    struct store *store = make_store(1);
    struct prng prng;
    bool added[64] = {false};
    uint64_t base = _i % 2 == 0 ? 0 : UINT64_MAX - 63;
    prng_seed(&prng, (uint64_t)_i);
    for (int i = 0; i < 20; i++) {
        uint64_t first = prng_below(&prng, 64), last = (first + prng_below(&prng, 4)) % 64;
        take_range(store, 5, base + first, base + last);
        for (uint64_t k = first; k <= last; k++)
            added[k] = true;
    }
    for (uint64_t k = 0; k < 64; k++) {
        char key[8];
        TEXT_FORMAT(key, "%u", (unsigned)k);
        struct wire_object object = make_object(key, 1, 2, 0, 1, "{}");
        object.serial_epoch = 5;
        object.serial_number = base + k;
        ck_assert_int_eq(put_object(store, &object), added[k] ? STORE_DEAD : STORE_NEW);
    }
    finish(store);
}
END_TEST

START_TEST(the_set_aside_gauge_counts_bytes)
{
    struct store *store = make_store_with((struct store_config){.node = 1});
    struct limits limits = {.of = {{0}}};
    static char body[1 << 20];
    memset(body, 'x', sizeof(body) - 1);
    for (uint64_t k = 0; k < STORE_SET_ASIDE_BYTES_MAX / sizeof(body); k++) {
        char key[8];
        TEXT_FORMAT(key, "%u", (unsigned)k);
        struct wire_object object = make_object(key, 1, 2, 0, 1, body);
        object.serial_epoch = 9;
        object.serial_number = k;
        ck_assert_int_eq(put_object(store, &object), STORE_NEW);
    }
    take_range(store, 9, 0, UINT64_MAX);
    sweep(store);
    store_measure_limits(store, &limits);
    ck_assert_uint_ge(limit_percent(limits.of[LIMIT_SET_ASIDE]), LIMIT_WARNING_PERCENT);
    finish(store);
}
END_TEST

START_TEST(ranges_and_copies_are_bounded)
{
    struct store *store = make_store_with((struct store_config){.serial_ranges_max = 3});
    struct store_change change;
    for (uint64_t k = 0; k <= STORE_SET_ASIDE_MAX; k++) {
        char key[8];
        TEXT_FORMAT(key, "%u", (unsigned)k);
        struct wire_object object = make_object(key, 1, 2, 0, 1, "{}");
        object.serial_epoch = 9;
        object.serial_number = k;
        (void)put_object(store, &object);
    }
    for (uint64_t epoch = 1; epoch <= 9; epoch++)
        take_range(store, epoch, 0, UINT64_MAX);
    ck_assert_uint_eq(store_serial_ranges_count(store), 3);
    sweep(store);
    ck_assert_uint_eq(store_set_aside_count(store), STORE_SET_ASIDE_MAX);
    ck_assert_uint_eq(store_digest(store, NULL), 0);
    store_set_aside_discard(store, store_set_aside_at(store, 0)->key, &change);
    ck_assert_uint_eq(change.persists_count, 1);
    store_set_aside_discard(store, "", &change);
    ck_assert_uint_eq(change.persists_count, STORE_SET_ASIDE_MAX - 1);
    ck_assert_uint_eq(store_set_aside_count(store), 0);
    finish(store);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("core/store/archive");
    TCase *tcase = tcase_create("archive");
    tcase_set_timeout(tcase, 60);
    suite_add_tcase(suite, tcase);
    tcase_add_loop_test(tcase, a_returning_node_sets_aside_what_was_deleted, 0, VARIANTS_COUNT);
    tcase_add_loop_test(tcase, absence_does_not_prove_deletion, 0, 3);
    tcase_add_test(tcase, a_burst_of_deletions_takes_bounded_space_and_blocks_nothing);
    tcase_add_test(tcase, steady_deletions_keep_no_more_tombstones_than_promised);
    tcase_add_loop_test(tcase, a_dropped_tombstone_spares_a_later_creation_with_its_uid, 0, 2);
    tcase_add_test(tcase, a_large_archive_is_copied_in_pages);
    tcase_add_loop_test(tcase, ranges_hold_exactly_the_serials_that_were_added, 0, 10);
    tcase_add_test(tcase, the_set_aside_gauge_counts_bytes);
    tcase_add_test(tcase, ranges_and_copies_are_bounded);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
