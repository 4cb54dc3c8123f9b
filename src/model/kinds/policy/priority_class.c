/* scheduling.k8s.io/v1 PriorityClass: decides which pods may preempt others. */
#include "base/text.h"
#include "model/decode/priority.h"
#include "src/model/kinds/common.h"

/* As in Kubernetes, value and preemptionPolicy are immutable, because existing pods rely on
 * them. */
static void check_update(struct model_checker *checker, json_t *before, json_t *after)
{
    static const char why[] = "delete the class and create it again";
    model_check_fixed(checker, before, after, "value", MODEL_REASON_FORBIDDEN, why);
    model_check_fixed(checker, before, after, "preemptionPolicy", MODEL_REASON_INVALID, why);
}

void model_check_priority_class(struct model_checker *checker, json_t *object,
                                const struct model_path *path)
{
    const char *name = field_text(object, "metadata.name");
    if (string_has_prefix(name, "system-") &&
        model_priority_builtin_find(name) == MODEL_PRIORITY_BUILTINS_COUNT)
        model_check_ratcheted(checker, MODEL_PATH_KEY(MODEL_PATH_KEY(path, "metadata"), "name"),
                              MODEL_REASON_FORBIDDEN,
                              "the prefix system- is reserved for built-in classes");
}

static void fill_default(const json_t *object, struct model_cell *cell)
{
    buf_append_text(&cell->text, field_true(object, "globalDefault") ? "true" : "false");
}

static const struct model_column columns[] = {
    {"Value", "integer", false, NULL, "value"},
    {"Global-Default", "boolean", false, fill_default, NULL},
    MODEL_COLUMN_AGE,
    {"PreemptionPolicy", "string", false, NULL, "preemptionPolicy"},
};

const struct model_kind_info model_kind_priorityclass = {
    .kind = MODEL_KIND_PRIORITYCLASS,
    MODEL_GROUP_VERSION("scheduling.k8s.io", "v1"),
    .name = "PriorityClass",
    .plural = "priorityclasses",
    .singular = "priorityclass",
    .short_name = "pc",
    .writable = true,
    .affects_priority = true,
    .schema = &model_schema_priority_class,
    .check_update = check_update,
    MODEL_LIST(columns),
};
