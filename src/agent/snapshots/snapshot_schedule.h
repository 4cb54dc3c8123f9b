/* Takes the scheduled snapshots of this node's volumes, and lists the retained ones. */
#ifndef SHOAL_AGENT_SNAPSHOTS_SNAPSHOT_SCHEDULE_H
#define SHOAL_AGENT_SNAPSHOTS_SNAPSHOT_SCHEDULE_H

#include <jansson.h>

struct agent;

void snapshots_init(struct agent *agent);
void snapshots_open(struct agent *agent);
void snapshots_close(struct agent *agent);
/* Must precede volumes_free(). */
void snapshots_free(struct agent *agent);

/* Implements `snapshots` of `struct api_host_volumes`. */
json_t *snapshots_list(void *agent, const char *claim_key);

#endif
