/*
 * Problems of a node: conditions that need an operator's attention, such as a full disk or a wrong
 * clock (docs/adr/0069). A node publishes its problems in its node status, so that every node can
 * report them without asking it. They are read from struct brain_member.
 */
#ifndef SHOAL_PROBLEMS_H
#define SHOAL_PROBLEMS_H

#include "base/limit.h"
#include "shoal/brain.h"

enum problem_level {
    PROBLEM_WARNING, /* everything works, but needs attention */
    PROBLEM_ERROR,   /* something does not work now */
};

/* Sets this node's problem `reason`, or clears it if `message` is NULL or empty. `reason` is a
 * string literal in CamelCase, and becomes the type of a Node condition. `message` says what is
 * wrong and what to do; it is copied, up to WIRE_PROBLEM_MESSAGE_BYTES_MAX bytes.
 *
 * May be called at any time, also from a visitor. Returns whether anything changed; if so,
 * brain_deadline is due and the next step publishes the change. */
bool brain_set_problem(struct brain *brain, const char *reason, enum problem_level level,
                       const char *message);

/* Sets the core's entries of `limits`. O(namespaces + Services). */
void brain_measure_limits(const struct brain *brain, struct limits *limits);

#endif
