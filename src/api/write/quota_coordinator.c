/* Forwards the writes that raise quota usage to the namespace's coordinator, and has them wait for
 * their turn there (shoal/quotas.h). */
#include "quota_coordinator.h"

#include "base/memory.h"
#include "request/pending.h"
#include "shoal/quotas.h"

/* How often a waiting request checks whether the write before it has finished. */
#define POLL_MS 2

/* ---- Waiting */

struct waiter {
    struct api_request *request;
    struct model_key key;
};

static void on_due(void *state)
{
    struct waiter *waiter = state;
    struct api_request *request = waiter->request;
    const struct api_host *host = &request->api->host;
    if (core_quota_has_open_charge(request->api->host.core, waiter->key.namespace_name)) {
        request->pending.due_boot_ms = host->now(host->context).boot_ms + POLL_MS;
        return;
    }
    mem_free(waiter);
    request_restart(request);
}

static void restart_later(struct api_request *request, const struct model_key *key)
{
    const struct api_host *host = &request->api->host;
    struct waiter *waiter = MEM_NEW(struct waiter);
    *waiter = (struct waiter){.request = request, .key = *key};
    request->pending = (struct pending){
        .state = waiter,
        .cancel = mem_free,
        .times_out = true,
        .due = on_due,
        .due_boot_ms = host->now(host->context).boot_ms + POLL_MS,
    };
}

/* ---- Forwarding */

/* Returns false if this node decides the request. A node decides whatever a peer has forwarded to
 * it, even if it considers another node the coordinator. */
static bool forward(struct api_request *request, const struct core_request *core_request,
                    const char *namespace_name)
{
    static const char who[] = "the node that enforces the namespace's quotas";
    if (request->client.from_peer)
        return false;
    uint64_t node = core_quota_coordinator(request->api->host.core, namespace_name);
    if (node == relay_self(request->api))
        return false;
    if (request->relay_failed)
        return false;
    if (core_request->commit == CORE_COMMIT_PREFER_COORDINATED)
        relay_or_restart(request, node, who);
    else
        relay(request, node, who);
    return true;
}

bool quota_coordinator_takes(struct api_request *request, const struct core_request *core_request)
{
    struct model_key key;
    return request->attempt.charges_quota && !core_request->dry_run &&
           model_key_parse(core_request->key, &key) &&
           forward(request, core_request, key.namespace_name);
}

bool quota_coordinator_takes_creation(struct api_request *request,
                                      const struct core_request *core_request,
                                      const char *namespace_name)
{
    return !core_request->dry_run && core_has_quota(request->api->host.core, namespace_name) &&
           forward(request, core_request, namespace_name);
}

bool quota_coordinator_admits(struct api_request *request, const struct core_request *core_request)
{
    struct model_key key;
    if (!request->attempt.charges_quota || core_request->dry_run ||
        !model_key_parse(core_request->key, &key))
        return true;
    if (forward(request, core_request, key.namespace_name))
        return false;
    if (request->relay_failed)
        respond_warning(request, "this node checked the namespace's quotas by itself, because "
                                 "the node that enforces them did not respond");
    if (!core_quota_has_open_charge(request->api->host.core, key.namespace_name))
        return true;
    restart_later(request, &key);
    return false;
}
