/* Tests which Ingresses with an auth-url the API accepts, and the problems that it reports. */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/bytes.h"
#include "base/text.h"
#include "tests/unit/api/client.h"

#define INGRESSES "/apis/networking.k8s.io/v1/namespaces/default/ingresses"
#define PROBLEMS  "/shoal/v1/problems"

static struct rig rig;
static struct response response;

static void expect(const char *method, const char *url, const char *body, int status)
{
    response_free(&response);
    EXPECT(&rig, method, url, body, status, &response);
    rig_turn(&rig, 10);
}

static void write_ingress(const char *method, const char *url, const char *auth_url, int status)
{
    char body[512];
    TEXT_FORMAT(body,
                "{\"metadata\":{\"name\":\"a\",\"annotations\":{\"nginx.ingress.kubernetes.io/"
                "auth-url\":\"%s\"}},\"spec\":{\"defaultBackend\":{\"service\":{\"name\":\"a\","
                "\"port\":{\"number\":1}}}}}",
                auth_url);
    expect(method, url, body, status);
}

static bool reports(const char *text)
{
    expect("GET", PROBLEMS, NULL, 200);
    return strstr(response.text, text) != NULL;
}

static void setup(void)
{
    rig_init(&rig);
}

static void teardown(void)
{
    response_free(&response);
    rig_fini(&rig);
}

START_TEST(a_service_of_another_namespace_must_consent)
{
    write_ingress("POST", INGRESSES, "http://login.kube-system.svc/auth", 201);
    ck_assert(reports("shoal.dev/auth-server"));
    expect("POST", "/api/v1/namespaces/kube-system/services",
           "{\"metadata\":{\"name\":\"login\",\"annotations\":{\"shoal.dev/auth-server\":\"true\"}}"
           ",\"spec\":{\"ports\":[{\"port\":80}]}}",
           201);
    ck_assert(!reports("shoal.dev/auth-server"));
}
END_TEST

START_TEST(a_missing_server_is_reported)
{
    write_ingress("POST", INGRESSES, "https://login.example/auth", 201);
    ck_assert(reports("serves login.example"));
    write_ingress("PUT", INGRESSES "/a", "http://login.default.svc/auth", 200);
    ck_assert(reports("Service login does not exist"));
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("api/auth_url");
    TCase *tcase = tcase_create("auth_url");
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_test(tcase, a_service_of_another_namespace_must_consent);
    tcase_add_test(tcase, a_missing_server_is_reported);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
