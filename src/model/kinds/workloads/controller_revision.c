/* apps/v1 ControllerRevision: one revision of the pod template of a workload such as a DaemonSet. A
 * controller writes it so that clients of any node can list revisions and roll back. */
#include "kinds/common.h"

/* Shows the owner, such as "daemonset.apps/agent". */
static void fill_controller(const json_t *object, wall_ms_t now_wall_ms, struct model_cell *cell)
{
    const json_t *owner = json_array_get(field_at(object, "metadata.ownerReferences"), 0);
    const struct model_kind_info *kind =
        model_kind_find_api(field_text(owner, "apiVersion"), field_text(owner, "kind"));
    (void)now_wall_ms;
    if (kind != NULL)
        buf_printf(&cell->text, "%s.%s/%s", kind->singular, kind->group, field_text(owner, "name"));
}

static const struct model_column columns[] = {
    {"Controller", "string", false, fill_controller, NULL},
    {"Revision", "integer", false, NULL, "revision"},
    MODEL_COLUMN_AGE,
};

const struct model_kind_info model_kind_controllerrevision = {
    .kind = MODEL_KIND_CONTROLLERREVISION,
    .group = "apps",
    .version = "v1",
    .api_version = "apps/v1",
    .name = "ControllerRevision",
    .plural = "controllerrevisions",
    .singular = "controllerrevision",
    .namespaced = true,
    .revision_label = "controller-revision-hash",
    .shares_revisions = true,
    MODEL_LIST(columns),
};
