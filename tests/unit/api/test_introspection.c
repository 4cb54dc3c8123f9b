/* Tests the agent's introspection endpoints: /metrics, /shoal/v1/gossip and the gossip trace. */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/memory.h"
#include "base/text.h"
#include "tests/unit/api/client.h"

#define LINES_MAX 1024

/* ---- /metrics: grammar of the Prometheus text format 0.0.4 */

static size_t name_length(const char *text)
{
    return strspn(text, "abcdefghijklmnopqrstuvwxyz0123456789_");
}

struct metrics {
    char current[128]; /* The metric of the most recent HELP and TYPE lines. */
    bool counter, histogram;
    char seen[LINES_MAX][128];
    size_t seen_count, samples_count;
};

static void take_comment(struct metrics *metrics, const char *line)
{
    char name[128], word[32];
    if (sscanf(line, "# HELP %127s %31s", name, word) == 2) {
        for (size_t i = 0; i < metrics->seen_count; i++)
            /* Each metric appears once, with its samples grouped. */
            ck_assert_str_ne(metrics->seen[i], name);
        memcpy(metrics->seen[metrics->seen_count++], name, sizeof(name));
        memcpy(metrics->current, name, sizeof(name));
        ck_assert_uint_eq(name_length(name), strlen(name));
        return;
    }
    ck_assert_msg(sscanf(line, "# TYPE %127s %31s", name, word) == 2, "%s", line);
    ck_assert_str_eq(name, metrics->current);
    metrics->counter = string_equal(word, "counter");
    metrics->histogram = string_equal(word, "histogram");
    ck_assert(metrics->counter || metrics->histogram || string_equal(word, "gauge"));
    bool total = strlen(name) > 6 && string_equal(name + strlen(name) - 6, "_total");
    ck_assert_msg(total == metrics->counter, "%s", line);
}

/* Returns true if `suffix` may follow the metric name in a sample name. */
static bool is_part(const struct metrics *metrics, const char *suffix, size_t length)
{
    static const char *const parts[] = {"_bucket", "_sum", "_count"};
    for (size_t i = 0; i < 3 && metrics->histogram; i++)
        if (length == strlen(parts[i]) && memcmp(suffix, parts[i], length) == 0)
            return true;
    return length == 0;
}

/* Parses `name value` or `name{label="value",...} value`. */
static void take_sample(struct metrics *metrics, const char *line)
{
    const char *at = line + name_length(line);
    char *end = NULL;
    size_t name_bytes = strlen(metrics->current);
    ck_assert_msg((size_t)(at - line) >= name_bytes &&
                      memcmp(line, metrics->current, name_bytes) == 0 &&
                      is_part(metrics, line + name_bytes, (size_t)(at - line) - name_bytes),
                  "%s stands below %s", line, metrics->current);
    while (*at == '{' || *at == ',') {
        at += 1 + name_length(at + 1);
        ck_assert_msg(at[0] == '=' && at[1] == '"', "%s", line);
        for (at += 2; *at != '"'; at++) {
            ck_assert_msg(*at != '\0', "%s", line);
            at += *at == '\\';
        }
        at++;
    }
    at += *at == '}';
    ck_assert_msg(*at == ' ' && at[1] >= '0' && at[1] <= '9', "%s", line);
    (void)strtod(at + 1, &end);
    ck_assert_msg(*end == '\0', "%s", line);
    metrics->samples_count++;
}

static void take_metrics(char *text, struct metrics *metrics)
{
    char *state = NULL;
    for (char *line = strtok_r(text, "\n", &state); line != NULL;
         line = strtok_r(NULL, "\n", &state)) {
        ck_assert_uint_lt(metrics->seen_count, LINES_MAX);
        if (line[0] == '#')
            take_comment(metrics, line);
        else
            take_sample(metrics, line);
    }
}

static struct rig rig;
static struct rig_connection connection;

static void setup(void)
{
    rig_init(&rig);
    rig_connect(&rig, &connection);
}
static void teardown(void)
{
    rig_hang_up(&connection);
    rig_fini(&rig);
}

/* Sends a GET request and returns all output as a string. */
static const char *get(const char *path)
{
    struct buf request = BUF_INIT;
    buf_clear(&connection.output);
    buf_printf(&request, "GET %s HTTP/1.1\r\nHost: shoal\r\n\r\n", path);
    rig_put(&connection, request.data, request.size_bytes);
    buf_fini(&request);
    return buf_text(&connection.output);
}

START_TEST(test_metrics)
{
    static const char *const parts[] = {
        "shoal_ingress_certificate_expiration_timestamp_seconds{ingress=\"shop/"
        "web\",secret=\"web-tls\"}",
        "shoal_build_info{version=\"1.2\\\"3\\\\\",cluster=\"0123456789abcdef0123456789abcdef\","
        "node=\"n1\"} 1\n",
        "\nshoal_members{state=\"alive\"} 1\n",
        "\nshoal_net_datagrams_in_total 5\n",
        "\nshoal_net_connections 2\n",
        "\nshoal_net_rejected_total{type=\"datagrams\",reason=\"unknown key\"} 3\n",
        "\nshoal_volume_freeze_seconds_total 1.050\n",
        "\nkubelet_volume_stats_available_bytes{namespace=\"default\",persistentvolumeclaim="
        "\"data\"} 0\n",
        "\nprocess_cpu_seconds_total 1.000002\n",
        "\nprocess_start_time_seconds 1748736000.000\n",
    };
    struct metrics metrics = {.counter = false};
    rig_certificate_end_wall_ms = RIG_WALL_0;
    rig_store(
        &rig, "ingresses.networking.k8s.io/shop/web",
        "{\"apiVersion\":\"networking.k8s.io/v1\",\"kind\":\"Ingress\",\"metadata\":{\"name\":"
        "\"web\",\"namespace\":\"shop\"},\"spec\":{\"defaultBackend\":{\"service\":{\"name\":"
        "\"web\",\"port\":{\"number\":80}}},\"tls\":[{\"secretName\":\"web-tls\"}]}}");
    rig_turn(&rig, 10);
    const char *response = get("/metrics");
    const char *body = strstr(response, "\r\n\r\n");
    ck_assert_ptr_nonnull(body);
    ck_assert_ptr_nonnull(strstr(response, "Content-Type: text/plain; version=0.0.4"));
    for (size_t i = 0; i < ARRAY_LENGTH(parts); i++)
        ck_assert_msg(strstr(body, parts[i]) != NULL, "%s is not in%s", parts[i], body);
    char *text = strdup(body + 4);
    take_metrics(text, &metrics);
    ck_assert_uint_gt(metrics.samples_count, 60);
    free(text);
}
END_TEST

START_TEST(objects_have_the_metrics_of_kube_state_metrics)
{
    static const char *const parts[] = {
        "\nkube_deployment_spec_replicas{namespace=\"default\",deployment=\"web\"} 2\n",
        "\nkube_deployment_status_replicas_ready{namespace=\"default\",deployment=\"web\"} 2\n",
        "deployment=\"web\",condition=\"Available\",status=\"true\",reason=\"",
        "\nkube_node_status_condition{node=\"n1\",condition=\"Ready\",status=\"true\"} 1\n",
        "\nkube_node_status_condition{node=\"n1\",condition=\"Ready\",status=\"false\"} 0\n",
        "{node=\"n1\",resource=\"ephemeral_storage\",unit=\"byte\"} ",
        "\nkube_pod_status_phase{namespace=\"default\",pod=\"web-",
        "\",phase=\"Running\"} 1\n",
        "\nkube_pod_container_status_restarts_total{namespace=\"default\",pod=\"web-",
    };
    struct metrics metrics = {.counter = false};
    struct response response = {.status = 0};
    EXPECT(&rig, "POST", DEPLOYMENTS, DEPLOYMENT("web", 2), 201, &response);
    response_free(&response);
    rig_turn(&rig, 2000);
    rig.look_us = 1000;
    ck_assert_str_eq(get("/metrics"), ""); /* It takes several event loop iterations. */
    while (connection.output.size_bytes == 0)
        rig_turn(&rig, 1);
    take_response(&connection, &response);
    for (size_t i = 0; i < ARRAY_LENGTH(parts); i++)
        ck_assert_msg(strstr(response.text, parts[i]) != NULL, "no %s", parts[i]);
    take_metrics(response.text, &metrics);
    response_free(&response);
}
END_TEST

/* ---- /shoal/v1/gossip */

START_TEST(test_gossip_status)
{
    static const char *const parts[] = {
        "\"datagrams_unknown_key\":3",
        "\"streams_forged\":1",
        "\"messages_bad_type\":0",
        "{\"id\":2,\"primary\":true}",
        "\"probesSent\":0",
        "\"newestRecordMsAgo\":", /* The node's own status record. */
    };
    const char *response = get("/shoal/v1/gossip");
    for (size_t i = 0; i < ARRAY_LENGTH(parts); i++)
        ck_assert_msg(strstr(response, parts[i]) != NULL, "%s is not in %s", parts[i], response);
}
END_TEST

/* ---- /shoal/v1/gossip/trace */

static void ping(void)
{
    struct buf payload = BUF_INIT;
    struct wire_ping ping;
    wire_ping_init(&ping);
    ping.seq = 77;
    ping.target = RIG_NODE;
    ping.generation = 5;
    wire_put_ping(&payload, &ping);
    buf_clear(&connection.output);
    rig_datagram(&rig, 0x22, (struct bytes){payload.data, payload.size_bytes});
    buf_fini(&payload);
}

static void expect_out(const char *part, bool wanted)
{
    bool found = strstr(buf_text(&connection.output), part) != NULL;
    ck_assert_msg(found == wanted, "'%s' is%s in '%s'", part, found ? "" : " not",
                  buf_text(&connection.output));
}

START_TEST(test_trace_reports_messages_while_followed)
{
    ping();
    expect_out("ping", false);
    expect_out("HTTP/1.1 200", false);
    (void)get("/shoal/v1/gossip/trace?durationMs=1000");
    expect_out("HTTP/1.1 200", true);
    ping();
    expect_out("\"event\":\"ping\",\"direction\":\"in\",\"detail\":\"seq=77 ", true);
    expect_out("\"event\":\"ack\",\"direction\":\"out\"", true);
    expect_out("\"id\":\"0000000000000022\"", true);
    /* The trace stops at its deadline and produces no output afterward. */
    ck_assert_uint_le(api_deadline(rig.api), rig.now.boot_ms + 1000);
    rig_turn(&rig, 1000);
    expect_out("\r\n0\r\n\r\n", true);
    buf_clear(&connection.output);
    ping();
    ck_assert_uint_eq(connection.output.size_bytes, 0);
}
END_TEST

START_TEST(test_trace_counts_messages_dropped_for_a_slow_reader)
{
    (void)get("/shoal/v1/gossip/trace");
    connection.queued_bytes = (size_t)1 << 20;
    ping();
    ck_assert_uint_eq(connection.output.size_bytes, 0);
    connection.queued_bytes = 0;
    ping();
    expect_out("{\"event\":\"lost\",\"count\":", true);
    expect_out("\"event\":\"ping\"", true);
}
END_TEST

START_TEST(test_trace_of_an_unknown_node)
{
    (void)get("/shoal/v1/gossip/trace?node=m9");
    expect_out("HTTP/1.1 404", true);
    expect_out("node m9 not found", true);
}
END_TEST

#define METERED "/apis/metrics.k8s.io/v1beta1"
static const struct {
    const char *url;
    int status;
    const char *has; /* Expected substring; NULL matches any body. */
} metered[] = {
    {METERED "/pods", 200, "\"kind\":\"PodMetricsList\""},
    {METERED "/pods", 200, "{\"cpu\":\"250000000n\",\"memory\":\"3072Ki\"}"},
    {METERED "/pods", 200, "\"window\":\"15.000s\""},
    {METERED "/namespaces/default/pods/b", 200, "\"kind\":\"PodMetrics\""},
    {METERED "/namespaces/default/pods/b?sinceSeconds=2", 200, ",7,9,10,11],["},
    {METERED "/nodes/n1?sinceSeconds=2", 200, ",8,9,10,11],["},
    {METERED "/namespaces/default/pods/b%20x?sinceSeconds=2", 404, "it is not running"},
    {METERED "/namespaces/other/pods", 200, "\"items\":[]"},
    {METERED "/namespaces/default/pods/c", 404, "it is not running"},
    {METERED "/pods?labelSelector=app%3Dx", 200, "\"items\":[]"},
    {METERED "/pods?labelSelector=((", 400, NULL},
    {METERED "/nodes/n1", 200, "\"cpu\":\"2000000000n\""},
    {METERED "/namespaces/default/nodes", 404, "is not served"},
    {METERED "/others", 404, "is not served"},
    {METERED, 200, "\"kind\":\"PodMetrics\""},
    {"/apis", 200, &METERED[6]},
    {"/metrics", 200,
     "\ncontainer_cpu_usage_seconds_total{namespace=\"default\",pod=\"a\",container=\"main\"} "
     "1.500000000\n"},
    {"/metrics", 200,
     "\ncontainer_network_transmit_bytes_total{namespace=\"default\",pod=\"b\",interface=\"eth0\"} "
     "20\n"},
    {METERED "/namespaces/default/pods/b", 200, "\"gpus\":[{\"id\":\"0000:3b:00.0\""},
    {METERED "/nodes/n1", 200, "\"utilizationPercent\":45"},
    {"/metrics", 200,
     "\ncontainer_accelerator_duty_cycle{namespace=\"default\",pod=\"a\",container=\"main\",make="
     "\"nvidia\",model=\"A100\",acc_id=\"0000:3b:00.0\"} 45\n"},
    {"/metrics", 200,
     "\nnode_accelerator_memory_used_bytes{make=\"nvidia\",model=\"A100\",acc_id=\"0000:3b:00.0\"} "
     "1024\n"},
    {"/metrics", 200, "# TYPE node_accelerator_memory_total_bytes gauge\n#"}, /* It is unknown. */
};

START_TEST(requests_are_reported_per_node)
{
    struct response response;
    EXPECT(&rig, "GET", "/shoal/v1/requests", NULL, 200, &response);
    const json_t *items = json_object_get(response.json, "items");
    json_t *wanted = json_pack(
        "{s:s, s:[{s:s, s:s, s:s, s:s, s:i, s:i, s:i, s:i, s:i, s:O}]}", "node", "n1", "routes",
        "ingress", "shop/web", "host", "shop.example", "path", "/", "service", "shop/front",
        "count", 8, "failed", 0, "durationMs", 1234, "open", 3, "waiting", 2, "buckets",
        json_object_get(json_array_get(json_object_get(json_array_get(items, 0), "routes"), 0),
                        "buckets"));
    ck_assert_ptr_nonnull(strstr(response.text, "[[5,5],[10,2],[1000,1],"));
    ck_assert_uint_eq(json_array_size(items), 1);
    ck_assert_msg(json_equal(json_array_get(items, 0), wanted), "%s", response.text);
    json_decref(wanted);
    response_free(&response);
    EXPECT(&rig, "GET", "/shoal/v1/requests?namespace=shop", NULL, 200, &response);
    ck_assert_ptr_nonnull(strstr(response.text, "shop/web"));
    response_free(&response);
    EXPECT(&rig, "GET", "/shoal/v1/requests?namespace=s", NULL, 200, &response);
    ck_assert_ptr_null(strstr(response.text, "shop"));
    response_free(&response);
}
END_TEST

/* Sends the requests that `kubectl top` and Prometheus send. */
START_TEST(usage_is_reported)
{
    static const char *const pods[] = {"a", "b"};
    struct response response;
    rig.metered = pods;
    rig.metered_count = 2;
    rig.has_gpu = true;
    EXPECT(&rig, "GET", metered[_i].url, NULL, metered[_i].status, &response);
    if (metered[_i].has != NULL)
        ck_assert_msg(strstr(response.text, metered[_i].has) != NULL, "%s", response.text);
    response_free(&response);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("api/introspection");
    TCase *tcase = tcase_create("introspection");
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_test(tcase, test_metrics);
    tcase_add_test(tcase, objects_have_the_metrics_of_kube_state_metrics);
    tcase_add_test(tcase, test_gossip_status);
    tcase_add_test(tcase, test_trace_reports_messages_while_followed);
    tcase_add_test(tcase, test_trace_counts_messages_dropped_for_a_slow_reader);
    tcase_add_test(tcase, test_trace_of_an_unknown_node);
    tcase_add_test(tcase, requests_are_reported_per_node);
    tcase_add_loop_test(tcase, usage_is_reported, 0, ARRAY_LENGTH(metered));
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
