/* Reads and validates the annotations that request certificates for an Ingress. */
#ifndef SHOAL_CERTIFICATES_MODEL_ACME_ANNOTATIONS_H
#define SHOAL_CERTIFICATES_MODEL_ACME_ANNOTATIONS_H

#include "src/model/validation/checker.h"

/* `path` is that of the annotations. */
void model_check_acme_annotations(struct model_checker *checker, const json_t *ingress,
                                  const struct model_path *path);

#endif
