/* A race of clients on several nodes of a converged cluster, during one fault. The objects are in a
 * namespace that exists only for the race. */
#ifndef SHOAL_SIM_RACE_H
#define SHOAL_SIM_RACE_H

#include "tests/sim/src/workloads/http_client.h"

#define RACE_CLIENTS_MAX 4

struct race_client {
    struct sim_node *node;
    struct sim_http http; /* Its last request. */
    uint64_t next_ms;
    bool is_done;
};

struct race {
    struct sim *sim;
    unsigned invariant;
    const char *namespace_name;
    /* Looks at the client's last response, if any, and may send its next request. Returns true if
     * the client is done. */
    bool (*act)(struct race *race, struct race_client *client);
    /* Called every few milliseconds. */
    void (*observe)(struct race *race);

    struct prng prng;
    struct race_client clients[RACE_CLIENTS_MAX];
    size_t clients_count;
    /* The node that crashed, lost power or was partitioned in this round, or NULL. */
    const struct sim_node *failed;
};

/* Creates the namespace. The caller sets the members up to `observe`, and zeroes the others.
 * Returns false if this run has no such race, or on a violation. */
bool race_begin(struct race *race);
/* Applies an object, and waits until all nodes have it. Returns false on a violation. */
bool race_apply(struct race *race, const char *key, const char *manifest);
/* Runs until all clients are done and the cluster has converged. Returns false on a violation. */
bool race_round(struct race *race);
/* Returns true if no node has failed in this round, and each considers all others alive. */
bool race_nodes_agree(const struct race *race);
/* Deletes the namespace. */
void race_end(struct race *race);

#endif
