/*
 * What the LimitRanges of a namespace do with pods, as Kubernetes' LimitRanger does it, but once,
 * when the object with the pods' template is written: containers that say nothing get the defaults,
 * and what asks for too much or too little is refused. Pure.
 */
#ifndef SHOAL_SPEC_LIMITRANGE_H
#define SHOAL_SPEC_LIMITRANGE_H

#include <jansson.h>

#include "spec/load.h"

/* Says of a pod which amounts are defaults, in the words of Kubernetes. */
#define SPEC_ANNOTATION_LIMITS "kubernetes.io/limit-ranger"

/* Puts the defaults of `range`, a canonical LimitRange, into the pods of `document`, which is of
 * the kind `info` and as a user wrote it: what is wrong with it stays. */
void spec_limitrange_complete(const json_t *range, const struct spec_kind_info *info,
                              json_t *document);
/* Pods cannot change what they ask for: the defaults that those of `before` got stay, whatever the
 * LimitRanges say by now. */
void spec_limitrange_keep(json_t *before, const struct spec_kind_info *info, json_t *document);

/* Adds an issue for each amount of the canonical `object` that `range` does not allow. Returns how
 * many there are. */
size_t spec_limitrange_check(const json_t *range, json_t *object, const struct spec_kind_info *info,
                             struct spec_issues *issues);

#endif
