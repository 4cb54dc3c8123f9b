/* Tests the choice of an agent from a kubeconfig, failover, and `shoal kubeconfig merge`. */
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/text.h"
#include "os/file.h"
#include "tests/lib/privileges.h"
#include "tests/unit/cli/fake.h"

#define SHOAL_CONFIG                                                                               \
    "clusters:\n"                                                                                  \
    "- {name: m1, cluster: {server: 'https://m1', certificate-authority-data: QQ==}}\n"            \
    "- {name: m2, cluster: {server: 'https://m2', certificate-authority-data: QQ==}}\n"            \
    "contexts:\n"                                                                                  \
    "- {name: m1, context: {cluster: m1, user: alice}}\n"                                          \
    "- {name: m2, context: {cluster: m2, user: alice, namespace: shop}}\n"                         \
    "users: [{name: alice, user: {token: t0ken, exec: {command: evil}}}]\n"                        \
    "current-context: m2\n"
#define OTHER_CONFIG                                                                               \
    "clusters: [{name: eks, cluster: {server: 'https://eks', certificate-authority-data: "         \
    "Qg==}}]\n"                                                                                    \
    "contexts: [{name: eks, context: {cluster: eks, user: eks}}]\n"                                \
    "users: [{name: eks, user: {exec: {command: aws}}}]\n"                                         \
    "preferences: {colors: true}\n"                                                                \
    "current-context: eks\n"
#define NO_PODS "{\"kind\":\"PodList\",\"items\":[]}"

static const struct fake_exchange any_list[] = {{.status = 200, .body = NO_PODS}};

static void expect_success(struct fake_run run)
{
    ck_assert_msg(run.code == 0, "%s", run.err);
    fake_run_fini(&run);
}

static void expect_failure(struct fake_run run, const char *message)
{
    ck_assert_int_ne(run.code, 0);
    EXPECT_HAS(run.err, message);
    fake_run_fini(&run);
}

static const char *both_files(const char *first, const char *second)
{
    static char paths[512];
    TEXT_FORMAT(paths, "%s:%s/missing:%s", fake_file("first", first), fake_directory(),
                fake_file("second", second));
    return paths;
}

START_TEST(a_context_gives_the_servers_of_its_cluster_only)
{
    fake_kubeconfig_variable = both_files(SHOAL_CONFIG, OTHER_CONFIG);
    expect_success(FAKE_RUN(any_list, "get", "pods"));
    ck_assert_str_eq(fake_server, "https://m2 https://m1 token=t0ken name=shoal.internal");
    expect_success(FAKE_RUN(any_list, "--context", "m1", "get", "pods"));
    ck_assert_str_eq(fake_server, "https://m1 https://m2 token=t0ken");
    fake_server_variable = "unix:/socket";
    expect_success(FAKE_RUN(any_list, "get", "pods"));
    ck_assert_str_eq(fake_server, "unix:/socket");
}
END_TEST

START_TEST(unusable_contexts_are_explained)
{
    fake_kubeconfig_variable = both_files(OTHER_CONFIG, SHOAL_CONFIG);
    expect_failure(FAKE_RUN_ALONE("get", "pods"), "context \"eks\": its user has no token");
    expect_failure(FAKE_RUN_ALONE("get", "pods", "--context", "x"), "\"x\" does not exist");
    expect_failure(FAKE_RUN_ALONE("get", "pods", "--kubeconfig", "/missing"), "cannot read");
    expect_failure(FAKE_RUN_ALONE("get", "pods", "--kubeconfig", fake_file("list", "[1]")),
                   "not a kubeconfig");
    expect_failure(FAKE_RUN_ALONE("get", "pods", "--context", "m1", "--server", "a"), "combined");
}
END_TEST

START_TEST(the_namespace_of_the_context_is_the_default)
{
    static const struct fake_exchange in_shop[] = {
        {.request = "GET /api/v1/namespaces/shop/pods", .status = 200, .body = NO_PODS}};
    static const struct fake_exchange elsewhere[] = {
        {.request = "GET /api/v1/namespaces/lab/pods", .status = 200, .body = NO_PODS}};
    fake_kubeconfig_variable = fake_file("config", SHOAL_CONFIG);
    expect_success(FAKE_RUN(in_shop, "get", "pods", "-o", "name"));
    expect_success(FAKE_RUN(elsewhere, "get", "pods", "-o", "name", "-n", "lab"));
}
END_TEST

START_TEST(only_a_read_is_repeated_at_another_node)
{
    static const struct fake_exchange read[] = {{.hang_up = true},
                                                {.status = 200, .body = NO_PODS}};
    static const struct fake_exchange write[] = {{.hang_up = true}};
    fake_kubeconfig_variable = fake_file("config", SHOAL_CONFIG);
    expect_success(FAKE_RUN(read, "get", "pods"));
    expect_failure(FAKE_RUN(write, "access", "create", "bob", "--role", "view"), "https://m2");
}
END_TEST

START_TEST(a_node_is_never_chosen_implicitly_to_leave)
{
    static const struct fake_exchange denied[] = {{.status = 401}};
    const char *file = fake_file("config", SHOAL_CONFIG);
    expect_failure(FAKE_RUN_ALONE("leave", "--kubeconfig", file), "acts on one node");
    fake_kubeconfig_variable = file;
    expect_failure(FAKE_RUN(denied, "leave"), "expired");
    ck_assert_str_eq(fake_server, CLI_SERVER_DEFAULT);
    expect_success(FAKE_RUN_ALONE("kubeconfig", "merge", file));
    expect_failure(FAKE_RUN_ALONE("leave", "--context", "shoal"), "acts on one node");
    expect_failure(FAKE_RUN(denied, "leave", "--context", "shoal/m1"), "expired");
    ck_assert_str_eq(fake_server, "https://m1 token=t0ken");
}
END_TEST

START_TEST(merging_keeps_other_entries_and_can_be_repeated)
{
    struct error error = ERROR_INIT;
    struct buf once = BUF_INIT, twice = BUF_INIT;
    struct stat status;
    const char *file = fake_kubeconfig_variable = fake_file("config", OTHER_CONFIG);
    fake_input = SHOAL_CONFIG;
    expect_success(FAKE_RUN_ALONE("kubeconfig", "merge", "-"));
    ck_assert_int_eq(file_read_optional(file, 65536, &once, &error), 0);
    EXPECT_HAS(buf_text(&once), "command: aws");
    EXPECT_HAS(buf_text(&once), "colors: true");
    EXPECT_HAS_NOT(buf_text(&once), "evil");
    ck_assert(stat(file, &status) == 0 && (status.st_mode & 0777) == 0600);
    expect_success(FAKE_RUN(any_list, "get", "pods"));
    ck_assert_str_eq(fake_server, "https://m2 https://m1 token=t0ken name=shoal.internal");
    expect_success(FAKE_RUN_ALONE("kubeconfig", "merge", "-"));
    expect_failure(FAKE_RUN_ALONE("kubeconfig", "merge", "-", "--name", "eks"), "another cluster");
    fake_input = "";
    expect_failure(FAKE_RUN_ALONE("kubeconfig", "merge", "-"), "not the output");
    ck_assert_int_eq(file_read_optional(file, 65536, &twice, &error), 0);
    ck_assert_str_eq(buf_text(&once), buf_text(&twice));
    buf_fini(&once);
    buf_fini(&twice);
}
END_TEST

START_TEST(merging_respects_a_lock_and_a_damaged_file)
{
    fake_input = SHOAL_CONFIG;
    (void)fake_file("locked.lock", "");
    expect_failure(FAKE_RUN_ALONE("kubeconfig", "merge", "-", "--into", fake_file("locked", "")),
                   "locked.lock");
    expect_failure(FAKE_RUN_ALONE("kubeconfig", "merge", "-", "--into", fake_file("bad", "a: [")),
                   "bad: ");
}
END_TEST

/* A cluster that was restored from another's backup has the same certificate authority. */
START_TEST(a_token_is_not_sent_to_a_cluster_that_shares_the_authority)
{
    fake_kubeconfig_variable = both_files(
        SHOAL_CONFIG,
        "clusters: [{name: c, cluster: {server: 'https://c', certificate-authority-data: QQ==}}]\n"
        "contexts: [{name: c, context: {cluster: c, user: bob}}]\n");
    expect_success(FAKE_RUN(any_list, "--context", "m1", "get", "pods"));
    ck_assert_str_eq(fake_server, "https://m1 https://m2 token=t0ken");
}
END_TEST

START_TEST(an_alias_of_the_shared_context_is_not_a_node)
{
    fake_input = SHOAL_CONFIG;
    fake_kubeconfig_variable =
        fake_file("config", "contexts: [{name: dev, context: {cluster: prod, user: prod}}]\n");
    expect_success(FAKE_RUN_ALONE("kubeconfig", "merge", "-", "--name", "prod"));
    expect_failure(FAKE_RUN_ALONE("leave", "--context", "dev"), "acts on one node");
    expect_failure(FAKE_RUN_ALONE("admin", "set-aside", "list", "--context", "prod"),
                   "acts on one node");
}
END_TEST

/* OpenShift names its contexts NAMESPACE/SERVER/USER. */
START_TEST(merging_leaves_other_clusters_alone)
{
    struct error error = ERROR_INIT;
    struct buf text = BUF_INIT;
    const char *file = fake_kubeconfig_variable =
        fake_file("config", "contexts: [{name: shoal/api/me, context: {cluster: api, user: me}}]");
    fake_input = SHOAL_CONFIG;
    expect_success(FAKE_RUN_ALONE("kubeconfig", "merge", "-"));
    fake_input = "clusters:\n"
                 "- {name: m3, cluster: {server: 'https://m3', certificate-authority-data: QQ==}}\n"
                 "- {name: eks, cluster: {server: 'https://e', certificate-authority-data: Qg==}}\n"
                 "contexts: [{name: m3, context: {cluster: m3, user: alice}}]\n"
                 "users: [{name: alice, user: {token: t0ken}}]\n"
                 "current-context: m3\n";
    expect_success(FAKE_RUN_ALONE("kubeconfig", "merge", "-"));
    ck_assert_int_eq(file_read_optional(file, 65536, &text, &error), 0);
    EXPECT_HAS(buf_text(&text), "shoal/api/me");
    EXPECT_HAS(buf_text(&text), "shoal/m3");
    EXPECT_HAS_NOT(buf_text(&text), "m1");
    EXPECT_HAS_NOT(buf_text(&text), "eks");
    buf_fini(&text);
}
END_TEST

#define CLUSTER_CONFIG(authority, id, extensions)                                                  \
    "clusters:\n"                                                                                  \
    "- name: shoal\n"                                                                              \
    "  cluster: {server: 'https://m1', certificate-authority-data: " authority ", extensions:\n"   \
    "    [{name: shoal.dev/cluster, extension: {id: " id "}}" extensions "]}\n"                    \
    "contexts: [{name: shoal, context: {cluster: shoal, user: shoal}}]\n"                          \
    "users: [{name: shoal, user: {token: t0ken}}]\n"                                               \
    "current-context: shoal\n"

static bool file_has(const char *path, const char *part)
{
    struct error error = ERROR_INIT;
    struct buf text = BUF_INIT;
    ck_assert_int_eq(file_read_optional(path, 65536, &text, &error), 0);
    bool has = strstr(buf_text(&text), part) != NULL;
    buf_fini(&text);
    return has;
}

START_TEST(ssh_destinations_outlast_a_new_authority_but_not_the_cluster)
{
    const char *file = fake_kubeconfig_variable = fake_file(
        "config", CLUSTER_CONFIG("QQ==", "one", ", {name: shoal.dev/ssh, extension: {a: me@m1}}"));
    const char *const rotations[] = {CLUSTER_CONFIG("Qg==", "one", ""),
                                     CLUSTER_CONFIG("Qw==", "one", "")};
    for (size_t i = 0; i < 2; i++) {
        fake_input = rotations[i];
        expect_failure(FAKE_RUN_ALONE("kubeconfig", "merge", "-"), "new certificate authority");
        expect_success(FAKE_RUN_ALONE("kubeconfig", "merge", "-", "--replace"));
        ck_assert(file_has(file, "me@m1"));
    }
    fake_input = CLUSTER_CONFIG("RA==", "two", "");
    expect_failure(FAKE_RUN_ALONE("kubeconfig", "merge", "-"), "belongs to another cluster");
    expect_success(FAKE_RUN_ALONE("kubeconfig", "merge", "-", "--replace"));
    ck_assert(!file_has(file, "me@m1"));
}
END_TEST

START_TEST(merging_keeps_the_owner_and_replaces_only_files)
{
    struct stat before, after;
    const char *file = fake_kubeconfig_variable = fake_file("config", "");
    fake_input = SHOAL_CONFIG;
    ck_assert(!test_is_privileged("files of other users") || chown(file, 1000, 1000) == 0);
    ck_assert_int_eq(stat(file, &before), 0);
    expect_success(FAKE_RUN_ALONE("kubeconfig", "merge", "-"));
    ck_assert(stat(file, &after) == 0 && after.st_uid == before.st_uid);
    expect_failure(FAKE_RUN_ALONE("kubeconfig", "merge", "-", "--kubeconfig", file), "--into");
    expect_failure(FAKE_RUN_ALONE("kubeconfig", "merge", "-", "--into", fake_directory()),
                   "not a regular file");
}
END_TEST

START_TEST(impersonation_is_not_ignored)
{
    fake_kubeconfig_variable =
        both_files("users: [{name: alice, user: {token: t0ken, as: bob}}]", SHOAL_CONFIG);
    expect_failure(FAKE_RUN_ALONE("get", "pods"), "impersonation");
}
END_TEST

START_TEST(the_client_only_build_has_no_local_agent)
{
    fake_program.agent_binary = NULL;
    struct fake_run run = fake_run_list(NULL, 0, (const char *const[]){"get", "pods", NULL});
    ck_assert_ptr_nonnull(strstr(run.err, "no cluster is configured"));
    fake_run_fini(&run);
    run = fake_run_list(NULL, 0, (const char *const[]){"leave", NULL});
    ck_assert_ptr_nonnull(strstr(run.err, "acts on one node"));
    fake_run_fini(&run);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("cli/kubeconfig");
    TCase *tcase = tcase_create("all");
    tcase_add_test(tcase, a_context_gives_the_servers_of_its_cluster_only);
    tcase_add_test(tcase, unusable_contexts_are_explained);
    tcase_add_test(tcase, the_namespace_of_the_context_is_the_default);
    tcase_add_test(tcase, only_a_read_is_repeated_at_another_node);
    tcase_add_test(tcase, a_node_is_never_chosen_implicitly_to_leave);
    tcase_add_test(tcase, ssh_destinations_outlast_a_new_authority_but_not_the_cluster);
    tcase_add_test(tcase, merging_keeps_other_entries_and_can_be_repeated);
    tcase_add_test(tcase, merging_respects_a_lock_and_a_damaged_file);
    tcase_add_test(tcase, a_token_is_not_sent_to_a_cluster_that_shares_the_authority);
    tcase_add_test(tcase, an_alias_of_the_shared_context_is_not_a_node);
    tcase_add_test(tcase, merging_leaves_other_clusters_alone);
    tcase_add_test(tcase, merging_keeps_the_owner_and_replaces_only_files);
    tcase_add_test(tcase, impersonation_is_not_ignored);
    tcase_add_test(tcase, the_client_only_build_has_no_local_agent);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
