#include "scrapes.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent_internal.h"
#include "base/assert.h"
#include "base/memory.h"
#include "gauges.h"
#include "http/response.h"
#include "pods/pod_object.h"
#include "pods/pod_table.h"
#include "shoal/autoscaling.h"
#include "step.h"

#define ROUND_MS           5000
#define RESPONSE_BYTES_MAX ((size_t)2 << 20)
#define PATH_BYTES_MAX     256
/* All scrapes together read this much per tick, so that pods cannot keep the event loop busy. */
#define TICK_MS        2
#define TICK_BYTES     ((size_t)64 << 10)
#define READ_BYTES_MIN 512

struct scrape {
    uv_tcp_t tcp; /* Must be first; callbacks get a pointer to it. */
    LIST_ENTRY(scrape) link;
    struct scrapes *scrapes;
    uint8_t pod_uid[16];
    uv_connect_t connect;
    uv_write_t write;
    bool is_connected;
    struct buf request; /* Empty until the scrape has begun. */
    size_t received_bytes;
    struct http_response response;
    struct gauges gauges;
};

/* One round. */
struct scrapes {
    uv_timer_t tick; /* Must be first. */
    struct agent *agent;
    LIST_HEAD(, scrape) open;
    size_t open_count;
    uint64_t until_ms;
    struct wire_pod_metric *results;
    size_t results_count, results_capacity;
};

/* ---- One pod */

static void on_scrape_closed(uv_handle_t *handle)
{
    struct scrape *scrape = (struct scrape *)(void *)handle;
    buf_fini(&scrape->request);
    http_response_fini(&scrape->response);
    gauges_fini(&scrape->gauges);
    mem_free(scrape);
}

static void scrape_close(struct scrape *scrape)
{
    LIST_REMOVE(scrape, link);
    scrape->scrapes->open_count--;
    uv_close((uv_handle_t *)&scrape->tcp, on_scrape_closed);
}

static void add_results(struct scrape *scrape)
{
    struct scrapes *scrapes = scrape->scrapes;
    gauges_feed(&scrape->gauges, (struct bytes){(const uint8_t *)"\n", 1});
    for (size_t i = 0; i < scrape->gauges.count; i++) {
        const struct gauge *gauge = &scrape->gauges.items[i];
        if (!gauge->is_found || gauge->is_invalid)
            continue;
        MEM_GROW(scrapes->results, scrapes->results_count, scrapes->results_capacity);
        struct wire_pod_metric *result = &scrapes->results[scrapes->results_count++];
        *result =
            (struct wire_pod_metric){.metric_hash = gauge->hash, .value_milli = gauge->sum_milli};
        memcpy(result->pod_uid, scrape->pod_uid, sizeof(result->pod_uid));
    }
}

static void on_body(void *context, struct bytes data)
{
    gauges_feed(context, data);
}

static void on_alloc(uv_handle_t *handle, size_t suggested_bytes, uv_buf_t *ret_buffer)
{
    static char bytes[TICK_BYTES];
    const size_t share_bytes = TICK_BYTES / ((struct scrape *)(void *)handle)->scrapes->open_count;
    (void)suggested_bytes;
    *ret_buffer =
        uv_buf_init(bytes, (unsigned)(share_bytes > READ_BYTES_MIN ? share_bytes : READ_BYTES_MIN));
}

/* Only a complete response with status 200 counts. In particular, redirects are not followed. */
static void on_read(uv_stream_t *stream, ssize_t count, const uv_buf_t *buffer)
{
    struct scrape *scrape = (struct scrape *)(void *)stream;
    struct error ignored = ERROR_INIT;
    bool is_valid = false;
    (void)uv_read_stop(stream); /* The next tick resumes. */
    if (count == 0)
        return;
    if (count == UV_EOF)
        is_valid = http_response_eof(&scrape->response, &ignored) == 0;
    else if (count > 0 && (scrape->received_bytes += (size_t)count) <= RESPONSE_BYTES_MAX)
        is_valid = http_response_feed(&scrape->response,
                                      (struct bytes){(const uint8_t *)buffer->base, (size_t)count},
                                      &ignored) == 0;
    if (is_valid && scrape->response.complete && scrape->response.status == 200)
        add_results(scrape);
    if (!is_valid || scrape->response.complete)
        scrape_close(scrape);
}

static void on_connected(uv_connect_t *request, int status)
{
    struct scrape *scrape = (struct scrape *)(void *)request->handle;
    if (uv_is_closing((uv_handle_t *)&scrape->tcp))
        return;
    const uv_buf_t buffer =
        uv_buf_init((char *)scrape->request.data, (unsigned)scrape->request.size_bytes);
    scrape->is_connected =
        status == 0 && uv_write(&scrape->write, request->handle, &buffer, 1, NULL) == 0;
    if (!scrape->is_connected)
        scrape_close(scrape);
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
    if (spec->host_network || enabled == NULL || strcmp(enabled, "true") != 0 || number == NULL)
        return false;
    const long port = strtol(number, &end, 10);
    *ret_port = (uint16_t)port;
    return port >= 1 && port <= UINT16_MAX && *end == '\0' &&
           snprintf(ret_path, PATH_BYTES_MAX, "%s", path != NULL ? path : "/metrics") <
               PATH_BYTES_MAX &&
           is_plain_path(ret_path);
}

static struct podspec *describe(struct agent *agent, const uint8_t pod_uid[static 16])
{
    const struct wire_assignment *pod = core_assignment_of_pod(agent->core, pod_uid);
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    struct model_key workload;
    if (pod == NULL)
        return NULL;
    (void)snprintf(text, sizeof(text), "%.*s", (int)pod->workload_key.size_bytes,
                   (const char *)pod->workload_key.data);
    if (!model_key_parse(text, &workload))
        return NULL;
    (void)snprintf(text, sizeof(text), "%s/%.*s", workload.namespace_name,
                   (int)pod->pod_name.size_bytes, (const char *)pod->pod_name.data);
    return pod_object_describe_uid(agent, pod_uid, text);
}

/* Returns false if the pod cannot be scraped. */
static bool scrape_begin(struct scrape *scrape)
{
    struct agent *agent = scrape->scrapes->agent;
    const struct agent_pod *pod = agent_pod_find(agent, scrape->pod_uid);
    char path[PATH_BYTES_MAX], host[INET_ADDRSTRLEN];
    uint16_t port = 0;
    if (pod == NULL || pod->ip == 0)
        return false;
    struct podspec *podspec = describe(agent, scrape->pod_uid);
    const bool has_endpoint = podspec != NULL && read_endpoint(&podspec->spec, &port, path);
    podspec_free(podspec);
    if (!has_endpoint)
        return false;
    const struct sockaddr_in address = {
        .sin_family = AF_INET, .sin_port = htons(port), .sin_addr = {htonl(pod->ip)}};
    buf_printf(&scrape->request,
               "GET %s HTTP/1.1\r\nHost: %s:%u\r\nAccept: text/plain;version=0.0.4\r\n"
               "User-Agent: shoal\r\nConnection: close\r\n\r\n",
               path, inet_ntop(AF_INET, &address.sin_addr, host, sizeof(host)), port);
    return uv_tcp_connect(&scrape->connect, &scrape->tcp, (const struct sockaddr *)&address,
                          on_connected) == 0;
}

static struct scrape *scrape_new(struct scrapes *scrapes, const uint8_t pod_uid[static 16])
{
    struct scrape *scrape = MEM_NEW(struct scrape);
    ASSERT(uv_tcp_init(scrapes->agent->loop, &scrape->tcp) == 0);
    scrape->scrapes = scrapes;
    memcpy(scrape->pod_uid, pod_uid, sizeof(scrape->pod_uid));
    LIST_INSERT_HEAD(&scrapes->open, scrape, link);
    scrapes->open_count++;
    http_response_init(&scrape->response);
    scrape->response.on_body = on_body;
    scrape->response.context = &scrape->gauges;
    scrape->request = BUF_INIT;
    return scrape;
}

/* ---- Rounds */

static void add_gauge(void *context, const uint8_t pod_uid[static 16], const json_t *identifier,
                      uint64_t hash)
{
    struct scrapes *scrapes = context;
    struct scrape *scrape = LIST_FIRST(&scrapes->open);
    while (scrape != NULL && memcmp(scrape->pod_uid, pod_uid, sizeof(scrape->pod_uid)) != 0)
        scrape = LIST_NEXT(scrape, link);
    if (scrape == NULL)
        scrape = scrape_new(scrapes, pod_uid);
    gauges_add(&scrape->gauges, identifier, hash);
}

/* Only one scrape begins per tick, because that parses the pod's spec, which can be large. */
static void begin_next(struct scrapes *scrapes)
{
    struct scrape *scrape = LIST_FIRST(&scrapes->open);
    while (scrape != NULL && scrape->request.size_bytes > 0)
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
    struct scrape *scrape;
    begin_next(scrapes);
    if (scrapes->open_count > 0 && uv_now(agent->loop) < scrapes->until_ms) {
        LIST_FOREACH (scrape, &scrapes->open, link)
            if (scrape->is_connected)
                (void)uv_read_start((uv_stream_t *)&scrape->tcp, on_alloc, on_read);
        return;
    }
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
    agent->scrapes = scrapes;
    ASSERT(uv_timer_init(agent->loop, &scrapes->tick) == 0);
    (void)uv_timer_start(&scrapes->tick, on_tick, TICK_MS, TICK_MS);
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
    agent->scrapes = NULL;
    uv_close((uv_handle_t *)&scrapes->tick, on_round_closed);
}
