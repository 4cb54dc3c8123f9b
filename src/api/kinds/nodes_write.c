/* Handles writes to Nodes. Clients can change labels, taints and the cordon state. A node publishes
 * these in its own member record, so the request is forwarded to that node. */
#include <stdlib.h>
#include <string.h>

#include "admission/admit.h"
#include "api/host/node.h"
#include "auth/authorize.h"
#include "kinds.h"
#include "model/encoding/json_field.h"
#include "model/validation/node.h"
#include "node_forward.h"
#include "write/drain_warning.h"
#include "write/write.h"

/* Applies the request to `*node`. Sends an error response and returns false on failure. */
static bool apply_change(struct api_request *request, json_t *old, json_t **node)
{
    struct error error = ERROR_INIT;
    bool patch = request->method == HTTP1_PATCH;
    if (patch && !write_patch(request, node, NULL))
        return false;
    if (!patch) {
        json_decref(*node);
        *node = body_document(request);
        if (*node == NULL)
            return false;
    }
    if (!admit_objects(request, ADMISSION_MUTATE, node, old))
        return false;
    if (json_object_size(field_at(*node, "metadata.annotations")) > 0)
        respond_warning(request, "node annotations are not stored");
    if (model_node_check_labels_and_taints(*node, &error) == 0)
        return admit_objects(request, ADMISSION_VALIDATE, node, old);
    respond_failure(request, 422, "Invalid",
                    json_pack("[{s:s, s:s%, s:s}]", "reason", "FieldValueInvalid", "field",
                              error.message, strcspn(error.message, ":"), "message",
                              strstr(error.message, ": ") + 2),
                    "%s", error.message);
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

static void write_local(struct api_request *request, const struct resource_path *path, json_t *old)
{
    json_t *node = json_deep_copy(old);
    const struct api_host *host = &request->api->host;
    const char *dry_run = request_query(request, "dryRun");
    if (apply_change(request, old, &node) && confirm_cordon(request, old, node)) {
        if (dry_run == NULL || dry_run[0] == '\0') {
            access_log(request, http1_method_str(request->method), path->name);
            host->node->set_metadata(host->context, node);
            node_forward_stamp(request);
            json_decref(node);
            node = nodes_find(request->api, "", path->name);
        }
        respond_json(request, 200, json_incref(node));
    }
    json_decref(node);
}

void nodes_write(struct api_request *request, const struct resource_path *path)
{
    enum http1_method method = request->method;
    if (path->name != NULL && method == HTTP1_DELETE) {
        nodes_remove(request, path);
        return;
    }
    json_t *node = path->name != NULL ? nodes_find(request->api, "", path->name) : NULL;
    if (path->name == NULL || (method != HTTP1_PATCH && method != HTTP1_PUT)) {
        respond_failure(request, 405, "MethodNotAllowed", NULL,
                        "nodes cannot be created through the API, and are deleted one at a time: "
                        "use `shoal node add` and `shoal node remove`");
    } else if (node == NULL) {
        respond_not_found(request, path->kind, path->name);
    } else if (field_true(node, "status.shoal.self")) {
        write_local(request, path, node);
    } else if (request->client.from_peer) {
        respond_failure(request, 409, "Conflict", NULL, "node %s has been renamed", path->name);
    } else {
        uint64_t id = strtoull(field_text(node, "status.shoal.id"), NULL, 16);
        node_forward(request, id);
    }
    json_decref(node);
}
