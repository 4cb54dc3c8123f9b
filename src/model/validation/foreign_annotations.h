/* Detects annotations meant for other ingress controllers and load balancers. Some of them restrict
 * access to a service, so they are never ignored silently (docs/adr/0056). */
#ifndef SHOAL_MODEL_VALIDATION_FOREIGN_ANNOTATIONS_H
#define SHOAL_MODEL_VALIDATION_FOREIGN_ANNOTATIONS_H

#include "src/model/kinds/common.h"

/* Returns true if a known controller uses the annotation to authenticate or restrict clients. */
bool model_foreign_annotation_protects(const char *key, const char *value);
/* Warns about annotations that may restrict access. If `all` is set, warns about every annotation
 * meant for another ingress controller. */
void model_check_foreign_annotations(struct model_checker *checker, const json_t *object, bool all,
                                     const struct model_path *path);

#endif
