/* Finds archived logs. Those of a deleted pod are found by its name, by querying all nodes. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "api/host/logs.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "src/api/kinds/kinds.h"
#include "src/api/lookup/lookup.h"
#include "src/api/peers/gather.h"
#include "src/api/streams/log_origin.h"
#include "src/api/streams/streams.h"

/* ---- This node's archives */

struct lookup {
    struct log_filter filter;
    const char *wanted; /* An archive's ID, or NULL for the last pod with that name. */
    char archive[256];
    wall_ms_t archived_wall_ms; /* 0 if nothing was found. */
};

static bool consider(void *context, const struct log_source *source)
{
    struct lookup *lookup = context;
    bool is_wanted =
        lookup->wanted != NULL ? string_equal(lookup->wanted, source->archive) : source->is_removed;
    if (!is_wanted || source->archive[0] == '\0')
        return true;
    if (!string_equal(lookup->filter.pod_name, source->pod_name))
        return true;
    /* Look no further if the scope differs. Older archives cannot belong to a newer namespace. */
    if (log_filter_matches(&lookup->filter, source)) {
        TEXT_COPY(lookup->archive, source->archive);
        lookup->archived_wall_ms = source->archived_wall_ms;
    }
    return false;
}

static struct lookup look_up(struct api_request *request, const char *namespace_name,
                             const char *name)
{
    const struct api_host *host = &request->api->host;
    struct lookup lookup = {
        .filter = {.scope = log_scope_of_query(request, namespace_name), .pod_name = name},
        .wanted = request_query(request, "archive")};
    (void)host->logs->each(host->context, namespace_name, NULL, consider, &lookup);
    return lookup;
}

static void serve_here(struct api_request *request, const struct resource_path *path)
{
    const struct lookup lookup = look_up(request, path->namespace_name, path->name);
    if (lookup.archived_wall_ms != 0)
        logs_serve_archive(request, path->namespace_name, lookup.archive);
    else if (lookup.wanted != NULL)
        respond_failure(request, 404, "NotFound", NULL, "this log of pod %s is no longer retained",
                        path->name);
    else
        respond_not_found(request, &model_kind_pod, path->name);
}

bool logs_relay_to_node(struct api_request *request, const char *namespace_name)
{
    const char *text = request_query(request, "node");
    const char *scope = request_query(request, "scope");
    uint64_t node = text != NULL ? strtoull(text, NULL, 16) : 0;
    if (text == NULL || node == relay_self(request->api))
        return false;
    /* The other node may still know only an earlier namespace with this name. */
    const struct log_scope own = log_scope_of(request->api, namespace_name);
    if (scope == NULL || !string_equal(scope, own.id))
        respond_failure(request, 404, "NotFound", NULL,
                        "the scope parameter does not match namespace %s; list its logs again",
                        namespace_name);
    else
        relay(request, node, "the node with the log");
    return true;
}

void logs_find_archive(struct api_request *request, const struct resource_path *path)
{
    if (!logs_relay_to_node(request, path->namespace_name))
        serve_here(request, path);
}

/* ---- Deleted pods */

struct search {
    uint64_t node;
    json_int_t ended; /* 0 if no node has the logs. */
};

/* Returns {"node": "0123456789abcdef", "ended": MILLISECONDS}. The time is 0 if the logs are not
 * here. */
static json_t *local_result(struct api_request *request, const char *namespace_name,
                            const char *name)
{
    char node[20];
    TEXT_FORMAT(node, "%016" PRIx64, relay_self(request->api));
    return json_pack("{s:s, s:I}", "node", node, "ended",
                     (json_int_t)look_up(request, namespace_name, name).archived_wall_ms);
}

void logs_terminated_handle(struct api_request *request)
{
    const char *namespace_name = request_query(request, "namespace");
    const char *name = request_query(request, "name");
    if (namespace_name == NULL || name == NULL)
        respond_failure(request, 400, "BadRequest", NULL,
                        "the name and namespace parameters are required");
    else
        respond_json(request, 200, local_result(request, namespace_name, name));
}

static void take(void *state, const json_t *local_result)
{
    struct search *search = state;
    json_int_t ended = json_integer_value(json_object_get(local_result, "ended"));
    const char *node = json_string_value(json_object_get(local_result, "node"));
    if (ended <= search->ended || node == NULL)
        return;
    search->ended = ended;
    search->node = strtoull(node, NULL, 16);
}

static void finish(void *state, struct api_request *request)
{
    const struct search *search = state;
    const struct resource_path *path = &request->subject;
    if (search->ended == 0)
        pods_reject_unscheduled(request, path, "it has no logs");
    else if (search->node == relay_self(request->api))
        serve_here(request, path);
    else
        relay(request, search->node, "the pod's node");
}

static const struct gather_handler handler = {.take = take, .finish = finish, .free = mem_free};

void logs_find_terminated(struct api_request *request, const struct resource_path *path)
{
    json_auto_t *pod = pods_find(request->api, path->namespace_name, path->name);
    /* A Pod that remains after its containers were removed has its logs in an archive too. */
    const bool is_pending = string_equal(field_text(pod, "status.phase"), "Pending");
    if (is_pending) {
        pods_reject_unscheduled(request, path, "it has no logs");
        return;
    }
    if (request->client.from_peer) {
        serve_here(request, path);
        return;
    }
    const struct log_scope scope = log_scope_of(request->api, path->namespace_name);
    struct peer_target target = PEER_TARGET("/shoal/v1/ended");
    peer_target_query(&target, "namespace", path->namespace_name);
    peer_target_query(&target, "name", path->name);
    peer_target_query(&target, "scope", scope.id);
    gather(request, target, local_result(request, path->namespace_name, path->name), &handler,
           MEM_NEW(struct search));
}
