#include "predecessor.h"

#include <string.h>

#include "agent_internal.h"
#include "base/bytes.h"
#include "base/json_foreach.h"
#include "cluster/peer_request.h"
#include "model/encoding/json_field.h"
#include "model/kind.h"

#define LISTING_MS_MAX    3000
#define LISTING_BYTES_MAX ((size_t)4 << 20)

void predecessor_report(const char *claim_key, const char *node, const char *volume,
                        const char *options, struct error *error)
{
    struct model_key key;
    if (model_key_parse(claim_key, &key))
        (void)error_set(error, ERROR_CONFLICT,
                        "node %s has the data of an earlier PVC of this name; run `shoal volume "
                        "adopt %s %s -n %s%s`, or delete that volume to start empty",
                        node, volume, key.name, key.namespace_name, options);
}

static bool note_peer_to_ask(void *peers, const struct core_member *member)
{
    const struct bytes name = member->record->name;
    for (size_t i = 0; i < member->problems_count; i++)
        if (!member->self && member->status == CORE_MEMBER_ALIVE &&
            bytes_equal_string(member->problems[i].reason, PREDECESSOR_PROBLEM))
            (void)json_object_setn_new(peers, (const char *)name.data, name.size_bytes,
                                       json_integer((json_int_t)member->node));
    return true;
}

static void list_peers_to_ask(void *owner, void *peers)
{
    const struct agent *agent = owner;
    if (!agent->closing)
        core_each_member(agent->core, note_peer_to_ask, peers);
}

static void check_peer_volumes(struct jobs *jobs, const char *claim_key, const char *name,
                               uint64_t node, struct error *error)
{
    struct http_exchange *exchange = NULL;
    peer_target_auto_t target = PEER_TARGET("/shoal/v1/volumes/here");
    buf_auto_t body = {.limit_bytes = LISTING_BYTES_MAX};
    if (peer_get(jobs, node, &target, LISTING_MS_MAX, jobs_closing(jobs), &exchange, error) < 0 ||
        http_read_all(exchange, LISTING_BYTES_MAX, &body, error) < 0)
        (void)error_prefix(error, "node %s may have earlier data of this PVC", name);
    http_end(exchange);
    json_auto_t *disk = json_loads(buf_text(&body), 0, NULL);
    JSON_ARRAY_FOREACH (volume, field_at(disk, "volumes"))
        if (field_true(volume, "lostClaim") && strcmp(field_text(volume, "claim"), claim_key) == 0)
            predecessor_report(claim_key, name, field_text(volume, "name"), " --replace", error);
}

void predecessor_ask_peers(struct agent *agent, const char *claim_key, struct error *error)
{
    json_auto_t *peers = json_object();
    jobs_call(agent->jobs, list_peers_to_ask, peers);
    JSON_OBJECT_FOREACH (name, node, peers)
        if (error->code == ERROR_NONE)
            check_peer_volumes(agent->jobs, claim_key, name, (uint64_t)json_integer_value(node),
                               error);
}
