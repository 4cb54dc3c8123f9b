/* Tests variables and quotes against "Environment replacement" in
 * docs.docker.com/reference/dockerfile. */
#include <check.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/text.h"
#include "dockerfile/expand.h"

static const char *value_of(void *context, const char *name)
{
    if (string_equal(name, "foo"))
        return "bar";
    if (string_equal(name, "path"))
        return "/a/b/c.tar.gz";
    return string_equal(name, "empty") ? "" : NULL;
}

static const struct dockerfile_values values = {.lookup = value_of, .escape = '\\'};

static const struct {
    const char *word;
    const char *result; /* NULL if the word is rejected. */
} words[] = {
    {"plain", "plain"},
    {"$foo", "bar"},
    {"${foo}_x", "bar_x"},
    {"$foo_x", ""},
    {"$foo/${foo}", "bar/bar"},
    {"\\$foo", "$foo"},
    {"\\${foo}", "${foo}"},
    {"'$foo'", "$foo"},
    {"\"$foo baz\"", "bar baz"},
    {"\"a \\\"b\\\" \\n\"", "a \"b\" \\n"},
    {"a\\ b", "a b"},
    {"${none:-word}", "word"},
    {"${empty:-word}", "word"},
    {"${empty-word}", ""},
    {"${foo:+word}", "word"},
    {"${none:+word}", ""},
    {"${empty+word}", "word"},
    {"${none:-${foo}}", "bar"},
    {"${none:-'$foo'}", "$foo"},
    {"${foo:?must be set}", "bar"},
    {"${none:?must be set}", NULL},
    {"${path##*/}", "c.tar.gz"},
    {"${path#*/}", "a/b/c.tar.gz"},
    {"${path%.*}", "/a/b/c.tar"},
    {"${path%%.*}", "/a/b/c"},
    {"${path#x}", "/a/b/c.tar.gz"},
    {"$", "$"},
    {"a$ b", "a$ b"},
    {"${foo", NULL},
    {"${}", NULL},
    {"${foo/a/b}", "bbr"},
    {"${path//\\//:}", ":a:b:c.tar.gz"},
    {"${path/.*/}", "/a/b/c"},
    {"${foo#[b]}", "bar"},
    {"a$$b$12", "ab"},
    {"${foo/a}", NULL},
    {"${foo:1}", NULL},
    {"'open", NULL},
    {"\"open", NULL},
};

START_TEST(word)
{
    struct buf out = BUF_INIT;
    struct error error = ERROR_INIT;
    int result = dockerfile_expand(words[_i].word, &values, &out, &error);
    if (words[_i].result == NULL) {
        ck_assert_msg(result < 0, "%s became %s", words[_i].word, buf_text(&out));
        ck_assert_int_ne(error.message[0], '\0');
    } else {
        ck_assert_msg(result == 0, "%s: %s", words[_i].word, error.message);
        ck_assert_str_eq(buf_text(&out), words[_i].result);
    }
    buf_fini(&out);
}
END_TEST

START_TEST(heredocs_keep_quotes)
{
    struct buf out = BUF_INIT;
    struct error error = ERROR_INIT;
    ck_assert_int_eq(dockerfile_expand_heredoc("it's \"$foo\" \\$foo \\n\n", &values, &out, &error),
                     0);
    ck_assert_str_eq(buf_text(&out), "it's \"bar\" $foo n\n");
    buf_fini(&out);
}
END_TEST

START_TEST(depth_is_limited)
{
    char text[2048] = "";
    struct buf out = BUF_INIT;
    struct error error = ERROR_INIT;
    for (int i = 0; i < 100; i++)
        strcat(text, "${none:-");
    ck_assert_int_lt(dockerfile_expand(text, &values, &out, &error), 0);
    ck_assert_int_eq(error.code, ERROR_LIMIT);
    buf_fini(&out);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("format/dockerfile/expand");
    TCase *test_case = tcase_create("expand");
    tcase_add_loop_test(test_case, word, 0, (int)ARRAY_LENGTH(words));
    tcase_add_test(test_case, heredocs_keep_quotes);
    tcase_add_test(test_case, depth_is_limited);
    suite_add_tcase(suite, test_case);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
