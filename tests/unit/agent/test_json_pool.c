/* Tests that the pool keeps blocks apart, reuses them in order, and is bounded. */
#include <check.h>
#include <jansson.h>
#include <pthread.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>

#include "base/json/dump.h"
#include "src/agent/json_pool.h"

static json_malloc_t allocate;
static json_free_t release;

static void setup(void)
{
    json_pool_install();
    json_get_alloc_funcs(&allocate, &release);
}

/* Together they are larger than the pool. */
#define BLOCKS_COUNT 1200000
static uint8_t *blocks[BLOCKS_COUNT];

START_TEST(blocks_in_use_keep_their_contents)
{
    unsigned seed = 1;
    for (int step = 0; step < 400000; step++) {
        const size_t i = (size_t)rand_r(&seed) % 30000, size_bytes = 1 + i % 150;
        uint8_t expected[150];
        memset(expected, (int)(i % 251), size_bytes);
        if (blocks[i] != NULL && memcmp(blocks[i], expected, size_bytes) != 0)
            ck_abort_msg("block %zu changed before step %d", i, step);
        release(blocks[i]);
        const bool is_growing = step < 50000 || step > 300000;
        blocks[i] = is_growing ? memcpy(allocate(size_bytes), expected, size_bytes) : NULL;
        if (step % 1000 == 0)
            (void)json_pool_drain();
    }
}
END_TEST

START_TEST(new_blocks_are_adjacent_after_frees_in_any_order)
{
    for (size_t i = 0; i < 10000; i++)
        blocks[i] = allocate(64);
    for (size_t i = 0; i < 10000; i++)
        release(blocks[i * 7919 % 10000]);
    const uint8_t *first = allocate(64);
    for (size_t i = 1; i < 1000; i++)
        ck_assert_ptr_eq(allocate(64), first + i * 64);
}
END_TEST

static void *release_all(void *unused)
{
    for (size_t i = 0; i < BLOCKS_COUNT; i++)
        release(blocks[i]);
    return unused;
}

START_TEST(another_thread_frees_more_than_the_pool_holds)
{
    pthread_t thread;
    for (size_t i = 0; i < BLOCKS_COUNT; i++)
        blocks[i] = allocate(128);
    size_t drained_bytes = json_pool_drain();
    ck_assert_uint_eq(drained_bytes, 0);
    ck_assert_int_eq(pthread_create(&thread, NULL, release_all, NULL), 0);
    for (int i = 0; i < 100000; i++)
        drained_bytes += json_pool_drain();
    ck_assert_int_eq(pthread_join(thread, NULL), 0);
    ck_assert_uint_eq(drained_bytes + json_pool_drain(), 128 << 20);
}
END_TEST

START_TEST(printed_text_is_ordinary_memory)
{
    json_auto_t *json = json_pack("[s]", "a");
    char *text = json_dump_text(json, JSON_COMPACT);
    ck_assert_str_eq(text, "[\"a\"]");
    free(text);
    ck_assert_ptr_null(json_dump_text(NULL, JSON_ENCODE_ANY));
}
END_TEST

START_TEST(a_double_free_aborts)
{
    (void)allocate(8);
    void *block = allocate(8);
    release(block);
    release(block);
}
END_TEST

START_TEST(a_drained_slab_keeps_no_data)
{
    uint8_t *block = memset(allocate(64), 's', 64);
    release(block);
    (void)json_pool_drain();
    ck_assert_ptr_null(memchr(block, 's', 64));
}
END_TEST

static void *replace_block(void *block)
{
    release(block);
    return allocate(64);
}

START_TEST(other_threads_leave_the_slabs_alone)
{
    pthread_t thread;
    uint8_t *first = allocate(64);
    void *other = NULL;
    ck_assert_int_eq(pthread_create(&thread, NULL, replace_block, first), 0);
    ck_assert_int_eq(pthread_join(thread, &other), 0);
    ck_assert_ptr_eq(allocate(64), first + 64);
    release(other);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("agent/json_pool");
    TCase *tcase = tcase_create("json_pool");
    tcase_add_checked_fixture(tcase, setup, NULL);
    tcase_set_timeout(tcase, 60);
    tcase_add_test(tcase, blocks_in_use_keep_their_contents);
    tcase_add_test(tcase, new_blocks_are_adjacent_after_frees_in_any_order);
    tcase_add_test(tcase, another_thread_frees_more_than_the_pool_holds);
    tcase_add_test(tcase, printed_text_is_ordinary_memory);
    tcase_add_test_raise_signal(tcase, a_double_free_aborts, SIGABRT);
    tcase_add_test(tcase, a_drained_slab_keeps_no_data);
    tcase_add_test(tcase, other_threads_leave_the_slabs_alone);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed_count = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed_count == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
