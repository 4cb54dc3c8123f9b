/* Tests the default StorageClass, and how PVCs show their binding and their size. */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/object/storage_class.h"
#include "tests/unit/api/client.h"

#define CLASSES "/apis/storage.k8s.io/v1/storageclasses"
#define BUILTIN CLASSES "/" MODEL_CLASS_BUILTIN
#define CLAIMS  "/api/v1/namespaces/default/persistentvolumeclaims"
#define VOLUMES "/api/v1/persistentvolumes"
#define SPEC(fields_)                                                                              \
    "\"spec\":{" fields_ "\"accessModes\":[\"ReadWriteOnce\"],"                                    \
    "\"resources\":{\"requests\":{\"storage\":\"1Gi\"}}}"
#define CLAIM(name_, fields_) "{\"metadata\":{\"name\":\"" name_ "\"}," SPEC(fields_) "}"
#define DEFAULT(value_) "\"annotations\":{\"" MODEL_ANNOTATION_DEFAULT_CLASS "\":\"" value_ "\"}"
#define DEFAULT_CLASS(name_)                                                                       \
    "{\"metadata\":{\"name\":\"" name_ "\"," DEFAULT("true") "},\"provisioner\":\"a\"}"
#define GROW(size_) "{\"spec\":{\"resources\":{\"requests\":{\"storage\":\"" size_ "\"}}}}"

static struct rig rig;
static struct response response;

static void setup(void)
{
    rig_init(&rig);
}

static void teardown(void)
{
    response_free(&response);
    rig_fini(&rig);
}

static void call(const char *method, const char *url, const char *body, int status)
{
    response_free(&response);
    EXPECT(&rig, method, url, body, status, &response);
}

static void patch(const char *url, const char *body, int status)
{
    response_free(&response);
    ask(&rig, "PATCH", url, "application/merge-patch+json", body, &response);
    ck_assert_msg(response.status == status, "%s", response.text);
}

static void settle(void)
{
    for (int i = 0; i < 50; i++)
        rig_turn(&rig, 100);
}

static void expect(const char *url, const char *path, const char *value)
{
    call("GET", url, NULL, 200);
    ck_assert_str_eq(at(&response, path), value);
}

static const char *builtin_is_default(void)
{
    call("GET", BUILTIN, NULL, 200);
    return json_string_value(json_object_get(field_at(response.json, "metadata.annotations"),
                                             MODEL_ANNOTATION_DEFAULT_CLASS));
}

START_TEST(the_builtin_class_is_listed_once_and_can_be_edited)
{
    call("GET", CLASSES, NULL, 200);
    ck_assert_uint_eq(json_array_size(json_object_get(response.json, "items")), 1);
    ck_assert_str_eq(builtin_is_default(), "true");
    expect(BUILTIN, "volumeBindingMode", "WaitForFirstConsumer");
    ck_assert_ptr_null(field_at(response.json, "metadata.namespace"));
    patch(BUILTIN, "{\"metadata\":{" DEFAULT("false") "}}", 200);
    ck_assert_str_eq(builtin_is_default(), "false");
    call("GET", CLASSES, NULL, 200);
    ck_assert_uint_eq(json_array_size(json_object_get(response.json, "items")), 1);
    call("DELETE", BUILTIN, NULL, 200);
    ck_assert_str_eq(builtin_is_default(), "true");
}
END_TEST

START_TEST(a_claim_keeps_the_class_that_was_the_default_when_it_was_created)
{
    call("POST", CLAIMS, CLAIM("old", ""), 201);
    ck_assert_str_eq(at(&response, "spec.storageClassName"), MODEL_CLASS_BUILTIN);
    call("POST", CLASSES, DEFAULT_CLASS("a"), 201);
    settle();
    call("POST", CLASSES, DEFAULT_CLASS("b"), 201);
    ck_assert_str_eq(builtin_is_default(), "false");
    call("POST", CLAIMS, CLAIM("new", ""), 201);
    call("POST", CLAIMS, CLAIM("none", "\"storageClassName\":\"\","), 201);
    call("DELETE", CLASSES "/b", NULL, 200);
    call("PUT", CLAIMS "/new", CLAIM("new", ""), 200);
    call("PUT", CLAIMS "/old", CLAIM("old", ""), 200);
    call("PUT", CLAIMS "/old", CLAIM("old", "\"storageClassName\":\"shoal-disk\","), 200);
    call("PUT", CLAIMS "/old", CLAIM("old", "\"storageClassName\":\"a\","), 422);
    expect(CLAIMS "/old", "spec.storageClassName", MODEL_CLASS_BUILTIN);
    expect(CLAIMS "/new", "spec.storageClassName", "b");
    expect(CLAIMS "/none", "spec.storageClassName", "");
}
END_TEST

START_TEST(the_claims_of_a_statefulset_get_the_default_class)
{
    call("POST", CLASSES, DEFAULT_CLASS("a"), 201);
    call("POST", "/apis/apps/v1/namespaces/default/statefulsets",
         "{\"metadata\":{\"name\":\"db\"},\"spec\":{\"selector\":{\"matchLabels\":{\"a\":\"b\"}},"
         "\"template\":{\"metadata\":{\"labels\":{\"a\":\"b\"}},\"spec\":{\"containers\":[{"
         "\"name\":\"c\",\"image\":\"i\"}]}},\"volumeClaimTemplates\":[" CLAIM("data", "") "]}}",
         201);
    settle();
    expect(CLAIMS "/data-db-0", "spec.storageClassName", "a");
}
END_TEST

START_TEST(a_claim_grows_if_its_class_and_its_quota_allow_it)
{
    char volume[128];
    call("POST", CLASSES, DEFAULT_CLASS("a"), 201);
    call("POST", "/api/v1/namespaces/default/resourcequotas",
         "{\"metadata\":{\"name\":\"q\"},\"spec\":{\"hard\":{\"requests.storage\":\"3Gi\"}}}", 201);
    call("POST", CLAIMS, CLAIM("data", ""), 201);
    settle();
    expect(CLAIMS "/data", "status.phase", "Bound");
    TEXT_FORMAT(volume, VOLUMES "/%s", at(&response, "spec.volumeName"));
    expect(volume, "status.phase", "Bound");
    patch(CLAIMS "/data", GROW("2Gi"), 403);
    patch(CLAIMS "/data", "{\"metadata\":{\"labels\":{\"a\":\"b\"}}}", 200);
    patch(CLASSES "/a", "{\"allowVolumeExpansion\":true}", 200);
    patch(CLAIMS "/data", GROW("4Gi"), 403);
    patch(CLAIMS "/data", GROW("2Gi"), 200);
    settle();
    expect(CLAIMS "/data", "status.capacity.storage", "2Gi");
    expect(volume, "spec.capacity.storage", "2Gi");
}
END_TEST

START_TEST(a_quota_for_the_builtin_class_counts_claims_without_a_class)
{
    call("POST", "/api/v1/namespaces/default/resourcequotas",
         "{\"metadata\":{\"name\":\"q\"},\"spec\":{\"hard\":{\"" MODEL_CLASS_BUILTIN
         ".storageclass.storage.k8s.io/persistentvolumeclaims\":\"1\"}}}",
         201);
    call("POST", CLAIMS, CLAIM("a", ""), 201);
    call("POST", CLAIMS, CLAIM("b", ""), 403);
}
END_TEST

START_TEST(a_claim_has_the_size_of_the_volume_that_a_user_defined)
{
    call("POST", VOLUMES,
         "{\"metadata\":{\"name\":\"disk\"},\"spec\":{\"accessModes\":[\"ReadWriteOnce\"],"
         "\"capacity\":{\"storage\":\"5Gi\"},\"hostPath\":{\"path\":\"/data\"}}}",
         201);
    call("POST", CLAIMS, CLAIM("data", ""), 201);
    settle();
    expect(CLAIMS "/data", "spec.volumeName", "disk");
    expect(CLAIMS "/data", "status.capacity.storage", "5Gi");
    expect(VOLUMES "/disk", "status.phase", "Bound");
    ck_assert_str_eq(at(&response, "spec.claimRef.name"), "data");
    patch(CLAIMS "/data", GROW("6Gi"), 403);
    patch(VOLUMES "/disk", "{\"metadata\":{\"labels\":{\"a\":\"b\"}}}", 200);
    call("DELETE", CLAIMS "/data", NULL, 200);
    settle();
    expect(VOLUMES "/disk", "status.phase", "Available");
}
END_TEST

START_TEST(a_reassigned_volume_does_not_show_the_claim_that_had_reserved_it)
{
    call("POST", VOLUMES,
         "{\"metadata\":{\"name\":\"disk\"},\"spec\":{\"accessModes\":[\"ReadWriteOnce\"],"
         "\"capacity\":{\"storage\":\"1Gi\"},\"hostPath\":{\"path\":\"/data\"}}}",
         201);
    call("POST", CLAIMS, CLAIM("data", ""), 201);
    settle();
    expect(VOLUMES "/disk", "spec.claimRef.name", "data");
    patch(VOLUMES "/disk",
          "{\"spec\":{\"claimRef\":{\"namespace\":\"other\",\"name\":\"b\",\"uid\":null}}}", 200);
    settle();
    expect(VOLUMES "/disk", "spec.claimRef.namespace", "other");
    expect(VOLUMES "/disk", "status.phase", "Available");
}
END_TEST

/* A PVC that this node has not seen may still exist, so its data must not be deleted. */
START_TEST(a_missing_claim_does_not_release_the_volume_of_a_driver)
{
    call("POST", VOLUMES,
         "{\"metadata\":{\"name\":\"a\"},\"spec\":{\"accessModes\":[\"ReadWriteOnce\"],"
         "\"capacity\":{\"storage\":\"1Gi\"},\"persistentVolumeReclaimPolicy\":\"Delete\","
         "\"csi\":{\"driver\":\"a.example\",\"volumeHandle\":\"a\"},\"claimRef\":{\"name\":\"a\","
         "\"namespace\":\"default\",\"uid\":\"11111111-1111-4111-8111-111111111111\"}}}",
         201);
    call("POST", CLAIMS, CLAIM("a", "\"volumeName\":\"a\","), 201);
    settle();
    expect(VOLUMES "/a", "status.phase", "Bound");
    expect(CLAIMS "/a", "status.phase", "Pending");
}
END_TEST

static void register_driver(const char *node)
{
    char body[256];
    TEXT_FORMAT(body,
                "{\"metadata\":{\"name\":\"%s\"},\"spec\":{\"drivers\":[{\"name\":\"a.example\","
                "\"nodeID\":\"a\"}]}}",
                node);
    call("POST", "/apis/storage.k8s.io/v1/csinodes", body, 201);
    settle();
}

START_TEST(a_snapshot_schedule_for_a_driver_gets_a_warning)
{
    call("POST", CLASSES, "{\"metadata\":{\"name\":\"a\"},\"provisioner\":\"a.example\"}", 201);
    call("POST", CLAIMS, CLAIM("a", "\"storageClassName\":\"a\","), 201);
    ck_assert_ptr_null(strstr(response.head, "Warning"));
    patch(CLAIMS "/a",
          "{\"metadata\":{\"annotations\":{\"shoal.dev/snapshot-schedule\":\"0 * * * *\"}}}", 200);
    ck_assert_ptr_nonnull(strstr(response.head, "no replicas, snapshots or backups"));
}
END_TEST

START_TEST(a_missing_driver_and_a_failed_attachment_are_problems)
{
#define ATTACHMENTS "/apis/storage.k8s.io/v1/volumeattachments"
    call("POST", CLASSES, "{\"metadata\":{\"name\":\"a\"},\"provisioner\":\"a.example\"}", 201);
    call("POST", CLAIMS, CLAIM("a", "\"storageClassName\":\"a\","), 201);
    call("POST", ATTACHMENTS,
         "{\"metadata\":{\"name\":\"a\"},\"spec\":{\"attacher\":\"a.example\",\"nodeName\":\"a\","
         "\"source\":{\"persistentVolumeName\":\"a\"}}}",
         201);
    settle();
    expect(CLAIMS "/a", "status.phase", "Pending");
    call("GET", "/shoal/v1/problems", NULL, 200);
    ck_assert_ptr_nonnull(strstr(response.text, "CSIDriverMissing"));
    ck_assert_ptr_null(strstr(response.text, "AttachmentStuck"));
    patch(ATTACHMENTS "/a/status", "{\"status\":{\"attachError\":{\"message\":\"no disk\"}}}", 200);
    register_driver("removed");
    call("GET", "/shoal/v1/problems", NULL, 200);
    ck_assert_ptr_nonnull(strstr(response.text, "CSIDriverMissing"));
    call("GET", "/api/v1/nodes", NULL, 200);
    register_driver(
        field_text(json_array_get(field_at(response.json, "items"), 0), "metadata.name"));
    call("GET", "/shoal/v1/problems", NULL, 200);
    ck_assert_ptr_null(strstr(response.text, "CSIDriverMissing"));
    ck_assert_ptr_nonnull(strstr(response.text, "has not attached it: no disk"));
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("api/storage_classes");
    TCase *tcase = tcase_create("all");
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_test(tcase, the_builtin_class_is_listed_once_and_can_be_edited);
    tcase_add_test(tcase, a_claim_keeps_the_class_that_was_the_default_when_it_was_created);
    tcase_add_test(tcase, the_claims_of_a_statefulset_get_the_default_class);
    tcase_add_test(tcase, a_claim_grows_if_its_class_and_its_quota_allow_it);
    tcase_add_test(tcase, a_quota_for_the_builtin_class_counts_claims_without_a_class);
    tcase_add_test(tcase, a_claim_has_the_size_of_the_volume_that_a_user_defined);
    tcase_add_test(tcase, a_reassigned_volume_does_not_show_the_claim_that_had_reserved_it);
    tcase_add_test(tcase, a_missing_claim_does_not_release_the_volume_of_a_driver);
    tcase_add_test(tcase, a_snapshot_schedule_for_a_driver_gets_a_warning);
    tcase_add_test(tcase, a_missing_driver_and_a_failed_attachment_are_problems);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
