#include "src/model/pod/pvc_templates.h"

#include <stdio.h>
#include <string.h>

#include "base/json_foreach.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/kind.h"
#include "model/kube/kubernetes.h"
#include "src/model/encoding/json/json.h"

const json_t *model_claim_templates(const json_t *object)
{
    const json_t *list = json_object_get(json_object_get(object, "spec"), "volumeClaimTemplates");
    return json_array_size(list) <= MODEL_CLAIM_TEMPLATES_MAX ? list : NULL;
}

json_t *model_claim_templates_of_job(const json_t *object)
{
    if (!string_equal(field_text(object, "spec.completionMode"), "Indexed"))
        return NULL;
    const char *name = model_json_text(field_at(object, "spec.template.metadata.annotations"),
                                       "shoal.dev/volume-per-index");
    const json_t *volume =
        name != NULL ? field_find(field_at(object, "spec.template.spec.volumes"), "name", name)
                     : NULL;
    return json_object_get(volume, "persistentVolumeClaim") != NULL
               ? model_json_require(json_pack("[{s:{s:s}}]", "metadata", "name", name))
               : NULL;
}

static const char *name_of(const json_t *template)
{
    const char *name = model_json_text(json_object_get(template, "metadata"), "name");
    return string_or_empty(name);
}

bool model_claim_templates_have(const json_t *templates, const char *name)
{
    JSON_ARRAY_FOREACH (template, templates)
        if (string_equal(name_of(template), name))
            return true;
    return false;
}

/* Returns the index of the volume, or the size of the list if it is missing. */
static size_t find(const json_t *volumes, const char *name)
{
    size_t i = 0;
    for (; i < json_array_size(volumes); i++) {
        const char *other = model_json_text(json_array_get(volumes, i), "name");
        if (other != NULL && string_equal(other, name))
            break;
    }
    return i;
}

static void add(json_t *volumes, const char *name, const char *claim)
{
    /* Ignore a failure: it means that `volumes` is not a list, which decoding rejects later. */
    json_array_append_new(
        volumes, model_json_require(json_pack("{s:s, s:{s:s}}", "name", name,
                                              "persistentVolumeClaim", "claimName", claim)));
}

void model_claim_templates_mount(const json_t *templates, const char *pod_name, json_t *pod_spec)
{
    JSON_ARRAY_FOREACH (template, templates) {
        const char *name = name_of(template);
        json_t *volumes = model_json_ensure(pod_spec, "volumes", json_array);
        char claim[MODEL_NAME_CHARS_MAX + 1];
        TEXT_FORMAT(claim, "%s-%s", name, pod_name);
        json_array_remove(volumes, find(volumes, name));
        add(volumes, name, claim);
    }
}

void model_claim_templates_mount_index(const json_t *job, const char *suffix, json_t *pod_spec)
{
    json_auto_t *templates = model_claim_templates_of_job(job);
    JSON_ARRAY_FOREACH (template, templates) {
        const json_t *volume = field_find(field_at(pod_spec, "volumes"), "name", name_of(template));
        json_object_set_new(json_object_get(volume, "persistentVolumeClaim"), "claimName",
                            json_sprintf("%s-%s", name_of(template), suffix));
    }
}
