/* The tokens that routes have had. A record is a Secret with lines of words, each of which stands
 * for a token and ends with a space. A token that is only in lines before the last one has been
 * replaced. A record lacks the project's label, so that it
 * outlives the revisions and `shoal down`. */
#ifndef SHOAL_CLI_PROJECT_NETWORKS_TOKEN_RECORDS_H
#define SHOAL_CLI_PROJECT_NETWORKS_TOKEN_RECORDS_H

#include <jansson.h>

#include "base/buf.h"

struct error;
struct project;

#define TOKEN_RECORD_PREFIX    "route-tokens-"
#define TOKEN_RECORD_WORD_KEYS "keys " /* Stands for any group of keys. */

struct token_record {
    json_t *secret; /* A manifest. */
    struct buf lines;
};

#define token_record_auto_t __attribute__((cleanup(token_record_fini))) struct token_record
void token_record_fini(struct token_record *record);

/* Appends 32 hexadecimal digits. */
void token_record_append_hash(struct buf *out, const char *text);
/* Appends the word for a token, given the entry of its Secret. Appends nothing for "". */
void token_record_append_word(struct buf *line, const char *users);

/* A record that does not exist is empty. */
int token_record_read(struct token_record *record, const struct project *project, const char *name,
                      struct error *error);
/* Fails if another user has changed the record since it was read. Call it only once. */
int token_record_add(struct token_record *record, const struct project *project, const char *line,
                     struct error *error);
/* Does the same instead of the last line, unless nothing changes. The `dropped` words join the
 * earlier ones. */
int token_record_rewrite(struct token_record *record, const struct project *project,
                         const char *dropped, const char *line, struct error *error);

const char *token_record_last_line(const struct token_record *record);
bool token_record_has(const struct token_record *record, const char *word);
bool token_record_is_latest(const struct token_record *record, const char *word);
/* Keys are revoked one by one, so a group of them is never replaced. */
bool token_record_is_replaced(const struct token_record *record, const char *word);

#endif
