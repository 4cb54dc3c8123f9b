/* apps/v1 ControllerRevision: one revision of the pod template of a workload such as a DaemonSet. A
 * controller writes it so that clients of any node can list revisions and roll back. Other
 * controllers may store their own revisions, whose data Shoal never reads. */
#include "src/model/kinds/common.h"

void model_check_controller_revision(struct model_checker *checker, json_t *object,
                                     const struct model_path *path)
{
    if (!json_is_object(json_object_get(object, "data")))
        model_check_report(checker, MODEL_PATH_KEY(path, "data"), MODEL_REASON_INVALID,
                           "must be a map");
}

static void check_update(struct model_checker *checker, json_t *before, json_t *after)
{
    if (!json_equal(json_object_get(before, "data"), json_object_get(after, "data")))
        model_check_report(checker, MODEL_PATH_KEY(MODEL_PATH_ROOT, "data"), MODEL_REASON_INVALID,
                           "field is immutable; create another revision");
}

/* Shows the owner, such as "daemonset.apps/agent". */
static void fill_controller(const json_t *object, struct model_cell *cell)
{
    const json_t *owner = json_array_get(field_at(object, "metadata.ownerReferences"), 0);
    const struct model_kind_info *kind =
        model_kind_find_api(field_text(owner, "apiVersion"), field_text(owner, "kind"));
    if (kind != NULL)
        buf_printf(&cell->text, "%s.%s/%s", kind->singular, kind->group, field_text(owner, "name"));
}

static const struct model_column columns[] = {
    {"Controller", "string", false, fill_controller, NULL},
    {"Revision", "string/integer", false, NULL, "revision"},
    MODEL_COLUMN_AGE,
};

const struct model_kind_info model_kind_controllerrevision = {
    .kind = MODEL_KIND_CONTROLLERREVISION,
    MODEL_GROUP_VERSION("apps", "v1"),
    .name = "ControllerRevision",
    .plural = "controllerrevisions",
    .singular = "controllerrevision",
    .namespaced = true,
    .writable = true,
    .schema = &model_schema_controller_revision,
    .check_update = check_update,
    .revision_label = "controller-revision-hash",
    .shares_revisions = true,
    MODEL_LIST(columns),
};
