/* After sending a volume to another node, a node writes a receipt to DATA_DIR/volumes/NAME/receipt.
 * The receipt holds the digest of the sent data, and exists only while that data stays unused. Once
 * the binding shows the move as complete, the receipt proves that the local copy can be deleted.
 * It also reveals an outdated binding, which a node has after a restart on a full disk. */
#ifndef SHOAL_VOLUME_RECEIPT_H
#define SHOAL_VOLUME_RECEIPT_H

#include <stdbool.h>
#include <stdint.h>

#include "base/error.h"
#include "base/time.h"

struct volume_receipt {
    uint64_t digest;                 /* Digest of the sent data (dirtree/stream.h). */
    uint32_t revision;               /* Revision of the binding that requested the move. */
    wall_ms_t claim_created_wall_ms; /* Identifies the PVC, since each has its own revisions. */
};

/* Stores the receipt durably. The volume must not have one already. */
int volume_receipt_write(const char *data_dir, const char *name,
                         const struct volume_receipt *receipt, struct error *error);
/* Returns false if there is no receipt. Does not block for long. */
bool volume_receipt_read(const char *data_dir, const char *name,
                         struct volume_receipt *ret_receipt);
/* Removes the receipt durably. This must succeed before the data is used or replaced. It is fast if
 * there is no receipt. */
int volume_receipt_revoke(const char *data_dir, const char *name, struct error *error);

#endif
