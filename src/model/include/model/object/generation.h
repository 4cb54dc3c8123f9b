/* Detects whether an update increments metadata.generation. As in Kubernetes, any change outside of
 * metadata does. */
#ifndef SHOAL_MODEL_OBJECT_GENERATION_H
#define SHOAL_MODEL_OBJECT_GENERATION_H

#include <stdbool.h>

#include "base/buf.h"

/* Returns true if two canonical objects differ outside of metadata or if either fails to parse.
 * O(size). */
bool model_changed(struct bytes canonical_old, struct bytes canonical_new);

#endif
