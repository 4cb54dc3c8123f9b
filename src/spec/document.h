/* Like `model_documents_parse`, but returns the error position separately from the message. */
#ifndef SHOAL_SPEC_DOCUMENT_INTERNAL_H
#define SHOAL_SPEC_DOCUMENT_INTERNAL_H

#include "spec/document.h"

int model_documents_read(const void *text, size_t size_bytes, const struct model_limits *limits,
                         struct model_documents *ret_documents, struct model_position *ret_position,
                         struct error *error);

#endif
