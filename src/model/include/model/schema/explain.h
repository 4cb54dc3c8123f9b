/* Describes schema fields for documentation. */
#ifndef SHOAL_MODEL_SCHEMA_EXPLAIN_H
#define SHOAL_MODEL_SCHEMA_EXPLAIN_H

#include "base/buf.h"
#include "model/schema/schema.h"

/* Appends the field's constraints, such as "From 0 to 100000. Default: 1.", if it has any. */
void model_explain_field(const struct model_schema_field *field, struct buf *text);
/* Appends the field's type, such as "[]Container" or "map[string]string". */
void model_explain_type(const struct model_schema_field *field, struct buf *text);

#endif
