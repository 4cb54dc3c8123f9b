/* Tests allocation and formatting, which both have a separate path for small sizes. */
#include <check.h>
#include <string.h>

#include "base/buf.h"
#include "base/memory.h"

#define SIZE_BYTES_MAX 2048

START_TEST(reused_blocks_are_zeroed)
{
    static const uint8_t zeros[SIZE_BYTES_MAX];
    for (size_t count = 0; count <= SIZE_BYTES_MAX / 2; count++) {
        mem_free(memset(mem_alloc(count, 2), 0xff, count * 2));
        void *block = mem_alloc(count, 2);
        ck_assert_mem_eq(block, zeros, count * 2);
        mem_free(block);
    }
}
END_TEST

START_TEST(a_formatted_string_is_appended_whole_or_not_at_all)
{
    for (size_t width = 1; width <= SIZE_BYTES_MAX; width++) {
        struct buf buf;
        buf_init(&buf, 2 * width);
        buf_append_byte(&buf, '0');
        for (int i = 0; i < 2; i++) { /* The second string exceeds the limit by one byte. */
            buf_printf(&buf, "%0*d", (int)width, 7);
            ck_assert_int_eq(buf.overflowed, i == 1);
            ck_assert_uint_eq(buf.size_bytes, 1 + width);
            ck_assert_uint_eq(strspn(buf_text(&buf), "0"), width);
            ck_assert_str_eq(buf_text(&buf) + width, "7");
        }
        buf_fini(&buf);
    }
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("base/memory");
    TCase *tcase = tcase_create("memory");
    tcase_add_test(tcase, reused_blocks_are_zeroed);
    tcase_add_test(tcase, a_formatted_string_is_appended_whole_or_not_at_all);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
