/* Tests the choice of images to prefetch and to remove. */
#include <check.h>

#include "base/array.h"
#include "src/agent/images/prefetch_disk_budget.h"

#define NOW_MS 1000
#define NONE   PREFETCH_RANK_NONE

#define IMAGE(state_, namespace, rank_, size)                                                      \
    {.state = (state_), .tenant = (namespace), .rank = (rank_), .size_bytes = (size)}
#define STORED(...)  IMAGE(PREFETCH_STORED, __VA_ARGS__)
#define MISSING(...) IMAGE(PREFETCH_MISSING, __VA_ARGS__)

/* The budget is 100 bytes. `fetch` and `remove` are indexes, or -1. */
static const struct {
    struct prefetch_image images[3];
    size_t count;
    bool is_exceeded;
    int fetch, remove;
} rows[] = {
    /* The lowest rank is fetched first, unless it does not fit. */
    {{MISSING(1, 2, 0), MISSING(1, 0, 0), MISSING(1, 1, 0)}, 3, false, 1, -1},
    {{MISSING(1, 0, 101), MISSING(1, 1, 100)}, 2, false, 1, -1},
    {{MISSING(1, NONE, 0)}, 1, false, -1, -1},
    /* The namespace that uses the least space comes first. */
    {{STORED(1, 0, 10), MISSING(1, 0, 10), MISSING(2, 2, 10)}, 3, false, 2, -1},
    /* An image displaces one of a higher rank, but only if that makes enough room. */
    {{STORED(1, 1, 60), MISSING(1, 0, 50)}, 2, false, -1, 0},
    {{STORED(1, 0, 60), MISSING(1, 0, 50)}, 2, false, -1, -1},
    {{STORED(1, 1, 30), STORED(1, 0, 60), MISSING(1, 0, 50)}, 3, false, -1, -1},
    {{STORED(2, NONE, 40), STORED(1, 2, 40), MISSING(1, 0, 50)}, 3, false, -1, 0},
    /* A namespace gets its share from one that has more, and nothing beyond it. */
    {{STORED(1, 0, 90), MISSING(2, 2, 50)}, 2, false, -1, 0},
    {{STORED(1, 2, 90), MISSING(2, 0, 51)}, 2, false, -1, -1},
    {{STORED(1, 2, 50), MISSING(2, 0, 60)}, 2, false, -1, -1},
    /* When space is short, the largest namespace loses its highest rank. */
    {{STORED(2, 2, 10), STORED(1, 1, 20), STORED(1, 0, 20)}, 3, true, -1, 1},
    {{MISSING(1, 0, 0)}, 1, true, -1, -1},
};

START_TEST(the_plan_shares_the_budget)
{
    struct prefetch_image images[3];
    struct prefetch_space space = {.is_exceeded = rows[_i].is_exceeded};
    for (size_t i = 0; i < rows[_i].count; i++) {
        images[i] = rows[_i].images[i];
        space.used_bytes += images[i].state == PREFETCH_STORED ? images[i].size_bytes : 0;
    }
    space.room_bytes = 100 - space.used_bytes;
    const struct prefetch_step step = prefetch_plan(images, rows[_i].count, space, NOW_MS);
    ck_assert_int_eq(step.fetch != NULL ? step.fetch - images : -1, rows[_i].fetch);
    ck_assert_int_eq(step.remove != NULL ? step.remove - images : -1, rows[_i].remove);
}
END_TEST

START_TEST(a_failed_image_waits)
{
    struct prefetch_image image = {.retry_boot_ms = NOW_MS + 1};
    const struct prefetch_space space = {.room_bytes = 100};
    ck_assert_ptr_null(prefetch_plan(&image, 1, space, NOW_MS).fetch);
    ck_assert_ptr_eq(prefetch_plan(&image, 1, space, NOW_MS + 1).fetch, &image);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("agent/prefetch_plan");
    TCase *cases = tcase_create("plan");
    tcase_add_loop_test(cases, the_plan_shares_the_budget, 0, ARRAY_LENGTH(rows));
    tcase_add_test(cases, a_failed_image_waits);
    suite_add_tcase(suite, cases);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed_count = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed_count != 0;
}
