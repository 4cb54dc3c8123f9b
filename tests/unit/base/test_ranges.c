/* Tests number ranges against a bitmap, at both ends of the 32-bit space. */
#include <check.h>

#include "base/prng.h"
#include "base/ranges.h"

#define HOLES_MAX 6

static struct number_range random_range(struct prng *prng, uint32_t base)
{
    uint32_t a = (uint32_t)prng_below(prng, 64), b = (uint32_t)prng_below(prng, 64);
    return (struct number_range){base + (a < b ? a : b), base + (a < b ? b : a)};
}

static uint64_t bits_of(const struct number_range *ranges, size_t count, uint32_t base)
{
    uint64_t bits = 0;
    for (size_t i = 0; i < count; i++)
        for (uint32_t j = ranges[i].first - base; j <= ranges[i].last - base; j++)
            bits |= UINT64_C(1) << j;
    return bits;
}

static bool is_normalized(const struct number_range *ranges, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (ranges[i].first > ranges[i].last || (i > 0 && ranges[i].first <= ranges[i - 1].last))
            return false;
    return true;
}

START_TEST(subtraction_matches_a_bitmap)
{
    const uint32_t base = _i == 0 ? 0 : UINT32_MAX - 63;
    struct prng prng;
    prng_seed(&prng, 1);
    for (int round = 0; round < 2000; round++) {
        struct number_range whole = random_range(&prng, base);
        struct number_range holes[HOLES_MAX], parts[HOLES_MAX + 1];
        size_t count = prng_below(&prng, HOLES_MAX + 1);
        for (size_t i = 0; i < count; i++)
            holes[i] = random_range(&prng, base);
        uint64_t removed = bits_of(holes, count, base);
        count = ranges_normalize(holes, count);
        ck_assert(is_normalized(holes, count) && bits_of(holes, count, base) == removed);
        count = ranges_subtract(whole, holes, count, parts);
        ck_assert(is_normalized(parts, count) &&
                  bits_of(parts, count, base) == (bits_of(&whole, 1, base) & ~removed));
    }
}
END_TEST

START_TEST(subnets_of_every_size)
{
    ck_assert_uint_eq(ranges_of_subnet(7, 0).first, 0);
    ck_assert_uint_eq(ranges_of_subnet(7, 0).last, UINT32_MAX);
    ck_assert_uint_eq(ranges_of_subnet(0x0a000107, 24).last, 0x0a0001ff);
    ck_assert_uint_eq(ranges_of_subnet(7, 32).first, ranges_of_subnet(7, 32).last);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("base/ranges");
    TCase *tcase = tcase_create("ranges");
    tcase_add_loop_test(tcase, subtraction_matches_a_bitmap, 0, 2);
    tcase_add_test(tcase, subnets_of_every_size);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
