/* Resolves a user and group like Docker and runc (libcontainer/user GetExecUser). */
#include <string.h>

#include "base/array.h"
#include "base/text.h"
#include "image/image.h"
#include "src/node/image/layer/rootfs.h"
#include "src/node/image/string_list.h"

#define FILE_BYTES_MAX ((size_t)1 << 20)
#define TEXT_BYTES_MAX 512
/* Highest UID or GID, as in runc. The kernel would allow 32 bits. */
#define ID_MAX INT32_MAX

/* A line of passwd(5) or group(5), split into fields. */
struct fields {
    char *items[8];
    size_t count;
};

/* Splits the next line of `*rest` in place. Returns false at the end. */
static bool next_line(char **rest, struct fields *fields)
{
    if (*rest == NULL || **rest == '\0')
        return false;
    char *line = *rest;
    char *end = strchr(line, '\n');
    if (end != NULL)
        *end++ = '\0';
    *rest = end;
    fields->count = 0;
    while (line != NULL && fields->count < ARRAY_LENGTH(fields->items)) {
        fields->items[fields->count++] = line;
        line = strchr(line, ':');
        if (line != NULL)
            *line++ = '\0';
    }
    return true;
}

static bool parse_id(const char *text, uint32_t *ret_id)
{
    unsigned long long value = 0;
    if (*text == '\0')
        return false;
    for (; *text != '\0'; text++) {
        if (*text < '0' || *text > '9')
            return false;
        value = value * 10 + (unsigned long long)(*text - '0');
        if (value > ID_MAX)
            return false;
    }
    *ret_id = (uint32_t)value;
    return true;
}

/* Reads /etc/passwd or /etc/group. A missing file counts as empty, as in images built from
 * scratch. */
static int read_from_image(const struct image *image, const char *path, struct buf *contents,
                           struct error *error)
{
    if (rootfs_read(image, path, FILE_BYTES_MAX, contents, error) == 0)
        return 0;
    return error->code == ERROR_NOT_FOUND ? 0 : -1;
}

static int find_user(const struct image *image, const char *text, struct image_user *user,
                     bool *ret_found, struct error *error)
{
    buf_auto_t contents = BUF_INIT;
    struct fields fields;
    uint32_t wanted = 0;
    bool is_number = parse_id(text, &wanted);
    if (read_from_image(image, "/etc/passwd", &contents, error) < 0)
        return -1;
    char *rest = (char *)contents.data;
    *ret_found = false;
    while (!*ret_found && next_line(&rest, &fields)) {
        uint32_t uid = 0;
        uint32_t gid = 0;
        if (fields.count < 4 || !parse_id(fields.items[2], &uid) ||
            !parse_id(fields.items[3], &gid))
            continue;
        if (is_number ? uid != wanted : !string_equal(fields.items[0], text))
            continue;
        *ret_found = true;
        user->uid = uid;
        user->gid = gid;
    }
    if (!*ret_found && is_number)
        user->uid = wanted;
    return 0;
}

static int find_group(char *rest, const char *text, uint32_t *ret_gid, struct error *error)
{
    struct fields fields;
    char quoted[QUOTED_BYTES_MAX];
    if (parse_id(text, ret_gid))
        return 0;
    while (next_line(&rest, &fields)) {
        uint32_t gid = 0;
        if (fields.count < 3 || !string_equal(fields.items[0], text) ||
            !parse_id(fields.items[2], &gid))
            continue;
        *ret_gid = gid;
        return 0;
    }
    return error_set(error, ERROR_NOT_FOUND, "group \"%s\" is not in the image's /etc/group",
                     text_quote(text, quoted));
}

static int resolve_group(const struct image *image, const char *group, struct image_user *user,
                         struct error *error)
{
    buf_auto_t contents = BUF_INIT;
    int result = read_from_image(image, "/etc/group", &contents, error);
    if (result == 0 && group != NULL)
        result = find_group((char *)contents.data, group, &user->gid, error);
    return result;
}

static int resolve(const struct image *image, const char *name, const char *group,
                   struct image_user *user, struct error *error)
{
    bool found = false;
    char quoted[QUOTED_BYTES_MAX];
    uint32_t number = 0;
    if (find_user(image, name, user, &found, error) < 0)
        return -1;
    if (!found && !parse_id(name, &number)) {
        if (name[strspn(name, "0123456789")] == '\0')
            return error_set(error, ERROR_INVALID, "user ID %s is larger than %d",
                             text_quote(name, quoted), ID_MAX);
        return error_set(error, ERROR_NOT_FOUND, "user \"%s\" is not in the image's /etc/passwd",
                         text_quote(name, quoted));
    }
    return resolve_group(image, group, user, error);
}

int image_resolve_user(const struct image *image, const char *text, struct image_user *ret_user,
                       struct error *error)
{
    char name[TEXT_BYTES_MAX];
    char quoted[QUOTED_BYTES_MAX];
    struct image_user user = {.uid = 0};
    size_t size_bytes = strlen(text);
    if (size_bytes >= sizeof(name))
        return error_set(error, ERROR_INVALID, "user \"%s\" is longer than %zu bytes",
                         text_quote(text, quoted), sizeof(name) - 1);
    memcpy(name, text, size_bytes + 1);
    char *group = strchr(name, ':');
    if (group != NULL)
        *group++ = '\0';
    if (group != NULL && (group[0] == '\0' || strchr(group, ':') != NULL))
        return error_set(error, ERROR_INVALID,
                         "invalid user \"%s\": expected the format user[:group]",
                         text_quote(text, quoted));
    if (resolve(image, name[0] == '\0' ? "0" : name, group, &user, error) < 0)
        return -1;
    *ret_user = user;
    return 0;
}
