#include "src/core/controllers/volumes/duplicate_claims.h"

#include <string.h>

#include "base/array.h"
#include "base/text.h"
#include "model/object/finalizers.h"
#include "model/object/owner.h"
#include "src/core/controllers/control_internal.h"

/* All stored PVCs with one name. */
struct duplicates {
    const struct store_object *items[STORE_LIVE_UIDS_MAX]; /* NULL if quarantined. */
    size_t count;
    bool has_hidden;
};

static struct duplicates duplicates_of(const struct store *store, const char *key)
{
    struct duplicates duplicates = {.count = 0};
    duplicates.count = store_live_objects(store, key, duplicates.items);
    for (size_t i = 0; i < duplicates.count; i++)
        duplicates.has_hidden = duplicates.has_hidden || duplicates.items[i] == NULL;
    return duplicates;
}

static const struct store_object *duplicates_find(const struct duplicates *duplicates,
                                                  const uint8_t uid[static 16])
{
    for (size_t i = 0; i < duplicates->count; i++)
        if (duplicates->items[i] != NULL && memcmp(duplicates->items[i]->uid, uid, 16) == 0)
            return duplicates->items[i];
    return NULL;
}

enum pvc_state duplicates_pvc_state(const struct store *store, const char *key,
                                    const uint8_t uid[static 16], wall_ms_t created_wall_ms)
{
    const struct duplicates duplicates = duplicates_of(store, key);
    const struct store_object *pvc = duplicates_find(&duplicates, uid);
    if (pvc != NULL)
        return model_deletion_of(pvc->body).marked ? PVC_DELETED : PVC_LIVE;
    bool outlived = created_wall_ms != 0 && !duplicates.has_hidden &&
                    store_supersedes(store, key, hlc_from_wall_ms(created_wall_ms + 1) - 1);
    return outlived || store_has_tombstone(store, key, uid) ? PVC_DELETED : PVC_UNKNOWN;
}

/* If several duplicates are bound, this selects the most recent binding, because its volume has the
 * latest data. */
bool duplicates_find_bound(const struct store *store, const struct store_object *pvc,
                           struct model_binding *ret_binding)
{
    const struct duplicates duplicates = duplicates_of(store, pvc->key);
    /* The store keeps only a few UIDs per key, and drops the oldest. If it is at that limit, the
     * PVC of a binding may be unknown although it was never deleted. */
    const bool may_be_dropped = duplicates.count == STORE_LIVE_UIDS_MAX;
    struct model_binding binding, found = {.node = 0};
    uint64_t found_hlc = 0;
    char prefix[MODEL_KEY_TEXT_BYTES_MAX], key[MODEL_KEY_TEXT_BYTES_MAX];
    if (duplicates.count < 2 || duplicates.has_hidden ||
        !model_binding_key(pvc->key, pvc->uid, prefix))
        return false;
    /* Remove the PVC's UID, to match all bindings with its name. */
    prefix[strlen(prefix) - (MODEL_UID_TEXT_BYTES - 1)] = '\0';
    STORE_OBJECTS_FOREACH (object, store, prefix) {
        if (!MODEL_BINDING_OF(object, &binding) ||
            !model_binding_key(pvc->key, binding.claim_uid, key) || !string_equal(key, object->key))
            continue; /* This binding belongs to a PVC with a longer name. */
        if (memcmp(binding.claim_uid, pvc->uid, 16) == 0)
            return false;
        enum pvc_state state =
            duplicates_pvc_state(store, pvc->key, binding.claim_uid, binding.claim_created_wall_ms);
        bool states = state == PVC_LIVE || (state == PVC_UNKNOWN && may_be_dropped);
        if (states && object->version.hlc > found_hlc) {
            found_hlc = object->version.hlc;
            found = binding;
        }
    }
    if (found_hlc != 0)
        *ret_binding = found;
    return found_hlc != 0;
}

bool duplicates_reinstate(const struct store *store, const struct store_object *pvc,
                          const struct model_binding *binding, struct control_write *ret_write)
{
    const struct duplicates duplicates = duplicates_of(store, pvc->key);
    const struct store_object *bound = duplicates_find(&duplicates, binding->claim_uid);
    *ret_write = (struct control_write){
        .key = pvc->key,
        .body = bound != NULL ? bound->body : pvc->body,
        .reinstated_wall_ms =
            bound != NULL ? bound->created_wall_ms : binding->claim_created_wall_ms,
    };
    ARRAY_COPY(ret_write->uid, binding->claim_uid);
    return !model_deletion_of(pvc->body).marked;
}
