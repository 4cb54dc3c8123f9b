/* Tests `shoal context`, and that a directory does not go to another cluster unnoticed. */
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/text.h"
#include "model/encoding/json_field.h"
#include "src/cli/client/kubeconfig_file.h"
#include "src/cli/download/records.h"
#include "tests/unit/cli/fake.h"

#define CLUSTER(name, id, extensions)                                                              \
    "- {name: " name ", cluster: {server: 'https://" name "', extensions: [{name: "                \
    "shoal.dev/cluster, extension: {id: " id "}}" extensions "]}}\n"
#define CONTEXT(name, user) "- {name: " name ", context: {cluster: " name ", user: " user "}}\n"
#define TEMPORARY           ", {name: shoal.dev/previous, extension: {context: prod}}"
/* clang-format off */
#define CONFIG(local_id) \
    "clusters:\n" CLUSTER("prod", "p", "") CLUSTER("prod/m1", "p", "") \
        CLUSTER("staging", "s", "") CLUSTER("local", local_id, TEMPORARY) \
    "contexts:\n" CONTEXT("prod", "prod") CONTEXT("prod/m1", "prod") \
        CONTEXT("staging", "staging") CONTEXT("local", "local") \
    "users: [{name: prod, user: {token: a}}, {name: staging, user: {token: b}},\n" \
    "        {name: local, user: {token: c}}]\n" \
    "current-context: local\n"
/* clang-format on */
#define REACHED {.status = 403, .body = "{\"kind\":\"Status\",\"message\":\"reached\"}"}
#define SERVERS(id)                                                                                \
    {.request = "GET /shoal/v1/servers", .status = 200, .body = "{\"clusterId\":\"" id "\"}"}

/* Ends a command at its first request for the project. */
static const struct fake_exchange reached[] = {REACHED};

static void setup(void)
{
    fake_home = fake_directory();
    fake_kubeconfig_variable = fake_file("config", CONFIG("first"));
    (void)fake_file("compose.yaml", "{name: shop, services: {web: {image: 'web:1'}}}");
    ck_assert_int_eq(chdir(fake_directory()), 0);
}

static void expect_err(struct fake_run run, const char *part)
{
    EXPECT_HAS(run.err, part);
    fake_run_fini(&run);
}

static void use(const char *context)
{
    struct fake_run run = FAKE_RUN_ALONE("context", "use", context);
    ck_assert_msg(run.code == 0, "%s", run.err);
    fake_run_fini(&run);
}

static const char *environment(const char *name)
{
    return string_equal(name, "HOME") ? fake_home : NULL;
}

/* Writes what `shoal up` would; tests/cluster/13-local.sh checks that it does. */
static void deploy(const char *name, const char *id)
{
    buf_auto_t path = BUF_INIT, record = BUF_INIT;
    ck_assert(local_records_directory_path(environment, "clusters", ".", &path));
    buf_printf(&record, "[{\"id\":\"%s\",\"name\":\"%s (https://%s)\"}]", id, name, name);
    ck_assert_int_eq(local_records_write(buf_text(&path), buf_text(&record)), 0);
}

START_TEST(contexts_are_listed_and_chosen)
{
    use("staging");
    struct fake_run run = FAKE_RUN_ALONE("context", "ls");
    EXPECT_HAS(run.out, "*         staging   https://staging");
    EXPECT_HAS(run.out, "          prod      https://prod");
    EXPECT_HAS_NOT(run.out, "prod/m1");
    fake_run_fini(&run);
    expect_err(FAKE_RUN_ALONE("context", "use", "stage"), "\"stage\" does not exist");
    expect_err(FAKE_RUN_ALONE("context", "prod"), "shoal context use prod");
    expect_err(FAKE_RUN(reached, "get", "pods"), "reached");
    EXPECT_HAS(fake_server, "https://staging");
}
END_TEST

START_TEST(a_context_of_a_later_file_can_be_chosen)
{
    char paths[512];
    TEXT_FORMAT(paths, "%s:%s", fake_file("first", "current-context: prod"),
                fake_kubeconfig_variable);
    fake_kubeconfig_variable = paths;
    use("staging");
    expect_err(FAKE_RUN(reached, "down"), "Cluster: staging (https://staging)\n");
}
END_TEST

START_TEST(a_choice_without_effect_is_pointed_out)
{
    fake_server_variable = "unix:/socket";
    expect_err(FAKE_RUN_ALONE("context", "use", "prod"), "because $SHOAL_SERVER is set");
    fake_server_variable = fake_kubeconfig_variable = NULL;
    fake_runs_on_node = true;
    expect_err(FAKE_RUN_ALONE("context"), "because root on a node");
}
END_TEST

static const char *const changes[][5] = {
    {"up"},
    {"up", "--yes"},
    {"up", "-p", "other"},
    {"compose", "down", "-v"},
    {"down"},
    {"rollback"},
    {"rollback", "shop"},
    {"build"},
    {"pull"},
    {"restart", "-n", "default"},
    {"stop", "-n", "default"},
    {"start", "-n", "default"},
    {"rm", "-n", "default"},
    {"run", "web"},
    {"exec", "web", "true"},
    {"exec", "deployment/web", "true"},
    {"cp", "compose.yaml", "web:/"},
    {"scale", "deployment", "web", "--replicas=0"},
    {"set", "image", "deployment/web", "web=web:2"},
    {"rollout", "undo", "deployment/web"},
    {"delete", "pvc", "shop-dir-data"},
};

START_TEST(a_deployed_directory_does_not_go_to_another_cluster)
{
    deploy("local", "local");
    use("prod");
    struct fake_run run = fake_run_list(NULL, 0, changes[_i]);
    ck_assert_int_ne(run.code, 0);
    ck_assert_msg(string_has_prefix(run.err, "Cluster: prod (https://prod)\n"), "%s", run.err);
    EXPECT_HAS(run.err, "was deployed to local (https://local)");
    EXPECT_HAS(run.err, "add --context prod");
    fake_run_fini(&run);
}
END_TEST

START_TEST(the_record_belongs_to_the_directory_of_the_file)
{
    char file[256];
    deploy("local", "local");
    use("prod");
    ck_assert(symlink(".", "link") == 0 && chdir("/") == 0);
    TEXT_FORMAT(file, "%s/link/compose.yaml", fake_directory());
    expect_err(FAKE_RUN_ALONE("down", "-f", file), "add --context prod");
    expect_err(FAKE_RUN_ALONE("rollback", "-f", file, "-p", "shop"), "add --context prod");
    ck_assert(chdir(fake_directory()) == 0 && mkdir("sub", 0700) == 0 && chdir("sub") == 0);
    expect_err(FAKE_RUN_ALONE("rollback", "shop"), "add --context prod");
    expect_err(FAKE_RUN_ALONE("run", "--image=i"), "add --context prod");
    fake_input = "{name: shop, services: {web: {image: 'web:1'}}}";
    expect_err(FAKE_RUN_ALONE("down", "-f", "-"), "add --context prod");
    expect_err(FAKE_RUN(reached, "scale", "deployment/other", "--replicas=0"), "reached");
    (void)fake_file("compose.yaml", "services: {web: {image: $UNSET, ports: 1}}");
    expect_err(FAKE_RUN(reached, "rollback", "shop"), "reached");
    ck_assert(chdir("..") == 0 && rmdir("sub") == 0);
}
END_TEST

START_TEST(a_run_does_not_send_its_directory_to_another_cluster)
{
    ck_assert(mkdir("model", 0700) == 0 && chdir("model") == 0);
    expect_err(FAKE_RUN(reached, "run", "--image=i"), "Cluster: local (https://local)\n");
    use("prod");
    expect_err(FAKE_RUN_ALONE("run", "--image=i"), "add --context prod");
    expect_err(FAKE_RUN(reached, "run", "i"), "reached");
    ck_assert(chdir("..") == 0 && rmdir("model") == 0);
}
END_TEST

START_TEST(consent_is_needed_once)
{
    deploy("local", "local");
    use("prod");
    expect_err(FAKE_RUN(reached, "down", "--context", "prod"), "reached");
    expect_err(FAKE_RUN(reached, "down", "--dry-run"), "but not to this cluster");
    expect_err(FAKE_RUN(reached, "rollback", "--list"), "reached");
    expect_err(FAKE_RUN(reached, "cp", "-n", "default", "web:/file", "."), "reached");
    fake_input_terminal = true;
    fake_input = "n\n";
    expect_err(FAKE_RUN_ALONE("down"), "Cluster prod (https://prod): Use it for");
    fake_input = "y\n";
    expect_err(FAKE_RUN(reached, "down"), "reached");
    fake_input_terminal = false;
    const char *const known[] = {"prod", "prod/m1", "local"};
    for (size_t i = 0; i < ARRAY_LENGTH(known); i++) {
        use(known[i]);
        expect_err(FAKE_RUN(reached, "down"), "reached");
    }
}
END_TEST

START_TEST(a_new_local_cluster_is_the_same_but_a_reused_name_is_not)
{
    deploy("local", "local");
    (void)fake_file("config", CONFIG("second"));
    expect_err(FAKE_RUN(reached, "down"), "reached");
    deploy("prod", "p");
    (void)fake_file("config", "clusters:\n" CLUSTER("prod", "new", "") "contexts:\n" CONTEXT(
                                  "prod", "prod") "users: [{name: prod, user: {token: a}}]\n"
                                                  "current-context: prod\n");
    expect_err(FAKE_RUN_ALONE("down"), "has been created again");
}
END_TEST

START_TEST(a_node_is_asked_for_its_cluster)
{
    static const struct fake_exchange same[] = {SERVERS("p"), REACHED}, other[] = {SERVERS("s")};
    deploy("prod", "p");
    fake_kubeconfig_variable = NULL;
    expect_err(FAKE_RUN(same, "down"), "(this node)");
    expect_err(FAKE_RUN(other, "down"), "add --server " CLI_SERVER_DEFAULT);
    expect_err(FAKE_RUN(reached, "down", "--server", CLI_SERVER_DEFAULT), "reached");
}
END_TEST

START_TEST(removing_the_local_cluster_selects_no_other)
{
    json_auto_t *config = NULL;
    const char *const selected[][2] = {{"local", ""}, {"staging", "staging"}};
    use(selected[_i][0]);
    ck_assert_int_eq(kubeconfig_read(fake_kubeconfig_variable, &config, &ERROR_INIT), 0);
    ck_assert_int_eq(kubeconfig_merge_temporary(config, NULL, "local", &ERROR_INIT), 0);
    ck_assert_str_eq(field_text(config, "current-context"), selected[_i][1]);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("cli/contexts");
    TCase *tcase = tcase_create("all");
    tcase_add_checked_fixture(tcase, setup, NULL);
    tcase_add_test(tcase, contexts_are_listed_and_chosen);
    tcase_add_test(tcase, a_context_of_a_later_file_can_be_chosen);
    tcase_add_test(tcase, a_choice_without_effect_is_pointed_out);
    tcase_add_loop_test(tcase, a_deployed_directory_does_not_go_to_another_cluster, 0,
                        ARRAY_LENGTH(changes));
    tcase_add_test(tcase, the_record_belongs_to_the_directory_of_the_file);
    tcase_add_test(tcase, a_run_does_not_send_its_directory_to_another_cluster);
    tcase_add_test(tcase, consent_is_needed_once);
    tcase_add_test(tcase, a_new_local_cluster_is_the_same_but_a_reused_name_is_not);
    tcase_add_test(tcase, a_node_is_asked_for_its_cluster);
    tcase_add_loop_test(tcase, removing_the_local_cluster_selects_no_other, 0, 2);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
