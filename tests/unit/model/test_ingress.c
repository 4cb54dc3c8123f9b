/* Tests the decoding of Ingress rules and annotations. */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/text.h"
#include "model/decode/ingress.h"
#include "tests/unit/model/support.h"

#define NGINX "nginx.ingress.kubernetes.io/"
#define PATH_X                                                                                     \
    "http: {paths: [{path: /x, pathType: Prefix, backend: {service: {name: x, port: {number: "     \
    "1}}}}]}"

static struct model_ingress decode(const char *annotations)
{
    char text[2048];
    struct model_ingress ingress;
    struct error error = ERROR_INIT;
    TEXT_FORMAT(text,
                "apiVersion: networking.k8s.io/v1\n"
                "kind: Ingress\n"
                "metadata: {name: a, annotations: {%s}}\n"
                "spec:\n"
                "  defaultBackend: {service: {name: rest, port: {number: 1}}}\n"
                "  tls: [{hosts: ['*.safe.example'], secretName: s}]\n"
                "  rules: [{host: a.safe.example, " PATH_X "}, {host: plain.example}]\n",
                annotations);
    struct model_object object = load_one(text);
    ck_assert_msg(model_ingress_decode(canonical_bytes(&object), &ingress, &error) == 0, "%s",
                  error.message);
    model_object_fini(&object);
    return ingress;
}

START_TEST(each_host_has_the_default_backend_and_is_listed_once)
{
    struct model_ingress ingress = decode("");
    struct buf text = BUF_INIT;
    for (size_t i = 0; i < ingress.routes_count; i++) {
        const struct model_ingress_route *route = &ingress.routes[i];
        buf_printf(&text, "%s%s -> %s\n", route->host, route->path, route->service);
    }
    for (size_t i = 0; i < ingress.hosts_count; i++)
        buf_printf(&text, "[%s%s]", ingress.hosts[i].name,
                   ingress.hosts[i].is_fallback ? "fallback" : "");
    ck_assert_str_eq(buf_text(&text), "a.safe.example/x -> x\n"
                                      "a.safe.example -> rest\n"
                                      "plain.example/ -> rest\n"
                                      " -> rest\n"
                                      "[a.safe.example][plain.example][fallback]");
    buf_fini(&text);
    model_ingress_fini(&ingress);
}
END_TEST

START_TEST(affinity_has_the_defaults_of_ingress_nginx)
{
    struct model_ingress off = decode(NGINX "session-cookie-name: a");
    struct model_ingress plain = decode(NGINX "affinity: cookie");
    struct model_ingress full =
        decode(NGINX "affinity: cookie, " NGINX "session-cookie-name: a.b, " NGINX
                     "session-cookie-path: /p, " NGINX "session-cookie-expires: '31536000', " NGINX
                     "session-cookie-samesite: Lax, " NGINX "session-cookie-secure: 'true'");
    ck_assert_str_eq(off.affinity.cookie, "");
    ck_assert_str_eq(plain.affinity.cookie, "INGRESSCOOKIE");
    ck_assert_str_eq(plain.affinity.attributes, "");
    ck_assert_str_eq(full.affinity.cookie, "a.b");
    ck_assert_str_eq(full.affinity.path, "/p");
    ck_assert_str_eq(full.affinity.attributes, "; Max-Age=31536000; SameSite=Lax; Secure");
    model_ingress_fini(&off);
    model_ingress_fini(&plain);
    model_ingress_fini(&full);
}
END_TEST

START_TEST(backend_protocols_ignore_case)
{
    static const char *const protocols[] = {
        NGINX "backend-protocol: HTTP", NGINX "backend-protocol: GRPC",
        NGINX "backend-protocol: https", NGINX "backend-protocol: GRPCS"};
    struct model_ingress ingress = decode(protocols[_i]);
    ck_assert_int_eq(ingress.backend_h2, _i % 2);
    ck_assert_int_eq(ingress.backend_tls, _i / 2);
    model_ingress_fini(&ingress);
}
END_TEST

#define SETS(name, value) "-Access-Control-" name "\n+Access-Control-" name ": " value "\n"

START_TEST(cors_has_the_defaults_of_ingress_nginx)
{
    struct model_ingress off = decode(NGINX "cors-allow-origin: 'https://a'");
    struct model_ingress plain = decode(NGINX "enable-cors: 'true'");
    struct model_ingress full =
        decode(NGINX "enable-cors: 'true', " NGINX
                     "cors-allow-origin: 'https://a:1 ,app://*.b, null, http://[::1]:2,', " NGINX
                     "cors-allow-methods: GET, " NGINX "cors-allow-headers: \"A,\\nB\\n\", " NGINX
                     "cors-expose-headers: '*', " NGINX "cors-allow-credentials: 'false', " NGINX
                     "cors-max-age: '5'");
    ck_assert_str_eq(off.cors.origins, "");
    ck_assert_str_eq(plain.cors.origins, "*");
    ck_assert_str_eq(plain.cors.edits,
                     SETS("Allow-Credentials", "true")
                         SETS("Allow-Methods", "GET, PUT, POST, DELETE, PATCH, OPTIONS")
                             SETS("Allow-Headers",
                                  "DNT,Keep-Alive,User-Agent,X-Requested-With,If-Modified-"
                                  "Since,Cache-Control,Content-Type,Range,Authorization")
                                 SETS("Max-Age", "1728000"));
    ck_assert_str_eq(full.cors.origins, "https://a:1,app://*.b,null,http://[::1]:2,");
    ck_assert_str_eq(full.cors.edits, SETS("Allow-Methods", "GET") SETS("Allow-Headers", "A, B")
                                          SETS("Expose-Headers", "*") SETS("Max-Age", "5"));
    model_ingress_fini(&off);
    model_ingress_fini(&plain);
    model_ingress_fini(&full);
}
END_TEST

static const char *const invalid_origins[] = {"a.example",
                                              "https://a.example/",
                                              "https://",
                                              "https://*",
                                              "https://a.*.example",
                                              "https://a:",
                                              " ",
                                              "http://[::1",
                                              "://a",
                                              "https://a\\r\\nX: 1"};

/* 0.4.0 may have stored such an Ingress. */
START_TEST(invalid_cors_annotations_are_rejected_and_allow_nothing_more)
{
    char text[768];
    struct model_ingress ingress;
    struct error error = ERROR_INIT;
    buf_auto_t description = BUF_INIT;
    TEXT_FORMAT(
        text,
        "{\"apiVersion\":\"networking.k8s.io/"
        "v1\",\"kind\":\"Ingress\",\"metadata\":{\"annotations\":{"
        "\"" NGINX "cors-allow-origin\":\"%s\",\"" NGINX "cors-max-age\":\"1\\n+X: 1\",\"" NGINX
        "enable-cors\":\"true\"},"
        "\"name\":\"a\",\"namespace\":\"default\"},"
        "\"spec\":{\"defaultBackend\":{\"service\":{\"name\":\"a\",\"port\":{\"number\":1}}}}}",
        invalid_origins[_i]);
    describe_load(text, strlen(text), &description);
    ck_assert_ptr_nonnull(strstr(buf_text(&description), "a list of origins"));
    ck_assert_ptr_nonnull(strstr(buf_text(&description), "a number of seconds"));
    ck_assert_int_eq(model_ingress_decode(bytes_of_string(text), &ingress, &error), 0);
    ck_assert_str_eq(ingress.cors.origins,
                     strchr(invalid_origins[_i], 'X') != NULL ? "https://a," : "");
    ck_assert_ptr_null(strstr(ingress.cors.edits, "+X"));
    model_ingress_fini(&ingress);
}
END_TEST

static const struct {
    const char *annotations;
    uint64_t silence_ms_max;
} timeouts[] = {
    {"", 300000},
    {NGINX "proxy-read-timeout: '2'", 2000},
    {NGINX "proxy-send-timeout: '2'", 300000},
    {NGINX "proxy-read-timeout: '2', " NGINX "proxy-send-timeout: '5'", 5000},
};

START_TEST(the_longer_timeout_wins)
{
    struct model_ingress ingress = decode(timeouts[_i].annotations);
    ck_assert_uint_eq(ingress.idle_timeout_ms, timeouts[_i].silence_ms_max);
    model_ingress_fini(&ingress);
}
END_TEST

static const struct {
    const char *annotations;
    enum model_ingress_redirect redirect;
} redirects[] = {
    {"", MODEL_INGRESS_REDIRECT_TLS_HOSTS},
    {NGINX "force-ssl-redirect: 'false'", MODEL_INGRESS_REDIRECT_TLS_HOSTS},
    {NGINX "ssl-redirect: 'false'", MODEL_INGRESS_REDIRECT_NONE},
    {NGINX "ssl-redirect: 'false', " NGINX "force-ssl-redirect: 'true'",
     MODEL_INGRESS_REDIRECT_ALL},
};

START_TEST(tls_hosts_redirect_by_default)
{
    struct model_ingress ingress = decode(redirects[_i].annotations);
    ck_assert_int_eq(ingress.redirect, redirects[_i].redirect);
    ck_assert(ingress.certificates[0].requires_tls);
    model_ingress_fini(&ingress);
}
END_TEST

static const struct {
    const char *annotation;
    bool protects;
} foreign[] = {
    {"traefik.ingress.kubernetes.io/router.middlewares: a", true},
    {"traefik.ingress.kubernetes.io/router.tls.options: a", true},
    {"ingress.kubernetes.io/auth-type: basic", true},
    {"haproxy.org/allow-list: 10.0.0.0/8", true},
    {"haproxy-ingress.github.io/oauth: oauth2_proxy", true},
    {"haproxy.router.openshift.io/ip_whitelist: 10.0.0.1", true},
    {"konghq.com/plugins: a", true},
    {"alb.ingress.kubernetes.io/inbound-cidrs: 10.0.0.0/8", true},
    {"alb.ingress.kubernetes.io/scheme: internal", true},
    {"nginx.org/basic-auth-secret: a", true},
    {"nginx.com/jwt-key: a", true},
    {"k8s.apisix.apache.org/allowlist-source-range: 10.0.0.0/8", true},
    {"ingress.pomerium.io/policy: a", true},
    {"zalando.org/skipper-filter: a", true},
    {"alb.ingress.kubernetes.io/auth-type: none", false},
    {"alb.ingress.kubernetes.io/scheme: internet-facing", false},
    {"traefik.ingress.kubernetes.io/router.entrypoints: websecure", false},
    {"nginx.org/author: a", false},
    {"notnginx.org/basic-auth-secret: a", false}, /* An unknown controller gets a warning. */
};

START_TEST(recognizes_the_protection_of_other_controllers)
{
    struct model_ingress ingress = decode(foreign[_i].annotation);
    ck_assert_msg((ingress.unenforced[0] != '\0') == foreign[_i].protects, "%s",
                  foreign[_i].annotation);
    model_ingress_fini(&ingress);
}
END_TEST

START_TEST(a_path_pattern_may_contain_a_question_mark)
{
    struct model_object object =
        load_one("apiVersion: networking.k8s.io/v1\n"
                 "kind: Ingress\n"
                 "metadata: {name: a, annotations: {" NGINX "rewrite-target: /$1}}\n"
                 "spec: {rules: [{http: {paths: [{path: '/x/?(.*)', pathType: Prefix, "
                 "backend: {service: {name: x, port: {number: 1}}}}]}}]}\n");
    struct model_ingress ingress;
    struct error error = ERROR_INIT;
    ck_assert_int_eq(model_ingress_decode(canonical_bytes(&object), &ingress, &error), 0);
    ck_assert_str_eq(ingress.routes[0].path, "/x");
    model_ingress_fini(&ingress);
    model_object_fini(&object);
}
END_TEST

START_TEST(a_controller_name_may_have_several_segments)
{
    struct model_object object = load_one("apiVersion: networking.k8s.io/v1\n"
                                          "kind: IngressClass\n"
                                          "metadata: {name: a}\n"
                                          "spec: {controller: example.com/ingress/internal}\n");
    ck_assert(!model_ingress_class_served(canonical_bytes(&object)));
    model_object_fini(&object);
}
END_TEST

START_TEST(access_annotations_are_decoded)
{
    struct model_ingress ingress = decode(
        NGINX "auth-type: basic, " NGINX "auth-secret: default/users, " NGINX "satisfy: any, " NGINX
              "whitelist-source-range: '10.0.0.0/8 , ::1', " NGINX "limit-rps: '7'");
    const struct model_ingress_access *access = &ingress.access;
    ck_assert_str_eq(access->secret, "users");
    ck_assert(access->satisfy_any && !access->is_closed &&
              access->secret_format == MODEL_AUTH_SECRET_FILE);
    ck_assert_uint_eq(access->allowed.count, 2);
    ck_assert_uint_eq(access->allowed.items[0].bits, 104);
    ck_assert_uint_eq(access->requests_per_second * access->burst_multiplier, 35);
    model_ingress_fini(&ingress);
}
END_TEST

static const struct {
    const char *annotations, *expected;
} servers[] = {
    {"auth-url: 'http://a.b.svc.cluster.local:4180/c?d'",
     "GET a.b.svc.cluster.local:4180/c?d b/a:4180  "},
    {"auth-url: 'http://a.b.svc', " NGINX "auth-method: HEAD, " NGINX
     "auth-response-headers: 'X-User , X-Email'",
     "HEAD a.b.svc/ b/a:80 X-User,X-Email "},
    {"auth-url: 'http://a.b.svc.example/'", "GET a.b.svc.example/ /:  "},
    {"auth-url: 'https://$host/a', " NGINX "auth-signin: '/b?c&rd=$request_uri'",
     "GET /a /:  /b?c&rd=$request_uri"},
    {"auth-url: 'https://$host/a', " NGINX "auth-signin: '/b?rd=1', " NGINX
     "auth-signin-redirect-param: r",
     "GET /a /:  /b?rd=1&r=$scheme://$http_host$escaped_request_uri"},
};

#define WITH_MODEL MODEL_ANNOTATION_SERVED_MODEL ": a, "
#define WITH_KEYS  NGINX "auth-type: bearer, " NGINX "auth-secret: team, "

static const struct {
    const char *annotations, *origins;
} browsers[] = {
    {WITH_MODEL WITH_KEYS, "*"},
    {WITH_MODEL WITH_KEYS NGINX "cors-allow-origin: 'https://a'", "https://a,"},
    {WITH_MODEL WITH_KEYS NGINX "enable-cors: 'false'", ""},
    {WITH_MODEL WITH_KEYS NGINX "satisfy: any", ""},
    {WITH_MODEL NGINX "allowlist-source-range: 10.0.0.0/8", ""},
    {WITH_KEYS, ""},
};

START_TEST(any_page_may_call_a_model_only_if_it_needs_a_key)
{
    struct model_ingress ingress = decode(browsers[_i].annotations);
    ck_assert_str_eq(ingress.cors.origins, browsers[_i].origins);
    ck_assert_ptr_null(strstr(ingress.cors.edits, "Credentials"));
    ck_assert((strstr(ingress.cors.edits, "X-Api-Key,*") != NULL) ==
              (browsers[_i].origins[0] != '\0'));
    model_ingress_fini(&ingress);
}
END_TEST

START_TEST(auth_urls_are_decoded)
{
    char text[512];
    TEXT_FORMAT(text, NGINX "%s", servers[_i].annotations);
    struct model_ingress ingress = decode(text);
    const struct model_forward_auth *auth = &ingress.access.forward;
    TEXT_FORMAT(text, "%s %s%s %s/%s:%s %s %s", auth->method, auth->host, auth->path,
                auth->namespace_name, auth->service, auth->port, auth->response_fields,
                auth->signin);
    ck_assert_str_eq(text, servers[_i].expected);
    model_ingress_fini(&ingress);
}
END_TEST

#define WITH_URL "auth-url\":\"http://a.b.svc\",\"" NGINX

/* Each is rejected when it is written, but another version may have stored it. */
static const struct {
    const char *name, *value;
    bool is_closed;
} unenforceable[] = {
    {"auth-tls-secret", "a", true},
    {"auth-url", "a.example/auth", true},
    {"auth-url", "http://169.254.169.254/latest", true},
    {"auth-url", "http://[::1]:6443/", true},
    {"auth-url", "http://a@b.example/", true},
    {"auth-url", "http://a.b.svc:65536/", true},
    {"auth-url", "https://a.b.svc/", true},
    {"auth-url", "http://a.b.svc/$request_uri", true},
    {"auth-url", "http://a.b.svc/ HTTP/1.1\\r\\n", true},
    {"auth-signin", "https://a.example", true},
    {WITH_URL "auth-signin", "https://$cookie_a", true},
    {WITH_URL "auth-signin", "/a\\r\\nSet-Cookie:a", true},
    {WITH_URL "auth-method", "DELETE", true},
    {WITH_URL "auth-response-headers", "X-User,Content-Length", true},
    {WITH_URL "auth-response-headers", "X_User", true},
    {WITH_URL "auth-type\":\"basic\",\"" NGINX "auth-secret", "users", true},
    {"auth-type", "digest", true},
    {"auth-type", "basic", true},
    {"auth-secret", "users", true},
    {"auth-type\":\"basic\",\"" NGINX "auth-secret", "default2/users", true},
    {"allowlist-source-range", "", true},
    {"allowlist-source-range", "10.0.0.0/8,", true},
    {"whitelist-source-range", "10.0.0.0/8 192.0.2.1", true},
    {"denylist-source-range", "10.0.0.0/33", true},
    {"limit-rps", "many", false},
    {"limit-whitelist", "office", false},
};

START_TEST(invalid_access_annotations_fail_closed)
{
    char text[512];
    struct model_ingress ingress;
    struct error error = ERROR_INIT;
    struct buf description = BUF_INIT;
    TEXT_FORMAT(
        text,
        "{\"apiVersion\":\"networking.k8s.io/v1\",\"kind\":\"Ingress\",\"metadata\":{"
        "\"annotations\":{\"" NGINX "%s\":\"%s\"},\"name\":\"a\",\"namespace\":\"default\"},"
        "\"spec\":{\"defaultBackend\":{\"service\":{\"name\":\"a\",\"port\":{\"number\":1}}}}}",
        unenforceable[_i].name, unenforceable[_i].value);
    describe_load(text, strlen(text), &description);
    ck_assert_msg(strstr(buf_text(&description), "[FieldValue") != NULL, "%s",
                  buf_text(&description));
    ck_assert_int_eq(model_ingress_decode(bytes_of_string(text), &ingress, &error), 0);
    ck_assert_int_eq(ingress.access.is_closed, unenforceable[_i].is_closed);
    ck_assert_str_ne(ingress.access.problem, "");
    model_ingress_fini(&ingress);
    buf_fini(&description);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("model/ingress");
    TCase *tcase = tcase_create("ingress");
    tcase_add_test(tcase, each_host_has_the_default_backend_and_is_listed_once);
    tcase_add_test(tcase, affinity_has_the_defaults_of_ingress_nginx);
    tcase_add_loop_test(tcase, backend_protocols_ignore_case, 0, 4);
    tcase_add_test(tcase, cors_has_the_defaults_of_ingress_nginx);
    tcase_add_loop_test(tcase, invalid_cors_annotations_are_rejected_and_allow_nothing_more, 0,
                        ARRAY_LENGTH(invalid_origins));
    tcase_add_loop_test(tcase, the_longer_timeout_wins, 0, ARRAY_LENGTH(timeouts));
    tcase_add_loop_test(tcase, tls_hosts_redirect_by_default, 0, ARRAY_LENGTH(redirects));
    tcase_add_loop_test(tcase, recognizes_the_protection_of_other_controllers, 0,
                        ARRAY_LENGTH(foreign));
    tcase_add_test(tcase, a_path_pattern_may_contain_a_question_mark);
    tcase_add_test(tcase, a_controller_name_may_have_several_segments);
    tcase_add_test(tcase, access_annotations_are_decoded);
    tcase_add_loop_test(tcase, any_page_may_call_a_model_only_if_it_needs_a_key, 0,
                        ARRAY_LENGTH(browsers));
    tcase_add_loop_test(tcase, auth_urls_are_decoded, 0, ARRAY_LENGTH(servers));
    tcase_add_loop_test(tcase, invalid_access_annotations_fail_closed, 0,
                        ARRAY_LENGTH(unenforceable));
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
