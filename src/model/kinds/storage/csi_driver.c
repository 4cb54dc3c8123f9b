/* storage.k8s.io/v1 CSIDriver: how the controllers and the nodes treat the volumes of a driver. */
#include <string.h>

#include "base/json_foreach.h"
#include "base/json_text.h"
#include "src/model/kinds/common.h"

void model_check_csi_driver_spec(struct model_checker *checker, json_t *object,
                                 const struct model_path *path)
{
    const json_t *requests = json_object_get(object, "tokenRequests");
    const struct model_path *list = MODEL_PATH_KEY(path, "tokenRequests");
    if (json_object_get(object, "volumeLifecycleModes") == NULL)
        model_json_put(object, "volumeLifecycleModes", json_pack("[s]", "Persistent"));
    for (size_t i = 0; i < json_array_size(requests); i++) {
        const json_t *request = json_array_get(requests, i);
        if (field_find(requests, "audience", field_text(request, "audience")) != request)
            model_check_report(checker, MODEL_PATH_KEY(MODEL_PATH_INDEX(list, i), "audience"),
                               MODEL_REASON_DUPLICATE, "is requested more than once");
    }
    if (requests == NULL && field_true(object, "serviceAccountTokenInSecrets"))
        model_check_report(checker, MODEL_PATH_KEY(path, "serviceAccountTokenInSecrets"),
                           MODEL_REASON_INVALID, "requires tokenRequests");
}

static void check_update(struct model_checker *checker, json_t *before, json_t *after)
{
    static const char why[] = "delete the CSIDriver and create it again";
    model_check_unchanged(checker, before, after, "attachRequired", why);
    model_check_unchanged(checker, before, after, "volumeLifecycleModes", why);
}

static void fill_audiences(const json_t *object, struct model_cell *cell)
{
    const char *separator = "";
    JSON_ARRAY_FOREACH (request, field_at(object, "spec.tokenRequests")) {
        buf_printf(&cell->text, "%s%s", separator, field_text(request, "audience"));
        separator = ",";
    }
    if (separator[0] == '\0')
        model_cell_unset(object, cell);
}

static void fill_modes(const json_t *object, struct model_cell *cell)
{
    JSON_ARRAY_FOREACH (mode, field_at(object, "spec.volumeLifecycleModes"))
        buf_printf(&cell->text, "%s%s", cell->text.size_bytes > 0 ? "," : "", json_text(mode));
}

static const struct model_column columns[] = {
    {"AttachRequired", "boolean", false, NULL, "spec.attachRequired"},
    {"PodInfoOnMount", "boolean", false, NULL, "spec.podInfoOnMount"},
    {"StorageCapacity", "boolean", false, NULL, "spec.storageCapacity"},
    {"TokenRequests", "string", false, fill_audiences, NULL},
    {"RequiresRepublish", "boolean", false, NULL, "spec.requiresRepublish"},
    {"Modes", "string", false, fill_modes, NULL},
    MODEL_COLUMN_AGE,
};

const struct model_kind_info model_kind_csidriver = {
    .kind = MODEL_KIND_CSIDRIVER,
    MODEL_GROUP_VERSION("storage.k8s.io", "v1"),
    .name = "CSIDriver",
    .plural = "csidrivers",
    .singular = "csidriver",
    .writable = true,
    .apply_priority = 1, /* Apply a CSIDriver before the pods that use its volumes. */
    .affects_placement = true,
    .check_update = check_update,
    .schema = &model_schema_csi_driver,
    MODEL_LIST(columns),
};
