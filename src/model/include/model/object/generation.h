/* Detects whether an update increments metadata.generation. As in Kubernetes, any change outside of
 * metadata does, except in a PriorityClass. So does a change to the annotations of a Deployment or
 * to the labels of an EndpointSlice. */
#ifndef SHOAL_MODEL_OBJECT_GENERATION_H
#define SHOAL_MODEL_OBJECT_GENERATION_H

#include "base/buf.h"

/* Returns true if the update starts a new generation, or if either object fails to parse. O(size).
 */
bool model_changed(struct bytes canonical_old, struct bytes canonical_new);

#endif
