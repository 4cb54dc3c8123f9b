#include "src/node/dirtree/record.h"

#include <endian.h>
#include <errno.h>
#include <string.h>

#include "base/hash.h"
#include "base/text.h"
#include "os/file.h"

/* Converts between the host's byte order and little-endian, in either direction. */
static struct record convert(struct record record)
{
    record.type = htole64(record.type);
    record.size_bytes = htole64(record.size_bytes);
    for (size_t i = 0; i < RECORD_NUMBERS_MAX; i++)
        record.numbers[i] = htole64(record.numbers[i]);
    return record;
}

struct record record_decode(const void *data)
{
    struct record record;
    memcpy(&record, data, sizeof(record));
    return convert(record);
}

void record_append(struct buf *out, struct record record, const void *payload)
{
    const struct record header = convert(record);
    buf_append(out, &header, sizeof(header));
    buf_append(out, payload, record.size_bytes);
}

uint64_t record_add_checksum(uint64_t checksum, const struct record *record, const void *payload)
{
    const struct record header = convert(*record);
    checksum = hash64(&header, sizeof(header), checksum);
    return record->size_bytes > 0 ? hash64(payload, record->size_bytes, checksum) : checksum;
}

uint64_t record_hash_block(const char *bytes, size_t size_bytes, uint64_t offset_bytes)
{
    bool is_zero = bytes[0] == '\0' && memcmp(bytes, bytes + 1, size_bytes - 1) == 0;
    return is_zero ? 0 : hash64(bytes, size_bytes, offset_bytes);
}

/* ---- Writing */

static int flush(struct record_writer *writer)
{
    if (fd_write_all(writer->fd, writer->out.data, writer->out.size_bytes) < 0)
        return error_set_errno(writer->error, errno, "cannot write the volume's data");
    buf_clear(&writer->out);
    return 0;
}

int record_put(struct record_writer *writer, struct record record, const void *payload)
{
    if (writer->cancelled != NULL && atomic_load(writer->cancelled))
        return error_set(writer->error, ERROR_UNAVAILABLE, "canceled");
    if (writer->fd < 0)
        return 0;
    writer->checksum = record_add_checksum(writer->checksum, &record, payload);
    record_append(&writer->out, record, payload);
    return writer->out.size_bytes >= RECORD_BYTES_MAX ? flush(writer) : 0;
}

int record_put_checksum(struct record_writer *writer)
{
    int result = record_put(writer, (struct record){RECORD_CHECKSUM, 0, {writer->checksum}}, NULL);
    writer->checksum = 0;
    return result;
}

int record_finish(struct record_writer *writer)
{
    const struct error first = *writer->error;
    const struct record broken = {RECORD_ERROR, strlen(first.message), {0}};
    if (first.code == ERROR_NONE || record_put(writer, broken, first.message) == 0)
        (void)flush(writer);
    buf_fini(&writer->out);
    if (first.code != ERROR_NONE)
        *writer->error = first;
    return writer->error->code == ERROR_NONE ? 0 : -1;
}

/* ---- Reading */

int record_malformed(struct error *error)
{
    return error_set(error, ERROR_CORRUPT, "the received volume data is corrupt");
}

bool record_is_name(const char *name)
{
    return name[0] != '\0' && strlen(name) <= NAME_MAX && strchr(name, '/') == NULL &&
           !STRING_IS_ONE_OF(name, ".", "..");
}

static int get(struct record_reader *reader, void *data, size_t size_bytes)
{
    const struct dirtree_source *source = &reader->source;
    struct bytes *piece = &reader->piece;
    for (size_t at = 0; at < size_bytes;) {
        if (piece->size_bytes == 0 && source->read(source->context, piece, reader->error) < 0)
            return -1;
        if (piece->size_bytes == 0)
            return error_set(reader->error, ERROR_CORRUPT,
                             "the received volume data is incomplete");
        size_t count = size_bytes - at < piece->size_bytes ? size_bytes - at : piece->size_bytes;
        memcpy((char *)data + at, piece->data, count);
        *piece = (struct bytes){piece->data + count, piece->size_bytes - count};
        at += count;
    }
    return 0;
}

static int fail_with_message(struct record_reader *reader)
{
    for (char *c = reader->bytes; *c != '\0'; c++)
        *c = *c >= ' ' && *c <= '~' ? *c : '?';
    return error_set(reader->error, ERROR_IO, "the sending node failed: %.512s", reader->bytes);
}

int record_get(struct record_reader *reader)
{
    struct record *record = &reader->record;
    if (get(reader, record, sizeof(*record)) < 0)
        return -1;
    *record = convert(*record);
    if (record->type == 0 || record->type >= RECORD_TYPES_END ||
        record->size_bytes > RECORD_BYTES_MAX)
        return record_malformed(reader->error);
    reader->bytes[record->size_bytes] = '\0';
    if (get(reader, reader->bytes, record->size_bytes) < 0)
        return -1;
    if (record->type == RECORD_ERROR)
        return fail_with_message(reader);
    const struct record checksum = {RECORD_CHECKSUM, 0, {reader->checksum}};
    if (record->type == RECORD_CHECKSUM && memcmp(record, &checksum, sizeof(checksum)) != 0)
        return record_malformed(reader->error);
    reader->checksum = record->type == RECORD_CHECKSUM
                           ? 0
                           : record_add_checksum(reader->checksum, record, reader->bytes);
    return 0;
}

int record_expect(struct record_reader *reader, enum record_type type)
{
    if (record_get(reader) < 0)
        return -1;
    return reader->record.type == type ? 0 : record_malformed(reader->error);
}

bool record_attribute_is_local(const char *name)
{
    return string_equal(name, "security.selinux") || string_has_prefix(name, "btrfs.");
}
