/* The status of a CustomResourceDefinition, which each node computes from the definitions that it
 * has. A node therefore serves a resource as soon as it reports it as established. */
#include <string.h>

#include "custom.h"
#include "kinds/kinds.h"
#include "model/encoding/json_field.h"

/* Objects of any version are readable, so no older version has to be kept for them. */
json_t *definition_initial_status(const json_t *item)
{
    const json_t *versions = field_at(item, "spec.versions");
    json_t *stored = json_array();
    for (size_t i = 0; i < json_array_size(versions); i++)
        if (field_true(json_array_get(versions, i), "storage"))
            (void)json_array_append(stored, json_object_get(json_array_get(versions, i), "name"));
    return json_pack("{s:{s:s, s:s}, s:n, s:o}", "acceptedNames", "kind", "", "plural", "",
                     "conditions", "storedVersions", stored);
}

static void add_conditions(const struct definition *definition, json_t *status)
{
    const wall_ms_t since_wall_ms = definition->created_wall_ms;
    const bool is_accepted = definition->conflict == NULL;
    struct buf message = BUF_INIT;
    if (is_accepted)
        buf_append_text(&message, "no conflicts found");
    else
        buf_printf(&message, "\"%s\" is already in use", definition->conflict);
    (void)present_condition(status, "NamesAccepted", is_accepted,
                            is_accepted ? "NoConflicts" : definition->conflict_reason,
                            buf_text(&message), since_wall_ms);
    buf_fini(&message);
    if (definition->is_established)
        (void)present_condition(status, "Established", true, "InitialNamesAccepted",
                                "the initial names have been accepted", since_wall_ms);
    else
        (void)present_condition(status, "Established", false, "NotAccepted",
                                "not all names are accepted", since_wall_ms);
    if (definition->is_terminating)
        (void)present_condition(status, "Terminating", true, "InstanceDeletionInProgress",
                                "CustomResource deletion is in progress", definition->hlc >> 16);
}

json_t *definition_status(struct api *api, const struct core_object *object)
{
    const struct definition *definition = definitions_find(api, strrchr(object->key, '/') + 1);
    json_t *item = json_pack("{s:O*}", "spec", definition != NULL ? definition->model.spec : NULL);
    json_t *status = definition_initial_status(item);
    if (definition != NULL) {
        (void)json_object_del(status, "conditions");
        add_conditions(definition, status);
    }
    if (definition != NULL && definition->is_established)
        (void)json_object_set_new(status, "acceptedNames",
                                  json_deep_copy(field_at(item, "spec.names")));
    json_decref(item);
    return status;
}
