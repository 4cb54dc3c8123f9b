/* Collects the files of a source. Their names and sizes come from the server. */
#include <fnmatch.h>
#include <limits.h>
#include <string.h>

#include "base/ascii.h"
#include "base/bytes.h"
#include "base/json_foreach.h"
#include "base/utf8.h"
#include "model/encoding/json_field.h"
#include "source_internal.h"

#define PATH_BYTES_MAX 1024 /* S3's limit. */

/* The patterns work like huggingface_hub's allow_patterns: "*" also matches a slash, and a trailing
 * slash selects a directory. */
static bool is_included(const char *patterns, const char *path)
{
    if (patterns[0] == '\0')
        return true;
    while (*(patterns += strspn(patterns, ", ")) != '\0') {
        buf_auto_t pattern = BUF_INIT;
        const size_t length = strcspn(patterns, ",");
        buf_printf(&pattern, "%.*s%s", (int)length, patterns,
                   patterns[length - 1] == '/' ? "*" : "");
        if (fnmatch(buf_text(&pattern), path, FNM_NOESCAPE) == 0)
            return true;
        patterns += length;
    }
    return false;
}

/* In an image layer, a name that starts with ".wh." would delete a file instead of adding one. */
static bool is_usable(const char *path)
{
    const struct bytes text = bytes_of_string(path);
    if (text.size_bytes > PATH_BYTES_MAX || utf8_valid_bytes(text) != text.size_bytes)
        return false;
    for (size_t i = 0; i < text.size_bytes; i++)
        if (text.data[i] < ' ' || text.data[i] == 0x7f)
            return false;
    for (const char *name = path;; name += strcspn(name, "/") + 1) {
        const size_t length = strcspn(name, "/");
        if ((length <= 2 && strspn(name, ".") == length) || length > NAME_MAX ||
            string_has_prefix(name, ".wh."))
            return false;
        if (name[length] == '\0')
            return true;
    }
}

int source_add_file(struct source *source, const char *path, int64_t size_bytes,
                    const char *algorithm, const char *checksum, struct error *error)
{
    if (!is_included(field_text(source->options->attributes, "include"), path))
        return 0;
    if (!is_usable(path) || json_object_get(source->files, path) != NULL)
        return error_set(error, ERROR_CORRUPT, "the file name \"%.200s\" is unsafe or repeated",
                         path);
    if (json_object_size(source->files) == SOURCE_FILES_MAX ||
        size_bytes > (int64_t)(SOURCE_BYTES_MAX - source->size_bytes))
        return error_set(error, ERROR_LIMIT, "a source is limited to %d files and %u TiB",
                         SOURCE_FILES_MAX, (unsigned int)(SOURCE_BYTES_MAX >> 40));
    source->size_bytes += size_bytes > 0 ? (uint64_t)size_bytes : 0;
    (void)json_object_set_new(source->files, path,
                              json_pack("{s:I, s:s, s:s}", "size", (json_int_t)size_bytes,
                                        "algorithm", algorithm, "checksum", checksum));
    return 0;
}

int source_add_only_file(struct source *source, const char *path, struct error *error)
{
    const char *slash = strrchr(path, '/');
    source->is_single = true;
    if (slash == NULL || slash[1] == '\0')
        return error_set(error, ERROR_INVALID, "the URL must end with the name of a file");
    return source_add_file(source, slash + 1, -1, SOURCE_SHA256,
                           field_text(source->options->attributes, "sha256"), error);
}

int source_check_files(const struct source *source, struct error *error)
{
    JSON_OBJECT_FOREACH (path, file, source->files)
        for (const char *slash = path; (slash = strchr(slash + 1, '/')) != NULL;)
            if (json_object_getn(source->files, path, (size_t)(slash - path)) != NULL)
                return error_set(error, ERROR_CORRUPT, "\"%.*s\" is both a file and a directory",
                                 (int)(slash - path), path);
    return json_object_size(source->files) > 0
               ? 0
               : error_set(error, ERROR_NOT_FOUND, "no file matches the URL and `include`");
}
