/* Checks that the status of an object is unchanged since a client read it. */

#include "model/object/owner.h"
#include "src/api/request/request.h"
#include "src/api/resource/resource.h"
#include "src/api/status/status.h"
#include "src/api/write/write.h"

/* Returns true if the object at `path` may have a stored status. Does not present the object. */
static bool may_have_status(struct api *api, const struct resource_path *path)
{
    char uid[MODEL_UID_TEXT_BYTES];
    struct model_key key;
    if (!status_may_be_stored(path->kind) || path->name == NULL ||
        !model_key_of(&key, path->kind, path->namespace_name, path->name))
        return false;
    const struct store_object *object = core_get(api->host.core, MODEL_KEY_TEXT(&key));
    return object == NULL ||
           status_is_stored(api, key.namespace_name, model_uid_format(object->uid, uid));
}

bool status_is_unchanged_since(struct api_request *request, const struct resource_path *path,
                               uint64_t revision)
{
    uint64_t changed_ms = 0;
    if (revision == 0 || !may_have_status(request->api, path))
        return true;
    json_auto_t *object = object_find(request->api, path);
    json_decref(status_read_stored(request->api, object, &changed_ms));
    if (revision >> REVISION_MS_SHIFT < changed_ms)
        status_respond_conflict(request, path);
    return revision >> REVISION_MS_SHIFT >= changed_ms;
}

bool status_is_unchanged(struct api_request *request, const struct resource_path *path,
                         const json_t *document)
{
    return status_is_unchanged_since(request, path, status_revision_of(document));
}
