/* Tests what `up`, `rollback` and `restart` claim about a Compose project, and what they leave. */
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "base/status/cause.h"
#include "base/text.h"
#include "tests/unit/cli/cluster.h"
#include "tests/unit/cli/fake.h"

#define EXPECT_NO_MATCH(text, regex)                                                               \
    do {                                                                                           \
        const char *actual = (text);                                                               \
        ck_assert_msg(!text_matches(actual, regex), "/%s/ in:\n%.3000s", regex, actual);           \
    } while (0)
#define FAILS(...) shoal_exits(1, 1, NULL, __VA_ARGS__)

static const char *failing_image; /* Its containers exit with 1. */
static boot_ms_t listens_boot_ms; /* Until then, containers refuse connections. */

static bool mentions(const struct effect *effect, const char *text)
{
    return memmem(effect->body.data, effect->body.size_bytes, text, strlen(text)) != NULL;
}

/* The image of a service is "img/SERVICE:TAG". That of "migrate" exits. */
static void on_pod_effect(const struct effect *effect)
{
    static const char *const images[] = {"img/api", "img/db", "img/migrate", "img/my-worker"};
    static struct wire_container_status container;
    static struct core_pod pod;
    if (effect->kind != EFFECT_POD_START)
        return;
    const bool fails = failing_image != NULL && mentions(effect, failing_image);
    const bool runs = !fails && !mentions(effect, "img/migrate");
    container = (struct wire_container_status){.state = runs ? WIRE_CONTAINER_STATE_RUNNING
                                                             : WIRE_CONTAINER_STATE_TERMINATED,
                                               .ready = runs,
                                               .exit_code = fails};
    for (size_t i = 0; i < ARRAY_LENGTH(images); i++)
        if (mentions(effect, images[i]))
            container.name = bytes_of_string(images[i] + strlen("img/"));
    pod = (struct core_pod){.state = runs    ? WIRE_ASSIGNMENT_STATE_RUNNING
                                     : fails ? WIRE_ASSIGNMENT_STATE_FAILED
                                             : WIRE_ASSIGNMENT_STATE_SUCCEEDED,
                            .ready = runs,
                            .containers = &container,
                            .containers_count = 1};
    nodes[cluster_running_node()].rig.pods_become = &pod;
}

static int dial(void *context, const uint8_t pod_uid[static 16], uint16_t port, bool tls,
                const struct api_dial_callbacks *callbacks, void **ret_dial, struct error *error)
{
    return error_set_cause(
        error, ERROR_UNAVAILABLE,
        cluster_boot_ms < listens_boot_ms ? CAUSE_CONNECTION_REFUSED : CAUSE_NONE, "no response");
}

static int pull(void *context, const char *namespace_name, const char *image,
                void (*on_progress)(void *user, const struct api_pull *state), void *user,
                void **ret_pull, struct error *error)
{
    return error_set(error, ERROR_UNAVAILABLE, "no registry");
}

static int open_blob(void *context, const struct api_blob_request *request,
                     void (*on_more)(void *user), void *user, void **ret_blob, struct error *error)
{
    return error_set(error, ERROR_NOT_FOUND, "no image");
}

static void write_project(const char *format, ...) __attribute__((format(printf, 1, 2)));
static void write_project(const char *format, ...)
{
    ck_assert_int_eq(chdir(fake_directory()), 0);
    FILE *file = fopen("compose.yaml", "we");
    va_list arguments;
    va_start(arguments, format);
    fputs("name: shop\n", file);
    vfprintf(file, format, arguments);
    va_end(arguments);
    ck_assert_int_eq(fclose(file), 0);
    for (int n = 1; n <= NODES; n++) {
        nodes[n].rig.on_pod_effect = on_pod_effect;
        nodes[n].rig.host.dial.open_exposed = dial;
        nodes[n].rig.host.images.blob_open = open_blob;
        nodes[n].rig.host.images.pull = pull;
    }
}

START_TEST(messages_name_what_the_file_names)
{
    static const char file[] =
        "services: {my_worker: {image: 'img/my-worker:1', environment: [A=b],"
        "  ports: ['%d:80'], volumes: ['data:/data']}}\n"
        "volumes: {data: {}}";
    write_project(file, 8081);
    EXPECT_MATCH(SHOAL(1, "up"), "volume data created\nservice my_worker created\n"
                                 "service my_worker ready \\(no health check\\)\n\nSERVICE");
    write_project(file, 8082);
    EXPECT_MATCH(SHOAL(1, "up"),
                 "service my_worker unchanged\nports of service my_worker configured\n\nSERVICE");
    EXPECT_MATCH(SHOAL(1, "status"), "service my-worker \\(shop\\) +1/1");
    EXPECT_MATCH(SHOAL(1, "why my_worker"), "REPLICA");
    const char *output = SHOAL(1, "down");
    EXPECT_MATCH(output, "service my_worker deleted\nvolume data kept");
    EXPECT_NO_MATCH(output, "[a-z]/[a-z]+[^ ]* deleted");
}
END_TEST

START_TEST(a_problem_names_the_service_and_its_setting)
{
    write_project("services: {api: {image: 'img/api:1', deploy: {placement: {constraints: "
                  "[node.labels.disk == ssd]}}}}");
    const char *output = FAILS("up");
    EXPECT_MATCH(output, "do not match deploy.placement.constraints.*run: shoal why api\n");
    EXPECT_MATCH(SHOAL(1, "status"), "service api \\(shop\\): .*Hint: .*`deploy.placement`");
    EXPECT_NO_MATCH(SHOAL(1, "status"), "deployment|ffinity");
    EXPECT_NO_MATCH(SHOAL(1, "why api"), "ffinity");
}
END_TEST

#define WITH_SCHEDULE                                                                              \
    "services:\n"                                                                                  \
    "  api: {image: 'img/api:%d', mem_reservation: %dg}\n"                                         \
    "  nightly: {image: 'img/api:%d', volumes: ['data:/data'], x-shoal: {schedule: '0 0 29 2 "     \
    "*'}}\n"                                                                                       \
    "volumes: {data: {}}"

START_TEST(a_container_that_has_run_throughout_counts_after_a_reversal)
{
    write_project("services: {api: {image: 'img/api:1'}}");
    SHOAL(1, "up");
    write_project("services: {api: {image: 'img/api:1', mem_reservation: 100g}}");
    EXPECT_MATCH(FAILS("up"), "service api configured\nservice api ready.*Reverting");
}
END_TEST

START_TEST(a_suggested_command_goes_to_the_same_cluster)
{
    write_project("services: {api: {image: 'img/api:1', volumes: ['v:/v']}}\nvolumes: {v: {}}");
    SHOAL(1, "up");
    write_project("services: {api: {image: 'img/api:1', mem_reservation: 100g}}");
    EXPECT_MATCH(FAILS("up --keep-failed --server unix:/other"),
                 "run: shoal rollback shop -n default --server unix:/other\n");
    EXPECT_MATCH(SHOAL(1, "down --server unix:/other"),
                 "`shoal down --volumes --server unix:/other`");
}
END_TEST

/* The second time, the service that fails is unchanged. */
START_TEST(a_failed_up_leaves_the_schedule_alone)
{
    write_project(WITH_SCHEDULE, 1, 1, 1);
    EXPECT_MATCH(SHOAL(1, "up"), "service nightly scheduled; not checked until it runs");
    write_project(WITH_SCHEDULE, 2, 100, 2);
    EXPECT_MATCH(FAILS(_i == 0 ? "up" : "up --keep-failed"),
                 "nightly was left as it is, because api failed.*not ready: api;");
    EXPECT_MATCH(FAILS("up"), "nightly was left as it is");
    EXPECT_NO_MATCH(SHOAL(1, "get cronjob nightly -o yaml"), "img/api:2");
}
END_TEST

/* The port conflict shows only after all services have been applied. */
START_TEST(an_image_that_has_not_run_is_reverted)
{
    static const char file[] = "services:\n"
                               "  api: {image: 'img/api:1', ports: ['%d:80']}\n"
                               "  db: {image: 'img/db:%d', volumes: ['data:/data'], %s}\n"
                               "volumes: {data: {}}";
    static const char *const settings[] = {"x-shoal: {schedule: '0 0 29 2 *'}", "scale: 0",
                                           "scale: 1"};
    SHOAL(1, "create deployment other --image img/api:1");
    SHOAL(1, "expose deployment/other --port 8082 --type LoadBalancer");
    write_project(file, 8081, 1, settings[_i]);
    SHOAL(1, "up");
    write_project(file, 8082, 2, settings[_i]);
    const bool has_run = _i == 2;
    ck_assert_int_eq(text_matches(FAILS("up"), "db keeps its new image"), has_run);
    ck_assert_int_eq(
        text_matches(SHOAL(1, "get cronjobs,deployments -o yaml"), "image: .?img/db:2"), has_run);
}
END_TEST

#define WITH_MIGRATION                                                                             \
    "services:\n"                                                                                  \
    "  migrate: {image: 'img/migrate:%d'}\n"                                                       \
    "  api: {image: 'img/api:%d', restart: 'no',\n"                                                \
    "        depends_on: {migrate: {condition: service_completed_successfully}}}"

START_TEST(a_reversal_names_the_migration_that_it_does_not_undo)
{
    write_project(WITH_MIGRATION, 1, 1);
    SHOAL(1, "up");
    write_project(WITH_MIGRATION, 2, 2);
    failing_image = "img/api:2";
    EXPECT_MATCH(FAILS("up"), "Service migrate is not reverted.*Reverting");
}
END_TEST

/* 0.4.0 has deployed such a service as a Job. */
START_TEST(a_job_runs_until_its_deployment_can_start)
{
    static const char file[] =
        "services:\n"
        "  migrate: {image: 'img/migrate:%d'}\n"
        "  db: {image: 'img/db:1'}\n"
        "  api: {image: 'img/api:1', %s, volumes: ['data:/data'],\n"
        "        depends_on: {migrate: {condition: service_completed_successfully}}}\n"
        "volumes: {data: {}}";
    write_project(file, 1, "deploy: {mode: replicated-job}");
    SHOAL(1, "up");
    write_project(file, 2, "restart: on-failure");
    failing_image = "img/migrate:2";
    EXPECT_MATCH(FAILS("up"), "service api was left as it is");
    EXPECT_MATCH(SHOAL(1, "get jobs -o name"), "job.batch/api");
    failing_image = NULL;
    EXPECT_MATCH(SHOAL(1, "up"), "migrate completed\nservice api deleted\nservice api created");
}
END_TEST

START_TEST(jobs_that_share_a_volume_run_until_their_deployments_can_start)
{
    static const char file[] =
        "services:\n"
        "  migrate: {image: 'img/migrate:%d'}\n"
        "  api: &api {image: 'img/api:1', %s, volumes: ['data:/data'],\n"
        "             depends_on: {migrate: {condition: service_completed_successfully}}}\n"
        "  worker: *api\n"
        "volumes: {data: {}}";
    write_project(file, 1, "deploy: {mode: replicated-job}");
    SHOAL(1, "up");
    write_project(file, 2, "restart: on-failure");
    failing_image = "img/migrate:2";
    EXPECT_NO_MATCH(FAILS("up"), "service (api|worker) deleted");
    EXPECT_MATCH(SHOAL(1, "get jobs -o name"), "job.batch/api.*job.batch/worker");
}
END_TEST

START_TEST(a_job_runs_on_although_a_new_service_shares_its_volume)
{
    static const char file[] =
        "services:\n"
        "  migrate: {image: 'img/migrate:%d'}\n"
        "  api: {image: 'img/api:1', %s, volumes: ['data:/data'],\n"
        "        depends_on: {migrate: {condition: service_completed_successfully}}}\n"
        "  db: {image: 'img/db:1', volumes: ['data:/data'], profiles: [%s]}\n"
        "volumes: {data: {}}";
    write_project(file, 1, "deploy: {mode: replicated-job}", "tools");
    SHOAL(1, "up");
    write_project(file, 2, "restart: on-failure", "");
    failing_image = "img/migrate:2";
    EXPECT_NO_MATCH(FAILS("up"), "service api deleted");
    EXPECT_MATCH(SHOAL(1, "get jobs -o name"), "job.batch/api");
}
END_TEST

START_TEST(a_rollback_continues_if_only_the_earlier_migration_fails)
{
    write_project(WITH_MIGRATION, 1, 1);
    SHOAL(1, "up");
    write_project(WITH_MIGRATION, 2, 2);
    SHOAL(1, "up");
    failing_image = "img/migrate:1";
    EXPECT_MATCH(FAILS("rollback"), "api ready.*earlier version of service migrate has failed");
    EXPECT_MATCH(SHOAL(1, "rollback --list"), "\n3 [^\n]* unverified ");
    SHOAL(1, "up");
    failing_image = ":1";
    EXPECT_MATCH(FAILS("rollback --to-revision 1"), "not ready: migrate, api");
}
END_TEST

START_TEST(restart_waits_until_the_service_listens)
{
    write_project(
        "services: {api: {image: 'img/api:1', ports: ['8081:80'], volumes: ['data:/d']}}\n"
        "volumes: {data: {}}");
    SHOAL(1, "up");
    listens_boot_ms = cluster_boot_ms + 20000;
    EXPECT_MATCH(SHOAL(1, "restart api"), "service api ready");
    ck_assert_uint_ge(cluster_boot_ms, listens_boot_ms);
    listens_boot_ms = UINT64_MAX;
    EXPECT_MATCH(FAILS("restart"), "api is not ready: nothing listens on port 80");
}
END_TEST

START_TEST(a_reversal_waits_until_the_service_listens)
{
    static const char file[] =
        "services: {api: {image: 'img/api:%d', ports: ['8081:80'], volumes: ['data:/d']}}\n"
        "volumes: {data: {}}";
    write_project(file, 1);
    SHOAL(1, "up");
    write_project(file, 2);
    listens_boot_ms = cluster_boot_ms + 100000; /* The new version gets a minute. */
    const char *output = FAILS("up");
    EXPECT_MATCH(output, "service api ready");
    EXPECT_NO_MATCH(output, "URL|not fully restored");
    ck_assert_uint_ge(cluster_boot_ms, listens_boot_ms);
    listens_boot_ms = UINT64_MAX;
    EXPECT_MATCH(FAILS("up"), "the earlier version is not fully restored");
}
END_TEST

START_TEST(the_rollback_of_one_service_waits_until_it_listens)
{
    static const char file[] =
        "services: {api: {image: 'img/api:%d', ports: ['8081:80'], volumes: ['data:/d']}}\n"
        "volumes: {data: {}}";
    for (int version = 1; version <= 2; version++) {
        write_project(file, version);
        SHOAL(1, "up");
    }
    listens_boot_ms = cluster_boot_ms + 20000;
    EXPECT_MATCH(SHOAL(1, "rollback api"), "service api rolled back\nservice api ready");
    ck_assert_uint_ge(cluster_boot_ms, listens_boot_ms);
    EXPECT_MATCH(SHOAL(1, "get pods -o yaml"), "img/api:1");
    /* The present revision replaces no pod, so the old one must count. */
    EXPECT_MATCH(SHOAL(1, "rollback api --to-revision 3"), "service api ready");
}
END_TEST

START_TEST(what_was_not_observed_is_not_checked)
{
    write_project("services: {db: {image: 'img/db:1', ports: ['5432:5432']}, "
                  "api: {image: 'img/api:1', scale: 0}}");
    EXPECT_MATCH(SHOAL(1, "up --dry-run"), "Not checked: whether the services start");
    const char *output = SHOAL(1, "up");
    EXPECT_MATCH(output, "service api not checked");
    EXPECT_MATCH(output, "Not checked: whether a server responds at tcp://[^ ]*:5432\n");
    EXPECT_MATCH(SHOAL(1, "up --wait=false --force-recreate db"), "Not checked: the start of db,");
    EXPECT_NO_MATCH(SHOAL(1, "up --dry-run --pull always db"), "db unchanged");
}
END_TEST

START_TEST(a_revision_of_one_service_has_the_policies_of_its_neighbors)
{
    static const char file[] = "services:\n"
                               "  db: {image: 'img/db:1', networks: [back]}\n"
                               "  api: {image: 'img/api:%d', networks: [%s]}\n"
                               "networks: {back: {}, front: {}}";
    static const char query[] = "get networkpolicies -o jsonpath={.items[*].spec}";
    write_project(file, 1, _i == 0 ? "front" : "back");
    SHOAL(1, "up");
    write_project(file, 1, "front, back");
    SHOAL(1, "up api");
    MEM_AUTO char *before = mem_strdup(SHOAL(1, query));
    write_project(file, 2, "front");
    SHOAL(1, "up");
    SHOAL(1, "rollback");
    ck_assert_str_eq(SHOAL(1, query), before);
}
END_TEST

int main(void)
{
    TCase *tcase = tcase_create("all");
    tcase_add_test(tcase, messages_name_what_the_file_names);
    tcase_add_test(tcase, a_problem_names_the_service_and_its_setting);
    tcase_add_test(tcase, a_container_that_has_run_throughout_counts_after_a_reversal);
    tcase_add_test(tcase, a_suggested_command_goes_to_the_same_cluster);
    tcase_add_loop_test(tcase, a_failed_up_leaves_the_schedule_alone, 0, 2);
    tcase_add_loop_test(tcase, an_image_that_has_not_run_is_reverted, 0, 3);
    tcase_add_test(tcase, a_reversal_names_the_migration_that_it_does_not_undo);
    tcase_add_test(tcase, a_job_runs_until_its_deployment_can_start);
    tcase_add_test(tcase, jobs_that_share_a_volume_run_until_their_deployments_can_start);
    tcase_add_test(tcase, a_job_runs_on_although_a_new_service_shares_its_volume);
    tcase_add_test(tcase, a_rollback_continues_if_only_the_earlier_migration_fails);
    tcase_add_test(tcase, restart_waits_until_the_service_listens);
    tcase_add_test(tcase, a_reversal_waits_until_the_service_listens);
    tcase_add_test(tcase, the_rollback_of_one_service_waits_until_it_listens);
    tcase_add_test(tcase, what_was_not_observed_is_not_checked);
    tcase_add_loop_test(tcase, a_revision_of_one_service_has_the_policies_of_its_neighbors, 0, 2);
    return cluster_main("cli/cluster_project", tcase);
}
