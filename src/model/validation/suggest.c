#include "model/validation/suggest.h"

#include <stdint.h>
#include <string.h>

#include "base/minmax.h"

#define ROW (MODEL_WORD_CHARS_MAX + 2)

static char lower(char c)
{
    return (char)(c >= 'A' && c <= 'Z' ? c - 'A' + 'a' : c);
}

/* Computes the optimal string alignment distance, which needs only three rows of the matrix. */
size_t model_edit_distance(const char *a, const char *b)
{
    size_t a_count = strlen(a), b_count = strlen(b);
    if (a_count > MODEL_WORD_CHARS_MAX || b_count > MODEL_WORD_CHARS_MAX)
        return SIZE_MAX;
    size_t rows[3][ROW] = {{0}};
    for (size_t j = 0; j <= b_count; j++)
        rows[0][j] = j;
    for (size_t i = 1; i <= a_count; i++) {
        size_t *row = rows[i % 3], *above = rows[(i + 2) % 3], *above2 = rows[(i + 1) % 3];
        row[0] = i;
        for (size_t j = 1; j <= b_count; j++) {
            size_t change = lower(a[i - 1]) == lower(b[j - 1]) ? 0 : 1;
            row[j] = min_u64(min_u64(above[j], row[j - 1]) + 1, above[j - 1] + change);
            if (i > 1 && j > 1 && lower(a[i - 1]) == lower(b[j - 2]) &&
                lower(a[i - 2]) == lower(b[j - 1]))
                row[j] = min_u64(row[j], above2[j - 2] + 1);
        }
    }
    return rows[a_count % 3][b_count];
}

void model_nearest_init(struct model_nearest *nearest, const char *typed)
{
    /* Allow one typo per three letters, and at least one. */
    size_t typos_max = strlen(typed) / 3;
    *nearest = (struct model_nearest){.typed = typed,
                                      .best_distance = (typos_max > 1 ? typos_max : 1) + 1};
}

void model_nearest_offer(struct model_nearest *nearest, const char *candidate)
{
    size_t distance = model_edit_distance(nearest->typed, candidate);
    if (distance < nearest->best_distance && distance < strlen(candidate)) {
        nearest->best = candidate;
        nearest->best_distance = distance;
    }
}
