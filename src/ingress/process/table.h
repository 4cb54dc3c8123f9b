/* Receives the agent's table (ingress/feed.h), and removes entries that a new full table lacks. */
#ifndef SHOAL_INGRESS_PROCESS_TABLE_H
#define SHOAL_INGRESS_PROCESS_TABLE_H

#include <uv.h>

#include "ingress/feed.h"

struct table;

struct table_handlers {
    void *context;
    /* Applies an entry; an empty value removes it. Also gets the INGRESS_END of a full table, after
     * the entries that it lacks have been removed. Returns false if the entry is malformed. */
    bool (*set)(void *context, const struct ingress_frame *frame);
    void (*take_file)(void *context, int fd); /* The agent has passed a descriptor. */
    /* All received entries have been set. Returns false if one turned out to be malformed. */
    bool (*applied)(void *context);
    void (*full_table)(void *context); /* A full table has been applied. */
};

/* Takes ownership of the listening socket. One agent is connected at a time. */
struct table *table_new(uv_loop_t *loop, int listen_fd, const struct table_handlers *handlers);
/* Disconnects the agent and stops listening. The current entries stay in effect. */
void table_stop(struct table *table);
bool table_has_agent(const struct table *table);
/* Sends frames to the agent, if one is connected. */
void table_send(struct table *table, struct bytes frames);

#endif
