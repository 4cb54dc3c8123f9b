#include "src/cli/pods/pod_select.h"

#include <string.h>

#include "base/array.h"
#include "base/json_foreach.h"
#include "base/memory.h"
#include "model/encoding/json_field.h"
#include "model/pod/identity.h"
#include "model/pod/status.h"
#include "src/cli/cli_internal.h"
#include "src/cli/client/resource.h"

bool pod_select_supports(const struct model_kind_info *kind)
{
    return kind->pod_keys != NULL || kind->routes_to_pods;
}

bool pod_select_belongs(const struct model_kind_info *kind, const json_t *object, const json_t *pod)
{
    json_t *selector = field_at(object, "spec.selector");
    if (!kind->routes_to_pods)
        return field_at(pod, "spec.nodeName") != NULL &&
               model_pod_belongs_to(pod, field_text(object, "metadata.uid"));
    JSON_OBJECT_FOREACH (key, value, selector)
        if (!json_equal(json_object_get(field_at(pod, "metadata.labels"), key), value))
            return false;
    return json_object_size(selector) > 0;
}

json_t *pod_select_workload(struct client *client, const char *namespace_name, const char *name,
                            const struct model_kind_info **ret_kind)
{
    static const enum model_kind kinds[] = {MODEL_KIND_DEPLOYMENT, MODEL_KIND_STATEFULSET,
                                            MODEL_KIND_JOB};
    json_t *workload = NULL;
    for (size_t i = 0; i < ARRAY_LENGTH(kinds); i++) {
        *ret_kind = model_kind_info(kinds[i]);
        if (resource_get(client, *ret_kind, namespace_name, name, &workload, &ERROR_INIT) == 0)
            return workload;
    }
    return NULL;
}

int pod_select_explain(const struct model_kind_info *kind, const json_t *workload, const char *name,
                       struct error *error)
{
    const json_t *pending = json_array_get(field_at(workload, "status.pendingSlots"), 0);
    const char *reason = field_text(pending, "reason");
    if (field_number(workload, "spec.replicas", 1) == 0)
        reason = "spec.replicas is 0";
    return error_set(error, ERROR_NOT_FOUND, "the %s %s has no pods%s%s", kind->singular, name,
                     reason[0] != '\0' ? ": " : "", reason);
}

/* Writes the name of the first ready pod of a workload or Service to `name`, or of its first pod if
 * none is ready. */
static int choose_pod(struct cli *cli, struct client *client, const struct model_kind_info *kind,
                      const char *namespace_name, const char *object_name, struct buf *name,
                      struct error *error)
{
    json_auto_t *object = NULL;
    json_auto_t *pods = NULL;
    size_t count = 0;
    bool ready = false;
    if (resource_get(client, kind, namespace_name, object_name, &object, error) < 0)
        return -1;
    int result =
        resource_list(client, model_kind_info(MODEL_KIND_POD), namespace_name, &pods, error);
    JSON_ARRAY_FOREACH (pod, pods) {
        struct pod_state state;
        if (!pod_select_belongs(kind, object, pod))
            continue;
        pod_state_of(pod, cli->io.now_wall_ms(), &state);
        if (count++ == 0 || (state.healthy && !ready)) {
            buf_clear(name);
            buf_append_text(name, field_text(pod, "metadata.name"));
            ready = state.healthy;
        }
    }
    if (result == 0 && count == 0)
        result = pod_select_explain(kind, object, object_name, error);
    if (result == 0 && count > 1)
        fprintf(cli->io.err, "shoal: %s has %zu pods; using %s\n", object_name, count,
                buf_text(name));
    return result;
}

int pod_select(struct cli *cli, struct client *client, const char *namespace_name,
               const char *typed, struct buf *name, struct error *error)
{
    const struct model_kind_info *kind = NULL;
    const char *slash = strchr(typed, '/');
    if (slash == NULL) {
        buf_append_text(name, typed);
        return 0;
    }
    MEM_AUTO char *word = mem_strndup(typed, (size_t)(slash - typed));
    int result = resource_find_kind(word, &kind, error);
    if (result < 0)
        return -1;
    if (kind->standalone) {
        buf_append_text(name, slash + 1);
        return 0;
    }
    if (!pod_select_supports(kind))
        return error_set(error, ERROR_INVALID,
                         "specify a pod, workload or service: %s have no containers", kind->plural);
    return choose_pod(cli, client, kind, namespace_name, slash + 1, name, error);
}
