/* Resolves a pod, workload or label selector to the containers whose logs are printed. */
#ifndef SHOAL_CLI_PODS_LOGS_SELECTION_H
#define SHOAL_CLI_PODS_LOGS_SELECTION_H

#include <stdio.h>

#include "model/kind.h"
#include "src/cli/arguments.h"
#include "src/cli/client/client.h"

/* The log of one container. All strings are owned. */
struct logs_item {
    char *pod, *uid, *container;
    /* For an archived log, the query that selects it, such as "archive=1-ab&node=0f&". Otherwise
     * "". */
    char *archive;
    int64_t started_wall_ms; /* For an archived log. */
    bool is_live;            /* Its node has confirmed that the log is not archived. */
};

struct logs_selection {
    const char *namespace_name;
    const char *container; /* NULL selects all regular containers. */
    bool all_containers;   /* Include init and ephemeral containers. */
    /* Set exactly one of `pod`, `kind` with `name`, or `selector`. */
    const char *pod;
    const struct model_kind_info *kind; /* A workload or Service. */
    const char *name;
    const char *selector; /* A label selector. */
    long tail;            /* Default for --tail; -1 for all lines. */
    long count_max;
    /* Filled in by logs_select(). */
    struct logs_item *items;
    size_t count, capacity;
    bool is_finished; /* All pods have finished and no new ones will appear. */
};

/* Parses "web-0", "pod/web-0" or "deployment/web". */
int logs_selection_parse(struct logs_selection *selection, const char *typed, struct error *error);
/* Refreshes `items`. Fails with ERROR_NOT_FOUND if the object is missing or has no pods, and with
 * ERROR_LIMIT if there are too many containers. */
int logs_select(struct client *client, struct logs_selection *selection, struct error *error);
/* Adds an item, unless the selection has another container's name. Copies the strings. */
void logs_selection_add(struct logs_selection *selection, const char *pod, const char *uid,
                        const char *container, const char *archive, int64_t started_wall_ms);
/* Fails with ERROR_LIMIT if the selection has too many current containers. */
int logs_selection_check_count(const struct logs_selection *selection, struct error *error);
void logs_item_fini(struct logs_item *item);
void logs_selection_fini(struct logs_selection *selection);

/* ---- logs_history.c */
/* Like logs_select(), but adds the logs of deleted pods and earlier restarts, oldest first. `query`
 * has the time range. Warns on `err` about the nodes that did not respond. */
int logs_select_history(struct client *client, struct logs_selection *selection, const char *query,
                        FILE *err, struct error *error);

#endif
