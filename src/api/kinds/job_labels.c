#include "src/api/kinds/job_labels.h"

#include "model/encoding/json_field.h"
#include "model/pod/identity.h"

void job_enrich(struct api *api, const struct store_object *object, json_t *json)
{
    json_t *labels = field_at(json, JOB_TEMPLATE_LABELS);
    if (!json_is_object(labels) || field_true(json, "spec.manualSelector"))
        return;
    model_pod_add_labels(&model_kind_job, json,
                         &(struct model_pod_origin){.workload_uid = object->uid}, labels);
    if (field_at(json, "metadata.labels") == NULL)
        json_object_set_new(json_object_get(json, "metadata"), "labels", json_copy(labels));
    json_object_set_new(json_object_get(json, "spec"), "selector",
                        json_pack("{s:{s:O}}", "matchLabels", MODEL_LABEL_CONTROLLER_UID,
                                  json_object_get(labels, MODEL_LABEL_CONTROLLER_UID)));
}
