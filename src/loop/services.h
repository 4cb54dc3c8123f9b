/*
 * Services on this machine: what the brain says that they come to, as frontends of the pod network.
 * A change is passed on at once; what blocks is done by a worker, one at a time.
 */
#ifndef SHOAL_LOOP_SERVICES_H
#define SHOAL_LOOP_SERVICES_H

struct agent;

/* After network_settle. */
void services_open(struct agent *agent);
/* From EFFECT_SERVICES, and when the agent has caught up with its peers. */
void services_changed(struct agent *agent);
/* Something is known anew of a member: the API may listen elsewhere. */
void services_member_changed(struct agent *agent);
/* services_free after the loop has ended. */
void services_close(struct agent *agent);
void services_release(struct agent *agent);
/* A port of the machine may be free now that a Service could not have. */
void services_try_again(struct agent *agent);

#endif
