/* Helpers that decode canonical JSON into typed structs. The first invalid field is recorded in
 * `invalid_field`, and invalid fields decode as empty, so callers check for errors only once at the
 * end. */
#ifndef SHOAL_SPEC_DECODE_H
#define SHOAL_SPEC_DECODE_H

#include <jansson.h>

#include "arena.h"
#include "base/buf.h"
#include "base/error.h"
#include "spec/kind.h"
#include "spec/types.h"
#include "spec/workload.h"

struct spec_decoder {
    struct spec_arena arena;
    char wrong[64]; /* Name of the first invalid field, or "". */
};

/* Returns "" if the field is missing, because canonical documents omit empty strings. */
const char *spec_decode_text(struct spec_decoder *decoder, const json_t *object, const char *key);
/* Returns `missing` if the field is missing. The value must be between `min` and `max`. */
int64_t spec_decode_integer(struct spec_decoder *decoder, const json_t *object, const char *key,
                            int64_t missing, int64_t min, int64_t max);
bool spec_decode_boolean(struct spec_decoder *decoder, const json_t *object, const char *key,
                         bool missing);
/* Returns the index of the field's value in `values`, or `missing` if the field is missing. */
int spec_decode_choice(struct spec_decoder *decoder, const json_t *object, const char *key,
                       const char *const *values, int missing);
/* Returns NULL if the field is missing, which jansson treats as an empty list or object. */
json_t *spec_decode_list(struct spec_decoder *decoder, const json_t *object, const char *key);
json_t *spec_decode_object(struct spec_decoder *decoder, const json_t *object, const char *key);
/* Returns a list item, and records an error if it is not an object. */
json_t *spec_decode_item(struct spec_decoder *decoder, const json_t *list, size_t index);
/* Decodes a list of strings into an array of `*ret_count` items. */
const char *const *spec_decode_texts(struct spec_decoder *decoder, const json_t *object,
                                     const char *key, size_t *ret_count);
/* Decodes a map of strings. */
struct spec_pairs spec_decode_pairs(struct spec_decoder *decoder, const json_t *object,
                                    const char *key);
struct spec_selector spec_decode_selector(struct spec_decoder *decoder, const json_t *object,
                                          const char *key);

/* Decodes a count or a percentage, such as 1 or "25%". */
struct spec_share spec_decode_share(struct spec_decoder *decoder, const json_t *object,
                                    const char *key);
/* Decodes an update strategy: type, maxSurge and maxUnavailable. */
struct spec_strategy spec_decode_strategy(struct spec_decoder *decoder, const json_t *strategy);

/* Decodes affinity and topologySpreadConstraints. `template_labels` must already be set. */
void spec_decode_affinity(struct spec_decoder *decoder, const json_t *pod_spec,
                          struct spec_workload *workload);

/* Decodes one resource of a limits or requests map, in millicores or whole units. Returns 0 if it
 * is missing. */
uint64_t spec_decode_cpu(struct spec_decoder *decoder, const json_t *map, const char *key);
uint64_t spec_decode_whole(struct spec_decoder *decoder, const json_t *map, const char *key);
/* Decodes the extended resources (devices) in the map. */
const struct spec_resource *spec_decode_extended(struct spec_decoder *decoder, json_t *map,
                                                 size_t *ret_count);

void spec_decode_fail(struct spec_decoder *decoder, const char *what);

/* Returns the pod template within `root`, or NULL if the kind has none. */
json_t *spec_pod_template(const struct spec_kind_info *info, json_t *root);

/* Parses a canonical object and finds its kind and pod template. The caller owns `ret_root`.
 * `ret_template` points into it and has "spec" and optionally "metadata". */
int spec_decode_begin(struct bytes canonical, struct spec_decoder *ret_decoder, json_t **ret_root,
                      enum spec_kind *ret_kind, json_t **ret_template, struct error *error);
/* Returns 0, or frees the decoder's memory and reports the invalid field. */
int spec_decode_end(struct spec_decoder *decoder, struct error *error);

/* Returns the effective host port. With hostNetwork, every container port is a host port. */
int64_t spec_decode_host_port(struct spec_decoder *decoder, const json_t *port, bool host_network);

extern const char *const spec_restart_names[];

#endif
