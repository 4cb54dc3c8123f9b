/* Lets a project be deployed without its secret values, by keeping those that the cluster has.
 *
 * A stored value replaces a whole variable of a container, or the contents of a declared secret. It
 * is never interpolated, because whoever can write the project's Secrets could then choose the
 * images, paths and settings of the next user's deployment.
 *
 * Within a service, each value has an ID: the name of a variable, COMPOSE_VALUE_COMMAND, or
 * COMPOSE_VALUE_SECRET followed by the base name of a Secret. Its *record* says where it came from:
 * - "from" lists the variables of the user that went into it;
 * - "form" identifies the expression in the Compose file;
 * - "file" is the `env_file` that defined it;
 * - "label" describes a value that is not a variable. */
#ifndef SHOAL_COMPOSE_STORED_VALUES_H
#define SHOAL_COMPOSE_STORED_VALUES_H

#include "compose/project.h"

/* The name of a variable cannot contain "=". */
#define COMPOSE_VALUE_COMMAND "=command"
#define COMPOSE_VALUE_SECRET  "=secret/"
/* Starts the names of the variables that carry the private parts of commands. */
#define COMPOSE_ARGUMENT_PREFIX "COMPOSE_ARG_"

struct compose_stored {
    /* Maps the base name of each deployed workload to its values by ID, in the container's order.
     * Each has a "value": a string, or the `data` of a Secret. A variable that is not in a Secret
     * has "isPlain". A value has no "record" if version 0.4.0 has stored it. */
    json_t *services;
    const json_t *selected; /* Its keys are the base names of the workloads to deploy. */
    const json_t *unset;    /* Lists the variables whose stored values must not be kept. */
};

/* Completes the model of a project that was loaded with `awaits_stored`. Call it once, and then
 * convert the project again. Returns 0, or -1 after printing what is still missing.
 *
 * Each conversion describes the values of a service in its `values`, by ID. An entry has the
 * "record" to store, and "unset" lists the variables that it needs and lacks. "isKept" marks a
 * stored value, and "isBorrowed" one that is stored for another service. "isFile" marks a secret
 * that was read from a local file. */
int compose_project_keep_stored(struct compose_project *project,
                                const struct compose_stored *stored);

/* Returns the first of the variables in `unset` that went into the stored `value`, or NULL. Without
 * a record, any of them may have. Skips those in `ignored`. */
const char *compose_stored_lacking(const json_t *value, const json_t *unset, const json_t *ignored);

#endif
