/* The subjects of a node's problem: what it is about, for code that must know. Each is followed by
 * a comma, as in "shop/web:80,shop/db:5432,", so that truncating the list cannot change a name. */
#ifndef SHOAL_BASE_STATUS_SUBJECTS_H
#define SHOAL_BASE_STATUS_SUBJECTS_H

#include <string.h>

#include "base/text.h"

static inline bool subjects_have(const char *subjects, const char *subject)
{
    for (const char *end; (end = strchr(subjects, ',')) != NULL; subjects = end + 1)
        if ((size_t)(end - subjects) == strlen(subject) && string_has_prefix(subjects, subject))
            return true;
    return false;
}

#endif
