/* Lets the agent group the core's disk writes into fewer commits (docs/adr/0127). */
#ifndef SHOAL_DURABILITY_H
#define SHOAL_DURABILITY_H

#include "shoal/core.h"
#include "store/memory.h"

/* Lets large objects stay on disk. Call it before `core_restore`. */
void core_use_memory(struct core *core, struct store_memory memory);
/* See `store_verify_body`. */
void core_verify_body(const struct core *core, struct bytes body);

/* Returns true if a client, a peer or a controller may be waiting for an object to reach this
 * node's disk. The result affects only latency: the core relies on a write only after
 * EVENT_PERSISTED. */
bool core_awaits_objects_on_disk(const struct core *core);
/* Returns true if a client's write is with its coordinator, and so will probably need the disk
 * after one round trip. O(waiting writes). */
bool core_awaits_verdicts(const struct core *core);

/* While EFFECT_TABLE_META has this key, the node waits for a peer's state. */
#define CORE_UNSYNCHRONIZED_KEY EFFECT_META_PREFIX "unsynchronized"
/* A repair adds this key too if the disk may have lost objects (proto/state.md 11). */
#define CORE_LOST_OBJECTS_KEY EFFECT_META_PREFIX "lost-objects"
/* Its value if the node has no peer that could return them. */
#define CORE_LOST_ALONE "alone"
/* Its mark in EFFECT_TABLE_REGISTER if votes may be lost. The compiler checks that these equal the
 * definitions in register/register.h. */
#define REGISTER_LOSS_KEY      "l"
#define REGISTER_LOSS_ACCEPTED "accepted"

/* Returns true while the node waits for lost objects. A missing object may then be one that
 * restricts access, so rules and files that follow from objects must stay as they are. */
bool core_awaits_lost_objects(const struct core *core);
/* Returns true if it waits although it has no peer. It then takes the writes of local root. */
bool core_awaits_administrator(const struct core *core);

/* The problem of a node that runs without lost objects, until an administrator has seen to them. */
#define CORE_PROBLEM_OBJECTS_LOST "ObjectsLost"

#endif
