/*
 * NetworkPolicies on this machine: what the brain says that they come to, as fences of the pod
 * network. One worker at a time does what blocks.
 */
#ifndef SHOAL_LOOP_POLICIES_H
#define SHOAL_LOOP_POLICIES_H

struct agent;

/* After services_open. */
void policies_open(struct agent *agent);
/* The brain's table of Services and policies is fresh. Cheap when nothing has changed. */
void policies_look(struct agent *agent);
/* Somebody has removed the fences. */
void policies_again(struct agent *agent);
/* policies_release after the loop has ended. */
void policies_close(struct agent *agent);
void policies_release(struct agent *agent);

#endif
