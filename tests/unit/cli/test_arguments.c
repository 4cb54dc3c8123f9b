/* Tests command-line parsing: accepted forms, rejected forms and error messages. */
#include "tests/unit/cli/fake.h"

#include <string.h>

#include "base/array.h"
#include "base/text.h"

struct misuse {
    const char *arguments[6];
    int code;
    const char *says;
};

static const struct misuse misuses[] = {
    {{"gett", "pods"}, 2, "unknown command 'gett'; did you mean 'get'?"},
    {{"frobnicate"}, 2, "unknown command 'frobnicate' (see 'shoal help all')"},
    {{"replace", "web"}, 2, "unknown command 'replace': `shoal apply"},
    {{"compose", "push"}, 2, "unknown command 'compose push': `shoal image push`"},
    {{"config", "view"}, 2, "use `shoal kubeconfig merge`"},
    {{"build", "-t", "x", "--zzz"}, 2, "build: unknown option"},
    {{"image", "build"}, 2, "specify one build context directory"},
    {{"build", "web", "."}, 2, "specify one build context directory"},
    {{"build", "web", "--target", "x"}, 2, "--target applies to a directory"},
    {{"build", "a/b", "--profile", "x"}, 2, "--profile applies to a Compose project"},
    {{"image"}, 2, "specify a subcommand: shoal image load, list"},
    {{"admin", "quarantine"}, 2, "specify a subcommand: shoal admin quarantine list, release"},
    {{"admin", "state", "sxve"}, 2, "did you mean 'admin state save'?"},
    {{"state", "save", "file"}, 2, "unknown command 'state': it is now `shoal admin state`"},
    {{"plan", "-f", "x"}, 2, "unknown command 'plan': `shoal apply --dry-run"},
    {{"lease", "show", "x"}, 2, "unknown command 'lease show': `shoal get lease"},
    {{""}, 2, "unknown command ''"},
    {{"image", "laod"}, 2, "unknown command 'image laod'; did you mean 'image load'?"},
    {{"gossip", "stat"}, 2, "unknown command 'gossip stat'; did you mean 'gossip status'?"},
    {{"get", "pods", "--namespce", "x"}, 2, "unknown option --namespce; did you mean --namespace?"},
    {{"get", "pods", "--zzz"}, 2, "unknown option --zzz"},
    {{"get", "pods", "-x"}, 2, "unknown option -x"},
    {{"get", "pods", "-o"}, 2, "-o requires a value"},
    {{"get", "pods", "-o", "xml"},
     2,
     "--output must be one of wide|json|yaml|name|jsonpath=|custom-columns=, not 'xml'"},
    {{"get", "pods", "--watch=maybe"}, 2, "--watch must be true or false, not 'maybe'"},
    {{"get", "pods", "-n", "a", "-nb"}, 2, "--namespace is given twice"},
    {{"get"}, 2, "specify a kind, such as pods, deployments, namespaces, nodes or all"},
    {{"get", "pods", "x", "-A"}, 2, "a name cannot be used with --all-namespaces"},
    {{"get", "pods", "deploy/web"}, 2, "either KIND NAME... or KIND/NAME..., not both"},
    {{"get", "pod/"}, 2, "'pod/' is not KIND/NAME"},
    {{"get", "podz"}, 1, "unknown resource type 'podz'; did you mean pod"},
    {{"get", "images"}, 1, "type 'images': `shoal image list`"},
    {{"apply"}, 2, "specify what to apply with -f FILE, a directory, or -"},
    {{"apply", "web.yaml"}, 2, "unexpected argument 'web.yaml'"},
    {{"delete"}, 2, "specify what to delete"},
    {{"delete", "pods"}, 2, "specify what to delete"},
    {{"delete", "pod", "x", "--timeout", "soon"}, 2, "invalid duration 'soon': use a form such as"},
    {{"logs"}, 2, "specify one pod"},
    {{"logs", "x", "--tail", "-1"}, 2, "--tail must be an integer from 0"},
    {{"logs", "x", "--tail", "9x"}, 2, "--tail must be an integer from 0"},
    {{"logs", "x", "--since", "5"}, 2, "--since: invalid duration '5'"},
    {{"image", "load"}, 2, "specify an archive"},
    {{"status", "x"}, 2, "unexpected argument 'x'"},
    {{"status", "-o", "yaml"}, 2, "--output must be json, not 'yaml'"},
    {{"completion", "tcsh"}, 2, "specify a shell: bash, zsh or fish"},
    {{"help", "gte"}, 2, "unknown command 'gte'; did you mean 'get'?"},
    {{"--sevrer", "x", "get", "pods"}, 2, "unknown option --sevrer; did you mean --server?"},
    {{"get", "pods", "--token-file", "key"}, 2, "to reach another node, use --kubeconfig"},
    {{"--server", "x", "help"}, 2, "help: unknown option --server"},
    {{"-n", "x", "help"}, 2, "help: unknown option --namespace"},
    {{"top"}, 2, "top: specify a kind: shoal top nodes, or shoal top pods"},
    {{"set", "env", "deploy/web", "A=b"}, 2, "unknown command 'set env': `shoal edit"},
    {{"run", "x", "--image=web:1"}, 2, "shoal run --name x IMAGE"},
    {{"events", "deploy/web", "--for", "deploy/web"}, 2, "KIND/NAME and --for cannot"},
};

START_TEST(test_invalid_command_lines)
{
    const struct misuse *misuse = &misuses[_i];
    /* An unknown kind may be a custom resource. */
    const struct fake_exchange discovery = {
        .request = "GET /apis", .status = 200, .body = "{\"groups\":[]}"};
    bool asks = string_equal(misuse->arguments[0], "get") && misuse->code == 1;
    struct fake_run run = fake_run_list(&discovery, asks, misuse->arguments);
    EXPECT_HAS(run.err, misuse->says);
    ck_assert_int_eq(run.code, misuse->code);
    ck_assert_str_eq(run.out, "");
    /* The error is a single line with the program name as prefix. */
    ck_assert_ptr_eq(strchr(run.err, '\n'), run.err + strlen(run.err) - 1);
    ck_assert_int_eq(strncmp(run.err, "shoal: ", 7), 0);
    fake_run_fini(&run);
}
END_TEST

struct use {
    const char *arguments[10];
    const char *request;
};

/* Equivalent command lines with different orders and spellings. */
static const struct use uses[] = {
    {{"get", "pods"}, "GET /api/v1/namespaces/default/pods"},
    {{"pods", "-n", "prod"}, "GET /api/v1/namespaces/prod/pods"},
    {{"get", "po", "-n", "prod"}, "GET /api/v1/namespaces/prod/pods"},
    {{"get", "-nprod", "Pods"}, "GET /api/v1/namespaces/prod/pods"},
    {{"get", "pod", "--namespace=prod"}, "GET /api/v1/namespaces/prod/pods"},
    {{"get", "-A", "pods"}, "GET /api/v1/pods"},
    {{"get", "--all-namespaces=true", "pods"}, "GET /api/v1/pods"},
    {{"get", "--all-namespaces=false", "pods"}, "GET /api/v1/namespaces/default/pods"},
    {{"get", "deploy"}, "GET /apis/apps/v1/namespaces/default/deployments"},
    {{"get", "deployments.apps", "-A"}, "GET /apis/apps/v1/deployments"},
    {{"get", "nodes", "-n", "x"}, "GET /api/v1/nodes"},
    {{"--server", "elsewhere", "get", "ns"}, "GET /api/v1/namespaces"},
    {{"get", "ns", "--server=elsewhere"}, "GET /api/v1/namespaces"},
    {{"get", "--", "ns"}, "GET /api/v1/namespaces"},
    {{"-n", "prod", "get", "pods"}, "GET /api/v1/namespaces/prod/pods"},
    {{"get", "pod", "-n", "a/b c"}, "GET /api/v1/namespaces/a%2Fb%20c/pods"},
};

START_TEST(test_equivalent_command_lines)
{
    const struct fake_exchange script[] = {
        {.request = uses[_i].request, .status = 200, .body = "{\"items\":[]}"}};
    struct fake_run run = fake_run_list(script, 1, uses[_i].arguments);
    ck_assert_int_eq(run.code, 0);
    ck_assert_str_eq(run.out, "");
    EXPECT_HAS(run.err, "No resources found");
    fake_run_fini(&run);
}
END_TEST

START_TEST(test_requested_help_goes_to_stdout)
{
    static const char *const asked[][4] = {{"help"},
                                           {"--help"},
                                           {"-h"},
                                           {"help", "get"},
                                           {"get", "--help"},
                                           {"--help", "get"},
                                           {"image", "load", "-h"},
                                           {"help", "image", "load"},
                                           {"help", "image"},
                                           {"image", "--help"},
                                           {"admin", "state", "-h"},
                                           {"help", "all"}};
    for (size_t i = 0; i < ARRAY_LENGTH(asked); i++) {
        struct fake_run run = fake_run_list(NULL, 0, asked[i]);
        ck_assert_int_eq(run.code, 0);
        ck_assert_str_eq(run.err, "");
        ck_assert_str_ne(run.out, "");
        fake_run_fini(&run);
    }
    struct fake_run run = fake_run_list(NULL, 0, (const char *const[]){NULL});
    ck_assert_int_eq(run.code, 2);
    ck_assert_str_eq(run.out, "");
    EXPECT_HAS(run.err, "Usage");
    fake_run_fini(&run);
}
END_TEST

START_TEST(test_help_fits_a_terminal)
{
    static const char *const words[] = {"apply", "delete",  "get",        "describe", "status",
                                        "logs",  "version", "completion", "help"};
    for (size_t i = 0; i < ARRAY_LENGTH(words); i++) {
        struct fake_run run = FAKE_RUN_ALONE("help", words[i]);
        for (const char *line = run.out; *line != '\0'; line += strcspn(line, "\n") + 1)
            ck_assert_msg(strcspn(line, "\n") <= 110, "too long: %.200s", line);
        EXPECT_HAS(run.out, "Usage");
        EXPECT_HAS_NOT(run.out, "\033");
        fake_run_fini(&run);
    }
}
END_TEST

/* The shell's prompt needs the last of the 24 lines. */
START_TEST(test_overview_fits_one_screen_and_starts_like_the_readme)
{
    struct fake_run run = FAKE_RUN_ALONE("--help");
    size_t lines_count = 0;
    for (const char *line = run.out; *line != '\0'; line += strcspn(line, "\n") + 1) {
        ck_assert_msg(strcspn(line, "\n") <= 80, "too long: %.200s", line);
        lines_count++;
    }
    ck_assert_uint_le(lines_count, 23);
    EXPECT_HAS(run.out, "[OPTIONS]\n  node add ");
    EXPECT_HAS(run.out, "\n  run ");
    fake_run_fini(&run);
}
END_TEST

START_TEST(test_overlapping_commands_are_listed_apart)
{
    struct fake_run all = FAKE_RUN_ALONE("help", "all"), compat = FAKE_RUN_ALONE("help", "compat");
    EXPECT_HAS(all.out, "\n  node drain ");
    EXPECT_HAS_NOT(all.out, "\n  rollout undo ");
    EXPECT_HAS(compat.out, "\n  rollout undo ");
    EXPECT_HAS_NOT(compat.out, "\n  rollback ");
    fake_run_fini(&all);
    fake_run_fini(&compat);
    struct fake_run former = FAKE_RUN_ALONE("help", "drain");
    EXPECT_HAS(former.out, "shoal node drain NODE");
    fake_run_fini(&former);
}
END_TEST

START_TEST(test_color_only_when_enabled)
{
    fake_terminal = true;
    struct fake_run run = FAKE_RUN_ALONE("help", "get");
    EXPECT_HAS(run.out, "\033[1m");
    fake_run_fini(&run);
    fake_terminal = false;
}
END_TEST

START_TEST(test_server_from_the_environment)
{
    fake_server_variable = "nowhere";
    struct fake_run run = FAKE_RUN_ALONE("get", "pods");
    ck_assert_int_eq(run.code, 1);
    ck_assert_str_eq(run.err, "shoal: no agent answers at nowhere\n");
    fake_run_fini(&run);
    static const struct fake_exchange script[] = {{.status = 200, .body = "{\"items\":[]}"}};
    /* The option overrides the variable. */
    run = FAKE_RUN(script, "get", "pods", "--server", "unix:/x");
    ck_assert_int_eq(run.code, 0);
    fake_run_fini(&run);
}
END_TEST

START_TEST(test_completion_knows_commands_options_and_kinds)
{
    static const char *const shells[] = {"bash", "zsh", "fish"};
    for (size_t i = 0; i < 3; i++) {
        struct fake_run run = FAKE_RUN_ALONE("completion", shells[i]);
        ck_assert_int_eq(run.code, 0);
        EXPECT_HAS(run.out, "describe");
        EXPECT_HAS(run.out, "ignore-not-found");
        EXPECT_HAS(run.out, "deployments");
        EXPECT_HAS(run.out, "wide json yaml name");
        fake_run_fini(&run);
    }
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("cli/arguments");
    TCase *tcase = tcase_create("all");
    tcase_add_loop_test(tcase, test_invalid_command_lines, 0, ARRAY_LENGTH(misuses));
    tcase_add_loop_test(tcase, test_equivalent_command_lines, 0, ARRAY_LENGTH(uses));
    tcase_add_test(tcase, test_requested_help_goes_to_stdout);
    tcase_add_test(tcase, test_help_fits_a_terminal);
    tcase_add_test(tcase, test_overview_fits_one_screen_and_starts_like_the_readme);
    tcase_add_test(tcase, test_overlapping_commands_are_listed_apart);
    tcase_add_test(tcase, test_color_only_when_enabled);
    tcase_add_test(tcase, test_server_from_the_environment);
    tcase_add_test(tcase, test_completion_knows_commands_options_and_kinds);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
