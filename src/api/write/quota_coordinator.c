/* A quota check depends on all objects of a namespace, so the coordinator of a single object cannot
 * decide it. Writes that raise usage are forwarded to the coordinator of the Namespace instead,
 * which admits one at a time (docs/adr/0075). */
#include "quota_coordinator.h"

#include <string.h>

#include "base/memory.h"
#include "request/pending.h"
#include "shoal/coordinator.h"
#include "shoal/quarantine.h"

/* How often a waiting request checks whether the write before it has finished. */
#define POLL_MS 2

void quota_charge_begin(struct api *api, struct quota_charge *charge, const char *key,
                        uint64_t base_hlc)
{
    *charge = (struct quota_charge){.key = key, .base_hlc = base_hlc};
    LIST_INSERT_HEAD(&api->quota_charges, charge, link);
}

void quota_charge_end(struct quota_charge *charge)
{
    if (charge->key != NULL)
        LIST_REMOVE(charge, link);
    charge->key = NULL;
}

/* Returns true if a write in the namespace is admitted but not counted in the usage yet. */
static bool has_open_charge(const struct api *api, const char *namespace_name)
{
    const struct quota_charge *charge = NULL;
    LIST_FOREACH (charge, &api->quota_charges, link) {
        struct model_key key;
        struct core_object current;
        bool exists = core_raw_object(api->host.core, charge->key, &current);
        if ((exists ? current.version.hlc : 0) == charge->base_hlc &&
            model_key_parse(charge->key, &key) && strcmp(key.namespace_name, namespace_name) == 0)
            return true;
    }
    return false;
}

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
    if (has_open_charge(request->api, waiter->key.namespace_name)) {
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
    const struct core *core = request->api->host.core;
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    struct model_key key;
    if (request->client.from_peer || !core_has_coordinators(core) ||
        !model_key_set(&key, model_kind_namespace.kind, "", namespace_name))
        return false;
    uint64_t node = core_coordinator(core, model_key_format(&key, text));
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

static bool note_quota(void *context, const struct core_object *object)
{
    (void)object;
    *(bool *)context = true;
    return false;
}

bool quota_coordinator_takes_creation(struct api_request *request,
                                      const struct core_request *core_request,
                                      const char *namespace_name)
{
    char prefix[MODEL_KEY_TEXT_BYTES_MAX];
    bool has_quota = false;
    if (core_request->dry_run || namespace_name[0] == '\0' ||
        strlen(namespace_name) > MODEL_NAMESPACE_CHARS_MAX)
        return false;
    core_each_object(request->api->host.core,
                     model_key_prefix(&model_kind_resourcequota, namespace_name, prefix),
                     note_quota, &has_quota);
    return has_quota && forward(request, core_request, namespace_name);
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
    if (!has_open_charge(request->api, key.namespace_name))
        return true;
    restart_later(request, &key);
    return false;
}
