/* Validates and decodes the annotations of model/decode/ingress_access.h. */
#ifndef SHOAL_MODEL_DECODE_ACCESS_ANNOTATIONS_H
#define SHOAL_MODEL_DECODE_ACCESS_ANNOTATIONS_H

#include "model/decode/ingress_access.h"
#include "model/load.h"
#include "src/model/decode/derive.h"

/* `name` is an ingress-nginx annotation without its prefix. */
bool model_is_access_annotation(const char *name);

/* `key` is the annotation's full name. */
typedef void model_access_report(void *context, const char *key, enum model_reason reason,
                                 const char *message);
/* Reports each annotation in an Ingress's metadata that cannot be enforced as written. */
void model_check_access(const struct kube_object_meta *metadata, model_access_report *report,
                        void *context);

struct model_ingress_access model_decode_access(struct derivation *decoder,
                                                const struct kube_object_meta *metadata);

#endif
