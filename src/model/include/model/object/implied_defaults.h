/* Defaults that clients see, but that are not stored. Storing a new default would change the hash
 * of every pod template and restart its pods, so these are added when an object is presented and
 * removed again when a client writes it back. Each value equals the behavior of an omitted
 * field. */
#ifndef SHOAL_MODEL_OBJECT_IMPLIED_DEFAULTS_H
#define SHOAL_MODEL_OBJECT_IMPLIED_DEFAULTS_H

#include "base/buf.h"
#include "model/kind.h"

/* Counts the changes to a DaemonSet's template. */
#define MODEL_ANNOTATION_TEMPLATE_GENERATION "deprecated.daemonset.template.generation"

bool model_has_implied(const struct model_kind_info *kind);
/* Adds the implied fields that `object` lacks. A pod template can be passed as a Pod. */
void model_implied_add(const struct model_kind_info *kind, json_t *object);
/* Where `update` omits an implied field or sets it to its default, makes it match `stored`, so that
 * neither spelling counts as a change. `update` may be invalid. */
void model_implied_match(const struct model_kind_info *kind, const json_t *stored, json_t *update);

/* Returns the pod template of an object, or the spec of a Pod. Empty for other kinds. */
struct bytes model_template_slice(const struct model_kind_info *kind, struct bytes canonical);
/* Returns true for the spec of a headless Service without a selector. Such a Service belongs to
 * both IP families by default. */
bool model_service_is_name_only(const json_t *spec);

#endif
