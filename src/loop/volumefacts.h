/* Collects what this node knows about a volume, for volume_assess (volume/state.h). */
#ifndef SHOAL_LOOP_VOLUMEFACTS_H
#define SHOAL_LOOP_VOLUMEFACTS_H

#include "agent_internal.h"
#include "volume/state.h"

struct volume_inquiry {
    const char *name;
    struct volume_manifest stored;   /* as it is on the disk */
    struct volume_manifest manifest; /* with what the facts add */
    struct volume_facts facts;
    struct volume_verdict verdict;
    bool answered;
};

/* In a job's thread: assesses the volume `name`, which must outlive the inquiry. Returns false if
 * that is not possible now, because an object is quarantined or the agent is closing. */
bool volumefacts_assess(struct agent *agent, const char *name, struct volume_inquiry *ret_inquiry);
/* On the loop: returns whether another node has been running at the same time as this one. */
enum volume_presence volumefacts_presence(const struct agent *agent, uint64_t node);
/* On the loop: stops the pods on this node that mount the volume. */
void volumefacts_stop_users(struct agent *agent, const char *name);

#endif
