/* Stops a canary that exceeds its error limit by writing an annotation that all ingress proxies
 * read. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "api_internal.h"
#include "base/memory.h"
#include "model/decode/ingress.h"
#include "model/encoding/json_parser.h"
#include "model/validation/canonical.h"
#include "request/pending.h"

static void stop(struct api *api, const struct core_object *object, const char *reason)
{
    struct error error = ERROR_INIT;
    char *body = NULL;
    size_t body_bytes;
    json_t *json = model_stored_parse(object->body.data, object->body.size_bytes);
    json_t *annotations = json_object_get(json_object_get(json, "metadata"), "annotations");
    (void)json_object_set_new(annotations, MODEL_ANNOTATION_CANARY_STOPPED, json_string(reason));
    if (model_canonicalize(json, &body, &body_bytes, &error) == 0) {
        const struct core_request request = {.verb = CORE_REPLACE,
                                             .key = object->key,
                                             .body = {(const uint8_t *)body, body_bytes},
                                             .precondition_hlc = object->version.hlc};
        /* Ignores the result. A conflict means that another node stopped the canary or the Ingress
         * changed. */
        api->host.submit(api->host.context, &request, pending_ignore_reply, NULL);
    }
    mem_free(body);
    json_decref(json);
}

static bool find_ingress(struct api *api, const char *name, struct core_object *ret_object)
{
    char text[MODEL_KEY_TEXT_BYTES_MAX], namespace_name[MODEL_NAMESPACE_CHARS_MAX + 1];
    struct model_key key;
    const char *slash = strchr(name, '/');
    if (slash == NULL || (size_t)(slash - name) >= sizeof(namespace_name))
        return false;
    (void)snprintf(namespace_name, sizeof(namespace_name), "%.*s", (int)(slash - name), name);
    return model_key_set(&key, MODEL_KIND_INGRESS, namespace_name, slash + 1) &&
           core_object(api->host.core, model_key_format(&key, text), ret_object);
}

bool api_canary_failed(struct api *api, const char *ingress, uint64_t requests_count,
                       uint64_t failed_count)
{
    uint64_t count = requests_count > API_CANARY_REQUESTS ? requests_count : API_CANARY_REQUESTS;
    struct core_object object;
    struct model_ingress decoded;
    struct error ignored = ERROR_INIT;
    char reason[128];
    if (!find_ingress(api, ingress, &object) ||
        model_ingress_decode(object.body, &decoded, &ignored) < 0)
        return false;
    uint32_t max_percent = decoded.canary.errors_max_percent;
    bool stopped = decoded.canary.stopped[0] != '\0';
    bool is_canary = decoded.canary.weight_total > 0;
    model_ingress_fini(&decoded);
    if (!is_canary || stopped || 100 * failed_count <= max_percent * count)
        return stopped;
    (void)snprintf(reason, sizeof(reason),
                   "%" PRIu64 " of %" PRIu64 " requests failed on one node; the limit is %" PRIu32
                   "%%",
                   failed_count, requests_count, max_percent);
    stop(api, &object, reason);
    return true;
}
