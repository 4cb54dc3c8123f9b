/* Tests that the version with the highest precedence keeps its content (proto/state.md 3.12). */
#include <check.h>
#include <stdlib.h>
#include <string.h>

#include "base/bytes.h"
#include "store/precedence.h"
#include "store/proposals.h"
#include "tests/unit/core/store/lib.h"

#define KEY            "a/1"
#define VERSIONS_COUNT 6
#define STORES_COUNT   3

static struct wire_object version_of(uint64_t ms, uint64_t node, uint64_t precedence, uint8_t uid,
                                     const char *body)
{
    struct wire_object object = make_object(KEY, ms, node, 1, uid, body);
    object.precedence = precedence;
    return object;
}

static void expect_body(const struct store *store, struct bytes body)
{
    const struct store_object *object = store_object(store, KEY);
    ck_assert_uint_eq(object->body.size_bytes, body.size_bytes);
    ck_assert_mem_eq(object->body.data, body.data, body.size_bytes);
}

/* Clocks and precedences are unrelated. Each store starts with some versions, in its own order. */
START_TEST(all_stores_converge_on_the_highest_precedence)
{
    static const char *const bodies[VERSIONS_COUNT] = {"0", "1", "2", "3", "4", "5"};
    struct prng prng;
    struct wire_object versions[VERSIONS_COUNT];
    struct store *stores[STORES_COUNT];
    size_t order[VERSIONS_COUNT] = {0, 1, 2, 3, 4, 5};
    prng_seed(&prng, (uint64_t)_i);
    shuffle(&prng, order, VERSIONS_COUNT);
    for (size_t i = 0; i < VERSIONS_COUNT; i++)
        versions[i] =
            version_of(10 + order[i], 1 + i, i, (uint8_t)prng_between(&prng, 1, 3), bodies[i]);
    for (size_t i = 0; i < STORES_COUNT; i++) {
        uint64_t newest_hlc = 0;
        stores[i] = make_store(100 + i);
        shuffle(&prng, order, VERSIONS_COUNT);
        for (size_t k = 0; k < VERSIONS_COUNT; k++) {
            if (order[k] % STORES_COUNT != i && prng_below(&prng, 2) == 0)
                continue;
            (void)put_object(stores[i], &versions[order[k]]);
            ck_assert_uint_ge(store_object(stores[i], KEY)->version.hlc, newest_hlc);
            newest_hlc = store_object(stores[i], KEY)->version.hlc;
        }
    }
    struct exchange traffic;
    for (size_t i = 0; i < 8 * STORES_COUNT; i++)
        (void)exchange(stores[i % STORES_COUNT], stores[(i + 1) % STORES_COUNT], at_ms(100),
                       &traffic);
    const uint64_t hlc = store_object(stores[0], KEY)->version.hlc;
    for (size_t i = 0; i < STORES_COUNT; i++) {
        expect_body(stores[i], versions[VERSIONS_COUNT - 1].body);
        ck_assert_uint_eq(store_object(stores[i], KEY)->version.hlc, hlc);
        store_validate(stores[i]);
        store_free(stores[i]);
    }
}
END_TEST

START_TEST(only_the_lower_precedence_has_lost)
{
    const struct wire_object pair[] = {version_of(10, 1, 5, 1, "kept"),
                                       version_of(20, 2, 4, 1, "lost")};
    struct store *store = make_store(100);
    (void)put_object(store, &pair[_i]);
    ck_assert_int_eq(put_object(store, &pair[1 - _i]), STORE_CONFLICT_LOST);
    ck_assert_int_eq(store_outcome_of(store, KEY, pair[0].version), STORE_OUTCOME_WON);
    ck_assert_int_eq(store_outcome_of(store, KEY, pair[1].version), STORE_OUTCOME_LOST);
    const uint64_t hlc = store_object(store, KEY)->version.hlc;
    ck_assert_int_eq(put_object(store, &pair[0]), STORE_DUPLICATE);
    ck_assert_int_eq(put_object(store, &pair[1]), STORE_DUPLICATE);
    ck_assert_uint_eq(store_object(store, KEY)->version.hlc, hlc);
    store_free(store);
}
END_TEST

START_TEST(a_deleted_uid_does_not_return)
{
    const struct wire_object pair[] = {version_of(10, 1, 5, 1, "deleted"),
                                       make_tombstone(KEY, 20, 2, 1, 1)};
    struct store *store = make_store(100);
    (void)put_object(store, &pair[_i]);
    (void)put_object(store, &pair[1 - _i]);
    ck_assert_ptr_null(store_object(store, KEY));
    store_free(store);
}
END_TEST

/* The coordinator has accepted the first write, but its origin had given up and written again. */
START_TEST(a_proposal_does_not_overrule_the_later_writes_of_its_origin)
{
    const struct wire_object proposal = version_of(10, 1, 5, 1, "first");
    const struct wire_object later = version_of(20, 1, 4, 1, "second");
    struct store *store = make_store(100);
    (void)put_object(store, &proposal);
    (void)put_object(store, &later);
    expect_body(store, later.body);
    store_free(store);
}
END_TEST

static struct wire_object child_of(const struct wire_object *parent, uint64_t ms, uint64_t node,
                                   const char *body)
{
    struct wire_object child = version_of(ms, node, parent->precedence, parent->uid[0], body);
    child.has_parent = true;
    child.parent = parent->version;
    return child;
}

static struct wire_object reissue_of(const struct wire_object *parent, uint64_t ms, uint64_t node)
{
    struct wire_object reissue = child_of(parent, ms, node, "");
    reissue.body = parent->body;
    reissue.has_original = true;
    reissue.original = parent->has_original ? parent->original : parent->version;
    return reissue;
}

static uint64_t losses_count(const struct store *store)
{
    struct store_stats stats;
    store_stats(store, &stats);
    return stats.conflicts_lost;
}

/* Writes `body`, or reissues it if it is unchanged. */
static void write_at(struct store *store, uint64_t ms, struct bytes body)
{
    const struct store_request request = {
        .verb = STORE_REPLACE, .key = KEY, .body = body, .touch_wall_ms = WALL_0 + ms};
    struct store_change change;
    struct error error = ERROR_INIT;
    ck_assert_int_eq(store_write(store, at_ms(ms), &request, &change, &error), 0);
}

/* The store reissues a version before its child arrives, which is coordinated in run 1. Fails if
 * equal precedences are not decided by the originals. */
START_TEST(a_child_survives_a_later_reissue_of_its_parent)
{
    const struct wire_object parent = version_of(10, 1, 5, 1, "parent");
    const struct wire_object minority = version_of(30, 3, 4, 1, "minority");
    struct wire_object child = child_of(&parent, 20, 2, "child");
    child.precedence += (uint64_t)_i;
    struct store *store = make_store(100);
    (void)put_object(store, &parent);
    (void)put_object(store, &minority);
    (void)put_object(store, &child);
    expect_body(store, child.body);
    ck_assert_uint_eq(losses_count(store), 1); /* That of the minority. */
    store_free(store);
}
END_TEST

/* Node 100 edits the object, reissues it for a late status, or reissues it in a merge. A peer that
 * sees only the result must know the same creator. */
START_TEST(later_versions_name_the_creator)
{
    const struct wire_object first = version_of(10, 1, 5, 1, "first");
    const struct wire_object minority = version_of(30, 3, 4, 2, "minority");
    struct store *store = make_store(100), *peer = make_store(101);
    struct exchange traffic;
    ck_assert_uint_eq(store_creator(store, KEY), 0);
    (void)put_object(store, &first);
    ck_assert_uint_eq(store_creator(store, KEY), 1);
    if (_i == 2)
        (void)put_object(store, &minority);
    else
        write_at(store, 40, _i == 0 ? bytes_of_string("edited") : first.body);
    (void)exchange(store, peer, at_ms(100), &traffic);
    ck_assert_uint_eq(store_object(peer, KEY)->version.node, 100);
    ck_assert_uint_eq(store_creator(peer, KEY), 1);
    write_at(peer, 200, bytes_of_string("edited again"));
    ck_assert_uint_eq(store_creator(peer, KEY), 1);
    store_free(store);
    store_free(peer);
}
END_TEST

/* Every order of a version, its child and two reissues of it. One has the child's writer, which may
 * have lost the child in a crash. */
START_TEST(reissues_undo_nothing_and_report_no_loss_in_any_order)
{
    const struct wire_object parent = version_of(10, 1, 5, 1, "parent");
    const struct wire_object child = child_of(&parent, 20, 2, "child");
    const struct wire_object first = reissue_of(&parent, 30, 2), second = reissue_of(&first, 40, 3);
    const struct wire_object *left[] = {&parent, &child, &first, &second};
    struct store *store = make_store(100);
    for (size_t count = 4, choices = (size_t)_i; count > 0; choices /= count--) {
        (void)put_object(store, left[choices % count]);
        left[choices % count] = left[count - 1];
    }
    expect_body(store, child.body);
    ck_assert_uint_eq(losses_count(store), 0);
    ck_assert_int_eq(store_outcome_of(store, KEY, child.version), STORE_OUTCOME_WON);
    store_validate(store);
    store_free(store);
}
END_TEST

/* Stores write, reissue and exchange at random. The last write must prevail, and the reissues must
 * stop. */
START_TEST(all_stores_converge_on_the_newest_write)
{
    const struct wire_object first = version_of(10, 1, 5, 1, "first");
    struct store *stores[STORES_COUNT];
    struct exchange traffic;
    struct prng prng;
    uint8_t newest = 0;
    prng_seed(&prng, (uint64_t)_i);
    for (size_t i = 0; i < STORES_COUNT; i++) {
        stores[i] = make_store(100 + i);
        (void)put_object(stores[i], &first);
    }
    for (uint8_t step = 0; step < 20; step++) {
        const size_t i = prng_below(&prng, STORES_COUNT);
        const uint64_t choice = step == 0 ? 0 : prng_below(&prng, 6), ms = 100 + 10u * step;
        if (choice == 0) {
            newest = step;
            write_at(stores[i], ms, (struct bytes){&newest, 1});
        } else if (choice == 1) {
            write_at(stores[i], ms, store_object(stores[i], KEY)->body);
        } else if (choice == 2) {
            const struct wire_object minority = version_of(ms, 9, 4, 1 + step % 2, "minority");
            (void)put_object(stores[i], &minority);
        } else {
            (void)exchange(stores[i], stores[(i + 1) % STORES_COUNT], at_ms(ms), &traffic);
        }
    }
    for (size_t i = 0; i < 8 * STORES_COUNT; i++)
        (void)exchange(stores[i % STORES_COUNT], stores[(i + 1) % STORES_COUNT], at_ms(400),
                       &traffic);
    const uint64_t hlc = store_object(stores[0], KEY)->version.hlc;
    for (size_t i = 0; i < STORES_COUNT; i++) {
        expect_body(stores[i], (struct bytes){&newest, 1});
        ck_assert_uint_eq(store_object(stores[i], KEY)->version.hlc, hlc);
        store_validate(stores[i]);
        store_free(stores[i]);
    }
}
END_TEST

START_TEST(a_reissue_keeps_its_original_on_disk)
{
    const struct wire_object parent = version_of(10, 1, 5, 1, "parent");
    const struct wire_object minority = version_of(30, 3, 4, 1, "minority");
    const struct wire_object child = child_of(&parent, 20, 2, "child");
    struct store *store = make_store(100), *restarted = make_store(100);
    struct store_change change, loaded;
    struct wire_arena arena;
    struct wire_object record;
    (void)put_object(store, &parent);
    (void)store_put_object(store, at_ms(30), &minority, STORE_REMOTE, &change);
    wire_arena_init(&arena, 1);
    for (size_t i = 0; i < change.persists_count; i++) {
        ck_assert_int_eq(wire_object_decode(change.persists[i].payload, &arena, &record), WIRE_OK);
        (void)store_put_object(restarted, at_ms(40), &record, STORE_DISK, &loaded);
    }
    expect_body(restarted, parent.body);
    (void)put_object(restarted, &child);
    expect_body(restarted, child.body);
    wire_arena_fini(&arena);
    store_free(restarted);
    store_free(store);
}
END_TEST

/* The store has only a reissue of the write that loses, which a controller made in run 0. */
START_TEST(a_reissued_write_of_a_user_is_reported_when_it_loses)
{
    const struct wire_object winner = version_of(20, 2, 5, 1, "winner");
    struct wire_object loser = version_of(10, 1, 5, 1, "loser");
    loser.by_controller = _i == 0;
    struct store *store = make_store(100);
    (void)put_object(store, &loser);
    write_at(store, 30, loser.body);
    (void)put_object(store, &winner);
    expect_body(store, winner.body);
    ck_assert_uint_eq(losses_count(store), (uint64_t)_i);
    store_free(store);
}
END_TEST

START_TEST(proposals_see_through_reissues)
{
    const struct wire_object proposal = version_of(10, 1, 5, 1, "proposal");
    const struct wire_object first = reissue_of(&proposal, 30, 2);
    const struct wire_object second = reissue_of(&first, 40, 3);
    struct store *store = make_store(100);
    (void)put_object(store, &second);
    ck_assert_int_eq(store_outcome_of(store, KEY, proposal.version), STORE_OUTCOME_WON);
    ck_assert(store_may_overrule(store, KEY, proposal.uid, 5));
    ck_assert(!store_may_overrule(store, KEY, proposal.uid, 4));
    write_at(store, 50, bytes_of_string("changed"));
    ck_assert(!store_may_overrule(store, KEY, proposal.uid, 5));
    store_free(store);
}
END_TEST

START_TEST(an_impossible_original_is_invalid)
{
    const struct wire_object parent = version_of(10, 1, 5, 1, "");
    const struct wire_object valid = reissue_of(&parent, 30, 2);
    struct wire_object invalid[] = {valid, valid, valid, valid};
    invalid[0].original.node++;
    invalid[1].original.hlc = UINT64_MAX;
    invalid[2].has_parent = false;
    invalid[3].deleted = true;
    struct store *store = make_store(100);
    ck_assert_int_eq(put_object(store, &invalid[_i]), STORE_INVALID);
    ck_assert_int_eq(put_object(store, &valid), STORE_NEW);
    store_free(store);
}
END_TEST

START_TEST(precedences_saturate)
{
    ck_assert_uint_eq(precedence_in_term(UINT64_MAX, 1), UINT64_MAX);
    ck_assert_uint_eq(precedence_next_term(UINT64_MAX - 1), UINT64_MAX);
}
END_TEST

START_TEST(a_write_loses_only_to_a_controller_that_missed_it)
{
    struct store *store = make_store(100);
    const struct wire_object write = make_object(KEY, 20, 1, 10, 1, "{}");
    struct wire_object tombstone = make_tombstone(KEY, 40, 1, 10, _i == 1 ? 2 : 1);
    tombstone.by_controller = _i != 2;
    if (_i >= 3) /* It follows the write, or a later one. */
        tombstone.parent = (struct wire_version){.hlc = hlc_at(_i == 3 ? 20 : 30), .node = 1};
    ck_assert_int_eq(put_object(store, &tombstone), STORE_NEW);
    ck_assert(store_lost_to_collection(store, KEY, write.uid, write.version) == (_i == 0));
    store_free(store);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("core/store/precedence");
    TCase *tcase = tcase_create("precedence");
    tcase_add_loop_test(tcase, all_stores_converge_on_the_highest_precedence, 0, 200);
    tcase_add_loop_test(tcase, only_the_lower_precedence_has_lost, 0, 2);
    tcase_add_loop_test(tcase, a_deleted_uid_does_not_return, 0, 2);
    tcase_add_test(tcase, a_proposal_does_not_overrule_the_later_writes_of_its_origin);
    tcase_add_loop_test(tcase, a_child_survives_a_later_reissue_of_its_parent, 0, 2);
    tcase_add_loop_test(tcase, reissues_undo_nothing_and_report_no_loss_in_any_order, 0, 24);
    tcase_add_loop_test(tcase, all_stores_converge_on_the_newest_write, 0, 200);
    tcase_add_loop_test(tcase, later_versions_name_the_creator, 0, 3);
    tcase_add_test(tcase, a_reissue_keeps_its_original_on_disk);
    tcase_add_loop_test(tcase, a_reissued_write_of_a_user_is_reported_when_it_loses, 0, 2);
    tcase_add_test(tcase, proposals_see_through_reissues);
    tcase_add_loop_test(tcase, an_impossible_original_is_invalid, 0, 4);
    tcase_add_test(tcase, precedences_saturate);
    tcase_add_loop_test(tcase, a_write_loses_only_to_a_controller_that_missed_it, 0, 5);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed_count = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed_count == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
