/* Declarations shared by the line reader (line_reader.c), word splitter (words.c) and parser
 * (parse.c, flags.c). */
#ifndef SHOAL_DOCKERFILE_PARSER_H
#define SHOAL_DOCKERFILE_PARSER_H

#include "dockerfile/dockerfile.h"

struct reader {
    const char *at, *end;
    unsigned int line; /* Line number of `at`, counted from 1. */
    char escape;
    struct arena *arena;
};

/* Initializes `reader` and reads parser directives such as "# escape=". */
int reader_begin(struct reader *reader, const char *text, size_t size_bytes, struct arena *arena,
                 struct error *error);
/* Returns the next instruction as one line without comments, or NULL at the end. `ret_line`
 * receives its first line number. */
const char *reader_next(struct reader *reader, unsigned int *ret_line);
/* Reads the heredocs that the "<<NAME" words in `line` introduce. */
int reader_heredocs(struct reader *reader, const char *line,
                    struct dockerfile_instruction *instruction, struct error *error);

/* Parses the leading flags of `rest` and advances it past them. */
int flags_parse(const struct reader *reader, const char **rest,
                struct dockerfile_instruction *instruction, struct error *error);
const char *verb_name(enum dockerfile_verb verb);

/* A list of words in the arena. */
struct words {
    const char **items;
    size_t count;
};

/* Splits at whitespace. */
void words_split(struct arena *arena, const char *text, struct words *ret_words);
/* Splits at whitespace outside quotes, and keeps the quotes. */
void words_split_quoted(struct arena *arena, char escape, const char *text,
                        struct words *ret_words);
/* Parses a JSON array of strings. Returns 1, or 0 if `text` is not a JSON array. Fails if it has
 * other items. */
int words_parse_array(struct arena *arena, const char *text, struct words *ret_words,
                      struct error *error);
const char *words_copy(struct arena *arena, const char *text, size_t size_bytes);

#endif
