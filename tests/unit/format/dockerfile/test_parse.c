/* Tests Dockerfile parsing and its error messages. */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/text.h"
#include "dockerfile/dockerfile.h"

static struct arena arena;
static struct dockerfile dockerfile;
static struct error error;

static void set_up(void)
{
    arena_init(&arena, DOCKERFILE_ARENA_BYTES_MAX);
    error = ERROR_INIT;
}

static void tear_down(void)
{
    arena_fini(&arena);
}

static void parse(const char *text)
{
    ck_assert_msg(dockerfile_parse("file", text, strlen(text), &arena, &dockerfile, &error) == 0,
                  "%s", error.message);
}

static const struct dockerfile_instruction *only(const char *line)
{
    char text[4096];
    TEXT_FORMAT(text, "FROM scratch\n%s\n", line);
    parse(text);
    ck_assert_uint_eq(dockerfile.stages[0].instructions_count, 1);
    return &dockerfile.stages[0].instructions[0];
}

static const struct {
    const char *line;
    enum dockerfile_verb verb;
    bool is_exec;
    const char *words[8];
} lines[] = {
    {"COPY a b  c/", DOCKERFILE_COPY, false, {"a", "b", "c/"}},
    {"copy [\"a b\", \"c\"]", DOCKERFILE_COPY, true, {"a b", "c"}},
    {"RUN echo a && \\\n# note\n\n   echo b", DOCKERFILE_RUN, false, {"echo a &&    echo b"}},
    {"RUN [\"/bin/x\", \"y\"]", DOCKERFILE_RUN, true, {"/bin/x", "y"}},
    {"RUN [ -f /x ] || exit 1", DOCKERFILE_RUN, false, {"[ -f /x ] || exit 1"}},
    {"RUN echo \\\\", DOCKERFILE_RUN, false, {"echo \\\\"}},
    {"RUN <<END\na\nb\nEND", DOCKERFILE_RUN, false, {"a\nb\n"}},
    {"RUN cat <<-'END' >x\n\ta\n\tEND", DOCKERFILE_RUN, false, {"cat <<-'END' >x\na\nEND"}},
    {"RUN echo $((1 << 2))", DOCKERFILE_RUN, false, {"echo $((1 << 2))"}},
    {"ENV A=1 B=\"2 3\" C=4\\ 5", DOCKERFILE_ENV, false, {"A", "1", "B", "\"2 3\"", "C", "4\\ 5"}},
    {"ENV A b  c", DOCKERFILE_ENV, false, {"A", "b  c"}},
    {"ARG A=1 B", DOCKERFILE_ARG, false, {"A", "1", "B"}},
    {"LABEL a.b=\"c d\"", DOCKERFILE_LABEL, false, {"a.b", "\"c d\""}},
    {"CMD [\"x\"]", DOCKERFILE_CMD, true, {"x"}},
    {"CMD", DOCKERFILE_CMD, false, {""}},
    {"HEALTHCHECK --interval=5s CMD curl x", DOCKERFILE_HEALTHCHECK, false, {"curl x"}},
    {"HEALTHCHECK NONE", DOCKERFILE_HEALTHCHECK, false, {NULL}},
    {"WORKDIR /a b", DOCKERFILE_WORKDIR, false, {"/a b"}},
    {"EXPOSE 80 443/tcp", DOCKERFILE_EXPOSE, false, {"80", "443/tcp"}},
    {"CMD [\"a\", 'b']", DOCKERFILE_CMD, false, {"[\"a\", 'b']"}},
    {"RUN cat << 'END'\na\nEND", DOCKERFILE_RUN, false, {"cat << 'END'\na\nEND"}},
    {"RUN --mount=target=\"/a b\" -- x", DOCKERFILE_RUN, false, {"x"}},
    {"ONBUILD COPY <<END /a\nb\nEND", DOCKERFILE_ONBUILD, false, {"COPY <<END /a\nb\nEND"}},
};

START_TEST(one_line)
{
    const struct dockerfile_instruction *instruction = only(lines[_i].line);
    size_t count = 0;
    ck_assert_int_eq(instruction->verb, lines[_i].verb);
    ck_assert_int_eq(instruction->is_exec, lines[_i].is_exec);
    ck_assert_uint_eq(instruction->line, 2);
    for (; lines[_i].words[count] != NULL; count++)
        ck_assert_str_eq(instruction->words[count], lines[_i].words[count]);
    ck_assert_uint_eq(instruction->words_count, count + (_i == 11)); /* ARG B has no default. */
}
END_TEST

START_TEST(stages_and_flags)
{
    parse("# syntax=docker/dockerfile:1\n"
          "# escape=`\n"
          "ARG BASE=debian\n"
          "FROM --platform=linux/amd64 $BASE AS Build\n"
          "RUN a `\n  b\n"
          "FROM scratch\n"
          "COPY --from=build --chown=1:2 /x /y\n"
          "COPY --from=0 /x /y\n");
    ck_assert_int_eq(dockerfile.escape, '`');
    ck_assert_uint_eq(dockerfile.arguments_count, 1);
    ck_assert_uint_eq(dockerfile.stages_count, 2);
    ck_assert_str_eq(dockerfile.stages[0].name, "build");
    ck_assert_str_eq(dockerfile.stages[0].instructions[0].words[0], "a   b");
    const struct dockerfile_instruction *copy = &dockerfile.stages[1].instructions[0];
    ck_assert_uint_eq(copy->line, 8);
    ck_assert_str_eq(dockerfile_flag(copy, "chown"), "1:2");
    ck_assert_ptr_null(dockerfile_flag(copy, "chmod"));
    ck_assert_int_eq(dockerfile_find_stage(&dockerfile, "BUILD", 1), 0);
    ck_assert_int_eq(dockerfile_find_stage(&dockerfile, "0", 1), -1);
    ck_assert_int_eq(dockerfile_find_stage(&dockerfile, "debian", 1), -1);
}
END_TEST

START_TEST(heredocs_are_sources)
{
    const struct dockerfile_instruction *copy =
        only("COPY <<a.txt <<'b.txt' /etc/\n$x\na.txt\n$y\nb.txt");
    ck_assert_uint_eq(copy->heredocs_count, 2);
    ck_assert_str_eq(copy->heredocs[0].name, "a.txt");
    ck_assert_str_eq(copy->heredocs[0].text, "$x\n");
    ck_assert(!copy->heredocs[0].is_literal && copy->heredocs[1].is_literal);
}
END_TEST

START_TEST(triggers_are_single_instructions)
{
    struct dockerfile_instruction trigger;
    ck_assert_int_eq(dockerfile_parse_trigger("RUN <<A\n#!/bin/b\nA", 7, &arena, &trigger, &error),
                     0);
    ck_assert(trigger.verb == DOCKERFILE_RUN && trigger.is_script && trigger.line == 7);
    ck_assert_int_lt(dockerfile_parse_trigger("RUN a\nRUN b", 7, &arena, &trigger, &error), 0);
    ck_assert_int_lt(dockerfile_parse_trigger("FROM a", 7, &arena, &trigger, &error), 0);
    ck_assert_int_lt(dockerfile_parse_trigger("# a", 7, &arena, &trigger, &error), 0);
}
END_TEST

static const struct {
    const char *text;
    const char *said;
} mistakes[] = {
    {"", "file:1: missing FROM"},
    {"ARG X\n", "missing FROM"},
    {"RUN x\n", "file:1: RUN is not allowed before the first FROM"},
    {"FROM a b\n", "file:1: expected FROM IMAGE [AS NAME]"},
    {"FROM a\n\nCOPPY a b\n", "file:3: unknown instruction \"COPPY\""},
    {"FROM a\nCOPY a\n", "file:2: COPY needs more arguments: COPY SOURCE... TARGET"},
    {"FROM a\nRUN []\n", "file:2: RUN needs more arguments"},
    {"FROM a\nCOPY --chwon=1 a b\n", "file:2: COPY --chwon is not supported; valid flags: --from"},
    {"FROM a\nCOPY --link --link a b\n", "file:2: duplicate flag --link"},
    {"FROM a\nENV A=1 B\n", "file:2: \"B\" is not NAME=VALUE"},
    {"FROM a\nCOPY --link=no a b\n", "file:2: --link must be true or false"},
    {"FROM a\nCOPY --chown a b\n", "file:2: expected --chown=VALUE"},
    {"FROM a\nCMD [\"a\", 1]\n", "file:2: a JSON array must contain only strings"},
    {"FROM a AS 1st\n", "file:1: invalid stage name"},
    {"#escape=`\n#escape=`\nFROM a\n", "file:2: duplicate escape directive"},
    {"FROM a\nSHELL bash\n", "file:2: expected SHELL"},
    {"FROM a\nHEALTHCHECK curl\n", "file:2: expected HEALTHCHECK"},
    {"FROM a\nONBUILD FROM x\n", "file:2: FROM is not allowed in ONBUILD"},
    {"FROM a\nRUN <<END\nx\n", "file:2: unterminated heredoc <<END"},
    {"# escape=x\nFROM a\n", "file:1: the escape character must be"},
};

START_TEST(syntax_errors)
{
    const char *text = mistakes[_i].text;
    ck_assert_int_lt(dockerfile_parse("file", text, strlen(text), &arena, &dockerfile, &error), 0);
    ck_assert_msg(strstr(error.message, mistakes[_i].said) != NULL, "%s: %s", text, error.message);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("format/dockerfile/parse");
    TCase *test_case = tcase_create("parse");
    tcase_add_checked_fixture(test_case, set_up, tear_down);
    tcase_add_loop_test(test_case, one_line, 0, (int)ARRAY_LENGTH(lines));
    tcase_add_test(test_case, stages_and_flags);
    tcase_add_test(test_case, heredocs_are_sources);
    tcase_add_test(test_case, triggers_are_single_instructions);
    tcase_add_loop_test(test_case, syntax_errors, 0, (int)ARRAY_LENGTH(mistakes));
    suite_add_tcase(suite, test_case);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
