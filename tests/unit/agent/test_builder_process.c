/* Tests what the agent reports about the sandbox of a builder. */
#include <check.h>
#include <stdio.h>
#include <sys/socket.h>

#include "base/array.h"
#include "base/text.h"
#include "src/agent/agent_internal.h"
#include "src/agent/jobs.h"
#include "src/agent/state/problems.h"
#include "src/features/builds/agent/builds_internal.h"

static struct agent owner;
static char problem[512] = "unchanged";

typeof(jobs_call) __wrap_jobs_call;
typeof(agent_problem) __wrap_agent_problem;
typeof(cache_mounts_return) __wrap_cache_mounts_return;

void __wrap_jobs_call(struct jobs *jobs, void (*function)(void *owner, void *argument),
                      void *argument)
{
    function(&owner, argument);
}

void __wrap_agent_problem(struct agent *agent, const char *reason, enum problem_level level,
                          const char *message)
{
    TEXT_FORMAT(problem, "%s: %s", reason, message);
}

void __wrap_cache_mounts_return(const struct agent_build *build)
{
}

static const struct {
    const char *namespace_name, *why_root, *problem;
} rows[] = {
    {"shop", "old kernel",
     "BuilderRunsAsRoot: a build of namespace shop ran without a user namespace: old kernel"},
    {"shop", "", "BuilderRunsAsRoot: "},
    {NULL, "old kernel", "unchanged"},
};

START_TEST(a_root_builder_of_a_namespace_is_a_problem_of_the_node)
{
    struct agent_build build = {
        .agent = &owner, .namespace_name = rows[_i].namespace_name, .scratch_fd = -1};
    int fds[2];
    ck_assert_int_eq(socketpair(AF_UNIX, SOCK_SEQPACKET, 0, fds), 0);
    build.builder.control_fd = fds[0];
    builder_send(fds[1], json_pack("{s:s}", "whyRoot", rows[_i].why_root));
    builder_send(fds[1], json_pack("{s:s}", "whyRoot", "forged by a builder that was taken over"));
    ck_assert_int_eq(shutdown(fds[1], SHUT_WR), 0);
    builder_process_serve(&build);
    ck_assert_str_eq(problem, rows[_i].problem);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("agent/builder_process");
    TCase *tcase = tcase_create("builder_process");
    tcase_add_loop_test(tcase, a_root_builder_of_a_namespace_is_a_problem_of_the_node, 0,
                        ARRAY_LENGTH(rows));
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
