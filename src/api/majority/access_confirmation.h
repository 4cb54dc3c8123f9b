/* Confirms a user's access with a majority of the voters (docs/adr/0179).
 *
 * A node authenticates and authorizes requests from its own copy of the state. A node that has been
 * cut off may therefore accept a user who has been revoked, and it still does for a moment after it
 * has regained the majority. Whatever that user could use to get access back must not depend on
 * that copy. Before such a request has any effect, the node fetches the objects from which the
 * user's access derives from a majority of the voters, and checks the user again. */
#ifndef SHOAL_API_MAJORITY_ACCESS_CONFIRMATION_H
#define SHOAL_API_MAJORITY_ACCESS_CONFIRMATION_H

#include "src/api/write/stages.h"

/* Calls `proceed` once the user's access is confirmed, which may be before it returns. Otherwise
 * the request fails without an effect: with 503 if there is no majority, and with 401 or 403 if the
 * user has lost the access. It replaces the state of a suspended request. */
void confirm_access(struct api_request *request, void (*proceed)(struct api_request *request));

/* For a stage of a write. Returns true if the user's access is confirmed. Otherwise it records
 * WRITE_NEEDS_CONFIRMATION, or sends a forwarded write back to its origin, and returns false. */
bool confirm_writer(struct write *write);
/* For a stage of a write. Returns true if the namespaces record the trust that the write brings.
 * Otherwise it has the user confirmed, and then records WRITE_NEEDS_TRUST. */
bool confirm_trust(struct write *write);

#endif
