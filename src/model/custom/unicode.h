/* The properties of characters that regular expressions need. scripts/generate/unicode generates
 * the tables, so that all nodes agree on them. */
#ifndef SHOAL_MODEL_CUSTOM_UNICODE_H
#define SHOAL_MODEL_CUSTOM_UNICODE_H

#include <stddef.h>
#include <stdint.h>

struct unicode_property {
    const char *const *names; /* Of its values, sorted. Unassigned characters have "". */
    size_t names_count;
    /* Each run holds its first character above 8 bits with the index of its value. */
    const uint32_t *runs;
    size_t runs_count;
};
extern const struct unicode_property unicode_category, unicode_script;

/* The characters from `first` to the next entry are `offset` away from their next case. An offset
 * of 1 or -1 applies to the even characters, and its negation to the odd ones. */
struct unicode_fold {
    int32_t first, offset;
};
extern const struct unicode_fold unicode_folds[];
extern const size_t unicode_folds_count;

/* Returns the index of the character's value in `names`. O(log runs). */
int32_t unicode_value(const struct unicode_property *property, int32_t character);
/* Returns the next character that differs only in case. Repeating this leads back to `character`
 * within four calls. O(log folds). */
int32_t unicode_next_case(int32_t character);

#endif
