/* networking.k8s.io/v1 IngressClass: names the controller that serves Ingresses of this class. */
#include "model/decode/ingress.h"
#include "src/model/kinds/common.h"

static void check_update(struct model_checker *checker, json_t *before, json_t *after)
{
    model_check_unchanged(checker, before, after, "controller",
                          "delete the class and create it again");
}

/* Shows "KIND.GROUP/NAME". */
static void fill_parameters(const json_t *object, struct model_cell *cell)
{
    const json_t *parameters = field_at(object, "spec.parameters");
    const char *group = field_text(parameters, "apiGroup");
    if (parameters != NULL)
        buf_printf(&cell->text, "%s%s%s/%s", field_text(parameters, "kind"),
                   group[0] != '\0' ? "." : "", group, field_text(parameters, "name"));
}

static const struct model_column columns[] = {
    {"Controller", "string", false, NULL, "spec.controller"},
    {"Parameters", "string", false, fill_parameters, NULL},
    MODEL_COLUMN_AGE,
};

const struct model_kind_info model_kind_ingressclass = {
    .kind = MODEL_KIND_INGRESSCLASS,
    MODEL_GROUP_VERSION("networking.k8s.io", "v1"),
    .name = "IngressClass",
    .plural = "ingressclasses",
    .singular = "ingressclass",
    .writable = true,
    .schema = &model_schema_ingress_class,
    .check_update = check_update,
    MODEL_LIST(columns),
};
