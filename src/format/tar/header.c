#include "src/format/tar/header.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/text.h"

struct ustar {
    char name[100];
    char mode[8], uid[8], gid[8];
    char size[12], mtime[12];
    char checksum[8];
    char type;
    char link[100];
    char magic[8]; /* "ustar", NUL, "00" */
    char user[32], group[32];
    char major[8], minor[8];
    char prefix[155];
    char padding[12];
};
static_assert(sizeof(struct ustar) == TAR_BLOCK_BYTES, "a header is one block");

size_t tar_padding_bytes(uint64_t size_bytes)
{
    return (size_t)((TAR_BLOCK_BYTES - size_bytes % TAR_BLOCK_BYTES) % TAR_BLOCK_BYTES);
}

/* Sums the header's bytes, counting the checksum field as spaces. */
static unsigned checksum(const uint8_t *block)
{
    unsigned sum = 0;
    for (size_t i = 0; i < TAR_BLOCK_BYTES; i++)
        sum += i >= offsetof(struct ustar, checksum) && i < offsetof(struct ustar, type) ? ' '
                                                                                         : block[i];
    return sum;
}

void tar_set_type(uint8_t block[static TAR_BLOCK_BYTES], enum tar_type type)
{
    block[offsetof(struct ustar, type)] = (uint8_t)type;
    snprintf((char *)block + offsetof(struct ustar, checksum), 7, "%06o", checksum(block));
}

/* Reads an octal number, or a big-endian one after the byte 0x80 (GNU tar's form for large values).
 */
static bool take_number(const char *field, size_t size_bytes, uint64_t *ret_number)
{
    uint64_t number = 0;
    size_t i = 0;
    if ((uint8_t)field[0] == 0x80) {
        for (i = 1; i < size_bytes && number <= INT64_MAX >> 8; i++)
            number = number << 8 | (uint8_t)field[i];
        *ret_number = number;
        return i == size_bytes;
    }
    while (i < size_bytes && field[i] == ' ')
        i++;
    for (; i < size_bytes && field[i] >= '0' && field[i] <= '7'; i++)
        number = number * 8 + (uint64_t)(field[i] - '0');
    *ret_number = number;
    return i == size_bytes || field[i] == ' ' || field[i] == '\0';
}

static void take_path(const struct ustar *header, char path[static TAR_PATH_BYTES_MAX])
{
    int prefix = (int)strnlen(header->prefix, sizeof(header->prefix));
    bool is_posix = memcmp(header->magic, "ustar", sizeof("ustar")) == 0;
    snprintf(path, TAR_PATH_BYTES_MAX, "%.*s%s%.*s", is_posix ? prefix : 0, header->prefix,
             is_posix && prefix > 0 ? "/" : "", (int)strnlen(header->name, sizeof(header->name)),
             header->name);
}

bool tar_read_header(const uint8_t block[static TAR_BLOCK_BYTES], struct tar_entry *ret_entry)
{
    struct ustar header;
    uint64_t sum = 0, mode = 0, uid = 0, gid = 0, mtime = 0;
    struct tar_entry *entry = ret_entry;
    memcpy(&header, block, sizeof(header));
    entry->type = header.type == '\0' || header.type == '7' ? TAR_FILE : header.type;
    if (header.name[0] == '\0' && checksum(block) == 8 * ' ') {
        entry->type = 0;
        return true;
    }
    if (!take_number(header.checksum, sizeof(header.checksum), &sum) || sum != checksum(block) ||
        !take_number(header.mode, sizeof(header.mode), &mode) ||
        !take_number(header.uid, sizeof(header.uid), &uid) ||
        !take_number(header.gid, sizeof(header.gid), &gid) ||
        !take_number(header.size, sizeof(header.size), &entry->size_bytes) ||
        !take_number(header.mtime, sizeof(header.mtime), &mtime))
        return false;
    entry->mode = (uint32_t)(mode & 07777);
    entry->uid = (uint32_t)uid;
    entry->gid = (uint32_t)gid;
    entry->mtime_s = (int64_t)mtime;
    take_path(&header, entry->path);
    TEXT_FORMAT(entry->link, "%.*s", (int)strnlen(header.link, sizeof(header.link)), header.link);
    return true;
}

static bool take_text(char text[static TAR_PATH_BYTES_MAX], const char *value, size_t length)
{
    if (length >= TAR_PATH_BYTES_MAX || memchr(value, '\0', length) != NULL)
        return false;
    memcpy(text, value, length);
    text[length] = '\0';
    return true;
}

/* Parses a decimal pax value, which must end at the newline at `end`. */
static bool take_decimal(const char *value, const char *end, uint64_t number_max,
                         uint64_t *ret_number)
{
    char *stop = NULL;
    *ret_number = strtoull(value, &stop, 10);
    return stop == end && *ret_number <= number_max;
}

static bool take_owner(const char *value, const char *end, uint32_t *ret_id)
{
    uint64_t id = 0;
    bool valid = take_decimal(value, end, UINT32_MAX, &id);
    *ret_id = (uint32_t)id;
    return valid;
}

/* Applies one "KEY=VALUE" record. Unknown keys are ignored. */
static bool take_record(const char *record, size_t size_bytes, struct tar_entry *entry)
{
    const char *equals = memchr(record, '=', size_bytes);
    if (equals == NULL)
        return false;
    size_t key = (size_t)(equals - record), value = size_bytes - key - 1;
    if (key == 4 && memcmp(record, "path", key) == 0)
        return take_text(entry->path, equals + 1, value);
    if (key == 8 && memcmp(record, "linkpath", key) == 0)
        return take_text(entry->link, equals + 1, value);
    if (key == 4 && memcmp(record, "size", key) == 0)
        return take_decimal(equals + 1, record + size_bytes, INT64_MAX, &entry->size_bytes);
    if (key == 3 && memcmp(record, "uid", key) == 0)
        return take_owner(equals + 1, record + size_bytes, &entry->uid);
    if (key == 3 && memcmp(record, "gid", key) == 0)
        return take_owner(equals + 1, record + size_bytes, &entry->gid);
    return true;
}

bool tar_read_records(const char *records, size_t size_bytes, struct tar_entry *entry)
{
    size_t at = 0;
    while (at < size_bytes) {
        size_t length = 0, digits = 0;
        for (; at + digits < size_bytes && digits < 6 && records[at + digits] >= '0' &&
               records[at + digits] <= '9';
             digits++)
            length = length * 10 + (size_t)(records[at + digits] - '0');
        if (digits == 0 || length < digits + 4 || length > size_bytes - at ||
            records[at + digits] != ' ' || records[at + length - 1] != '\n' ||
            !take_record(records + at + digits + 1, length - digits - 2, entry))
            return false;
        at += length;
    }
    return true;
}
