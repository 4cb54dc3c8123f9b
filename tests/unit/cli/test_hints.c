/* Tests every hint that the API can give (api/problems/hints.h): its commands are accepted by the
 * real command line, and no name can make them harmful. */
#include <check.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/array.h"
#include "base/limit.h"
#include "base/memory.h"
#include "base/text.h"
#include "cli/cli.h"
#include "src/api/problems/hints.h"

#define REACHED   "the command reached the agent"
#define FALLBACK  "No command is shown"
#define WORDS_MAX 16

static int open_stream(void *context, const struct cli_stream_callbacks *callbacks,
                       void **ret_stream, struct error *error)
{
    return error_set(error, ERROR_DENIED, REACHED);
}

static void fini_transport(void *context)
{
}

static int create_transport(uv_loop_t *loop, const struct cli_server *server,
                            struct cli_transport *ret_transport, struct error *error)
{
    *ret_transport = (struct cli_transport){.open = open_stream, .fini = fini_transport};
    return 0;
}

static int refuse_repair(const char *data_dir, bool accepts_loss, struct buf *ret_report,
                         struct error *error)
{
    return error_set(error, ERROR_UNAVAILABLE, REACHED);
}

static const char *no_environment(const char *name)
{
    return NULL;
}

/* Runs a command until its first request, by which time it has checked its arguments. */
static void expect_accepted(const char *command)
{
    static const struct cli_command *const no_commands[] = {NULL};
    const struct cli_program program = {.version = "",
                                        .agent_binary = "/proc/self/exe",
                                        .commands = no_commands,
                                        .repair_offline = refuse_repair,
                                        .transport_factory = create_transport};
    char *words = mem_strdup(command), *argv[WORDS_MAX + 1] = {NULL}, *rest = NULL, *output = NULL;
    size_t output_bytes = 0;
    int argc = 0;
    struct cli_io io;
    for (char *word = strtok_r(words, " ", &rest); word != NULL && argc < WORDS_MAX;
         word = strtok_r(NULL, " ", &rest))
        argv[argc++] = word;
    cli_io_standard(&io);
    io.out = io.err = open_memstream(&output, &output_bytes);
    io.environment = no_environment;
    const int code = cli_main(&program, &io, argc, argv);
    (void)fclose(io.out);
    ck_assert_msg(code == CLI_FAILURE && strstr(output, REACHED) != NULL, "%s: %s", command,
                  output);
    free(output);
    mem_free(words);
}

/* Returns a new string. */
static char *render(int hint, const struct hint_names *names)
{
    struct buf text = BUF_INIT;
    size_t backticks_count = 0;
    hint_render((enum hint)hint, names, &text);
    char *copy = mem_strdup(buf_text(&text));
    buf_fini(&text);
    for (const char *c = copy; *c != '\0'; c++)
        backticks_count += *c == '`';
    ck_assert_msg(copy[0] != '\0' && strlen(copy) <= HINT_BYTES_MAX &&
                      copy[strlen(copy) - 1] == '.' && backticks_count % 2 == 0,
                  "hint %d: %s", hint, copy);
    return copy;
}

static int hints_count(void)
{
    int count = HINT_FIRST_CONDITION;
    while (hint_template((enum hint)count) != NULL)
        count++;
    return count;
}

static struct hint_names names_of(const char *name)
{
    return (struct hint_names){&model_kind_deployment, name, name, name, name, name, NULL};
}

static void expect_runnable(int hint, const struct hint_names *names)
{
    char *text = render(hint, names), *rest = text;
    ck_assert_msg(strstr(text, FALLBACK) == NULL, "hint %d", hint);
    for (size_t i = 0; rest != NULL; i++) {
        const char *part = strsep(&rest, "`");
        const bool is_command = i % 2 == 1 && string_has_prefix(part, "shoal ");
        ck_assert_msg(is_command || strstr(part, "shoal ") == NULL, "not in backticks: %s", part);
        /* A word in capitals stands for something that the user would have to fill in. */
        for (const char *c = part; is_command && *c != '\0'; c++)
            ck_assert_msg(strspn(c, "ABCDEFGHIJKLMNOPQRSTUVWXYZ") < 2 && !strchr("<>[]{}", *c),
                          "%s", part);
        /* The program adds `doctor` to the client's commands. It takes no arguments here. */
        if (is_command && !string_equal(part, "shoal doctor"))
            expect_accepted(part);
    }
    mem_free(text);
}

START_TEST(every_hint_has_a_text_whose_commands_run)
{
    char directory[] = "/tmp/shoal-hints-XXXXXX";
    struct hint_names names = names_of("web");
    ck_assert(mkdtemp(directory) != NULL && chdir(directory) == 0);
    FILE *project = fopen("compose.yaml", "we");
    ck_assert(fputs("services: {web: {image: web}}\n", project) >= 0 && fclose(project) == 0);
    for (int hint = HINT_NONE + 1; hint < hints_count(); hint++) {
        ck_assert_msg(hint_template((enum hint)hint) != NULL, "hint %d has no text", hint);
        names.project = _i == 1 ? "shop" : NULL;
        names.kind = _i == 2 && strstr(hint_template((enum hint)hint), "{edit}") != NULL
                         ? &model_kind_job
                         : &model_kind_deployment;
        expect_runnable(hint, &names);
    }
    ck_assert(unlink("compose.yaml") == 0 && rmdir(directory) == 0);
}
END_TEST

/* A Compose file has none of these, and `shoal up` would undo most changes to the objects. */
START_TEST(a_compose_user_gets_no_kubernetes_field)
{
    static const char *const foreign[] = {"shoal edit",    "shoal patch",     "shoal annotate",
                                          "shoal rollout", "readiness probe", "claimName",
                                          "imagePull",     "postStart",       "priorityClassName",
                                          "toleration",    "node selector"};
    struct hint_names names = names_of("web");
    names.project = "shop";
    for (int hint = HINT_POD_UNKNOWN; hint < HINT_FIRST_CONDITION; hint++) {
        if (hint == HINT_CANARY_STOPPED) /* Only annotations give a canary a limit. */
            continue;
        char *text = render(hint, &names);
        for (size_t i = 0; i < ARRAY_LENGTH(foreign); i++)
            ck_assert_msg(strstr(text, foreign[i]) == NULL, "%s", text);
        mem_free(text);
    }
}
END_TEST

/* The other conditions are found by scripts/check. */
START_TEST(every_limit_has_a_hint)
{
    for (enum limit limit = 0; limit < LIMITS_COUNT; limit++)
        ck_assert_msg(hint_of_condition(limit_info(limit)->reason) != HINT_NONE, "%s",
                      limit_info(limit)->reason);
}
END_TEST

static const char *const hostile_names[] = {
    "zz;reboot", "$(zz)", "zz`x`", "zz x", "zz\nx", "zz'",       "zz\"",          "zz|x",
    "zz&",       "zz>x",  "zz*",   "~zz",  "zz!",   "#zz",       "zz\\",          "{zz}",
    "--zz",      "-zz",   "zz/x",  "zz=x", "zz,x",  "zz\x1b[2J", "zz\xe2\x80\xae"};

START_TEST(a_name_that_needs_quoting_is_left_out)
{
    const char *name = hostile_names[_i];
    struct hint_names plain = names_of("web");
    for (size_t place = 0; place < 12; place++) {
        plain.project = place < 6 ? NULL : "shop";
        struct hint_names names = plain;
        const char **places[] = {&names.namespace_name, &names.name,  &names.pod,
                                 &names.container,      &names.other, &names.project};
        *places[place % 6] = name;
        for (int hint = HINT_NONE + 1; hint < hints_count(); hint++) {
            char *text = render(hint, &names);
            ck_assert_msg(strstr(text, "zz") == NULL, "%s", text);
            mem_free(text);
        }
    }
}
END_TEST

/* `render` checks the size and the backticks. */
START_TEST(long_names_do_not_cut_off_a_command)
{
    char name[MODEL_NAME_CHARS_MAX + 1] = "";
    for (size_t length = 1; length <= MODEL_NAME_CHARS_MAX; length++) {
        const struct hint_names names = names_of(name);
        name[length - 1] = 'a';
        for (int hint = HINT_NONE + 1; hint < hints_count(); hint++) {
            char *text = render(hint, &names);
            ck_assert_msg(length > 63 || strstr(text, FALLBACK) == NULL, "hint %d", hint);
            mem_free(text);
        }
    }
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("cli/hints");
    TCase *tcase = tcase_create("all");
    tcase_add_loop_test(tcase, every_hint_has_a_text_whose_commands_run, 0, 3);
    tcase_add_test(tcase, a_compose_user_gets_no_kubernetes_field);
    tcase_add_test(tcase, every_limit_has_a_hint);
    tcase_add_loop_test(tcase, a_name_that_needs_quoting_is_left_out, 0,
                        ARRAY_LENGTH(hostile_names));
    tcase_add_test(tcase, long_names_do_not_cut_off_a_command);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
