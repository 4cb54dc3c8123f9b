/* Tests that the pool returns blocks that are large enough, is bounded, and belongs to one thread.
 */
#include <check.h>
#include <jansson.h>
#include <malloc.h>
#include <pthread.h>
#include <stdlib.h>

#include "src/agent/json_pool.h"

static json_malloc_t allocate;
static json_free_t release;

static void setup(void)
{
    json_pool_install();
    json_get_alloc_funcs(&allocate, &release);
}

START_TEST(a_reused_block_is_large_enough)
{
    for (size_t freed_bytes = 1; freed_bytes < 300; freed_bytes++)
        for (size_t size_bytes = 1; size_bytes < 300; size_bytes++) {
            release(malloc(freed_bytes));
            void *block = allocate(size_bytes);
            if (malloc_usable_size(block) < size_bytes)
                ck_abort_msg("%zu bytes were reused for %zu", freed_bytes, size_bytes);
            free(block);
            (void)json_pool_drain();
        }
}
END_TEST

static void *release_many(void *unused)
{
    for (int i = 0; i < 200000; i++)
        release(malloc(40));
    return unused;
}

START_TEST(only_its_own_thread_keeps_a_bounded_number_of_blocks)
{
    pthread_t thread;
    ck_assert_int_eq(pthread_create(&thread, NULL, release_many, NULL), 0);
    ck_assert_int_eq(pthread_join(thread, NULL), 0);
    ck_assert_uint_eq(json_pool_drain(), 0);
    (void)release_many(NULL);
    size_t count = json_pool_drain();
    ck_assert(count > 0 && count * 40 < 5 << 20);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("agent/json_pool");
    TCase *tcase = tcase_create("json_pool");
    tcase_add_checked_fixture(tcase, setup, NULL);
    tcase_add_test(tcase, a_reused_block_is_large_enough);
    tcase_add_test(tcase, only_its_own_thread_keeps_a_bounded_number_of_blocks);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed_count = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed_count == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
