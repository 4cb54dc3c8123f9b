/* Moves volumes from directories into dedicated file systems (docs/adr/0191), one at a time. This
 * restarts their pods once. Call these functions on the event loop. */
#ifndef SHOAL_AGENT_VOLUMES_FILESYSTEM_CONVERSION_H
#define SHOAL_AGENT_VOLUMES_FILESYSTEM_CONVERSION_H

struct agent;

enum conversion_cause { CONVERSION_REQUESTED, CONVERSION_NEEDED };

/* Converts the volume of a PVC that is bound to this node. Requires `captures_are_open`. Returns
 * false if that cannot begin now, for example soon after a failure. A failure causes the problem
 * VolumeNotConverted. */
bool conversions_start(struct agent *agent, const char *claim_key, enum conversion_cause cause);
/* Returns true if the PVC's volume is being converted, or any volume if `claim_key` is NULL. */
bool conversions_include(const struct agent *agent, const char *claim_key);
/* Returns true if captures of the volume have to wait, because they would fail or take its space.
 */
bool conversions_block_captures(const struct agent *agent, const char *claim_key);
/* Forgets the failures that no longer matter. Call it periodically. */
void conversions_expire(struct agent *agent);
void conversions_free(struct agent *agent);

#endif
