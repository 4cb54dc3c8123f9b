/* Writes the API's audit records to rotated files in LOG_DIR/shoal-audit, on a thread of the pool.
 * Records wait in a bounded buffer while the disk is slow or full (docs/adr/0212). */
#ifndef SHOAL_AGENT_LISTENERS_AUDIT_LOG_H
#define SHOAL_AGENT_LISTENERS_AUDIT_LOG_H

#include "base/error.h"

struct agent;

/* Reads the policy. If auditing is off, the other functions have no effect. */
int audit_log_open(struct agent *agent, struct error *error);
/* Starts receiving the records of the API. */
void audit_log_attach(struct agent *agent);
/* Retries writes that have failed, and reports the problem. Call it every few seconds. */
void audit_log_check(struct agent *agent);
/* Writes the remaining records, which blocks. Call it after the event loop has ended and the API
 * has been freed. */
void audit_log_free(struct agent *agent);

#endif
