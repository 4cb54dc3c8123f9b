/* Tests the tables of per-node records: indexes, limits, and lossless delta encoding. */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/text.h"
#include "store/loops.h"
#include "tests/unit/core/store/lib.h"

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

static size_t shown(void)
{
    size_t count = 0;
    STORE_ASSIGNMENTS_FOREACH (assignment, store)
        ++count;
    return count;
}

/* ---- indexes */

static void note_assignment(char *text, const struct wire_assignment *assignment)
{
    char item[64];
    TEXT_FORMAT(item, "%02x.%u@%u/%02x ", assignment->slot.workload_uid[0],
                assignment->slot.ordinal, (unsigned)assignment->node, assignment->pod_uid[0]);
    strcat(text, item);
}

static void note_brief(void *context, const struct store_assignment_brief *assignment)
{
    char item[64];
    TEXT_FORMAT(item, "%u@%u/%02x ", assignment->ordinal, (unsigned)assignment->node,
                assignment->pod_uid[0]);
    strcat(context, item);
}

START_TEST(assignments_are_found_by_each_index)
{
    static const struct {
        uint64_t node;
        uint8_t pod, workload;
        uint32_t ordinal;
    } rows[] = {
        {3, 0x31, 9, 1}, {2, 0x22, 9, 1}, {2, 0x21, 9, 0}, {3, 0x30, 8, 300}, {2, 0x20, 9, 2}};
    for (size_t i = 0; i < ARRAY_LENGTH(rows); i++) {
        struct wire_assignment assignment =
            make_assignment(rows[i].node, 5, i + 1, rows[i].pod, rows[i].workload, rows[i].ordinal);
        put_assignment(store, 0, &assignment);
    }
    char text[512] = "";
    STORE_ASSIGNMENTS_FOREACH (each, store)
        note_assignment(text, each);
    ck_assert_str_eq(text, "08.300@3/30 09.0@2/21 09.1@2/22 09.1@3/31 09.2@2/20 ");
    struct wire_slot slot = {.ordinal = 1};
    fill_uid(slot.workload_uid, 9);
    text[0] = 0;
    STORE_ASSIGNMENTS_FOREACH (each, store, .workload_uid = slot.workload_uid)
        note_assignment(text, each);
    ck_assert_str_eq(text, "09.0@2/21 09.1@2/22 09.1@3/31 09.2@2/20 ");
    text[0] = 0;
    STORE_BRIEFS_FOREACH (other, store, .workload_uid = slot.workload_uid)
        note_brief(text, other);
    ck_assert_str_eq(text, "0@2/21 1@2/22 1@3/31 2@2/20 ");
    text[0] = 0;
    STORE_BRIEFS_FOREACH (other, store, .slot = &slot)
        note_brief(text, other);
    ck_assert_str_eq(text, "1@2/22 1@3/31 ");
    text[0] = 0;
    STORE_NODE_ASSIGNMENTS_FOREACH (each, store, 2)
        note_assignment(text, each);
    ck_assert_str_eq(text, "09.2@2/20 09.0@2/21 09.1@2/22 ");
    /* A newer version may be in a different slot. */
    struct wire_assignment moved = make_assignment(2, 5, 50, 0x20, 8, 0);
    put_assignment(store, 0, &moved);
    store_validate(store);
    text[0] = 0;
    fill_uid(slot.workload_uid, 8);
    STORE_ASSIGNMENTS_FOREACH (each, store, .workload_uid = slot.workload_uid)
        note_assignment(text, each);
    ck_assert_str_eq(text, "08.0@2/20 08.300@3/30 ");
    uint8_t pod[16];
    fill_uid(pod, 0x31);
    ck_assert_uint_eq(store_assignment_of_pod(store, pod)->node, 3);
    fill_uid(pod, 0x77);
    ck_assert_ptr_null(store_assignment_of_pod(store, pod));
    ck_assert_ptr_null(store_assignment(store, 2, pod));
}
END_TEST

/* ---- limits */

START_TEST(the_assignments_of_peers_may_fill_the_reserve)
{
    store_free(store);
    store =
        make_store_with((struct store_config){.node = 1, .generation = 100, .assignments_max = 8});
    for (uint8_t i = 1; i <= 10; i++) {
        struct wire_assignment assignment = make_assignment(2, 5, i, i, 9, i);
        ck_assert_int_eq(put_assignment(store, 0, &assignment), i <= 9 ? STORE_NEW : STORE_LIMIT);
        store_validate(store);
    }
}
END_TEST

START_TEST(limits_have_a_verdict)
{
    store_free(store);
    store = make_store_with((struct store_config){
        .node = 1, .generation = 100, .assignments_max = 2, .declines_max = 1, .nodes_max = 2});
    struct wire_assignment a = make_assignment(2, 5, 1, 1, 9, 0),
                           b = make_assignment(2, 5, 2, 2, 9, 1),
                           c = make_assignment(2, 5, 3, 3, 9, 2);
    ck_assert_int_eq(put_assignment(store, 0, &a), STORE_NEW);
    ck_assert_int_eq(put_assignment(store, 0, &b), STORE_NEW);
    ck_assert_int_eq(put_assignment(store, 0, &c), STORE_LIMIT);
    a.seq = 4;
    ck_assert_int_eq(put_assignment(store, 0, &a), STORE_REPLACED);
    struct wire_decline d = make_decline(2, 5, 5, 9, 0, 1000),
                        e = make_decline(2, 5, 6, 9, 1, 1000);
    ck_assert_int_eq(put_decline(store, 0, &d), STORE_NEW);
    ck_assert_int_eq(put_decline(store, 0, &e), STORE_LIMIT);
    struct wire_node_status third = make_status(3, 5, 1, true), fourth = make_status(4, 5, 1, true);
    ck_assert_int_eq(put_status(store, &third), STORE_NEW);
    ck_assert_int_eq(put_status(store, &fourth), STORE_LIMIT);
    /* The local node is exempt from the node limit. */
    struct wire_node_status own = make_status(0, 0, 0, true);
    struct store_change change;
    ck_assert_int_eq(store_write_node_status(store, at_ms(0), &own, &change), STORE_NEW);
    /* Local assignments are exempt from the limit too. */
    struct wire_assignment mine = make_assignment(0, 0, 0, 4, 9, 3);
    ck_assert_int_eq(store_write_assignment(store, at_ms(0), &mine, &change), STORE_NEW);
    mine.state = WIRE_ASSIGNMENT_STATE_RELEASED;
    ck_assert_int_eq(store_write_assignment(store, at_ms(0), &mine, &change), STORE_REPLACED);
    /* Releasing an unknown assignment is subject to the limit. */
    struct wire_assignment foreign = make_assignment(1, 100, 900, 5, 9, 4);
    struct wire_assignment released;
    ck_assert_int_eq(store_release_foreign(store, at_ms(0), &foreign, &released, &change),
                     STORE_LIMIT);
}
END_TEST

/* Large numbers of assignments are delta-encoded without loss, including unknown fields. */
START_TEST(packed_assignments_are_lossless)
{
    static const uint8_t unknown[] = {0xcd, 0x01, 0x00, 0xa2, 'h', 'i'};
    struct buf expected = BUF_INIT;
    for (uint32_t i = 0; i < 30000; i++) {
        struct wire_container_status container = {.name = {(const uint8_t *)"web", 3},
                                                  .state = WIRE_CONTAINER_STATE_RUNNING,
                                                  .ready = i % 3 != 0,
                                                  .started_wall_ms = WALL_0 + (uint64_t)i * 7};
        struct wire_assignment assignment =
            make_assignment(2 + i % 50, 1748736000 + i % 50, 10 + i, 1, (uint8_t)(i % 7), i);
        memcpy(assignment.pod_uid, &i, sizeof(i));
        assignment.template_hash = 0x123456789abcdef0 + i / 6000;
        assignment.containers = &container;
        assignment.containers_count = 1;
        if (i % 5 == 0)
            assignment.unknown = (struct bytes){unknown, sizeof(unknown)};
        ck_assert_int_eq(put_assignment(store, 0, &assignment), STORE_NEW);
        if (i == 29990)
            wire_assignment_encode(&assignment, &expected);
    }
    store_validate(store);
    struct store_stats stats;
    store_stats(store, &stats);
    /* Each arrives as about 190 bytes. Fails if those in the first MiB, which are stored whole, are
     * not packed later. */
    ck_assert_uint_lt(stats.encoded_bytes, 30000 * 40);
    uint32_t i = 29990;
    uint8_t pod[16];
    fill_uid(pod, 1);
    memcpy(pod, &i, sizeof(i));
    struct buf out = BUF_INIT;
    wire_assignment_encode(store_assignment(store, 2 + i % 50, pod), &out);
    ck_assert_uint_eq(out.size_bytes, expected.size_bytes);
    ck_assert_mem_eq(out.data, expected.data, out.size_bytes);
    ck_assert_uint_eq(shown(), 30000);
    /* Delta references are freed with their last user. */
    for (uint64_t node = 2; node < 52; node++)
        store_forget_node(store, at_ms(0), node);
    store_tick(store, at_ms(STORE_TOMBSTONE_KEEP_MS));
    store_stats(store, &stats);
    ck_assert_uint_eq(stats.encoded_bytes, 0);
    ck_assert_uint_eq(stats.nodes, 0);
    ck_assert_uint_eq(stats.digest_root, store_digest(store, NULL));
    buf_fini(&out);
    buf_fini(&expected);
}
END_TEST

/* An assignment is read while stored whole, and again after it was delta-encoded and its old bytes
 * were freed. */
START_TEST(an_assignment_that_was_read_can_be_packed)
{
    struct buf expected = BUF_INIT, out = BUF_INIT;
    struct wire_assignment first = make_assignment(2, 5, 1, 1, 9, 0);
    ck_assert_int_eq(put_assignment(store, 0, &first), STORE_NEW);
    wire_assignment_encode(store_assignment(store, 2, first.pod_uid), &expected);
    for (uint32_t i = 1; i < 20000; i++) {
        /* Every second assignment is the first of its workload, so it is stored whole. It has the
         * same size as the one that was read, and reuses the freed bytes. */
        bool alone = i % 2 == 0;
        struct wire_assignment assignment = alone ? make_assignment(1000 + i, 5, 1, 1, 1, 0)
                                                  : make_assignment(2, 5, 1 + i, 1, 9, i);
        memcpy(assignment.pod_uid, &i, sizeof(i));
        memcpy(assignment.slot.workload_uid, &i, alone ? sizeof(i) : 0);
        assignment.pod_name = (struct bytes){(const uint8_t *)"?????", alone ? 3 : 5};
        ck_assert_int_eq(put_assignment(store, 0, &assignment), STORE_NEW);
        buf_clear(&out);
        wire_assignment_encode(store_assignment(store, 2, first.pod_uid), &out);
        ck_assert_uint_eq(out.size_bytes, expected.size_bytes);
        ck_assert_mem_eq(out.data, expected.data, out.size_bytes);
    }
    buf_fini(&expected);
    buf_fini(&out);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("core/store/records");
    TCase *tcase = tcase_create("records");
    tcase_set_timeout(tcase, 60);
    tcase_add_checked_fixture(tcase, setup, teardown);
    suite_add_tcase(suite, tcase);
    tcase_add_test(tcase, assignments_are_found_by_each_index);
    tcase_add_test(tcase, the_assignments_of_peers_may_fill_the_reserve);
    tcase_add_test(tcase, limits_have_a_verdict);
    tcase_add_test(tcase, packed_assignments_are_lossless);
    tcase_add_test(tcase, an_assignment_that_was_read_can_be_packed);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
