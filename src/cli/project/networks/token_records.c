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

void token_record_append_hash(struct buf *out, const char *text)
{
    uint8_t hash[HASH_BYTES];
    char digits[2 * HASH_BYTES + 1] = "";
    ASSERT(sodium_init() >= 0);
    crypto_generichash(hash, sizeof(hash), (const uint8_t *)text, strlen(text), NULL, 0);
    hex_encode(hash, sizeof(hash), digits);
    buf_append_text(out, digits);
}

void token_record_append_word(struct buf *line, const char *users)
{
    if (users[0] == '\0')
        return;
    token_record_append_hash(line, users);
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

const char *token_record_last_line(const struct token_record *record)
{
    const char *last = strrchr(buf_text(&record->lines), '\n');
    return last != NULL ? last + 1 : buf_text(&record->lines);
}

int token_record_rewrite(struct token_record *record, const struct project *project,
                         const char *dropped, const char *line, struct error *error)
{
    const char *last = token_record_last_line(record), *first = buf_text(&record->lines);
    if (dropped[0] == '\0' && string_equal(last, line))
        return 0;
    buf_auto_t old = record->lines;
    record->lines = BUF_INIT;
    buf_printf(&record->lines, "%.*s%s", last > first ? (int)(last - first) - 1 : 0, first,
               dropped);
    return token_record_add(record, project, line, error);
}

bool token_record_has(const struct token_record *record, const char *word)
{
    return strstr(buf_text(&record->lines), word) != NULL;
}

bool token_record_is_latest(const struct token_record *record, const char *word)
{
    return strstr(token_record_last_line(record), word) != NULL;
}

bool token_record_is_replaced(const struct token_record *record, const char *word)
{
    return token_record_has(record, word) && !token_record_is_latest(record, word) &&
           !string_equal(word, TOKEN_RECORD_WORD_KEYS);
}
