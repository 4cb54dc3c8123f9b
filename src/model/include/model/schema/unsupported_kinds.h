/* Kubernetes kinds that Shoal does not support, so that errors can say "not supported" instead of
 * "unknown". */
#ifndef SHOAL_MODEL_SCHEMA_UNSUPPORTED_KINDS_H
#define SHOAL_MODEL_SCHEMA_UNSUPPORTED_KINDS_H

/* Returns a clause that explains why `kind` is not supported or what to use instead, or NULL. */
const char *model_unsupported_advice(const char *kind);

#endif
