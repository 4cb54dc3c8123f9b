/* PriorityClasses. A pod that fits on no node may preempt pods of lower priority. */
#ifndef SHOAL_MODEL_DECODE_PRIORITY_H
#define SHOAL_MODEL_DECODE_PRIORITY_H

#include "base/buf.h"

/* Highest priority that users may set. As in Kubernetes, higher values are reserved. */
#define MODEL_PRIORITY_USER_MAX 1000000000

struct model_priority {
    int32_t value;
    bool preempts; /* preemptionPolicy: PreemptLowerPriority */
};

/* A built-in PriorityClass. */
struct model_priority_builtin {
    const char *name;
    int32_t value;
    const char *description;
};
#define MODEL_PRIORITY_BUILTINS_COUNT 3
extern const struct model_priority_builtin model_priority_builtins[MODEL_PRIORITY_BUILTINS_COUNT];
/* Returns the index of a built-in class, or MODEL_PRIORITY_BUILTINS_COUNT if there is none. */
size_t model_priority_builtin_find(const char *name);

/* Decodes a canonical PriorityClass. */
struct model_priority model_priority_read(struct bytes canonical);
/* Returns its globalDefault. This is cheap, because every class is asked for every workload. */
bool model_priority_is_default(struct bytes canonical);

#endif
