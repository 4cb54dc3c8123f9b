/* Parses YAML as Docker Compose does, for files that are not Kubernetes manifests. */
#ifndef SHOAL_MODEL_ENCODING_YAML_MODERN_H
#define SHOAL_MODEL_ENCODING_YAML_MODERN_H

#include "model/encoding/yaml_reader.h"

/* Like `model_documents_parse`, but "yes", "no", "on" and "off" are strings, as in YAML 1.2, and a
 * value may have one of the local tags in the NULL-terminated list `tags`. A scalar with such a tag
 * is a string. The list must outlive the documents. */
int model_documents_parse_modern(struct bytes text, const struct model_limits *limits,
                                 const char *const *tags, struct model_documents *ret_documents,
                                 struct error *error);

/* Returns the local tag of a value, such as "!reset", or NULL if it has none. */
const char *model_documents_tag(const struct model_documents *documents,
                                const struct model_document *document,
                                const struct model_path *path);

#endif
