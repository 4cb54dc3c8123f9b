/* The images that belong to a namespace (docs/adr/0095).
 *
 * The configuration of such an image names its namespace, so neither its ID nor its manifest digest
 * equals that of another namespace's image or of a public one. The store keeps it under one name
 * that never moves, "namespaces.shoal.dev/NAMESPACE:HEX", with the digest of its manifest. */
#ifndef SHOAL_IMAGE_NAMESPACE_H
#define SHOAL_IMAGE_NAMESPACE_H

#include "image/image.h"
#include "image/reference.h"

#define IMAGE_NAMESPACE_PREFIX "namespaces.shoal.dev/"
/* The top-level member of the image configuration that holds the namespace. */
#define IMAGE_NAMESPACE_MEMBER    "dev.shoal.namespace"
#define IMAGE_NAMESPACE_BYTES_MAX 64

/* Formats the name under which the store keeps the image, and returns `name`. */
const char *image_namespace_name(const char *namespace_name, const char *manifest_digest,
                                 char name[static IMAGE_REFERENCE_BYTES_MAX]);
/* Gets the namespace from a name with IMAGE_NAMESPACE_PREFIX. Otherwise writes "" and returns
 * false. */
bool image_namespace_of(const char *name, char ret_namespace[static IMAGE_NAMESPACE_BYTES_MAX]);
/* Does the same for the first of `names` that has the prefix. */
bool image_namespace_among(const struct image_strings *names,
                           char ret_namespace[static IMAGE_NAMESPACE_BYTES_MAX]);

#endif
