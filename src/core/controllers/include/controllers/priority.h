/* Implements shoal/priority.h. */
#ifndef SHOAL_CONTROLLERS_PRIORITY_H
#define SHOAL_CONTROLLERS_PRIORITY_H

#include "model/decode/priority.h"

struct model_quota_object;
struct store;

struct model_priority control_priority(const struct store *store, const char *class_name);
/* Sets the object's `default_class`, which the scopes of quotas need. It borrows from the store. */
void control_resolve_class(const struct store *store, struct model_quota_object *object);

#endif
