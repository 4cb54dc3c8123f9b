/* Fuzzes tar headers and pax records. */
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include "base/assert.h"
#include "header.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static struct tar_entry entry;
    uint8_t block[TAR_BLOCK_BYTES];
    char records[TAR_RECORDS_BYTES_MAX];
    for (; size >= sizeof(block); data += sizeof(block), size -= sizeof(block))
        if (tar_read_header(data, &entry) && entry.type != 0) {
            ASSERT(memchr(entry.path, '\0', sizeof(entry.path)) != NULL);
            tar_write_header(&entry, block);
            ASSERT(tar_read_header(block, &entry));
        }
    if (tar_read_records((const char *)data, size, &entry)) {
        size_t size_bytes = tar_write_records(&entry, records);
        ASSERT(tar_read_records(records, size_bytes, &entry));
    }
    return 0;
}
