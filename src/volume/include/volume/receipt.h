/*
 * The receipt that a node keeps when it has sent a volume to another node: DATA_DIR/volumes/NAME/
 * receipt. It says that the data has not been used since it was read with this digest. Together
 * with a binding that shows the move as complete, it proves that the copy here is no longer needed.
 */
#ifndef SHOAL_VOLUME_RECEIPT_H
#define SHOAL_VOLUME_RECEIPT_H

#include <stdbool.h>
#include <stdint.h>

#include "base/error.h"

struct volume_receipt {
    uint64_t digest;   /* dirtree/stream.h */
    uint32_t revision; /* of the binding that asked for the move */
};

/* Stores the receipt durably. The volume must not have one. */
int volume_receipt_write(const char *data_dir, const char *name,
                         const struct volume_receipt *receipt, struct error *error);
/* False: there is none. Cheap. */
bool volume_receipt_read(const char *data_dir, const char *name,
                         struct volume_receipt *ret_receipt);
/* Removes the receipt durably. Must succeed before the data is used or replaced. Cheap if there is
 * none. */
int volume_receipt_revoke(const char *data_dir, const char *name, struct error *error);

#endif
