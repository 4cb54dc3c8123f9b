#include "pod_object.h"

#include "agent_internal.h"
#include "configs.h"
#include "model/kind.h"
#include "podspec/objects.h"
#include "podspec/pod_table.h"
#include "runtime/runtime.h"

static bool apply(void *context, const struct store_object *object)
{
    struct agent *agent = context;
    const struct agent_pod *pod = pod_object_of(agent, object, NULL);
    char id[RUNTIME_POD_ID_CHARS + 1];
    struct model_pod spec;
    struct error ignored = ERROR_INIT;
    if (pod == NULL)
        return true;
    configs_refresh(agent);
    if (pod->state == AGENT_POD_WAITING || model_pod_decode(object->body, &spec, &ignored) < 0)
        return true;
    pod_id_format(pod->uid, id);
    runtime_shorten_deadline(agent->runtime, id, (uint64_t)spec.active_deadline_seconds * 1000);
    model_pod_fini(&spec);
    return true;
}

void pod_object_changed(struct agent *agent, const char *key)
{
    struct store_object object;
    if (core_object(agent->core, key, &object))
        (void)apply(agent, &object);
}

void pod_object_apply_all(struct agent *agent)
{
    char prefix[MODEL_KEY_TEXT_BYTES_MAX];
    core_each_object(agent->core, model_key_prefix(&model_kind_pod, NULL, prefix), apply, agent);
}
