/* Tests how `shoal up --watch` finds local changes. tests/cluster/61-compose_context.sh sends them.
 */
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/json/list.h"
#include "base/text.h"
#include "src/cli/watch/change_detection.h"
#include "tests/unit/cli/fake.h"

static uv_loop_t loop;
static struct watch_tree tree;

static bool is_log(void *user, const char *path, bool is_directory)
{
    return string_equal(path, "log");
}

static void write_file(const char *path)
{
    FILE *file = fopen(path, "a");
    ck_assert(file != NULL && fputc('x', file) == 'x' && fclose(file) == 0);
}

static void begin_tree(const char *root, wall_ms_t since_wall_ms)
{
    static char path[256];
    TEXT_FORMAT(path, "%s/%s", fake_directory(), root);
    ck_assert(uv_loop_init(&loop) == 0 && chdir(fake_directory()) == 0);
    ck_assert(mkdir("src", 0755) == 0 && mkdir("src/lib", 0755) == 0);
    write_file("src/lib/a");
    tree = (struct watch_tree){.loop = &loop, .root = path, .excludes = is_log};
    ck_assert_int_eq(watch_tree_scan(&tree, since_wall_ms, &ERROR_INIT), 0);
}

static void end_tree(void)
{
    watch_tree_fini(&tree);
    uv_run(&loop, UV_RUN_DEFAULT);
    ck_assert_int_eq(uv_loop_close(&loop), 0);
}

static void expect_changes_after(json_int_t version, const char *expected)
{
    buf_auto_t text = BUF_INIT;
    json_auto_t *paths = watch_tree_changes(&tree, version);
    json_list_join(paths, NULL, " ", &text);
    ck_assert_str_eq(buf_text(&text), expected);
}

/* Waits for a notification first. */
static void expect_changes(const char *expected)
{
    const json_int_t version = tree.version;
    while (!tree.is_dirty)
        uv_run(&loop, UV_RUN_ONCE);
    ck_assert_int_eq(watch_tree_scan(&tree, 0, &ERROR_INIT), 0);
    expect_changes_after(version, expected);
}

START_TEST(a_directory_that_is_replaced_is_still_watched)
{
    begin_tree("src", INT64_MAX);
    expect_changes_after(0, "");
    ck_assert(unlink("src/lib/a") == 0 && rmdir("src/lib") == 0 && mkdir("src/lib", 0755) == 0);
    expect_changes("lib/a");
    write_file("src/lib/\xff");
    write_file("src/log");
    expect_changes("lib/\xff");
    expect_changes_after(0, "lib/a lib/\xff");
    end_tree();
}
END_TEST

START_TEST(a_missing_root_deletes_nothing)
{
    begin_tree("src", INT64_MAX);
    ck_assert(rename("src", "away") == 0);
    expect_changes("");
    ck_assert(rename("away", "src") == 0);
    expect_changes("");
    end_tree();
}
END_TEST

START_TEST(a_file_that_an_editor_replaces_is_still_watched)
{
    begin_tree("src/lib/a", INT64_MAX);
    for (json_int_t version = 1; version <= 2; version++) {
        write_file("new");
        ck_assert(rename("new", "src/lib/a") == 0);
        expect_changes("");
        ck_assert_int_eq(tree.version, version);
    }
    end_tree();
}
END_TEST

START_TEST(a_change_during_the_deployment_counts)
{
    begin_tree("src", 0);
    expect_changes_after(0, " lib lib/a");
    end_tree();
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("cli/watch");
    TCase *tests = tcase_create("watch");
    tcase_add_test(tests, a_directory_that_is_replaced_is_still_watched);
    tcase_add_test(tests, a_missing_root_deletes_nothing);
    tcase_add_test(tests, a_file_that_an_editor_replaces_is_still_watched);
    tcase_add_test(tests, a_change_during_the_deployment_counts);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed_count = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed_count == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
