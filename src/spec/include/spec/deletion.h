/*
 * Deletion in steps (Kubernetes, "Finalizers"): an object with metadata.finalizers stays when it is
 * deleted, marked by metadata.deletionTimestamp, until that list is empty. All bodies are
 * canonical.
 */
#ifndef SHOAL_SPEC_DELETION_H
#define SHOAL_SPEC_DELETION_H

#include <jansson.h>

#include "base/buf.h"
#include "base/error.h"
#include "base/time.h"

/* Removed by control when nothing is left of what the object owns. */
#define SPEC_FINALIZER_FOREGROUND "foregroundDeletion"

struct spec_deletion {
    bool marked;     /* it was deleted, and is still here */
    bool waits;      /* for somebody who is named in its finalizers */
    bool foreground; /* one of these is SPEC_FINALIZER_FOREGROUND */
};

struct spec_deletion spec_deletion_of_metadata(const json_t *metadata);
/* Cheap for objects that have no finalizers. */
struct spec_deletion spec_deletion_of(struct bytes body);
/* Appends the marked object; `foreground`: with that finalizer, too. */
void spec_deletion_mark(struct bytes body, bool foreground, wall_ms_t now_wall_ms,
                        struct buf *ret_body);
/* Appends `after`, a new version of the marked object `before`, marked as that is. ERROR_INVALID:
 * it has a finalizer more, which is not allowed by now. */
int spec_deletion_keep(struct bytes before, struct bytes after, struct buf *ret_body,
                       struct error *error);
/* Appends the object without that finalizer. */
void spec_deletion_release(struct bytes body, const char *finalizer, struct buf *ret_body);

#endif
