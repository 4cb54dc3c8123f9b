/* Declares the shared schema tables and their validation functions, grouped by source file. */
#ifndef SHOAL_SPEC_SCHEMA_INTERNAL_H
#define SHOAL_SPEC_SCHEMA_INTERNAL_H

#include "spec/schema.h"

extern const struct spec_schema_object spec_schema_object_meta;
extern const struct spec_schema_object spec_schema_template_meta;
extern const struct spec_schema_object spec_schema_claim_template_meta;
extern const struct spec_schema_object spec_schema_label_selector;
extern const struct spec_schema_object spec_schema_pod_spec;
extern const struct spec_schema_object spec_schema_local_reference; /* {name: ...} */
extern const struct spec_schema_object spec_schema_container;
extern const struct spec_schema_object spec_schema_volume;
extern const struct spec_schema_object spec_schema_probe;
extern const struct spec_schema_object spec_schema_liveness_probe;
extern const struct spec_schema_object spec_schema_lifecycle;
extern const struct spec_schema_object spec_schema_affinity;
extern const struct spec_schema_object spec_schema_spread; /* TopologySpreadConstraint */
extern const struct spec_schema_object spec_schema_security_context;
extern const struct spec_schema_object spec_schema_seccomp_profile;
extern const struct spec_schema_object spec_schema_app_armor_profile;
extern const struct spec_schema_object spec_schema_node_selector;
extern const struct spec_schema_object spec_schema_host_path;
extern const char *const spec_pull_policies[]; /* NULL-terminated. */

/* schema_files.c */
extern const struct spec_schema_object spec_schema_field_ref;
extern const struct spec_schema_object spec_schema_amount_ref;
extern const struct spec_schema_object spec_schema_config_key_ref;
extern const struct spec_schema_object spec_schema_secret_key_ref;
extern const struct spec_schema_object spec_schema_config_ref;
extern const struct spec_schema_object spec_schema_secret_ref;
extern const struct spec_schema_object spec_schema_config_volume;
extern const struct spec_schema_object spec_schema_secret_volume;
extern const struct spec_schema_object spec_schema_downward_volume;
extern const struct spec_schema_object spec_schema_projected_volume;

/* schema_nfs.c */
extern const struct spec_schema_object spec_schema_nfs;
/* Validates mountOptions, a list of strings. */
void spec_check_nfs_options(struct spec_checker *checker, const json_t *list,
                            const struct spec_path *path);

/* schema_claim.c */
extern const struct spec_schema_object spec_schema_claim_spec;
extern const char *const spec_access_modes[], *const spec_volume_modes[]; /* NULL-terminated. */
/* Applies defaults to a PVC or PVC template, which has metadata and spec. */
void spec_check_claim(struct spec_checker *checker, json_t *object, const struct spec_path *path);
void spec_check_volume_modes(struct spec_checker *checker, const json_t *object,
                             const struct spec_path *path);
/* Checks that `map` has a positive "storage" quantity. */
void spec_check_storage(struct spec_checker *checker, const json_t *map,
                        const struct spec_path *path);

/* check_pod.c */
void spec_check_pod(struct spec_checker *checker, json_t *object, const struct spec_path *path);
void spec_check_pod_spec(struct spec_checker *checker, json_t *object,
                         const struct spec_path *path);
void spec_check_toleration(struct spec_checker *checker, json_t *object,
                           const struct spec_path *path);
void spec_check_volume(struct spec_checker *checker, json_t *object, const struct spec_path *path);
void spec_check_empty_dir(struct spec_checker *checker, json_t *object,
                          const struct spec_path *path);

/* check_value.c */
void spec_check_env_from(struct spec_checker *checker, json_t *object,
                         const struct spec_path *path);
void spec_check_env_source(struct spec_checker *checker, json_t *object,
                           const struct spec_path *path);
void spec_check_amount_ref(struct spec_checker *checker, json_t *object,
                           const struct spec_path *path);
void spec_check_fact_file(struct spec_checker *checker, json_t *object,
                          const struct spec_path *path);
void spec_check_projection(struct spec_checker *checker, json_t *object,
                           const struct spec_path *path);
/* Reports each resourceFieldRef that names an unknown container. The keys of `containers` are the
 * pod's container names. */
void spec_check_amount_owners(struct spec_checker *checker, const json_t *spec,
                              const json_t *containers, const struct spec_path *path);

/* check_users.c */
void spec_check_users(struct spec_checker *checker, const json_t *spec,
                      const struct spec_path *path);

/* check_container.c */
void spec_check_container(struct spec_checker *checker, json_t *object,
                          const struct spec_path *path);
void spec_check_env(struct spec_checker *checker, json_t *object, const struct spec_path *path);
void spec_check_resources(struct spec_checker *checker, json_t *object,
                          const struct spec_path *path);
void spec_check_exec(struct spec_checker *checker, json_t *object, const struct spec_path *path);
void spec_check_grpc(struct spec_checker *checker, json_t *object, const struct spec_path *path);
void spec_check_hook(struct spec_checker *checker, json_t *object, const struct spec_path *path);
void spec_check_sysctl(struct spec_checker *checker, json_t *object, const struct spec_path *path);
void spec_check_volume_mount(struct spec_checker *checker, json_t *object,
                             const struct spec_path *path);
void spec_check_probe(struct spec_checker *checker, json_t *object, const struct spec_path *path);
void spec_check_liveness_probe(struct spec_checker *checker, json_t *object,
                               const struct spec_path *path);
void spec_check_security(struct spec_checker *checker, json_t *object,
                         const struct spec_path *path);
void spec_check_seccomp(struct spec_checker *checker, json_t *object, const struct spec_path *path);

/* check_annotations.c: validates the annotations and labels under shoal.dev/ in `metadata`. */
void spec_check_annotations(struct spec_checker *checker, const json_t *metadata,
                            const struct spec_path *path);

/* check_meta.c */
void spec_check_object_meta(struct spec_checker *checker, json_t *object,
                            const struct spec_path *path);
void spec_check_meta(struct spec_checker *checker, json_t *object, const struct spec_path *path);
void spec_check_selector_expression(struct spec_checker *checker, json_t *object,
                                    const struct spec_path *path);

/* Keys in a ConfigMap or Secret. Equals the limit for any map in a manifest. */
#define SPEC_DATA_KEYS_MAX 4096
/* Total size of an object's annotations (TotalAnnotationSizeLimitB in Kubernetes). */
#define SPEC_ANNOTATIONS_BYTES_MAX ((size_t)256 << 10)

#define SPEC_COUNT(array) (sizeof(array) / sizeof((array)[0]))

#endif
