/* hf://[datasets/]OWNER/NAME[@REVISION] is a repository of the Hugging Face Hub. Like
 * huggingface_hub's snapshot_download(), this resolves the revision to a commit, and lists and
 * reads only that commit. */
#include <stdio.h>
#include <string.h>

#include "base/bytes.h"
#include "base/json/parse.h"
#include "base/json_foreach.h"
#include "base/percent.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "src/node/source/source_internal.h"

#define COMMIT_CHARS 40

static void add_token(const struct source *source, const struct http_url *url, struct buf *headers)
{
    const char *token = field_text(source->secret, "HF_TOKEN");
    if (token[0] != '\0')
        buf_printf(headers, "Authorization: Bearer %s\r\n", token);
}

static bool is_commit(const char *text)
{
    return strlen(text) == COMMIT_CHARS && strspn(text, "0123456789abcdef") == COMMIT_CHARS;
}

/* `api` is the URL of the repository in the Hub's API. */
static int resolve_revision(struct source *source, const char *api, const char *revision,
                            char ret_commit[static COMMIT_CHARS + 1], struct error *error)
{
    buf_auto_t url = BUF_INIT, page = BUF_INIT;
    buf_printf(&url, "%s/revision/", api);
    percent_escape(&url, revision);
    buf_append_text(&url, "?expand=sha");
    if (!is_commit(revision) && source_read_page(source, buf_text(&url), &page, NULL, error) < 0)
        return error_prefix(error, "revision %.100s", revision);
    json_auto_t *info = json_parse_buf(&page);
    const char *commit = is_commit(revision) ? revision : field_text(info, "sha");
    if (!is_commit(commit))
        return error_set(error, ERROR_CORRUPT, "the server names no commit for the revision");
    memcpy(ret_commit, commit, COMMIT_CHARS + 1);
    return 0;
}

/* For a file in Git LFS, "oid" is the ID of the pointer to it. */
static int add_entries(struct source *source, const struct buf *page, struct error *error)
{
    json_auto_t *entries = json_parse_buf(page);
    if (!json_is_array(entries))
        return error_set(error, ERROR_CORRUPT, "the response is not a list of files");
    JSON_ARRAY_FOREACH (entry, entries) {
        const bool is_large = json_is_object(json_object_get(entry, "lfs"));
        const char *checksum = field_text(entry, is_large ? "lfs.oid" : "oid");
        struct source_file file = {.size_bytes = field_number(entry, "size", -1)};
        if (string_equal(field_text(entry, "type"), "directory"))
            continue;
        if (checksum[0] == '*')
            return error_set(error, ERROR_DENIED,
                             "it is gated: accept its terms on the Hub, and put your HF_TOKEN in "
                             "the source's Secret");
        if (strlen(checksum) != (is_large ? 64 : COMMIT_CHARS))
            return error_set(error, ERROR_CORRUPT, "a file has no valid size or checksum");
        TEXT_FORMAT(file.checksum, "%s:%.64s", is_large ? "sha256" : "git", checksum);
        if (source_add_file(source, field_text(entry, "path"), &file, error) < 0)
            return -1;
    }
    return 0;
}

static int list_tree(struct source *source, const char *api, const char *commit,
                     struct error *error)
{
    buf_auto_t url = BUF_INIT, page = BUF_INIT;
    buf_printf(&url, "%s/tree/%s?recursive=true", api, commit);
    for (size_t i = 0; i < SOURCE_PAGES_MAX; i++) {
        if (source->origin.tls && !string_has_prefix(buf_text(&url), "https://"))
            return error_set(error, ERROR_DENIED, "the listing continues without HTTPS");
        if (source_read_page(source, buf_text(&url), &page, &url, error) < 0 ||
            add_entries(source, &page, error) < 0)
            return error_prefix(error, "cannot list the repository");
        if (url.size_bytes == 0)
            return 0;
    }
    return error_set(error, ERROR_LIMIT, "the listing of the repository does not end");
}

int source_list_hub(struct source *source, const char *location, struct error *error)
{
    char commit[COMMIT_CHARS + 1];
    buf_auto_t api = BUF_INIT, repository = BUF_INIT;
    const size_t length = strcspn(location, "@");
    const bool is_dataset = string_has_prefix(location, "datasets/");
    size_t slashes_count = 0;
    for (size_t i = 0; i < length; i++)
        slashes_count += location[i] == '/';
    if (slashes_count > 1U + is_dataset)
        return error_set(error, ERROR_INVALID,
                         "the URL must be hf://OWNER/NAME[@REVISION]; select files with `include`");
    percent_escape_except(&repository, (struct bytes){(const uint8_t *)location, length}, "/");
    source->authorize = add_token;
    if (source_set_endpoint(source, "https://huggingface.co", error) < 0)
        return -1;
    buf_printf(&api, "%s/api/%s%s", buf_text(&source->base), is_dataset ? "" : "models/",
               buf_text(&repository));
    if (resolve_revision(source, buf_text(&api),
                         location[length] == '@' ? location + length + 1 : "main", commit,
                         error) < 0)
        return -1;
    buf_printf(&source->base, "/%s/resolve/%s/", buf_text(&repository), commit);
    return list_tree(source, buf_text(&api), commit, error);
}
