/* Fuzzes the PROXY protocol parser. Checks that it needs a bounded amount of input, and that its
 * result does not depend on how the input is split into reads. */
#include "http1/proxy_protocol.h"
#include "base/assert.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct proxy_header whole, part;
    enum http1_verdict verdict = proxy_header_read((struct bytes){data, size}, &whole);
    ASSERT(verdict != HTTP1_MORE || size < PROXY_HEADER_BYTES_MAX);
    if (verdict != HTTP1_COMPLETE)
        return 0;
    ASSERT(whole.size_bytes <= size && whole.size_bytes <= PROXY_HEADER_BYTES_MAX);
    for (size_t i = 0; i < whole.size_bytes; i++)
        ASSERT(proxy_header_read((struct bytes){data, i}, &part) == HTTP1_MORE);
    ASSERT(proxy_header_read((struct bytes){data, whole.size_bytes}, &part) == HTTP1_COMPLETE);
    ASSERT(part.has_addresses == whole.has_addresses &&
           address_equal(&part.source, &whole.source) &&
           address_equal(&part.destination, &whole.destination));
    return 0;
}
