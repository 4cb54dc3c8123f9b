/* Tests the rule that divides shared resources, for every resource in its table. The argument is
 * the path of docs/reference/limits.md. */
#include <check.h>
#include <stdio.h>
#include <string.h>

#include "base/minmax.h"
#include "base/prng.h"
#include "base/share.h"

#define RESOURCE     ((enum shared_resource)_i)
#define GREEDY_COUNT 4

static char documentation[65536];

/* Keeps the number of steps small for a resource that is counted in bytes. */
static uint64_t unit_of(const struct share_limit *limit)
{
    return max_u64(limit->all_max >> 13, 1);
}

START_TEST(a_tenant_alone_gets_its_maximum)
{
    const struct share_limit *limit = share_limit(RESOURCE);
    const uint64_t last = limit->own_max - 1;
    ck_assert(share_allows(RESOURCE, (struct share_usage){last, last}, 1));
    ck_assert(!share_allows(RESOURCE, (struct share_usage){last, last}, 2));
    ck_assert(!share_allows(RESOURCE, (struct share_usage){0, limit->all_max}, 1));
    ck_assert(!share_allows(RESOURCE, (struct share_usage){0, limit->all_max + 1}, 1));
}
END_TEST

/* They take turns in bursts of random length, and sometimes release everything. */
START_TEST(four_tenants_never_lock_out_a_fifth)
{
    const uint64_t unit = unit_of(share_limit(RESOURCE));
    uint64_t own[GREEDY_COUNT] = {0}, all = 0;
    struct prng prng;
    prng_seed(&prng, (uint64_t)_i);
    for (int turn = 0; turn < 2000; turn++) {
        uint64_t *usage = &own[prng_below(&prng, GREEDY_COUNT)];
        uint64_t wanted_count = UINT64_C(1) << prng_below(&prng, 12);
        if (prng_below(&prng, 8) == 0) {
            all -= *usage;
            *usage = 0;
        }
        while (wanted_count-- > 0 &&
               share_allows(RESOURCE, (struct share_usage){*usage, all}, unit)) {
            *usage += unit;
            all += unit;
        }
        ck_assert_msg(share_allows(RESOURCE, (struct share_usage){0, all}, unit), "%s",
                      share_limit(RESOURCE)->what);
    }
}
END_TEST

static void append_number(struct buf *text, uint64_t number)
{
    const unsigned small = (unsigned)number;
    if (number >= 1 << 20)
        buf_printf(text, " %u MiB |", small >> 20);
    else if (number >= 1000)
        buf_printf(text, " %u,%03u |", small / 1000, small % 1000);
    else
        buf_printf(text, " %u |", small);
}

START_TEST(every_resource_is_documented)
{
    const struct share_limit *limit = share_limit(RESOURCE);
    buf_auto_t row = BUF_INIT;
    buf_printf(&row, "\n| %s |", limit->what);
    append_number(&row, limit->own_max);
    append_number(&row, limit->all_max);
    ck_assert_msg(strstr(documentation, buf_text(&row)) != NULL, "limits.md lacks:%s",
                  buf_text(&row));
}
END_TEST

int main(int argc, char **argv)
{
    FILE *file = argc == 2 ? fopen(argv[1], "r") : NULL;
    if (file == NULL || fread(documentation, 1, sizeof(documentation) - 1, file) == 0)
        return 2;
    (void)fclose(file);
    Suite *suite = suite_create("base/share");
    TCase *tcase = tcase_create("share");
    tcase_add_loop_test(tcase, a_tenant_alone_gets_its_maximum, 0, SHARED_RESOURCES_COUNT);
    tcase_add_loop_test(tcase, four_tenants_never_lock_out_a_fifth, 0, SHARED_RESOURCES_COUNT);
    tcase_add_loop_test(tcase, every_resource_is_documented, 0, SHARED_RESOURCES_COUNT);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
