/* The deterministic simulator, which runs the core and the API of every node in virtual time. The
 * same options always give the same run. */
#ifndef SHOAL_SIM_SIM_H
#define SHOAL_SIM_SIM_H

#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#define SIM_NODES_MAX 10000

/* Fault kinds, as bit numbers in `sim_options.faults`. */
enum sim_fault {
    SIM_FAULT_LOSS,      /* Bursts of lost datagrams. */
    SIM_FAULT_DUPLICATE, /* Duplicated datagrams. */
    SIM_FAULT_REORDER,   /* Delayed datagrams. */
    SIM_FAULT_PARTITION, /* A partition into two or three sides. */
    SIM_FAULT_ONE_WAY,   /* A partition that drops traffic in only one direction. */
    SIM_FAULT_BRIDGE,    /* A partition in which one node reaches both sides. */
    SIM_FAULT_FLAP,      /* A partition that heals and recurs. */
    SIM_FAULT_STALL,     /* An agent is paused (SIGSTOP, swapping, a paused VM). */
    SIM_FAULT_CLOCK,     /* Wall clocks jump. */
    SIM_FAULT_DRIFT,     /* Clocks run at different speeds for the whole run. */
    SIM_FAULT_SLOW_DISK, /* One disk write is slow. */
    SIM_FAULT_FULL_DISK, /* Disk writes wait for free space. */
    /* An agent crashes, may lose its last disk write, and restarts seconds later. */
    SIM_FAULT_CRASH,
    SIM_FAULT_POWER,       /* A node and its pods lose power, and it reboots. */
    SIM_FAULT_LOST_DISK,   /* A node loses its disk and rejoins with a new identity. */
    SIM_FAULT_RESTART,     /* An agent restarts too quickly for peers to notice. */
    SIM_FAULT_ALL_RESTART, /* Many agents restart at once. */
    SIM_FAULT_MASS_START,  /* All nodes start in the same millisecond. */
    SIM_FAULT_VERSIONS,    /* Some nodes send fields and messages from a newer version. */
    SIM_FAULT_SLOW_CPU,    /* For a while, each step of an agent takes time. */
    SIM_FAULT_SLOW_SYNC,   /* For a while, each sync of a disk is slow. */
};
#define SIM_FAULTS_COUNT (SIM_FAULT_SLOW_SYNC + 1)
#define SIM_FAULTS_ALL   ((UINT32_C(1) << SIM_FAULTS_COUNT) - 1)

/* Returns a name such as "loss" or "one-way", never NULL. */
const char *sim_fault_name(enum sim_fault fault);
/* Selects each fault kind with probability 1/2, so that one kind does not always mask another
 * (swarm testing, Groce et al. 2012). */
uint32_t sim_faults_draw(uint64_t seed);

struct script;

struct sim_options {
    uint32_t nodes;
    uint64_t seed;
    uint32_t duration_ms;     /* Length of the phase with faults and writes. */
    uint32_t loss_ppm;        /* Constant datagram loss. */
    uint32_t faults;          /* Bit mask of `enum sim_fault` values. */
    uint32_t writes_max;      /* The limit on user writes. */
    uint32_t temporary_count; /* How many nodes, the last ones, are temporary. */
    uint32_t nat_count;       /* How many nodes are behind NAT. */
    uint32_t distance_ms;     /* Delays each packet of those nodes, or else of the last node. */
    bool liar;                /* The last node is malicious. Needs at least three nodes. */
    bool run_once;            /* Users create only work that must not run twice. */
    bool admission;           /* An unreliable webhook mutates all pods. */
    bool replicas;            /* Users create only replicated volumes and their pods. */
    bool slow;                /* Pods with leases run on slow nodes, without other faults. */
    bool csi;                 /* The only workloads use the volumes of CSI drivers. */
    bool on_demand;           /* The only workload is a Deployment that scales to zero. */
    bool cards;               /* Pods that share GPUs. */
    bool models;              /* More models than GPUs, and a Job. */
    bool gangs;               /* Gangs compete with each other and with pods that stop slowly. */
    bool blips;               /* Short disturbances alternate with deaths and edits. */
    bool queue;               /* Jobs wait in a full cluster. */
    bool edits;               /* Users edit workloads and nodes, and leave rollouts stuck. */
    bool rollouts;            /* Rollouts lose their coordinators, and are partitioned. */
    bool history;             /* Clients race for a few objects, and no pods run. */
    uint32_t cron_runs;       /* If nonzero, the only workload is a CronJob with this many runs. */
    bool cron_forbids;        /* The CronJob of `cron_runs` has concurrencyPolicy: Forbid. */
    bool linger;              /* Some pods take seconds to terminate. */
    bool no_api;              /* Nodes run no API, and users write to the cores. */
    bool trace;               /* Print all trace lines and faults to stdout. */
    bool any_wording;         /* No check requires a message to have certain words. */
    struct script *script;    /* A scenario that replaces random users and faults, or NULL. */
    FILE *csv, *svg;          /* Outputs for measurements; may be NULL. */
};

struct sim_result {
    bool broken;
    char invariant[256]; /* Describes the violated invariant. */
    char details[16384]; /* Lines that show what led to it; may be empty. */
    uint64_t at_ms;      /* Virtual time of the violation. */
    uint64_t trace_hash;
    uint64_t steps, datagrams, datagram_bytes, streams, stream_bytes, faults, writes_acknowledged,
        pods_started;
    uint64_t requests; /* HTTP requests of users. */
    uint64_t virtual_ms;
    uint64_t settled_ms; /* Time from the last fault to convergence. */
};

void sim_run(const struct sim_options *options, struct sim_result *ret_result);
/* Like `sim_run`, but in a child process, so that a failed assertion in the core is reported as a
 * violation. */
void sim_run_in_child(const struct sim_options *options, struct sim_result *ret_result);

/* Returns true if two violations are of the same invariant, whatever nodes and objects they name.
 */
bool sim_same_kind(const char *a, const char *b);

/* Searches for a smaller run that violates the same invariant, and updates `*options`. Tries fewer
 * fault kinds, nodes, seconds or writes, and nearby seeds. Makes at most about 200 runs. */
void sim_shrink(struct sim_options *options, struct sim_result *result);

/* Runs `shoal-sim`. Returns 0 on success, 1 on a violation, or 2 on a usage
 * error. */
int sim_main(int argc, char **argv);

#endif
