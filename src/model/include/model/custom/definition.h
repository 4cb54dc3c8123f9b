/* A CustomResourceDefinition in the form that serves its objects: one table for each version, like
 * those of the built-in kinds (docs/adr/0110). */
#ifndef SHOAL_MODEL_CUSTOM_DEFINITION_H
#define SHOAL_MODEL_CUSTOM_DEFINITION_H

#include "base/arena.h"
#include "model/schema/schema.h"

#define MODEL_VERSIONS_MAX   32
#define MODEL_SELECTABLE_MAX 8 /* For each version, as in Kubernetes. */

struct model_custom_version {
    struct model_kind_info info; /* Its `schema` describes only metadata until one is loaded. */
    struct model_definition *definition;
    const json_t *spec; /* The item of spec.versions. */
    bool is_served, has_status;
    char *api_version;
    const char *selectable[MODEL_SELECTABLE_MAX + 1];
    /* Set by `model_custom_load_schema`. */
    json_t *schema;                                  /* Without descriptions; NULL if not loaded. */
    const struct model_schema_object *status_schema; /* Like `info.schema`, but for /status. */
    size_t values_count;                             /* The size of `schema`. */
    bool has_rules;
    struct arena tables;
};

struct model_definition {
    json_t *spec; /* Without the schemas, which are most of its size. */
    struct model_custom_version *versions;
    size_t versions_count;
    struct model_custom_version *storage; /* The version in which objects are written. */
    char key_type[MODEL_KEY_TYPE_CHARS_MAX + 1];
    const json_t *webhook; /* The clientConfig of the conversion webhook, or NULL. */
};

/* Reads a canonical CustomResourceDefinition. Returns false, with nothing to free, if it is
 * malformed. `*ret_definition` must not move afterwards. O(size). */
bool model_definition_init(struct bytes body, struct model_definition *ret_definition);
void model_definition_fini(struct model_definition *definition);
/* Returns the served version with this name, or NULL. */
struct model_custom_version *model_definition_version(const struct model_definition *definition,
                                                      const char *name);
/* Returns the version with an apiVersion such as "example.com/v1", served or not, or NULL. */
struct model_custom_version *model_definition_api_version(const struct model_definition *definition,
                                                          const char *api_version);
/* Returns the text of a version's schema in a canonical definition; empty if there is none. */
struct bytes model_definition_schema(struct bytes body, const char *version);
/* Formats the `key_type` of a canonical definition's objects. Returns false if it is malformed. */
bool model_definition_key_type(struct bytes body,
                               char ret_text[static MODEL_KEY_TYPE_CHARS_MAX + 1]);

/* Parses the version's schema in `body`. A missing one preserves all fields. */
void model_custom_load_schema(struct model_custom_version *version, struct bytes body);
void model_custom_unload_schema(struct model_custom_version *version);

/* Orders version names as Kubernetes does, the preferred one first: v2, v1, v1beta1, foo. */
int model_version_compare(const char *a, const char *b);

#endif
