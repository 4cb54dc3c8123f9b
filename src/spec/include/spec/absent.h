/*
 * Kinds that Kubernetes has and Shoal does not have yet, so that whoever names one is told so, and
 * not that it is unknown. Those that the table of kinds has meanwhile are left out by themselves.
 */
#ifndef SHOAL_SPEC_ABSENT_H
#define SHOAL_SPEC_ABSENT_H

#include <stdbool.h>
#include <stddef.h>

struct spec_absent {
    const char *group, *version, *name, *plural;
    const char *short_name; /* NULL: none */
    bool cluster_wide;
};

/* NULL behind the last. The index of an entry does not change. */
const struct spec_absent *spec_absent_next(size_t *index);
/* "Job", in any version. */
const struct spec_absent *spec_absent_find(const char *name);
/* As people type it: "jobs", "job", "sts", "jobs.batch", in any letter case. */
const struct spec_absent *spec_absent_find_typed(const char *typed);
const struct spec_absent *spec_absent_find_resource(const char *group, const char *version,
                                                    const char *plural);

/* Why there is no such kind, and what does its work here: half a sentence. NULL: nothing to say. */
const char *spec_absent_instead(const char *kind);

#endif
