/* Tests password files and their hashes. */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/text.h"
#include "htpasswd/htpasswd.h"

/* From Apache's htpasswd, except for the last three, which it cannot create. */
static const struct {
    const char *hash, *password;
} hashes[] = {
    {"$apr1$UQLOoQ1c$Ic9EKWq1xnAYfcWeG5DUe1", "secret"},
    {"$apr1$gglTPiVZ$Bj5uXOYYOe0vrrvn9Yf2I/",
     "a password that is longer than one MD5 digest: 16 bytes"},
    {"$apr1$0UYtUYNm$o6hqFftsCko6C2j.NKQIl/", ""},
    {"$2y$05$KQ7zMkgwjOgwJGIhHmKZLOv9OS2Gr3Srtq3Ax44UPZtGbRt0JAH66", "secret"},
    {"{SHA}5en6G6MezRroT3XKqkdPOmY/BfQ=", "secret"},
    {"jxn7/o/YVtNqE", "secret"},
    {"$5$FnWi1XBJXtPauUKl$CMC9q/zCiPSzh7/Io5FHFz2QJM2f.w7hwS0iYmkdgN3", "secret"},
    {"$6$rounds=1000$8wjwEofwNWJwMLGq$7d4f/"
     "NHZz4D4W94TwINZ4T40CVakS77mzgymsiv3LXq2PcJAv3CQ99sP8xVJeiMP.IbkGOEnpoxUlLmPnq7Xz0",
     "secret"},
    {"$1$1qbPZvJ.$lsuhATOPmH.erd.NM2tua0", "secret"},
    {"{SSHA}gVK8WC9YyFT1gMsQHTGCgT3sSv5zYWx0", "secret"},
    {"{PLAIN}secret", "secret"},
};

START_TEST(only_the_right_password_matches)
{
    char file[512], hash[HTPASSWD_HASH_BYTES_MAX];
    struct error error = ERROR_INIT;
    TEXT_FORMAT(file, "# users\r\n\nann2:{PLAIN}x\nann:%s:a comment\r\nann:{PLAIN}y",
                hashes[_i].hash);
    ck_assert_int_eq(htpasswd_check(bytes_of_string(file), &error), 0);
    ck_assert(!htpasswd_find(bytes_of_string(file), bytes_of_string("an"), hash));
    ck_assert(htpasswd_find(bytes_of_string(file), bytes_of_string("ann"), hash));
    ck_assert_str_eq(hash, hashes[_i].hash);
    ck_assert(htpasswd_verify(hash, hashes[_i].password));
    ck_assert(!htpasswd_verify(hash, "secreu") && !htpasswd_verify(hash, "secre"));
    ck_assert(!htpasswd_verify(hash, hash));
    /* A truncated hash must not match as a prefix. */
    for (size_t length = strlen(hash); length > strlen("{PLAIN}"); length--) {
        hash[length - 1] = '\0';
        ck_assert(hash[0] == '{' || !htpasswd_verify(hash, hashes[_i].password));
    }
}
END_TEST

static const struct {
    const char *file, *problem;
} unusable[] = {
    {"", "no users"},
    {"#ann:{PLAIN}x\n", "no users"},
    {"ann", "line 1: its format"},
    {"ann:", "line 1: its format"},
    {"\nann:secret", "line 2: its format"},
    {"ann:$y$jFT$salt$hash", "its format"},
    {"ann:$2", "its format"},
    {"ann:$2y$13$ssssssssssssssssssssssHHHHHHHHHHHHHHHHHHHHHHHHHHHHHHH", "cost is too high"},
    {"ann:$6$rounds=500001$salt$hash", "cost is too high"},
    {"ann:$5$rounds=99999999999999999999999$salt$hash", "cost is too high"},
};

START_TEST(an_unusable_line_admits_nobody)
{
    char hash[HTPASSWD_HASH_BYTES_MAX];
    struct error error = ERROR_INIT;
    const struct bytes file = bytes_of_string(unusable[_i].file);
    ck_assert(!htpasswd_find(file, bytes_of_string("ann"), hash));
    ck_assert_int_eq(htpasswd_check(file, &error), -1);
    ck_assert_msg(strstr(error.message, unusable[_i].problem) != NULL, "%s", error.message);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("format/htpasswd");
    TCase *tcase = tcase_create("htpasswd");
    tcase_add_loop_test(tcase, only_the_right_password_matches, 0, ARRAY_LENGTH(hashes));
    tcase_add_loop_test(tcase, an_unusable_line_admits_nobody, 0, ARRAY_LENGTH(unusable));
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
