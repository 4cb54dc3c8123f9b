/* Sends the scrapes that the core asks for. Pods are not trusted, so a sandboxed worker parses
 * their responses (scrape_worker.c). */
#include "src/agent/scrapes/scrapes.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/assert.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "base/text.h"
#include "http1/health_check_requests.h"
#include "http1/request.h"
#include "model/encoding/json_slice.h"
#include "model/encoding/json_writer.h"
#include "shoal/autoscaling.h"
#include "src/agent/agent_internal.h"
#include "src/agent/podspec/objects.h"
#include "src/agent/podspec/pod_table.h"
#include "src/agent/scrapes/scrape_worker.h"
#include "src/agent/state/step.h"
#include "tcp/query.h"

#define ROUND_MS       5000
#define PATH_BYTES_MAX 256
#define TICK_MS        2

struct scrape {
    LIST_ENTRY(scrape) link;
    struct scrapes *scrapes;
    uint8_t pod_uid[16];
    struct tcp_query *query; /* NULL until the scrape has begun. */
    struct gauges gauges;
};

/* One round. */
struct scrapes {
    uv_timer_t tick; /* Must be first. */
    struct agent *agent;
    LIST_HEAD(, scrape) open;
    struct tcp_parsers *parsers;
    uint64_t until_ms;
    struct wire_pod_metric *results;
    size_t results_count, results_capacity;
};

/* ---- One pod */

static void scrape_close(struct scrape *scrape)
{
    LIST_REMOVE(scrape, link);
    tcp_query_cancel(scrape->query);
    gauges_fini(&scrape->gauges);
    mem_free(scrape);
}

static void on_scraped(void *user, enum tcp_outcome outcome, const void *parsed,
                       const char *message)
{
    struct scrape *scrape = user;
    struct scrapes *scrapes = scrape->scrapes;
    const struct scrape_reply *reply = parsed;
    for (size_t i = 0; outcome == TCP_QUERY_DONE && i < scrape->gauges.count; i++) {
        if (reply->values_milli[i] > GAUGES_VALUE_MILLI_MAX)
            continue;
        MEM_GROW(scrapes->results, scrapes->results_count, scrapes->results_capacity);
        struct wire_pod_metric *result = &scrapes->results[scrapes->results_count++];
        *result = (struct wire_pod_metric){.metric_hash = scrape->gauges.items[i].hash,
                                           .value_milli = reply->values_milli[i]};
        ARRAY_COPY(result->pod_uid, scrape->pod_uid);
    }
    scrape->query = NULL;
    scrape_close(scrape);
}

static bool send_request(struct scrape *scrape, const char *namespace_name, uint32_t ip,
                         uint16_t port, const char *path)
{
    const struct sockaddr_in address = {
        .sin_family = AF_INET, .sin_port = htons(port), .sin_addr = {htonl(ip)}};
    char host[INET_ADDRSTRLEN];
    buf_auto_t request = BUF_INIT, setup = BUF_INIT;
    json_auto_t *identifiers = json_array();
    for (size_t i = 0; i < scrape->gauges.count; i++)
        json_array_append_new(identifiers, slice_parse(scrape->gauges.items[i].identifier->json));
    model_json_write(identifiers, &setup);
    http1_request_begin(&request, "GET", NULL, "%s", path);
    buf_printf(&request,
               "Host: %s:%u\r\nAccept: text/plain;version=0.0.4\r\nUser-Agent: "
               "shoal\r\n" HTTP1_SCRAPE_FIELD ": %d\r\nConnection: close\r\n",
               inet_ntop(AF_INET, &address.sin_addr, host, sizeof(host)), port, ROUND_MS / 1000);
    http1_request_end(&request, HTTP1_BODY_NONE, 0);
    const struct tcp_query_options options = {.address = (const struct sockaddr *)&address,
                                              .fd = -1,
                                              .namespace_name = namespace_name,
                                              .pod = scrape,
                                              .request = bytes_of_buf(&request),
                                              .setup = bytes_of_buf(&setup),
                                              .user = scrape,
                                              .on_done = on_scraped};
    return tcp_query_start(scrape->scrapes->parsers, &options, &scrape->query) == 0;
}

static bool is_plain_path(const char *path)
{
    for (const char *at = path; *at != '\0'; at++)
        if (*at <= ' ' || *at > '~')
            return false;
    return path[0] == '/';
}

/* Reads the pod's port and path. Returns false if it must not be scraped. The address of a pod on
 * the host network would also reach the programs of the node. */
static bool read_endpoint(const struct model_pod *spec, uint16_t *ret_port,
                          char ret_path[static PATH_BYTES_MAX])
{
    const char *enabled = model_pairs_get(&spec->annotations, "prometheus.io/scrape");
    const char *number = model_pairs_get(&spec->annotations, "prometheus.io/port");
    const char *path = model_pairs_get(&spec->annotations, "prometheus.io/path");
    char *end = NULL;
    if (spec->fields.host_network || enabled == NULL || !string_equal(enabled, "true") ||
        number == NULL)
        return false;
    const long port = strtol(number, &end, 10);
    *ret_port = (uint16_t)port;
    return port >= 1 && port <= UINT16_MAX && *end == '\0' &&
           snprintf(ret_path, PATH_BYTES_MAX, "%s", path != NULL ? path : "/metrics") <
               PATH_BYTES_MAX &&
           is_plain_path(ret_path);
}

static struct podspec *describe(struct agent *agent, const uint8_t pod_uid[static 16],
                                struct model_key *ret_workload)
{
    const struct wire_assignment *pod = core_assignment_of_pod(agent->core, pod_uid);
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    if (pod == NULL)
        return NULL;
    TEXT_FORMAT(text, "%.*s", BYTES_ARGS(pod->workload_key));
    if (!model_key_parse(text, ret_workload))
        return NULL;
    TEXT_FORMAT(text, "%s/%.*s", ret_workload->namespace_name, BYTES_ARGS(pod->pod_name));
    return pod_object_describe_uid(agent, pod_uid, text);
}

/* Returns false if the pod cannot be scraped. */
static bool scrape_begin(struct scrape *scrape)
{
    struct agent *agent = scrape->scrapes->agent;
    const struct agent_pod *pod = agent_pod_find(agent, scrape->pod_uid);
    char path[PATH_BYTES_MAX];
    struct model_key workload;
    uint16_t port = 0;
    if (pod == NULL || pod->ip == 0)
        return false;
    struct podspec *podspec = describe(agent, scrape->pod_uid, &workload);
    const bool has_endpoint = podspec != NULL && read_endpoint(&podspec->spec, &port, path);
    podspec_free(podspec);
    return has_endpoint && send_request(scrape, workload.namespace_name, pod->ip, port, path);
}

static struct scrape *scrape_new(struct scrapes *scrapes, const uint8_t pod_uid[static 16])
{
    struct scrape *scrape = MEM_NEW(struct scrape);
    scrape->scrapes = scrapes;
    ARRAY_COPY(scrape->pod_uid, pod_uid);
    LIST_INSERT_HEAD(&scrapes->open, scrape, link);
    return scrape;
}

/* ---- Rounds */

static void add_gauge(void *context, const uint8_t pod_uid[static 16],
                      const struct kube_metric_identifier *identifier, uint64_t hash)
{
    struct scrapes *scrapes = context;
    struct scrape *scrape = LIST_FIRST(&scrapes->open);
    while (scrape != NULL && !ARRAY_EQUAL(scrape->pod_uid, pod_uid))
        scrape = LIST_NEXT(scrape, link);
    if (scrape == NULL)
        scrape = scrape_new(scrapes, pod_uid);
    gauges_add(&scrape->gauges, identifier, hash);
}

/* Only one scrape begins per tick, because that parses the pod's spec, which can be large. */
static void begin_next(struct scrapes *scrapes)
{
    struct scrape *scrape = LIST_FIRST(&scrapes->open);
    while (scrape != NULL && scrape->query != NULL)
        scrape = LIST_NEXT(scrape, link);
    if (scrape == NULL)
        return;
    scrapes->until_ms = uv_now(scrapes->agent->loop) + ROUND_MS;
    if (!scrape_begin(scrape))
        scrape_close(scrape);
}

static void on_tick(uv_timer_t *timer)
{
    struct scrapes *scrapes = (struct scrapes *)(void *)timer;
    struct agent *agent = scrapes->agent;
    begin_next(scrapes);
    if (!LIST_EMPTY(&scrapes->open) && uv_now(agent->loop) < scrapes->until_ms)
        return;
    const struct wire_usage usage = {.metrics = scrapes->results,
                                     .metrics_count = scrapes->results_count};
    if (usage.metrics_count > 0 && !agent->closing && !agent->shut_down)
        agent_step(agent, &(struct event){.kind = EVENT_USAGE, .usage = &usage});
    scrapes_close(agent);
}

void scrapes_start(struct agent *agent)
{
    if (agent->scrapes != NULL)
        return;
    struct scrapes *scrapes = MEM_NEW(struct scrapes);
    scrapes->agent = agent;
    scrapes->parsers = tcp_parsers_new(agent->loop, &scrape_worker, sizeof(struct scrape_reply));
    agent->scrapes = scrapes;
    ASSERT(uv_timer_init(agent->loop, &scrapes->tick) == 0);
    uv_timer_start(&scrapes->tick, on_tick, TICK_MS, TICK_MS);
    core_each_scrape(agent->core, add_gauge, scrapes);
}

static void on_round_closed(uv_handle_t *handle)
{
    struct scrapes *scrapes = (struct scrapes *)(void *)handle;
    mem_free(scrapes->results);
    mem_free(scrapes);
}

void scrapes_close(struct agent *agent)
{
    struct scrapes *scrapes = agent->scrapes;
    if (scrapes == NULL)
        return;
    while (!LIST_EMPTY(&scrapes->open))
        scrape_close(LIST_FIRST(&scrapes->open));
    tcp_parsers_free(scrapes->parsers);
    agent->scrapes = NULL;
    uv_close((uv_handle_t *)&scrapes->tick, on_round_closed);
}
