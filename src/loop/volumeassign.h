/* The part of `shoal volume adopt` that happens on the disk. */
#ifndef SHOAL_LOOP_VOLUMEASSIGN_H
#define SHOAL_LOOP_VOLUMEASSIGN_H

#include "api/adopt.h"

/* For struct api_host; `context` is the agent. */
void volumeassign_begin(void *context, const struct api_volume_assignment *assignment,
                        void (*done)(void *user, const struct error *error), void *user);

#endif
