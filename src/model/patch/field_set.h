/* Field sets in the FieldsV1 format of metadata.managedFields: {"f:spec": {"f:replicas": {},
 * "f:ports": {"k:{\"port\":80}": {".": {}, "f:port": {}}}}}. "f:" is a field or map key, "k:" a
 * list item identified by its merge keys, and "v:" a member of a set of strings. A path is in the
 * set if its node is empty or has the entry ".". */
#ifndef SHOAL_MODEL_PATCH_FIELD_SET_H
#define SHOAL_MODEL_PATCH_FIELD_SET_H

#include <jansson.h>

/* Returns whether `set`, which a client may have sent, has the form described above. */
bool fieldset_is_valid(json_t *set);

/* Returns true if the path of `node`, which may be NULL, is itself in the set. */
bool fieldset_is_member(const json_t *node);
/* Records whether the path of `node` is itself in the set, after its children have changed. Returns
 * false if the node no longer holds any path, and must be discarded. */
bool fieldset_settle(json_t *node, bool is_member);

/* Add the paths of `other` to `set`, or remove them from it, in place. */
void fieldset_add(json_t *set, json_t *other);
void fieldset_subtract(json_t *set, json_t *other);
/* Returns the intersection as a new reference. */
json_t *fieldset_common(json_t *a, json_t *b);

/* Calls `each` with every path, such as ".spec.containers[name=\"web\"].image". */
void fieldset_each(json_t *set, void (*each)(void *context, const char *path), void *context);

#endif
