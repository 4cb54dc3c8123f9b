/* Chooses the audit records to discard when they do not all fit (docs/adr/0274).
 *
 * The space is divided equally among groups of clients, and then among the clients of each group.
 * What one does not need goes to the others (max-min fairness). A client above its share loses its
 * oldest records. Pass all records to `audit_shares_count`, call `audit_shares_divide`, and pass
 * them to `audit_shares_keep`, oldest first. `shares` starts as an empty object. */
#ifndef SHOAL_AGENT_LISTENERS_AUDIT_SHARES_H
#define SHOAL_AGENT_LISTENERS_AUDIT_SHARES_H

#include <jansson.h>

#include "base/buf.h"

void audit_shares_count(json_t *shares, struct bytes line);
void audit_shares_divide(json_t *shares, uint64_t space_bytes);
bool audit_shares_keep(json_t *shares, struct bytes line);

#endif
