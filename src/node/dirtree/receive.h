/* Helpers for receiving a directory tree, either whole as a stream or as a delta. */
#ifndef SHOAL_DIRTREE_RECEIVE_H
#define SHOAL_DIRTREE_RECEIVE_H

#include "os/space.h"
#include "src/node/dirtree/record.h"

#define INODE_BYTES 4096 /* Disk space assumed for each entry. */

struct space_check {
    int fd; /* Any file on the disk. */
    enum space_level free_level;
    uint64_t allowance_bytes; /* May be written before the next check. Start with 0. */
};

/* Fails with ERROR_NO_SPACE if too little of the disk would be free after `size_bytes` more. */
int space_check_ahead(const struct space_check *check, uint64_t size_bytes, struct error *error);
/* Counts written data, and fails with ERROR_NO_SPACE if too little of the disk is free. */
int space_check_add(struct space_check *check, uint64_t written_bytes, struct error *error);

/* Like `dirtree_receive`, but reads from `in`, and nothing beyond the end record. */
int receive_records(struct record_reader *in, const struct dirtree_receive_options *options,
                    uint64_t *ret_digest);

#endif
