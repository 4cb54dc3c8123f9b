/* Serializes the writes that raise the usage of a namespace's ResourceQuotas. */
#ifndef SHOAL_API_WRITE_QUOTA_COORDINATOR_H
#define SHOAL_API_WRITE_QUOTA_COORDINATOR_H

#include "src/api/write/stages.h"

/* A stage. Returns false if the write needs forwarding to the namespace's coordinator, or must wait
 * for an earlier write. */
bool quota_coordinator_admits(struct write *write);
/* These return true if the write needs forwarding. They run before webhooks see it, because the
 * coordinator calls them too. A mutation can change whether an object raises a usage, so the second
 * one forwards every creation in a namespace with a quota. */
bool quota_coordinator_takes(struct write *write);
bool quota_coordinator_takes_creation(struct write *write, const char *namespace_name);
/* Returns true if an earlier write in the namespace is admitted but not counted in the usage yet.
 */
bool quota_coordinator_is_busy(const struct write *write);

#endif
