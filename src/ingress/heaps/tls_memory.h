/* Measures OpenSSL's heap, whose size per connection depends on what the client sends. */
#ifndef SHOAL_INGRESS_HEAPS_TLS_MEMORY_H
#define SHOAL_INGRESS_HEAPS_TLS_MEMORY_H

#include <stdint.h>

/* Call before the first use of OpenSSL in the process. */
void tls_memory_init(void);
/* Returns the bytes that OpenSSL holds, or 0 without `tls_memory_init`. */
int64_t tls_memory_bytes(void);

#endif
