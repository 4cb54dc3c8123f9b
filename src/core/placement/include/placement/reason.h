/* Why a node cannot run a pod: a cause for code, and a text for people. */
#ifndef SHOAL_PLACEMENT_REASON_H
#define SHOAL_PLACEMENT_REASON_H

#include "base/status/cause.h"

#define PLACE_REASON_BYTES 161 /* The text fits in a decline. */

struct place_reason {
    enum cause cause;
    /* For a CAUSE_SHORTAGE that this node has found, the resource. It is static, or belongs to the
     * pod's requests. Otherwise NULL. */
    const char *resource;
    char text[PLACE_REASON_BYTES];
};

void place_reason_set(struct place_reason *reason, enum cause cause, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* Returns true if stopping other pods can remove the cause. */
bool place_is_resolvable(enum cause cause);

#endif
