/* Fuzzes tar headers and pax records. */
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include "base/assert.h"
#include "src/format/tar/header.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static struct tar_entry entry;
    for (; size >= TAR_BLOCK_BYTES; data += TAR_BLOCK_BYTES, size -= TAR_BLOCK_BYTES)
        if (tar_read_header(data, &entry) && entry.type != 0)
            ASSERT(memchr(entry.path, '\0', sizeof(entry.path)) != NULL);
    if (tar_read_records((const char *)data, size, &entry))
        ASSERT(memchr(entry.link, '\0', sizeof(entry.link)) != NULL);
    return 0;
}
