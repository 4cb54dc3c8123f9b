/* Helpers that decode canonical JSON into typed structs. The first invalid field is recorded in
 * `invalid_field`, and invalid fields decode as empty, so callers check for errors only once at the
 * end. */
#ifndef SHOAL_MODEL_DECODE_DECODER_H
#define SHOAL_MODEL_DECODE_DECODER_H

#include <jansson.h>

#include "base/buf.h"
#include "base/error.h"
#include "model/decode/workload.h"
#include "model/kind.h"
#include "model/kube/arena.h"
#include "model/types.h"

struct model_decoder {
    struct model_arena arena;
    char invalid_field[64]; /* Name of the first invalid field, or "". */
};

/* Decodes a string. Returns "" if it is missing, because canonical documents omit empty strings. */
const char *model_decode_text(struct model_decoder *decoder, const json_t *object, const char *key);
/* Decodes an integer between `min` and `max`. Returns `missing` if the field is absent. */
int64_t model_decode_integer(struct model_decoder *decoder, const json_t *object, const char *key,
                             int64_t missing, int64_t min, int64_t max);
bool model_decode_boolean(struct model_decoder *decoder, const json_t *object, const char *key,
                          bool missing);
/* Returns the index of the field's value in `values`, or `missing` if the field is missing. */
int model_decode_choice(struct model_decoder *decoder, const json_t *object, const char *key,
                        const char *const *values, int missing);
/* Return a list or object field, or NULL if it is missing. jansson treats NULL as empty. */
json_t *model_decode_list(struct model_decoder *decoder, const json_t *object, const char *key);
json_t *model_decode_object(struct model_decoder *decoder, const json_t *object, const char *key);
/* Returns a list item, and records an error if it is not an object. */
json_t *model_decode_item(struct model_decoder *decoder, const json_t *list, size_t index);
/* Decodes a map of strings. */
struct model_pairs model_decode_pairs(struct model_decoder *decoder, const json_t *object,
                                      const char *key);
const struct kube_label_selector *model_decode_selector(struct model_decoder *decoder,
                                                        const json_t *object, const char *key);

/* Decodes one resource of a limits or requests map, in  whole units. Returns 0 if it
 * is missing. */
uint64_t model_decode_whole(struct model_decoder *decoder, const json_t *map, const char *key);

void model_decode_fail(struct model_decoder *decoder, const char *what);

/* Returns the pod template within `root`, or NULL if the kind has none. */
json_t *model_pod_template(const struct model_kind_info *info, json_t *root);

/* Parses a canonical object and finds its kind and pod template. The caller owns `ret_root`.
 * `ret_template` points into it and has "spec" and optionally "metadata". */
int model_decode_begin(struct bytes canonical, struct model_decoder *ret_decoder, json_t **ret_root,
                       enum model_kind *ret_kind, json_t **ret_template, struct error *error);
/* Returns 0, or frees the decoder's memory and reports the invalid field. */
int model_decode_end(struct model_decoder *decoder, struct error *error);

/* Returns the number of ports of all containers in the list. */
size_t model_count_ports(const json_t *containers);

#endif
