/* Cross-origin resource sharing (Fetch Standard, "CORS protocol"), as ingress-nginx implements it.
 * The proxy responds to preflight requests itself, and adds fields to all other responses. */
#ifndef SHOAL_ROUTING_CORS_H
#define SHOAL_ROUTING_CORS_H

#include "http1/head.h"

struct cors_policy {
    /* "*" for all origins, or a list in which a comma follows each. An asterisk at the start of
     * a host stands for one label. */
    const char *origins;
    const char *edits; /* The fields that do not depend on the request; see `http1_edit_fields`. */
};

/* Appends the edits that apply to any response to this request. Returns true if its origin is
 * allowed; if all origins are, it needs none. O(size of the policy). */
bool cors_write_edits(const struct cors_policy *policy, const struct http1_head *request,
                      struct buf *edits);

#endif
