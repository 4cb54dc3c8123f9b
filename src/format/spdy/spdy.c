#include "spdy/spdy.h"

#include <string.h>

#include <zlib.h>

#include "base/assert.h"
#include "base/big_endian.h"
#include "base/bytes.h"
#include "base/integer.h"
#include "base/memory.h"
#include "base/text.h"

#define HEAD_BYTES     8
#define CONTROL        0x80
#define VERSION        3
#define LAST           0x01
#define STREAM_MASK    0x7fffffffu
#define RESET_CANCEL   5
#define DATA_PIECE_MAX ((size_t)16 << 10)

enum type {
    TYPE_OPEN = 1,
    TYPE_ACCEPT = 2,
    TYPE_RESET = 3,
    TYPE_PING = 6,
    TYPE_GOAWAY = 7,
};

struct spdy {
    z_stream inflater, deflater;
    uint8_t head[HEAD_BYTES];
    size_t head_bytes;
    bool in_frame;
    uint32_t left_bytes;
    struct buf control; /* Body of an incomplete control frame. */
    uint8_t *block;     /* Decompressed headers, with NUL-terminated names and values. */
    struct spdy_header headers[SPDY_HEADERS_MAX];
};

/* ---- Header compression with the standard dictionary (2.6.10.1) */

static const char dictionary_words[] =
    "options|head|post|put|delete|trace|accept|accept-charset|accept-encoding|accept-language"
    "|accept-ranges|age|allow|authorization|cache-control|connection|content-base|content-enc"
    "oding|content-language|content-length|content-location|content-md5|content-range|content"
    "-type|date|etag|expect|expires|from|host|if-match|if-modified-since|if-none-match|if-ran"
    "ge|if-unmodified-since|last-modified|location|max-forwards|pragma|proxy-authenticate|pro"
    "xy-authorization|range|referer|retry-after|server|te|trailer|transfer-encoding|upgrade|u"
    "ser-agent|vary|via|warning|www-authenticate|method|get|status|200 OK|version|HTTP/1.1|ur"
    "l|public|set-cookie|keep-alive|origin";
static const char dictionary_rest[] =
    "100101201202205206300302303304305306307402405406407408409410411412413414415416417502504505"
    "203 Non-Authoritative Information204 No Content301 Moved Permanently400 Bad Request401 Una"
    "uthorized403 Forbidden404 Not Found500 Internal Server Error501 Not Implemented503 Service"
    " UnavailableJan Feb Mar Apr May Jun Jul Aug Sept Oct Nov Dec 00:00:00 Mon, Tue, Wed, Thu, "
    "Fri, Sat, Sun, GMTchunked,text/html,image/png,image/jpg,image/gif,application/xml,applicat"
    "ion/xhtml+xml,text/plain,text/javascript,publicprivatemax-age=gzip,deflate,sdchcharset=utf"
    "-8charset=iso-8859-1,utf-,*,enq=0.";

/* Builds the zlib dictionary: each of `dictionary_words` with a length prefix, and then
 * `dictionary_rest`. */
static void build_dictionary(struct buf *dictionary)
{
    for (const char *word = dictionary_words; *word != '\0'; word += *word == '|') {
        size_t length = strcspn(word, "|");
        const uint8_t number[4] = {0, 0, 0, (uint8_t)length};
        buf_append(dictionary, number, sizeof(number));
        buf_append(dictionary, word, length);
        word += length;
    }
    buf_append_text(dictionary, dictionary_rest);
}

/* Decompresses headers into `spdy->block` and returns their size, or 0 if they are invalid or too
 * large. */
static size_t decompress(struct spdy *spdy, struct bytes compressed)
{
    z_stream *stream = &spdy->inflater;
    int result = Z_OK;
    stream->next_in = (uint8_t *)(uintptr_t)compressed.data;
    stream->avail_in = (unsigned)compressed.size_bytes;
    stream->next_out = spdy->block;
    stream->avail_out = SPDY_BLOCK_BYTES_MAX;
    while (result == Z_OK && stream->avail_in > 0 && stream->avail_out > 0) {
        result = inflate(stream, Z_SYNC_FLUSH);
        if (result != Z_NEED_DICT)
            continue;
        buf_auto_t dictionary = BUF_INIT;
        build_dictionary(&dictionary);
        result = inflateSetDictionary(stream, dictionary.data, (unsigned)dictionary.size_bytes);
    }
    if (result != Z_OK || stream->avail_in > 0)
        return 0;
    return SPDY_BLOCK_BYTES_MAX - stream->avail_out;
}

/* Reads a length-prefixed string and NUL-terminates it in place, overwriting the prefix. Returns
 * NULL if it is truncated. */
static const char *read_string(uint8_t *block, size_t size_bytes, size_t *at)
{
    if (size_bytes - *at < 4)
        return NULL;
    size_t length = load_be32(block + *at);
    if (length > size_bytes - *at - 4)
        return NULL;
    char *text = (char *)block + *at;
    memmove(text, text + 4, length);
    text[length] = '\0';
    *at += 4 + length;
    return text;
}

static int read_headers(struct spdy *spdy, struct bytes compressed, struct spdy_event *event)
{
    size_t size_bytes = decompress(spdy, compressed), at = 4;
    if (size_bytes < 4 || load_be32(spdy->block) > SPDY_HEADERS_MAX)
        return -1;
    event->headers = spdy->headers;
    event->headers_count = load_be32(spdy->block);
    for (size_t i = 0; i < event->headers_count; i++) {
        spdy->headers[i].name = read_string(spdy->block, size_bytes, &at);
        spdy->headers[i].value =
            spdy->headers[i].name != NULL ? read_string(spdy->block, size_bytes, &at) : NULL;
        if (spdy->headers[i].value == NULL)
            return -1;
    }
    return 0;
}

const char *spdy_header(const struct spdy_event *event, const char *name)
{
    for (size_t i = 0; i < event->headers_count; i++)
        if (string_equal(event->headers[i].name, name))
            return event->headers[i].value;
    return NULL;
}

/* ---- Reading */

struct spdy *spdy_new(void)
{
    struct spdy *spdy = MEM_NEW(struct spdy);
    buf_auto_t dictionary = BUF_INIT;
    ASSERT(inflateInit(&spdy->inflater) == Z_OK);
    ASSERT(deflateInit(&spdy->deflater, Z_DEFAULT_COMPRESSION) == Z_OK);
    build_dictionary(&dictionary);
    ASSERT(deflateSetDictionary(&spdy->deflater, dictionary.data,
                                (unsigned)dictionary.size_bytes) == Z_OK);
    buf_init(&spdy->control, SPDY_CONTROL_BYTES_MAX);
    spdy->block = mem_alloc(SPDY_BLOCK_BYTES_MAX, 1);
    return spdy;
}

void spdy_free(struct spdy *spdy)
{
    if (spdy == NULL)
        return;
    (void)inflateEnd(&spdy->inflater);
    (void)deflateEnd(&spdy->deflater);
    buf_fini(&spdy->control);
    mem_free(spdy->block);
    mem_free(spdy);
}

/* Parses a complete control frame. Returns 1 for an event, 0 if it is ignored, or -1 on error. */
static int parse_control(struct spdy *spdy, struct spdy_event *event)
{
    const struct buf *body = &spdy->control;
    uint16_t type = (uint16_t)(spdy->head[2] << 8 | spdy->head[3]);
    if (((spdy->head[0] & 0x7f) << 8 | spdy->head[1]) != VERSION)
        return -1;
    size_t fixed_bytes = type == TYPE_OPEN ? 10 : type == TYPE_RESET || type == TYPE_GOAWAY ? 8 : 4;
    if (type != TYPE_OPEN && type != TYPE_RESET && type != TYPE_PING && type != TYPE_GOAWAY)
        return 0;
    if (body->size_bytes < fixed_bytes)
        return -1;
    event->stream = load_be32(body->data) & STREAM_MASK;
    event->last = (spdy->head[4] & LAST) != 0;
    switch ((enum type)type) {
    case TYPE_OPEN:
        event->kind = SPDY_OPEN;
        return read_headers(
                   spdy, (struct bytes){body->data + fixed_bytes, body->size_bytes - fixed_bytes},
                   event) < 0
                   ? -1
                   : 1;
    case TYPE_RESET:
        event->kind = SPDY_RESET;
        return 1;
    case TYPE_PING:
        event->kind = SPDY_PING;
        event->stream = load_be32(body->data);
        return 1;
    case TYPE_GOAWAY:
        event->kind = SPDY_GOAWAY;
        return 1;
    case TYPE_ACCEPT:
        break;
    }
    UNREACHABLE();
}

static struct bytes take_bytes(struct spdy *spdy, struct bytes *data, size_t count_max)
{
    size_t count = data->size_bytes < count_max ? data->size_bytes : count_max;
    if (count > spdy->left_bytes)
        count = spdy->left_bytes;
    struct bytes taken = {data->data, count};
    data->data += count;
    data->size_bytes -= count;
    spdy->left_bytes -= (uint32_t)count;
    return taken;
}

static bool read_head(struct spdy *spdy, struct bytes *data)
{
    while (spdy->head_bytes < HEAD_BYTES && data->size_bytes > 0) {
        spdy->head[spdy->head_bytes++] = *data->data++;
        data->size_bytes--;
    }
    if (spdy->head_bytes < HEAD_BYTES)
        return false;
    spdy->head_bytes = 0;
    spdy->in_frame = true;
    spdy->left_bytes = load_be32(spdy->head + 4) & 0xffffff;
    buf_clear(&spdy->control);
    return true;
}

int spdy_read(struct spdy *spdy, struct bytes *data, struct spdy_event *ret_event)
{
    for (;;) {
        *ret_event = (struct spdy_event){.kind = SPDY_DATA};
        if (!spdy->in_frame && !read_head(spdy, data))
            return 0;
        bool control = (spdy->head[0] & CONTROL) != 0;
        struct bytes taken = take_bytes(spdy, data, DATA_PIECE_MAX);
        spdy->in_frame = spdy->left_bytes > 0;
        if (control) {
            buf_append_bytes(&spdy->control, taken);
            if (spdy->control.overflowed)
                return -1;
            if (spdy->in_frame && data->size_bytes == 0)
                return 0;
            int result = spdy->in_frame ? 0 : parse_control(spdy, ret_event);
            if (result != 0)
                return result;
        } else if (taken.size_bytes > 0 || !spdy->in_frame) {
            ret_event->stream = load_be32(spdy->head) & STREAM_MASK;
            ret_event->data = taken;
            ret_event->last = !spdy->in_frame && (spdy->head[4] & LAST) != 0;
            return 1;
        } else {
            return 0;
        }
    }
}

/* ---- Writing */

static void append_control(struct buf *out, enum type type, size_t size_bytes)
{
    const uint8_t head[4] = {CONTROL, VERSION, 0, (uint8_t)type};
    buf_append(out, head, sizeof(head));
    buf_append_be(out, (uint32_t)size_bytes, 4);
}

void spdy_write_accept(struct spdy *spdy, uint32_t stream, struct buf *out)
{
    static uint8_t no_headers[4];
    uint8_t compressed[256];
    z_stream *deflater = &spdy->deflater;
    deflater->next_in = no_headers;
    deflater->avail_in = sizeof(no_headers);
    deflater->next_out = compressed;
    deflater->avail_out = sizeof(compressed);
    ASSERT(deflate(deflater, Z_SYNC_FLUSH) == Z_OK && deflater->avail_out > 0);
    size_t compressed_bytes = sizeof(compressed) - deflater->avail_out;
    append_control(out, TYPE_ACCEPT, 4 + compressed_bytes);
    buf_append_be(out, stream, 4);
    buf_append(out, compressed, compressed_bytes);
}

void spdy_write_data(uint32_t stream, struct bytes data, bool last, struct buf *out)
{
    ASSERT(data.size_bytes < 1 << 24);
    buf_append_be(out, stream, 4);
    buf_append_be(out, (uint32_t)(last ? LAST : 0) << 24 | (uint32_t)data.size_bytes, 4);
    buf_append_bytes(out, data);
}

void spdy_write_reset(uint32_t stream, struct buf *out)
{
    append_control(out, TYPE_RESET, 8);
    buf_append_be(out, stream, 4);
    buf_append_be(out, RESET_CANCEL, 4);
}

void spdy_write_ping(uint32_t number, struct buf *out)
{
    append_control(out, TYPE_PING, 4);
    buf_append_be(out, number, 4);
}
