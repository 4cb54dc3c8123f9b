/* Finds the known word closest to a misspelled one, for "did you mean" hints. */
#ifndef SHOAL_MODEL_VALIDATION_SUGGEST_H
#define SHOAL_MODEL_VALIDATION_SUGGEST_H

#include <stddef.h>

#define MODEL_WORD_CHARS_MAX 63

/* A search for the word closest to `typed`. `best` is the closest candidate offered so far, or NULL
 * if none is close enough. */
struct model_nearest {
    const char *typed;
    const char *best;
    size_t best_distance;
};

void model_nearest_init(struct model_nearest *nearest, const char *typed);
void model_nearest_offer(struct model_nearest *nearest, const char *candidate);

/* Returns the number of insertions, deletions, substitutions and transpositions between two words,
 * ignoring case. Words longer than MODEL_WORD_CHARS_MAX yield a result above any real distance. */
size_t model_edit_distance(const char *a, const char *b);

#endif
