/* core/v1 Namespace: a scope for object names. Deleting it deletes the objects in it. */
#include "src/model/admission/pod_security.h"
#include "src/model/kinds/common.h"

/* Labels the namespace with its name, as Kubernetes does, so that selectors can find it. */
void model_check_namespace(struct model_checker *checker, json_t *object,
                           const struct model_path *path)
{
    json_t *meta = json_object_get(object, "metadata");
    const char *name = model_json_text(meta, "name");
    if (name == NULL)
        return;
    json_t *labels = json_object_get(meta, "labels");
    model_check_pod_security_labels(checker, labels,
                                    MODEL_PATH_KEY(MODEL_PATH_KEY(path, "metadata"), "labels"));
    labels = model_json_ensure(meta, "labels", json_object);
    model_json_put(labels, "kubernetes.io/metadata.name", json_string(name));
}

static const struct model_column columns[] = {
    {"Status", "string", false, NULL, "status.phase"},
    MODEL_COLUMN_AGE,
};

static const char *const selectable[] = {"status.phase", NULL};

const struct model_kind_info model_kind_namespace = {
    .kind = MODEL_KIND_NAMESPACE,
    MODEL_CORE_V1,
    .name = "Namespace",
    .plural = "namespaces",
    .singular = "namespace",
    .short_name = "ns",
    .name_is_label = true,
    .labels_with_name = "metadata.labels",
    .writable = true,
    .defines_namespace = true,
    .apply_priority = 2, /* Apply a Namespace before the objects in it. */
    .schema = &model_schema_namespace,
    MODEL_LIST(columns),
    .selectable = selectable,
};
