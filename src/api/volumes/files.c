/* /shoal/v1/volumes/files?namespace=NAMESPACE&name=PVC reads a volume without a pod, on the node
 * that has it. volume/files.h describes the responses.
 *
 * - GET with path=DIRECTORY lists its entries, and with recursive=true all that is below it.
 * - GET with path=PATH&format=tar sends a file or a directory.
 * - POST with {PATH: CHECKSUM} sends those of the files that have another checksum. */
#include "src/api/volumes/files.h"

#include <string.h>

#include "api/host/volumes.h"
#include "base/status/cause.h"
#include "base/text.h"
#include "model/encoding/json_search.h"
#include "model/object/volume.h"
#include "model/object/workspace.h"
#include "model/pod/seed_volumes.h"
#include "shoal/core.h"
#include "src/api/auth/authorize.h"
#include "src/api/lookup/lookup.h"
#include "src/api/request/outflow.h"

/* The user must be able to get the same files from a pod of their own. The route requires exec. */
static bool may_create_pods(struct api_request *request, const char *namespace_name)
{
    return access_requires(request, &(struct access_attrs){.verb = "create",
                                                           .group = "",
                                                           .resource = "pods",
                                                           .subresource = "",
                                                           .namespace_name = namespace_name,
                                                           .name = ""});
}

/* Sends an error response and returns 0 unless a node has the PVC's data. */
static uint64_t find_files_node(struct api_request *request, const char *pvc, const char *name)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    struct model_binding binding;
    const struct store_object *claim = core_get(request->api->host.core, pvc);
    const struct store_object *bound = claim != NULL && model_binding_key(pvc, claim->uid, key)
                                           ? core_get(request->api->host.core, key)
                                           : NULL;
    if (claim == NULL)
        respond_not_found(request, &model_kind_persistentvolumeclaim, name);
    else if (bound == NULL || !MODEL_BINDING_OF(bound, &binding) || binding.is_external ||
             binding.node == 0)
        respond_with_error(request, &(struct error){.code = ERROR_UNSUPPORTED,
                                                    .cause = CAUSE_VOLUME_NEEDS_POD,
                                                    .message = MODEL_VOLUME_NEEDS_POD});
    else
        return binding.node;
    return 0;
}

static void send_volume_files(struct api_request *request, struct api_volume_files wanted)
{
    const struct api_host *host = &request->api->host;
    const char *format = request_query(request, "format"), *path = request_query(request, "path");
    struct error error = ERROR_INIT;
    void *handle = NULL;
    json_auto_t *selection = request->method == HTTP1_POST ? body_json(request, &error) : NULL;
    if ((request->method == HTTP1_POST && !json_is_object(selection)) ||
        (format != NULL && !string_equal(format, "tar"))) {
        respond_error(request, ERROR_INVALID, "the format must be tar, and the body a JSON object");
        return;
    }
    wanted.path = path != NULL ? path + strspn(path, "/") : "";
    wanted.is_archive = format != NULL;
    wanted.is_recursive = request_flag(request, "recursive");
    wanted.selection = selection;
    wanted.is_bind_mount = model_json_contains(core_get(host->core, wanted.pvc)->body,
                                               "\"" MODEL_ANNOTATION_COMPOSE_BIND "\"", 1);
    (void)host->volumes->open_files(host->context, &wanted, outflow_on_more, request, &handle,
                                    &error);
    if (error.code == ERROR_LIMIT) { /* Clients retry after this response. */
        respond_header(request, "Retry-After", "1");
        error.code = ERROR_UNAVAILABLE;
    }
    outflow_begin(request, (struct outflow_source){host->volumes->read, host->volumes->close},
                  handle, &error);
}

void volumes_files(struct api_request *request)
{
    const char *namespace_name = request_query(request, "namespace");
    const char *name = request_query(request, "name");
    char pvc[MODEL_KEY_TEXT_BYTES_MAX];
    struct model_key key;
    if (!may_create_pods(request, string_or_empty(namespace_name)))
        return;
    if (namespace_name == NULL || name == NULL ||
        !model_key_set(&key, MODEL_KIND_PERSISTENTVOLUMECLAIM, namespace_name, name)) {
        respond_failure(request, 400, "BadRequest", NULL,
                        "the name and namespace parameters must identify a PVC");
        return;
    }
    const uint64_t node = find_files_node(request, model_key_format(&key, pvc), name);
    if (node == 0)
        return;
    if (!request->client.from_peer)
        access_log(request, "read", pvc);
    if (node == relay_self(request->api) || request->client.from_peer)
        send_volume_files(request,
                          (struct api_volume_files){.pvc = pvc, .namespace_name = namespace_name});
    else
        relay(request, node, "the volume's node");
}
