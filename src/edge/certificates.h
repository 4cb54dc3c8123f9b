/* The certificates of the Ingresses, and the choice of one by the name that a client asks for. */
#ifndef SHOAL_EDGE_CERTIFICATES_H
#define SHOAL_EDGE_CERTIFICATES_H

#include "base/buf.h"
#include "stream.h"

struct certificates;

/* Returns the owner of a host, whose certificates alone may serve it. NULL: it has none. */
typedef const char *certificates_owner_fn(void *context, struct bytes host);

struct certificates *certificates_new(certificates_owner_fn *owner_of, void *context);
/* Takes an EDGE_CERTIFICATE entry. If its certificate is unusable, the previous one stays. Call
 * certificates_settle before the next lookup. */
void certificates_set(struct certificates *certificates, struct bytes key, struct bytes value);
/* Rebuilds the index after changes. O(n log n) of the hosts. */
void certificates_settle(struct certificates *certificates);
/* Returns true if the owner lists the host for TLS, even if its certificate is missing.
 * `hostless`: an entry for all hosts counts too. O(log n). */
bool certificates_cover(const struct certificates *certificates, const char *owner,
                        struct bytes host, bool hostless);
/* Returns a server session for stream_accept. */
SSL *certificates_session(struct certificates *certificates);

#endif
