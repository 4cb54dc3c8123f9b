#include "src/node/repository/format/tree.h"

#include <inttypes.h>
#include <stdlib.h>

#include "base/array.h"
#include "base/bisect.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "base/text.h"
#include "base/utf8.h"
#include "src/node/dirtree/record.h"
#include "src/node/repository/format/json_scan.h"
#include "src/node/repository/format/rfc3339.h"

/* Modes are stored as values of Go's fs.FileMode. */
static const struct file_type {
    const char *name; /* As a JSON string. */
    mode_t mode;
    uint32_t go_mode;
} file_types[] = {
    {"\"file\"", S_IFREG, 0},
    {"\"dir\"", S_IFDIR, 1U << 31},
    {"\"symlink\"", S_IFLNK, 1U << 27},
    {"\"dev\"", S_IFBLK, 1U << 26},
    {"\"chardev\"", S_IFCHR, 1U << 26 | 1U << 21},
    {"\"fifo\"", S_IFIFO, 1U << 25},
    {"\"socket\"", S_IFSOCK, 1U << 24},
};
#define FILE_TYPES_COUNT ARRAY_LENGTH(file_types)
#define GO_SETUID        (1U << 23)
#define GO_SETGID        (1U << 22)
#define GO_STICKY        (1U << 20)

void tree_blob_init(struct tree_blob *tree)
{
    *tree = (struct tree_blob){.slots = NULL};
    buf_init(&tree->text, TREE_BYTES_MAX);
    buf_init(&tree->names, TREE_BYTES_MAX);
}

void tree_blob_fini(struct tree_blob *tree)
{
    buf_fini(&tree->text);
    buf_fini(&tree->names);
    mem_free(tree->slots);
    tree_blob_init(tree);
}

static void add_slot(struct tree_blob *tree, const char *name, size_t text_at, size_t text_bytes)
{
    MEM_GROW(tree->slots, tree->count, tree->capacity);
    tree->slots[tree->count++] = (struct tree_slot){(uint32_t)tree->names.size_bytes,
                                                    (uint32_t)text_at, (uint32_t)text_bytes};
    buf_append(&tree->names, name, strlen(name) + 1);
}

static const char *name_of(const struct tree_blob *tree, const struct tree_slot *slot)
{
    return buf_text(&tree->names) + slot->name_at;
}

int tree_blob_malformed(struct error *error)
{
    return error_set(error, ERROR_CORRUPT, "the description of a directory is malformed");
}

/* ---- Writing */

/* A name is escaped twice: as a string literal of Go, and then for JSON. */
static void append_name(struct buf *out, const char *name)
{
    buf_append_text(out, "{\"name\":\"");
    for (const uint8_t *at = (const uint8_t *)name; *at != '\0'; at++)
        if (*at < ' ' || *at > '~' || *at == '"' || *at == '\\')
            buf_printf(out, "\\\\x%02x", *at);
        else
            buf_append_byte(out, *at);
    buf_append_byte(out, '"');
}

/* Appends the member `key`, and also `key`_raw if JSON cannot hold `text`. */
static void append_raw_string(struct buf *out, const char *key, const char *text)
{
    const struct bytes raw = bytes_of_string(text);
    buf_printf(out, "\"%s\"", key);
    json_append_string(out, ":", text);
    if (utf8_valid_bytes(raw) == raw.size_bytes)
        return;
    buf_printf(out, ",\"%s_raw\"", key);
    json_append_base64(out, ":", raw);
}

/* The access time is left out, as in restic, so that reading a file does not change its tree. */
static void append_status(struct buf *out, const struct stat *status)
{
    mode_t mode = status->st_mode;
    const struct file_type *type = file_types;
    while (type->mode != (mode & S_IFMT) && type < &file_types[FILE_TYPES_COUNT - 1])
        type++;
    uint32_t go_mode = type->go_mode | (mode & 0777) | (mode & S_ISUID ? GO_SETUID : 0) |
                       (mode & S_ISGID ? GO_SETGID : 0) | (mode & S_ISVTX ? GO_STICKY : 0);
    const struct rfc3339_text modified = rfc3339_text(status->st_mtim);
    buf_printf(out,
               ",\"type\":%s,\"mode\":%u,\"mtime\":\"%s\",\"atime\":\"%s\",\"ctime\":\"%s\","
               "\"uid\":%u,\"gid\":%u,\"inode\":%" PRIu64,
               type->name, go_mode, modified.text, modified.text,
               rfc3339_text(status->st_ctim).text, status->st_uid, status->st_gid,
               (uint64_t)status->st_ino);
    if (S_ISREG(mode))
        buf_printf(out, ",\"size\":%" PRIu64, (uint64_t)status->st_size);
    if (!S_ISDIR(mode) && status->st_nlink > 1)
        buf_printf(out, ",\"device_id\":%" PRIu64 ",\"links\":%" PRIu64, (uint64_t)status->st_dev,
                   (uint64_t)status->st_nlink);
    if (S_ISBLK(mode) || S_ISCHR(mode))
        buf_printf(out, ",\"device\":%" PRIu64, (uint64_t)status->st_rdev);
}

void tree_blob_add(struct tree_blob *tree, const struct tree_entry *entry)
{
    struct buf *out = &tree->text;
    size_t text_at = out->size_bytes;
    append_name(out, entry->name);
    append_status(out, &entry->status);
    if (S_ISLNK(entry->status.st_mode)) {
        buf_append_byte(out, ',');
        append_raw_string(out, "linktarget", entry->target);
    }
    if (entry->attributes.size_bytes > 0) {
        buf_append_text(out, ",\"extended_attributes\":");
        buf_append_bytes(out, entry->attributes);
    }
    buf_append_text(out, ",\"content\":");
    buf_append_bytes(out,
                     S_ISREG(entry->status.st_mode) ? entry->content : bytes_of_string("null"));
    if (S_ISDIR(entry->status.st_mode))
        buf_printf(out, ",\"subtree\":\"%s\"", id_text(&entry->subtree).text);
    buf_append_byte(out, '}');
    if (!out->overflowed)
        add_slot(tree, entry->name, text_at, out->size_bytes - text_at);
}

static int compare_slots(const void *a, const void *b, void *tree)
{
    return strcmp(name_of(tree, a), name_of(tree, b));
}

bool tree_blob_encode(struct tree_blob *tree, struct buf *out)
{
    if (tree->count > 0)
        qsort_r(tree->slots, tree->count, sizeof(*tree->slots), compare_slots, tree);
    buf_append_text(out, "{\"nodes\":[");
    for (size_t i = 0; i < tree->count; i++) {
        const struct tree_slot *slot = &tree->slots[i];
        if (i > 0 && compare_slots(slot - 1, slot, tree) == 0)
            return false;
        buf_append_text(out, i > 0 ? "," : "");
        buf_append(out, tree->text.data + slot->text_at, slot->text_bytes);
    }
    buf_append_text(out, "]}\n");
    return true;
}

void tree_attribute_append(struct buf *out, const char *name, struct bytes value)
{
    buf_append_text(out, out->size_bytes == 0 ? "[{" : ",{");
    append_raw_string(out, "name", name);
    json_append_base64(out, ",\"value\":", value);
    buf_append_byte(out, '}');
}

/* ---- Reading */

/* Decodes the escape sequence of Go's strconv.Quote that starts after a backslash. Returns what
 * follows it, or NULL. */
static const char *unescape(const char *at, struct buf *out)
{
    static const char letters[] = "abfnrtv\\\"", meanings[] = "\a\b\f\n\r\t\v\\\"";
    const char kind = *at++, *letter = kind != '\0' ? strchr(letters, kind) : NULL;
    int digits_count = kind == 'x' ? 2 : kind == 'u' ? 4 : kind == 'U' ? 8 : 0;
    uint32_t code = letter != NULL ? (uint8_t)meanings[letter - letters] : 0;
    for (int i = 0; i < digits_count; i++, at++) {
        if (hex_digit_value(*at) < 0)
            return NULL;
        code = code << 4 | (uint32_t)hex_digit_value(*at);
    }
    if (code == 0 || code > 0x10ffff)
        return NULL;
    if (kind == 'x')
        buf_append_byte(out, (uint8_t)code);
    else
        utf8_append(out, code);
    return at;
}

static bool parse_name(struct bytes json, struct buf *quoted, struct buf *name)
{
    struct bytes value;
    buf_clear(name);
    if (!json_scan_fields(json, (const char *const[]){"name", NULL}, &value) ||
        !json_scan_string(value, quoted))
        return false;
    const char *at = buf_text(quoted);
    while (at != NULL && *at != '\0')
        if (*at == '\\')
            at = unescape(at + 1, name);
        else
            buf_append_byte(name, (uint8_t)*at++);
    return at != NULL && record_is_name(buf_text(name));
}

bool tree_blob_parse(struct tree_blob *tree)
{
    struct bytes nodes, json;
    buf_auto_t quoted = BUF_INIT, name = BUF_INIT;
    tree->count = 0;
    buf_clear(&tree->names);
    if (!json_scan_fields(bytes_of_buf(&tree->text), (const char *const[]){"nodes", NULL}, &nodes))
        return false;
    struct json_cursor cursor = json_scan_array(nodes);
    bool is_valid = true;
    while (is_valid && json_scan_next(&cursor, &json)) {
        is_valid = parse_name(json, &quoted, &name) &&
                   (tree->count == 0 ||
                    strcmp(name_of(tree, &tree->slots[tree->count - 1]), buf_text(&name)) < 0);
        if (is_valid)
            add_slot(tree, buf_text(&name), (size_t)(json.data - tree->text.data), json.size_bytes);
    }
    return is_valid && !cursor.is_malformed;
}

size_t tree_blob_find(const struct tree_blob *tree, const char *name)
{
    size_t at;
    BISECT(at, tree->count, strcmp(name_of(tree, &tree->slots[at]), name) < 0);
    return at < tree->count && string_equal(name_of(tree, &tree->slots[at]), name) ? at
                                                                                   : tree->count;
}

/* Reads what `append_raw_string` wrote. The result is not empty and has no NUL. */
static bool parse_raw_string(struct bytes text, struct bytes raw, struct buf *out)
{
    return (raw.size_bytes > 0 ? json_scan_base64(raw, out) : json_scan_string(text, out)) &&
           out->size_bytes > 0 && strlen(buf_text(out)) == out->size_bytes;
}

enum field {
    FIELD_MODE,
    FIELD_UID,
    FIELD_GID,
    FIELD_INODE,
    FIELD_DEVICE_ID,
    FIELD_SIZE,
    FIELD_LINKS,
    FIELD_DEVICE,
    FIELD_TYPE, /* The fields before this one are numbers. */
    FIELD_MTIME,
    FIELD_ATIME,
    FIELD_CTIME,
    FIELD_TARGET,
    FIELD_TARGET_RAW,
    FIELD_ATTRIBUTES,
    FIELD_CONTENT,
    FIELD_SUBTREE,
    FIELDS_COUNT
};

static const char *const field_names[FIELDS_COUNT + 1] = {
    "mode",    "uid",     "gid",        "inode",          "device_id",
    "size",    "links",   "device",     "type",           "mtime",
    "atime",   "ctime",   "linktarget", "linktarget_raw", "extended_attributes",
    "content", "subtree", NULL};

static bool parse_status(const struct bytes *fields, struct stat *ret_status)
{
    uint64_t numbers[FIELD_TYPE];
    const struct file_type *type = file_types;
    for (size_t i = 0; i < FIELD_TYPE; i++)
        if (!json_scan_number(fields[i], &numbers[i]))
            return false;
    while (!bytes_equal_string(fields[FIELD_TYPE], type->name))
        if (++type == &file_types[FILE_TYPES_COUNT])
            return false;
    uint64_t go_mode = numbers[FIELD_MODE];
    *ret_status = (struct stat){
        .st_mode = type->mode | (mode_t)(go_mode & 0777) | (go_mode & GO_SETUID ? S_ISUID : 0U) |
                   (go_mode & GO_SETGID ? S_ISGID : 0U) | (go_mode & GO_STICKY ? S_ISVTX : 0U),
        .st_uid = (uid_t)numbers[FIELD_UID],
        .st_gid = (gid_t)numbers[FIELD_GID],
        .st_ino = numbers[FIELD_INODE],
        .st_dev = numbers[FIELD_DEVICE_ID],
        .st_size = (off_t)numbers[FIELD_SIZE],
        .st_nlink = (nlink_t)numbers[FIELD_LINKS],
        .st_rdev = numbers[FIELD_DEVICE]};
    return json_scan_time(fields[FIELD_MTIME], &ret_status->st_mtim) &&
           json_scan_time(fields[FIELD_ATIME], &ret_status->st_atim) &&
           json_scan_time(fields[FIELD_CTIME], &ret_status->st_ctim);
}

static bool parse_target(const struct bytes *fields, char ret_target[static PATH_MAX])
{
    struct buf target;
    buf_init(&target, PATH_MAX - 1);
    bool is_valid = parse_raw_string(fields[FIELD_TARGET], fields[FIELD_TARGET_RAW], &target);
    memcpy(ret_target, buf_text(&target), target.size_bytes + 1);
    buf_fini(&target);
    return is_valid;
}

bool tree_blob_get(const struct tree_blob *tree, size_t position, struct tree_entry *ret_entry)
{
    struct bytes fields[FIELDS_COUNT];
    const struct tree_slot *slot = &tree->slots[position];
    const struct bytes json = {tree->text.data + slot->text_at, slot->text_bytes};
    if (!json_scan_fields(json, field_names, fields) || !parse_status(fields, &ret_entry->status))
        return false;
    memcpy(ret_entry->name, name_of(tree, slot), strlen(name_of(tree, slot)) + 1);
    ret_entry->target[0] = '\0';
    ret_entry->content = fields[FIELD_CONTENT];
    ret_entry->attributes = fields[FIELD_ATTRIBUTES];
    if (S_ISDIR(ret_entry->status.st_mode))
        return json_scan_id(fields[FIELD_SUBTREE], &ret_entry->subtree);
    return !S_ISLNK(ret_entry->status.st_mode) || parse_target(fields, ret_entry->target);
}

bool tree_attribute_parse(struct bytes json, struct buf *out)
{
    struct bytes fields[3];
    buf_auto_t value = {.limit_bytes = ATTRIBUTE_BYTES};
    bool is_valid =
        json_scan_fields(json, (const char *const[]){"name", "name_raw", "value", NULL}, fields) &&
        parse_raw_string(fields[0], fields[1], out) && out->size_bytes <= NAME_MAX &&
        json_scan_base64(fields[2], &value);
    buf_append_byte(out, '\0');
    buf_append_bytes(out, bytes_of_buf(&value));
    return is_valid;
}
