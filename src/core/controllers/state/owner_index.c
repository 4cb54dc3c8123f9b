#include "src/core/controllers/state/owner_index.h"

#include <string.h>

#include "base/hash.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/custom/object.h"
#include "model/object/finalizers.h"
#include "model/object/owner.h"
#include "src/core/controllers/control_internal.h"

static int compare_by_owner(const struct object_owned *a, const struct object_owned *b)
{
    int order = strcmp(a->owner, b->owner);
    return order != 0 ? order : strcmp(a->child, b->child);
}

static int compare_by_child(const struct object_owned *a, const struct object_owned *b)
{
    int order = strcmp(a->child, b->child);
    return order != 0 ? order : strcmp(a->owner, b->owner);
}

TREE_GENERATE(owned_by_owner, object_owned, by_owner, compare_by_owner)
TREE_GENERATE(owned_by_child, object_owned, by_child, compare_by_child)

static void add(struct object_tasks *tasks, const char *owner, const char *child)
{
    size_t owner_bytes = strlen(owner) + 1, child_bytes = strlen(child) + 1;
    struct object_owned *owned = mem_alloc(1, sizeof(*owned) + owner_bytes + child_bytes);
    memcpy(owned->text, owner, owner_bytes);
    memcpy(owned->text + owner_bytes, child, child_bytes);
    owned->owner = owned->text;
    owned->child = owned->text + owner_bytes;
    if (RB_INSERT(owned_by_owner, &tasks->by_owner, owned) != NULL)
        mem_free(owned); /* Already indexed: two owner references share a name. */
    else
        RB_INSERT(owned_by_child, &tasks->by_child, owned);
}

static void drop(struct object_tasks *tasks, struct object_owned *owned)
{
    RB_REMOVE(owned_by_owner, &tasks->by_owner, owned);
    RB_REMOVE(owned_by_child, &tasks->by_child, owned);
    mem_free(owned);
}

void owned_note(struct object_tasks *tasks, const char *key, const struct store_object *object)
{
    struct model_owner owners[MODEL_OWNERS_MAX];
    struct object_owned first = {.owner = "", .child = key};
    struct object_owned *owned = RB_NFIND(owned_by_child, &tasks->by_child, &first);
    while (owned != NULL && string_equal(owned->child, key)) {
        struct object_owned *next = RB_NEXT(owned_by_child, &tasks->by_child, owned);
        drop(tasks, owned);
        owned = next;
    }
    size_t count = object != NULL ? model_owners_of(object->body, owners) : 0;
    for (size_t i = 0; i < count; i++) {
        char cluster_key[MODEL_KEY_TEXT_BYTES_MAX];
        add(tasks, owners[i].key, key);
        if (model_custom_cluster_key(owners[i].key, cluster_key))
            add(tasks, cluster_key, key);
    }
}

struct object_owned *owned_next(const struct object_tasks *tasks, const char *owner,
                                struct object_owned *last)
{
    struct object_owned first = {.owner = owner, .child = ""};
    /* Copy the head to drop const; the search only reads. */
    struct owned_by_owner tree = tasks->by_owner;
    struct object_owned *owned = last != NULL ? RB_NEXT(owned_by_owner, NULL, last)
                                              : RB_NFIND(owned_by_owner, &tree, &first);
    return owned != NULL && string_equal(owned->owner, owner) ? owned : NULL;
}

void owned_each_owner(const struct object_tasks *tasks, const char *child, owned_visit visit,
                      void *context)
{
    struct object_owned first = {.owner = "", .child = child};
    struct owned_by_child tree = tasks->by_child;
    const struct object_owned *owned = RB_NFIND(owned_by_child, &tree, &first);
    for (; owned != NULL && string_equal(owned->child, child);
         owned = RB_NEXT(owned_by_child, NULL, (struct object_owned *)(uintptr_t)owned))
        visit(context, owned->owner);
}

#define DESCENDANTS_MAX 1024

bool owned_may_include_pvc(const struct object_tasks *tasks, const char *owner)
{
    const char *keys[DESCENDANTS_MAX] = {owner};
    size_t count = 1;
    for (size_t i = 0; i < count; i++) {
        const struct model_kind_info *kind = model_key_kind(keys[i]);
        if (count == DESCENDANTS_MAX ||
            (kind != NULL && kind->owns_volume_data && !model_kind_is_workload(kind)))
            return true;
        OWNED_FOREACH (owned, tasks, keys[i])
            if (count < DESCENDANTS_MAX)
                keys[count++] = owned->child;
    }
    return false;
}

void owned_free(struct object_tasks *tasks)
{
    struct object_owned *owned = NULL;
    while ((owned = RB_ROOT(&tasks->by_child)) != NULL)
        drop(tasks, owned);
}

void object_derive_uid(const uint8_t owner_uid[static 16], const char *key, uint64_t follows_hlc,
                       uint8_t ret_uid[static 16])
{
    uint64_t seed = hash64_string(key, follows_hlc);
    for (uint64_t half = 0; half < 2; half++) {
        uint64_t hash = hash64(owner_uid, 16, hash64_pair(seed, half));
        for (int i = 0; i < 8; i++)
            ret_uid[half * 8 + (uint64_t)i] = (uint8_t)(hash >> (56 - 8 * i));
    }
    ret_uid[6] = (uint8_t)((ret_uid[6] & 0x0f) | 0x80); /* RFC 9562 5.8: version 8. */
    ret_uid[8] = (uint8_t)((ret_uid[8] & 0x3f) | 0x80);
}

bool control_owns(const struct control *control, const char *key)
{
    return owned_next(&control->tasks, key, NULL) != NULL;
}

const struct store_object *namespaces_find_terminating(const struct store *store, const char *name)
{
    const struct store_object *namespace = object_named(store, MODEL_KIND_NAMESPACE, "", name);
    return namespace != NULL && model_deletion_of(namespace->body).marked ? namespace : NULL;
}
