#include "duplicates.h"

#include <string.h>

#include "objects.h"
#include "spec/deletion.h"
#include "spec/owner.h"

/* All stored PVCs with one name. */
struct rivals {
    const struct store_object *items[STORE_LIVE_UIDS_MAX]; /* NULL if quarantined. */
    size_t count;
    bool has_hidden;
};

static struct rivals rivals_of(const struct store *store, const char *key)
{
    struct rivals rivals = {.count = 0};
    rivals.count = store_live_objects(store, key, rivals.items);
    for (size_t i = 0; i < rivals.count; i++)
        rivals.has_hidden = rivals.has_hidden || rivals.items[i] == NULL;
    return rivals;
}

static const struct store_object *rivals_find(const struct rivals *rivals,
                                              const uint8_t uid[static 16])
{
    for (size_t i = 0; i < rivals->count; i++)
        if (rivals->items[i] != NULL && memcmp(rivals->items[i]->uid, uid, 16) == 0)
            return rivals->items[i];
    return NULL;
}

enum claim_fate duplicates_fate(const struct store *store, const char *key,
                                const uint8_t uid[static 16], wall_ms_t created_wall_ms)
{
    const struct rivals rivals = rivals_of(store, key);
    const struct store_object *claim = rivals_find(&rivals, uid);
    if (claim != NULL)
        return spec_deletion_of(claim->body).marked ? CLAIM_DELETED : CLAIM_LIVE;
    bool outlived = created_wall_ms != 0 && !rivals.has_hidden &&
                    hlc_wall_ms(store_last_deletion(store, key)) > created_wall_ms;
    return outlived || store_is_deleted(store, key, uid) ? CLAIM_DELETED : CLAIM_UNKNOWN;
}

struct search {
    const struct store *store;
    const struct store_object *claim;
    bool may_be_dropped; /* The store keeps only a few UIDs per key and drops the oldest. */
    bool claim_is_bound;
    uint64_t found_hlc; /* The version of the binding in `found`; 0 if none. */
    struct spec_binding found;
};

/* Selects the most recent binding, because pods used that volume last. */
static bool note_binding(void *context, const struct store_object *object)
{
    struct search *search = context;
    struct spec_binding binding;
    char key[SPEC_KEY_TEXT_BYTES_MAX];
    if (!spec_binding_read(object->body, &binding) ||
        !spec_binding_key(search->claim->key, binding.claim_uid, key) ||
        strcmp(key, object->key) != 0)
        return true; /* Another PVC whose name has the same prefix. */
    search->claim_is_bound = memcmp(binding.claim_uid, search->claim->uid, 16) == 0;
    enum claim_fate fate = duplicates_fate(search->store, search->claim->key, binding.claim_uid,
                                           binding.claim_created_wall_ms);
    bool lives = fate == CLAIM_LIVE || (fate == CLAIM_UNKNOWN && search->may_be_dropped);
    if (lives && object->version.hlc > search->found_hlc) {
        search->found_hlc = object->version.hlc;
        search->found = binding;
    }
    return !search->claim_is_bound;
}

bool duplicates_find_bound(const struct store *store, const struct store_object *claim,
                           struct spec_binding *ret_binding)
{
    const struct rivals rivals = rivals_of(store, claim->key);
    struct search search = {
        .store = store, .claim = claim, .may_be_dropped = rivals.count == STORE_LIVE_UIDS_MAX};
    char prefix[SPEC_KEY_TEXT_BYTES_MAX];
    if (rivals.count < 2 || rivals.has_hidden || !spec_binding_key(claim->key, claim->uid, prefix))
        return false;
    /* Strip the PVC's UID from the end. */
    prefix[strlen(prefix) - (SPEC_UID_TEXT_BYTES - 1)] = '\0';
    store_each_object(store, prefix, note_binding, &search);
    if (search.claim_is_bound || search.found_hlc == 0)
        return false;
    *ret_binding = search.found;
    return true;
}

bool duplicates_reinstate(const struct store *store, const struct store_object *claim,
                          const struct spec_binding *binding, struct control_write *ret_write)
{
    const struct rivals rivals = rivals_of(store, claim->key);
    const struct store_object *bound = rivals_find(&rivals, binding->claim_uid);
    *ret_write = (struct control_write){
        .key = claim->key,
        .body = bound != NULL ? bound->body : claim->body,
        .reinstated_wall_ms =
            bound != NULL ? bound->created_wall_ms : binding->claim_created_wall_ms,
    };
    memcpy(ret_write->uid, binding->claim_uid, sizeof(ret_write->uid));
    return !spec_deletion_of(claim->body).marked;
}

/* ---- the controller: a PVC and its binding may arrive in either order */

static bool concerns(const struct object_view *view)
{
    const struct spec_kind_info *kind = spec_key_kind(view->object->key);
    return kind == &spec_kind_volumebinding ||
           (kind == &spec_kind_persistentvolumeclaim &&
            rivals_of(view->store, view->object->key).count > 1);
}

static boot_ms_t reconcile(const struct object_view *view, const struct object_writer *writer)
{
    const struct store_object *claim = view->object;
    struct spec_owner owners[SPEC_OWNERS_MAX];
    struct spec_binding binding;
    struct control_write write;
    if (spec_key_kind(view->object->key) == &spec_kind_volumebinding)
        claim = spec_owners_of(view->object->body, owners) > 0
                    ? store_object(view->store, owners[0].key)
                    : NULL;
    if (claim != NULL && duplicates_find_bound(view->store, claim, &binding) &&
        duplicates_reinstate(view->store, claim, &binding, &write)) {
        object_report(writer, "the claim was created twice; keeping the one that has a volume");
        object_submit(writer, &write);
    }
    return BOOT_MS_NEVER;
}

const struct object_controller object_controller_duplicates = {.concerns = concerns,
                                                               .reconcile = reconcile};
