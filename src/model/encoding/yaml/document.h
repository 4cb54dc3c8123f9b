/* Like `model_documents_parse`, but returns the error position separately from the message. */
#ifndef SHOAL_MODEL_ENCODING_YAML_DOCUMENT_H
#define SHOAL_MODEL_ENCODING_YAML_DOCUMENT_H

#include "model/encoding/yaml_reader.h"

int model_documents_read(const void *text, size_t size_bytes, const struct model_limits *limits,
                         struct model_documents *ret_documents, struct model_position *ret_position,
                         struct error *error);

#endif
