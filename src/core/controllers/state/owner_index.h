/* A two-way index of owners and dependents (metadata.ownerReferences), by key. */
#ifndef SHOAL_CONTROLLERS_STATE_OWNER_INDEX_H
#define SHOAL_CONTROLLERS_STATE_OWNER_INDEX_H

#include "src/core/controllers/state/work_queue.h"

struct object_owned {
    RB_ENTRY(object_owned) by_owner;
    RB_ENTRY(object_owned) by_child;
    const char *owner, *child; /* Point into `text`, except in a search key. */
    char text[];
};

/* Loops over the dependents of an owner, or of an earlier one of the same name. The body must not
 * write objects. */
#define OWNED_FOREACH(owned, tasks, owner)                                                         \
    for (struct object_owned *owned = owned_next(tasks, owner, NULL); owned != NULL;               \
         owned = owned_next(tasks, owner, owned))
struct object_owned *owned_next(const struct object_tasks *tasks, const char *owner,
                                struct object_owned *last);

/* Updates the index for `key`. `object` is its current object, or NULL. */
void owned_note(struct object_tasks *tasks, const char *key, const struct store_object *object);
typedef void (*owned_visit)(void *context, const char *key);
/* Visits the owners of `child`, as last indexed. */
void owned_each_owner(const struct object_tasks *tasks, const char *child, owned_visit visit,
                      void *context);
void owned_free(struct object_tasks *tasks);
/* Returns true if a PVC is among the direct or indirect dependents, or if they are too many to
 * search. */
bool owned_may_include_pvc(const struct object_tasks *tasks, const char *owner);

/* Returns the Namespace if it is terminating, and otherwise NULL. */
const struct store_object *namespaces_find_terminating(const struct store *store, const char *name);

#endif
