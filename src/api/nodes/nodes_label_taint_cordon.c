/* Handles writes to Nodes. Clients can change labels, annotations, taints and the cordon state. A
 * node publishes these in its own member record, so the request is forwarded to that node. */
#include <stdlib.h>
#include <string.h>

#include "api/host/node.h"
#include "base/array.h"
#include "model/encoding/json_field.h"
#include "model/validation/node.h"
#include "shoal/majority.h"
#include "src/api/admission/admit.h"
#include "src/api/auth/authorize.h"
#include "src/api/kinds/kinds.h"
#include "src/api/nodes/node_forward.h"
#include "src/api/nodes/nodes.h"
#include "src/api/write/drain_warning.h"
#include "src/api/write/write.h"

/* `current` is the Node, and `document` is what the client wants. */
static bool read_node(struct write *write)
{
    struct api_request *request = write->request;
    const struct resource_path *path = &write->path;
    const json_t *node = write->current = nodes_find(write->api, "", path->name);
    if (node == NULL)
        respond_not_found(request, path->kind, path->name);
    else if (field_true(node, "status.shoal.self") && request->method == HTTP1_PUT)
        return write_keep(&write->document, body_document(request));
    else if (field_true(node, "status.shoal.self"))
        return write_keep(&write->document, json_deep_copy(node)) &&
               write_patch(request, &write->document, NULL);
    else if (request->client.from_peer)
        respond_failure(request, 409, "Conflict", NULL, "node %s has been renamed", path->name);
    else
        node_forward(request, strtoull(field_text(node, "status.shoal.id"), NULL, 16));
    return false;
}

static bool mutate_node(struct write *write)
{
    return admit_objects(write, ADMISSION_MUTATE, &write->document, write->current);
}

static bool review_node(struct write *write)
{
    struct error error = ERROR_INIT;
    if (model_node_check_edits(write->document, &error) == 0)
        return admit_objects(write, ADMISSION_VALIDATE, &write->document, write->current);
    respond_failure(write->request, 422, "Invalid", NULL, "%s", error.message);
    return false;
}

/* A drain starts with a cordon, also of a node that is cordoned already. */
static bool confirm_cordon(struct api_request *request, const json_t *old, const json_t *node)
{
    if (field_true(node, "spec.unschedulable") &&
        (!field_true(old, "spec.unschedulable") || json_equal(old, node)))
        drain_warn_of_node(request);
    return respond_allows_harm(request);
}

/* A survivor must be uncordoned to take pods, so only other changes need a majority. */
static bool changes_only_cordon(const json_t *old, const json_t *node)
{
    static const char *const paths[] = {"metadata.labels", "metadata.annotations", "spec.taints"};
    for (size_t i = 0; i < ARRAY_LENGTH(paths); i++) {
        const json_t *before = field_at(old, paths[i]), *after = field_at(node, paths[i]);
        if (before != after && !json_equal(before, after))
            return false;
    }
    return true;
}

static bool change_node(struct write *write)
{
    struct api_request *request = write->request;
    const struct api_host *host = &write->api->host;
    const char *dry_run = request_query(request, "dryRun");
    struct error error = ERROR_INIT;
    if (!write_is_apply(request) && !changes_only_cordon(write->current, write->document) &&
        core_require_majority(host->core, &error) < 0) {
        respond_with_error(request, &error);
        return false;
    }
    if (!confirm_cordon(request, write->current, write->document))
        return false;
    if (dry_run == NULL || dry_run[0] == '\0') {
        access_log(request, http1_method_str(request->method), write->path.name);
        host->node->set_metadata(host->context, write->document);
        node_forward_stamp(request);
        (void)write_keep(&write->document, nodes_find(write->api, "", write->path.name));
    }
    respond_json(request, 200, json_incref(write->document));
    return true;
}

void nodes_write(struct api_request *request, const struct resource_path *path)
{
    static const struct write_stage removal[] = {{WRITE_VALIDATING, nodes_remove},
                                                 WRITE_STAGES_END};
    static const struct write_stage update[] = {
        {WRITE_READING, read_node},
        {WRITE_MUTATING, mutate_node},
        {WRITE_REVIEWING, review_node},
        {WRITE_VALIDATING, change_node},
        WRITE_STAGES_END,
    };
    if (path->name != NULL && request->method == HTTP1_DELETE)
        write_start(request, removal);
    else if (path->name != NULL && (request->method == HTTP1_PATCH || request->method == HTTP1_PUT))
        write_start(request, update);
    else
        respond_failure(request, 405, "MethodNotAllowed", NULL,
                        "nodes cannot be created through the API, and are deleted one at a time: "
                        "use `shoal node add` and `shoal node remove`");
}
