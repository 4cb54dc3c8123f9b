/* Implements shoal/priority.h. */
#ifndef SHOAL_CONTROLLERS_PRIORITY_H
#define SHOAL_CONTROLLERS_PRIORITY_H

#include "model/decode/priority.h"

struct store;

struct model_priority control_priority(const struct store *store, const char *class_name);

#endif
