/* PriorityClasses: a pod of a higher priority that fits nowhere takes the place of lower ones. */
#ifndef SHOAL_SPEC_PRIORITY_H
#define SHOAL_SPEC_PRIORITY_H

#include "base/buf.h"

#define SPEC_PRIORITY_USER_MAX 1000000000 /* as in Kubernetes: what is above is its own */

struct spec_priority {
    int32_t value;
    bool preempts; /* preemptionPolicy: PreemptLowerPriority */
};

/* Those that are always there. */
struct spec_priority_builtin {
    const char *name;
    int32_t value;
    const char *description;
};
#define SPEC_PRIORITY_BUILTINS_COUNT 2
extern const struct spec_priority_builtin spec_priority_builtins[SPEC_PRIORITY_BUILTINS_COUNT];
/* SPEC_PRIORITY_BUILTINS_COUNT: none has the name. */
size_t spec_priority_builtin_find(const char *name);

/* Of a canonical PriorityClass; `ret_is_default`: pods that name none have it. */
struct spec_priority spec_priority_read(struct bytes canonical, bool *ret_is_default);

#endif
