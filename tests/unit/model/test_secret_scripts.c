/* Tests which pods need an agent that lets them run a file from a Secret. */
#include <check.h>

#include "base/array.h"
#include "base/buf.h"
#include "model/pod/secret_scripts.h"

#define POD(mounted, secret)                                                                       \
    "{'spec':{'containers':[{'volumeMounts':[{'name':'" mounted "'}]}],"                           \
    "'volumes':[{'name':'a','secret':{" secret "}}]}}"
#define WORKLOAD(pod) "{'spec':{'template':" pod "}}"
#define SCRIPT        "'items':[{'mode':420},{'mode':493}]"

static const struct {
    const char *object;
    bool mounts_script;
} rows[] = {
    {POD("a", SCRIPT), true},
    {WORKLOAD(POD("a", SCRIPT)), true},
    {"{'spec':{'jobTemplate':" WORKLOAD(POD("a", SCRIPT)) "}}", true},
    {POD("a", "'defaultMode':365"), true},
    {POD("a", "'defaultMode':365,'items':[{'key':'k'}]"), true},
    {POD("a", "'defaultMode':365,'items':[{'mode':420}]"), false},
    {POD("a", "'defaultMode':420"), false},
    /* The node copies the files of a Secret that is not mounted into another volume. */
    {POD("b", SCRIPT), false},
    {"{}", false},
};

START_TEST(only_a_mounted_executable_counts)
{
    buf_auto_t text = BUF_INIT;
    buf_append_text(&text, rows[_i].object);
    for (size_t i = 0; i < text.size_bytes; i++)
        text.data[i] = text.data[i] == '\'' ? '"' : text.data[i];
    ck_assert(model_mounts_secret_script(bytes_of_buf(&text)) == rows[_i].mounts_script);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("model/secret_scripts");
    TCase *cases = tcase_create("secret_scripts");
    tcase_add_loop_test(cases, only_a_mounted_executable_counts, 0, ARRAY_LENGTH(rows));
    suite_add_tcase(suite, cases);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed_count = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed_count == 0 ? 0 : 1;
}
