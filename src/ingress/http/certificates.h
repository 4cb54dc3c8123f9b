/* Stores the TLS certificates of Ingresses and selects one by the client's server name (SNI). */
#ifndef SHOAL_INGRESS_HTTP_CERTIFICATES_H
#define SHOAL_INGRESS_HTTP_CERTIFICATES_H

#include "base/buf.h"
#include "src/ingress/http/stream.h"

struct certificates;

/* Returns the owner of a host at the address `ip`, or NULL if it has none. Only the owner's
 * certificates may serve it. */
typedef const char *certificates_owner_fn(void *context, uint32_t ip, struct bytes host);

struct certificates *certificates_new(certificates_owner_fn *owner_of, void *context);
/* Applies an INGRESS_CERTIFICATE entry. If its certificate is unusable, the previous one stays.
 * Call `certificates_reindex` before the next lookup. */
void certificates_set(struct certificates *certificates, struct bytes key, struct bytes value);
/* Rebuilds the index after changes. O(n log n) in the number of hosts. */
void certificates_reindex(struct certificates *certificates);
/* Returns true if the owner lists the host for TLS, even if the certificate is missing. With
 * `hostless`, a certificate that names no hosts also matches. O(log n). */
bool certificates_cover(const struct certificates *certificates, const char *owner,
                        struct bytes host, bool hostless);
/* Returns a server session for the accepted stream. */
SSL *certificates_session(struct certificates *certificates, struct stream *stream);

#endif
