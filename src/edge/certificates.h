/* Certificates by host name, in memory only. */
#ifndef SHOAL_EDGE_CERTIFICATES_H
#define SHOAL_EDGE_CERTIFICATES_H

#include <stdbool.h>

#include "base/buf.h"

struct certificates;
typedef struct ssl_st SSL;

struct certificates *certificates_new(void);
/* In place of what was there under this key; `value` as EDGE_CERTIFICATE has it, empty: it goes.
 * False: it cannot be used, and the one before it stays. Connections that are open keep theirs. */
bool certificates_set(struct certificates *certificates, struct bytes key, struct bytes value);
/* For a client that is about to say which host it wants. */
SSL *certificates_session(struct certificates *certificates);

#endif
