/* Removes the defaults and computed fields that a Pod is shown with from a write. */

#include "base/array.h"
#include "src/api/pods/pod_defaults.h"
#include "src/api/request/request.h"
#include "src/api/strategies/strategies.h"
#include "src/api/write/stages.h"

/* These fields come from the pod's assignment. Clients such as Airflow send the whole pod that they
 * have read as a patch, and repeating a field is not a change. */
static void remove_assigned_fields(struct write *write, const json_t *stored, json_t *spec)
{
    static const char *const names[] = {"nodeName", "ephemeralContainers", "securityContext"};
    for (size_t i = 0; i < ARRAY_LENGTH(names); i++) {
        const json_t *given = json_object_get(spec, names[i]);
        if (given == NULL || json_object_get(stored, names[i]) != NULL)
            continue;
        if (json_equal(given,
                       json_object_get(json_object_get(write_shown(write), "spec"), names[i])))
            json_object_del(spec, names[i]);
    }
}

bool pod_choose(struct api_request *request, const struct resource_path *path, json_t *json)
{
    const json_t *stored = write_stored(request->write);
    const json_t *stored_spec = json_object_get(stored, "spec");
    json_t *spec = json_object_get(json, "spec");
    if (stored != NULL)
        remove_assigned_fields(request->write, stored_spec, spec);
    pod_defaults_remove(request->api, path->namespace_name, stored_spec, spec);
    return true;
}
