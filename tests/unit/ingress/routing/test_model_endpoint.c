/* Tests which model a request names, and which paths and rules an endpoint has. */
#include <check.h>
#include <stdlib.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/text.h"
#include "routing/model_endpoint.h"
#include "routing/openai.h"

/* ---- The model's name */

#define JSON              "/v1/completions HTTP/1.1\r\n"
#define QUERY(text)       "/v1/completions?" text " HTTP/1.1\r\n"
#define FORM_WITH(text)   JSON "Content-Type: multipart/form-data" text "\r\n"
#define FORM              FORM_WITH("; boundary=-b-b1")
#define PART(name, value) "---b-b1\r\nContent-Disposition: form-data; " name "\r\n\r\n" value "\r\n"
#define MODEL             PART("name=\"model\"", "a")
#define LAST              "---b-b1--\r\n"
#define HIDDEN            "Content-Disposition: form-data; name=model\r\n\r\nb"

/* The name is NULL if the request must be rejected. */
static const struct {
    const char *head, *body, *name;
} requests[] = {
    {JSON, "{\"model\":\"a\"}", "a"},
    {JSON, "{\"x\":{\"Model\":\"b\"},\"models\":1,\"model_id\":\"Model\",\"mod\\u0065l\":\"a\"}",
     "a"},
    {JSON, "{\"x\":1}", ""},
    {JSON, "{\"model\":\"a\",\"model\":\"a\"}", NULL},
    {JSON, "{\"model\":\"a\",\"Model\":\"b\"}", NULL},
    {JSON, "{\"MODEL\":\"b\",\"model\":\"a\"}", NULL},
    {JSON, "{\"model\":\"a\",\"\\u004dodel\":\"b\"}", NULL},
    {JSON, "{\"model\":\"a\",\"model\\u0000x\":\"b\"}", NULL},
    {JSON, "{\"model\":\"a\",\"mo_del-\":\"b\"}", NULL},
    {JSON, "{\"model\":\"a\",\"mo\377del\":\"b\"}", NULL},
    {JSON, "{\"model\":\"a\"}{\"model\":\"b\"}", NULL},
    {JSON, "{\"model\":[\"a\"]}", NULL},
    {JSON "Content-Encoding: identity\r\nContent-Encoding: br\r\n", "{\"model\":\"a\"}", NULL},
    {JSON "X: aGET /slots \tHTTP/1.1\r\n", "{\"model\":\"a\"}", NULL},
    {JSON "Via: HTTP/1.1 b\r\n", "{\"model\":\"a\",\"b\":\"GET / HTTP/1.1\\r\\n\"}", "a"},
    {QUERY("beta=true&model=a"), "{\"model\":\"a\"}", "a"},
    {QUERY("model=b"), "{\"model\":\"a\"}", NULL},
    {QUERY("x=1;%6Dodel=b"), "{\"model\":\"a\"}", NULL},
    {QUERY("model[]=b"), "{\"model\":\"a\"}", NULL},
    {QUERY("model=a"), "{\"name\":\"b\"}", NULL},
    {QUERY("model=org%2Fa"), "", "org/a"},
    {QUERY("model=a&model=b"), "", NULL},
    {QUERY("model=a&Model=b"), "", NULL},
    {QUERY("model=a;model=b"), "", NULL},

    {FORM, PART("name=\"f\"; filename=\"a; b.wav\"", "\r\n---b-b\r\n---b-") MODEL LAST, "a"},
    {FORM, PART("name=f; filename=a; filename*=utf-8''a", "") PART("name=model", "a") LAST, "a"},
    {FORM_WITH("; charset=utf-8; boundary=\"-b-b1\""), MODEL PART("name=\"x[]\"", "1") LAST, "a"},
    {FORM, MODEL PART("name=model", "b") LAST, NULL},
    {FORM, MODEL PART("name=Model", "b") LAST, NULL},
    {FORM, MODEL PART("name=\"%6dodel\"", "b") LAST, NULL},
    {FORM, MODEL PART("name=\"mo\\del\"", "b") LAST, NULL},
    {FORM, MODEL PART("name=x; name=model", "b") LAST, NULL},
    {FORM, MODEL PART("name=x; name*=utf-8''model", "b") LAST, NULL},
    {FORM, MODEL PART("name=x; filename=\"; name=model;\"", "b") LAST, NULL},
    {FORM, MODEL PART("name=x\r\n ; name=model", "b") LAST, NULL},
    {FORM, MODEL PART("name=x\nContent-Disposition: form-data; name=model", "b") LAST, NULL},
    {FORM, MODEL PART("name=x\r\nContent-Disposition: form-data; name=model", "b") LAST, NULL},
    {FORM, MODEL PART("name=x\r\nContent-Type: multipart/mixed; boundary=c", "b") LAST, NULL},
    {FORM, MODEL PART("name=x", "\n---b-b1\r\n" HIDDEN) LAST, NULL},
    {FORM, MODEL PART("name=x", "---b-b1\r\n" HIDDEN) LAST, NULL},
    {FORM, MODEL PART("name=x", "---b----b-b1\r\n" HIDDEN) LAST, NULL},
    {FORM, MODEL PART("name=x", "\r\n---b-b1 \r\n" HIDDEN) LAST, NULL},
    {FORM, MODEL LAST PART("name=model", "b") LAST, NULL},
    {FORM, MODEL PART("name=x", "GET /slots HTTP/1.1\r\n\r\n") LAST, NULL},
    {FORM, MODEL, NULL},
    {FORM, PART("name=model; filename=a", "a") LAST, NULL},
    {FORM, "{\"model\":\"b\"}\r\n" MODEL LAST, NULL},
    {FORM_WITH("; boundary=-b-b1; boundary=c"), MODEL LAST, NULL},
    {FORM_WITH(""), MODEL LAST, NULL},
};

START_TEST(a_request_has_only_one_reading)
{
    static struct http1_head head;
    struct openai_request request;
    buf_auto_t text = BUF_INIT;
    unsigned status = 0;
    const struct bytes body = bytes_of_string(requests[_i].body);
    buf_printf(&text, "POST %sHost: a\r\nContent-Length: %zu\r\n\r\n", requests[_i].head,
               body.size_bytes);
    ck_assert(http1_read_request(bytes_of_buf(&text), &head, &status) == HTTP1_COMPLETE);
    openai_request_init(&request, &head);
    for (size_t i = 0; i < body.size_bytes; i++)
        (void)openai_request_scan(&request, (struct bytes){body.data + i, 1},
                                  i + 1 == body.size_bytes);
    ck_assert_pstr_eq(request.problem == NULL ? request.name : NULL, requests[_i].name);
}
END_TEST

/* ---- Paths */

static const struct {
    const char *prefix, *method, *target;
    bool is_forwarded;
} paths[] = {
    {"/", "POST", "/v1/chat/completions?a", true},
    {"/", "POST", "/v1/messages", true},
    {"/", "POST", "/api/chat", true},
    {"/", "GET", "/v1/realtime?model=a", true},
    {"/v1", "POST", "/v1/embeddings", true},
    {"/llm/", "POST", "/llm/v1/embeddings", true},
    {"/", "POST", "/llm/v1/embeddings", false},
    {"/", "DELETE", "/v1/responses", false},
    {"/", "POST", "/v1/load_lora_adapter", false},
    {"/api", "POST", "/api/pull", false},
    {"/", "POST", "/api/pull?/v1/completions", false},
    {"/", "POST", "/api/pull;/v1/completions", false},
    {"/", "POST", "/v1/completions/..%2F..%2Fapi/pull", false},
    {"/", "GET", "/props?a", true},
    {"/", "GET", "/props/a", false},
    {"/", "DELETE", "/files/a/b", true},
    {"/", "GET", "/files", false},
    {"/", "POST", "/files/..%2Fapi/pull", false},
    {"/", "POST", "/files/..;/api/pull", false},
};

START_TEST(only_inference_and_listed_paths_are_forwarded)
{
    const struct route route = {.path = paths[_i].prefix, .model_paths = "/props, /files/*"};
    const struct bytes target = bytes_of_string(paths[_i].target);
    ck_assert((endpoint_is_inference(&route, bytes_of_string(paths[_i].method), target) ||
               endpoint_is_listed(&route, target)) == paths[_i].is_forwarded);
}
END_TEST

/* ---- Rules */

START_TEST(the_oldest_restriction_applies_to_all_models)
{
    const struct access_policy keys = {
        .needs_password = true, .users = bytes_of_string("a"), .users_source = "team"};
    struct access_policy updated = keys, other = keys, limited = {.limits.per_second = 1};
    updated.users = other.users = bytes_of_string("b");
    other.users_source = "other";
    const struct access_policy *const policies[] = {&limited, NULL, &keys, &updated, &other};
    struct route routes[ARRAY_LENGTH(policies)];
    for (size_t i = 0; i < ARRAY_LENGTH(routes); i++)
        routes[i] = (struct route){
            .host = "a", .path = "/", .owner = "a", .model = "m", .access = policies[i]};
    const struct endpoint endpoint = endpoint_of(routes, ARRAY_LENGTH(routes), routes);
    for (size_t i = 0; i < ARRAY_LENGTH(routes); i++) {
        struct endpoint_route space;
        const struct route *applied = endpoint_apply_rules(&endpoint, &routes[i], &space);
        ck_assert(bytes_equal(applied->access->users, keys.users));
        ck_assert_uint_eq(applied->access->limits.per_second, policies[i] == &limited);
        ck_assert(endpoint_serves(&endpoint, &routes[i]) == (policies[i] != &other));
    }
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("ingress/routing/model_endpoint");
    TCase *tcase = tcase_create("endpoint");
    tcase_add_loop_test(tcase, a_request_has_only_one_reading, 0, ARRAY_LENGTH(requests));
    tcase_add_loop_test(tcase, only_inference_and_listed_paths_are_forwarded, 0,
                        ARRAY_LENGTH(paths));
    tcase_add_test(tcase, the_oldest_restriction_applies_to_all_models);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
