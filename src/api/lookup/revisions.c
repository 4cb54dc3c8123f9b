/* Computes resource versions. */

#include "src/api/changes/change_log.h"
#include "src/api/changes/changes.h"
#include "src/api/lookup/lookup.h"

static uint64_t peer_of(const struct core_member *member)
{
    return member->node ^ member->record->generation << 32;
}

uint64_t revision_peer(struct api *api)
{
    struct core_member self;
    if (api->peer == 0 && core_member(api->host.core, relay_self(api), &self))
        api->peer = peer_of(&self);
    return api->peer;
}

uint64_t revision_issuer(struct api *api, uint64_t revision)
{
    if (change_log_is_issuer(revision, revision_peer(api)))
        return 0;
    CORE_MEMBERS_FOREACH (member, api->host.core)
        if (change_log_is_issuer(revision, peer_of(member)))
            return member->node;
    return 0;
}

uint64_t revision_now(struct api *api)
{
    return change_log_revision(api->change_log, api_now(api), revision_peer(api));
}

uint64_t revision_position(struct api *api, uint64_t revision)
{
    return change_log_position(api->change_log, revision, revision_peer(api));
}

json_t *revision_of_object(struct api *api, const struct store_object *object)
{
    return revision_json(core_revision(api->host.core, object));
}

json_t *revision_of_variant(uint64_t revision, uint64_t hash)
{
    return revision_json(core_revision_raise(hash << 16, revision));
}
