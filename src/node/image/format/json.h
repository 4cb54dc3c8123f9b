/* Type-checked jansson accessors for untrusted image documents. */
#ifndef SHOAL_IMAGE_FORMAT_JSON_H
#define SHOAL_IMAGE_FORMAT_JSON_H

#include <jansson.h>
#include <stddef.h>
#include <stdint.h>

#include "base/error.h"
#include "image/image.h"
#include "image/reference.h"

/* Maximum length of lists such as `Env` or `layers`. The document size is limited elsewhere. */
#define JSON_LIST_MAX 16384
/* Maximum JSON values per manifest or configuration. Limited because a 3-byte value can take 200
 * bytes once parsed. */
#define JSON_VALUES_MAX 65536

/* Counts a document's values without parsing it. Fails with ERROR_LIMIT above JSON_VALUES_MAX. */
int json_check_values(const char *text, size_t size_bytes, struct error *error);

/* Parses a JSON object, which the caller releases with json_decref(). `what` prefixes errors. */
int json_object_parse(const char *text, size_t size_bytes, const char *what, json_t **ret_object,
                      struct error *error);

/* These getters return borrowed values. A missing or null field gives the empty value, and a wrong
 * type fails with ERROR_CORRUPT. */
int json_get_text(const json_t *object, const char *key, const char **ret_text,
                  struct error *error);
int json_get_count(const json_t *object, const char *key, uint64_t *ret_count, struct error *error);
int json_get_object(const json_t *object, const char *key, json_t **ret_object,
                    struct error *error);
int json_get_list(const json_t *object, const char *key, const json_t **ret_list,
                  struct error *error);
/* Like json_get_text(), but the caller frees the result. */
int json_copy_text(const json_t *object, const char *key, char **ret_text, struct error *error);
/* Appends a list of strings to `strings`, which the caller frees even on failure. */
int json_get_strings(const json_t *object, const char *key, struct image_strings *strings,
                     struct error *error);
/* Gets a required sha256 digest. */
int json_get_digest(const json_t *object, const char *key,
                    char ret_digest[static IMAGE_DIGEST_BYTES_MAX], struct error *error);

#endif
