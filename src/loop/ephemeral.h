/* Adds ephemeral containers to running pods. Implements `struct api_host`. */
#ifndef SHOAL_LOOP_EPHEMERAL_H
#define SHOAL_LOOP_EPHEMERAL_H

#include "api/api.h"

void ephemeral_add(void *context, const uint8_t pod_uid[static 16], const char *key,
                   struct bytes body, const char *target, const char *text,
                   void (*done)(void *user, const struct error *error), void *user);

#endif
