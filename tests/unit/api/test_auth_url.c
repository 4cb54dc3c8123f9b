/* Tests which Ingresses with an auth-url the API accepts, and the problems that it reports. Also
 * tests the other feature of Ingresses that needs every node to be upgraded. */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/bytes.h"
#include "client.h"

#define INGRESSES "/apis/networking.k8s.io/v1/namespaces/default/ingresses"
#define ISSUERS   "/apis/shoal.dev/v1/acmeissuers"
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
    (void)snprintf(body, sizeof(body),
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

START_TEST(auth_url_and_dns01_wait_until_all_nodes_are_upgraded)
{
    buf_auto_t payload = BUF_INIT;
    const struct wire_member old = {.node = 0x77,
                                    .generation = 1,
                                    .name = {(const uint8_t *)"old", 3},
                                    .address = {.ip = {[10] = 0xff, 0xff, 10, 0, 0, 99}, .port = 1},
                                    .schema = 12};
    wire_put_member(&payload, &old);
    rig_datagram(&rig, old.node, bytes_of_buf(&payload));
    write_ingress("POST", INGRESSES, "https://$host/auth", 422);
    ck_assert_ptr_nonnull(strstr(response.text, "finish the upgrade"));
    expect("POST", ISSUERS "?dryRun=All", "{\"metadata\":{\"name\":\"a\"}}", 201);
    expect("POST", ISSUERS,
           "{\"metadata\":{\"name\":\"b\"},\"spec\":{\"dns01\":{\"domains\":[{\"name\":\"a\"}],"
           "\"httpreq\":{\"endpoint\":\"https://a\"}}}}",
           422);
    ck_assert_ptr_nonnull(strstr(response.text, "finish the upgrade"));
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("api/auth_url");
    TCase *tcase = tcase_create("auth_url");
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_test(tcase, a_service_of_another_namespace_must_consent);
    tcase_add_test(tcase, a_missing_server_is_reported);
    tcase_add_test(tcase, auth_url_and_dns01_wait_until_all_nodes_are_upgraded);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
