/* Write hooks for Pipelines and PipelineRuns. A run copies its steps from its Pipeline when it is
 * created. */
#include "src/features/pipelines/model/pipeline.h"

#include "model/encoding/json_field.h"
#include "src/api/admission/plugins.h"
#include "src/api/hooks.h"
#include "src/api/lookup/lookup.h"
#include "src/api/strategies/strategies.h"

/* Applies LimitRange defaults to each step, as for a Job. */
static void complete_steps(struct api *api, const struct resource_path *path, const json_t *json)
{
    const json_t *steps = field_at(json, "spec.steps");
    const struct resource_path job = {.kind = &model_kind_job,
                                      .namespace_name = path->namespace_name};
    for (size_t i = 0; i < json_array_size(steps) && i < MODEL_STEPS_MAX; i++) {
        json_auto_t *created = json_pack("{s:O}", "spec", json_array_get(steps, i));
        limitranges_complete(api, &job, created);
    }
}

static bool pipeline_choose(struct api_request *request, const struct resource_path *path,
                            json_t *json)
{
    complete_steps(request->api, path, json);
    return true;
}

/* ---- PipelineRuns */

static const struct store_object *find(struct api *api, enum model_kind kind,
                                       const char *namespace_name, const char *name,
                                       struct model_key *ret_key)
{
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    if (namespace_name[0] == '\0')
        namespace_name = MODEL_NAMESPACE_DEFAULT;
    return model_key_set(ret_key, kind, namespace_name, name)
               ? core_get(api->host.core, model_key_format(ret_key, text))
               : NULL;
}

static void put_owner(json_t *json, json_t *owners)
{
    json_t *metadata = json_object_get(json, "metadata");
    if (owners != NULL && json_object_get(metadata, "ownerReferences") == NULL)
        json_object_set(metadata, "ownerReferences", owners);
    json_decref(owners);
}

/* Fills in the run from `source`, a Pipeline or the existing run. Sends an error response and
 * returns false on failure. */
static bool fill(struct api_request *request, const json_t *source, json_t *json)
{
    struct error error = ERROR_INIT;
    KUBE_LOCAL_TREE(pipeline, pipeline, source);
    if (model_pipeline_fill(pipeline, json, &error) == 0)
        return true;
    respond_failure(request, 422, "Invalid", NULL, "spec.parameters: %s", error.message);
    return false;
}

static bool pipelinerun_choose(struct api_request *request, const struct resource_path *path,
                               json_t *json)
{
    struct api *api = request->api;
    const char *pipeline = field_text(json, "spec.pipeline");
    struct model_key key;
    const struct store_object *object = find(api, MODEL_KIND_PIPELINERUN, path->namespace_name,
                                             field_text(json, "metadata.name"), &key);
    json_auto_t *source = NULL;
    bool steps = field_at(json, "spec.steps") != NULL;
    if (object != NULL) {
        source = present_body(api, object);
        put_owner(json, json_incref(field_at(source, "metadata.ownerReferences")));
    } else if ((object = find(api, MODEL_KIND_PIPELINE, path->namespace_name, pipeline, &key)) !=
               NULL) {
        source = present_body(api, object);
        put_owner(json, json_pack("[o]", model_owner_reference(&key, object->uid)));
    } else if (pipeline[0] != '\0' && !steps) {
        respond_failure(request, 422, "Invalid", NULL,
                        "spec.pipeline: pipeline '%.100s' not found in this namespace", pipeline);
        return false;
    } else {
        complete_steps(api, path, json);
    }
    return source == NULL || steps || fill(request, source, json);
}

static const struct strategy *const strategies[MODEL_KINDS_COUNT] = {
    [MODEL_KIND_PIPELINE] = &(const struct strategy){.choose = pipeline_choose},
    [MODEL_KIND_PIPELINERUN] = &(const struct strategy){.choose = pipelinerun_choose},
};

const struct api_hooks pipelines_api = {.strategies = strategies};
