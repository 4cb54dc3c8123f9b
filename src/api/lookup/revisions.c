/* Computes resource versions. */

#include "changes/change_log.h"
#include "changes/changes.h"
#include "lookup.h"

uint64_t revision_peer(struct api *api)
{
    struct core_member self;
    const struct core *core = api->host.core;
    if (api->peer == 0 && core_member(core, relay_self(api), &self))
        api->peer = self.node ^ self.record->generation << 32;
    return api->peer;
}

uint64_t revision_now(struct api *api)
{
    return change_log_revision(api->change_log, api_now(api), revision_peer(api));
}

uint64_t revision_position(struct api *api, uint64_t revision)
{
    return change_log_position(api->change_log, revision, revision_peer(api));
}

json_t *revision_of_object(struct api *api, const struct core_object *object)
{
    return revision_json(core_revision(api->host.core, object));
}
