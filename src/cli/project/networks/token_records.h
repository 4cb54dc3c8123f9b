/* The tokens that routes have had. A record is a Secret with lines of words, each of which stands
 * for a token and ends with a space. A new token adds a line with all that are then in use, so one
 * that is only in earlier lines has been replaced. A record lacks the project's label, so that it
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

/* Appends the name of the Secret for a subject, which may be any string. */
void token_record_append_name(struct buf *name, const char *subject);
/* Appends the word for a token, given the entry of its Secret. Appends nothing for "". */
void token_record_append_word(struct buf *line, const char *users);

/* A record that does not exist is empty. */
int token_record_read(struct token_record *record, const struct project *project, const char *name,
                      struct error *error);
/* Fails if another user has changed the record since it was read. Call it only once. */
int token_record_add(struct token_record *record, const struct project *project, const char *line,
                     struct error *error);
/* Does the same instead of the last line, which must not be the only one. The new line keeps those
 * of its words that earlier lines have, because they would otherwise count as replaced. */
int token_record_retract(struct token_record *record, const struct project *project,
                         const char *line, struct error *error);

/* Returns true if the line has a token that the record has never had. */
bool token_record_lacks_any(const struct token_record *record, const char *line);
bool token_record_is_latest(const struct token_record *record, const char *word);
/* Keys are revoked one by one, so a group of them is never replaced. */
bool token_record_is_replaced(const struct token_record *record, const char *word);

#endif
