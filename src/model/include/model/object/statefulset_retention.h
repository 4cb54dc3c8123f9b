/* Which PVCs outlive a StatefulSet, whatever their owner references say (docs/adr/0188). */
#ifndef SHOAL_MODEL_OBJECT_STATEFULSET_RETENTION_H
#define SHOAL_MODEL_OBJECT_STATEFULSET_RETENTION_H

#include "base/buf.h"

/* Returns true if the object is a StatefulSet that has volumeClaimTemplates, and whose policy
 * `whenDeleted` is not Delete. False if `canonical` is empty. */
bool model_retains_pvcs(const char *key, struct bytes canonical);
/* Returns true if `key` is that of a PVC named TEMPLATE-SET-ORDINAL, for any template. */
bool model_is_named_after_set(const char *key, const char *set_key);

#endif
