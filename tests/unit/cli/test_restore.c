/* Tests `shoal restore` for selected objects. */
#include <string.h>

#include "base/array.h"
#include "base/status/cause.h"
#include "tests/unit/cli/fake.h"

#define NAMESPACE  "/api/v1/namespaces/shop"
#define DEPLOYMENT "/apis/apps/v1/namespaces/shop/deployments"
#define OWNED                                                                                      \
    "{\"metadata\":{\"ownerReferences\":[{\"apiVersion\":\"apps/v1\",\"kind\":\"Deployment\","     \
    "\"name\":\"web\",\"uid\":\"old\"}]}}"
#define AWAITS_WEB                                                                                 \
    "{\"metadata\":{\"annotations\":{\"shoal.dev/pending-owners\":\"[{\\\"apiVersion\\\":"         \
    "\\\"apps/v1\\\",\\\"kind\\\":\\\"Deployment\\\",\\\"name\\\":\\\"web\\\"}]\"}}}"
#define GEARS_DEFINITION                                                                           \
    "{\"metadata\":{},\"spec\":{\"group\":\"example.com\",\"scope\":\"Namespaced\",\"names\":{"    \
    "\"kind\":\"Gear\",\"plural\":\"gears\",\"shortNames\":[\"gr\"]},\"versions\":[{\"name\":"     \
    "\"v1\",\"served\":true}]}}"
#define UID "00000000-0000-4000-0000-000000000000" /* Of every object that is not generated. */
#define BINDING(prefix) "volumebindings.shoal.dev/" prefix UID

static const struct {
    const char *key, *body;
    bool is_generated, is_sealed;
} backup[] = {
    {"configmaps/other/settings", "{\"metadata\":{}}", false, false},
    {"configmaps/shop/owned", OWNED, false, false},
    {"deployments.apps/shop/web", "{\"metadata\":{\"name\":\"web\"}}", false, false},
    {"jobprogresses.shoal.dev/shop/x", "{\"metadata\":{}}", true, false},
    {"jobs.batch/shop/migrate", "{\"metadata\":{},\"spec\":{}}", false, false},
    {"namespaces//other", "{\"metadata\":{}}", false, false},
    {"namespaces//shop", "{\"metadata\":{}}", false, false},
    {"persistentvolumeclaims/shop/data", "{\"metadata\":{}}", false, false},
    {"replicasets.apps/shop/web-1", OWNED, true, false},
    {"persistentvolumeclaims/kube-public/data-db-0", "{\"metadata\":{}}", true, false},
    {"statefulsets.apps/kube-public/db",
     "{\"metadata\":{},\"spec\":{\"replicas\":1,\"volumeClaimTemplates\":[{\"metadata\":{\"name\":"
     "\"data\"}}]}}",
     false, false},
    {"ingresses.networking.k8s.io/a/wildcard", "{\"metadata\":{}}", false, false},
    {"ingresses.networking.k8s.io/b/older", "{\"metadata\":{}}", false, false},
    {"custom:Widget.example.com/lab/a",
     "{\"apiVersion\":\"example.com/"
     "v1beta1\",\"kind\":\"Widget\",\"metadata\":{\"namespace\":\"lab\"},"
     "\"shoal\":{\"definition\":\"widgets.example.com\"}}",
     false, false},
    {"services/lab/owned",
     "{\"metadata\":{\"ownerReferences\":[{\"apiVersion\":\"example.com/v1\",\"kind\":\"Gadget\","
     "\"name\":\"g\",\"uid\":\"old\"}]}}",
     false, false},
    {"custom:Gear.example.com/fab/a",
     "{\"apiVersion\":\"example.com/v0\",\"kind\":\"Gear\",\"metadata\":{\"namespace\":\"fab\"},"
     "\"shoal\":{\"definition\":\"gears.example.com\"},\"status\":{\"id\":7}}",
     false, false},
    {"custom:Stray.example.com/fab/a",
     "{\"apiVersion\":\"example.com/v1\",\"kind\":\"Stray\",\"metadata\":{\"namespace\":\"fab\"},"
     "\"shoal\":{\"definition\":\"strays.example.com\"}}",
     false, false},
    {"customresourcedefinitions.apiextensions.k8s.io//gears.example.com", GEARS_DEFINITION, false,
     false},
    {"validatingwebhookconfigurations.admissionregistration.k8s.io//guard",
     "{\"metadata\":{},\"webhooks\":[{\"clientConfig\":{\"service\":{\"namespace\":\"shop\"}}}]}",
     false, false},
    {"persistentvolumeclaims/static/local", "{\"spec\":{}}", false, false},
    {"persistentvolumeclaims/static/shared", "{\"spec\":{}}", false, false},
    {"persistentvolumeclaims/static/reserved", "{\"spec\":{}}", false, false},
    {"persistentvolumeclaims/provisioned/reserved", "{\"spec\":{}}", false, false},
    {BINDING("static/local."), "{\"spec\":{\"volume\":\"disk\"}}", true, false},
    {BINDING("static/shared."), "{\"spec\":{\"volume\":\"nfs-1\",\"anywhere\":true}}", true, false},
    {BINDING("static/"), "{\"spec\":{\"volume\":\"nfs-2\"}}", true, false},
    {BINDING("provisioned/"), "{\"spec\":{\"volume\":\"pvc-" UID "\"}}", true, false},
    {"csinodes.storage.k8s.io//m1", "{\"metadata\":{}}", false, false},
    {"persistentvolumes//cloud",
     "{\"metadata\":{\"annotations\":{\"shoal.dev/"
     "released\":\"old\"}},\"spec\":{\"claimRef\":{\"name\":\"c\",\"uid\":\"old\","
     "\"resourceVersion\":\"1\"},\"csi\":{\"driver\":\"a.example\"}}}",
     false, false},
    {"secrets/other/lost", "{\"metadata\":{}}", false, true},
};

static int each_object(const char *file, const char *data_dir,
                       void (*visit)(void *context, const char *key, const uint8_t uid[static 16],
                                     wall_ms_t created_wall_ms, wall_ms_t written_wall_ms,
                                     json_t *object, bool is_sealed),
                       void *context, struct error *error)
{
    for (size_t i = 0; i < ARRAY_LENGTH(backup); i++) {
        const uint8_t uid[16] = {[6] = backup[i].is_generated ? 0x80 : 0x40};
        json_t *object = json_loads(backup[i].body, 0, NULL);
        wall_ms_t created_wall_ms = strstr(backup[i].key, "/older") != NULL ? 1 : 2;
        visit(context, backup[i].key, uid, created_wall_ms, 86400000, object, backup[i].is_sealed);
        json_decref(object);
    }
    return 0;
}

static void setup(void)
{
    fake_program.backup_each_object = each_object;
}

START_TEST(a_listing_needs_no_agent)
{
    struct fake_run run = FAKE_RUN_ALONE("restore", "file", "--list", "secrets,configmaps");
    ck_assert_str_eq(
        run.out, "NAMESPACE   OBJECT               LAST WRITTEN           NOTE\n"
                 "other       configmap/settings   1970-01-02T00:00:00Z   \n"
                 "shop        configmap/owned      1970-01-02T00:00:00Z   \n"
                 "other       secret/lost          1970-01-02T00:00:00Z   cannot be decrypted\n");
    fake_run_fini(&run);
}
END_TEST

START_TEST(restore_skips_objects_that_would_rerun_or_be_empty)
{
    static const struct fake_exchange script[] = {
        {.request = "GET /version", .status = 200, .body = "{}"},
        {.request = "GET " NAMESPACE, .status = 404, .body = "{}"},
        {.request = "POST /api/v1/namespaces?fieldManager=shoal&fieldValidation=Strict",
         .status = 201,
         .body = "{}"},
        {.request = "GET " NAMESPACE "/configmaps/owned", .status = 404, .body = "{}"},
        {.request = "GET " DEPLOYMENT "/web", .status = 404, .body = "{}"},
        {.request = "POST " NAMESPACE "/configmaps?fieldManager=shoal&fieldValidation=Strict",
         .contains = "\"ownerReferences\":[],\"annotations\":{\"shoal.dev/pending-owners\":",
         .status = 201,
         .body = "{}"},
        {.request = "GET " NAMESPACE "/persistentvolumeclaims/data", .status = 404, .body = "{}"},
        {.request = "GET " NAMESPACE "/configmaps/owned", .status = 200, .body = AWAITS_WEB},
        {.request = "GET " DEPLOYMENT "/web", .status = 404, .body = "{}"},
        {.request = "GET " DEPLOYMENT "/web", .status = 404, .body = "{}"},
        {.request = "POST " DEPLOYMENT "?fieldManager=shoal&fieldValidation=Strict",
         .status = 201,
         .body = "{}"},
        {.request = "GET /apis/batch/v1/namespaces/shop/jobs/migrate", .status = 404, .body = "{}"},
        {.request = "GET " NAMESPACE "/configmaps/owned", .status = 200, .body = AWAITS_WEB},
        {.request = "GET " DEPLOYMENT "/web",
         .status = 200,
         .body = "{\"metadata\":{\"uid\":\"new\"}}"},
        {.request = "PATCH " NAMESPACE "/configmaps/owned?fieldManager=shoal",
         .contains = "\"uid\":\"new\"",
         .status = 200,
         .body = "{}"},
    };
    struct fake_run run = FAKE_RUN(script, "restore", "file", "-n", "shop");
    ck_assert_int_eq(run.code, 3);
    EXPECT_HAS(run.err, "2 items were skipped");
    EXPECT_HAS(run.out, "persistentvolumeclaim/data in shop skipped: a backup has no volume data");
    EXPECT_HAS(run.out, "deployment.apps/web in shop restored\n");
    EXPECT_HAS(run.out, "job.batch/migrate in shop skipped: it would run again");
    fake_run_fini(&run);
}
END_TEST

START_TEST(a_job_that_can_never_fit_its_quota_is_restored_as_suspended)
{
    static const struct fake_exchange script[] = {
        {.request = "GET /version", .status = 200, .body = "{}"},
        {.request = "GET " NAMESPACE, .status = 200, .body = "{}"},
        {.request = "GET /apis/batch/v1/namespaces/shop/jobs/migrate", .status = 404, .body = "{}"},
        {.status = 403,
         .headers = CAUSE_HEADER ": QuotaTooSmall\r\n",
         .body = "{\"kind\":\"Status\",\"message\":\"zu klein\"}"},
        {.contains = "\"suspend\":true", .status = 201, .body = "{}"},
    };
    struct fake_run run = FAKE_RUN(script, "restore", "file", "-n", "shop", "job/migrate");
    ck_assert_int_eq(run.code, 0);
    EXPECT_HAS(run.err, "as suspended: zu klein");
    fake_run_fini(&run);
}
END_TEST

START_TEST(a_pvc_names_the_existing_volume_that_it_had)
{
    static const char *const cases[][3] = {{"static", "pvc/shared", "nfs-1"},
                                           {"static", "pvc/reserved", "nfs-2"},
                                           {"static", "pvc/local", NULL},
                                           {"provisioned", "pvc/reserved", NULL}};
    struct fake_run run =
        FAKE_RUN_ALONE("restore", "file", "--list", "-o", "json", "-n", cases[_i][0], cases[_i][1]);
    ck_assert_int_eq(run.code, 0);
    if (cases[_i][2] != NULL)
        EXPECT_HAS(run.out, cases[_i][2]);
    else
        EXPECT_HAS_NOT(run.out, "volumeName");
    fake_run_fini(&run);
}
END_TEST

START_TEST(a_stateful_set_is_restored_only_with_its_claims)
{
    const struct fake_exchange script[] = {
        {.request = "GET /version", .status = 200, .body = "{}"},
        {.request = "GET /apis/apps/v1/namespaces/kube-public/statefulsets/db",
         .status = 404,
         .body = "{}"},
        {.request = "GET /api/v1/namespaces/kube-public/persistentvolumeclaims/data-db-0",
         .status = 404,
         .body = "{}"},
    };
    struct fake_run run = FAKE_RUN(script, "restore", "file", "statefulsets", "-n", "kube-public");
    EXPECT_HAS(run.out, "statefulset.apps/db in kube-public skipped: it would create its PVCs");
    fake_run_fini(&run);
}
END_TEST

START_TEST(an_existing_object_is_replaced_only_on_request)
{
    const struct fake_exchange script[] = {
        {.request = "GET /version", .status = 200, .body = "{}"},
        {.request = "GET " NAMESPACE, .status = 200, .body = "{}"},
        {.request = "GET " DEPLOYMENT "/web", .status = 200, .body = "{}"},
        {.request = _i ? "PUT " DEPLOYMENT "/web?fieldManager=shoal&fieldValidation=Strict"
                       : "PUT " DEPLOYMENT
                         "/web?fieldManager=shoal&fieldValidation=Strict&dryRun=All",
         .status = 200,
         .body = "{}"},
    };
    struct fake_run run = FAKE_RUN(script, "restore", "file", "deploy/web", "-n", "shop",
                                   _i ? "--overwrite" : "--overwrite=false");
    EXPECT_HAS(run.out, _i ? "web in shop replaced\n" : "skipped: it exists and differs");
    fake_run_fini(&run);
}
END_TEST

/* With the UID of its deleted PVC, the volume would be released, and its data deleted. */
START_TEST(a_csi_volume_is_restored_unbound_and_without_the_nodes_of_its_driver)
{
    static const struct fake_exchange script[] = {
        {.request = "GET /version", .status = 200, .body = "{}"},
        {.request = "GET /apis/storage.k8s.io/v1/csinodes/m1", .status = 404, .body = "{}"},
        {.request = "GET /api/v1/persistentvolumes/cloud", .status = 404, .body = "{}"},
        {.request = "POST /api/v1/persistentvolumes?fieldManager=shoal&fieldValidation=Strict",
         .contains = "\"annotations\":{}},\"spec\":{\"claimRef\":{\"name\":\"c\"}",
         .status = 201,
         .body = "{}"},
    };
    struct fake_run run = FAKE_RUN(script, "restore", "file", "persistentvolumes,csinodes");
    EXPECT_HAS(run.out, "/m1 omitted: it describes a node");
    fake_run_fini(&run);
}
END_TEST

START_TEST(a_secret_that_cannot_be_unsealed_is_not_written)
{
    static const struct fake_exchange script[] = {
        {.request = "GET /version", .status = 200, .body = "{}"},
        {.request = "GET /api/v1/namespaces/other", .status = 200, .body = "{}"},
    };
    struct fake_run run = FAKE_RUN(script, "restore", "file", "secret/lost", "-n", "other");
    ck_assert_int_eq(run.code, 1);
    EXPECT_HAS(run.err, "secret other/lost: no key");
    fake_run_fini(&run);
}
END_TEST

#define INGRESSES(name) "/apis/networking.k8s.io/v1/namespaces/" name "/ingresses"

START_TEST(the_owner_of_a_host_is_restored_first)
{
    static const struct fake_exchange script[] = {
        {.request = "GET /version", .status = 200, .body = "{}"},
        {.request = "GET " INGRESSES("b") "/older", .status = 404, .body = "{}"},
        {.request = "POST " INGRESSES("b") "?fieldManager=shoal&fieldValidation=Strict",
         .status = 201,
         .body = "{}"},
        {.request = "GET " INGRESSES("a") "/wildcard", .status = 404, .body = "{}"},
        {.request = "POST " INGRESSES("a") "?fieldManager=shoal&fieldValidation=Strict",
         .status = 201,
         .body = "{}"},
    };
    struct fake_run run = FAKE_RUN(script, "restore", "file", "ingresses", "-A");
    ck_assert_int_eq(run.code, 0);
    fake_run_fini(&run);
}
END_TEST

#define WIDGETS  "/apis/example.com/v1/namespaces/lab/widgets"
#define SERVICES "/api/v1/namespaces/lab/services"

/* The widget's version was removed, and the definition of the Service's owner was deleted. */
START_TEST(objects_are_restored_after_their_definitions_changed)
{
    static const struct fake_exchange script[] = {
        {.request = "GET /version", .status = 200, .body = "{}"},
        {.request = "GET " SERVICES "/owned", .status = 404, .body = "{}"},
        {.request = "GET /apis", .status = 200, .body = "{}"},
        {.request = "POST " SERVICES "?fieldManager=shoal&fieldValidation=Strict",
         .contains = "\"ownerReferences\":[]",
         .status = 201,
         .body = "{}"},
        {.request =
             "GET /apis/apiextensions.k8s.io/v1/customresourcedefinitions/widgets.example.com",
         .status = 200,
         .body =
             "{\"spec\":{\"group\":\"example.com\",\"versions\":[{\"name\":\"v2\",\"served\":true},"
             "{\"name\":\"v1\",\"served\":true,\"storage\":true}]}}"},
        {.request = "GET " WIDGETS "/a", .status = 404, .body = "{}"},
        {.request = "POST " WIDGETS "?fieldManager=shoal&fieldValidation=Warn",
         .contains = "\"example.com/v1\"",
         .status = 201,
         .body = "{}"},
        {.request = "GET " SERVICES "/owned", .status = 200, .body = "{}"},
    };
    struct fake_run run = FAKE_RUN(script, "restore", "file", "-n", "lab");
    ck_assert_int_eq(run.code, 0);
    fake_run_fini(&run);
}
END_TEST

#define DEFINITIONS "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"
#define GEARS       "/apis/example.com/v1/namespaces/fab/gears"
#define GUARDS      "/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations"

START_TEST(custom_objects_are_selected_by_the_definitions_in_the_backup)
{
    static const char *const names[] = {"gr", "gears.example.com", "gear/a"};
    struct fake_run run = FAKE_RUN_ALONE("restore", "file", "--list", "-n", "fab", names[_i]);
    ck_assert_str_eq(run.out, "NAMESPACE   OBJECT                LAST WRITTEN           NOTE\n"
                              "fab         gears.example.com/a   1970-01-02T00:00:00Z   \n");
    fake_run_fini(&run);
}
END_TEST

/* The gear's version was removed and its schema tightened. Nothing defines the other object. */
START_TEST(a_custom_object_is_restored_with_its_definition_and_status)
{
    static const struct fake_exchange script[] = {
        {.request = "GET /version", .status = 200, .body = "{}"},
        {.request = "GET " DEFINITIONS "/gears.example.com", .status = 404, .body = "{}"},
        {.contains = "\"gears\"", .status = 201, .body = "{}"},
        {.request = "GET " DEFINITIONS "/gears.example.com",
         .status = 200,
         .body = GEARS_DEFINITION},
        {.request = "GET " GEARS "/a", .status = 404, .body = "{}"},
        {.request = "POST " GEARS "?fieldManager=shoal&fieldValidation=Warn",
         .status = 422,
         .body = "{\"kind\":\"Status\",\"message\":\"too large\"}"},
        {.request =
             "POST " GEARS "?fieldManager=shoal&fieldValidation=Warn&schemaValidation=Ignore",
         .status = 201,
         .body = "{}"},
        {.request = "PATCH " GEARS "/a/status?fieldManager=shoal",
         .contains = "{\"id\":7}",
         .status = 200,
         .body = "{}"},
        {.request = "GET " DEFINITIONS "/strays.example.com", .status = 404, .body = "{}"},
    };
    struct fake_run run = FAKE_RUN(script, "restore", "file", "-n", "fab");
    ck_assert_int_eq(run.code, 3);
    EXPECT_HAS(run.err, "too large");
    EXPECT_HAS(run.out, "strays.example.com/a in fab skipped: its CustomResourceDefinition");
    fake_run_fini(&run);
}
END_TEST

/* Without its pods, the webhook would block the next attempt. */
START_TEST(a_webhook_is_restored_last_and_only_with_its_pods)
{
    const struct fake_exchange script[] = {
        {.request = "GET /version", .status = 200, .body = "{}"},
        {.request = "GET " NAMESPACE, .status = 200, .body = "{}"},
        {.request = "GET " DEPLOYMENT "/web", .status = 404, .body = "{}"},
        {.contains = "\"web\"", .status = _i == 0 ? 201 : 500, .body = "{}"},
        {.request = "GET " GUARDS "/guard", .status = 404, .body = "{}"},
        {.contains = "\"webhooks\"", .status = 201, .body = "{}"},
    };
    struct fake_run run =
        fake_run_list(script, _i == 0 ? 6 : 5,
                      (const char *const[]){"restore", "file", "-n", "shop",
                                            "validatingwebhookconfigurations,deployments", NULL});
    ck_assert_int_eq(run.code, _i);
    EXPECT_HAS(run.out, _i == 0 ? "guard restored" : "guard skipped");
    fake_run_fini(&run);
}
END_TEST

static const struct {
    const char *first, *second, *message;
} mistakes[] = {
    {"deploy/web", "deploy/wbe", "the backup has no deployment web in namespace default"},
    {"deploy/web", "--force", "unknown option --force"},
    {"--dry-run", "--overwrite", "use `shoal admin state restore`"},
};

START_TEST(invalid_arguments_change_nothing)
{
    struct fake_run run =
        FAKE_RUN_ALONE("restore", "file", mistakes[_i].first, mistakes[_i].second);
    ck_assert_int_ne(run.code, 0);
    EXPECT_HAS(run.err, mistakes[_i].message);
    fake_run_fini(&run);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("cli/restore");
    TCase *tcase = tcase_create("restore");
    tcase_add_checked_fixture(tcase, setup, NULL);
    tcase_add_test(tcase, a_listing_needs_no_agent);
    tcase_add_test(tcase, restore_skips_objects_that_would_rerun_or_be_empty);
    tcase_add_test(tcase, a_job_that_can_never_fit_its_quota_is_restored_as_suspended);
    tcase_add_test(tcase, a_stateful_set_is_restored_only_with_its_claims);
    tcase_add_loop_test(tcase, an_existing_object_is_replaced_only_on_request, 0, 2);
    tcase_add_test(tcase, a_csi_volume_is_restored_unbound_and_without_the_nodes_of_its_driver);
    tcase_add_test(tcase, a_secret_that_cannot_be_unsealed_is_not_written);
    tcase_add_test(tcase, the_owner_of_a_host_is_restored_first);
    tcase_add_test(tcase, objects_are_restored_after_their_definitions_changed);
    tcase_add_loop_test(tcase, custom_objects_are_selected_by_the_definitions_in_the_backup, 0, 3);
    tcase_add_test(tcase, a_custom_object_is_restored_with_its_definition_and_status);
    tcase_add_loop_test(tcase, a_pvc_names_the_existing_volume_that_it_had, 0, 4);
    tcase_add_loop_test(tcase, a_webhook_is_restored_last_and_only_with_its_pods, 0, 2);
    tcase_add_loop_test(tcase, invalid_arguments_change_nothing, 0, ARRAY_LENGTH(mistakes));
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
