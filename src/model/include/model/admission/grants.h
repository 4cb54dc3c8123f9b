/* What the pods of a confined namespace may do: the baseline level, and what RBAC grants to the
 * namespace's service accounts (docs/adr/0272). A rule has the verb MODEL_GRANT_VERB, and lists the
 * values in `resourceNames`. */
#ifndef SHOAL_MODEL_ADMISSION_GRANTS_H
#define SHOAL_MODEL_ADMISSION_GRANTS_H

#include "base/buf.h"

#define MODEL_GRANT_GROUP "security.shoal.dev"
#define MODEL_GRANT_VERB  "use"
/* On a Namespace: whether privileges or tenants came first. */
#define MODEL_ANNOTATION_USED_BY "shoal.dev/used-by"
/* On a Namespace: the host ports that it was granted on first use, separated by commas. */
#define MODEL_ANNOTATION_HOST_PORTS "shoal.dev/host-ports"

enum { MODEL_GRANT_HOST_PATH, MODEL_GRANT_CAPABILITY, MODEL_GRANT_HOST_PORT, MODEL_GRANTS_COUNT };
extern const struct model_grantable {
    const char *resource;
    const char *option; /* Of `shoal access grant`. */
} model_grantables[MODEL_GRANTS_COUNT];

struct model_grants {
    /* `name` is exactly as the pod has it. */
    bool (*allows)(void *context, const struct model_grantable *kind, const char *name);
    void *context;
};

enum model_excess {
    MODEL_EXCESS_NONE,
    MODEL_EXCESS_BASELINE, /* Beyond that level, as a host port is, but without root access. */
    MODEL_EXCESS_ROOT,     /* See `model_needs_administrator`. */
};

/* Judges the object's pods, and appends the reason for any excess. `grants` may be NULL. */
enum model_excess model_excess_of(struct bytes canonical, const struct model_grants *grants,
                                  struct buf *reason);

#endif
