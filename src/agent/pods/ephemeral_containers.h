/* Adds ephemeral containers to running pods. Implements `struct api_host_exec`. */
#ifndef SHOAL_AGENT_PODS_EPHEMERAL_CONTAINERS_H
#define SHOAL_AGENT_PODS_EPHEMERAL_CONTAINERS_H

#include "api/api.h"

void ephemeral_add(void *context, const uint8_t pod_uid[static 16], const char *key,
                   struct bytes body, const char *target, const char *text,
                   void (*done)(void *user, const struct error *error), void *user);

#endif
