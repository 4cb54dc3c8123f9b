/*
 * A node that leaves first closes the ports of its Ingress and waits for the requests under way.
 * Afterwards the other machines have no route back to it, so those requests would be cut.
 */
#ifndef SHOAL_LOOP_LASTREQUESTS_H
#define SHOAL_LOOP_LASTREQUESTS_H

#include "agent_internal.h"

/* For struct api_host; `context` is the agent. Calls `done` exactly once: when the last request has
 * ended, after 30 s, or when the agent ends. Returns false, and calls nothing, the second time. */
bool lastrequests_await(void *context, void (*done)(void *user), void *user);
/* For struct api_host: the node stays after all, and opens the ports again. */
void lastrequests_cancel(void *context);
/* Before the loop's last turns. */
void lastrequests_close(struct agent *agent);

#endif
