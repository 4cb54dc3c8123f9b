/* Tests the sealing of values at rest. */
#include "seal/at_rest.h"

#include "tests/unit/format/seal/seal_fixture.h"

static const uint8_t key[SEAL_TEXT_KEY_BYTES] = {7}, other_key[SEAL_TEXT_KEY_BYTES] = {8};

START_TEST(opens_only_with_the_same_key_and_location)
{
    struct buf sealed = BUF_INIT, text = BUF_INIT;
    seal_text(key, "here", text_bytes("open sesame"), &sealed);
    const struct bytes bytes = {sealed.data, sealed.size_bytes};
    ck_assert_uint_eq(sealed.size_bytes, strlen("open sesame") + SEAL_TEXT_EXTRA_BYTES);
    ck_assert(!seal_text_open(other_key, "here", bytes, &text));
    ck_assert(!seal_text_open(key, "there", bytes, &text));
    for (size_t i = 0; i < sealed.size_bytes; i++) {
        ck_assert(!seal_text_open(key, "here", (struct bytes){sealed.data, i}, &text));
        sealed.data[i] ^= 1;
        ck_assert(!seal_text_open(key, "here", bytes, &text));
        sealed.data[i] ^= 1;
    }
    ck_assert_uint_eq(text.size_bytes, 0);
    ck_assert(seal_text_open(key, "here", bytes, &text));
    ck_assert_str_eq(buf_text(&text), "open sesame");
    buf_fini(&sealed);
    buf_fini(&text);
}
END_TEST

/* Sealing is deterministic, so unchanged writes are detected. Equal values in different locations
 * cannot be correlated. */
START_TEST(sealing_is_deterministic_per_location)
{
    struct buf a = BUF_INIT, b = BUF_INIT, elsewhere = BUF_INIT;
    seal_text(key, "here", text_bytes("x"), &a);
    seal_text(key, "here", text_bytes("x"), &b);
    seal_text(key, "there", text_bytes("x"), &elsewhere);
    ck_assert_mem_eq(a.data, b.data, a.size_bytes);
    ck_assert_mem_ne(a.data, elsewhere.data, a.size_bytes);
    buf_fini(&a);
    buf_fini(&b);
    buf_fini(&elsewhere);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("format/seal/at_rest");
    TCase *tcase = tcase_create("all");
    tcase_add_test(tcase, opens_only_with_the_same_key_and_location);
    tcase_add_test(tcase, sealing_is_deterministic_per_location);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
