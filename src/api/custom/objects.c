/* Reads and writes custom objects with the schema of their definition. */
#include <string.h>

#include "base/text.h"
#include "model/custom/object.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "model/encoding/json_slice.h"
#include "model/object/status_register.h"
#include "src/api/custom/custom.h"

static void warn_of_deprecation(struct api_request *request, const struct model_kind_info *kind)
{
    const char *given = field_text(kind->custom->spec, "deprecationWarning");
    const struct model_definition *definition = kind->custom->definition;
    const struct model_kind_info *successor = kind;
    buf_auto_t text = BUF_INIT;
    for (size_t i = 0; i < definition->versions_count; i++) {
        const struct model_custom_version *other = &definition->versions[i];
        if (other->is_served && !field_true(other->spec, "deprecated") &&
            model_version_compare(other->info.version, successor->version) < 0)
            successor = &other->info;
    }
    buf_printf(&text, "%s %s is deprecated", kind->api_version, kind->name);
    if (successor != kind)
        buf_printf(&text, "; use %s %s", successor->api_version, kind->name);
    respond_warning(request, given[0] != '\0' ? given : buf_text(&text));
}

void custom_begin(struct api_request *request, const struct model_kind_info *kind)
{
    const struct model_definition *definition = kind->custom->definition;
    if (field_true(kind->custom->spec, "deprecated"))
        warn_of_deprecation(request, kind);
    if (request->method == HTTP1_GET)
        return;
    /* Patches read `schema`, and each field manager that of its own version. */
    for (size_t i = 0; i < definition->versions_count; i++)
        if (definition->webhook != NULL || &definition->versions[i] == kind->custom)
            (void)definitions_load(request->api, &definition->versions[i].info);
}

/* ---- Reading */

struct stored_status custom_status_of(struct api *api, const struct store_object *object)
{
    struct stored_status status = {.hlc = 0};
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    const struct store_object *stored =
        model_status_key_of(object->key, object->uid, key) ? core_get(api->host.core, key) : NULL;
    if (stored == NULL)
        return status;
    status.hlc = stored->version.hlc;
    status.counts = !model_custom_status_is_superseded(object->body, status.hlc);
    (void)slice_text(slice_member(stored->body, "apiVersion"), status.api_version,
                     sizeof(status.api_version));
    return status;
}

bool custom_is_stored_in(struct api *api, const struct store_object *object,
                         const struct model_definition *definition)
{
    const struct stored_status status = custom_status_of(api, object);
    char api_version[MODEL_KEY_TEXT_BYTES_MAX];
    (void)slice_text(slice_member(object->body, "apiVersion"), api_version, sizeof(api_version));
    return model_definition_api_version(definition, api_version) != NULL &&
           (!status.counts || model_definition_api_version(definition, status.api_version) != NULL);
}

void custom_set_or_remove(json_t *object, const char *name, json_t *value)
{
    if (value != NULL)
        json_object_set_new(object, name, value);
    else
        json_object_del(object, name);
}

/* As in Kubernetes, an object gets the defaults of the version in which it is stored. */
void custom_present(struct api *api, const struct store_object *object,
                    const struct model_kind_info *kind, json_t *json)
{
    const struct stored_status status = custom_status_of(api, object);
    char api_version[MODEL_KEY_TEXT_BYTES_MAX];
    if (status.hlc != 0 && !status.counts)
        custom_set_or_remove(json, "status", slice_parse(slice_member(object->body, "status")));
    if (kind->custom == NULL)
        return;
    const struct model_definition *definition = kind->custom->definition;
    (void)slice_text(slice_member(object->body, "apiVersion"), api_version, sizeof(api_version));
    const struct model_custom_version *stored =
        model_definition_api_version(definition, api_version);
    if (definition->webhook == NULL) {
        model_custom_complete(definitions_load(api, stored != NULL ? &stored->info : kind), json);
        if (stored != NULL && stored != kind->custom)
            model_custom_prune(definitions_load(api, kind), json);
        return;
    }
    const bool is_mixed = status.counts && status.api_version[0] != '\0' &&
                          !string_equal(status.api_version, api_version);
    json_t *foreign = is_mixed ? model_json_copy(json_object_get(json, "status")) : NULL;
    json_object_set_new(json, "apiVersion", json_string(api_version));
    if (stored != NULL)
        model_custom_complete(definitions_load(api, &stored->info), json);
    if (!is_mixed)
        return;
    custom_set_or_remove(json, "status", foreign);
    if (json_object_get(json, "shoal") == NULL)
        json_object_set_new(json, "shoal", json_object());
    json_object_set_new(json_object_get(json, "shoal"), STATUS_VERSION,
                        json_string(status.api_version));
}
