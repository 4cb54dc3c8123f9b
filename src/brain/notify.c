/* Notifies readers of changes to objects, pods and nodes. */
#include <string.h>

#include "brain_internal.h"

/* Watchers get the last body of a deleted object only if it is at most this large. */
#define LAST_BODY_BYTES_MAX ((size_t)64 << 10)

struct bytes node_key(uint64_t node, uint8_t key[static 8])
{
    for (int i = 0; i < 8; i++)
        key[i] = (uint8_t)(node >> (56 - 8 * i));
    return (struct bytes){.data = key, .size_bytes = 8};
}

static void notify_object(struct brain *brain, const struct store_change *change)
{
    struct buf last = BUF_INIT;
    enum effect_change kind = change->object == NULL   ? EFFECT_VANISHED
                              : change->before == NULL ? EFFECT_APPEARED
                                                       : EFFECT_CHANGED;
    if (kind == EFFECT_VANISHED && change->before != NULL &&
        change->before->body.size_bytes <= LAST_BODY_BYTES_MAX && !brain->config.safe_mode &&
        !store_is_quarantined(brain->store, &change->before->version))
        object_encode(change->before, &last);
    effects_notify(brain->effects, EFFECT_TABLE_OBJECT, kind,
                   (struct bytes){(const uint8_t *)change->key, strlen(change->key)},
                   (struct bytes){last.data, last.size_bytes});
    buf_fini(&last);
}

static void notify_claim(struct brain *brain, const struct wire_claim *claim,
                         enum effect_change change)
{
    struct buf encoded = BUF_INIT;
    wire_claim_encode(claim, &encoded);
    effects_notify(brain->effects, EFFECT_TABLE_CLAIM, change,
                   (struct bytes){claim->pod_uid, sizeof(claim->pod_uid)},
                   (struct bytes){encoded.data, encoded.size_bytes});
    buf_fini(&encoded);
}

void notify_change(struct brain *brain, const struct store_change *change)
{
    uint8_t key[8];
    if (change->type == WIRE_MESSAGE_OBJECT)
        notify_object(brain, change);
    else if (change->type == WIRE_MESSAGE_CLAIM && change->claim != NULL)
        notify_claim(brain, change->claim,
                     change->claim->state == WIRE_CLAIM_STATE_RELEASED ? EFFECT_VANISHED
                     : change->verdict == STORE_NEW                    ? EFFECT_APPEARED
                                                                       : EFFECT_CHANGED);
    else if (change->type == WIRE_MESSAGE_NODE_STATUS && change->node_status != NULL)
        effects_notify(brain->effects, EFFECT_TABLE_CLAIM, EFFECT_CHANGED,
                       node_key(change->node_status->node, key), (struct bytes){.data = NULL});
}

void notify_await_claim(void *context, uint64_t node, const uint8_t pod_uid[static 16],
                        bool awaited)
{
    struct brain *brain = context;
    if (!store_await_claim(brain->store, node, pod_uid, awaited))
        return;
    const struct wire_claim *claim = store_claim(brain->store, node, pod_uid);
    services_claims_changed(brain->services, claim->slot.workload_uid);
    notify_claim(brain, claim, awaited ? EFFECT_CHANGED : EFFECT_VANISHED);
}

struct holder {
    struct brain *brain;
    uint64_t generation_max;
    bool gone;
};

static bool notify_held(void *context, const struct wire_claim *claim)
{
    const struct holder *holder = context;
    struct brain *brain = holder->brain;
    bool finished =
        claim->state == WIRE_CLAIM_STATE_SUCCEEDED || claim->state == WIRE_CLAIM_STATE_FAILED;
    bool hidden =
        !finished && store_claim_is_void(brain->store, claim->node, claim->node_generation);
    if (!holder->gone && store_claim_is_awaited(brain->store, claim->node, claim->pod_uid))
        notify_claim(brain, claim, EFFECT_CHANGED);
    else if (claim->node_generation <= holder->generation_max && (holder->gone || !finished))
        notify_claim(brain, claim, holder->gone || hidden ? EFFECT_VANISHED : EFFECT_APPEARED);
    return true;
}

void notify_claims_of(struct brain *brain, uint64_t node, uint64_t generation_max, bool gone)
{
    struct holder holder = {.brain = brain, .generation_max = generation_max, .gone = gone};
    store_each_claim_of_node(brain->store, node, notify_held, &holder);
}
