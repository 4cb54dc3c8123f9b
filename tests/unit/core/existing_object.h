#ifndef SHOAL_TESTS_EXISTING_OBJECT_H
#define SHOAL_TESTS_EXISTING_OBJECT_H

#include <check.h>

#include "shoal/core.h"

/* Returns a copy, whose UID and version survive later steps. Fails the test if there is none. */
static inline struct store_object existing_object(const struct core *core, const char *key)
{
    const struct store_object *object = core_get(core, key);
    ck_assert_msg(object != NULL, "%s is missing", key);
    return *object;
}

#endif
