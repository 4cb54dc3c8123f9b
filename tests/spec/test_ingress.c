/* What the rules and annotations of an Ingress come to. */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>

#include "spec/ingress.h"
#include "support.h"

#define NGINX "nginx.ingress.kubernetes.io/"
#define PATH_X                                                                                     \
    "http: {paths: [{path: /x, pathType: Prefix, backend: {service: {name: x, port: {number: "     \
    "1}}}}]}"

static struct spec_ingress decode(const char *annotations)
{
    char text[2048];
    struct spec_ingress ingress;
    struct error error = ERROR_INIT;
    (void)snprintf(text, sizeof(text),
                   "apiVersion: networking.k8s.io/v1\n"
                   "kind: Ingress\n"
                   "metadata: {name: a, annotations: {%s}}\n"
                   "spec:\n"
                   "  defaultBackend: {service: {name: rest, port: {number: 1}}}\n"
                   "  tls: [{hosts: ['*.safe.example'], secretName: s}]\n"
                   "  rules: [{host: a.safe.example, " PATH_X "}, {host: plain.example}]\n",
                   annotations);
    struct spec_object object = load_one(text);
    ck_assert_msg(spec_ingress_decode(canonical_bytes(&object), &ingress, &error) == 0, "%s",
                  error.message);
    spec_object_fini(&object);
    return ingress;
}

START_TEST(each_host_has_the_default_backend_and_its_own_redirect)
{
    struct spec_ingress ingress = decode(NGINX "ssl-redirect: 'true'");
    struct buf text = BUF_INIT;
    for (size_t i = 0; i < ingress.routes_count; i++) {
        const struct spec_ingress_route *route = &ingress.routes[i];
        buf_printf(&text, "%s%s -> %s%s\n", route->host, route->path, route->service,
                   route->redirects ? " by https" : "");
    }
    ck_assert_str_eq(buf_text(&text), "a.safe.example/x -> x by https\n"
                                      "a.safe.example -> rest by https\n"
                                      "plain.example/ -> rest\n"
                                      " -> rest by https\n");
    buf_fini(&text);
    spec_ingress_fini(&ingress);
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

START_TEST(the_longer_timeout_counts)
{
    struct spec_ingress ingress = decode(timeouts[_i].annotations);
    ck_assert_uint_eq(ingress.silence_ms_max, timeouts[_i].silence_ms_max);
    spec_ingress_fini(&ingress);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("spec: ingress");
    TCase *tcase = tcase_create("ingress");
    tcase_add_test(tcase, each_host_has_the_default_backend_and_its_own_redirect);
    tcase_add_loop_test(tcase, the_longer_timeout_counts, 0,
                        sizeof(timeouts) / sizeof(timeouts[0]));
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
