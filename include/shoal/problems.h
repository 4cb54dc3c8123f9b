/* Problems of a node: conditions that need an operator's attention, such as a full disk or a wrong
 * clock (docs/adr/0069). A node publishes its problems in its node status, so that any node can
 * report them without querying it. Read them from `struct core_member`. */
#ifndef SHOAL_PROBLEMS_H
#define SHOAL_PROBLEMS_H

#include "base/limit.h"
#include "shoal/core.h"

enum problem_level {
    PROBLEM_WARNING, /* Everything works, but something needs attention. */
    PROBLEM_ERROR,   /* Something does not work now. */
};

/* Sets this node's problem `reason`, or clears it if `message` is NULL or empty. `reason` is a
 * string literal in CamelCase, and becomes the type of a Node condition. `message` describes what
 * is wrong and what to do; it is copied, up to WIRE_PROBLEM_MESSAGE_BYTES_MAX bytes.
 *
 * May be called at any time, even from a visitor. Returns true if anything changed; `core_deadline`
 * is then due, and the next step publishes the change. */
bool core_set_problem(struct core *core, const char *reason, enum problem_level level,
                      const char *message);

/* Sets the core's entries of `limits`. O(namespaces + Services). */
void core_measure_limits(const struct core *core, struct limits *limits);

#endif
