/* Internal interfaces of the anti-entropy exchange. */
#ifndef SHOAL_STORE_SYNC_EXCHANGE_H
#define SHOAL_STORE_SYNC_EXCHANGE_H

#include "src/core/store/sync/items.h"

/* ---- sync.c: writes records to a stream, up to the size limit of a response */

struct response {
    struct store *store;
    struct buf *stream;
    size_t end_bytes; /* The stream size at which the response is full. */
    bool truncated;
};

struct response response_begin(struct store *store, struct buf *stream);
void response_put(struct response *response, const struct item *item);
/* Appends a digest with `more` set if the response was truncated. */
void response_end(const struct response *response);

/* ---- compare.c: sends and requests missing records */

void compare_summaries(struct store *store, const struct wire_summaries *summaries,
                       struct buf *stream);
void compare_leaf_summaries(struct store *store, const struct wire_leaf_summaries *summaries,
                            struct buf *stream);

#endif
