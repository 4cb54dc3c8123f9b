/* Fuzzes what exec and port-forward clients send after the upgrade: WebSocket frames if the first
 * byte is even, and SPDY otherwise. Checks that reading terminates, and gives the same result for
 * whole and byte-by-byte input. */
#include "base/assert.h"
#include "base/hash.h"
#include "base/memory.h"
#include "spdy/spdy.h"
#include "websocket/websocket.h"

struct seen {
    uint64_t hash;
    int result;
};

static void mix(struct seen *seen, struct bytes data)
{
    for (size_t i = 0; i < data.size_bytes; i++)
        seen->hash = hash64(&data.data[i], 1, seen->hash);
}

static struct seen read_websocket(struct bytes input, size_t step)
{
    struct websocket_reader *reader = MEM_NEW(struct websocket_reader);
    struct seen seen = {.result = 0};
    reader->from_client = true;
    while (input.size_bytes > 0 && seen.result >= 0) {
        struct bytes piece = {input.data, step < input.size_bytes ? step : input.size_bytes};
        struct websocket_part part;
        input.data += piece.size_bytes;
        input.size_bytes -= piece.size_bytes;
        while ((seen.result = websocket_read(reader, &piece, &part)) > 0) {
            ASSERT(part.data.size_bytes <= WEBSOCKET_PART_BYTES_MAX);
            mix(&seen, part.data);
        }
    }
    mem_free(reader);
    return seen;
}

static struct seen read_spdy(struct bytes input, size_t step)
{
    struct spdy *spdy = spdy_new();
    struct seen seen = {.result = 0};
    while (input.size_bytes > 0 && seen.result >= 0) {
        struct bytes piece = {input.data, step < input.size_bytes ? step : input.size_bytes};
        struct spdy_event event;
        input.data += piece.size_bytes;
        input.size_bytes -= piece.size_bytes;
        while ((seen.result = spdy_read(spdy, &piece, &event)) > 0) {
            mix(&seen, event.data);
            (void)spdy_header(&event, "streamtype");
        }
    }
    spdy_free(spdy);
    return seen;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size_bytes);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size_bytes)
{
    if (size_bytes == 0)
        return 0;
    struct seen (*read)(struct bytes, size_t) = data[0] % 2 == 0 ? read_websocket : read_spdy;
    const struct bytes input = {data + 1, size_bytes - 1};
    struct seen whole = read(input, SIZE_MAX), bytes = read(input, 1);
    ASSERT(whole.result == bytes.result && whole.hash == bytes.hash);
    return 0;
}
