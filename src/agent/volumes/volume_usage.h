/* Lists the volumes on this node with their disk usage. */
#ifndef SHOAL_AGENT_VOLUMES_VOLUME_USAGE_H
#define SHOAL_AGENT_VOLUMES_VOLUME_USAGE_H

#include <jansson.h>

/* Implements `struct api_host_volumes`. `context` is the agent. */
void volume_usage_begin(void *context, void (*done)(void *user, json_t *volumes), void *user);

#endif
