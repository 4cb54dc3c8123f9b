/* Selects the objects that a ResourceQuota has to read. */
#ifndef SHOAL_CONTROLLERS_QUOTAS_QUOTA_OBJECTS_H
#define SHOAL_CONTROLLERS_QUOTAS_QUOTA_OBJECTS_H

#include "src/core/controllers/control_internal.h"

/* Returns true for a finished Job or the mirror of a finished pod, which use no resources. */
bool quota_skips(const struct control *control, const struct store_object *object);
/* Visits the objects of one kind in a namespace, except those for which `quota_skips` is true. */
void quota_each_object(const struct control *control, const struct store *store,
                       const struct model_kind_info *info, const char *namespace_name,
                       void (*visit)(void *context, const struct store_object *object),
                       void *context);

#endif
