/* Tests the parts of responses that must match Kubernetes: defaults that are shown but not stored,
 * generations, and Status objects. tests/release/differential compares them with the original. */
#include <check.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/pod/status.h"
#include "tests/unit/api/client.h"

#define MAPS           "/api/v1/namespaces/default/configmaps"
#define SERVICES       "/api/v1/namespaces/default/services"
#define CLAIMS         "/api/v1/namespaces/default/persistentvolumeclaims"
#define JOBS           "/apis/batch/v1/namespaces/default/jobs"
#define DAEMONSETS     "/apis/apps/v1/namespaces/default/daemonsets"
#define MERGE          "application/merge-patch+json"
#define POD_SPEC(more) "{" more "\"containers\":[{\"name\":\"c\",\"image\":\"web:1\"}]}"
#define WEB(more)                                                                                  \
    "{\"metadata\":{\"name\":\"web\"},\"spec\":{\"selector\":{\"matchLabels\":{\"a\":\"b\"}},"     \
    "\"template\":{\"metadata\":{\"labels\":{\"a\":\"b\"}},\"spec\":" POD_SPEC(more) "}}}"
#define EXPLICIT         "\"shareProcessNamespace\":false,"
#define TOLERATION(more) "\"tolerations\":[{" more "\"key\":\"a\"}],"
#define POD(more)        "{\"metadata\":{\"name\":\"p\"},\"spec\":" POD_SPEC(more) "}"
#define NAMED(name)      "{\"metadata\":{\"name\":\"" name "\"}}"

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

static void send_as(const char *method, const char *url, const char *type, const char *body,
                    int status)
{
    response_free(&response);
    ask(&rig, method, url, type, body, &response);
    ck_assert_msg(response.status == status, "%s %s: %d %s", method, url, response.status,
                  response.text);
}

static void again(const char *method, const char *url, const char *body, int status)
{
    send_as(method, url, NULL, body, status);
}

static int64_t generation(void)
{
    return field_number(response.json, "metadata.generation", -1);
}

/* Reads the object and writes it back, as a controller does. */
static void write_back(const char *url)
{
    again("GET", url, NULL, 200);
    char *text = strdup(response.text);
    again("PUT", url, text, 200);
    free(text);
}

START_TEST(shown_defaults_can_be_written_back)
{
    again("POST", DEPLOYMENTS, WEB("\"serviceAccountName\":\"a\","), 201);
    ck_assert_str_eq(at(&response, "spec.template.spec.dnsPolicy"), "ClusterFirst");
    ck_assert_str_eq(at(&response, "spec.template.spec.serviceAccount"), "a");
    ck_assert_ptr_nonnull(strstr(response.text, "/dev/termination-log"));
    write_back(DEPLOYMENTS "/web");
    send_as("PATCH", DEPLOYMENTS "/web", MERGE, "{\"metadata\":{\"labels\":{\"a\":\"b\"}}}", 200);
    ck_assert_int_eq(generation(), 1);
    rig_turn(&rig, 1000);
    again("GET", PODS, NULL, 200);
    const json_t *pod = json_array_get(field_at(response.json, "items"), 0);
    ck_assert_str_eq(field_text(pod, "spec.dnsPolicy"), "ClusterFirst");
    ck_assert(field_true(pod, "spec.enableServiceLinks"));
    char url[200];
    TEXT_FORMAT(url, PODS "/%s", field_text(pod, "metadata.name"));
    write_back(url); /* The first write stores the pod. */
    write_back(url);

    send_as("PATCH", DEPLOYMENTS "/web", MERGE,
            "{\"spec\":{\"template\":{\"spec\":{\"dnsPolicy\":\"Default\",\"serviceAccountName\":"
            "\"b\"}}}}",
            200);
    ck_assert_str_eq(at(&response, "spec.template.spec.dnsPolicy"), "Default");
    ck_assert_str_eq(at(&response, "spec.template.spec.serviceAccount"), "b");
    ck_assert_int_eq(generation(), 2);
}
END_TEST

START_TEST(a_stored_default_stays_stored)
{
    again("POST", DEPLOYMENTS, WEB("\"dnsPolicy\":\"ClusterFirst\","), 201);
    write_back(DEPLOYMENTS "/web");
    again("PUT", DEPLOYMENTS "/web", WEB(""), 200);
    ck_assert_int_eq(generation(), 1);
}
END_TEST

START_TEST(a_pod_can_be_written_back)
{
    again("POST", PODS, "{\"metadata\":{\"name\":\"p\"},\"spec\":" POD_SPEC("") "}", 201);
    ck_assert_str_eq(at(&response, "spec.serviceAccount"), "default");
    write_back(PODS "/p");
    rig_turn(&rig, 1000);
    write_back(PODS "/p");
    ck_assert_str_eq(at(&response, "spec.serviceAccountName"), "default");
}
END_TEST

START_TEST(a_default_goes_with_its_condition)
{
    again("PUT", SERVICES "/s",
          "{\"spec\":{\"sessionAffinity\":\"ClientIP\",\"ports\":[{\"port\":80}]}}", 201);
    ck_assert_ptr_nonnull(field_at(response.json, "spec.sessionAffinityConfig"));
    send_as("PATCH", SERVICES "/s", MERGE, "{\"spec\":{\"sessionAffinity\":\"None\"}}", 200);
    ck_assert_ptr_null(field_at(response.json, "spec.sessionAffinityConfig"));
}
END_TEST

START_TEST(generations_follow_kubernetes)
{
    again("POST", MAPS, NAMED("c"), 201);
    ck_assert_int_eq(generation(), -1);
    again("POST", DEPLOYMENTS "?dryRun=All", WEB(""), 201);
    ck_assert_int_eq(generation(), 1);
    ck_assert_str_eq(at(&response, "metadata.resourceVersion"), "");
    again("POST", DEPLOYMENTS, WEB(""), 201);
    again("PUT", DEPLOYMENTS "/web?dryRun=All", WEB("\"hostname\":\"a\","), 200);
    ck_assert_int_eq(generation(), 2);
    send_as("PATCH", DEPLOYMENTS "/web", MERGE, "{\"metadata\":{\"annotations\":{\"a\":\"b\"}}}",
            200);
    ck_assert_int_eq(generation(), 2);
}
END_TEST

START_TEST(a_deletion_returns_a_status_or_the_object)
{
    again("POST", MAPS, NAMED("c"), 201);
    char *uid = strdup(at(&response, "metadata.uid"));
    again("DELETE", MAPS "/c", NULL, 200);
    ck_assert_str_eq(at(&response, "status"), "Success");
    ck_assert_str_eq(at(&response, "details.uid"), uid);
    free(uid);
    again("POST", MAPS, "{\"metadata\":{\"name\":\"c\",\"finalizers\":[\"a.example/b\"]}}", 201);
    again("DELETE", MAPS "/c", NULL, 200);
    ck_assert_str_eq(at(&response, "kind"), "ConfigMap");
    again("DELETE", "/api/v1/namespaces", NULL, 405);
}
END_TEST

START_TEST(errors_have_the_details_of_kubernetes)
{
    again("POST", "/api/v1/namespaces/absent/configmaps", NAMED("c"), 404);
    ck_assert_str_eq(at(&response, "details.kind"), "namespaces");
    ck_assert_ptr_null(field_at(response.json, "details.group"));
    again("POST", MAPS, "{\"metadata\":{\"name\":\"c\",\"labels\":{\"a\":\"b c\"}}}", 422);
    const json_t *cause = json_array_get(field_at(response.json, "details.causes"), 0);
    ck_assert_str_eq(field_text(cause, "field"), "metadata.labels");
    again("POST", MAPS, "{\"metadata\":{\"name\":\"c\",\"labels\":[1]}}", 400);
    ck_assert_ptr_null(field_at(response.json, "details"));
    again("POST", MAPS "?dryRun=Some", NAMED("c"), 422);
    ck_assert_str_eq(at(&response, "details.kind"), "CreateOptions");
    send_as("POST", MAPS, "text/plain", NAMED("c"), 415);
    again("PUT", MAPS "/c", NAMED("c"), 404);
}
END_TEST

START_TEST(explicit_values_are_kept)
{
    again("POST", MAPS, "{\"metadata\":{\"name\":\"c\"},\"immutable\":false}", 201);
    ck_assert(json_is_false(field_at(response.json, "immutable")));
    again("POST", DEPLOYMENTS, WEB(EXPLICIT), 201);
    write_back(DEPLOYMENTS "/web");
    ck_assert(json_is_false(field_at(response.json, "spec.template.spec.shareProcessNamespace")));
    ck_assert_int_eq(generation(), 1);
}
END_TEST

START_TEST(explicit_values_restart_no_pods)
{
    again("POST", DEPLOYMENTS, WEB(""), 201);
    again("POST", PODS, POD(""), 201);
    again("PUT", DEPLOYMENTS "/web", WEB(EXPLICIT), 200);
    ck_assert_int_eq(generation(), 1);
    again("PUT", PODS "/p", POD(EXPLICIT "\"activeDeadlineSeconds\":9,"), 200);
    again("PUT", DEPLOYMENTS "/web", WEB(EXPLICIT "\"hostname\":\"a\","), 200);
    ck_assert(json_is_false(field_at(response.json, "spec.template.spec.shareProcessNamespace")));
}
END_TEST

START_TEST(a_toleration_keeps_its_spelling)
{
    again("POST", PODS, POD(TOLERATION("")), 201);
    write_back(PODS "/p");
    ck_assert_ptr_null(strstr(response.text, "Equal"));
    again("POST", DEPLOYMENTS, WEB(TOLERATION("\"operator\":\"Equal\",")), 201);
    again("PUT", DEPLOYMENTS "/web", WEB(TOLERATION("")), 200);
    ck_assert_int_eq(generation(), 1);
}
END_TEST

START_TEST(a_pod_shows_its_priority_and_token)
{
    again("POST", "/apis/scheduling.k8s.io/v1/priorityclasses",
          "{\"metadata\":{\"name\":\"usual\"},\"value\":7,\"globalDefault\":true}", 201);
    again("POST", PODS, POD(""), 201);
    rig_turn(&rig, 1000);
    send_as("PATCH", PODS "/p", MERGE, "{\"metadata\":{\"labels\":{\"a\":\"b\"}}}", 200);
    write_back(PODS "/p");
    json_t *spec = json_incref(field_at(response.json, "spec"));
    ck_assert_int_eq(field_number(spec, "priority", 0), 7);
    ck_assert_str_eq(field_text(spec, "priorityClassName"), "usual");
    ck_assert_uint_eq(json_array_size(field_at(spec, "volumes")), 1);
    ck_assert_ptr_nonnull(strstr(response.text, "/var/run/secrets/kubernetes.io/serviceaccount"));

    json_t *copy = json_pack("{s:{s:s}, s:o}", "metadata", "name", "copy", "spec", spec);
    char *text = json_dumps(copy, 0);
    again("POST", PODS, text, 201);
    ck_assert_ptr_null(strstr(response.head, "Warning"));
    ck_assert(json_equal(field_at(response.json, "spec"), spec));
    write_back(PODS "/copy");
    free(text);
    json_decref(copy);

    again("POST", "/api/v1/namespaces/kube-public/pods",
          POD("\"automountServiceAccountToken\":false,"), 201);
    ck_assert_ptr_null(field_at(response.json, "spec.volumes"));
}
END_TEST

START_TEST(only_a_job_gets_the_defaults_of_a_job)
{
#define JOB_SPEC "{\"template\":{\"spec\":" POD_SPEC("\"restartPolicy\":\"Never\",") "}}"
    again("POST", JOBS, "{\"metadata\":{\"name\":\"j\"},\"spec\":" JOB_SPEC "}", 201);
    write_back(JOBS "/j");
    ck_assert_int_eq(field_number(response.json, "spec.backoffLimit", 0), 6);
    ck_assert_str_eq(at(&response, "spec.podReplacementPolicy"), "TerminatingOrFailed");
    ck_assert_str_eq(at(&response, "metadata.labels.job-name"), "j");
    ck_assert_ptr_nonnull(strstr(response.head, "unchanged"));
    again("POST", "/apis/batch/v1/namespaces/default/cronjobs",
          "{\"metadata\":{\"name\":\"j\"},\"spec\":{\"schedule\":\"@daily\",\"jobTemplate\":{"
          "\"spec\":" JOB_SPEC "}}}",
          201);
    ck_assert_uint_eq(json_object_size(field_at(response.json, "spec.jobTemplate.spec")), 1);
}
END_TEST

START_TEST(a_daemonset_counts_its_templates)
{
    again("POST", DAEMONSETS, WEB(""), 201);
    write_back(DAEMONSETS "/web");
    ck_assert_ptr_nonnull(strstr(response.text, "template.generation\":\"1\""));
    again("PUT", DAEMONSETS "/web", WEB("\"hostname\":\"a\","), 200);
    again("PUT", DAEMONSETS "/web", WEB("\"hostname\":\"a\","), 200);
    ck_assert_ptr_nonnull(strstr(response.text, "template.generation\":\"2\""));
}
END_TEST

START_TEST(the_protection_finalizer_is_not_stored)
{
    again("POST", CLAIMS,
          "{\"metadata\":{\"name\":\"c\"},\"spec\":{\"accessModes\":["
          "\"ReadWriteOnce\"],\"resources\":{\"requests\":{\"storage\":\"1Gi\"}}}}",
          201);
    write_back(CLAIMS "/c");
    again("DELETE", CLAIMS "/c", NULL, 200);
    ck_assert_ptr_nonnull(strstr(response.text, "[\"kubernetes.io/pvc-protection\"]"));
    ck_assert_str_ne(at(&response, "metadata.deletionTimestamp"), "");
    again("GET", CLAIMS "/c", NULL, 404);
}
END_TEST

START_TEST(a_deletion_shows_that_it_has_begun)
{
    again("POST", PODS, POD(""), 201);
    again("POST", DEPLOYMENTS, WEB(""), 201);
    rig_turn(&rig, 1000);
    again("DELETE", PODS "/p", NULL, 200);
    ck_assert_int_eq(field_number(response.json, "metadata.deletionGracePeriodSeconds", 0), 30);
    send_as("PATCH", DEPLOYMENTS "/web", MERGE, "{\"metadata\":{\"finalizers\":[\"a.b/c\"]}}", 200);
    again("DELETE", DEPLOYMENTS "/web?dryRun=All", NULL, 200);
    ck_assert_int_eq(generation(), 2);
    again("DELETE", DEPLOYMENTS "/web", NULL, 200);
    again("DELETE", DEPLOYMENTS "/web", NULL, 200);
    ck_assert_int_eq(generation(), 2);
}
END_TEST

START_TEST(only_a_list_names_the_type_of_its_items)
{
    static const char *const methods[] = {"GET", "DELETE"};
    again("POST", MAPS, "{\"metadata\":{\"name\":\"c\"},\"data\":{\"kind\":\"a\"}}", 201);
    for (size_t i = 0; i < 2; i++) {
        again(methods[i], MAPS "?fieldSelector=metadata.name%3Dc", NULL, 200);
        const json_t *item = json_array_get(field_at(response.json, "items"), 0);
        ck_assert_str_eq(at(&response, "kind"), "ConfigMapList");
        ck_assert_str_eq(field_text(item, "data.kind"), "a");
        ck_assert_uint_eq(json_object_size(item), 2);
    }
}
END_TEST

START_TEST(an_unscheduled_pod_accepts_its_ephemeral_containers_back)
{
    again("POST", PODS, POD("\"nodeSelector\":{\"absent\":\"label\"},"), 201);
    write_back(PODS "/p/ephemeralcontainers");
}
END_TEST

START_TEST(an_image_id_names_the_repository)
{
    static const char *const cases[][2] = {{"web:1", "docker.io/library/web@d"},
                                           {"a/web", "docker.io/a/web@d"},
                                           {"a.b:5000/web:1@sha256:0", "a.b:5000/web@d"},
                                           {"sha256:0", "d"}};
    for (size_t i = 0; i < ARRAY_LENGTH(cases); i++) {
        json_t *id = model_image_id(cases[i][0], "d");
        ck_assert_str_eq(json_string_value(id), cases[i][1]);
        json_decref(id);
    }
}
END_TEST

#define MANUAL_JOB                                                                                 \
    "{\"metadata\":{\"name\":\"j.k\"},\"spec\":{\"manualSelector\":true,"                          \
    "\"selector\":{\"matchLabels\":{\"a\":\"b\"}},\"template\":{\"metadata\":{\"labels\":{\"a\":"  \
    "\"b\"}},"                                                                                     \
    "\"spec\":" POD_SPEC("\"restartPolicy\":\"Never\",") "}}}"
#define DUBIOUS_POD POD("\"imagePullSecrets\":[{}],")

START_TEST(a_job_keeps_its_manual_selector_and_leaves_its_pods)
{
    again("POST", JOBS, MANUAL_JOB, 201);
    ck_assert_ptr_nonnull(strstr(response.head, "must not contain dots"));
    write_back(JOBS "/j.k");
    ck_assert_str_eq(at(&response, "spec.selector.matchLabels.a"), "b");
    rig_turn(&rig, 100);
    again("DELETE", JOBS "/j.k", NULL, 200);
    ck_assert_ptr_nonnull(strstr(response.head, "child pods are preserved"));
    rig_turn(&rig, 100);
    again("GET", PODS "?labelSelector=a%3Db", NULL, 200);
    const json_t *pod = json_array_get(json_object_get(response.json, "items"), 0);
    ck_assert_uint_eq(json_object_size(field_at(pod, "metadata.labels")), 1);
    ck_assert_ptr_null(field_at(pod, "metadata.deletionTimestamp"));
}
END_TEST

START_TEST(a_value_that_cannot_work_causes_a_warning)
{
    again("POST", PODS "?dryRun=All&fieldValidation=Strict", DUBIOUS_POD, 201);
    ck_assert_ptr_nonnull(strstr(response.head, "spec.imagePullSecrets[0].name"));
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("api/implied");
    TCase *tcase = tcase_create("implied");
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_test(tcase, shown_defaults_can_be_written_back);
    tcase_add_test(tcase, a_stored_default_stays_stored);
    tcase_add_test(tcase, a_pod_can_be_written_back);
    tcase_add_test(tcase, a_default_goes_with_its_condition);
    tcase_add_test(tcase, generations_follow_kubernetes);
    tcase_add_test(tcase, a_deletion_returns_a_status_or_the_object);
    tcase_add_test(tcase, errors_have_the_details_of_kubernetes);
    tcase_add_test(tcase, explicit_values_are_kept);
    tcase_add_test(tcase, explicit_values_restart_no_pods);
    tcase_add_test(tcase, a_toleration_keeps_its_spelling);
    tcase_add_test(tcase, a_pod_shows_its_priority_and_token);
    tcase_add_test(tcase, only_a_job_gets_the_defaults_of_a_job);
    tcase_add_test(tcase, a_daemonset_counts_its_templates);
    tcase_add_test(tcase, the_protection_finalizer_is_not_stored);
    tcase_add_test(tcase, a_deletion_shows_that_it_has_begun);
    tcase_add_test(tcase, only_a_list_names_the_type_of_its_items);
    tcase_add_test(tcase, an_unscheduled_pod_accepts_its_ephemeral_containers_back);
    tcase_add_test(tcase, an_image_id_names_the_repository);
    tcase_add_test(tcase, a_job_keeps_its_manual_selector_and_leaves_its_pods);
    tcase_add_test(tcase, a_value_that_cannot_work_causes_a_warning);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
