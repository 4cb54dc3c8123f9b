/* node.k8s.io/v1 RuntimeClass: the runtime, overhead and placement of the pods that name it. */
#include <string.h>

#include "base/json_foreach.h"
#include "base/text.h"
#include "src/model/kinds/common.h"

void model_check_overhead(struct model_checker *checker, json_t *object,
                          const struct model_path *path)
{
    JSON_OBJECT_FOREACH (name, amount, json_object_get(object, "podFixed")) {
        if (!STRING_IS_ONE_OF(name, "cpu", "memory", "ephemeral-storage"))
            model_check_report(
                checker, MODEL_PATH_KEY(MODEL_PATH_KEY(path, "podFixed"), name),
                MODEL_REASON_NOT_SUPPORTED,
                "not supported: only cpu, memory and ephemeral-storage can have overhead");
    }
}

static void check_update(struct model_checker *checker, json_t *before, json_t *after)
{
    model_check_fixed(checker, before, after, "handler", MODEL_REASON_INVALID,
                      "delete the class and create it again");
}

static const struct model_column columns[] = {
    {"Handler", "string", false, NULL, "handler"},
    MODEL_COLUMN_AGE,
};

const struct model_kind_info model_kind_runtimeclass = {
    .kind = MODEL_KIND_RUNTIMECLASS,
    MODEL_GROUP_VERSION("node.k8s.io", "v1"),
    .name = "RuntimeClass",
    .plural = "runtimeclasses",
    .singular = "runtimeclass",
    .writable = true,
    .apply_priority = 1, /* Apply a RuntimeClass before the pods that name it. */
    .allows_plain_finalizers = true,
    .schema = &model_schema_runtime_class,
    .check_update = check_update,
    MODEL_LIST(columns),
};
