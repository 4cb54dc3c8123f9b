/* Server-side apply: merges the request into the stored object (model/patch/managed_fields.h). */
#include <string.h>

#include "custom/custom.h"
#include "managers.h"
#include "model/encoding/json_field.h"
#include "model/patch/patch.h"
#include "pipeline.h"
#include "read/read.h"
#include "status/status.h"
#include "write.h"

json_t *apply_read_config(struct api_connection *connection,
                          const struct model_schema_object *schema)
{
    struct error error = ERROR_INIT;
    const char *manager = request_query(&connection->request, "fieldManager");
    json_t *config = body_document(connection);
    /* `shoal apply` sends a manifest as it is, which may have been exported from a cluster. */
    if (json_is_array(field_at(config, "metadata.managedFields")) &&
        strcmp(manager, MODEL_MANAGER_SHOAL) != 0)
        respond_failure(connection, 400, "BadRequest", NULL, "metadata.managedFields must be nil");
    else if (config == NULL || model_patch_apply_fits(config, schema, &error) == 0)
        return config;
    else
        respond_failure(connection, 422, "Invalid", NULL, "%s", error.message);
    json_decref(config);
    return NULL;
}

/* An apply without preconditions may proceed without its coordinator, unless it has
 * ?coordinated=true. An object that owns volume data may not, because two creations of one name
 * could both get data. */
static enum core_commit commit_of(const struct request *request, const struct model_kind_info *kind,
                                  const json_t *config)
{
    bool is_conditional = field_text(config, "metadata.resourceVersion")[0] != '\0' ||
                          field_text(config, "metadata.uid")[0] != '\0';
    return is_conditional || kind->owns_volume_data || request_flag(request, "coordinated")
               ? CORE_COMMIT_COORDINATED
               : CORE_COMMIT_PREFER_COORDINATED;
}

void apply_config(struct api_connection *connection, const struct resource_path *path,
                  json_t *config, struct core_request *request, json_t *(*present)(json_t *object))
{
    struct author author;
    struct model_key key;
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    if (!status_is_unchanged(connection, path, config))
        return;
    author_init(connection, path, &author);
    body_complete(connection, path, config);
    json_t *live = NULL;
    if (model_key_of(&key, path->kind, path->kind->namespaced ? path->namespace_name : "",
                     path->name))
        live = object_stored(connection->api, model_key_format(&key, text));
    if (!custom_live(connection, path, &live)) {
        json_decref(live);
        return;
    }
    json_t *merged = model_apply_merge(live, config, path->kind, &author.writer);
    if (live == NULL) /* As in Kubernetes, an apply that creates the object ignores it. */
        (void)json_object_del(json_object_get(merged, "metadata"), "resourceVersion");
    if (converter_succeeded(&author.converter))
        write_run(&(struct write){.connection = connection,
                                  .path = path,
                                  .source = WRITE_APPLY,
                                  .request = request,
                                  .document = merged,
                                  .config = config,
                                  .live = live,
                                  .present = present});
    json_decref(merged);
    json_decref(live);
}

void apply_object(struct api_connection *connection, const struct resource_path *path)
{
    struct core_request request = {.verb = CORE_APPLY};
    if (!write_begin(connection, path->kind, &request))
        return;
    json_t *config = apply_read_config(connection, path->kind->schema);
    if (config == NULL)
        return;
    request.commit = commit_of(&connection->request, path->kind, config);
    apply_config(connection, path, config, &request, NULL);
    json_decref(config);
}
