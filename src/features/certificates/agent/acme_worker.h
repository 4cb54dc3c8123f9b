/* Talks to the CA in a worker (docs/adr/0219), which has the keys of the account and of the order,
 * but no other. */
#ifndef SHOAL_CERTIFICATES_AGENT_ACME_WORKER_H
#define SHOAL_CERTIFICATES_AGENT_ACME_WORKER_H

#include <stdatomic.h>

#include "src/features/certificates/core/call.h"

extern const struct acme_crypto acme_openssl;

/* Like acme_call(). The CA has `duration_ms` for all its responses. Fails only if the worker does,
 * or if `cancelled` is set, and then leaves the step unchanged. */
int acme_worker_call(struct acme_step *step, wall_ms_t now_wall_ms, uint64_t duration_ms,
                     const atomic_bool *cancelled, struct error *error);

#endif
