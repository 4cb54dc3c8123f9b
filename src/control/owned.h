/* Which objects have which owners (metadata.ownerReferences), by the keys of both. */
#ifndef SHOAL_CONTROL_OWNED_H
#define SHOAL_CONTROL_OWNED_H

#include "tasks.h"

/* `object` (NULL: none) is what stands under the key now. */
void owned_note(struct object_tasks *tasks, const char *key, const struct store_object *object);
typedef void (*owned_visit)(void *context, const char *key);
/* `visit` must not change who owns what. */
void owned_each(const struct object_tasks *tasks, const char *owner, owned_visit visit,
                void *context);
/* The other way: who owned `child` when it was noted last. */
void owned_each_owner(const struct object_tasks *tasks, const char *child, owned_visit visit,
                      void *context);
void owned_free(struct object_tasks *tasks);

#endif
