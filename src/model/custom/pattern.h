/* The `pattern` of a schema: a regular expression in the syntax of Go's regexp package (RE2).
 * Matching takes time linear in the text, so no pattern is catastrophic. */
#ifndef SHOAL_MODEL_CUSTOM_PATTERN_H
#define SHOAL_MODEL_CUSTOM_PATTERN_H

#include <stddef.h>
#include <stdint.h>

#include "src/model/custom/unicode.h"

#define PATTERN_BYTES_MAX        8192
#define PATTERN_INSTRUCTIONS_MAX 16384

enum pattern_operation {
    PATTERN_CLASS,  /* Consumes one character. */
    PATTERN_SPLIT,  /* Continues both with the next instruction and at `offset`. */
    PATTERN_JUMP,   /* Continues at `offset`. */
    PATTERN_ASSERT, /* Continues if the position is of the type `assertion`. */
};

/* A part of a class. */
struct pattern_range {
    int32_t low, high;                       /* Characters, or values of `property`. */
    const struct unicode_property *property; /* May be NULL. */
    const char *pairs; /* If not NULL, it holds the bounds of several ASCII ranges instead. */
    bool is_negated;
};

struct pattern_instruction {
    enum pattern_operation operation;
    int32_t offset; /* Relative to this instruction, so that code can be copied. */
    uint32_t first_range, ranges_count;
    char assertion; /* 'A', 'z', 'b' or 'B' as in the escapes, or '^' or '$' for a line. */
    bool is_negated, folds_case;
    bool prefers_offset; /* Of a split. It decides only where a match ends. */
};

/* A program for a Thompson automaton, which matches when it runs past its last instruction. */
struct pattern {
    struct pattern_instruction *code;
    size_t count, capacity;
    struct pattern_range *ranges;
    size_t ranges_count, ranges_capacity;
};

/* These functions subtract their work from `*steps_left`. `text` is valid UTF-8. */

/* Returns NULL, or what is wrong with the pattern. Always call `pattern_fini`. */
const char *pattern_compile(const char *text, int64_t *steps_left, struct pattern *ret_pattern);
/* Returns true if a part of `text` matches. Gives up once `*steps_left` is negative. */
bool pattern_matches(const struct pattern *pattern, const char *text, int64_t *steps_left);
/* Finds the leftmost match that starts at or after the byte offset `from`, with Perl's preferences.
 * Gives up like `pattern_matches`. */
struct pattern_span {
    size_t start, end;
};
bool pattern_find(const struct pattern *pattern, const char *text, size_t from, int64_t *steps_left,
                  struct pattern_span *ret_span);
void pattern_fini(struct pattern *pattern);

/* Returns the character at `*text`, and moves past it. At the end, returns 0 and stays. */
int32_t pattern_next_character(const char **text);

#endif
