/* Fuzzes the decoder of path probes. Whatever it accepts must survive encoding and decoding. */
#include "network/path_probe.h"
#include "base/assert.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    uint8_t storage[PATH_PROBE_BYTES_MAX];
    struct path_probe probe, again;
    if (!path_probe_decode((struct bytes){data, size}, &probe))
        return 0;
    const struct bytes encoded = path_probe_encode(&probe, storage);
    ASSERT(encoded.size_bytes == size && path_probe_decode(encoded, &again));
    ASSERT(again.is_response == probe.is_response && again.direct_fails == probe.direct_fails &&
           again.token == probe.token);
    return 0;
}
