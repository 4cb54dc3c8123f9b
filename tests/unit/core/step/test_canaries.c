/* Tests that failed requests stop a canary. */
#include <stdio.h>
#include <string.h>

#include "base/text.h"
#include "effect/canary_errors.h"
#include "model/decode/ingress.h"
#include "model/encoding/json_slice.h"
#include "model/load.h"
#include "tests/unit/core/step/cluster.h"

#define INGRESS "ingresses.networking.k8s.io/default/new"

static struct cluster c;

static void setup(void)
{
    cluster_init(&c, 2, 1000);
    cluster_start(&c, 0);
    cluster_start(&c, 1);
    cluster_agree(&c, 10000);
}

static void teardown(void)
{
    cluster_fini(&c);
}

static void put_ingress(const char *annotations)
{
    char text[1024];
    struct model_objects objects;
    struct model_issues issues;
    TEXT_FORMAT(text,
                "{apiVersion: networking.k8s.io/v1, kind: Ingress, metadata: {name: new,"
                " annotations: {%s}}, spec: {rules: [{host: a.test, http: {paths: [{path: /,"
                " pathType: Prefix, backend: {service: {name: web, port: {number: 80}}}}]}}]}}",
                annotations);
    ck_assert_int_eq(model_load(text, strlen(text), NULL, NULL, &objects, &issues), 0);
    cluster_write(&c, 0, CORE_APPLY, INGRESS, objects.items[0].canonical, CORE_ACK_LOCAL, 0);
    cluster_run(&c, 1000);
    model_objects_fini(&objects);
    model_issues_fini(&issues);
}

/* Reports errors on peer 1. Returns why peer 0 sees the canary stopped, or "". */
static const char *report(uint64_t requests_count, uint64_t failed_count)
{
    static char reason[256];
    const struct canary_errors errors = {INGRESS, requests_count, failed_count};
    cluster_step(&c, 1, &(struct event){.kind = EVENT_CANARY, .canary = &errors});
    cluster_run(&c, 1000);
    const struct store_object *object = core_get(c.peers[0].core, INGRESS);
    return object != NULL &&
                   slice_text(slice_annotation(object->body, MODEL_ANNOTATION_CANARY_STOPPED),
                              reason, sizeof(reason))
               ? reason
               : "";
}

START_TEST(a_canary_is_stopped_once_above_its_limit)
{
    put_ingress(
        "nginx.ingress.kubernetes.io/canary: 'true',"
        " nginx.ingress.kubernetes.io/canary-weight: '10', shoal.dev/canary-max-errors: '5%'");
    ck_assert_str_eq(report(5, 5), ""); /* Few requests count as 100. */
    ck_assert_str_eq(report(1000, 50), "");
    ck_assert_str_eq(report(6, 6), "6 of 6 requests failed on one node; the limit is 5%");
    ck_assert_str_eq(report(9, 9), "6 of 6 requests failed on one node; the limit is 5%");
}
END_TEST

START_TEST(other_ingresses_are_left_alone)
{
    ck_assert_str_eq(report(100, 100), "");
    put_ingress("team: shop");
    ck_assert_str_eq(report(100, 100), "");
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("core/step/canaries");
    TCase *tcase = tcase_create("all");
    tcase_set_timeout(tcase, 60);
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_test(tcase, a_canary_is_stopped_once_above_its_limit);
    tcase_add_test(tcase, other_ingresses_are_left_alone);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed_count = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed_count == 0 ? 0 : 1;
}
