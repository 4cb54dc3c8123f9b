/* Trials simulate the register module alone, with drifting clocks, disks that lose unsynced writes,
 * and a network that loses, duplicates, delays and partitions. Clients compare-and-set a register
 * and hold leases. Each key's history is checked for linearizability, and each lease grant for
 * exclusivity. A trial is deterministic, and fast enough to run a million times. */
#ifndef SHOAL_SIM_REGISTERS_TRIAL_H
#define SHOAL_SIM_REGISTERS_TRIAL_H

#include <stdint.h>

struct trial_options {
    uint64_t seed;
    bool trace; /* Print every event to stdout. */
};

struct trial_result {
    bool broken;
    char invariant[256];
    uint64_t hash; /* Hash of all messages and results. */
    uint64_t operations, done, conflicts, unknown, unavailable, grants, messages, faults, rosters,
        undecided, deletions;
};

void trial_run(const struct trial_options *options, struct trial_result *ret_result);

/* Runs `shoal-sim --registers`, with the same arguments and exit status as `sim_main`. */
int trial_main(int argc, char **argv);

#endif
