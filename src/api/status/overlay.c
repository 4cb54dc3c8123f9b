/* Combines the stored status with the computed one, and separates them again for a write. */
#include <stdlib.h>

#include "base/error.h"
#include "base/json_foreach.h"
#include "model/encoding/json_field.h"
#include "model/object/status_register.h"
#include "model/patch/managed_fields.h"
#include "model/validation/status.h"
#include "src/api/lookup/lookup.h"
#include "src/api/status/status.h"

const char *status_key(const json_t *object, char text[static MODEL_KEY_TEXT_BYTES_MAX])
{
    return model_status_key(field_text(object, "metadata.namespace"),
                            field_text(object, "metadata.uid"), text);
}

bool status_is_stored(struct api *api, const char *namespace_name, const char *uid)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    return core_get(api->host.core, model_status_key(namespace_name, uid, key)) != NULL;
}

uint64_t status_revision_of(const json_t *object)
{
    return strtoull(field_text(object, "metadata.resourceVersion"), NULL, 10);
}

json_t *status_read_stored(struct api *api, const json_t *object, uint64_t *ret_changed_ms)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    const struct store_object *stored = core_get(api->host.core, status_key(object, key));
    if (stored == NULL)
        return NULL;
    json_t *body = present_body(api, stored);
    uint64_t after_ms = (uint64_t)field_number(body, "after", 0) + 1;
    uint64_t written_ms = stored->version.hlc >> REVISION_MS_SHIFT;
    *ret_changed_ms = written_ms > after_ms ? written_ms : after_ms;
    return body;
}

/* ---- Reading */

static void add_conditions(json_t *status, const json_t *stored)
{
    json_t *computed = json_object_get(status, "conditions");
    json_t *all = computed != NULL ? json_copy(computed) : json_array();
    JSON_ARRAY_FOREACH (condition, stored) {
        if (field_find(computed, "type", field_text(condition, "type")) == NULL)
            json_array_append(all, condition);
    }
    json_object_set_new(status, "conditions", all);
}

static void add_fields(const struct status_rules *rules, json_t *stored, json_t *object)
{
    json_t *computed = json_object_get(object, "status");
    json_t *status = computed != NULL && !rules->all ? json_copy(computed) : json_object();
    json_object_set_new(object, "status", status);
    if (rules->all) {
        json_object_update(status, stored);
        return;
    }
    for (const char *const *field = rules->fields; *field != NULL; field++)
        if (json_object_get(stored, *field) != NULL)
            json_object_set(status, *field, json_object_get(stored, *field));
    if (json_object_get(stored, "conditions") != NULL)
        add_conditions(status, json_object_get(stored, "conditions"));
    if (rules->show != NULL)
        rules->show(stored, object);
}

void status_add_managers(json_t *object, const json_t *body)
{
    json_t *metadata = json_object_get(object, "metadata");
    json_t *managers = field_at(body, "metadata.managedFields");
    if (managers == NULL)
        return;
    json_t *all = json_array();
    JSON_ARRAY_FOREACH (entry, json_object_get(metadata, "managedFields"))
        if (!model_manages_status(entry))
            json_array_append(all, entry);
    json_array_extend(all, managers);
    model_managed_sort(all);
    json_object_set_new(metadata, "managedFields", all);
}

void status_overlay(struct api *api, const struct model_kind_info *kind, json_t *object)
{
    uint64_t changed_ms = 0;
    json_auto_t *body =
        status_may_be_stored(kind) ? status_read_stored(api, object, &changed_ms) : NULL;
    if (body == NULL)
        return;
    json_t *metadata = json_object_get(object, "metadata");
    uint64_t revision = status_revision_of(object);
    add_fields(status_rules(kind, object), json_object_get(body, "status"), object);
    if (status_is_writable(kind))
        status_add_managers(object, body);
    /* The raised resourceVersion still identifies the version of the object itself. */
    if (revision >> REVISION_MS_SHIFT < changed_ms)
        json_object_set_new(
            metadata, "resourceVersion",
            revision_json(core_revision_raise(revision, (changed_ms - 1) << REVISION_MS_SHIFT)));
}

json_t *status_as_written(struct api *api, const struct model_kind_info *kind, json_t *object)
{
    uint64_t changed_ms = 0;
    json_auto_t *body =
        status_is_writable(kind) ? status_read_stored(api, object, &changed_ms) : NULL;
    json_t *written = json_object_get(body, "written"), *copy = NULL;
    if (written != NULL && status_revision_of(object) >> REVISION_MS_SHIFT == changed_ms) {
        copy = json_copy(object);
        json_object_set(copy, "status", written);
    }
    return copy;
}

/* ---- Writing */

/* Returns the written conditions, except those of the types that Shoal computes. */
static json_t *owned_conditions(const json_t *shown, const json_t *stored, const json_t *written)
{
    json_t *owned = json_array();
    JSON_ARRAY_FOREACH (condition, written) {
        const char *type = field_text(condition, "type");
        const json_t *current = field_find(shown, "type", type);
        if (current == NULL || json_equal(current, field_find(stored, "type", type)))
            json_array_append(owned, condition);
    }
    return owned;
}

json_t *status_owned_part(const struct status_rules *rules, json_t *shown, json_t *stored,
                          json_t *written)
{
    if (rules->all)
        return json_incref(written);
    json_t *kept = json_object();
    for (const char *const *field = rules->fields; *field != NULL; field++) {
        json_t *value = json_object_get(written, *field);
        /* Writing back a computed value must not freeze it. */
        if (model_status_is_same(value, json_object_get(shown, *field)))
            value = json_object_get(stored, *field);
        if (!model_status_is_same(value, NULL))
            json_object_set(kept, *field, value);
    }
    json_auto_t *conditions = owned_conditions(json_object_get(shown, "conditions"),
                                               json_object_get(stored, "conditions"),
                                               json_object_get(written, "conditions"));
    if (json_array_size(conditions) > 0)
        json_object_set(kept, "conditions", conditions);
    if (rules->keep != NULL)
        rules->keep(shown, stored, written, kept);
    return kept;
}

void status_respond_conflict(struct api_request *request, const struct resource_path *path)
{
    const struct model_kind_info *kind = path->kind;
    respond_failure(request, 409, "Conflict", NULL,
                    "Operation cannot be fulfilled on %s%s%s \"%s\": " CONFLICT_MESSAGE,
                    kind->plural, kind->group[0] != '\0' ? "." : "", kind->group, path->name);
}
