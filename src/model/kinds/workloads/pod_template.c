/* core/v1 PodTemplate: a pod template that is only stored. Nothing in Shoal runs it. */
#include "src/model/kinds/common.h"

#include "base/json/list.h"

static void fill_containers(const json_t *object, struct model_cell *cell)
{
    json_list_join(field_at(object, "template.spec.containers"), "name", ",", &cell->text);
}

static void fill_images(const json_t *object, struct model_cell *cell)
{
    json_list_join(field_at(object, "template.spec.containers"), "image", ",", &cell->text);
}

static void fill_labels(const json_t *object, struct model_cell *cell)
{
    model_cell_pairs(field_at(object, "template.metadata.labels"), cell);
}

static const struct model_column columns[] = {
    {"Containers", "string", false, fill_containers, NULL},
    {"Images", "string", false, fill_images, NULL},
    {"Pod Labels", "string", false, fill_labels, NULL},
};

const struct model_kind_info model_kind_podtemplate = {
    .kind = MODEL_KIND_PODTEMPLATE,
    MODEL_CORE_V1,
    .name = "PodTemplate",
    .plural = "podtemplates",
    .singular = "podtemplate",
    .namespaced = true,
    .writable = true,
    .schema = &model_schema_pod_template,
    MODEL_LIST(columns),
};
