/* Merges the logs of many containers in timestamp order. Each log is a separate stream that the
 * agent relays from the container's node. */
#ifndef SHOAL_CLI_PODS_LOG_MERGE_H
#define SHOAL_CLI_PODS_LOG_MERGE_H

#include "src/cli/cli_internal.h"
#include "src/cli/client/client.h"
#include "src/cli/pods/logs_selection.h"

struct log_merge_options {
    const char *namespace_name;
    const char *query; /* Sent with each request, such as "tailLines=5&". */
    bool follow, timestamps;
    size_t archives_max; /* Archived logs that are read at a time. */
    bool prefix;         /* Start each line with "[pod/web-0/main] ". */
};

struct log_merge;

/* The strings in `options` must outlive the merge. */
struct log_merge *log_merge_new(struct cli *cli, struct client *client,
                                const struct log_merge_options *options);
/* Must be called before client_free(). */
void log_merge_free(struct log_merge *merge);

/* Starts streaming a container's log. If the container was already added, resumes its stream if
 * that broke. Add archived logs in the order in which they began, and only once. Their lines are
 * in order unless more than `archives_max` of them overlap in time. */
void log_merge_add(struct log_merge *merge, const struct logs_item *item);
/* Prints incoming lines for `duration_ms`, or until all streams have closed. */
void log_merge_run(struct log_merge *merge, uint32_t duration_ms);
/* Returns true if any stream is still open, or has yet to be opened. */
bool log_merge_is_live(const struct log_merge *merge);
/* Returns true if no log could be read. */
bool log_merge_has_failed(const struct log_merge *merge);

#endif
