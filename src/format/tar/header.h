/* Reads the 512-byte header of each archive member, and the pax records before it
 * (pax(1), "ustar Interchange Format"). */
#ifndef SHOAL_TAR_HEADER_H
#define SHOAL_TAR_HEADER_H

#include <stddef.h>
#include <stdint.h>

#include "tar/writer.h"

#define TAR_BLOCK_BYTES       512
#define TAR_PATH_BYTES_MAX    4096 /* PATH_MAX */
#define TAR_RECORDS_BYTES_MAX (3 * TAR_PATH_BYTES_MAX)
#define TAR_RECORDS           'x' /* The type of a member that holds pax records. */

struct tar_entry {
    char type; /* An `enum tar_type`, or another writer's type. */
    uint32_t mode;
    uint32_t uid, gid;
    uint64_t size_bytes;
    int64_t mtime_s;
    char path[TAR_PATH_BYTES_MAX];
    char link[TAR_PATH_BYTES_MAX];
};

/* Returns the padding from the end of a member to the next block. */
size_t tar_padding_bytes(uint64_t size_bytes);

/* Changes the type in a header and updates its checksum. */
void tar_set_type(uint8_t block[static TAR_BLOCK_BYTES], enum tar_type type);

/* Returns false if the block is not a header. A block of zeros yields type 0. */
bool tar_read_header(const uint8_t block[static TAR_BLOCK_BYTES], struct tar_entry *ret_entry);
/* Applies pax records to the entry that follows them. Returns false if they are malformed. */
bool tar_read_records(const char *records, size_t size_bytes, struct tar_entry *entry);

#endif
