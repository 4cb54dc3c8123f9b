/* Forwards the writes that raise quota usage to the namespace's coordinator, and has them wait for
 * their turn there (shoal/quotas.h). */
#include "src/api/write/quota_coordinator.h"

#include "shoal/quotas.h"
#include "src/api/lookup/lookup.h"

/* Returns false if this node decides the write. A node decides whatever a peer has forwarded to it,
 * even if it considers another node the coordinator. */
static bool forward(struct write *write, const char *namespace_name)
{
    if (write->request->client.from_peer || write->has_forwarded)
        return false;
    const uint64_t node = core_quota_coordinator(write->api->host.core, namespace_name);
    return node != relay_self(write->api) &&
           !write_forward(write, node, "the node that enforces the namespace's quotas");
}

bool quota_coordinator_takes(struct write *write)
{
    struct model_key key;
    return write->core_request.charges_quota && model_key_parse(write->key, &key) &&
           forward(write, key.namespace_name);
}

bool quota_coordinator_takes_creation(struct write *write, const char *namespace_name)
{
    return !write->core_request.dry_run && core_has_quota(write->api->host.core, namespace_name) &&
           forward(write, namespace_name);
}

bool quota_coordinator_is_busy(const struct write *write)
{
    struct model_key key;
    return model_key_parse(write->key, &key) &&
           core_quota_has_open_charge(write->api->host.core, key.namespace_name);
}

bool quota_coordinator_admits(struct write *write)
{
    if (!write->core_request.charges_quota || write->path.kind->unreplicated)
        return true;
    if (quota_coordinator_takes(write))
        return false;
    if (write->has_forwarded)
        respond_warning(write->request, "this node checked the namespace's quotas by itself, "
                                        "because the node that enforces them did not respond");
    return !quota_coordinator_is_busy(write) || write_needs(write, WRITE_NEEDS_QUOTA_TURN);
}
