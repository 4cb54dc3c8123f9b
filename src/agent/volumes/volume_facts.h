/* Collects what this node knows about a volume, as input for `volume_assess`
 * (volume/orphan_detection.h). */
#ifndef SHOAL_AGENT_VOLUMES_VOLUME_FACTS_H
#define SHOAL_AGENT_VOLUMES_VOLUME_FACTS_H

#include "volume/orphan_detection.h"

struct agent;
struct replica;

struct volume_inquiry {
    const char *name;
    struct volume_manifest stored;   /* The manifest as stored on disk. */
    struct volume_manifest manifest; /* `stored`, updated from `facts`. */
    struct volume_facts facts;
    struct volume_verdict verdict;
    bool is_complete;
};

/* Determines the state of the volume `name`; the string must outlive the inquiry. Returns false if
 * a related object is quarantined or the agent is stopping. Call it from a job's thread. */
bool volume_facts_assess(struct agent *agent, const char *name, struct volume_inquiry *ret_inquiry);
/* Returns true if the replica's PVC may be gone although nobody has deleted it. Collects only the
 * facts about the PVC and its binding. Call it from a job's thread. */
bool volume_facts_replica_is_lost(struct agent *agent, const struct replica *replica,
                                  struct volume_inquiry *ret_inquiry);
/* Returns whether `node` has been running at the same time as this node. Call it on the event
 * loop. */
enum volume_presence volume_facts_presence(const struct agent *agent, uint64_t node);
/* Stops the local pods that mount the volume. Call it on the event loop. */
void volume_facts_stop_users(struct agent *agent, const char *name);

#endif
