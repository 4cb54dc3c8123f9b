/* Tests the ACME client on one core, against the simulator's server. The planner has the server's
 * clock, which jumps to each time at which the planner asks to be woken. */
#include "src/features/certificates/core/plan.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/hash.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "model/load.h"
#include "src/core/step/controllers.h"
#include "src/features/certificates/core/certificate.h"
#include "src/features/certificates/core/order.h"
#include "tests/sim/src/cluster/acme_server.h"
#include "tests/unit/core/existing_object.h"
#include "tests/unit/core/step/cluster.h"

#define MINUTE_MS     UINT64_C(60000)
#define HOUR_MS       (60 * MINUTE_MS)
#define DAY_MS        (24 * HOUR_MS)
#define TLS_ACME      "kubernetes.io/tls-acme: 'true'"
#define SECRET        "secrets/default/tls"
#define PROBLEM(type) "{\"type\":\"urn:ietf:params:acme:error:" type "\",\"detail\":\"no\\n\"}"

static const struct acme_subject web = {"default", "web", "tls"};

/* Replaces the next `count` responses for URLs that contain `path`. */
struct fault {
    const char *path;
    int status; /* If 0, the server processes the request, but the response is lost. */
    const char *body, *retry_after;
    unsigned count;
};

static struct cluster c;
static struct acme_server server;
static struct fault fault;
static bool is_reachable; /* The server can reach the hosts. */
static unsigned faults_count;
static struct acme_plan step; /* The last plan. */

/* ---- The driver */

static void submit(struct core_request request)
{
    request.id = 1;
    c.responses[1] = (struct response){.request = 0};
    cluster_step(&c, 0, &(struct event){.kind = EVENT_REQUEST, .request = request});
    cluster_run(&c, 10);
    ck_assert_ptr_nonnull(cluster_response(&c, 1));
    ck_assert_msg(c.responses[1].code == ERROR_NONE, "%s: %s", request.key, c.responses[1].text);
}

static void apply(const char *format, ...) __attribute__((format(printf, 1, 2)));
static void apply(const char *format, ...)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    struct buf text = BUF_INIT;
    struct model_objects objects;
    struct model_issues issues;
    va_list arguments;
    va_start(arguments, format);
    buf_vprintf(&text, format, arguments);
    va_end(arguments);
    ck_assert_msg(model_load(text.data, text.size_bytes, NULL, NULL, &objects, &issues) == 0, "%s",
                  buf_text(&text));
    submit((struct core_request){.verb = CORE_APPLY,
                                 .key = model_key_format(&objects.items[0].key, key),
                                 .body = bytes_of_string(objects.items[0].canonical)});
    model_objects_fini(&objects);
    model_issues_fini(&issues);
    buf_fini(&text);
}

static void delete_object(const char *key)
{
    submit((struct core_request){.verb = CORE_DELETE, .key = key});
}

static void put_issuer(const char *settings)
{
    apply("{apiVersion: shoal.dev/v1, kind: ACMEIssuer, metadata: {name: default}, spec: {server: "
          "'" ACME_SERVER_URL "', %s}}",
          settings);
}

static void put_ingress(const struct acme_subject *subject, const char *annotations,
                        const char *rule_host, const char *tls_hosts)
{
    apply(
        "{apiVersion: networking.k8s.io/v1, kind: Ingress, metadata: {namespace: %s, name: %s, "
        "annotations: {%s}}, spec: {tls: [{secretName: %s, hosts: [%s]}], rules: [{host: '%s', "
        "http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: web, port: {number: "
        "80}}}}]}}]}}",
        subject->namespace_name, subject->ingress, annotations, subject->secret, tls_hosts,
        rule_host);
}

/* Stores a certificate that is valid from now. If `forges`, it looks like an issued one. */
static void put_secret(const char *host, uint64_t lifetime_ms, bool forges)
{
    char chain[128];
    TEXT_FORMAT(chain, "%" PRIu64 " %" PRIu64 " own ,%s,", server.now_wall_ms,
                server.now_wall_ms + lifetime_ms, host);
    apply("{apiVersion: v1, kind: Secret, type: kubernetes.io/tls, metadata: {name: tls, "
          "annotations: {shoal.dev/acme-server: '" ACME_SERVER_URL "', shoal.dev/acme-fingerprint: "
          "'%016" PRIx64 "'}}, stringData: {tls.crt: '%s', tls.key: own}}",
          forges ? hash64(chain, strlen(chain), 0) : 0, chain);
}

static json_t *read_secret(void)
{
    struct store_object object = existing_object(c.peers[0].core, SECRET);
    return model_body_parse(object.body);
}

static uint64_t secret_version(void)
{
    const struct store_object *object = core_get(c.peers[0].core, SECRET);
    return object != NULL ? object->version.hlc : 0;
}

static int send_faulty(void *context, const char *url, const char *body,
                       struct acme_response *response, struct error *error)
{
    bool strikes = fault.count > 0 && strstr(url, fault.path) != NULL;
    fault.count -= strikes;
    faults_count += strikes;
    if (!strikes || fault.status == 0)
        (void)acme_server_transport(&server).send(context, url, body, response, error);
    if (!strikes)
        return 0;
    if (fault.status == 0)
        return error_set(error, ERROR_TIMEOUT, "timed out");
    response->status = fault.status;
    buf_append_text(&response->body, fault.body);
    buf_append_text(&response->replay_nonce, "another");
    buf_append_text(&response->retry_after, fault.retry_after != NULL ? fault.retry_after : "");
    return 0;
}

/* The fault's path is "add" or "remove". If its status is 0, the change takes effect. */
static int change_faulty(void *context, const json_t *provider, const struct acme_record *record,
                         struct error *error)
{
    bool strikes = fault.count > 0 && string_equal(fault.path, record->adds ? "add" : "remove");
    fault.count -= strikes;
    ck_assert_str_eq(field_text(provider, "data.password"), "cHc=");
    ck_assert_uint_eq(step.step.account_key.size_bytes, 0);
    if (!strikes || fault.status == 0)
        (void)acme_server_transport(&server).change_record(context, provider, record, error);
    return strikes ? error_set(error, ERROR_DENIED, "no\n") : 0;
}

static uint64_t only_node(void *context, const char *key)
{
    return c.peers[0].node;
}

static void submit_plan(void)
{
    static const enum core_verb verbs[] = {
        [CONTROL_APPLY] = CORE_APPLY, [CONTROL_DELETE] = CORE_DELETE, [CONTROL_FETCH] = CORE_FETCH};
    submit((struct core_request){.verb = verbs[step.verb],
                                 .key = step.key,
                                 .body = bytes_of_buf(&step.body),
                                 .has_base = step.verb != CONTROL_FETCH,
                                 .base_hlc = step.base_hlc});
}

static void run(const struct acme_subject *subject, uint64_t duration_ms)
{
    const struct acme_transport transport = {&server, send_faulty,
                                             acme_server_transport(&server).now, change_faulty};
    wall_ms_t end_wall_ms = server.now_wall_ms + duration_ms;
    enum acme_progress progress = ACME_UNPREPARED;
    for (unsigned steps_count = 0; steps_count < 50; steps_count++) {
        struct control_view view = control_view_of(c.peers[0].core);
        const struct acme_node node = {c.peers[0].node, &view, core_services(c.peers[0].core),
                                       &acme_server_host};
        view.now.wall_ms = server.now_wall_ms;
        view.coordinator = only_node;
        acme_plan_fini(&step);
        acme_plan(&node, subject, progress, &step);
        if (step.action == ACME_CALL) {
            ck_assert(step.step.kind != ACME_STEP_AUTHORITY || step.step.provider == NULL);
            acme_call(&step.step, &acme_server_crypto, &transport);
            plan_write(&step, step.step.object);
        }
        progress = step.progress;
        if (step.action == ACME_SUBMIT) {
            submit_plan();
            continue;
        }
        if (server.now_wall_ms == end_wall_ms)
            return;
        ck_assert_uint_gt(step.wake_wall_ms, server.now_wall_ms);
        server.now_wall_ms = step.wake_wall_ms < end_wall_ms ? step.wake_wall_ms : end_wall_ms;
        steps_count = 0;
    }
    ck_abort_msg("the client never waits");
}

/* Lets time pass without a plan, as if no node were running. */
static void skip(uint64_t duration_ms)
{
    server.now_wall_ms += duration_ms;
}

static void expect(size_t orders_count, const char *problem)
{
    ck_assert_uint_eq(json_array_size(server.orders), orders_count);
    ck_assert_msg(problem[0] != '\0' ? strstr(buf_text(&step.problem), problem) != NULL
                                     : step.problem.size_bytes == 0,
                  "the problem is \"%s\"", buf_text(&step.problem));
}

static bool validate(void *context, const char *host, const char *token, const char *expected)
{
    return is_reachable;
}

static void setup(void)
{
    cluster_init(&c, 1, 1000);
    cluster_start(&c, 0);
    cluster_run(&c, 2000);
    acme_server_init(&server);
    server.now_wall_ms = cluster_now(&c, 0).wall_ms;
    server.lifetime_ms = 90 * DAY_MS;
    server.validate = validate;
    is_reachable = true;
    put_issuer("");
    put_ingress(&web, TLS_ACME, "a.test", "");
}

static void teardown(void)
{
    acme_plan_fini(&step);
    acme_server_fini(&server);
    cluster_fini(&c);
}

/* ---- Ordering and renewing */

START_TEST(issues_once_and_renews_after_two_thirds)
{
    run(&web, MINUTE_MS);
    expect(1, "");
    uint64_t first = secret_version();
    ck_assert_uint_gt(step.expires_wall_ms, server.now_wall_ms + 89 * DAY_MS);
    skip(60 * DAY_MS - HOUR_MS);
    run(&web, HOUR_MS / 2);
    ck_assert_uint_eq(secret_version(), first);
    run(&web, HOUR_MS);
    expect(2, "");
    ck_assert_uint_gt(secret_version(), first);
}
END_TEST

START_TEST(a_lost_response_causes_no_second_order)
{
    static const char *const paths[] = {"account", "new-order", "challenge", "finalize",
                                        "certificate"};
    server.reuses_orders = _i % 2 == 1;
    run(&web, MINUTE_MS); /* The lost order is not the first in the list. */
    skip(60 * DAY_MS);
    uint64_t first = secret_version();
    fault = (struct fault){paths[_i / 2], .count = 1};
    run(&web, 2 * MINUTE_MS);
    ck_assert_uint_eq(faults_count, 1);
    expect(2, "");
    ck_assert_uint_gt(secret_version(), first);
}
END_TEST

START_TEST(a_rejected_nonce_is_replaced_at_once)
{
    fault = (struct fault){"new-order", 400, PROBLEM("badNonce"), .count = 5};
    run(&web, 0);
    expect(1, "");
}
END_TEST

START_TEST(new_hosts_and_a_deleted_secret_get_a_new_certificate)
{
    run(&web, MINUTE_MS);
    put_ingress(&web, TLS_ACME, "b.test", "");
    run(&web, MINUTE_MS);
    expect(2, "");
    delete_object(SECRET);
    run(&web, MINUTE_MS);
    expect(3, "");
    ck_assert_uint_ne(secret_version(), 0);
}
END_TEST

START_TEST(an_unused_order_is_deleted_and_the_secret_stays)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    run(&web, MINUTE_MS);
    delete_object("ingresses.networking.k8s.io/default/web");
    run(&web, MINUTE_MS);
    ck_assert(!step.is_obsolete);
    run(&web, HOUR_MS);
    ck_assert(step.is_obsolete && !cluster_has(&c, 0, acme_order_key("default", "tls", key)));
    ck_assert_uint_ne(secret_version(), 0);
}
END_TEST

START_TEST(two_ingresses_share_a_secret)
{
    const struct acme_subject other = {"default", "other", "tls"};
    run(&web, MINUTE_MS);
    put_ingress(&other, TLS_ACME, "a.test", "");
    run(&other, MINUTE_MS);
    expect(1, "");
    put_ingress(&other, TLS_ACME, "b.test", "");
    run(&other, MINUTE_MS);
    expect(1, "Ingress web orders it without b.test");
    delete_object("ingresses.networking.k8s.io/default/web");
    run(&other, MINUTE_MS);
    expect(2, "");
}
END_TEST

/* ---- A CA that fails */

static const struct {
    const char *path;
    int status;
    const char *body, *problem;
} bad_responses[] = {
    {"directory", 200, "<html>", "is not a JSON object"},
    {"directory", 200, "{}", "missing or invalid URL"},
    {"account", 403, PROBLEM("unauthorized"), "account: the CA responded with status 403: no?"},
    {"account", 200, "{}", "no account URL"},
    {"new-order", 400, PROBLEM("badNonce"), "(badNonce)"},
    {"new-order", 201, "{}", "no order URL"},
    {"/order/", 503, "", "status 503: no reason given"},
    {"/order/", 200, "{\"status\":7}", "without a valid status"},
    {"/order/", 200, "{\"status\":\"processing\"}", "did not complete the order in time"},
    {"/order/", 200, "{\"status\":\"invalid\"}", "has rejected the order"},
    {"authorization", 200, "{\"identifier\":{\"value\":\"b.test\"}}", "was not ordered"},
    {"authorization", 200,
     "{\"identifier\":{\"value\":\"a.test\"},\"status\":\"pending\",\"challenges\":[{\"type\":"
     "\"http-01\",\"token\":\"../x\"}]}",
     "no valid http-01 challenge"},
    {"certificate", 200, "<html>", "not a PEM certificate"},
    {"certificate", 200, "1 9999999999999 other ,a.test,", "does not match"},
    {"certificate", 200, "1 9999999999999 key-3.key-4.key-5.key-6.key-7. ,b.test,", "lacks a name"},
    {"certificate", 200, "1 2 key-3.key-4.key-5.key-6.key-7. ,a.test,", "has expired"},
    {"certificate", 200, "9999999999998 9999999999999 key-3. ,a.test,", "not valid yet"},
};

START_TEST(a_bad_response_is_reported_and_replaces_nothing)
{
    run(&web, MINUTE_MS);
    uint64_t good = secret_version();
    skip(60 * DAY_MS);
    fault = (struct fault){bad_responses[_i].path, bad_responses[_i].status, bad_responses[_i].body,
                           .count = UINT32_MAX};
    run(&web, HOUR_MS);
    expect(json_array_size(server.orders), bad_responses[_i].problem);
    ck_assert_uint_le(json_array_size(server.orders), 1 + 4);
    ck_assert_uint_eq(secret_version(), good);
    fault.count = 0;
    run(&web, 2 * HOUR_MS);
    expect(json_array_size(server.orders), "");
    ck_assert_uint_gt(secret_version(), good);
}
END_TEST

START_TEST(failed_validations_back_off_until_an_edit)
{
    is_reachable = false;
    run(&web, HOUR_MS);
    expect(4, "could not validate a.test, which must resolve to the cluster");
    is_reachable = true;
    put_ingress(&web, TLS_ACME ", edited: 'yes'", "a.test", "");
    run(&web, MINUTE_MS);
    expect(5, "");
}
END_TEST

START_TEST(retry_after_outlasts_edits_and_the_ingress)
{
    fault = (struct fault){"new-order", 429, PROBLEM("rateLimited"), _i == 0 ? "3600" : NULL, 1};
    run(&web, MINUTE_MS);
    delete_object("ingresses.networking.k8s.io/default/web");
    run(&web, 30 * MINUTE_MS);
    put_ingress(&web, TLS_ACME, "a.test", "");
    run(&web, 28 * MINUTE_MS);
    expect(0, "(rateLimited); the next attempt is at");
    run(&web, 2 * MINUTE_MS);
    expect(1, "");
}
END_TEST

/* ---- Tenants */

START_TEST(a_users_secret_is_kept_and_its_expiry_announced)
{
    put_secret("a.test", 90 * DAY_MS, false);
    uint64_t own = secret_version();
    skip(76 * DAY_MS - MINUTE_MS);
    run(&web, 0);
    ck_assert_uint_eq(step.expiry_warning.size_bytes, 0);
    run(&web, MINUTE_MS);
    ck_assert_ptr_nonnull(strstr(buf_text(&step.expiry_warning), "Secret tls expires at 2025-08"));
    expect(0, "created or changed by someone else");
    ck_assert_uint_eq(secret_version(), own);
}
END_TEST

START_TEST(a_secret_that_appears_during_the_order_is_kept)
{
    run(&web, 1000);
    put_secret("a.test", DAY_MS, false);
    uint64_t own = secret_version();
    run(&web, MINUTE_MS);
    expect(1, "created or changed by someone else");
    ck_assert_uint_eq(secret_version(), own);
}
END_TEST

START_TEST(only_the_namespaces_own_hosts_are_ordered)
{
    static const char *const cases[][2] = {
        {"b.test, a.test", "a.test belongs to the namespace default"},
        {"c.test", "c.test has no rule"},
        {"'*.test'", "*.test has no rule"},
    };
    const struct acme_subject tenant = {"tenant", "web", "tls"};
    put_ingress(&tenant, TLS_ACME, "b.test", cases[_i][0]);
    run(&tenant, MINUTE_MS);
    expect(0, cases[_i][1]);
}
END_TEST

START_TEST(a_missing_private_issuer_is_not_replaced_by_lets_encrypt)
{
    run(&web, MINUTE_MS);
    delete_object("acmeissuers.shoal.dev//default");
    run(&web, MINUTE_MS);
    expect(1, "");
    put_ingress(&web, "cert-manager.io/cluster-issuer: internal", "b.test", "");
    run(&web, MINUTE_MS);
    expect(1, "an administrator must create an ACMEIssuer");
}
END_TEST

START_TEST(a_budget_stops_one_namespace_but_not_its_renewals)
{
    const struct acme_subject second = {"default", "second", "second"};
    const struct acme_subject tenant = {"tenant", "web", "tls"};
    put_issuer(_i == 0 ? "namespaceCertificatesPerWeek: 1" : "namespaceOrdersPerHour: 1");
    server.lifetime_ms = 30 * MINUTE_MS;
    run(&web, MINUTE_MS);
    put_ingress(&second, TLS_ACME, "b.test", "");
    run(&second, MINUTE_MS);
    expect(1, "the namespace has reached its limit of 1 ");
    put_ingress(&tenant, TLS_ACME, "c.test", "");
    run(&tenant, MINUTE_MS);
    expect(2, "");
    run(&web, 20 * MINUTE_MS);
    expect(3, "");
    put_issuer("namespaceCertificatesPerWeek: 2, namespaceOrdersPerHour: 2");
    run(&second, 0);
    expect(4, "");
}
END_TEST

START_TEST(a_new_account_does_not_end_free_renewals)
{
    run(&web, MINUTE_MS);
    delete_object("acmeissuers.shoal.dev//default");
    run(&web, MINUTE_MS);
    put_issuer("namespaceOrdersPerHour: 0");
    run(&web, MINUTE_MS);
    skip(60 * DAY_MS);
    run(&web, MINUTE_MS);
    expect(2, "");
}
END_TEST

START_TEST(a_certificate_earns_no_free_renewal_from_another_ca)
{
    run(&web, MINUTE_MS);
    apply("{apiVersion: shoal.dev/v1, kind: ACMEIssuer, metadata: {name: other}, spec: {server: "
          "'https://other.test/', namespaceOrdersPerHour: 0}}");
    put_ingress(&web, "cert-manager.io/cluster-issuer: other", "a.test", "");
    json_t *secret = read_secret();
    json_object_set_new(field_at(secret, "metadata.annotations"), "shoal.dev/acme-server",
                        json_string("https://other.test/"));
    char *text = json_dumps(secret, 0);
    apply("%s", text);
    free(text);
    json_decref(secret);
    run(&web, MINUTE_MS);
    expect(1, "");
    skip(60 * DAY_MS);
    run(&web, MINUTE_MS);
    expect(1, "limit of 0 orders per hour");
}
END_TEST

START_TEST(a_forged_secret_earns_no_free_renewal)
{
    put_issuer("namespaceCertificatesPerWeek: 0");
    put_secret("a.test", MINUTE_MS, true);
    run(&web, 0);
    expect(0, "");
    run(&web, HOUR_MS);
    expect(0, "limit of 0 new certificates per week");
}
END_TEST

static void count_challenge(void *context, const char *host, const char *token,
                            const char *response)
{
    ck_assert_str_eq(host, "a.test");
    ck_assert_str_eq(token, "token-0");
    ck_assert_str_eq(response, "token-0.thumbprint");
    ++*(unsigned *)context;
}

static unsigned challenges_count(void)
{
    unsigned count = 0;
    (void)core_services(c.peers[0].core);
    core_each_challenge(c.peers[0].core, "default", "web", "tls", count_challenge, &count);
    return count;
}

START_TEST(a_challenge_is_published_early_and_only_for_an_own_host)
{
    run(&web, 1000);
    ck_assert_uint_eq(challenges_count(), 1);
    ck_assert_str_eq(field_text(json_array_get(server.orders, 0), "status"), "pending");
    put_ingress(&web, TLS_ACME, "b.test", "a.test");
    put_ingress(&(struct acme_subject){"tenant", "web", "tls"}, "", "a.test", "");
    ck_assert_uint_eq(challenges_count(), 0);
}
END_TEST

/* ---- DNS-01 */

#define PROVIDER_SECRET "secrets/kube-system/dns"

static void put_provider(const char *domains)
{
    char settings[512];
    TEXT_FORMAT(settings,
                "dns01: {httpreq: {endpoint: 'https://dns'}, secretName: dns, domains: [%s]}",
                domains);
    put_issuer(settings);
    apply("{apiVersion: v1, kind: Secret, metadata: {namespace: kube-system, name: dns}, "
          "stringData: {password: pw}}");
}

/* Requests a certificate for *.d.test and a host that it covers, and for a.test by HTTP-01. */
static void request_wildcard(void)
{
    put_provider("{name: d.test, namespaces: [default]}");
    put_ingress(&(struct acme_subject){"default", "http", "none"}, "", "a.test", "");
    put_ingress(&(struct acme_subject){"default", "base", "none"}, "", "d.test", "");
    put_ingress(&web, TLS_ACME, "*.d.test", "'*.d.test', x.d.test, d.test, a.test");
}

START_TEST(a_wildcard_is_validated_after_its_record_has_spread)
{
    request_wildcard();
    run(&web, MINUTE_MS);
    const json_t *order = json_array_get(server.orders, 0);
    ck_assert_uint_eq(json_array_size(json_object_get(order, "identifiers")), 3);
    ck_assert_uint_eq(json_object_size(server.zone), 2);
    ck_assert_uint_eq(json_object_size(json_object_get(order, "results")), 0);
    ck_assert_uint_eq(challenges_count(), 1);
    ck_assert(step.is_ordering);
    run(&web, MINUTE_MS);
    ck_assert(!step.is_ordering);
    expect(1, "");
    ck_assert_uint_ne(secret_version(), 0);
    ck_assert_uint_eq(json_object_size(server.zone), 0);
    skip(60 * DAY_MS);
    run(&web, 2 * MINUTE_MS);
    expect(2, "");
    ck_assert_uint_eq(json_object_size(server.zone), 0);
}
END_TEST

START_TEST(a_failing_provider_is_reported_and_the_order_continues)
{
    request_wildcard();
    delete_object(PROVIDER_SECRET);
    run(&web, MINUTE_MS);
    expect(0, "must create the Secret dns in kube-system");
    request_wildcard();
    fault = (struct fault){"add", 500, .count = UINT32_MAX};
    run(&web, HOUR_MS);
    expect(1, "cannot add the TXT record _acme-challenge.d.test: no?; the next attempt");
    fault = (struct fault){"remove", 500, .count = UINT32_MAX};
    apply("{apiVersion: v1, kind: Secret, metadata: {namespace: kube-system, name: dns}, "
          "stringData: {password: pw, username: corrected}}");
    run(&web, 2 * MINUTE_MS);
    expect(1, "");
    ck_assert_uint_ne(secret_version(), 0);
}
END_TEST

START_TEST(records_are_removed_however_the_order_ends)
{
    request_wildcard();
    fault = (struct fault){"add", .count = _i == 0}; /* Only the response is lost. */
    run(&web, 3000);
    ck_assert_uint_gt(json_object_size(server.zone), 0);
    if (_i == 0)
        delete_object("ingresses.networking.k8s.io/default/web");
    else if (_i == 1)
        put_ingress(&web, TLS_ACME, "b.test", "");
    else if (_i == 2)
        put_provider("{name: d.test}");
    else
        is_reachable = false;
    run(&web, 90000);
    ck_assert_uint_eq(json_object_size(server.zone), 0);
}
END_TEST

START_TEST(a_domain_is_only_for_the_namespaces_that_it_names)
{
    static const char *const cases[][3] = {
        {"*.e.test", "", "HTTP-01 cannot validate the wildcard"},
        {"*.test", "", "HTTP-01 cannot validate the wildcard"},
        {"x.d.test", "{name: d.test, namespaces: [default]}", "needs the domain d.test"},
        {"*.d.test", "{name: d.test}", "needs the domain d.test"},
        {"y.x.d.test", "{name: d.test, namespaces: ['*']}, {name: x.d.test}", "domain x.d.test"},
        {"*.d.test", "{name: d.test, namespaces: ['*']}, {name: x.d.test}", "domain x.d.test"},
        {"*.test", "{name: test, namespaces: [tenant]}", "covers a.test, which belongs to"},
        {"*.d.test", "{name: test, namespaces: [tenant]}, {name: y.x.d.test}", ""},
        {"*.d.test", "{name: test}, {name: d.test, namespaces: ['*']}", ""},
        {"xd.test", "{name: d.test}", ""},
    };
    const struct acme_subject tenant = {"tenant", "web", "tls"};
    put_provider(cases[_i][1][0] != '\0' ? cases[_i][1] : "{name: d.test, namespaces: ['*']}");
    put_ingress(&tenant, TLS_ACME, cases[_i][0], "");
    run(&tenant, 2 * MINUTE_MS);
    expect(cases[_i][2][0] == '\0', cases[_i][2]);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("features/certificates/plan");
    TCase *tcase = tcase_create("all");
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_set_timeout(tcase, 60);
    tcase_add_test(tcase, issues_once_and_renews_after_two_thirds);
    tcase_add_loop_test(tcase, a_lost_response_causes_no_second_order, 0, 10);
    tcase_add_test(tcase, a_rejected_nonce_is_replaced_at_once);
    tcase_add_test(tcase, new_hosts_and_a_deleted_secret_get_a_new_certificate);
    tcase_add_test(tcase, an_unused_order_is_deleted_and_the_secret_stays);
    tcase_add_test(tcase, two_ingresses_share_a_secret);
    tcase_add_loop_test(tcase, a_bad_response_is_reported_and_replaces_nothing, 0,
                        ARRAY_LENGTH(bad_responses));
    tcase_add_test(tcase, failed_validations_back_off_until_an_edit);
    tcase_add_loop_test(tcase, retry_after_outlasts_edits_and_the_ingress, 0, 2);
    tcase_add_test(tcase, a_users_secret_is_kept_and_its_expiry_announced);
    tcase_add_test(tcase, a_secret_that_appears_during_the_order_is_kept);
    tcase_add_loop_test(tcase, only_the_namespaces_own_hosts_are_ordered, 0, 3);
    tcase_add_test(tcase, a_missing_private_issuer_is_not_replaced_by_lets_encrypt);
    tcase_add_loop_test(tcase, a_budget_stops_one_namespace_but_not_its_renewals, 0, 2);
    tcase_add_test(tcase, a_new_account_does_not_end_free_renewals);
    tcase_add_test(tcase, a_certificate_earns_no_free_renewal_from_another_ca);
    tcase_add_test(tcase, a_forged_secret_earns_no_free_renewal);
    tcase_add_test(tcase, a_challenge_is_published_early_and_only_for_an_own_host);
    tcase_add_test(tcase, a_wildcard_is_validated_after_its_record_has_spread);
    tcase_add_test(tcase, a_failing_provider_is_reported_and_the_order_continues);
    tcase_add_loop_test(tcase, records_are_removed_however_the_order_ends, 0, 4);
    tcase_add_loop_test(tcase, a_domain_is_only_for_the_namespaces_that_it_names, 0, 10);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed_count = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed_count == 0 ? 0 : 1;
}
