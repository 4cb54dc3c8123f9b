#include "src/agent/pods/pod_object_changes.h"

#include "model/kind.h"
#include "runtime/runtime.h"
#include "src/agent/agent_internal.h"
#include "src/agent/pods/config_volumes.h"
#include "src/agent/podspec/objects.h"
#include "src/agent/podspec/pod_table.h"

static void apply(struct agent *agent, const struct store_object *object)
{
    struct agent_pod *pod = pod_object_of(agent, object, NULL);
    char id[RUNTIME_POD_ID_CHARS + 1];
    if (pod == NULL)
        return;
    configs_refresh_pod(agent, pod);
    pod_id_format(pod->uid, id);
    if (pod->state != AGENT_POD_WAITING)
        runtime_shorten_deadline(agent->runtime, id,
                                 KUBE_OF(pod, object)->spec->active_deadline_seconds * 1000);
}

void pod_object_changed(struct agent *agent, const char *key)
{
    apply(agent, core_get(agent->core, key));
}

void pod_object_apply_all(struct agent *agent)
{
    CORE_OBJECTS_FOREACH (object, agent->core, MODEL_KEY_PREFIX(&model_kind_pod, NULL))
        apply(agent, object);
}
