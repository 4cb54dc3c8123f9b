/* Tests the certificates controller through `core_step`. test_plan.c tests what it plans, and the
 * simulator tests failures of nodes (invariant 57). */
#include <string.h>

#include "base/bytes.h"
#include "model/load.h"
#include "src/features/certificates/core/call.h"
#include "src/features/certificates/core/certificate.h"
#include "tests/sim/src/cluster/acme_server.h"
#include "tests/unit/core/step/cluster.h"

#define SECRET "secrets/default/tls"

static struct cluster c;
static struct acme_server server;
static struct secrets_host host;
static struct acme_step call; /* Its object is NULL unless a call is waiting. */
static uint64_t ticket;
static struct buf events, problem;
static const char *call_error;
static bool lacks_key;

static void execute(const struct effects *effects)
{
    for (size_t i = 0; i < effects->count; i++) {
        const struct effect *effect = &effects->items[i];
        if (effect->kind == EFFECT_OBJECT_EVENT)
            buf_printf(&events, "%s ", (const char *)effect->payload.data);
        if (effect->feature != &certificates_core)
            continue;
        ck_assert_ptr_null(call.object);
        call = acme_step_copy(effect->content);
        ticket = effect->request;
    }
}

static void run(uint64_t duration_ms)
{
    const struct acme_transport transport = acme_server_transport(&server);
    for (uint64_t ms = 0; ms < duration_ms; ms += 100) {
        cluster_run(&c, 100);
        if (call.object == NULL)
            continue;
        server.now_wall_ms = cluster_now(&c, 0).wall_ms;
        acme_call(&call, &acme_server_crypto, &transport);
        const struct acme_result result = {ticket, call_error, call.object};
        cluster_step(&c, 0,
                     &(struct event){
                         .kind = EVENT_FEATURE, .feature = &certificates_core, .content = &result});
        acme_step_fini(&call);
    }
}

static void apply(const char *manifest)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    struct model_objects objects;
    struct model_issues issues;
    ck_assert_int_eq(model_load(manifest, strlen(manifest), NULL, NULL, &objects, &issues), 0);
    cluster_write(&c, 0, CORE_APPLY, model_key_format(&objects.items[0].key, key),
                  objects.items[0].canonical, CORE_ACK_LOCAL, 0);
    model_objects_fini(&objects);
    model_issues_fini(&issues);
}

static void note_certificate(void *context, const struct acme_certificate *certificate)
{
    ++*(size_t *)context;
    buf_append_text(&problem, certificate->problem);
}

/* Returns the number of certificates, and collects their problems. */
static size_t look(void)
{
    size_t count = 0;
    buf_clear(&problem);
    core_each_certificate(c.peers[0].core, NULL, note_certificate, &count);
    return count;
}

static int seal(void *context, const char *key, struct bytes canonical, struct buf *sealed,
                struct error *error)
{
    buf_append_bytes(sealed, canonical);
    return lacks_key ? error_set(error, ERROR_UNAVAILABLE, "there is no key") : 0;
}

static bool validate(void *context, const char *name, const char *token, const char *expected)
{
    return true;
}

static void setup(void)
{
    host = acme_server_host;
    host.seal = seal;
    cluster_init(&c, 1, 1000);
    c.secrets = &host;
    c.step_ended = execute;
    cluster_start(&c, 0);
    cluster_run(&c, 2000);
    acme_server_init(&server);
    server.lifetime_ms = 60000;
    server.validate = validate;
    apply("{apiVersion: shoal.dev/v1, kind: ACMEIssuer, metadata: {name: default},"
          " spec: {server: '" ACME_SERVER_URL "'}}");
    apply("{apiVersion: networking.k8s.io/v1, kind: Ingress,"
          " metadata: {name: web, annotations: {kubernetes.io/tls-acme: 'true'}},"
          " spec: {tls: [{secretName: tls}], rules: [{host: a.test}],"
          " defaultBackend: {service: {name: web, port: {number: 80}}}}}");
}

static void teardown(void)
{
    acme_step_fini(&call);
    acme_server_fini(&server);
    buf_fini(&events);
    buf_fini(&problem);
    cluster_fini(&c);
    call_error = NULL;
    lacks_key = false;
}

START_TEST(a_certificate_is_issued_and_renewed)
{
    run(20000);
    ck_assert(cluster_has(&c, 0, SECRET));
    ck_assert_str_eq(buf_text(&events), "CertificateOrdered CertificateIssued ");
    run(45000);
    ck_assert_uint_eq(json_array_size(server.orders), 2);
    ck_assert_uint_eq(look(), 1);
    ck_assert_str_eq(buf_text(&problem), "");
}
END_TEST

START_TEST(a_failure_of_the_node_is_reported_and_retried)
{
    static const char *const reasons[] = {"no thread", "there is no key", "disk completes no"};
    call_error = _i == 0 ? reasons[0] : NULL;
    lacks_key = _i == 1;
    c.peers[0].disk_stuck = _i == 2;
    run(20000);
    ck_assert_uint_eq(look(), 1);
    ck_assert_msg(strstr(buf_text(&problem), reasons[_i]) != NULL, "%s", buf_text(&problem));
    ck_assert_ptr_nonnull(strstr(buf_text(&events), "CertificateFailed"));
    ck_assert(!cluster_has(&c, 0, SECRET));
    call_error = NULL;
    lacks_key = c.peers[0].disk_stuck = false;
    run(30000);
    ck_assert(cluster_has(&c, 0, SECRET));
}
END_TEST

START_TEST(an_entry_goes_with_its_ingress_and_its_order)
{
    run(20000);
    cluster_write(&c, 0, CORE_DELETE, "ingresses.networking.k8s.io/default/web", "", CORE_ACK_LOCAL,
                  0);
    run(60000);
    ck_assert_uint_eq(look(), 1);
    cluster_run(&c, 600000);
    ck_assert_uint_eq(look(), 0);
    ck_assert_uint_eq(json_array_size(server.orders), 1);
}
END_TEST

START_TEST(a_gateway_gets_a_certificate_in_its_own_namespace)
{
    cluster_write(&c, 0, CORE_DELETE, "ingresses.networking.k8s.io/default/web", "", CORE_ACK_LOCAL,
                  0);
    cluster_write(&c, 0, CORE_APPLY, "custom:GatewayClass.gateway.networking.k8s.io//c",
                  "{\"spec\":{\"controllerName\":\"shoal.dev/gateway\"}}", CORE_ACK_LOCAL, 0);
    cluster_write(&c, 0, CORE_APPLY, "custom:Gateway.gateway.networking.k8s.io/default/web",
                  "{\"metadata\":{\"annotations\":{\"kubernetes.io/tls-acme\":\"true\"}},\"spec\":{"
                  "\"gatewayClassName\":\"c\",\"listeners\":["
                  "{\"hostname\":\"a.test\",\"port\":443,\"protocol\":\"HTTPS\",\"tls\":{"
                  "\"certificateRefs\":[{\"name\":\"tls\"}]}},"
                  "{\"hostname\":\"b.test\",\"port\":443,\"protocol\":\"HTTPS\",\"tls\":{"
                  "\"certificateRefs\":[{\"name\":\"foreign\",\"namespace\":\"other\"}]}}]}}",
                  CORE_ACK_LOCAL, 0);
    run(20000);
    ck_assert(cluster_has(&c, 0, SECRET));
    ck_assert_uint_eq(json_array_size(server.orders), 1);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("features/certificates/controller");
    TCase *tcase = tcase_create("all");
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_set_timeout(tcase, 60);
    tcase_add_test(tcase, a_certificate_is_issued_and_renewed);
    tcase_add_loop_test(tcase, a_failure_of_the_node_is_reported_and_retried, 0, 3);
    tcase_add_test(tcase, an_entry_goes_with_its_ingress_and_its_order);
    tcase_add_test(tcase, a_gateway_gets_a_certificate_in_its_own_namespace);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed_count = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed_count == 0 ? 0 : 1;
}
