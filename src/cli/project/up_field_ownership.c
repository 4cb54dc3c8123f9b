/* An apply removes only the fields that its own manager has set. After `rollout undo`, the fields
 * that it restored belong to another manager, and would stay in every later template. */
#include <string.h>

#include "base/json_foreach.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "src/cli/client/patch.h"
#include "src/cli/project/up.h"
#include "src/cli/workloads/rollout.h"

static bool is_entry_of(const json_t *entry, const char *operation)
{
    return string_equal(field_text(entry, "operation"), operation) &&
           field_text(entry, "subresource")[0] == '\0';
}

/* Moves the entry's fields of the pod template to `own`. Returns false if it has none. `own` is
 * usually NULL: fields that no entry lists are Shoal's, unless another manager applies too. */
static bool move_template(json_t *entry, json_t *own, const char *key)
{
    json_auto_t *template =
        json_deep_copy(json_object_get(field_at(entry, "fieldsV1.f:spec"), key));
    json_t *metadata = json_object_get(template, "f:metadata");
    /* Removing this one would restart the pods. */
    json_object_del(field_at(metadata, "f:annotations"), "f:" UP_ANNOTATION_RESTARTED);
    json_object_del(field_at(metadata, "f:annotations"), ".");
    if (json_object_size(field_at(metadata, "f:annotations")) == 0)
        json_object_del(metadata, "f:annotations");
    if (json_object_size(metadata) == 0)
        json_object_del(template, "f:metadata");
    bool has_fields = json_object_size(template) > 0;
    if (has_fields) {
        json_object_update_recursive(json_object_get(field_at(own, "fieldsV1.f:spec"), key),
                                     template);
        json_object_del(field_at(entry, "fieldsV1.f:spec"), key);
    }
    return has_fields;
}

int up_reclaim_template(const struct up *up, const json_t *live, struct error *error)
{
    /* The managers of an undo by shoal, the dashboard and kubectl. */
    static const char *const undoers[] = {ROLLOUT_UNDO_MANAGER, UP_MANAGER, "kubectl",
                                          "kubectl-rollout", NULL};
    json_t *entries = json_deep_copy(field_at(live, "metadata.managedFields"));
    json_t *own = NULL;
    bool has_moved = false;
    JSON_ARRAY_FOREACH (entry, entries) {
        if (is_entry_of(entry, "Apply") && string_equal(field_text(entry, "manager"), UP_MANAGER))
            own = entry;
    }
    JSON_ARRAY_FOREACH (entry, entries) {
        if (is_entry_of(entry, "Update") &&
            (up->is_rollback || string_in_list(field_text(entry, "manager"), undoers)))
            has_moved |= move_template(entry, own, "f:template") ||
                         move_template(entry, own, "f:jobTemplate");
    }
    json_auto_t *patch = json_pack("{s:{s:o*}}", "metadata", "managedFields", entries);
    return has_moved ? project_write(&up->project, "PATCH", live, PATCH_MERGE, patch, error) : 0;
}

/* The next up_reclaim_template() takes over the fields that this sets. */
int up_replace_template(const struct project *project, const json_t *manifest, struct error *error)
{
    const char *key = project_kind(manifest)->has_indirect_pods ? "jobTemplate" : "template";
    json_auto_t *patch = json_pack("[{s:s, s:s+, s:O?}]", "op", "replace", "path", "/spec/", key,
                                   "value", json_object_get(field_at(manifest, "spec"), key));
    return project_write_as(project, "fieldManager=" UP_MANAGER, "PATCH", manifest, PATCH_JSON,
                            patch, error);
}
