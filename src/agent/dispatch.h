/* Runs what the subsystems cannot call themselves because it is above them: the effects that the
 * core has queued for them, and the work that is due. */
#ifndef SHOAL_AGENT_DISPATCH_H
#define SHOAL_AGENT_DISPATCH_H

struct agent;

/* Runs `dispatch_all` in each iteration of the event loop, before it waits. Call this once all
 * subsystems are open. */
void dispatch_open(struct agent *agent);
/* Runs until no effect, deferred event or work is left. */
void dispatch_all(struct agent *agent);

#endif
