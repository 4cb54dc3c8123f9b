/* The on-disk part of `shoal volume adopt`. */
#ifndef SHOAL_AGENT_VOLUMES_VOLUME_ADOPT_H
#define SHOAL_AGENT_VOLUMES_VOLUME_ADOPT_H

#include "api/adopt.h"

/* These implement `struct api_host_volumes`. `context` is the agent. */
void volume_adopt_reserve(void *context, struct api_volume_assignment *assignment,
                          void (*done)(void *user, const struct error *error), void *user);
void volume_adopt_release(void *context, const struct api_volume_assignment *assignment);
void volume_adopt_begin(void *context, const struct api_volume_assignment *assignment,
                        void (*done)(void *user, const struct error *error), void *user);

#endif
