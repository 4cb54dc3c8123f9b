/* The state of cluster/, which `struct core` embeds. */
#ifndef SHOAL_STEP_CLUSTER_STATE_H
#define SHOAL_STEP_CLUSTER_STATE_H

#include "model/node_health.h"
#include "shoal/core.h"

#define BANS_MAX 4096

struct bans {
    uint64_t *nodes;
    size_t count, capacity;
    bool overflowed;
    bool is_due;          /* The list has changed since `bans_settle`. */
    uint64_t void_notice; /* A node whose notice must be deleted (outdated_agents.c), or 0. */
};

/* This node's own history of absences. See cluster/flapping.c. */
struct flapping {
    uint64_t penalty_ms;
    /* Since the penalty was last 0: how much time has passed, and how long the node was absent,
     * less half of the time that it was present. */
    uint64_t episode_ms, absent_ms;
    /* Since the last absence: the time that counted as present, and the rest. */
    uint64_t present_ms, noticed_ms;
    uint64_t last_ms, calm_ms; /* The last absence's length, and the time present before it. */
    bool is_flapping;
    /* An absence that a peer has reported in this step, and whether it was that of an earlier run.
     */
    uint64_t reported_ms;
    bool was_down;
    boot_ms_t step_boot_ms;
};

/* Dead nodes that wait for `swim_evict_next`. */
struct evictable_nodes {
    uint64_t *items;
    size_t count, capacity;
};

/* The agents that this node keeps out. See cluster/outdated_agents.c. */
#define OUTDATED_MAX 8
struct outdated {
    struct outdated_agent {
        uint64_t node, generation;
        uint16_t schema;
        char name[32];
        struct address address;
        wall_ms_t since_wall_ms;
        boot_ms_t notice_boot_ms, forget_boot_ms; /* When each is next due. */
    } agents[OUTDATED_MAX];
    size_t count;
};

/* The pods whose eviction this node has allowed, oldest first (disruption_budget_evictions.c). */
struct evictions {
    struct evicted_pod {
        uint8_t pod_uid[16];
        boot_ms_t until_boot_ms; /* After this time, the pod counts as healthy again. */
        /* The pod that it was replacing, and the `seq` of that pod's assignment, or 0 if none. */
        uint8_t replaced_uid[16];
        uint64_t replaced_seq;
    } *items;
    size_t count, capacity;
};

/* See cluster/leave.c. */
enum leave_step {
    LEAVE_NONE,
    LEAVE_HANDOVER,   /* The node's vote is being handed to another node. */
    LEAVE_MOVING,     /* Replacement pods are starting on other nodes. */
    LEAVE_STOPPING,   /* The remaining local pods are stopping. */
    LEAVE_ANNOUNCING, /* The departure is being announced. */
};
struct leave {
    enum leave_step step;
    boot_ms_t until_boot_ms; /* Deadline of the current `step`. */
    uint64_t request;        /* The request to reply to; 0 if none. */
    uint32_t move_ms;        /* The time allowed for LEAVE_MOVING. */
    bool force;              /* Leave even if the vote cannot be handed over. */
    /* State of `strong_hand_over`, which a shutdown also uses. */
    boot_ms_t check_boot_ms;
    bool voted;     /* This node has been a voter at some point. */
    bool querying;  /* A read that confirms the roster is in progress. */
    bool confirmed; /* The voters have confirmed a roster without this node. */
};

/* See cluster/fault_taints.c. */
struct node_health {
    enum node_fault fault;
    boot_ms_t due_boot_ms; /* When to evacuate; 0 once the node has published that it is healthy. */
    bool voters_work;
};

/* See cluster/shutdown.c. */
struct shutdown {
    enum {
        SHUTDOWN_NONE,
        SHUTDOWN_REQUESTED,
        SHUTDOWN_STOPPING,
        SHUTDOWN_HANDING_OVER,
        SHUTDOWN_MOVING_VOTE,
        SHUTDOWN_DONE
    } step;
    boot_ms_t until_boot_ms; /* Deadline of the current step. */
};

#endif
