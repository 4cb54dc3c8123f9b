/* The parts of the Gateway API's decoder that gateway.c and gateway_rules.c share. */
#ifndef SHOAL_MODEL_DECODE_GATEWAY_RULES_H
#define SHOAL_MODEL_DECODE_GATEWAY_RULES_H

#include "decoder.h"
#include "model/decode/gateway.h"

/* The maxItems of most lists in the specification. */
#define MODEL_GATEWAY_ITEMS_MAX 16

/* Returns a list field, or NULL if it is missing. A list of more than `items_max` is invalid. */
const json_t *model_gateway_list(struct model_decoder *decoder, const json_t *object,
                                 const char *key, size_t items_max);
/* Decodes a string of at most MODEL_NAME_CHARS_MAX bytes. Returns `missing` if it is absent. */
const char *model_gateway_text(struct model_decoder *decoder, const json_t *object, const char *key,
                               const char *missing);
/* Decodes a reference. `defaults` has the group, kind and namespace to use if they are absent. */
struct model_gateway_ref model_gateway_ref(struct model_decoder *decoder, const json_t *object,
                                           struct model_gateway_ref defaults);
/* Sets the rules of a route whose kind and namespace are set. */
void model_gateway_rules(struct model_decoder *decoder, const json_t *spec,
                         struct model_gateway_object *route);

#endif
