/* Selects the files of a source, and lists them for the client, which checks their names. */
#include <fnmatch.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/bytes.h"
#include "base/json_foreach.h"
#include "base/memory.h"
#include "base/text.h"
#include "image/digest.h"
#include "model/encoding/json_field.h"
#include "os/clock.h"
#include "src/node/source/source_internal.h"

/* ---- Patterns */

json_t *source_parse_patterns(const char *list)
{
    json_t *patterns = json_object();
    for (; *(list += strspn(list, ", ")) != '\0'; list += strcspn(list, ","))
        json_object_setn_new(patterns, list, strcspn(list, ","), json_false());
    return patterns;
}

/* As in huggingface_hub, "*" also matches a slash, and a trailing slash selects a directory. */
static bool match_patterns(json_t *patterns, const char *path)
{
    bool matches = false;
    JSON_OBJECT_FOREACH (pattern, has_matched, patterns) {
        buf_auto_t full = BUF_INIT;
        buf_printf(&full, "%s%s", pattern, pattern[strlen(pattern) - 1] == '/' ? "*" : "");
        if (fnmatch(buf_text(&full), path, FNM_NOESCAPE) == 0) {
            json_object_set_new(patterns, pattern, json_true());
            matches = true;
        }
    }
    return matches;
}

static int check_patterns(json_t *patterns, const char *attribute, struct error *error)
{
    JSON_OBJECT_FOREACH (pattern, has_matched, patterns)
        if (!json_is_true(has_matched))
            return error_set(error, ERROR_NOT_FOUND, "no file matches \"%.200s\" in `%s`", pattern,
                             attribute);
    return 0;
}

/* ---- Files */

int source_add_file(struct source *source, const char *path, const struct source_file *file,
                    struct error *error)
{
    const bool is_included =
        json_object_size(source->includes) == 0 || match_patterns(source->includes, path);
    if (match_patterns(source->excludes, path) || !is_included)
        return 0;
    if (source->count == IMAGE_TREE_FILES_MAX)
        return error_set(error, ERROR_LIMIT, "a source is limited to %d files",
                         IMAGE_TREE_FILES_MAX);
    MEM_GROW(source->files, source->count, source->capacity);
    source->files[source->count] = *file;
    source->files[source->count++].path = mem_strdup(path);
    return 0;
}

int source_add_only_file(struct source *source, const char *path, struct error *error)
{
    const char *slash = strrchr(path, '/');
    const char *sha256 = field_text(source->options->attributes, "sha256");
    struct source_file file = {.size_bytes = -1};
    source->is_single = true;
    if (slash == NULL || slash[1] == '\0')
        return error_set(error, ERROR_INVALID, "the URL must end with the name of a file");
    if (sha256[0] != '\0')
        TEXT_FORMAT(file.checksum, "sha256:%.64s", sha256);
    return source_probe_file(source, &file, error) < 0
               ? -1
               : source_add_file(source, slash + 1, &file, error);
}

/* An ETag is unique only for its URL. Only one from a bucket's listing is trusted to change with
 * the contents, so for others, a new `version` downloads the file again. Without an ETag, the tag
 * is new each time. */
static int append_tag(struct source *source, struct source_file *file, struct buf *entry,
                      struct error *error)
{
    char digest[IMAGE_DIGEST_BYTES_MAX];
    buf_auto_t text = BUF_INIT;
    source_file_url(source, file, &text);
    if (source->is_single || file->etag[0] == '\0')
        buf_printf(&text, "\n%s", field_text(source->options->attributes, "version"));
    if (!source->is_single && file->etag[0] == '\0' && source_probe_file(source, file, error) < 0)
        return error_prefix(error, "%.200s", file->path);
    buf_printf(&text, "\n%s\n%" PRIu64, file->etag,
               file->etag[0] == '\0' ? clock_ns(CLOCK_REALTIME) : 0);
    digest_of(text.data, text.size_bytes, digest);
    buf_printf(entry, "tag:%s", digest_hex(digest));
    return 0;
}

int source_send_listing(struct source *source, struct error *error)
{
    if (check_patterns(source->includes, "include", error) < 0 ||
        check_patterns(source->excludes, "exclude", error) < 0)
        return -1;
    if (source->count == 0)
        return error_set(error, ERROR_NOT_FOUND, "no file matches the URL and the patterns");
    for (struct source_file *file = source->files; file < source->files + source->count; file++) {
        buf_auto_t entry = BUF_INIT;
        if (file->checksum[0] == '\0' && append_tag(source, file, &entry, error) < 0)
            return -1;
        buf_printf(&entry, "%s %" PRId64 " %s", file->checksum, file->size_bytes, file->path);
        buf_append_byte(&entry, '\0');
        if (channel_send(source->lanes[0].fd, CHANNEL_DATA, bytes_of_buf(&entry), error) < 0)
            return -1;
    }
    return channel_send(source->lanes[0].fd, CHANNEL_END, bytes_of_string(""), error);
}
