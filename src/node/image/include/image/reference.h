/* Parses and normalizes image references as Docker does, so that `nginx`, `library/nginx` and
 * `docker.io/library/nginx:latest` are the same key (grammar: distribution/reference, OCI
 * distribution spec 1.1 "Pulling manifests"). Performs no I/O. */
#ifndef SHOAL_IMAGE_REFERENCE_H
#define SHOAL_IMAGE_REFERENCE_H

#include "base/error.h"

/* distribution/reference: a name has at most 255 bytes, a tag 128. */
#define IMAGE_NAME_BYTES_MAX 256
#define IMAGE_TAG_BYTES_MAX  129
/* "sha256:", 64 hex digits and a NUL. No other algorithm is accepted. */
#define IMAGE_DIGEST_BYTES_MAX 72
/* Large enough for any result of image_reference_format(). */
#define IMAGE_REFERENCE_BYTES_MAX                                                                  \
    (IMAGE_NAME_BYTES_MAX + IMAGE_TAG_BYTES_MAX + IMAGE_DIGEST_BYTES_MAX)

/* At least one of `tag` and `digest` is set; the tag defaults to "latest" if the input had neither.
 * `name` is empty only for a bare digest. */
struct image_reference {
    char name[IMAGE_NAME_BYTES_MAX];     /* "docker.io/library/nginx"; "" for a bare digest */
    char tag[IMAGE_TAG_BYTES_MAX];       /* "latest"; "" if only a digest was given */
    char digest[IMAGE_DIGEST_BYTES_MAX]; /* "sha256:<64 lower-case hex digits>" or "" */
};

/* Accepts `nginx`, `nginx:1`, `library/nginx`, `host[:port]/path[:tag][@sha256:...]`, `sha256:<64
 * hex>` and 64 bare hex digits. Fails with ERROR_INVALID and a specific reason. */
int image_reference_parse(const char *text, struct image_reference *ret_reference,
                          struct error *error);
/* Writes the canonical form, such as "docker.io/library/nginx:latest", and returns `text`. */
const char *image_reference_format(const struct image_reference *reference,
                                   char text[static IMAGE_REFERENCE_BYTES_MAX]);
/* Returns true for "sha256:" followed by exactly 64 lowercase hex digits. */
bool image_digest_is_valid(const char *text);

#endif
