/*
 * Claims that begin with a copy of another one's data (spec.dataSource). The node that has this
 * data copies it at once, and binds the new claim to itself when the copy is complete. Until then
 * the claim is Pending, and its pods wait.
 */
#ifndef SHOAL_LOOP_VOLUMECLONE_H
#define SHOAL_LOOP_VOLUMECLONE_H

#include "agent_internal.h"

/* An object was written: looks soon, if that may concern it. */
void volumeclone_changed(struct agent *agent, struct bytes key);
/* From time to time: makes one that is due, the others after it. */
void volumeclone_look(struct agent *agent);

#endif
