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
static bool apply_change(struct api_connection *connection, json_t *old, json_t **node)
{
    struct error error = ERROR_INIT;
    bool patch = connection->request.method == HTTP1_PATCH;
    if (patch && !write_patch(connection, node, NULL))
        return false;
    if (!patch) {
        json_decref(*node);
        *node = body_document(connection);
        if (*node == NULL)
            return false;
    }
    if (!admit_objects(connection, ADMISSION_MUTATE, node, old))
        return false;
    if (json_object_size(field_at(*node, "metadata.annotations")) > 0)
        respond_warning(connection, "node annotations are not stored");
    if (model_node_check_labels_and_taints(*node, &error) == 0)
        return admit_objects(connection, ADMISSION_VALIDATE, node, old);
    respond_failure(connection, 422, "Invalid",
                    json_pack("[{s:s, s:s%, s:s}]", "reason", "FieldValueInvalid", "field",
                              error.message, strcspn(error.message, ":"), "message",
                              strstr(error.message, ": ") + 2),
                    "%s", error.message);
    return false;
}

/* A drain starts with a cordon, also of a node that is cordoned already. */
static bool confirm_cordon(struct api_connection *connection, const json_t *old, const json_t *node)
{
    if (field_true(node, "spec.unschedulable") &&
        (!field_true(old, "spec.unschedulable") || json_equal(old, node)))
        drain_warn_of_node(connection);
    return respond_allows_harm(connection);
}

static void write_local(struct api_connection *connection, const struct resource_path *path,
                        json_t *old)
{
    json_t *node = json_deep_copy(old);
    const struct api_host *host = &connection->api->host;
    const char *dry_run = request_query(&connection->request, "dryRun");
    if (apply_change(connection, old, &node) && confirm_cordon(connection, old, node)) {
        if (dry_run == NULL || dry_run[0] == '\0') {
            access_log(connection, http1_method_str(connection->request.method), path->name);
            host->node->set_metadata(host->context, node);
            node_forward_stamp(connection);
            json_decref(node);
            node = nodes_find(connection->api, "", path->name);
        }
        respond_json(connection, 200, json_incref(node));
    }
    json_decref(node);
}

void nodes_write(struct api_connection *connection, const struct resource_path *path)
{
    enum http1_method method = connection->request.method;
    if (path->name != NULL && method == HTTP1_DELETE) {
        nodes_remove(connection, path);
        return;
    }
    json_t *node = path->name != NULL ? nodes_find(connection->api, "", path->name) : NULL;
    if (path->name == NULL || (method != HTTP1_PATCH && method != HTTP1_PUT)) {
        respond_failure(connection, 405, "MethodNotAllowed", NULL,
                        "nodes cannot be created through the API, and are deleted one at a time: "
                        "use `shoal node add` and `shoal node remove`");
    } else if (node == NULL) {
        respond_not_found(connection, path->kind, path->name);
    } else if (field_true(node, "status.shoal.self")) {
        write_local(connection, path, node);
    } else if (connection->from_peer) {
        respond_failure(connection, 409, "Conflict", NULL, "node %s has been renamed", path->name);
    } else {
        uint64_t id = strtoull(field_text(node, "status.shoal.id"), NULL, 16);
        node_forward(connection, id);
    }
    json_decref(node);
}
