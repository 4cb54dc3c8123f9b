/* Declares the shared schema tables and their validation functions, grouped by source file. */
#ifndef SHOAL_MODEL_SCHEMA_TABLES_H
#define SHOAL_MODEL_SCHEMA_TABLES_H

#include "model/schema/schema.h"

/* Builds a list for `if_missing` or `if_invalid`, such as
 * MODEL_CAUSES(MODEL_AS(REQUIRED), MODEL_AT("template.metadata.labels", INVALID, "do not match")).
 * MODEL_AS names the value itself, and MODEL_AT a field below the enclosing object. */
/* clang-format off */
#define MODEL_CAUSES(...) ((const struct model_cause[]){__VA_ARGS__, MODEL_AS(DOCUMENT)})
#define MODEL_AS(reason_) {.reason = MODEL_REASON_##reason_}
#define MODEL_AT(field_, reason_, message_) {MODEL_REASON_##reason_, (field_), (message_)}
/* No causes: the API accepts the object with a warning, as Kubernetes does. Every consumer of the
 * field must expect it to be missing, or to be any short string of printable ASCII. */
#define MODEL_TOLERATED ((const struct model_cause[]){MODEL_AS(DOCUMENT)})
/* clang-format on */

extern const struct model_schema_object model_schema_object_meta;
extern const struct model_schema_object model_schema_template_meta;
extern const struct model_schema_object model_schema_claim_template_meta;
extern const struct model_schema_object model_schema_label_selector;
extern const struct model_schema_object model_schema_pod_spec;
/* LocalObjectReference, which has only a name. */
extern const struct model_schema_object model_schema_local_reference;
extern const struct model_schema_object model_schema_container;
extern const struct model_schema_object model_schema_volume;
extern const struct model_schema_object model_schema_probe;
extern const struct model_schema_object model_schema_liveness_probe;
extern const struct model_schema_object model_schema_lifecycle;
extern const struct model_schema_object model_schema_affinity;
extern const struct model_schema_object model_schema_toleration;
extern const struct model_schema_object model_schema_spread; /* TopologySpreadConstraint */
extern const struct model_schema_object model_schema_security_context;
extern const struct model_schema_object model_schema_seccomp_profile;
extern const struct model_schema_object model_schema_node_selector;
extern const struct model_schema_object model_schema_host_path;
extern const struct model_schema_object model_schema_nfs;
extern const char *const model_pull_policies[]; /* NULL-terminated. */

/* Defined in value_sources.c. */
extern const struct model_schema_object model_schema_field_ref;
extern const struct model_schema_object model_schema_amount_ref;
extern const struct model_schema_object model_schema_config_key_ref;
extern const struct model_schema_object model_schema_secret_key_ref;
extern const struct model_schema_object model_schema_config_ref;
extern const struct model_schema_object model_schema_secret_ref;
extern const struct model_schema_object model_schema_config_volume;
extern const struct model_schema_object model_schema_secret_volume;
extern const struct model_schema_object model_schema_downward_volume;
extern const struct model_schema_object model_schema_projected_volume;

/* Defined in pvc.c. */
extern const struct model_schema_object model_schema_claim_spec;
extern const char *const model_access_modes[], *const model_volume_modes[]; /* NULL-terminated. */
/* Applies defaults to a PVC or PVC template, which has metadata and spec. */
void model_check_claim(struct model_checker *checker, json_t *object,
                       const struct model_path *path);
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

/* Defined in validation/pod.c. */
void model_check_pod(struct model_checker *checker, json_t *object, const struct model_path *path);
/* pod/seed_volumes.c: warns about volumes that cannot be seeded. `pod` may be a pod template. */
void model_check_seed_volumes(struct model_checker *checker, const json_t *pod,
                              const struct model_path *path);
void model_check_pod_spec(struct model_checker *checker, json_t *object,
                          const struct model_path *path);
void model_check_toleration(struct model_checker *checker, json_t *object,
                            const struct model_path *path);

/* Defined in validation/value_sources.c. */
void model_check_env_from(struct model_checker *checker, json_t *object,
                          const struct model_path *path);
void model_check_env_source(struct model_checker *checker, json_t *object,
                            const struct model_path *path);
void model_check_amount_ref(struct model_checker *checker, json_t *object,
                            const struct model_path *path);
void model_check_downward_api_file(struct model_checker *checker, json_t *object,
                                   const struct model_path *path);
void model_check_projection(struct model_checker *checker, json_t *object,
                            const struct model_path *path);
/* Reports each resourceFieldRef that names an unknown container. The keys of `containers` are the
 * pod's container names. */
void model_check_amount_owners(struct model_checker *checker, const json_t *spec,
                               const json_t *containers, const struct model_path *path);

/* Defined in validation/user_namespace.c. */
void model_check_user_namespace(struct model_checker *checker, const json_t *spec,
                                const struct model_path *path);

/* Defined in validation/container.c. */
void model_check_container(struct model_checker *checker, json_t *object,
                           const struct model_path *path);
void model_check_env(struct model_checker *checker, json_t *object, const struct model_path *path);
void model_check_resources(struct model_checker *checker, json_t *object,
                           const struct model_path *path);
void model_check_exec(struct model_checker *checker, json_t *object, const struct model_path *path);
void model_check_grpc(struct model_checker *checker, json_t *object, const struct model_path *path);
void model_check_hook(struct model_checker *checker, json_t *object, const struct model_path *path);
void model_check_sysctl(struct model_checker *checker, json_t *object,
                        const struct model_path *path);
void model_check_volume_mount(struct model_checker *checker, json_t *object,
                              const struct model_path *path);
void model_check_probe(struct model_checker *checker, json_t *object,
                       const struct model_path *path);
void model_check_liveness_probe(struct model_checker *checker, json_t *object,
                                const struct model_path *path);
void model_check_security(struct model_checker *checker, json_t *object,
                          const struct model_path *path);
void model_check_seccomp(struct model_checker *checker, json_t *object,
                         const struct model_path *path);
/* In the minimal form (model/load.h), removes the field `name` if it is `value`. */
void model_check_drop_default(const struct model_checker *checker, json_t *object, const char *name,
                              const char *value);

/* Defined in schema/container.c. */
extern const struct model_schema_object model_schema_app_armor_profile, model_schema_resources;

/* Defined in pod/app_armor.c. `pod` is a Pod or a template. */
void model_check_app_armor(struct model_checker *checker, json_t *object,
                           const struct model_path *path);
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

/* Defined in validation/metadata.c. */
void model_check_object_meta(struct model_checker *checker, json_t *object,
                             const struct model_path *path);
void model_check_meta(struct model_checker *checker, json_t *object, const struct model_path *path);
void model_check_selector_expression(struct model_checker *checker, json_t *object,
                                     const struct model_path *path);

/* Prepares a table that is built at run time for `model_schema_find`. Names must be unique. */
void model_schema_sort(struct model_schema_field *fields, size_t count);

/* Maximum keys in a ConfigMap or Secret. Equals the limit for any map in a manifest. */
#define MODEL_DATA_KEYS_MAX 4096
/* Maximum total size of an object's annotations (TotalAnnotationSizeLimitB in Kubernetes). */
#define MODEL_ANNOTATIONS_BYTES_MAX ((size_t)256 << 10)

#define MODEL_COUNT(array) (sizeof(array) / sizeof((array)[0]))

/* Members of a `struct model_schema_field` that only make sense together. */
#define MODEL_OBJECT(schema)      .type = MODEL_TYPE_OBJECT, .object = &(schema)
#define MODEL_OBJECT_LIST(schema) MODEL_OBJECT(schema), .shape = MODEL_SHAPE_LIST
#define MODEL_ONE_OF(strings)     .type = MODEL_TYPE_STRING, .values = (strings)
#define MODEL_IGNORE(why)         .support = MODEL_IGNORED, .reason = (why)
#define MODEL_REJECT(why)         .support = MODEL_REJECTED, .reason = (why)

#endif
