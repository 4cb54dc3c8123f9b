/* Tests .dockerignore patterns. */
#include <check.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "dockerfile/ignore.h"

static const struct {
    const char *pattern;
    const char *text;
    bool fits;
} matches[] = {
    {"a", "a", true},
    {"a", "b", false},
    {"a", "a/b", false},
    {"*", "abc", true},
    {"*", "a/b", false},
    {"*.py", "x.py", true},
    {"*.py", "x.pyc", false},
    {"a*c*e", "abcde", true},
    {"a*c*e", "abcdf", false},
    {"?", "x", true},
    {"?", "\xc3\xa4", true},
    {"[a-c]x", "bx", true},
    {"[^a-c]x", "bx", false},
    {"[!a]", "b", false},
    {"[]]", "]", true},
    {"[a", "a", false},
    {"\\*", "*", true},
    {"\\*", "a", false},
    {"*/b", "a/b", true},
    {"**/b", "b", true},
    {"**/b", "x/y/b", true},
    {"**/b", "x/y/c", false},
    {"a/**", "a/b/c", true},
    {"a/**", "a", false},
    {"a/**/z", "a/z", true},
    {"a/**/z", "a/b/c/z", true},
    {"a/**/b/**/c", "a/b/x/b/c", true},
    {"", "", true},
    {"a", "", false},
};

START_TEST(pattern)
{
    ck_assert_msg(dockerfile_matches(matches[_i].pattern, matches[_i].text) == matches[_i].fits,
                  "%s and %s", matches[_i].pattern, matches[_i].text);
}
END_TEST

static const char ignored_text[] = "# comment\n"
                                   "/build/\n"
                                   "  *.log  \r\n"
                                   "**/__pycache__\n"
                                   "**.tmp\n"
                                   "docs\n"
                                   "!docs/keep.md\n"
                                   "../outside\n"
                                   "up/x/../../secret\n"
                                   "keys/x/../a\n"
                                   "\n"
                                   "./data/./raw\n";

static const struct {
    const char *path;
    bool ignored;
} paths[] = {
    {"build", true},
    {"build/x/y", true},
    {"src/build", false},
    {"a.log", true},
    {"a/b.log", false},
    {"__pycache__", true},
    {"a/__pycache__/x.pyc", true},
    {"docs/other.md", true},
    {"docs/keep.md", false},
    {"outside", false},
    {"secret", true},
    {"up/x/secret", false},
    {"keys/a", true},
    {"data/raw/1", true},
    {"data", false},
    {"a/b/c.tmp", true},
};

START_TEST(ignore_file)
{
    struct arena arena;
    struct dockerfile_ignore ignore;
    struct error error = ERROR_INIT;
    arena_init(&arena, 0);
    ck_assert_int_eq(
        dockerfile_ignore_parse(ignored_text, strlen(ignored_text), &arena, &ignore, &error), 0);
    ck_assert(ignore.has_exceptions);
    for (size_t i = 0; i < ARRAY_LENGTH(paths); i++)
        ck_assert_msg(dockerfile_ignores(&ignore, paths[i].path) == paths[i].ignored, "%s",
                      paths[i].path);
    arena_fini(&arena);
}
END_TEST

static const struct {
    const char *exception;
    bool may_match; /* Below the directory "a/b". */
} exceptions[] = {
    {"!a/b/c", true}, {"!a/*/c", true},   {"!**/c", true}, {"!a/b*", true},  {"!a/b", false},
    {"!a", false},    {"!a/bc/d", false}, {"!x/*", false}, {"a/b/c", false},
};

START_TEST(exceptions_below_a_directory)
{
    const char *text = exceptions[_i].exception;
    const struct dockerfile_ignore ignore = {.patterns = &text, .count = 1};
    ck_assert_int_eq(dockerfile_may_except_below(&ignore, "a/b"), exceptions[_i].may_match);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("format/dockerfile/ignore");
    TCase *test_case = tcase_create("ignore");
    tcase_add_loop_test(test_case, pattern, 0, (int)ARRAY_LENGTH(matches));
    tcase_add_test(test_case, ignore_file);
    tcase_add_loop_test(test_case, exceptions_below_a_directory, 0, (int)ARRAY_LENGTH(exceptions));
    suite_add_tcase(suite, test_case);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
