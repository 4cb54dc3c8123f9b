/* Moves volumes from directories into dedicated file systems (docs/adr/0191), one at a time. This
 * restarts their pods once. Call these functions on the event loop. */
#ifndef SHOAL_AGENT_VOLUMES_CONVERSIONS_H
#define SHOAL_AGENT_VOLUMES_CONVERSIONS_H

#include <stdbool.h>

struct agent;

/* Converts the volume of a PVC that is bound to this node. Requires `captures_are_open`. Returns
 * false if that cannot begin now, for example soon after a failure. `reason` completes the sentence
 * "It is converted because" in an Event. A failure causes the problem VolumeNotConverted. */
bool conversions_start(struct agent *agent, const char *claim_key, const char *reason);
/* Returns true if the PVC's volume is being converted, or any volume if `claim_key` is NULL. */
bool conversions_include(const struct agent *agent, const char *claim_key);
/* Forgets the failures that no longer matter. Call it periodically. */
void conversions_expire(struct agent *agent);
void conversions_free(struct agent *agent);

#endif
