/* Keeps pods and copies away from a volume while its data is replaced (docs/adr/0165). Reservations
 * are in memory only. No pod runs when the data changes, so none has the wrong directory after a
 * crash. Call these functions on the event loop, unless noted. */
#ifndef SHOAL_AGENT_VOLUMES_VOLUME_RESERVATION_H
#define SHOAL_AGENT_VOLUMES_VOLUME_RESERVATION_H

struct agent;
struct api_volume_assignment;
struct error;

/* Lets no further pod start with the volume of the assignment's PVC. */
void volume_reservation_hold(struct agent *agent, const struct api_volume_assignment *assignment);
/* Reserves the volume of the assignment's PVC, stops its pods and waits until they have exited.
 * Fails if one outlasts its grace period or the agent is stopping. Call it from a job's thread, and
 * `volume_reservation_end` also after a failure. `assignment` must stay valid until then. */
int volume_reservation_begin(struct agent *agent, const struct api_volume_assignment *assignment,
                             struct error *error);
/* From now on, nothing may copy the volume's data, because it would get the binding's new epoch. */
void volume_reservation_seal(struct agent *agent, const struct api_volume_assignment *assignment);
/* Starts the pods that have waited. Does nothing if `assignment` has no reservation. */
void volume_reservation_end(struct agent *agent, const struct api_volume_assignment *assignment);

bool volume_is_reserved(const struct agent *agent, const char *claim_key);
bool volume_is_sealed(const struct agent *agent, const char *claim_key);
/* Reserves the directory for incoming volumes (`volume_receive`), which serves one copy at a time.
 * Returns false if it is in use. */
bool volumes_begin_copy(struct agent *agent);
void volumes_end_copy(struct agent *agent);

#endif
