/* Persists the node's identity, its generation and the core's tables in LMDB. */
#ifndef SHOAL_AGENT_STATE_PERSISTENCE_H
#define SHOAL_AGENT_STATE_PERSISTENCE_H

#include "effect/effects.h"

struct agent;

/* Describes the state that the agent started with. */
struct state_origin {
    struct instant restored_at; /* When the state was loaded from disk. */
    uint64_t restored_hlc;      /* The newest version in the loaded state. */
    bool volumes_unrecorded;    /* The disk had this identity, but no record of its volumes. */
};

void state_init(struct agent *agent);
/* Opens or repairs the database, and loads or creates the node's identity, generation and keys. */
int state_open(struct agent *agent, bool has_peers, struct error *error);
/* Loads the stored tables into the core. */
int state_restore(struct agent *agent, struct error *error);
/* Writes any remaining changes. Call it after the event loop has stopped. */
void state_free(struct agent *agent);

/* Both add a change to the next commit. */
void state_persist(struct agent *agent, const struct effect *effect);
void state_put_meta(struct agent *agent, const char *key, const char *value);
/* Starts a commit if one is due. Call it after each `core_step`. */
void state_commit(struct agent *agent);

const struct state_origin *state_origin(const struct agent *agent);
/* Returns the result of the last commit. */
const struct error *state_error(const struct agent *agent);

#endif
