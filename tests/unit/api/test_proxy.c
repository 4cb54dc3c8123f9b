/* Tests the proxy subresources with a fake pod. */
#include <check.h>
#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/text.h"
#include "src/api/proxy/html_links.h"
#include "tests/unit/api/client.h"

#define WEB      PODS "/web/proxy"
#define SERVICES "/api/v1/namespaces/default/services"
#define RBAC     "/apis/rbac.authorization.k8s.io/v1"
#define SOCKET   "Connection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Key: k\r\n"
#define SWITCHED "HTTP/1.1 101 Switching\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n"
#define POD(name, more)                                                                            \
    "{\"metadata\":{\"name\":\"" name "\",\"labels\":{\"app\":\"" name "\"}},\"spec\":{" more      \
    "\"containers\":[{\"name\":\"main\",\"image\":\"web:1\",\"ports\":[{\"name\":\"own\","         \
    "\"containerPort\":8080}]}]}}"
#define SERVICE(name, spec) "{\"metadata\":{\"name\":\"" name "\"},\"spec\":{" spec "}}"

static struct rig rig;
static struct rig_connection client;
static struct response response;
static struct {
    struct api_dial_callbacks callbacks;
    struct buf input;
    uint16_t port;
    bool tls, open, paused;
} pod;

static int dial_open(void *context, const uint8_t pod_uid[static 16], uint16_t port, bool tls,
                     const struct api_dial_callbacks *callbacks, void **ret_dial,
                     struct error *error)
{
    pod.callbacks = *callbacks;
    pod.port = port;
    pod.tls = tls;
    pod.open = true;
    *ret_dial = &pod;
    return 0;
}

static void dial_write(void *context, void *dial, struct bytes data)
{
    buf_append_bytes(&pod.input, data);
}

static size_t dial_queued_bytes(void *context, void *dial)
{
    return 0;
}

static void dial_pause(void *context, void *dial, bool paused)
{
    pod.paused = paused;
}

static void dial_close(void *context, void *dial)
{
    ck_assert(pod.open);
    pod.open = false;
}

/* Delivers one byte at a time, so that every split is tested. */
static void pod_sends(const char *text)
{
    for (; *text != '\0' && pod.open; text++)
        pod.callbacks.on_data(pod.callbacks.user, (struct bytes){(const uint8_t *)text, 1});
    api_flush(rig.api);
}

static void pod_closes(void)
{
    pod.open = false;
    pod.callbacks.on_ended(pod.callbacks.user, NULL);
    api_flush(rig.api);
}

static void again(const char *method, const char *url, const char *body, int status)
{
    response_free(&response);
    EXPECT(&rig, method, url, body, status, &response);
}

static void setup(void)
{
    static struct wire_container_status container = {
        .name = {(const uint8_t *)"main", 4}, .state = WIRE_CONTAINER_STATE_RUNNING, .ready = true};
    static const struct core_pod running = {.state = WIRE_ASSIGNMENT_STATE_RUNNING,
                                            .ready = true,
                                            .ip = {[10] = 0xff, 0xff, 10, 244, 0, 2},
                                            .containers = &container,
                                            .containers_count = 1};
    memset(&pod, 0, sizeof(pod));
    rig_init(&rig);
    rig.pods_become = &running;
    rig.host.dial = (struct api_host_dial){.open_exposed = dial_open,
                                           .write = dial_write,
                                           .queued_bytes = dial_queued_bytes,
                                           .pause = dial_pause,
                                           .close = dial_close};
    again("POST", PODS, POD("web", ""), 201);
    again("POST", PODS, POD("host", "\"hostNetwork\":true,"), 201);
    again("POST", SERVICES,
          SERVICE("web", "\"selector\":{\"app\":\"web\"},\"ports\":[{\"name\":\"a\",\"port\":80,"
                         "\"targetPort\":\"own\"},{\"name\":\"b\",\"port\":81,\"targetPort\":9}]"),
          201);
    again("POST", SERVICES,
          SERVICE("host", "\"selector\":{\"app\":\"host\"},\"ports\":[{\"port\":22}]"), 201);
    again("POST", SERVICES, SERVICE("manual", "\"ports\":[{\"port\":80}]"), 201);
    again("POST", "/api/v1/namespaces/default/endpoints",
          "{\"metadata\":{\"name\":\"manual\"},\"subsets\":[{\"addresses\":[{\"ip\":\"10.0.0.1\","
          "\"targetRef\":{\"kind\":\"Pod\",\"name\":\"web\"}}],\"ports\":[{\"port\":80}]}]}",
          201);
    again("POST", SERVICES,
          SERVICE("outside", "\"type\":\"ExternalName\",\"externalName\":\"localhost\","
                             "\"ports\":[{\"port\":80}]"),
          201);
    rig_turn(&rig, 500);
    rig_connect(&rig, &client);
}

static void teardown(void)
{
    rig_hang_up(&client);
    ck_assert(!pod.open);
    buf_fini(&pod.input);
    response_free(&response);
    rig_fini(&rig);
}

static void expect_response(int status, const char *body)
{
    response_free(&response);
    take_response(&client, &response);
    ck_assert_msg(response.status == status, "%d: %s", response.status, response.text);
    if (body != NULL)
        ck_assert_str_eq(response.text, body);
}

static const struct {
    const char *url;
    int status; /* 0 if the request reaches a pod. */
    uint16_t port;
    bool tls;
} destinations[] = {
    {WEB "/", 0, 8080, false},
    {PODS "/web:81/proxy/", 0, 81, false},
    {PODS "/https:web:/proxy/", 0, 8080, true},
    {PODS "/host/proxy/", 0, 8080, false},
    {SERVICES "/web:a/proxy/", 0, 8080, false},
    {SERVICES "/https:web:81/proxy/", 0, 9, true},
    {WEB, 301, 0, false},
    {PODS "/web:own/proxy/", 400, 0, false},
    {PODS "/web:65536/proxy/", 400, 0, false},
    {PODS "/ftp:web:21/proxy/", 400, 0, false},
    {PODS "/a:b:c:d/proxy/", 400, 0, false},
    {PODS "/:80/proxy/", 400, 0, false},
    {PODS "/web/pr%6Fxy", 400, 0, false},
    {PODS "/none/proxy/", 404, 0, false},
    {PODS "/host:22/proxy/", 403, 0, false},
    {SERVICES "/host/proxy/", 403, 0, false},
    {SERVICES "/none/proxy/", 404, 0, false},
    {SERVICES "/web/proxy/", 503, 0, false},
    {SERVICES "/web:8080/proxy/", 503, 0, false},
    {SERVICES "/manual/proxy/", 503, 0, false},
    {SERVICES "/outside/proxy/", 503, 0, false},
    {SERVICES "/https:kubernetes:443/proxy/", 503, 0, false},
    {"/api/v1/nodes/n1/proxy/metrics", 200, 0, false},
    {"/api/v1/nodes/n1:6443/proxy/metrics/cadvisor?a", 200, 0, false},
    {"/api/v1/nodes/n1/proxy/shoal/v1/keys", 404, 0, false},
    {"/api/v1/nodes/n2/proxy/metrics", 404, 0, false},
};

START_TEST(only_the_named_pod_is_reached)
{
    put_request(&client, "GET", destinations[_i].url, "", "");
    ck_assert_uint_eq(pod.port, destinations[_i].port);
    ck_assert_int_eq(pod.tls, destinations[_i].tls);
    if (destinations[_i].status != 0)
        expect_response(destinations[_i].status, NULL);
}
END_TEST

START_TEST(the_pod_gets_the_request_without_credentials)
{
    static const char request[] =
        "PUT " WEB "//a%2Fb/../%ff/1/2/3/4/5/6?watch=%00 HTTP/1.1\r\nHost: api\r\n"
        "AUTHORIZATION: Bearer secret\r\nShoal-User: admin * x\r\nImpersonate-Uid: 1\r\n"
        "Proxy-Authorization: secret\r\nConnection: Hop\r\nHop: 1\r\nAccept-Encoding: gzip\r\n"
        "Sec-WebSocket-Protocol: a, base64url.bearer.authorization.k8s.io.secret\r\n"
        "X-Own: 1\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nhi\r\n0\r\n\r\n"
        "GET /second HTTP/1.1\r\n\r\n";
    rig_put(&client, request, strlen(request));
    pod_sends("HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 201 Made\r\nContent-Length: 2\r\n\r\nokHTTP");
    ck_assert_str_eq(buf_text(&pod.input),
                     "PUT //a%2Fb/../%ff/1/2/3/4/5/6?watch=%00 HTTP/1.1\r\nHost: api\r\n"
                     "X-Own: 1\r\nX-Forwarded-Uri: " WEB "//a%2Fb/../%ff/1/2/3/4/5/6\r\n"
                     "Connection: close\r\nContent-Length: 2\r\n\r\nhi");
    expect_response(201, "ok");
    ck_assert(client.close_asked && client.output.size_bytes == 0);
}
END_TEST

START_TEST(a_response_is_streamed_with_backpressure)
{
    put_request(&client, "GET", WEB "/", "", "");
    pod_sends("HTTP/1.0 200 OK\r\n\r\na");
    ck_assert_ptr_nonnull(strstr(buf_text(&client.output), "\r\n\r\n1\r\na\r\n"));
    client.queued_bytes = 1 << 20;
    pod_sends("b");
    ck_assert(pod.paused);
    client.queued_bytes = 0;
    api_connection_writable(client.connection);
    ck_assert(!pod.paused);
    pod_closes();
    expect_response(200, "ab");
}
END_TEST

START_TEST(a_truncated_response_stays_incomplete)
{
    put_request(&client, "GET", WEB "/", "", "");
    pod_sends("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n2\r\na");
    pod_closes();
    ck_assert(client.close_asked);
    ck_assert_ptr_null(strstr(buf_text(&client.output), "0\r\n\r\n"));
}
END_TEST

START_TEST(a_bad_response_is_an_error)
{
    static const char *const responses[] = {"SSH-2.0\r\n", SWITCHED};
    put_request(&client, "GET", WEB "/", "", "");
    pod_sends(responses[_i]);
    expect_response(503, NULL);
}
END_TEST

START_TEST(input_reaches_the_pod_only_after_an_upgrade)
{
    put_request(&client, "GET", WEB, SOCKET, "");
    ck_assert_ptr_nonnull(strstr(buf_text(&pod.input), "Upgrade: websocket\r\n"));
    buf_clear(&pod.input);
    rig_put(&client, "a", 1);
    ck_assert_str_eq(buf_text(&pod.input), "");
    pod_sends(_i == 0 ? SWITCHED "hello" : "HTTP/1.1 200 OK\r\n\r\n");
    rig_put(&client, "b", 1);
    ck_assert_str_eq(buf_text(&pod.input), _i == 0 ? "ab" : "");
    if (_i == 0)
        ck_assert_str_eq(buf_text(&client.output), SWITCHED "hello");
}
END_TEST

START_TEST(redirects_and_pages_lead_through_the_proxy)
{
    put_request(&client, "GET", WEB "/", "", "");
    pod_sends("HTTP/1.1 302 Found\r\nLocation: http://10.244.0.2:8080/b\r\nContent-Length: 13\r\n"
              "Content-Type: Text/HTML; charset=utf-8\r\n\r\n<a href=\"/b\">");
    expect_response(302, "<a href=\"" WEB "/b\">");
    ck_assert_ptr_nonnull(strstr(response.head, "Location: " WEB "/b\r\n"));
}
END_TEST

static const char *const pages[][2] = {
    {"<A class=x HREF = '/a?b'>", "<A class=x HREF = '/P/a?b'>"},
    {"<img src=/a usemap=/b><form action=\"/\"/>",
     "<img src=/P/a usemap=/P/b><form action=\"/P/\"/>"},
    {"<a href=https://api/a><a href=//pod:80/b>", "<a href=https://api/P/a><a href=/P/b>"},
    {"<script src=/a>'<a href=/b>'</SCRIPT><a href=/c",
     "<script src=/P/a>'<a href=/b>'</SCRIPT><a href=/P/c"},
    {"<!-- > <a href=/a> ---><<a href=/b>", "<!-- > <a href=/a> ---><<a href=/P/b>"},
    {"<a href=a><a href=''><a href=//other/a><a href=http://api.other/a><a href=/P/a>", NULL},
    {"<p href=/a><a title='href=/a' data-href=/a>href=/a 1 < a href=/a></a href=/a>", NULL},
};

START_TEST(only_links_to_the_pod_are_rewritten)
{
    struct links links = {.prefix = "/P", .client_host = "api", .pod_host = "pod:80"};
    struct buf out = BUF_INIT;
    links_rewrite_page(&links, bytes_of_string(pages[_i][0]), &out);
    links_end(&links, &out);
    ck_assert_str_eq(buf_text(&out), pages[_i][pages[_i][1] != NULL]);
    links_fini(&links);
    buf_fini(&out);
}
END_TEST

START_TEST(prometheus_finds_and_reads_node_metrics)
{
    char token[200];
    again("GET", "/api/v1/nodes/n1", NULL, 200);
    ck_assert_ptr_nonnull(strstr(response.text, "\"kubeletEndpoint\":{\"Port\":6443}"));
    again("POST", "/shoal/v1/access", "{\"name\":\"scraper\",\"role\":\"none\"}", 200);
    TEXT_COPY(token, at(&response, "token"));
    again("POST", RBAC "/clusterroles",
          "{\"metadata\":{\"name\":\"r\"},\"rules\":[{\"verbs\":[\"get\"],\"apiGroups\":[\"\"],"
          "\"resources\":[\"nodes/metrics\"]}]}",
          201);
    again("POST", RBAC "/clusterrolebindings",
          "{\"metadata\":{\"name\":\"r\"},\"subjects\":[{\"kind\":\"User\",\"name\":\"scraper\"}],"
          "\"roleRef\":{\"kind\":\"ClusterRole\",\"name\":\"r\"}}",
          201);
    response_free(&response);
    ck_assert_int_eq(ask_as(&rig, token, "", "GET", "/metrics/cadvisor", NULL, &response), 200);
    ck_assert_ptr_nonnull(strstr(response.text, "container_cpu_usage_seconds_total"));
    ck_assert_ptr_null(strstr(response.text, "process_open_fds"));
    response_free(&response);
    ck_assert_int_eq(ask_as(&rig, token, "", "GET", "/shoal/v1/gossip", NULL, &response), 403);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("api/proxy");
    TCase *tcase = tcase_create("proxy");
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_loop_test(tcase, only_the_named_pod_is_reached, 0, ARRAY_LENGTH(destinations));
    tcase_add_test(tcase, the_pod_gets_the_request_without_credentials);
    tcase_add_test(tcase, a_response_is_streamed_with_backpressure);
    tcase_add_test(tcase, a_truncated_response_stays_incomplete);
    tcase_add_loop_test(tcase, a_bad_response_is_an_error, 0, 2);
    tcase_add_loop_test(tcase, input_reaches_the_pod_only_after_an_upgrade, 0, 2);
    tcase_add_test(tcase, redirects_and_pages_lead_through_the_proxy);
    tcase_add_loop_test(tcase, only_links_to_the_pod_are_rewritten, 0, ARRAY_LENGTH(pages));
    tcase_add_test(tcase, prometheus_finds_and_reads_node_metrics);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
