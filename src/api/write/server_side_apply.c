/* Server-side apply: merges the request into the stored object (model/patch/managed_fields.h). */
#include <string.h>

#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/patch/patch.h"
#include "src/api/resource/resource.h"
#include "src/api/write/field_managers.h"
#include "src/api/write/write.h"

json_t *apply_read_config(struct api_request *request, const struct model_schema_object *schema)
{
    struct error error = ERROR_INIT;
    const char *manager = request_query(request, "fieldManager");
    json_t *config = body_document(request);
    /* `shoal apply` sends a manifest as it is, which may have been exported from a cluster. */
    if (json_is_array(field_at(config, "metadata.managedFields")) &&
        !string_equal(manager, MODEL_MANAGER_SHOAL))
        respond_failure(request, 400, "BadRequest", NULL, "metadata.managedFields must be nil");
    else if (config == NULL || model_patch_apply_fits(config, schema, &error) == 0)
        return config;
    else
        respond_failure(request, 422, "Invalid", NULL, "%s", error.message);
    json_decref(config);
    return NULL;
}

/* An apply without preconditions needs no majority, unless it has ?coordinated=true. It may also
 * proceed without its coordinator, unless its object owns volume data: two creations of one name
 * could then both get data. */
static void choose_commit(struct write *write)
{
    const bool is_plain = field_text(write->config, "metadata.resourceVersion")[0] == '\0' &&
                          field_text(write->config, "metadata.uid")[0] == '\0' &&
                          !request_flag(write->request, "coordinated");
    write->core_request.allows_minority = is_plain;
    write->core_request.commit = is_plain && !write->path.kind->owns_volume_data
                                     ? CORE_COMMIT_PREFER_COORDINATED
                                     : CORE_COMMIT_COORDINATED;
}

/* An apply on the minority can lose. That would not undo the removal of the last finalizer, or the
 * start of a task that must not run twice. */
static void require_majority_if_irreversible(struct write *write, const json_t *merged)
{
    const json_t *spec =
        write->path.kind->pod_keys != NULL ? json_object_get(merged, "spec") : NULL;
    if (field_at(write->live, "metadata.deletionTimestamp") == NULL &&
        field_number(spec, "backoffLimit", 1) != 0 &&
        field_number(spec, "backoffLimitPerIndex", 1) != 0)
        return;
    write->core_request.allows_minority = false;
    write->core_request.commit = CORE_COMMIT_COORDINATED;
}

bool apply_merge(struct write *write)
{
    struct api_request *request = write->request;
    const struct resource_path *path = &write->path;
    struct author author;
    if (!status_is_unchanged(request, path, write->config))
        return false;
    author_init(request, path, &author);
    write_complete(write, write->config);
    (void)write_keep(&write->live, json_incref(write_stored(write)));
    if (!custom_live(request, path, &write->live))
        return false;
    json_t *merged = model_apply_merge(write->live, write->config, path->kind, &author.writer);
    (void)write_keep(&write->document, merged);
    if (write->live == NULL) /* As in Kubernetes, an apply that creates the object ignores it. */
        json_object_del(json_object_get(merged, "metadata"), "resourceVersion");
    require_majority_if_irreversible(write, merged);
    return converter_succeeded(&author.converter) && write_document(write);
}

static bool read_config(struct write *write)
{
    if (!write_keep(&write->config, apply_read_config(write->request, write->path.kind->schema)))
        return false;
    write->core_request.verb = CORE_APPLY;
    choose_commit(write);
    return true;
}

const struct write_stage apply_stages[] = {
    {WRITE_READING, write_read_options},
    {WRITE_READING, read_config},
    {WRITE_READING, apply_merge},
    WRITE_STAGES_END,
};
