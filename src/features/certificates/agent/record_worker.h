/* Changes the TXT record of a DNS-01 challenge in a worker (docs/adr/0229), which has the
 * credentials of the DNS provider, but no key of ACME. */
#ifndef SHOAL_CERTIFICATES_AGENT_RECORD_WORKER_H
#define SHOAL_CERTIFICATES_AGENT_RECORD_WORKER_H

#include <stdatomic.h>

#include "src/features/certificates/core/io.h"

/* Implements `change_record` of acme/io.h. Fails soon after `cancelled` is set. */
int record_worker_change(const json_t *provider, const struct acme_record *record,
                         wall_ms_t now_wall_ms, const atomic_bool *cancelled, struct error *error);

#endif
