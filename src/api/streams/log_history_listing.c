/* /shoal/v1/logs: lists the logs that the nodes have of a pod, workload or label selector,
 * including those of deleted pods and earlier restarts (docs/adr/0097). Clients read each through
 * pods/log. */
#include <inttypes.h>
#include <string.h>

#include "api/host/logs.h"
#include "base/array.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/validation/name.h"
#include "src/api/lookup/lookup.h"
#include "src/api/peers/gather.h"
#include "src/api/streams/log_origin.h"
#include "src/api/streams/streams.h"

/* Archives that a node examines for one response, which takes a few milliseconds. */
#define PAGE_ARCHIVES_MAX 200
#define NODE_TEXT_BYTES   17

struct listing {
    struct api *api;
    const char *namespace_name;
    struct log_filter filter;
    struct model_query labels;
    wall_ms_t since_wall_ms;
    size_t archives_count;
    json_t *page;
};

static const char *format_node(uint64_t node, char text[static NODE_TEXT_BYTES])
{
    snprintf(text, NODE_TEXT_BYTES, "%016" PRIx64, node);
    return text;
}

/* ---- This node's logs */

static json_t *split_names(const char *names)
{
    json_t *list = json_array();
    for (const char *end = NULL; (end = strchr(names, ' ')) != NULL; names = end + 1)
        json_array_append_new(list, json_stringn(names, (size_t)(end - names)));
    return list;
}

static bool add_source(void *context, const struct log_source *source)
{
    struct listing *listing = context;
    bool is_archive = source->archive[0] != '\0';
    if (is_archive && source->archived_wall_ms >= listing->since_wall_ms)
        listing->archives_count++;
    else if (is_archive)
        return true; /* Continue, because the clock may have been set back. */
    if (log_filter_matches(&listing->filter, source))
        json_array_append_new(json_object_get(listing->page, "items"),
                              json_pack("{s:s, s:s, s:s, s:b, s:I, s:o, s:o}", "pod",
                                        source->pod_name, "uid", source->pod_uid, "archive",
                                        source->archive, "removed", (int)source->is_removed,
                                        "startedMs", (json_int_t)source->started_wall_ms,
                                        "containers", split_names(source->containers),
                                        "otherContainers", split_names(source->other_containers)));
    /* A pod with a cursor was read from disk. */
    if (is_archive ? listing->archives_count < PAGE_ARCHIVES_MAX
                   : source->cursor == NULL || work_has_budget(listing->api))
        return true;
    json_object_set_new(listing->page, "continue",
                        json_string(is_archive ? source->archive : source->cursor));
    return false;
}

/* Parses the query. Sends an error response and returns false if it is invalid. */
static bool read_query(struct api_request *request, struct listing *listing)
{
    const char *selector = request_query(request, "labelSelector");
    struct error error = ERROR_INIT;
    listing->namespace_name = request_query(request, "namespace");
    if (listing->namespace_name == NULL || !model_is_namespace_name(listing->namespace_name)) {
        respond_failure(request, 400, "BadRequest", NULL,
                        "the namespace parameter must name a namespace");
        return false;
    }
    listing->filter =
        (struct log_filter){.scope = log_scope_of_query(request, listing->namespace_name),
                            .pod_name = request_query(request, "pod"),
                            .owner_key = request_query(request, "owner"),
                            .labels = selector != NULL ? &listing->labels : NULL};
    if (!logs_read_since(request, &listing->since_wall_ms))
        return false;
    if (model_query_parse(&model_kind_pod, selector, NULL, &listing->labels, &error) == 0)
        return true;
    respond_failure(request, 400, "BadRequest", NULL, "%s", error.message);
    return false;
}

/* Returns this node's page, {"node": ID, "items": [...], "continue": TOKEN}, or NULL after an error
 * response. "items" is missing while the node is still loading its archives. */
static json_t *local_page(struct api_request *request)
{
    const struct api_host *host = &request->api->host;
    struct listing listing = {.api = request->api};
    char node[NODE_TEXT_BYTES];
    if (!read_query(request, &listing))
        return NULL;
    listing.page =
        json_pack("{s:s, s:[]}", "node", format_node(relay_self(request->api), node), "items");
    if (!host->logs->each(host->context, listing.namespace_name, request_query(request, "continue"),
                          add_source, &listing))
        json_object_del(listing.page, "items");
    model_query_fini(&listing.labels);
    return listing.page;
}

void logs_history_local(struct api_request *request)
{
    json_t *page = local_page(request);
    if (page != NULL)
        respond_json(request, 200, page);
}

/* ---- All nodes' logs: {"scope": ID, "pages": [...], "unavailable": [node name, ...]} */

static void take(void *state, const json_t *page)
{
    if (json_is_array(json_object_get(page, "items")))
        json_array_append_new(json_object_get(state, "pages"), json_deep_copy(page));
}

static void finish(void *state, struct api_request *request)
{
    CORE_MEMBERS_FOREACH (member, request->api->host.core) {
        char node[NODE_TEXT_BYTES];
        const struct bytes name = member->record->name;
        if (member->status != CORE_MEMBER_LEFT && !member->banned &&
            field_find(json_object_get(state, "pages"), "node", format_node(member->node, node)) ==
                NULL)
            json_array_append_new(json_object_get(state, "unavailable"),
                                  json_stringn((const char *)name.data, name.size_bytes));
    }
    respond_json(request, 200, json_incref(state));
}

static const struct gather_handler handler = {
    .take = take, .finish = finish, .free = gather_decref};

static void list_all(struct api_request *request, const char *namespace_name)
{
    static const char *const passed[] = {"namespace",     "pod",          "owner",
                                         "labelSelector", "sinceSeconds", "sinceTime"};
    json_t *own = local_page(request);
    if (own == NULL)
        return;
    const struct log_scope scope = log_scope_of(request->api, namespace_name);
    struct peer_target target = PEER_TARGET("/shoal/v1/logs/here");
    peer_target_query(&target, "scope", scope.id);
    for (size_t i = 0; i < ARRAY_LENGTH(passed); i++)
        if (request_query(request, passed[i]) != NULL)
            peer_target_query(&target, passed[i], request_query(request, passed[i]));
    gather(request, target, own, &handler,
           json_pack("{s:s, s:[], s:[]}", "scope", scope.id, "pages", "unavailable"));
}

/* With the parameters `node`, `scope` and `continue`, responds with the next page of that node
 * alone. */
void logs_history_handle(struct api_request *request)
{
    const char *namespace_name = request_query(request, "namespace");
    namespace_name = string_or_empty(namespace_name);
    if (request_query(request, "node") == NULL)
        list_all(request, namespace_name);
    else if (!logs_relay_to_node(request, namespace_name))
        logs_history_local(request);
}
