/* The history subresource, a Shoal extension: the versions of an object, with their writers and
 * times. */
#include <inttypes.h>
#include <stdio.h>

#include "base/text.h"
#include "src/api/lookup/lookup.h"
#include "src/api/read/read.h"

struct history {
    struct api *api;
    const struct model_kind_info *kind;
    json_t *items;
};

static bool add_version(struct history *history, const struct store_object *object,
                        const char *outcome)
{
    char name[256];
    char version[24];
    const char *writer = nodes_name(history->api, object->version.node, name);
    TEXT_FORMAT(version, "%" PRIu64, object->version.hlc);
    json_array_append_new(history->items,
                          json_pack("{s:s, s:o, s:s, s:I, s:s, s:o}", "resourceVersion", version,
                                    "writtenAt", present_time(object->version.hlc >> 16), "writer",
                                    writer, "generation", (json_int_t)object->generation, "outcome",
                                    outcome, "object",
                                    present_object(history->api, object, history->kind)));
    return true;
}

static bool add_earlier(void *context, const struct store_object *object, bool lost)
{
    return add_version(context, object, lost ? "ConflictLost" : "Replaced");
}

void history_handle(struct api_request *request, const struct resource_path *path)
{
    struct api *api = request->api;
    const struct core *core = api->host.core;
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    struct model_key key;
    const struct store_object *object = NULL;
    struct history history = {.api = api, .kind = path->kind};
    if (!path->kind->writable ||
        !model_key_of(&key, path->kind, path->kind->namespaced ? path->namespace_name : "",
                      path->name) ||
        (object = core_get(core, model_key_format(&key, text))) == NULL) {
        respond_not_found(request, path->kind, path->name);
        return;
    }
    history.items = json_array();
    (void)add_version(&history, object, "Current");
    core_each_version(core, text, add_earlier, &history);
    respond_json(request, 200,
                 json_pack("{s:s, s:s, s:o}", "kind", "VersionList", "node", api->host.node_name,
                           "items", history.items));
}
