/* Receives the agent's table (ingress/feed.h), and removes entries that a new full table lacks. */
#ifndef SHOAL_INGRESS_PROCESS_TABLE_H
#define SHOAL_INGRESS_PROCESS_TABLE_H

#include <uv.h>

#include "ingress/feed.h"

struct table;

/* Applies an entry; an empty value removes it. Returns false if it is malformed. */
typedef bool table_set_fn(void *context, struct bytes key, struct bytes value);

struct table_handlers {
    struct {
        table_set_fn *set; /* NULL to ignore this kind. */
        void *context;
    } kinds[INGRESS_KINDS_COUNT];
    void *context;
    void (*applied)(void *context);    /* All received entries have been applied. */
    void (*full_table)(void *context); /* A full table has been applied. */
};

/* Takes ownership of the listening socket. One agent is connected at a time. */
struct table *table_new(uv_loop_t *loop, int listen_fd, const struct table_handlers *handlers);
/* Disconnects the agent and stops listening. The current entries stay in effect. */
void table_stop(struct table *table);
/* Sends frames to the agent, if one is connected. */
void table_send(struct table *table, struct bytes frames);

#endif
