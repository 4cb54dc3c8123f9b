/* The driver of the certificates controller: cryptography, and HTTPS to certificate authorities. */
#ifndef SHOAL_AGENT_CERTIFICATES_ACME_CALLS_H
#define SHOAL_AGENT_CERTIFICATES_ACME_CALLS_H

#include "acme/call.h"
#include "effect/effects.h"

struct agent;

/* Returns the core's `acme` setting, which is valid until `acme_calls_free`. */
const struct acme_host *acme_calls_open(struct agent *agent);
/* Executes an EFFECT_ACME_CALL in a job. */
void acme_calls_start(struct agent *agent, const struct effect *effect);
/* Cancels the calls. Call it before `jobs_close`. */
void acme_calls_close(struct agent *agent);
void acme_calls_free(struct agent *agent);

#endif
