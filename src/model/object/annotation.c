#include "model/object/annotation.h"

void model_annotate(json_t *object, const char *name, json_t *value)
{
    json_t *metadata = json_object_get(object, "metadata");
    const json_t *annotations = json_object_get(metadata, "annotations");
    if (annotations == NULL || json_is_null(annotations))
        json_object_set_new(metadata, "annotations", json_object());
    json_object_set_new(json_object_get(metadata, "annotations"), name, value);
}

bool model_unannotate(json_t *object, const char *name)
{
    json_t *metadata = json_object_get(object, "metadata");
    json_t *annotations = json_object_get(metadata, "annotations");
    const bool is_removed = json_object_del(annotations, name) == 0;
    if (json_object_size(annotations) == 0)
        json_object_del(metadata, "annotations");
    return is_removed;
}

void model_spec_set(json_t *object, const char *name, json_t *value)
{
    json_object_set_new(json_object_get(object, "spec"), name, value);
}
