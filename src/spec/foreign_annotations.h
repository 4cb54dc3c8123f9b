/*
 * Annotations for ingress controllers and load balancers that are not Shoal's. Some of them are all
 * that keeps a service private, so none is ignored silently (docs/adr/0056).
 */
#ifndef SHOAL_SPEC_FOREIGN_ANNOTATIONS_H
#define SHOAL_SPEC_FOREIGN_ANNOTATIONS_H

#include "kinds/common.h"

/* Returns true if a known controller uses the annotation to authenticate or restrict clients. */
bool spec_foreign_annotation_protects(const char *key, const char *value);
/* Warns of the object's annotations that may restrict access. With `all`, also of the other
 * annotations of ingress controllers. */
void spec_check_foreign_annotations(struct spec_checker *checker, const json_t *object, bool all,
                                    const struct spec_path *path);

#endif
