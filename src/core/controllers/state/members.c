/* Looks up nodes, and ranks them for an object. An object's preference list has all live nodes, in
 * the order of a hash of its UID and their IDs. Unlike a slot's, it ignores where pods fit. */
#include <string.h>

#include "base/array.h"
#include "base/bisect.h"
#include "base/bytes.h"
#include "base/hash.h"
#include "model/object/owner.h"
#include "src/core/controllers/state/members.h"

const struct control_member *member_of(const struct control_view *view, uint64_t node)
{
    size_t at;
    BISECT(at, view->members_count, view->members[at].node < node);
    return at < view->members_count && view->members[at].node == node ? &view->members[at] : NULL;
}

struct control_node node_find(const struct control_view *view, uint64_t node)
{
    const struct control_member *member = member_of(view, node);
    if (view->find_node != NULL)
        return view->find_node(view->context, node);
    if (member == NULL)
        return (struct control_node){.presence = CONTROL_NODE_FORGOTTEN};
    return (struct control_node){.presence = CONTROL_NODE_PRESENT, .name = member->record->name};
}

struct place_health node_health(const struct control_view *view, uint64_t node)
{
    const struct control_member *member = member_of(view, node);
    return member != NULL ? place_health_of(member->record)
                          : (struct place_health){.fault = NODE_HEALTHY};
}

void why_name_node(const struct control_view *view, uint64_t node, struct buf *text)
{
    const struct bytes name = node_find(view, node).name;
    if (name.size_bytes > 0)
        buf_append_bytes(text, name);
    else
        buf_printf(text, "node %016llx", (unsigned long long)node);
}

uint32_t node_labels_hash(const struct wire_member *member)
{
    uint64_t sum = 0; /* Summing makes the hash independent of label order. */
    for (size_t i = 0; i < member->labels_count; i++)
        sum += hash64_pair(
            hash64(member->labels[i].name.data, member->labels[i].name.size_bytes, 1),
            hash64(member->labels[i].value.data, member->labels[i].value.size_bytes, 2));
    uint32_t site = (uint32_t)(sum ^ sum >> 32);
    return site > 0 ? site : 1;
}

/* A node's rank is its position in an object's preference list, and determines how long it waits
 * before it acts on the object. All later nodes share this rank, which bounds their wait in a large
 * cluster. */
#define RANK_MAX 10

/* Maximum owner levels followed to choose an object's coordinator. Dependents share their owner's
 * coordinator, so a pipeline's steps follow each other without network traffic. */
#define OWNERS_DEPTH_MAX 4

static uint64_t preference_list_seed(const struct store *store, const struct store_object *object)
{
    struct model_owner owners[MODEL_OWNERS_MAX];
    for (int depth = 0; depth < OWNERS_DEPTH_MAX && model_owners_of(object->body, owners) > 0;
         depth++) {
        const struct store_object *owner = store_object(store, owners[0].key);
        if (owner == NULL || !ARRAY_EQUAL(owner->uid, owners[0].uid))
            break;
        object = owner;
    }
    return hash64(object->uid, sizeof(object->uid), 5);
}

/* Returns a member's weight in an object's preference list. A temporary node can sleep at any time,
 * and would wake up to decide from an outdated state. It therefore comes after all permanent ones.
 */
static uint64_t coordinator_weight(uint64_t seed, uint64_t node,
                                   const struct control_member *member)
{
    const bool is_permanent = member == NULL || !member->record->temporary;
    return (uint64_t)is_permanent << 63 | hash64_pair(seed, node) >> 1;
}

uint32_t object_rank(const struct reconcile_context *ctx, const struct store_object *object)
{
    uint64_t seed = preference_list_seed(ctx->view->store, object),
             self = ctx->control->config.node;
    uint64_t own = coordinator_weight(seed, self, member_of(ctx->view, self));
    uint32_t rank = 0;
    for (size_t i = 0; i < ctx->view->members_count && rank < RANK_MAX; i++)
        rank += coordinator_weight(seed, ctx->view->members[i].node, &ctx->view->members[i]) > own;
    return rank;
}

uint64_t object_coordinator(const struct control_view *view, const struct store_object *object)
{
    uint64_t seed = preference_list_seed(view->store, object), first = 0, first_weight = 0;
    for (size_t i = 0; i < view->members_count; i++) {
        const uint64_t weight = coordinator_weight(seed, view->members[i].node, &view->members[i]);
        if (first == 0 || weight > first_weight) {
            first = view->members[i].node;
            first_weight = weight;
        }
    }
    return first;
}

bool coordinates(const struct reconcile_context *ctx, const uint8_t uid[static 16])
{
    const struct store_object *object = store_object_by_uid(ctx->view->store, uid);
    return object != NULL && object_coordinator(ctx->view, object) == ctx->control->config.node;
}
