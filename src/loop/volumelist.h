/* Lists the volumes on this node with their disk usage. */
#ifndef SHOAL_LOOP_VOLUMELIST_H
#define SHOAL_LOOP_VOLUMELIST_H

#include <jansson.h>

/* Implements `struct api_host`. `context` is the agent. */
void volume_usage_begin(void *context, void (*done)(void *user, json_t *volumes), void *user);

#endif
