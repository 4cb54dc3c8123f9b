/* Tests which files of a build context are sent for the sources of a Dockerfile. */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/buf.h"
#include "base/text.h"
#include "src/features/builds/cli/context_files_to_send.h"

/* In the order of the expected lists. A directory ends in a slash, and a link has "=TARGET". */
static const char *const entries[] = {
    "a.py",         "abs=/src/lib",           "b.txt",      "chain=link",   "data/", "data/big",
    "data/x.py",    "link=src/lib",           "loop=loop",  "out=../../..", "src/",  "src/lib/",
    "src/lib/c.py", "src/lib/up=../../b.txt", "src/m.json",
};

static const struct {
    const char *sources, *ignore, *sent;
} cases[] = {
    {"[]", "", ""},
    {"[{'path':'a.py'}]", "", "a.py"},
    {"[{'path':'/src/../../a.py'},{'path':'missing'}]", "", "a.py"},
    {"[{'path':'src/lib/'}]", "", "src src/lib src/lib/c.py src/lib/up"},
    {"[{'path':'*.py'}]", "", "a.py"},
    {"[{'path':'[bd]*/*.py'}]", "", "data data/x.py"},
    /* A link is followed if a source names it, but not if it is inside a copied directory. */
    {"[{'path':'chain/c.py'}]", "", "chain link src src/lib src/lib/c.py"},
    {"[{'path':'abs/u?'}]", "", "abs b.txt src src/lib src/lib/up"},
    {"[{'path':'out/a.py'}]", "", "a.py out"},
    {"[{'path':'out/etc/passwd'}]", "", "out"},
    {"[{'path':'loop'}]", "", "loop"},
    {"[{'path':'.'}]", "*\n!src/m.json", "src src/m.json"},
    {"[{'path':'a.py'},{'path':'link'}]", "a.py\nlink", ""},
    {"[{'path':'link'}]", "**/*.py", "link src src/lib src/lib/up"},
    {"[{'path':'data','exclude':['big']}]", "", "data data/x.py"},
    {"[{'path':'data/*','exclude':['big']}]", "", "data data/x.py"},
    {"[{'path':'src','exclude':['lib','!lib/c.py']}]", "", "src src/lib src/lib/c.py src/m.json"},
    {"[{'path':'data','exclude':['big']},{'path':'data/big'}]", "", "data data/big data/x.py"},
    {"[{'path':'','include':'**/*.json'}]", "", "data src src/lib src/m.json"},
    {"[{'path':'src','include':'lib/c.py'}]", "", "src src/lib src/lib/c.py"},
    {"[{'path':7},null]", "*", ""},
};

static char directory[32];

static void run(const char *format, const char *argument)
{
    buf_auto_t command = BUF_INIT;
    buf_printf(&command, "cd %s && entry='%s' && %s", directory, argument, format);
    ck_assert_int_eq(system(buf_text(&command)), 0);
}

static void create_context(void)
{
    TEXT_COPY(directory, "/tmp/shoal-selection-XXXXXX");
    ck_assert_ptr_nonnull(mkdtemp(directory));
    for (size_t i = 0; i < ARRAY_LENGTH(entries); i++)
        run(strchr(entries[i], '=') != NULL             ? "ln -s ${entry#*=} ${entry%=*}"
            : entries[i][strlen(entries[i]) - 1] == '/' ? "mkdir $entry"
                                                        : "touch $entry",
            entries[i]);
}

static void remove_context(void)
{
    run("rm -r $entry", directory);
}

static json_t *parse_quoted(const char *text)
{
    buf_auto_t json = BUF_INIT;
    for (; *text != '\0'; text++)
        buf_append_byte(&json, *text == '\'' ? '"' : (uint8_t)*text);
    return json_loads(buf_text(&json), 0, NULL);
}

START_TEST(sends_what_the_sources_need)
{
    struct arena arena;
    struct dockerfile_ignore ignore;
    struct selection selection;
    buf_auto_t sent = BUF_INIT;
    json_auto_t *sources = parse_quoted(cases[_i].sources);
    arena_init(&arena, 0);
    ck_assert_int_eq(dockerfile_ignore_parse(cases[_i].ignore, strlen(cases[_i].ignore), &arena,
                                             &ignore, &ERROR_INIT),
                     0);
    ck_assert_int_eq(selection_init(&selection, directory, &ignore, sources, &ERROR_INIT), 0);
    for (size_t i = 0; i < ARRAY_LENGTH(entries); i++) {
        char path[64];
        const size_t length = strcspn(entries[i], "=");
        const bool is_directory = entries[i][length - 1] == '/';
        TEXT_FORMAT(path, "%.*s", (int)length - is_directory, entries[i]);
        if (selection_has(&selection, path, is_directory))
            buf_printf(&sent, "%s%s", sent.size_bytes > 0 ? " " : "", path);
    }
    ck_assert_str_eq(buf_text(&sent), cases[_i].sent);
    selection_fini(&selection);
    arena_fini(&arena);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("cli/build_selection");
    TCase *test_case = tcase_create("selection");
    tcase_add_checked_fixture(test_case, create_context, remove_context);
    tcase_add_loop_test(test_case, sends_what_the_sources_need, 0, (int)ARRAY_LENGTH(cases));
    suite_add_tcase(suite, test_case);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
