/* /shoal/v1/gossip/trace: streams protocol events as JSON lines. A slow reader never delays the
 * protocol; it loses events and receives their count instead. The `node` parameter selects a node
 * by name or ID, and `durationMs` limits the duration. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/bytes.h"
#include "base/text.h"
#include "src/api/admin/admin.h"
#include "src/api/lookup/lookup.h"

/* Maximum concurrent traces. Each adds a line of output for every protocol message. */
#define TRACES_MAX 16

struct trace {
    LIST_ENTRY(trace) entry;
    struct api_request *request;
    uint64_t lost_count;
};

static void trace_cancel(void *state)
{
    struct trace *trace = state;
    struct api *api = trace->request->api;
    LIST_REMOVE(trace, entry);
    api->traces_count--;
}

static json_t *event_of(struct api *api, const struct api_event *event)
{
    static const char *const directions[] = {
        [EFFECT_HERE] = "local", [EFFECT_IN] = "in", [EFFECT_OUT] = "out"};
    char name[256], id[17];
    json_t *json = json_pack("{s:I, s:s, s:s, s:o}", "wallMs", (json_int_t)api_now(api).wall_ms,
                             "event", event->what[0] != '\0' ? event->what : "note", "direction",
                             directions[event->direction], "detail",
                             present_text(bytes_of_string(event->text)));
    if (event->node == 0)
        return json;
    TEXT_FORMAT(id, "%016" PRIx64, event->node);
    json_object_set_new(json, "id", json_string(id));
    const char *known = nodes_name(api, event->node, name);
    json_object_set_new(json, "peer", present_text(bytes_of_string(known)));
    return json;
}

bool api_is_tracing(const struct api *api)
{
    return !LIST_EMPTY(&api->traces);
}

static void report_lost(struct trace *trace)
{
    if (trace->lost_count > 0)
        respond_line(trace->request, json_pack("{s:s, s:I}", "event", "lost", "count",
                                               (json_int_t)trace->lost_count));
    trace->lost_count = 0;
}

void api_traced(struct api *api, const struct api_event *event)
{
    struct trace *trace;
    LIST_FOREACH (trace, &api->traces, entry) {
        if (respond_is_full(trace->request)) {
            trace->lost_count++;
            continue;
        }
        report_lost(trace);
        respond_line(trace->request, event_of(api, event));
    }
}

static void finish(void *state)
{
    struct trace *trace = state;
    report_lost(trace);
    respond_end(trace->request);
}

static void serve_local(struct api_request *request, uint64_t duration_ms)
{
    struct api *api = request->api;
    if (api->traces_count >= TRACES_MAX) {
        respond_failure(request, 429, "TooManyRequests", NULL,
                        "%d clients are already tracing this node; stop one first", TRACES_MAX);
        return;
    }
    struct trace *trace =
        request_suspend(request, sizeof(*trace),
                        (struct pending){.release = trace_cancel,
                                         .due = duration_ms > 0 ? finish : NULL,
                                         .due_boot_ms = api_now(api).boot_ms + duration_ms});
    trace->request = request;
    LIST_INSERT_HEAD(&api->traces, trace, entry);
    api->traces_count++;
    respond_begin(request, 200, "application/json");
}

/* Finds a node by its name or ID, and prefers a live one. Returns 0 if there is none. */
static uint64_t find_node(const struct core *core, const char *name)
{
    uint64_t node = 0;
    CORE_MEMBERS_FOREACH (member, core) {
        char id[17];
        TEXT_FORMAT(id, "%016" PRIx64, member->node);
        if (bytes_equal_string(member->record->name, name) || string_equal(id, name))
            node = member->node;
        if (node != 0 && member->status == CORE_MEMBER_ALIVE)
            break;
    }
    return node;
}

void trace_handle(struct api_request *request)
{
    struct api *api = request->api;
    const char *duration = request_query(request, "durationMs");
    const char *name = request_query(request, "node");
    const bool is_named = name != NULL && name[0] != '\0';
    const uint64_t self = relay_self(api), node = is_named ? find_node(api->host.core, name) : 0;
    if (is_named && node == 0)
        respond_failure(request, 404, "NotFound", NULL, "node %s not found", name);
    else if (node == 0 || node == self)
        serve_local(request, duration != NULL ? strtoull(duration, NULL, 10) : 0);
    else if (request->client.from_peer)
        respond_failure(request, 404, "NotFound", NULL,
                        "the request for node %s reached a different node", name);
    else
        relay(request, node, "the node");
}
