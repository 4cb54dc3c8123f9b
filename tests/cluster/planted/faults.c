/* Injects faults into different parts of the agent, each triggered by a word in an object's
 * body. */
#include <string.h>

#include "base/assert.h"
#include "base/bytes.h"
#include "model/decode/network_policy.h"
#include "model/decode/workload.h"
#include "shoal/quarantine.h"
#include "src/agent/agent_internal.h"
#include "src/agent/podspec/podspec.h"
#include "src/agent/scrapes/usage_reports.h"
#include "src/api/server/route.h"
#include "src/core/controllers/reconcile/reconcile.h"
#include "src/core/controllers/state/workloads.h"

#define DISK_WAIT_MS 800

#define WRAP(name) typeof(name) __real_##name, __wrap_##name
WRAP(route);
WRAP(core_enter_request);
WRAP(workload_reconcile);
WRAP(model_workload_decode);
WRAP(model_network_policy_decode);
WRAP(podspec_new);
WRAP(usage_open);

/* An object that crashes the node during its write request is never stored. The faults below wait
 * until the request completes, so that their objects reach all nodes. */
static const struct api_request *in_request;
/* A coordinated write outlasts `route`. The trail shows which later steps belong to it. */
static const struct trail *trail;

static bool contains(struct bytes body, const char *word)
{
    return body.size_bytes > 0 && memmem(body.data, body.size_bytes, word, strlen(word)) != NULL;
}

static bool has(struct bytes body, const char *word)
{
    return in_request == NULL && (trail == NULL || trail_request(trail) == NULL) &&
           contains(body, word);
}

void __wrap_route(struct api_request *request)
{
    in_request = request;
    __real_route(request);
    in_request = NULL;
}

void __wrap_core_enter_request(const struct core *core, const char *key, wall_ms_t wall_ms)
{
    trail = core_trail(core);
    __real_core_enter_request(core, key, wall_ms);
    ASSERT(in_request == NULL || !contains(bytes_of_buf(&in_request->body), "planted-in-request"));
}

static void fail_in_core(struct bytes body)
{
    static int *volatile nowhere;
    if (has(body, "planted-segfault"))
        *nowhere = 1;
    for (volatile bool hangs = has(body, "planted-hang"); hangs;)
        continue;
}

int __wrap_model_workload_decode(struct bytes body, struct model_workload *ret, struct error *error)
{
    fail_in_core(body);
    return __real_model_workload_decode(body, ret, error);
}

/* The node that accepted the write decoded it during the request, and processes it again here. */
void __wrap_workload_reconcile(const struct reconcile_context *ctx,
                               struct control_workload *workload)
{
    const struct store_object *object = store_object(ctx->view->store, workload->key);
    /* Let the disk thread finish first. A version that no disk has is lost in the crash. */
    if (object != NULL && contains(object->body, "planted-segfault") &&
        ctx->view->now.wall_ms < (object->version.hlc >> 16) + DISK_WAIT_MS) {
        workload_schedule(ctx->control, workload, ctx->view->now.boot_ms + DISK_WAIT_MS / 4);
        return;
    }
    if (object != NULL)
        fail_in_core(object->body);
    __real_workload_reconcile(ctx, workload);
}

int __wrap_model_network_policy_decode(struct bytes body, struct model_network_policy *ret,
                                       struct error *error)
{
    ASSERT(!has(body, "planted-assertion"));
    return __real_model_network_policy_decode(body, ret, error);
}

struct podspec *__wrap_podspec_new(struct bytes body, struct error *error)
{
    ASSERT(!has(body, "planted-at-start"));
    return __real_podspec_new(body, error);
}

/* Crashes without an attributable object, so that only safe mode helps. */
void __wrap_usage_open(struct agent *agent)
{
    ASSERT(core_get(agent->core, "configmaps/default/planted-unattributed") == NULL);
    __real_usage_open(agent);
}
