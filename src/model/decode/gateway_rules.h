/* The parts of the Gateway API's decoder that gateway.c and gateway_rules.c share. */
#ifndef SHOAL_MODEL_DECODE_GATEWAY_RULES_H
#define SHOAL_MODEL_DECODE_GATEWAY_RULES_H

#include "model/decode/gateway.h"
#include "src/model/decode/derive.h"

/* The maxItems of most lists in the specification. */
#define MODEL_GATEWAY_ITEMS_MAX 16

/* Returns the length of the list `key`, or 0 if it is too long and so invalid. */
size_t model_gateway_count(struct derivation *decoder, const char *key, size_t count,
                           size_t count_max);
/* Copies the string `key`, which is invalid beyond MODEL_NAME_CHARS_MAX bytes. */
const char *model_gateway_text(struct derivation *decoder, const char *key, const char *text);
/* Decodes a reference. `defaults` has the group, kind and namespace to use if they are absent. */
struct model_gateway_ref model_gateway_ref(struct derivation *decoder,
                                           const struct kube_gateway_ref *ref,
                                           struct model_gateway_ref defaults);
/* Sets the rules of a route whose kind and namespace are set. */
void model_gateway_rules(struct derivation *decoder, const struct kube_gateway_route_spec *spec,
                         struct model_gateway_object *route);

#endif
