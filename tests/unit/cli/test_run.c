/* shoal run. */
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/array.h"
#include "base/status/cause.h"
#include "src/cli/run/run_internal.h"
#include "tests/unit/cli/fake.h"

#define WHO_AM_I {.status = 201, .body = "{\"status\":{\"userInfo\":{\"username\":\"alice\"}}}"}
#define NO_JOB   {.request = "GET /apis/batch/v1/namespaces/default/jobs/t", .status = 404}

START_TEST(a_dry_run_prints_the_objects)
{
    struct fake_run run = FAKE_RUN_ALONE("run", "--dry-run", "--name=t", "--gpus=4", "--nodes=2",
                                         "--image=i", "--", "torchrun", "--nodes=9");
    ck_assert_int_eq(run.code, 0);
    EXPECT_HAS(run.out, "name: workspace-t-1");
    EXPECT_HAS(run.out, "volume-per-index: workspace");
    EXPECT_HAS(run.out, "completions: 2");
    EXPECT_HAS(run.out, "- torchrun");
    EXPECT_HAS(run.out, "PET_NPROC_PER_NODE");
    fake_run_fini(&run);
    run = FAKE_RUN_ALONE("run", "--dry-run", "--nodes=2", "--volume=nfs:/workspace",
                         "--toleration-seconds=15", "i");
    EXPECT_HAS(run.out, "tolerationSeconds: 15");
    EXPECT_HAS(run.out, "claimName: nfs");
    EXPECT_HAS_NOT(run.out, "workspace-");
    fake_run_fini(&run);
}
END_TEST

START_TEST(a_run_records_the_commit_of_what_it_is_sent)
{
    ck_assert_int_eq(chdir(fake_directory()), 0);
    ck_assert_int_eq(system("git init -q . && echo 1 >code && git add code && git -c user.name=a "
                            "-c user.email=a@b commit -qm a && echo 22 >code"),
                     0);
    struct fake_run run = FAKE_RUN_ALONE("run", "--dry-run", "--image=i");
    EXPECT_HAS(run.out, "shoal.dev/run-commit: ");
    EXPECT_HAS(run.out, "-dirty");
    fake_run_fini(&run);
    run = FAKE_RUN_ALONE("run", "--dry-run", "i");
    EXPECT_HAS_NOT(run.out, "run-commit");
    fake_run_fini(&run);
    ck_assert_int_eq(system("rm -rf .git code"), 0);
}
END_TEST

static const char *const spellings[][2] = {
    {"-m16g", "memory: 16Gi"},
    {"--memory=512MB", "memory: 512Mi"},
    {"--memory=1.5Gi", "memory: 1.5Gi"},
    {"--shm-size=2g", "sizeLimit: 2Gi"},
    {"--gpus=count=2,capabilities=compute", "nvidia.com/gpu: \"2\""},
    {"--gpus=\"device=0,2,3\"", "nvidia.com/gpu: \"3\""},
    {"-p127.0.0.1:80:81", "hostIP: "},
    {"--time=2m", "activeDeadlineSeconds: 120"},
    {"--restart=on-failure:3", "backoffLimit: 3"},
    {"--mount=type=volume,src=a,target=/a,readonly", "readOnly: true"},
    {"-eA=$(B)", "$$(B)"},
    {"-eHOME", "secretKeyRef"},
};

START_TEST(the_spellings_of_docker_work)
{
    fake_home = "/private";
    struct fake_run run = FAKE_RUN_ALONE("run", "--dry-run", spellings[_i][0], "i");
    EXPECT_HAS(run.out, spellings[_i][1]);
    EXPECT_HAS_NOT(run.out, "/private");
    fake_run_fini(&run);
}
END_TEST

static const char *const mistakes[][3] = {
    {"--nodes=0", "--image=i", "--nodes must be"},
    {"--toleration-seconds=1m", "i", "must be an integer"},
    {"--gpus=many", "i", "must be a number or all"},
    {"--restart=often", "i", "--restart must be"},
    {"--volume=a:a", "i", "must be absolute"},
    {"--volume=a:/a:shared", "i", "expected SOURCE:PATH"},
    {"--volume=/dev/null:/a", "i", "cannot be sent"},
    {"--volume=.:/a:ro", "i", "home directory"},
    {"--volume=/root:/a:ro", "i", "home directory"}, /* Although HOME is another. */
    {"--volume=/etc:/a", "i", "system directory"},
    {"--volume=/usr/lib/.:/a:ro", "i", "system directory"},
    {"--include=a", "i", "needs a directory"},
    {"--network=a", "i", "--name NAME"},
    {"--image=i", "true", "is not sent"},
};

START_TEST(mistakes_send_nothing)
{
    ck_assert_int_eq(chdir("/"), 0);
    struct fake_run run = FAKE_RUN_ALONE("run", mistakes[_i][0], mistakes[_i][1]);
    ck_assert_int_ne(run.code, 0);
    EXPECT_HAS(run.err, mistakes[_i][2]);
    fake_run_fini(&run);
}
END_TEST

START_TEST(a_job_outlives_an_error_of_the_client)
{
    static const struct fake_exchange script[] = {
        WHO_AM_I,
        {.status = 201, .body = "{}"}, /* The dry run. */
        {.status = 201, .body = "{}"}, /* The PVC. */
        {.request = "POST /apis/batch/v1/namespaces/default/jobs",
         .contains = "run-user\":\"alice\"",
         .status = 201,
         .body = "{}"},
        {.status = 200, .body = "{}", .takes_ms = 3000},
        {.status = 200, .body = "{\"items\":[]}"},
        {.status = 200, .body = "{\"queue\":{\"total\":3,\"items\":[{\"position\":2}]}}"},
        {.status = 401},
    };
    struct fake_run run = FAKE_RUN(script, "run", "--rm", "--no-upload", "--image=i");
    ck_assert_int_eq(run.code, 125);
    EXPECT_HAS(run.err, "position 2 of 3");
    EXPECT_HAS(run.err, "The Job was not stopped");
    fake_run_fini(&run);
}
END_TEST

START_TEST(the_result_survives_a_restart_of_the_agent)
{
    static const struct fake_exchange script[] = {
        WHO_AM_I,
        {.status = 201, .body = "{}"},
        {.status = 200, .body = "{}"},
        {.status = 201, .headers = "Warning: 299 - \"no such class\"\r\n", .body = "{}"},
        {.body = "HTTP/1.1 200", .hang_up = true},
        {.status = 502},
        {.status = 200,
         .body = "{\"status\":{\"conditions\":[{\"type\":\"Complete\",\"status\":\"True\"}]}}"},
        {.status = 200, .body = "{\"items\":[]}"},
    };
    struct fake_run run = FAKE_RUN(script, "run", "--no-upload", "--image=i");
    ck_assert_int_eq(run.code, 0);
    EXPECT_HAS(run.err, "no such class");
    fake_run_fini(&run);
}
END_TEST

START_TEST(another_job_of_the_same_name_is_left_alone)
{
    static const struct fake_exchange script[] = {
        WHO_AM_I,
        {.status = 201, .body = "{}"},
        {.status = 201, .body = "{}"},
        {.status = 201, .body = "{\"metadata\":{\"uid\":\"1\"}}"},
        {.status = 200,
         .body = "{\"metadata\":{\"uid\":\"2\"},"
                 "\"status\":{\"conditions\":[{\"type\":\"Complete\",\"status\":\"True\"}]}}"},
        {.status = 200, .body = "{\"items\":[]}"},
    };
    struct fake_run run = FAKE_RUN(script, "run", "--rm", "--name=t", "i");
    ck_assert_int_eq(run.code, 125);
    EXPECT_HAS(run.err, "another has its name");
    fake_run_fini(&run);
}
END_TEST

/* The loop covers a run that is followed, and a detached one. */
START_TEST(a_signal_during_its_creation_stops_the_job)
{
    static const struct fake_exchange script[] = {
        WHO_AM_I,
        {.status = 201, .body = "{}"},
        {.status = 201, .body = "{}"},
        {.request = "POST /apis/batch/v1/namespaces/default/jobs",
         .status = 201,
         .body = "{\"metadata\":{\"uid\":\"1\"}}",
         .interrupts = true},
        {.request = "PATCH /apis/batch/v1/namespaces/default/jobs/t",
         .contains = "{\"uid\":\"1\"},\"spec\":{\"suspend\":true}",
         .status = 200},
        {.status = 200, .body = "{\"metadata\":{\"uid\":\"1\"}}"},
        {.status = 200, .body = "{\"items\":[]}"},
        {.request = "DELETE /apis/batch/v1/namespaces/default/jobs/t?propagationPolicy=Background",
         .status = 200},
    };
    struct fake_run run =
        FAKE_RUN(script, "run", _i == 0 ? "--detach=false" : "--detach", "--name=t", "i");
    ck_assert_int_eq(run.code, 130);
    fake_run_fini(&run);
}
END_TEST

/* The loop covers the request that creates the Job, and the one that stops it. */
START_TEST(a_second_signal_prints_how_to_delete_the_job)
{
    static const struct fake_exchange unanswered = {.body = "HTTP/1.1 2", .interrupts = true};
    static const struct fake_exchange created = {.status = 201, .body = "{}", .interrupts = true};
    const struct fake_exchange script[] = {
        WHO_AM_I,
        {.status = 201, .body = "{}"},
        {.status = 201, .body = "{}"},
        _i == 0 ? (struct fake_exchange){.status = 504, .interrupts = true} : created,
        unanswered};
    struct fake_run run = fake_run_list(script, ARRAY_LENGTH(script) - (_i == 0),
                                        (const char *const[]){"run", "--name=t", "i", NULL});
    ck_assert_int_eq(run.code, 130);
    EXPECT_HAS(run.err, "To delete it, run: shoal delete -n default job t\n");
    fake_run_fini(&run);
}
END_TEST

static int follow_pod(struct cli *cli, const struct cli_arguments *arguments)
{
    struct run run = {
        .cli = cli, .arguments = arguments, .namespace_name = "n", .is_service = true};
    ck_assert_int_eq(cli_connect(cli, arguments, &run.client, &ERROR_INIT), 0);
    buf_append_text(&run.name, "p");
    const int code = run_follow_pod(&run, cli_flag(arguments, "rm", false));
    buf_fini(&run.name);
    return code;
}

/* The loop covers a second signal during the deletion, and a pod that is not to be deleted. */
START_TEST(a_signal_that_leaves_a_pod_prints_how_to_delete_it)
{
    static const struct cli_option options[] = {{.name = "rm"}, {.name = NULL}};
    static const struct cli_command command = {
        .name = "follow", .options = options, .remote = true, .run = follow_pod};
    static const struct cli_command *const commands[] = {&command, NULL};
    static const struct fake_exchange script[] = {
        {.status = 200, .body = "{\"status\":{\"phase\":\"Running\"}}"},
        {.body = "HTTP/1.1 2", .interrupts = true},
        {.request = "DELETE /api/v1/namespaces/n/pods/p",
         .body = "HTTP/1.1 2",
         .interrupts = true}};
    const struct cli_program program = fake_program;
    fake_program.commands = commands;
    struct fake_run run =
        fake_run_list(script, ARRAY_LENGTH(script) - (_i == 1),
                      (const char *const[]){"follow", _i == 0 ? "--rm" : NULL, NULL});
    fake_program = program;
    ck_assert_int_eq(run.code, 130);
    EXPECT_HAS(run.err, "may still run.\nTo delete it, run: shoal delete -n n pod p\n");
    fake_run_fini(&run);
}
END_TEST

START_TEST(a_signal_before_its_creation_leaves_nothing)
{
    static const struct fake_exchange script[] = {
        WHO_AM_I,
        {.status = 201, .body = "{}"},
        {.status = 201, .body = "{}", .interrupts = true},
        NO_JOB,
        {.request = "DELETE /api/v1/namespaces/default/persistentvolumeclaims/workspace-t-0",
         .status = 200},
    };
    struct fake_run run = FAKE_RUN(script, "run", "--name=t", "i");
    ck_assert_int_eq(run.code, 130);
    fake_run_fini(&run);
}
END_TEST

START_TEST(a_job_that_is_rejected_after_a_signal_leaves_nothing)
{
    static const struct fake_exchange script[] = {
        WHO_AM_I,
        {.status = 201, .body = "{}"},
        {.status = 201, .body = "{}"},
        {.status = 403, .interrupts = true},
        NO_JOB,
        {.request = "DELETE /api/v1/namespaces/default/persistentvolumeclaims/workspace-t-0",
         .status = 200},
    };
    struct fake_run run = FAKE_RUN(script, "run", "--name=t", "i");
    EXPECT_HAS_NOT(run.err, "may have been created");
    fake_run_fini(&run);
}
END_TEST

#define OLD_WORKSPACE(metadata)                                                                    \
    "{\"metadata\":{\"name\":\"workspace-t-0\",\"uid\":\"1\"," metadata "}}"

/* The loop covers the wait for the deletion of the PVC, and that for its pods. */
START_TEST(a_signal_ends_the_wait_for_an_earlier_workspace)
{
    static const char *const bodies[][2] = {
        {OLD_WORKSPACE("\"deletionTimestamp\":\"\""), OLD_WORKSPACE("\"deletionTimestamp\":\"\"")},
        {OLD_WORKSPACE("\"labels\":{\"job-name\":\"t\"}"), "{\"items\":[{}]}"}};
    const struct fake_exchange script[] = {
        WHO_AM_I,
        {.status = 201, .body = "{}"},
        {.status = 409, .body = "{\"reason\":\"AlreadyExists\"}", .interrupts = true},
        {.status = 200, .body = bodies[_i][0]},
        {.status = 200, .body = bodies[_i][1]},
        NO_JOB,
    };
    struct fake_run run = fake_run_list(script, ARRAY_LENGTH(script) - (_i == 0),
                                        (const char *const[]){"run", "--name=t", "i", NULL});
    ck_assert_int_eq(run.code, 130);
    fake_run_fini(&run);
}
END_TEST

START_TEST(a_creation_without_a_response_is_not_called_a_failure)
{
    static const struct fake_exchange script[] = {
        WHO_AM_I,
        {.status = 201, .body = "{}"},
        {.status = 201, .body = "{}"},
        {.status = 504},
    };
    struct fake_run run = FAKE_RUN(script, "run", "--name=t", "i");
    ck_assert_int_eq(run.code, 125);
    EXPECT_HAS(run.err, "Job t may have been created");
    fake_run_fini(&run);
}
END_TEST

#define JOB                                                                                        \
    "{\"metadata\":{\"name\":\"t\",\"namespace\":\"n\",\"labels\":{\"shoal.dev/run\":\"true\"}},"  \
    "\"spec\":{\"template\":{\"spec\":{\"containers\":[{\"volumeMounts\":[{\"name\":"              \
    "\"workspace\"}]}]}}}}"

#define FILE_LISTED(path, size)                                                                    \
    "{\"items\":[{\"path\":\"" path "\",\"type\":\"file\",\"sizeBytes\":" size                     \
    "}],\"incomplete\":false}"

static const struct {
    struct fake_exchange listing;
    const char *advice;
} unfetched[] = {
    {{.status = 502}, "shoal cp -n n job/t: .\n"},
    {{.status = 200, .body = "{\"items\":[],\"incomplete\":true}"},
     "shoal cp -n n pvc/workspace-t-0:/ "},
    {{.status = 200, .body = FILE_LISTED("a", "9999999999")}, "shoal cp -n n job/t: .\n"},
    {{.status = 200, .body = FILE_LISTED("my model", "9")},
     "shoal cp -n n job/t: . --overwrite 'my model'\n"},
};

START_TEST(a_missing_result_fails_the_run_and_keeps_it)
{
    const struct fake_exchange script[] = {
        WHO_AM_I,
        {.status = 201, .body = "{}"},
        {.status = 201, .body = "{}"},
        {.status = 201, .body = JOB},
        {.status = 200,
         .body = "{\"status\":{\"conditions\":[{\"type\":\"Complete\",\"status\":\"True\"}]}}"},
        {.status = 200, .body = "{\"items\":[]}"},
        unfetched[_i].listing,
        {.request = "GET /shoal/v1/servers", .status = 200, .body = "{}"},
    };
    ck_assert_int_eq(chdir(fake_directory()), 0);
    (void)fake_file("my model", "mine");
    struct fake_run run =
        fake_run_list(script, ARRAY_LENGTH(script) - (_i == 0),
                      (const char *const[]){"run", "--rm", "--name=t", "i", NULL});
    ck_assert_int_eq(run.code, 125);
    EXPECT_HAS(run.err, unfetched[_i].advice);
    fake_run_fini(&run);
}
END_TEST

#define POD(phase)                                                                                 \
    "{\"items\":[{\"metadata\":{\"ownerReferences\":[{\"uid\":\"\",\"controller\":true}]},"        \
    "\"status\":{\"phase\":\"" phase "\"}}]}"

START_TEST(results_are_fetched_after_the_last_pod_has_stopped)
{
    static const char complete[] =
        "{\"status\":{\"conditions\":[{\"type\":\"Complete\",\"status\":\"True\"}]}}";
    static const struct fake_exchange script[] = {
        WHO_AM_I,
        {.status = 201, .body = "{}"},
        {.status = 201, .body = "{}"},
        {.status = 201, .body = JOB},
        {.status = 200, .body = complete},
        {.status = 200, .body = POD("Running")},
        {.status = 200, .body = complete},
        {.status = 200, .body = POD("Succeeded")},
        {.status = 200, .body = "{\"items\":[],\"incomplete\":false}"},
        {.status = 200, .body = "{}"}, /* The Job and the PVC are deleted. */
        {.status = 200, .body = "{}"},
    };
    struct fake_run run = FAKE_RUN(script, "run", "--rm", "--name=t", "i");
    ck_assert_int_eq(run.code, 0);
    EXPECT_HAS_NOT(run.err, "kept");
    EXPECT_HAS(run.err, "No files came back");
    EXPECT_HAS(run.err, "--image");
    fake_run_fini(&run);
}
END_TEST

#define FINISHED_JOB(user)                                                                         \
    "{\"metadata\":{\"name\":\"t\",\"labels\":{\"shoal.dev/"                                       \
    "run\":\"true\"},\"annotations\":{\"shoal.dev/run-user\":\"" user "\"}},"                      \
    "\"spec\":{\"template\":{\"spec\":{\"containers\":[{\"volumeMounts\":[{\"name\":"              \
    "\"workspace\"}]}]}}},"                                                                        \
    "\"status\":{\"conditions\":[{\"type\":\"Failed\",\"status\":\"True\"}]}}"
#define ALREADY_EXISTS {.status = 409, .body = "{\"kind\":\"Status\",\"reason\":\"AlreadyExists\"}"}

START_TEST(a_name_is_not_taken_from_a_run_with_other_files_than_have_come_back)
{
    static const struct fake_exchange script[] = {
        WHO_AM_I,
        ALREADY_EXISTS,
        {.status = 200, .body = FINISHED_JOB("alice")},
        {.status = 200,
         .body = "{\"metadata\":{\"name\":\"workspace-t-0\",\"labels\":{\"job-name\":\"t\"},"
                 "\"annotations\":{\"shoal.dev/run-returned\":\"0000000000000000\"}}}"},
        {.status = 200, .body = POD("Failed")},
        {.status = 200, .body = FILE_LISTED("model", "1")},
    };
    struct fake_run run = FAKE_RUN(script, "run", "--name=t", "i");
    ck_assert_int_eq(run.code, 125);
    EXPECT_HAS(run.err, "shoal cp -n default job/t: .");
    fake_run_fini(&run);
}
END_TEST

/* The other run has replaced the unused PVC with its own. The loop covers a run that is told of
 * that, and one that is interrupted first. */
START_TEST(a_run_that_loses_its_name_leaves_the_workspace_to_the_winner)
{
    static const struct fake_exchange endings[] = {ALREADY_EXISTS,
                                                   {.status = 403, .interrupts = true}};
    const struct fake_exchange script[] = {
        WHO_AM_I,
        {.status = 201, .body = "{}"},
        {.status = 201, .body = "{}"},
        endings[_i],
        {.request = "GET /apis/batch/v1/namespaces/default/jobs/t", .status = 200, .body = "{}"}};
    struct fake_run run = FAKE_RUN(script, "run", "--name=t", "i");
    ck_assert_int_eq(run.code, _i == 0 ? 125 : 130);
    fake_run_fini(&run);
}
END_TEST

/* The other run has started after this one's dry run. */
START_TEST(only_the_workspace_of_a_deleted_run_is_offered_for_deletion)
{
    static const struct fake_exchange jobs[] = {
        NO_JOB,
        {.status = 200, .body = "{\"metadata\":{\"deletionTimestamp\":\"\"}}"},
        {.status = 200, .body = JOB},
        {.status = 403}};
    const struct fake_exchange script[] = {
        WHO_AM_I,
        {.status = 201, .body = "{}"},
        ALREADY_EXISTS,
        {.status = 200, .body = OLD_WORKSPACE("\"labels\":{\"job-name\":\"t\"}")},
        {.status = 200, .body = POD("Succeeded")},
        {.status = 200, .body = FILE_LISTED("model", "1")},
        jobs[_i]};
    struct fake_run run = FAKE_RUN(script, "run", "--name=t", "i");
    ck_assert_int_eq(run.code, 125);
    ck_assert_int_eq(strstr(run.err, "pvc workspace-t-0") != NULL, _i < 2);
    fake_run_fini(&run);
}
END_TEST

/* A second signal also leaves the outcome of a request unknown. */
START_TEST(a_secret_that_may_have_been_created_is_deleted)
{
    static const struct fake_exchange script[] = {
        WHO_AM_I,
        {.status = 201, .body = "{}"},
        {.status = 201, .body = "{}"},
        {.request = "POST /api/v1/namespaces/default/secrets", .status = 504},
        NO_JOB,
        {.request = "DELETE /api/v1/namespaces/default/persistentvolumeclaims/workspace-t-0",
         .status = 200},
        {.status = 200},
    };
    fake_home = "/private";
    struct fake_run run = FAKE_RUN(script, "run", "--name=t", "-eHOME", "i");
    ck_assert_int_eq(run.code, 125);
    fake_run_fini(&run);
}
END_TEST

START_TEST(a_signal_ends_the_removal_of_earlier_runs)
{
    static const struct fake_exchange script[] = {
        WHO_AM_I,
        {.status = 201, .body = "{}"},
        {.status = 403,
         .headers = CAUSE_HEADER ": QuotaOfLeftovers\r\n",
         .body = "{\"message\":\"full\"}",
         .interrupts = true},
        {.status = 200, .body = "{\"items\":[" FINISHED_JOB("alice") "]}"},
    };
    struct fake_run run = FAKE_RUN(script, "run", "--name=new", "i");
    ck_assert_int_eq(run.code, 130);
    fake_run_fini(&run);
}
END_TEST

START_TEST(a_name_is_not_taken_from_another_user)
{
    static const struct fake_exchange script[] = {
        WHO_AM_I, ALREADY_EXISTS, {.status = 200, .body = FINISHED_JOB("bob")}};
    fake_user = "root";
    struct fake_run run = FAKE_RUN(script, "run", "--name=t", "i");
    EXPECT_HAS(run.err, "not a finished run of yours");
    fake_run_fini(&run);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("cli/run");
    TCase *tcase = tcase_create("all");
    tcase_add_test(tcase, a_dry_run_prints_the_objects);
    tcase_add_test(tcase, a_run_records_the_commit_of_what_it_is_sent);
    tcase_add_loop_test(tcase, mistakes_send_nothing, 0, ARRAY_LENGTH(mistakes));
    tcase_add_test(tcase, a_job_outlives_an_error_of_the_client);
    tcase_add_test(tcase, the_result_survives_a_restart_of_the_agent);
    tcase_add_test(tcase, results_are_fetched_after_the_last_pod_has_stopped);
    tcase_add_test(tcase, a_name_is_not_taken_from_a_run_with_other_files_than_have_come_back);
    tcase_add_test(tcase, a_name_is_not_taken_from_another_user);
    tcase_add_loop_test(tcase, a_run_that_loses_its_name_leaves_the_workspace_to_the_winner, 0, 2);
    tcase_add_loop_test(tcase, only_the_workspace_of_a_deleted_run_is_offered_for_deletion, 0, 4);
    tcase_add_test(tcase, a_secret_that_may_have_been_created_is_deleted);
    tcase_add_test(tcase, a_signal_ends_the_removal_of_earlier_runs);
    tcase_add_test(tcase, another_job_of_the_same_name_is_left_alone);
    tcase_add_loop_test(tcase, a_signal_during_its_creation_stops_the_job, 0, 2);
    tcase_add_loop_test(tcase, a_second_signal_prints_how_to_delete_the_job, 0, 2);
    tcase_add_loop_test(tcase, a_signal_that_leaves_a_pod_prints_how_to_delete_it, 0, 2);
    tcase_add_test(tcase, a_signal_before_its_creation_leaves_nothing);
    tcase_add_test(tcase, a_job_that_is_rejected_after_a_signal_leaves_nothing);
    tcase_add_loop_test(tcase, a_signal_ends_the_wait_for_an_earlier_workspace, 0, 2);
    tcase_add_test(tcase, a_creation_without_a_response_is_not_called_a_failure);
    tcase_add_loop_test(tcase, the_spellings_of_docker_work, 0, ARRAY_LENGTH(spellings));
    tcase_add_loop_test(tcase, a_missing_result_fails_the_run_and_keeps_it, 0,
                        ARRAY_LENGTH(unfetched));
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
