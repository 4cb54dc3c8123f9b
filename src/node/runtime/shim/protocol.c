#include "src/node/runtime/shim/protocol.h"

#include <string.h>

#include <arpa/inet.h>

#include "base/assert.h"
#include "src/node/runtime/codecs.h"

void shim_frame_encode(const struct shim_message *message, struct buf *ret_frame)
{
    uint32_t header = 0;
    buf_init(ret_frame, SHIM_FRAME_BYTES_MAX);
    buf_append(ret_frame, &header, SHIM_HEADER_BYTES);
    shim_message_encode(message, ret_frame);
    ASSERT(!ret_frame->overflowed);
    header = htonl((uint32_t)(ret_frame->size_bytes - SHIM_HEADER_BYTES));
    memcpy(ret_frame->data, &header, SHIM_HEADER_BYTES);
}

size_t shim_frame_size(const uint8_t header[static SHIM_HEADER_BYTES])
{
    uint32_t size_bytes;
    memcpy(&size_bytes, header, SHIM_HEADER_BYTES);
    return ntohl(size_bytes);
}

bool shim_frame_decode(struct bytes payload, struct arena *arena, struct shim_message *ret_message)
{
    return shim_message_decode(payload, arena, ret_message) != CODEC_MALFORMED;
}
