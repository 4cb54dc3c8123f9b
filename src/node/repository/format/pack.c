#include "src/node/repository/format/pack.h"

#include <endian.h>

#include "base/bytes.h"
#include "base/integer.h"
#include "base/memory.h"
#include "src/node/repository/format/json_scan.h"

#define TYPE_COMPRESSED 2 /* Added to the blob's type in the header. */

void pack_blobs_add(struct pack_blobs *blobs, const struct blob *blob)
{
    MEM_GROW(blobs->items, blobs->count, blobs->capacity);
    blobs->items[blobs->count++] = *blob;
}

void pack_blobs_fini(struct pack_blobs *blobs)
{
    mem_free(blobs->items);
    *blobs = (struct pack_blobs){.items = NULL};
}

/* A header entry has a type, the stored size, the plain size if compressed, and the ID. */
static size_t entry_bytes(bool is_compressed)
{
    return 1 + sizeof(uint32_t) * (is_compressed ? 2 : 1) + ID_BYTES;
}

uint64_t pack_size_bytes(const struct pack_blobs *blobs)
{
    uint64_t size_bytes = PACK_OVERHEAD_BYTES;
    for (size_t i = 0; i < blobs->count; i++)
        size_bytes += blobs->items[i].stored_bytes + entry_bytes(blobs->items[i].is_compressed);
    return size_bytes;
}

static void append_le32(struct buf *out, size_t value)
{
    uint32_t little = htole32((uint32_t)value);
    buf_append(out, &little, sizeof(little));
}

static uint32_t load_le32(const uint8_t *data)
{
    uint32_t little = 0;
    memcpy(&little, data, sizeof(little));
    return le32toh(little);
}

void pack_append_header(const struct cipher_key *key, const struct pack_blobs *blobs,
                        struct buf *pack)
{
    buf_auto_t header = BUF_INIT;
    for (size_t i = 0; i < blobs->count; i++) {
        const struct blob *blob = &blobs->items[i];
        buf_append_byte(&header, blob->is_compressed ? blob->type | TYPE_COMPRESSED : blob->type);
        append_le32(&header, blob->stored_bytes);
        if (blob->is_compressed)
            append_le32(&header, blob->plain_bytes);
        buf_append(&header, blob->id.bytes, ID_BYTES);
    }
    cipher_encrypt(key, bytes_of_buf(&header), pack);
    append_le32(pack, header.size_bytes + CIPHER_OVERHEAD_BYTES);
}

size_t pack_trailer_bytes(struct bytes end, uint64_t pack_bytes)
{
    if (end.size_bytes < PACK_FOOTER_BYTES)
        return 0;
    size_t header_bytes = load_le32(end.data + end.size_bytes - PACK_FOOTER_BYTES);
    if (header_bytes > PACK_HEADER_BYTES_MAX || header_bytes + PACK_FOOTER_BYTES > pack_bytes)
        return 0;
    return header_bytes + PACK_FOOTER_BYTES;
}

static bool parse_entries(struct bytes header, struct pack_blobs *blobs)
{
    uint32_t offset_bytes = 0;
    for (size_t at = 0; at < header.size_bytes;) {
        const uint8_t *entry = header.data + at;
        struct blob blob = {.offset_bytes = offset_bytes,
                            .type = entry[0] & (uint8_t)~TYPE_COMPRESSED,
                            .is_compressed = (entry[0] & TYPE_COMPRESSED) != 0};
        at += entry_bytes(blob.is_compressed);
        if (at > header.size_bytes || blob.type >= BLOB_TYPES_COUNT)
            return false;
        blob.stored_bytes = load_le32(entry + 1);
        blob.plain_bytes = blob.is_compressed ? load_le32(entry + 1 + sizeof(uint32_t))
                                              : blob.stored_bytes - CIPHER_OVERHEAD_BYTES;
        memcpy(blob.id.bytes, header.data + at - ID_BYTES, ID_BYTES);
        if (!codec_blob_is_plausible(&blob))
            return false;
        pack_blobs_add(blobs, &blob);
        offset_bytes += blob.stored_bytes;
    }
    return true;
}

bool pack_parse_header(const struct cipher_key *key, struct bytes end, uint64_t pack_bytes,
                       struct pack_blobs *blobs)
{
    buf_auto_t header = BUF_INIT;
    size_t trailer_bytes = pack_trailer_bytes(end, pack_bytes);
    blobs->count = 0;
    if (trailer_bytes == 0 || trailer_bytes > end.size_bytes)
        return false;
    const struct bytes sealed = {end.data + end.size_bytes - trailer_bytes,
                                 trailer_bytes - PACK_FOOTER_BYTES};
    return cipher_decrypt(key, sealed, &header) && parse_entries(bytes_of_buf(&header), blobs);
}

void pack_append_json(const struct id *id, const struct pack_blobs *blobs, struct buf *out)
{
    buf_printf(out, "{\"id\":\"%s\",\"blobs\":[", id_text(id).text);
    for (size_t i = 0; i < blobs->count; i++) {
        const struct blob *blob = &blobs->items[i];
        buf_printf(out, "%s{\"id\":\"%s\",\"type\":\"%s\",\"offset\":%u,\"length\":%u",
                   i > 0 ? "," : "", id_text(&blob->id).text,
                   blob->type == BLOB_TREE ? "tree" : "data", blob->offset_bytes,
                   blob->stored_bytes);
        if (blob->is_compressed)
            buf_printf(out, ",\"uncompressed_length\":%u", blob->plain_bytes);
        buf_append_byte(out, '}');
    }
    buf_append_text(out, "]}");
}

static bool parse_blob(struct bytes json, struct blob *ret_blob)
{
    enum { ID, TYPE, OFFSET, LENGTH, PLAIN, FIELDS_COUNT };
    static const char *const names[] = {"id", "type", "offset", "length", "uncompressed_length",
                                        NULL};
    struct bytes fields[FIELDS_COUNT];
    uint64_t offset = 0, length = 0, plain = 0;
    if (!json_scan_fields(json, names, fields) || !json_scan_number(fields[OFFSET], &offset) ||
        !json_scan_number(fields[LENGTH], &length) || !json_scan_number(fields[PLAIN], &plain))
        return false;
    bool is_tree = bytes_equal_string(fields[TYPE], "\"tree\"");
    *ret_blob = (struct blob){.offset_bytes = saturate_u32(offset),
                              .stored_bytes = saturate_u32(length),
                              .plain_bytes =
                                  saturate_u32(plain > 0 ? plain : length - CIPHER_OVERHEAD_BYTES),
                              .type = is_tree ? BLOB_TREE : BLOB_DATA,
                              .is_compressed = plain > 0};
    return (is_tree || bytes_equal_string(fields[TYPE], "\"data\"")) &&
           json_scan_id(fields[ID], &ret_blob->id) && codec_blob_is_plausible(ret_blob);
}

bool pack_parse_json(struct bytes json, struct id *ret_id, struct pack_blobs *blobs)
{
    struct bytes fields[2], item;
    struct blob blob;
    blobs->count = 0;
    if (!json_scan_fields(json, (const char *const[]){"id", "blobs", NULL}, fields) ||
        !json_scan_id(fields[0], ret_id))
        return false;
    struct json_cursor cursor = json_scan_array(fields[1]);
    while (json_scan_next(&cursor, &item)) {
        if (!parse_blob(item, &blob))
            return false;
        pack_blobs_add(blobs, &blob);
    }
    return !cursor.is_malformed;
}
