/* Host paths and capabilities that RBAC grants one by one (docs/adr/0214). A rule has the verb
 * MODEL_GRANT_VERB, and names them in `resourceNames`. */
#ifndef SHOAL_MODEL_ADMISSION_GRANTS_H
#define SHOAL_MODEL_ADMISSION_GRANTS_H

#include <stdbool.h>

#include "base/buf.h"

#define MODEL_GRANT_GROUP        "security.shoal.dev"
#define MODEL_GRANT_VERB         "use"
#define MODEL_GRANT_HOST_PATHS   "hostpaths"
#define MODEL_GRANT_CAPABILITIES "capabilities"

struct model_grants {
    /* `resource` is one of the two above. `name` is exactly as the pod has it. */
    bool (*allows)(void *context, const char *resource, const char *name);
    void *context;
};

/* Like `model_needs_administrator`, but ignores what `grants` allows. `grants` may be NULL. */
bool model_exceeds_grants(struct bytes canonical, const struct model_grants *grants,
                          struct buf *reason);

#endif
