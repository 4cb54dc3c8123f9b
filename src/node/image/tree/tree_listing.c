/* Parses and checks the listing of a tree. */
#include <limits.h>
#include <stdlib.h>
#include <string.h>

#include "base/bytes.h"
#include "base/memory.h"
#include "base/text.h"
#include "base/utf8.h"
#include "image/digest.h"
#include "src/node/image/tree/tree_internal.h"

#define TREE_PATH_BYTES_MAX 1024 /* S3's limit. */
#define TREE_DEPTH_MAX      255

void image_tree_id(const char *name, struct bytes text, char ret_id[static IMAGE_DIGEST_BYTES_MAX])
{
    const char *dot = strrchr(name, '.');
    struct digest *digest = digest_new();
    digest_add(digest, name, dot != NULL ? (size_t)(dot - name) : strlen(name));
    digest_add(digest, "", 1);
    digest_add(digest, text.data, text.size_bytes);
    digest_take(digest, ret_id);
    digest_free(digest);
    ret_id[strlen(ret_id) - 1] = TREE_KIND_FILE;
}

static bool is_safe_path(const char *path)
{
    const struct bytes text = bytes_of_string(path);
    if (text.size_bytes > TREE_PATH_BYTES_MAX || utf8_valid_bytes(text) != text.size_bytes)
        return false;
    for (size_t i = 0; i < text.size_bytes; i++)
        if (text.data[i] < ' ' || text.data[i] == 0x7f)
            return false;
    for (size_t depth = 0; depth < TREE_DEPTH_MAX; depth++) {
        const size_t length = strcspn(path, "/");
        if ((length <= 2 && strspn(path, ".") == length) || length > NAME_MAX)
            return false;
        if (path[length] == '\0')
            return true;
        path += length + 1;
    }
    return false;
}

/* Returns what follows the entry's checksum, or NULL. */
static const char *skip_checksum(const char *entry)
{
    const bool is_git = string_has_prefix(entry, "git:");
    if (!is_git && !string_has_prefix(entry, "sha256:") && !string_has_prefix(entry, "tag:"))
        return NULL;
    const char *hex = strchr(entry, ':') + 1;
    const size_t length = strspn(hex, "0123456789abcdef");
    return length == (is_git ? 40 : 64) && hex[length] == ' ' ? hex + length + 1 : NULL;
}

static int add_listed_file(struct partial_tree *tree, const char *entry, json_t *paths,
                           struct error *error)
{
    const char *size = skip_checksum(entry);
    const size_t digits = size != NULL ? strspn(size, "0123456789") : 0;
    if (digits == 0 || size[digits] != ' ')
        return error_set(error, ERROR_CORRUPT, "a file has no valid size or checksum");
    struct tree_file file = {
        .checksum = entry, .path = size + digits + 1, .size_bytes = strtoull(size, NULL, 10)};
    if (!is_safe_path(file.path) || json_object_get(paths, file.path) != NULL)
        return error_set(error, ERROR_CORRUPT, "the file name \"%.200s\" is unsafe or repeated",
                         file.path);
    if (tree->count == IMAGE_TREE_FILES_MAX ||
        file.size_bytes > IMAGE_TREE_BYTES_MAX - tree->size_bytes)
        return error_set(error, ERROR_LIMIT, "a source is limited to %d files and %u TiB",
                         IMAGE_TREE_FILES_MAX, (unsigned int)(IMAGE_TREE_BYTES_MAX >> 40));
    image_tree_id(tree->request->name,
                  (struct bytes){(const uint8_t *)entry, (size_t)(file.path - entry)}, file.id);
    file.is_repeated = json_object_get(tree->ids, digest_hex(file.id)) != NULL;
    json_object_set_new(tree->ids, digest_hex(file.id), json_true());
    json_object_set_new(paths, file.path, json_true());
    tree->size_bytes += file.size_bytes;
    MEM_GROW(tree->files, tree->count, tree->capacity);
    tree->files[tree->count++] = file;
    return 0;
}

int tree_parse_listing(struct partial_tree *tree, struct error *error)
{
    const struct bytes listing = tree->request->listing;
    const char *text = (const char *)listing.data;
    json_auto_t *paths = json_object();
    if (listing.size_bytes == 0 || text[listing.size_bytes - 1] != '\0')
        return error_set(error, ERROR_CORRUPT, "the list of files is incomplete");
    for (size_t at = 0; at < listing.size_bytes; at += strlen(text + at) + 1)
        if (add_listed_file(tree, text + at, paths, error) < 0)
            return -1;
    for (size_t i = 0; i < tree->count; i++) {
        const char *path = tree->files[i].path;
        for (const char *slash = path; (slash = strchr(slash + 1, '/')) != NULL;)
            if (json_object_getn(paths, path, (size_t)(slash - path)) != NULL)
                return error_set(error, ERROR_CORRUPT, "\"%.*s\" is both a file and a directory",
                                 (int)(slash - path), path);
    }
    image_tree_id(tree->request->name, listing, tree->listing_id);
    return 0;
}
