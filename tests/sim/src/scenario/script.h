/* Scenario files, which have one statement per line. Virtual time passes only in `run` and `await`.
 * A file is parsed once and run for many seeds. The comment on each verb lists the fields that it
 * uses. */
#ifndef SHOAL_SIM_SCENARIO_SCRIPT_H
#define SHOAL_SIM_SCENARIO_SCRIPT_H

#include "tests/sim/src/sim.h"

#define SCRIPT_STATEMENTS_MAX 512
#define SCRIPT_SETS_MAX       3
#define SCRIPT_RANGES_MAX     8

enum script_verb {
    SCRIPT_START,     /* Uses `sets[0]`. */
    SCRIPT_INTRODUCE, /* Uses `sets[0]`. */
    SCRIPT_KILL,
    SCRIPT_POWER_OFF,
    SCRIPT_RESTART,
    SCRIPT_STALL,     /* Uses `sets[0]` and `ms`. */
    SCRIPT_PARTITION, /* Uses `sets`. */
    SCRIPT_ONE_WAY,
    SCRIPT_BRIDGE, /* Partitions sets[0] from sets[1]; sets[2] reaches both. */
    SCRIPT_HEAL,
    SCRIPT_LOSS,     /* `number` is the loss in ppm. */
    SCRIPT_ABSENCES, /* `count` is the number of rounds. */
    SCRIPT_LINKS,    /* `count` is the number of rounds. */
    SCRIPT_RELAYS,   /* `count` is the number of rounds. */
    SCRIPT_TURNOVER, /* `count` is the number of rounds. */
    SCRIPT_JOINS,    /* `count` is the number of rounds. */
    SCRIPT_NO_SEEDS,
    SCRIPT_SHIFT_ADDRESSES,
    SCRIPT_RUN,     /* Uses `ms`. */
    SCRIPT_AWAIT,   /* Uses `condition`, `sets[0]`, `ms` and `median_ms`. */
    SCRIPT_UPDATES, /* Writes `count` updates of `number` bytes, one every `ms`. */
    SCRIPT_APPLY,   /* `count` is the number of replicas. */
    SCRIPT_APPS,    /* Creates `count` applications of `number` replicas. */
    SCRIPT_ROLL,    /* Updates `count` applications. */
    SCRIPT_EXTRAS,
    SCRIPT_CHANGE_EXTRAS,
    SCRIPT_CHECK,
    SCRIPT_RESET,
    SCRIPT_EXPECT, /* Uses `metric`, `comparison` and `value`. */
    SCRIPT_REPEAT, /* Uses `count`; `jump` is the matching `end`. */
    SCRIPT_END,    /* `jump` is the matching `repeat`. */
};

enum script_condition {
    SCRIPT_AGREED,       /* Every running node sees exactly the running nodes as alive. */
    SCRIPT_FIRST_DEAD,   /* At least one node considers all of the set's nodes dead. */
    SCRIPT_ALL_DEAD,     /* All other nodes consider the set's nodes dead. */
    SCRIPT_RESTART_SEEN, /* All other nodes know that the set's nodes have restarted. */
    SCRIPT_DELIVERED,    /* Every running node has every update. */
    SCRIPT_SETTLED,      /* All nodes agree, with one Ready pod per slot. */
};

struct script_set {
    struct {
        uint32_t first, last;
    } ranges[SCRIPT_RANGES_MAX];
    uint32_t ranges_count;
    uint32_t random_count; /* Pick this many random nodes; 0 to use `ranges`. */
    bool all, same;        /* `same` reuses the last random selection. */
};

struct script_statement {
    uint32_t line;
    enum script_verb verb;
    enum script_condition condition;
    struct script_set sets[SCRIPT_SETS_MAX];
    uint32_t sets_count;
    uint64_t ms, median_ms;
    uint64_t count, number;
    char metric[32];
    char comparison; /* '<' at most, '>' at least, '=' equal. */
    double value;
    uint32_t jump;
    /* Results of all runs: milliseconds for `await`, or the metric for `expect`. */
    double *measures;
    size_t measures_count, measures_capacity;
};

struct script {
    const char *path;
    uint32_t nodes;
    struct script_statement statements[SCRIPT_STATEMENTS_MAX];
    uint32_t statements_count;
};

/* Parses a scenario file. Returns NULL after printing "FILE:LINE: error" to stderr. */
struct script *script_load(const char *path);
void script_free(struct script *script);
/* Prints the measurements of each statement. Returns false if a median exceeds its limit. */
bool script_report(struct script *script);

struct sim;
void script_run(struct sim *sim, struct script *script);

#endif
