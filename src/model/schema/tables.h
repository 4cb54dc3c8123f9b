/* Validation functions that several types share, grouped by source file. */
#ifndef SHOAL_MODEL_SCHEMA_TABLES_H
#define SHOAL_MODEL_SCHEMA_TABLES_H

#include "base/array.h"
#include "model/kube/validation.h"

/* Builds a list for `if_missing` or `if_invalid`, such as
 * MODEL_CAUSES(MODEL_AS(REQUIRED), MODEL_AT("template.metadata.labels", INVALID, "do not match")).
 * MODEL_AS names the value itself, and MODEL_AT a field below the enclosing object. */
/* clang-format off */
#define MODEL_CAUSES(...) ((const struct model_cause[]){__VA_ARGS__, MODEL_AS(DOCUMENT)})
#define MODEL_AS(reason_) {.reason = MODEL_REASON_##reason_}
#define MODEL_AT(field_, reason_, message_) {MODEL_REASON_##reason_, (field_), (message_)}
/* clang-format on */

/* Checks the settings of a volume (model/object/volume_policy.h) in `map`, which holds annotations
 * or parameters. Returns how many of its keys are settings. */
size_t model_check_volume_policy(struct model_checker *checker, const json_t *map,
                                 const struct model_path *path);
void model_check_volume_modes(struct model_checker *checker, const json_t *object,
                              const struct model_path *path);
/* Checks that `map` has a positive "storage" quantity. The API reports the given causes. */
void model_check_storage(struct model_checker *checker, const json_t *map,
                         const struct model_path *path, const struct model_cause *if_missing,
                         const struct model_cause *if_zero);

/* pod/seed_volumes.c: warns about volumes that cannot be seeded. `pod` may be a pod template. */
void model_check_seed_volumes(struct model_checker *checker, const json_t *pod,
                              const struct model_path *path);

/* Defined in validation/value_sources.c. */
/* Reports each resourceFieldRef that names an unknown container. The keys of `containers` are the
 * pod's container names. */
void model_check_amount_owners(struct model_checker *checker, const json_t *spec,
                               const json_t *containers, const struct model_path *path);

/* Defined in validation/user_namespace.c. */
void model_check_user_namespace(struct model_checker *checker, const json_t *spec,
                                const struct model_path *path);

/* Defined in validation/container.c. */
/* In the minimal form (model/load.h), removes the field `name` if it is `value`. */
void model_check_drop_default(const struct model_checker *checker, json_t *object, const char *name,
                              const char *value);

/* Defined in pod/app_armor.c. `pod` is a Pod or a template. */
void model_check_app_armor_annotations(struct model_checker *checker, const json_t *pod,
                                       const struct model_path *path);
void model_check_app_armor_update(struct model_checker *checker, const json_t *before,
                                  const json_t *after);

/* validation/pod_resources.c: validates a pod spec's `resources`, and its resize policies. */
void model_check_pod_resources(struct model_checker *checker, const json_t *spec,
                               const struct model_path *path);

/* validation/annotations.c: validates the annotations and labels under shoal.dev/ in `metadata`. */
void model_check_annotations(struct model_checker *checker, const json_t *metadata,
                             const struct model_path *path);

/* Prepares a table that is built at run time for `model_schema_find`. Names must be unique. */
void model_schema_sort(struct model_schema_field *fields, size_t count);

#endif
