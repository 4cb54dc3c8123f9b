/* Problems of a node: conditions that need an operator's attention, such as a full disk or a wrong
 * clock (docs/adr/0069). A node publishes its problems in its node status, so that any node can
 * report them without querying it. Read them with `core_member_details`. */
#ifndef SHOAL_PROBLEMS_H
#define SHOAL_PROBLEMS_H

#include "base/limit.h"
#include "shoal/core.h"

enum problem_level {
    PROBLEM_WARNING, /* Everything works, but something needs attention. */
    PROBLEM_ERROR,   /* Something does not work now. */
};

struct core_problem {
    const char *reason; /* A string literal in CamelCase; the type of a Node condition. */
    enum problem_level level;
    /* What is wrong and what to do; "" clears the problem. */
    char message[WIRE_PROBLEM_MESSAGE_BYTES_MAX + 1];
    char subjects[WIRE_PROBLEM_SUBJECTS_BYTES_MAX + 1]; /* See base/status/subjects.h. */
};

/* Builds the problem of an EVENT_PROBLEM. `message` may be NULL, and is truncated if necessary. */
struct core_problem core_problem_of(const char *reason, enum problem_level level,
                                    const char *message);
/* Returns this node's problem `reason`, whose message is empty if the node does not have it. */
struct core_problem core_problem(const struct core *core, const char *reason);
bool core_problem_equal(const struct core_problem *a, const struct core_problem *b);

/* Sets the core's entries of `limits`. O(namespaces + Services). */
void core_measure_limits(const struct core *core, struct limits *limits);

#endif
