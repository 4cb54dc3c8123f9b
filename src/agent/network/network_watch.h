/* Repairs the pod network and detects changes of the host's address. It is idle until the kernel
 * reports a change. Blocking operations run in a worker, one at a time. */
#ifndef SHOAL_AGENT_NETWORK_NETWORK_WATCH_H
#define SHOAL_AGENT_NETWORK_NETWORK_WATCH_H

struct agent;

/* Starts reconciling the network. Call it once the previous agent's pods are adopted. */
void network_start_reconciling(struct agent *agent);
/* Handles a change to a member's record. */
void network_member_changed(struct agent *agent);
/* Applies the choices of peer_paths.h. */
void network_paths_changed(struct agent *agent);
/* Call `network_watch_free` after the event loop has stopped. */
void network_watch_close(struct agent *agent);
void network_watch_free(struct agent *agent);

#endif
