/* Looks after this node's dedicated file systems (docs/adr/0191): keeps them mounted, lets them
 * grow, and frees their space when they fill up. Also reports the volumes that should have one. */
#ifndef SHOAL_AGENT_VOLUMES_FILESYSTEMS_H
#define SHOAL_AGENT_VOLUMES_FILESYSTEMS_H

struct agent;

void filesystems_init(struct agent *agent);
/* Mounts them, which blocks. Call it before any volume is used. */
void filesystems_open(struct agent *agent);
/* Call it once the pods are adopted. */
void filesystems_watch(struct agent *agent);
/* Call it when a PVC or its binding has changed. */
void filesystems_review_soon(struct agent *agent);
void filesystems_free(struct agent *agent);

#endif
