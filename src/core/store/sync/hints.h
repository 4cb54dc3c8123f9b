/* Handles incoming hints. store/sync.h declares the sending side. */
#ifndef SHOAL_STORE_SYNC_HINTS_H
#define SHOAL_STORE_SYNC_HINTS_H

#include "src/core/store/store_internal.h"
#include "store/sync.h"

/* Appends a `want` for up to eight hinted records that are missing and were not requested
 * recently. */
void hints_take(struct store *store, struct instant now, const struct wire_summaries *summaries,
                struct buf *datagram);
void hints_free(struct store *store);

#endif
