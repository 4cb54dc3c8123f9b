/* Fuzzes responses to a gRPC health probe. Checks that fragmentation does not change the
 * verdict. */
#include "policy/grpc_health.h"

#include <stdlib.h>

static enum grpc_health_verdict take(const uint8_t *data, size_t size_bytes, size_t piece_bytes)
{
    struct grpc_health health = {.header_bytes = 0};
    enum grpc_health_verdict verdict = GRPC_HEALTH_MORE;
    const char *message = "";
    for (size_t at = 0; at < size_bytes && verdict == GRPC_HEALTH_MORE; at += piece_bytes) {
        size_t left_bytes = size_bytes - at;
        const struct bytes piece = {data + at, left_bytes < piece_bytes ? left_bytes : piece_bytes};
        verdict = grpc_health_feed(&health, piece, &message);
    }
    return verdict;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size_bytes);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size_bytes)
{
    if (size_bytes > 0 && take(data, size_bytes, size_bytes) != take(data, size_bytes, 1))
        abort();
    return 0;
}
