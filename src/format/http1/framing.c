#include "http1/framing.h"

#include "base/ascii.h"

/* Parser states for a chunked body. */
enum {
    CHUNK_SIZE,
    CHUNK_EXTENSION,
    CHUNK_SIZE_LF,
    CHUNK_DATA,
    CHUNK_DATA_CR,
    CHUNK_DATA_LF,
    TRAILER_BEGIN, /* Start of a line. An empty line ends the body. */
    TRAILER_NAME,
    TRAILER_VALUE,
    TRAILER_LF,
    LAST_LF,
};

/* Allows chunks of up to 2^60 bytes. */
#define SIZE_DIGITS_MAX 15
/* Limit on the extensions of one chunk, as in Go. */
#define EXTENSION_BYTES_MAX 4096

void http1_framing_init(struct http1_framing *framing, const struct http1_head *head)
{
    *framing = (struct http1_framing){
        .body = head->body,
        .left_bytes = head->body == HTTP1_BODY_SIZED ? head->body_bytes : 0,
        .is_lenient = head->is_lenient,
        .done = head->body == HTTP1_BODY_NONE,
    };
}

static bool take_size(struct http1_framing *framing, uint8_t byte)
{
    int digit = hex_digit_value(byte);
    if (digit >= 0 && framing->digits < SIZE_DIGITS_MAX) {
        framing->left_bytes = 16 * framing->left_bytes + (uint64_t)digit;
        framing->digits++;
        return true;
    }
    bool extends = framing->is_lenient && (byte == ';' || byte == ' ');
    framing->state = extends ? CHUNK_EXTENSION : CHUNK_SIZE_LF;
    return (byte == '\r' || extends) && framing->digits > 0;
}

static bool take_trailer(struct http1_framing *framing, uint8_t byte)
{
    if (++framing->trailers_bytes > HTTP1_TRAILERS_BYTES_MAX)
        return false;
    if (framing->state == TRAILER_BEGIN && byte == '\r') {
        framing->state = LAST_LF;
        return true;
    }
    if (framing->state == TRAILER_VALUE) {
        if (byte == '\r')
            framing->state = TRAILER_LF;
        return byte == '\r' || byte == '\t' || (byte >= ' ' && byte != 0x7f);
    }
    bool ends = byte == ':' && framing->state == TRAILER_NAME;
    framing->state = ends ? TRAILER_VALUE : TRAILER_NAME;
    return ends || (byte > ' ' && byte < 0x7f && byte != ':');
}

/* Consumes one byte that is not chunk data. */
static bool take_byte(struct http1_framing *framing, uint8_t byte)
{
    switch (framing->state) {
    case CHUNK_SIZE:
        return take_size(framing, byte);
    case CHUNK_EXTENSION:
        if (byte == '\r')
            framing->state = CHUNK_SIZE_LF;
        return byte != '\n' && ++framing->extension_bytes <= EXTENSION_BYTES_MAX;
    case CHUNK_SIZE_LF:
        framing->extension_bytes = 0;
        framing->state = framing->left_bytes > 0 ? CHUNK_DATA : TRAILER_BEGIN;
        framing->digits = 0;
        return byte == '\n';
    case CHUNK_DATA_CR:
        framing->state = CHUNK_DATA_LF;
        return byte == '\r';
    case CHUNK_DATA_LF:
        framing->state = CHUNK_SIZE;
        return byte == '\n';
    case TRAILER_LF:
        framing->state = TRAILER_BEGIN;
        return byte == '\n';
    case LAST_LF:
        framing->done = true;
        return byte == '\n';
    default:
        return take_trailer(framing, byte);
    }
}

static size_t take_data(struct http1_framing *framing, size_t size_bytes)
{
    size_t taken_bytes = size_bytes < framing->left_bytes ? size_bytes : framing->left_bytes;
    framing->left_bytes -= taken_bytes;
    framing->data_bytes += taken_bytes;
    return taken_bytes;
}

bool http1_framing_take(struct http1_framing *framing, struct bytes data, size_t *ret_size_bytes)
{
    return http1_framing_decode(framing, data, NULL, NULL, ret_size_bytes);
}

static void put(struct buf *out, const uint8_t *data, size_t size_bytes)
{
    if (out != NULL)
        buf_append(out, data, size_bytes);
}

bool http1_framing_decode(struct http1_framing *framing, struct bytes data, struct buf *out,
                          struct buf *trailers, size_t *ret_size_bytes)
{
    size_t at = 0;
    if (framing->body == HTTP1_BODY_TO_END) {
        at = data.size_bytes;
    } else if (framing->body == HTTP1_BODY_SIZED) {
        at = take_data(framing, data.size_bytes);
        framing->done = framing->left_bytes == 0;
    }
    put(out, data.data, at);
    while (framing->body == HTTP1_BODY_CHUNKED && !framing->done && at < data.size_bytes) {
        if (framing->state != CHUNK_DATA) {
            bool in_trailers = framing->state >= TRAILER_BEGIN && framing->state < LAST_LF;
            if (!take_byte(framing, data.data[at++]))
                return false;
            if (in_trailers && framing->state != LAST_LF)
                put(trailers, &data.data[at - 1], 1);
            continue;
        }
        size_t taken_bytes = take_data(framing, data.size_bytes - at);
        put(out, data.data + at, taken_bytes);
        at += taken_bytes;
        if (framing->left_bytes == 0)
            framing->state = CHUNK_DATA_CR;
    }
    *ret_size_bytes = at;
    return true;
}
