/* Kubernetes kinds that Shoal does not support, so that errors can say "not supported" instead of
 * "unknown". Lookups ignore an entry if Shoal has a kind of that name. */
#ifndef SHOAL_MODEL_SCHEMA_UNSUPPORTED_KINDS_H
#define SHOAL_MODEL_SCHEMA_UNSUPPORTED_KINDS_H

#include <stdbool.h>
#include <stddef.h>

struct model_unsupported {
    const char *group, *version, *name, *plural;
    const char *short_name; /* NULL if there is none. */
    bool cluster_wide;
};

/* Returns the next entry, or NULL after the last one. The index of an entry is stable. */
const struct model_unsupported *model_unsupported_next(size_t *index);
/* Looks up a kind by name, such as "Job", in any version. */
const struct model_unsupported *model_unsupported_find(const char *name);
/* Looks up a kind as users type it ("jobs", "job", "sts", "jobs.batch"), ignoring case. */
const struct model_unsupported *model_unsupported_find_typed(const char *typed);
const struct model_unsupported *
model_unsupported_find_resource(const char *group, const char *version, const char *plural);

/* Returns a clause that explains why `kind` is not supported or what to use instead, or NULL. */
const char *model_unsupported_advice(const char *kind);

#endif
