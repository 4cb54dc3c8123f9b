/* core/v1 Namespace: a scope for object names. Deleting it deletes the objects in it. */
#include "../podsecurity.h"
#include "common.h"

/* Kubernetes labels each namespace with its name, so that selectors can find it. */
static void check_labels(struct spec_checker *checker, json_t *object, const struct spec_path *path)
{
    json_t *meta = json_object_get(object, "metadata");
    const char *name = spec_json_text(meta, "name");
    if (name == NULL)
        return;
    json_t *labels = json_object_get(meta, "labels");
    spec_check_pod_security_labels(checker, labels,
                                   SPEC_PATH_KEY(SPEC_PATH_KEY(path, "metadata"), "labels"));
    if (labels == NULL) {
        labels = spec_json_made(json_object());
        spec_json_put(meta, "labels", labels);
    }
    spec_json_put(labels, "kubernetes.io/metadata.name", json_string(name));
}

static const struct spec_schema_field spec_fields[] = {
    {.name = "finalizers", .shape = SPEC_SHAPE_LIST, .support = SPEC_SERVER},
};

static const struct spec_schema_object schema_spec = {"NamespaceSpec", spec_fields,
                                                      SPEC_COUNT(spec_fields), NULL};

static const struct spec_schema_field fields[] = {
    SPEC_FIELDS_BEGIN,
    {.name = "spec", .type = SPEC_TYPE_OBJECT, .object = &schema_spec},
    SPEC_FIELD_STATUS,
};

static const struct spec_schema_object schema = {"Namespace", fields, SPEC_COUNT(fields),
                                                 check_labels};

static const struct spec_column columns[] = {
    {"Status", "string", false, NULL, "status.phase"},
    SPEC_COLUMN_AGE,
};

const struct spec_kind_info spec_kind_namespace = {
    .kind = SPEC_KIND_NAMESPACE,
    .group = "",
    .version = "v1",
    .api_version = "v1",
    .name = "Namespace",
    .plural = "namespaces",
    .singular = "namespace",
    .short_name = "ns",
    .name_is_label = true,
    .writable = true,
    .schema = &schema,
    SPEC_LIST(columns),
};
