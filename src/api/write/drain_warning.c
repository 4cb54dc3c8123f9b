#include "src/api/write/drain_warning.h"

#include <string.h>

#include "base/bytes.h"
#include "model/encoding/json_field.h"
#include "model/object/harm.h"
#include "model/object/owner.h"
#include "model/pod/identity.h"
#include "shoal/finished.h"
#include "shoal/stranded_pods.h"
#include "src/api/kinds/kinds.h"
#include "src/api/lookup/lookup.h"

/* How many pods are named for each of the two causes, so that the headers stay small. */
#define NAMED_PODS_MAX 3

struct drain_check {
    struct api_request *request;
    const char *node;
    size_t stranded_counts[2]; /* Indexed by whether a volume is the cause. */
};

static const char *const drain_codes[] = {MODEL_HARM_STRANDED_POD, MODEL_HARM_STRANDED_BY_VOLUME};

static void warn_of_pod(struct drain_check *check, const uint8_t uid[static 16])
{
    struct core *core = check->request->api->host.core;
    buf_auto_t why = BUF_INIT;
    bool by_volume = false;
    if (core_pod_would_strand(core, uid, &by_volume, &why) &&
        ++check->stranded_counts[by_volume] <= NAMED_PODS_MAX) {
        const struct wire_assignment *pod = core_assignment_of_pod(core, uid);
        struct model_key key = {.namespace_name = ""};
        (void)model_workload_key(pod->workload_key, &key);
        if (by_volume)
            buf_printf(&why, "; `shoal node drain %s --move-volumes` moves the data first",
                       check->node);
        respond_harm(
            check->request,
            "%sif pod %s/%.*s is evicted, it stays down until %s is uncordoned, because %s",
            drain_codes[by_volume], key.namespace_name, BYTES_ARGS(pod->pod_name), check->node,
            buf_text(&why));
    }
}

void drain_warn_of_node(struct api_request *request)
{
    struct api *api = request->api;
    struct drain_check check = {.request = request, .node = api->host.node_name};
    STORE_NODE_PODS_FOREACH (assignment, core_store(api->host.core), relay_self(api))
        warn_of_pod(&check, assignment->pod_uid);
    for (size_t i = 0; i < 2; i++)
        if (check.stranded_counts[i] > NAMED_PODS_MAX)
            respond_harm(request, "%sthe same applies to %zu more on %s", drain_codes[i],
                         check.stranded_counts[i] - NAMED_PODS_MAX, check.node);
}

void drain_warn_of_eviction(struct api_request *request, const struct resource_path *path)
{
    struct core *core = request->api->host.core;
    json_auto_t *json = pods_find(request->api, path->namespace_name, path->name);
    struct drain_check check = {.request = request, .node = field_text(json, "spec.nodeName")};
    struct core_member member;
    uint8_t uid[16];
    const struct wire_assignment *pod = model_uid_parse(field_text(json, "metadata.uid"), uid)
                                            ? core_assignment_of_pod(core, uid)
                                            : NULL;
    if (pod != NULL && core_member(core, pod->node, &member) && member.record->unschedulable)
        warn_of_pod(&check, uid);
}
