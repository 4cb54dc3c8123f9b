/* PriorityClasses. A pod that fits on no node may preempt pods of lower priority. */
#ifndef SHOAL_MODEL_DECODE_PRIORITY_H
#define SHOAL_MODEL_DECODE_PRIORITY_H

#include "model/kube/kubernetes.h"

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

struct model_priority model_priority_of(const struct kube_priority_class *class);

#endif
