/* The logs of many containers as one, in the order of their lines' times. Each has a stream of its
 * own from its node, by way of the agent that is asked. */
#ifndef SHOAL_CLI_LOG_MERGE_H
#define SHOAL_CLI_LOG_MERGE_H

#include "cli_internal.h"
#include "client.h"

struct log_merge_options {
    const char *namespace_name;
    const char *query; /* "tailLines=5&": what is asked of each */
    bool follow, timestamps;
    bool prefix; /* "[pod/web-0/main] " before each line */
};

struct log_merge;

/* The options' texts must outlive it. */
struct log_merge *log_merge_new(struct cli *cli, struct client *client,
                                const struct log_merge_options *options);
/* Before client_free(). */
void log_merge_free(struct log_merge *merge);

/* Begins a container's log. One that is known goes on where it broke off, if it did. */
void log_merge_add(struct log_merge *merge, const char *pod, const char *container);
/* Writes what comes, for so long, or until nothing more can come. */
void log_merge_run(struct log_merge *merge, uint32_t duration_ms);
/* Some may still write. */
bool log_merge_is_live(const struct log_merge *merge);
/* None could be read. */
bool log_merge_has_failed(const struct log_merge *merge);

#endif
