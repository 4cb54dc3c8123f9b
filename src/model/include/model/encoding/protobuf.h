/*
 * The protobuf form of Kubernetes objects, which clients written in Go use: "k8s\0", then
 * an envelope with the type and the object. The type of every field comes from
 * proto/kubernetes.schema. Pure, linear in the input, and within the limits of
 * model/schema/limits.h.
 */
#ifndef SHOAL_MODEL_ENCODING_PROTOBUF_H
#define SHOAL_MODEL_ENCODING_PROTOBUF_H

#include <jansson.h>

#include "base/buf.h"
#include "base/error.h"

bool model_is_protobuf(struct bytes body);

/* Decodes a protobuf body into the equivalent JSON document, as a new reference. The result is not
 * validated and may have unsupported fields. Fails with ERROR_INVALID or ERROR_LIMIT if the body is
 * malformed, exceeds a limit, or has a kind or a nonzero field that the schema lacks. */
int model_protobuf_read(struct bytes body, json_t **ret_document, struct error *error);

/* Appends the protobuf form of a document, without the fields that the schema lacks. Returns false
 * and appends nothing if the schema lacks the kind, or if a value has the wrong type. */
bool model_protobuf_write(const json_t *document, struct buf *body);

/* Append one occurrence of the field `number`. */
void model_protobuf_put_number(uint32_t number, uint64_t value, struct buf *output);
void model_protobuf_put_double(uint32_t number, double value, struct buf *output);
void model_protobuf_put_bytes(uint32_t number, struct bytes value, struct buf *output);

#endif
