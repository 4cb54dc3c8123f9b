/* Tests the string format rules that manifest validation and the runtime's pod check share. */
#include <check.h>
#include <string.h>

#include "base/array.h"
#include "base/memory.h"
#include "base/pod_rules.h"

static char *repeated(char c, size_t count, const char *before)
{
    char *text = mem_alloc(1, strlen(before) + count + 1);
    strcpy(text, before);
    memset(text + strlen(before), c, count);
    return text;
}

START_TEST(string_formats_are_validated)
{
    static const struct {
        bool (*rule)(const char *text);
        const char *text;
        bool fits;
    } rows[] = {
        {podrules_is_label, "web-1", true},
        {podrules_is_label, "", false},
        {podrules_is_label, "-web", false},
        {podrules_is_label, "web-", false},
        {podrules_is_label, "Web", false},
        {podrules_is_label, NULL, false},
        {podrules_is_path, "/", true},
        {podrules_is_path, "/a/..b/c..", true},
        {podrules_is_path, "/a/../b", false},
        {podrules_is_path, "/..", false},
        {podrules_is_path, "a", false},
        {podrules_is_path, "", false},
        {podrules_is_mount_path, "/data", true},
        {podrules_is_mount_path, "/processes", true},
        {podrules_is_mount_path, "/var/proc", true},
        {podrules_is_mount_path, "//./", false},
        {podrules_is_mount_path, "/proc", false},
        {podrules_is_mount_path, "/./proc/sys", false},
        {podrules_is_header_name, "X-Probe", true},
        {podrules_is_header_name, "X Probe", false},
        {podrules_is_header_name, "", false},
        {podrules_is_header_value, "", true},
        {podrules_is_header_value, "a\tb \xc3\xbc", true},
        {podrules_is_header_value, "a\r\nX-Other: b", false},
        {podrules_is_request_target, "/healthz?full=1", true},
        {podrules_is_request_target, "", false},
        {podrules_is_request_target, "healthz", false},
        {podrules_is_request_target, "/a b", false},
        {podrules_is_request_target, "/a\r\n", false},
    };
    for (size_t i = 0; i < ARRAY_LENGTH(rows); i++)
        ck_assert_msg(rows[i].rule(rows[i].text) == rows[i].fits, "row %zu: \"%s\"", i,
                      rows[i].text != NULL ? rows[i].text : "(none)");
}
END_TEST

START_TEST(string_lengths_are_validated)
{
    static const struct {
        bool (*rule)(const char *text);
        const char *before;
        size_t count; /* Maximum number of characters allowed. */
    } rows[] = {{podrules_is_label, "", 63}, {podrules_is_path, "/", 255}};
    for (size_t i = 0; i < ARRAY_LENGTH(rows); i++) {
        char *fits = repeated('a', rows[i].count, rows[i].before);
        char *too_long = repeated('a', rows[i].count + 1, rows[i].before);
        ck_assert(rows[i].rule(fits) && !rows[i].rule(too_long));
        mem_free(fits);
        mem_free(too_long);
    }
    char *path = repeated('/', 4095, "");
    char *too_long = repeated('/', 4096, "");
    ck_assert(podrules_is_path(path) && !podrules_is_path(too_long));
    mem_free(path);
    mem_free(too_long);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("base/pod_rules");
    TCase *tcase = tcase_create("pod_rules");
    tcase_add_test(tcase, string_formats_are_validated);
    tcase_add_test(tcase, string_lengths_are_validated);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
