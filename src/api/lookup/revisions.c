/* Computes resource versions. */

#include "changes/change_log.h"
#include "changes/changes.h"
#include "lookup.h"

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

struct issuer_search {
    uint64_t revision, node;
};

static bool find_issuer(void *context, const struct core_member *member)
{
    struct issuer_search *search = context;
    if (change_log_is_issuer(search->revision, peer_of(member)))
        search->node = member->node;
    return search->node == 0;
}

uint64_t revision_issuer(struct api *api, uint64_t revision)
{
    struct issuer_search search = {.revision = revision};
    if (!change_log_is_issuer(revision, revision_peer(api)))
        core_each_member(api->host.core, find_issuer, &search);
    return search.node;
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
