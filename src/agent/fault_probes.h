/* Finds the faults that keep this node from being Ready: I/O errors, and threads or a shim that
 * have work but make no progress. The core decides what follows (docs/adr/0265). */
#ifndef SHOAL_AGENT_FAULT_PROBES_H
#define SHOAL_AGENT_FAULT_PROBES_H

#include <stdint.h>

#define FAULTS_CHECK_MS 2000

struct agent;

/* Counts checks instead of time, so that a suspended or starved agent blames nothing. */
struct fault_watch {
    uint64_t value;
    uint32_t same_ms;
};

/* Starts zeroed. */
struct faults {
    const char *data_dir;
    bool is_probing;
    int probe_errnum, disk_errnum; /* Of the probe in progress, and of the last one. */
    struct fault_watch disk_errors, state_errors, disk, store, pods, shim;
};

/* Returns true if every check for `limit_ms` has had this value, unless it is 0. */
static inline bool fault_persists(struct fault_watch *watch, uint64_t value, uint32_t limit_ms)
{
    if (value == 0 || value != watch->value)
        *watch = (struct fault_watch){.value = value};
    else if (watch->same_ms < limit_ms)
        watch->same_ms += FAULTS_CHECK_MS;
    return watch->same_ms >= limit_ms;
}

/* Call every FAULTS_CHECK_MS. */
void faults_check(struct agent *agent, struct faults *faults);

#endif
