/* Tests the requests and output of `scale`, `label`, `annotate`, `set image` and `rollout`. */
#include <stdlib.h>
#include <string.h>

#include "tests/unit/cli/fake.h"
#include "tests/unit/cli/objects.h"

#define WEB "/apis/apps/v1/namespaces/default/deployments/web"

START_TEST(test_scale)
{
    static const struct fake_exchange script[] = {
        {.request = "PATCH " WEB "/scale?fieldValidation=Strict",
         .contains = "{\"spec\":{\"replicas\":5}}",
         .status = 200}};
    struct fake_run run = FAKE_RUN(script, "scale", "deployment", "web", "--replicas", "5");
    ck_assert_str_eq(run.out, "deployment.apps/web scaled\n");
    fake_run_fini(&run);
    run = FAKE_RUN_ALONE("scale", "deployment", "web");
    ck_assert_int_eq(run.code, 2);
    EXPECT_HAS(run.err, "--replicas");
    fake_run_fini(&run);
}
END_TEST

START_TEST(test_label_and_annotate)
{
    static const struct fake_exchange labels[] = {
        {.request = "PATCH " WEB "?fieldValidation=Strict",
         .contains = "{\"metadata\":{\"labels\":{\"a\":\"1=2\",\"old\":null}}}",
         .status = 200,
         .headers = "Shoal-Result: unchanged\r\n"}};
    static const struct fake_exchange annotations[] = {
        {.request = "PATCH " WEB "?fieldValidation=Strict",
         .contains = "\"annotations\":{\"x/y\":\"\"}",
         .status = 200}};
    struct fake_run run = FAKE_RUN(labels, "label", "deploy/web", "a=1=2", "old-");
    ck_assert_str_eq(run.out, "deployment.apps/web labeled (unchanged)\n");
    fake_run_fini(&run);
    run = FAKE_RUN(annotations, "annotate", "deploy", "web", "x/y=");
    ck_assert_int_eq(run.code, 0);
    fake_run_fini(&run);
    run = FAKE_RUN_ALONE("label", "deploy", "web");
    ck_assert_int_eq(run.code, 2);
    fake_run_fini(&run);
}
END_TEST

#define GET_CONTAINERS                                                                             \
    {.request = "GET " WEB,                                                                        \
     .status = 200,                                                                                \
     .body = "{\"spec\":{\"template\":{\"spec\":{\"containers\":[{\"name\":\"main\"}],"            \
             "\"initContainers\":[{\"name\":\"setup\"}]}}}}"}

START_TEST(test_set_image)
{
    static const struct fake_exchange mistyped[] = {GET_CONTAINERS};
    static const struct fake_exchange all[] = {
        GET_CONTAINERS,
        {.request = "PATCH " WEB "?fieldValidation=Strict",
         .contains = "\"image\":\"y\"}],\"initContainers\":[{\"name\":\"setup\"",
         .status = 200}};
    static const struct fake_exchange script[] = {
        GET_CONTAINERS,
        {.request = "PATCH " WEB "?fieldValidation=Strict",
         .contains =
             "{\"spec\":{\"template\":{\"spec\":{\"containers\":[{\"name\":\"main\",\"image\":"
             "\"r.example/web:2\"}]}}}}",
         .status = 200}};
    struct fake_run run =
        FAKE_RUN(script, "set", "image", "deployment/web", "main=r.example/web:2");
    ck_assert_str_eq(run.out, "deployment.apps/web image updated\n");
    fake_run_fini(&run);
    run = FAKE_RUN(mistyped, "set", "image", "deployment/web", "mainn=y");
    EXPECT_HAS(run.err, "container 'mainn' not found; the containers are main, setup");
    fake_run_fini(&run);
    run = FAKE_RUN(all, "set", "image", "deployment/web", "*=y");
    ck_assert_str_eq(run.out, "deployment.apps/web image updated\n");
    fake_run_fini(&run);
    run = FAKE_RUN_ALONE("set", "image", "namespace/x", "main=y");
    EXPECT_HAS(run.err, "namespaces have no containers");
    fake_run_fini(&run);
}
END_TEST

#define STATUS(updated, available)                                                                 \
    "{\"metadata\":{\"generation\":2},\"spec\":{\"replicas\":2},\"status\":{"                      \
    "\"observedGeneration\":2,"                                                                    \
    "\"replicas\":2,\"updatedReplicas\":" #updated ",\"availableReplicas\":" #available "}}"

START_TEST(test_rollout)
{
    static const struct fake_exchange script[] = {
        {.request = "GET " WEB,
         .status = 200,
         .body = "{\"spec\":{\"replicas\":2},\"status\":{\"updatedReplicas\":1,"
                 "\"pendingSlots\":[{\"placed\":false,\"reason\":\"no GPU\"}]}}"},
        {.request = "GET " WEB, .status = 200, .body = STATUS(2, 1)},
        {.request = "GET " WEB, .status = 200, .body = STATUS(2, 1)},
        {.request = "GET " WEB, .status = 200, .body = STATUS(2, 2)},
    };
    static const struct fake_exchange restart[] = {
        {.request = "PATCH " WEB "?fieldValidation=Strict",
         .contains = "\"kubectl.kubernetes.io/restartedAt\":\"2026-01-31T12:00:00Z\"",
         .status = 200}};
    struct fake_run run = FAKE_RUN(script, "rollout", "status", "deployment", "web");
    ck_assert_str_eq(run.out,
                     "Waiting for deployment.apps/web to finish: 1 of 2 new replicas have been "
                     "updated (no GPU)\n"
                     "Waiting for deployment.apps/web to finish: 1 of 2 updated replicas are "
                     "available\n"
                     "deployment.apps/web successfully rolled out\n");
    fake_run_fini(&run);
    run = FAKE_RUN(restart, "rollout", "restart", "deployment", "web");
    ck_assert_str_eq(run.out, "deployment.apps/web restarted\n");
    fake_run_fini(&run);
}
END_TEST

START_TEST(test_get_selected)
{
    static const struct fake_exchange script[] = {
        {.request = "GET " PODS "?labelSelector=app%3Dweb&fieldSelector=status.phase%3DRunning",
         .status = 200,
         .body = LIST(RUNNING("web-0", "m1"))}};
    struct fake_run run = FAKE_RUN(script, "get", "pods", "-l", "app=web", "--field-selector",
                                   "status.phase=Running", "-o", "name");
    ck_assert_str_eq(run.out, "pod/web-0\n");
    fake_run_fini(&run);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("cli/patch");
    TCase *tcase = tcase_create("all");
    tcase_add_test(tcase, test_scale);
    tcase_add_test(tcase, test_label_and_annotate);
    tcase_add_test(tcase, test_set_image);
    tcase_add_test(tcase, test_rollout);
    tcase_add_test(tcase, test_get_selected);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
