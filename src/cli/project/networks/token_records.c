#include "src/cli/project/networks/token_records.h"

#include <sodium.h>
#include <string.h>

#include "base/ascii.h"
#include "base/assert.h"
#include "base/base64.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "src/cli/project/project.h"

#define HASH_BYTES 16

void token_record_fini(struct token_record *record)
{
    json_decref(record->secret);
    buf_fini(&record->lines);
}

static void append_hash(struct buf *out, const char *text)
{
    uint8_t hash[HASH_BYTES];
    char digits[2 * HASH_BYTES + 1] = "";
    ASSERT(sodium_init() >= 0);
    crypto_generichash(hash, sizeof(hash), (const uint8_t *)text, strlen(text), NULL, 0);
    hex_encode(hash, sizeof(hash), digits);
    buf_append_text(out, digits);
}

void token_record_append_name(struct buf *name, const char *subject)
{
    buf_append_text(name, TOKEN_RECORD_PREFIX);
    append_hash(name, subject);
}

void token_record_append_word(struct buf *line, const char *users)
{
    if (users[0] == '\0')
        return;
    append_hash(line, users);
    buf_append_byte(line, ' ');
}

int token_record_read(struct token_record *record, const struct project *project, const char *name,
                      struct error *error)
{
    json_auto_t *live = NULL;
    if (resource_get(project->client, &model_kind_secret, project->namespace_name, name, &live,
                     error) < 0 &&
        error->code != ERROR_NOT_FOUND)
        return -1;
    *error = ERROR_INIT;
    record->secret =
        json_pack("{s:s, s:s, s:{s:s, s:O*}}", "apiVersion", "v1", "kind", "Secret", "metadata",
                  "name", name, "resourceVersion", field_at(live, "metadata.resourceVersion"));
    base64_decode(field_text(live, "data.hashes"), &record->lines);
    return 0;
}

int token_record_add(struct token_record *record, const struct project *project, const char *line,
                     struct error *error)
{
    json_t *secret = record->secret;
    const char *method = field_at(secret, "metadata.resourceVersion") != NULL ? "PUT" : "POST";
    buf_printf(&record->lines, "%s%s", record->lines.size_bytes > 0 ? "\n" : "", line);
    json_object_set_new(secret, "stringData",
                        json_pack("{s:s}", "hashes", buf_text(&record->lines)));
    return project_write(project, method, secret, "application/json", secret, error) < 0
               ? error_prefix(error, "cannot record the token of a route")
               : 0;
}

int token_record_retract(struct token_record *record, const struct project *project,
                         const char *line, struct error *error)
{
    buf_auto_t lines = record->lines, kept = BUF_INIT;
    const char *last = strrchr(buf_text(&lines), '\n');
    ASSERT(last != NULL);
    record->lines = BUF_INIT;
    buf_append(&record->lines, lines.data, (size_t)(last - buf_text(&lines)));
    for (const char *start = last + 1, *end; (end = strchr(start, ' ')) != NULL; start = end + 1) {
        buf_auto_t word = BUF_INIT;
        buf_append(&word, start, (size_t)(end + 1 - start));
        if (strstr(buf_text(&record->lines), buf_text(&word)) != NULL)
            buf_append_text(&kept, buf_text(&word));
    }
    buf_append_text(&kept, line);
    return token_record_add(record, project, buf_text(&kept), error);
}

bool token_record_lacks_any(const struct token_record *record, const char *line)
{
    bool lacks = false;
    for (const char *end = NULL; (end = strchr(line, ' ')) != NULL; line = end + 1) {
        buf_auto_t word = BUF_INIT;
        buf_append(&word, line, (size_t)(end + 1 - line));
        lacks |= !string_equal(buf_text(&word), TOKEN_RECORD_WORD_KEYS) &&
                 strstr(buf_text(&record->lines), buf_text(&word)) == NULL;
    }
    return lacks;
}

bool token_record_is_latest(const struct token_record *record, const char *word)
{
    const char *last = strrchr(buf_text(&record->lines), '\n');
    return strstr(last != NULL ? last : buf_text(&record->lines), word) != NULL;
}

bool token_record_is_replaced(const struct token_record *record, const char *word)
{
    return strstr(buf_text(&record->lines), word) != NULL &&
           !token_record_is_latest(record, word) && !string_equal(word, TOKEN_RECORD_WORD_KEYS);
}
