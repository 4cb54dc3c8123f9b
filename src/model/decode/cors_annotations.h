/* Validates and decodes the CORS annotations of ingress-nginx. */
#ifndef SHOAL_MODEL_DECODE_CORS_ANNOTATIONS_H
#define SHOAL_MODEL_DECODE_CORS_ANNOTATIONS_H

#include "model/decode/ingress.h"
#include "src/model/decode/derive.h"

/* These return true for a valid value of cors-allow-origin, of the lists of methods and headers,
 * and of cors-max-age. */
bool model_cors_is_origins(const char *text);
bool model_cors_is_names(const char *text);
bool model_cors_is_age(const char *text);

/* 0.4.0 stored these annotations without checking them. An invalid origin is therefore skipped, and
 * any other invalid value is replaced by its default. */
struct model_ingress_cors model_decode_cors(struct derivation *decoder,
                                            const struct model_pairs *annotations);

#endif
