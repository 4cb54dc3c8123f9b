/* The finalizers in the spec of a Namespace. A stored Namespace without that list has the default,
 * MODEL_FINALIZER_CONTENTS. A terminating one always has the list. All bodies are canonical. */
#ifndef SHOAL_MODEL_OBJECT_NAMESPACE_H
#define SHOAL_MODEL_OBJECT_NAMESPACE_H

#include <jansson.h>

#include "base/buf.h"

/* The standard Kubernetes namespaces, which exist without an object. */
#define NAMESPACES_BUILTIN_COUNT 4
extern const char *const namespaces_builtin[NAMESPACES_BUILTIN_COUNT];
bool namespace_is_builtin(const char *name);

/* A controller removes this finalizer once the namespace is empty. */
#define MODEL_FINALIZER_CONTENTS "kubernetes"

/* Returns spec.finalizers, or its default, as a new reference. */
json_t *model_namespace_finalizers(const json_t *object);
/* Sets spec.finalizers. Takes ownership of `finalizers`; NULL selects the default. */
void model_namespace_set_finalizers(json_t *object, json_t *finalizers);
/* Returns the index of MODEL_FINALIZER_CONTENTS, or the size of the list. */
size_t model_namespace_find_contents(const json_t *finalizers);
/* Replaces `body` with a copy in which spec.finalizers is explicit. Returns true if it is not
 * empty. */
bool model_namespace_pin_finalizers(struct buf *body);
/* Appends the Namespace without MODEL_FINALIZER_CONTENTS. Returns false, and appends nothing, if it
 * does not have that finalizer. */
bool model_namespace_release(struct bytes body, struct buf *ret_body);

#endif
