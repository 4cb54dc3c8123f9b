/* A node writes a receipt, DATA_DIR/volumes/NAME/receipt, after it sends a volume to another node.
 * The receipt states that the data has not been used since it was read with this digest. Together
 * with a binding that shows the move as complete, it proves that the local copy is no longer
 * needed. */
#ifndef SHOAL_VOLUME_RECEIPT_H
#define SHOAL_VOLUME_RECEIPT_H

#include <stdbool.h>
#include <stdint.h>

#include "base/error.h"

struct volume_receipt {
    uint64_t digest;   /* See dirtree/stream.h. */
    uint32_t revision; /* Revision of the binding that requested the move. */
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
