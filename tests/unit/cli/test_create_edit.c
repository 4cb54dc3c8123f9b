/* Tests the requests and output of `diff`, `edit`, `wait`, `explain`, `apply --prune` and `delete
 * -l`. */
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "tests/unit/cli/fake.h"
#include "tests/unit/cli/objects.h"

#define CONFIGMAPS "/api/v1/namespaces/default/configmaps"
#define CONFIG(version, color)                                                                     \
    "{\"apiVersion\":\"v1\",\"kind\":\"ConfigMap\",\"metadata\":{\"name\":\"c\",\"namespace\":"    \
    "\"default\",\"resourceVersion\":\"" version "\"},\"data\":{\"a\":\"1\",\"color\":\"" color    \
    "\"}}"
#define MANIFEST                                                                                   \
    "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: c}\ndata: {a: '1', color: red}\n"

START_TEST(test_diff)
{
    static const struct fake_exchange script[] = {
        {.request = "GET " CONFIGMAPS "/c", .status = 200, .body = CONFIG("7", "blue")},
        {.request = "PATCH " CONFIGMAPS
                    "/c?fieldManager=shoal&fieldValidation=Strict&force=true&dryRun=All",
         .contains = "\"red\"",
         .status = 200,
         .body = CONFIG("8", "red")},
    };
    fake_input = MANIFEST;
    struct fake_run run = FAKE_RUN(script, "diff", "-f", "-");
    ck_assert_int_eq(run.code, 1);
    ck_assert_str_eq(run.out, "--- configmap/c (in the cluster)\n"
                              "+++ configmap/c (stdin)\n"
                              "@@ -1,7 +1,7 @@\n"
                              " apiVersion: v1\n"
                              " data:\n"
                              "   a: \"1\"\n"
                              "-  color: blue\n"
                              "+  color: red\n"
                              " kind: ConfigMap\n"
                              " metadata:\n"
                              "   name: c\n");
    fake_run_fini(&run);
}
END_TEST

START_TEST(test_diff_of_equal_objects_and_errors)
{
    static const struct fake_exchange equal[] = {{.status = 200, .body = CONFIG("7", "red")},
                                                 {.status = 200, .body = CONFIG("8", "red")}};
    static const struct fake_exchange rejected[] = {
        {.status = 404}, {.status = 422, .body = "{\"message\":\"it cannot\"}"}};
    fake_input = MANIFEST;
    struct fake_run run = FAKE_RUN(equal, "diff", "-f", "-");
    ck_assert_int_eq(run.code, 0);
    ck_assert_str_eq(run.out, "");
    fake_run_fini(&run);
    run = FAKE_RUN(rejected, "diff", "-f", "-");
    ck_assert_int_eq(run.code, 2);
    EXPECT_HAS(run.err, "stdin:1: it cannot");
    fake_run_fini(&run);
}
END_TEST

START_TEST(test_wait)
{
    static const struct fake_exchange script[] = {
        {.request = "GET " CONFIGMAPS "/c", .status = 200, .body = CONFIG("1", "blue")},
        {.request = "GET " CONFIGMAPS "/c", .status = 200, .body = CONFIG("2", "red")},
    };
    struct fake_run run =
        FAKE_RUN(script, "wait", "configmap/c", "--for", "jsonpath={.data.color}=red");
    ck_assert_int_eq(run.code, 0);
    ck_assert_str_eq(run.out, "configmap/c condition met\n");
    fake_run_fini(&run);
    static const struct fake_exchange gone[] = {{.status = 200, .body = CONFIG("1", "blue")},
                                                {.status = 404}};
    run = FAKE_RUN(gone, "wait", "configmap/c", "--for", "delete");
    ck_assert_str_eq(run.out, "configmap/c deleted\n");
    fake_run_fini(&run);
    static const struct fake_exchange there[] = {{.status = 200, .body = CONFIG("1", "blue")}};
    run = FAKE_RUN(there, "wait", "configmap/c", "--for", "condition=Ready", "--timeout", "0s");
    ck_assert_int_eq(run.code, 1);
    EXPECT_HAS(run.err, "configmap/c: condition not met after 0s");
    fake_run_fini(&run);
    static const struct fake_exchange complete[] = {
        {.status = 200,
         .body = "{\"status\":{\"conditions\":[{\"type\":\"Complete\",\"status\":\"True\"}]}}"}};
    run = FAKE_RUN(complete, "wait", "job/j", "--for", "condition=complete", "--timeout", "0s");
    ck_assert_str_eq(run.out, "job.batch/j condition met\n");
    fake_run_fini(&run);
    run = FAKE_RUN_ALONE("wait", "configmap/c", "--for", "rain");
    ck_assert_int_eq(run.code, 2);
    fake_run_fini(&run);
}
END_TEST

START_TEST(test_edit)
{
    static const struct fake_exchange script[] = {
        {.request = "GET " CONFIGMAPS "/c", .status = 200, .body = CONFIG("1", "blue")},
        {.request = "PUT " CONFIGMAPS "/c?fieldManager=shoal-edit&fieldValidation=Strict",
         .contains = "color: red\n",
         .status = 200,
         .body = "{}"},
    };
    fake_editor = "sed -i s/blue/red/";
    struct fake_run run = FAKE_RUN(script, "edit", "configmap", "c");
    ck_assert_str_eq(run.err, "");
    ck_assert_str_eq(run.out, "configmap/c edited\n");
    fake_run_fini(&run);
    static const struct fake_exchange rejected[] = {
        {.status = 200, .body = CONFIG("1", "blue")},
        {.status = 409, .body = "{\"message\":\"it was changed\"}"},
    };
    run = FAKE_RUN(rejected, "edit", "configmap", "c");
    ck_assert_int_eq(run.code, 1);
    EXPECT_HAS(run.err, "configmap/c: not changed: it was changed");
    fake_run_fini(&run);
    static const struct fake_exchange looked[] = {{.status = 200, .body = CONFIG("1", "blue")}};
    fake_editor = "true";
    run = FAKE_RUN(looked, "edit", "configmap", "c");
    ck_assert_int_eq(run.code, 0);
    ck_assert_str_eq(run.err, "Edit canceled, no changes made.\n");
    fake_run_fini(&run);
    fake_editor = "false";
    run = FAKE_RUN(looked, "edit", "configmap", "c");
    ck_assert_int_eq(run.code, 1);
    fake_run_fini(&run);
}
END_TEST

START_TEST(test_a_long_edit_is_saved_over_a_new_connection)
{
    static const struct fake_exchange script[] = {{.status = 200, .body = CONFIG("1", "blue")},
                                                  {.status = 200, .body = "{}"}};
    fake_editor = "sed -i s/blue/red/";
    fake_editor_takes_ms = 5000;
    struct fake_run run = FAKE_RUN(script, "edit", "configmap", "c");
    ck_assert_str_eq(run.out, "configmap/c edited\n");
    ck_assert_uint_eq(run.opened_count, 2);
    fake_run_fini(&run);
}
END_TEST

START_TEST(test_explain)
{
    struct fake_run run = FAKE_RUN_ALONE("explain", "deployment.spec.replicas");
    ck_assert_str_eq(run.out, "KIND:     Deployment\nVERSION:  apps/v1\n"
                              "FIELD:    replicas  <integer>\n\nFrom 0 to 100000. Default: 1.\n");
    fake_run_fini(&run);
    run = FAKE_RUN_ALONE("explain", "pod.spec");
    EXPECT_HAS(run.out, "  containers  <[]Container>  required\n");
    EXPECT_HAS(run.out, "Not supported: ");
    fake_run_fini(&run);
    run = FAKE_RUN_ALONE("explain", "pod.spec.contaners");
    ck_assert_int_eq(run.code, 1);
    EXPECT_HAS(run.err, "PodSpec has no field 'contaners'");
    fake_run_fini(&run);
}
END_TEST

START_TEST(test_create)
{
    static const struct fake_exchange script[] = {
        {.request = "POST /apis/apps/v1/namespaces/default/deployments?fieldManager=shoal-create",
         .contains = "\"image\":\"web:1\",\"ports\":[{\"containerPort\":80}]",
         .status = 201,
         .body = "{}"}};
    struct fake_run run =
        FAKE_RUN(script, "create", "deployment", "web", "--image", "web:1", "--port", "80");
    ck_assert_str_eq(run.err, "");
    ck_assert_str_eq(run.out, "deployment.apps/web created\n");
    fake_run_fini(&run);
    run = FAKE_RUN_ALONE("create", "secret", "s", "--from-literal", "a=b", "-o", "yaml");
    ck_assert_str_eq(run.out, "apiVersion: v1\ndata:\n  a: Yg==\nkind: Secret\nmetadata:\n"
                              "  name: s\n");
    fake_run_fini(&run);
    run = FAKE_RUN_ALONE("create", "secret", "s", "-n", "shop", "--from-literal", "a=b", "-o",
                         "yaml");
    EXPECT_HAS(run.out, "  namespace: shop\n");
    fake_run_fini(&run);
    run = FAKE_RUN_ALONE("create", "deployment", "web");
    ck_assert_int_eq(run.code, 2);
    EXPECT_HAS(run.err, "--image IMAGE is required");
    fake_run_fini(&run);
}
END_TEST

START_TEST(test_create_secret)
{
    static const char *const wrong[][6] = {
        {"create", "secret", "tls", "t", "--cert", "c"}, /* The key is missing. */
        {"create", "secret", "tls", "t"},
        {"create", "secret", "docker-registry", "r"},
        {"create", "secret", "opaque", "o"},
    };
    const char *cert = fake_file("cert", "C"), *key = fake_file("key", "K");
    struct fake_run run = FAKE_RUN_ALONE("create", "secret", "generic", "s", "--from-literal",
                                         "a=b", "--dry-run=client", "-o", "yaml");
    ck_assert_str_eq(run.out, "apiVersion: v1\ndata:\n  a: Yg==\nkind: Secret\nmetadata:\n"
                              "  name: s\n");
    fake_run_fini(&run);
    run =
        FAKE_RUN_ALONE("create", "secret", "tls", "t", "--cert", cert, "--key", key, "-o", "yaml");
    EXPECT_HAS(run.out, "  tls.crt: Qw==\n  tls.key: Sw==\n");
    EXPECT_HAS(run.out, "type: kubernetes.io/tls\n");
    fake_run_fini(&run);
    static const struct fake_exchange checked[] = {
        {.request = "POST /api/v1/namespaces/default/secrets?fieldManager=shoal-create&dryRun=All",
         /* {"auths":{"r.example":{"username":"u","password":"p","auth":"dTpw"}}} */
         .contains = "\".dockerconfigjson\":\"eyJhdXRocyI6eyJyLmV4YW1wbGUiOnsidXNlcm5hbWUiOiJ1Iiwi"
                     "cGFzc3dvcmQiOiJwIiwiYXV0aCI6ImRUcHcifX19\"",
         .status = 201,
         .body = "{}"}};
    run = FAKE_RUN(checked, "create", "secret", "docker-registry", "r", "--docker-server",
                   "r.example", "--docker-username", "u", "--docker-password", "p", "--dry-run");
    ck_assert_str_eq(run.out, "secret/r created (dry run)\n");
    fake_run_fini(&run);
    for (size_t i = 0; i < ARRAY_LENGTH(wrong); i++) {
        run = fake_run_list(NULL, 0, wrong[i]);
        ck_assert_int_eq(run.code, 2);
        fake_run_fini(&run);
    }
}
END_TEST

START_TEST(test_patch_command)
{
    static const struct fake_exchange script[] = {
        {.request = "PATCH " DEPLOYMENTS "/web?fieldValidation=Strict",
         .contains = "{\"spec\":{\"replicas\":2}}",
         .status = 200,
         .body = "{}"}};
    struct fake_run run =
        FAKE_RUN(script, "patch", "deploy", "web", "-p", "{\"spec\": {\"replicas\": 2}}");
    ck_assert_str_eq(run.out, "deployment.apps/web patched\n");
    fake_run_fini(&run);
    run = FAKE_RUN_ALONE("patch", "deploy", "web", "-p", "spec: x");
    ck_assert_int_eq(run.code, 2);
    EXPECT_HAS(run.err, "--patch is not valid JSON");
    fake_run_fini(&run);
}
END_TEST

START_TEST(test_create_job)
{
    static const struct fake_exchange script[] = {
        {.request = "GET /apis/batch/v1/namespaces/default/cronjobs/c",
         .status = 200,
         .body = "{\"metadata\":{\"name\":\"c\",\"uid\":\"u\"},\"spec\":{\"jobTemplate\":{"
                 "\"metadata\":{\"labels\":{\"a\":\"b\"}},\"spec\":{\"completions\":2}}}}"},
        {.request = "POST /apis/batch/v1/namespaces/default/jobs?fieldManager=shoal-create",
         .contains = "\"spec\":{\"completions\":2}",
         .status = 201,
         .body = "{}"}};
    struct fake_run run = FAKE_RUN(script, "create", "job", "now", "--from", "cj/c");
    ck_assert_str_eq(run.err, "");
    ck_assert_str_eq(run.out, "job.batch/now created\n");
    fake_run_fini(&run);
    run = FAKE_RUN_ALONE("create", "job", "now", "--from", "deployment/c");
    ck_assert_int_eq(run.code, 2);
    EXPECT_HAS(run.err, "--from must be cronjob/NAME");
    fake_run_fini(&run);
    run = FAKE_RUN_ALONE("create", "cronjob", "c", "--image", "i", "--schedule", "@daily", "-o",
                         "json", "--", "rm", "-r", "x");
    ck_assert_str_eq(run.err, "");
    EXPECT_HAS(run.out, "\"schedule\": \"@daily\"");
    EXPECT_HAS(run.out, "\"-r\"");
    fake_run_fini(&run);
    run = FAKE_RUN_ALONE("create", "configmap", "c", "more");
    ck_assert_int_eq(run.code, 2);
    fake_run_fini(&run);
}
END_TEST

START_TEST(test_expose)
{
    static const struct fake_exchange script[] = {
        {.request = "GET " DEPLOYMENTS "/web", .status = 200, .body = DEPLOYMENT},
        {.request = "POST /api/v1/namespaces/default/services?fieldManager=shoal-create",
         .contains = "\"selector\":{\"app\":\"web\"},\"ports\":[{\"port\":80,\"targetPort\":8080}]",
         .status = 201,
         .body = "{}"}};
    struct fake_run run =
        FAKE_RUN(script, "expose", "deployment/web", "--port", "80", "--target-port", "8080");
    ck_assert_str_eq(run.err, "");
    ck_assert_str_eq(run.out, "service/web created\n");
    fake_run_fini(&run);
}
END_TEST

START_TEST(test_each_name_applies_to_each_kind)
{
    static const struct fake_exchange script[] = {
        {.request = "GET " CONFIGMAPS "/c", .status = 200, .body = CONFIG("1", "blue")},
        {.request = "GET /api/v1/namespaces/default/services/c",
         .status = 200,
         .body = "{\"kind\":\"Service\",\"metadata\":{\"name\":\"c\"}}"},
    };
    struct fake_run run = FAKE_RUN(script, "get", "configmaps,services", "c", "-o", "name");
    ck_assert_str_eq(run.out, "configmap/c\nservice/c\n");
    ck_assert_int_eq(run.code, 0);
    fake_run_fini(&run);
}
END_TEST

START_TEST(test_delete_by_labels)
{
    static const struct fake_exchange script[] = {
        {.request = "GET " CONFIGMAPS "?labelSelector=app%3Dx",
         .status = 200,
         .body = LIST(CONFIG("1", "blue"))},
        {.request = "DELETE " CONFIGMAPS "/c?gracePeriodSeconds=1", .status = 200, .body = "{}"},
    };
    struct fake_run run = FAKE_RUN(script, "delete", "configmaps", "-l", "app=x", "--now");
    ck_assert_str_eq(run.out, "configmap \"c\" deleted\n");
    ck_assert_int_eq(run.code, 0);
    fake_run_fini(&run);
    run = FAKE_RUN_ALONE("delete", "configmaps", "-l", "");
    EXPECT_HAS(run.err, "is empty");
    fake_run_fini(&run);
    run = FAKE_RUN_ALONE("apply", "-f", "x", "--prune", "-l", "");
    EXPECT_HAS(run.err, "is empty");
    fake_run_fini(&run);
    run = FAKE_RUN_ALONE("delete", "-f", "x", "-l", "a=b");
    EXPECT_HAS(run.err, "cannot be used together");
    fake_run_fini(&run);
    run = FAKE_RUN_ALONE("delete", "configmap", "c", "--all");
    ck_assert_int_eq(run.code, 2);
    fake_run_fini(&run);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("cli/create_edit");
    TCase *tcase = tcase_create("all");
    tcase_add_test(tcase, test_diff);
    tcase_add_test(tcase, test_diff_of_equal_objects_and_errors);
    tcase_add_test(tcase, test_wait);
    tcase_add_test(tcase, test_edit);
    tcase_add_test(tcase, test_explain);
    tcase_add_test(tcase, test_create);
    tcase_add_test(tcase, test_create_secret);
    tcase_add_test(tcase, test_patch_command);
    tcase_add_test(tcase, test_create_job);
    tcase_add_test(tcase, test_expose);
    tcase_add_test(tcase, test_each_name_applies_to_each_kind);
    tcase_add_test(tcase, test_delete_by_labels);
    suite_add_tcase(suite, tcase);
    TCase *large = tcase_create("large");
    tcase_set_tags(large, "large");
    tcase_set_timeout(large, 50);
    tcase_add_test(large, test_a_long_edit_is_saved_over_a_new_connection);
    suite_add_tcase(suite, large);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
