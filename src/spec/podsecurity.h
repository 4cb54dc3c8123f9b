/* Pod security functions that are private to this module. */
#ifndef SHOAL_SPEC_PODSECURITY_INTERNAL_H
#define SHOAL_SPEC_PODSECURITY_INTERNAL_H

#include <jansson.h>

#include "spec/podsecurity.h"

struct spec_checker;
struct spec_path;

/* Returns true if `text` is in the NULL-terminated list. */
bool spec_is_one_of(const char *text, const char *const *texts);
/* Returns the privileges that a pod or template requests. `pod` has "metadata" and "spec". */
spec_privileges_t spec_pod_privileges(const json_t *pod);
/* Reports namespace labels with an invalid level or version. */
void spec_check_pod_security_labels(struct spec_checker *checker, json_t *labels,
                                    const struct spec_path *path);

#endif
