/* The custom resources that this node serves: a table built from the stored
 * CustomResourceDefinitions, and a bounded cache of their parsed schemas (docs/adr/0110).
 *
 * Nothing is freed outside of `definitions_tick`, so results stay valid during a handler. A
 * request keeps its own kind until it ends. */
#ifndef SHOAL_API_CUSTOM_DEFINITIONS_H
#define SHOAL_API_CUSTOM_DEFINITIONS_H

#include "model/custom/definition.h"
#include "src/api/request/request.h"

struct definition {
    struct model_definition model; /* First, so that a kind leads back here. */
    TAILQ_ENTRY(definition) link;
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    const char *name; /* Points into `key`. */
    uint8_t uid[16];
    uint64_t hlc, spec_hash;
    wall_ms_t created_wall_ms;
    bool is_terminating;
    bool is_established; /* Its plural and kind are its own, so its objects are served. */
    bool is_retired;     /* It was deleted, or its spec has changed. */
    /* The first of its names that an older definition has, and the reason for the condition
     * NamesAccepted. Both are NULL if there is none. */
    const char *conflict, *conflict_reason;
    size_t requests_count;
    boot_ms_t used_boot_ms; /* When one of its schemas was last needed. */
};

struct definitions *definitions_new(void);
void definitions_free(struct definitions *definitions);
/* The `record_change` hook of CustomResourceDefinitions. */
void definitions_note_change(struct api *api, const char *key);
void definitions_tick(struct api *api);
boot_ms_t definitions_deadline(const struct api *api);

/* Returns the definition with this name, established or not, or NULL. O(log n). */
struct definition *definitions_find(struct api *api, const char *name);
/* Returns the kind in the request's URL, or NULL if it is not a served custom resource. */
const struct model_kind_info *definitions_resolve(struct api_request *request);
/* The definition that the URL needs may have been written through another node a moment ago. Asks
 * its coordinator, once, and restarts the request. Returns false if it does not. */
bool definitions_fetch(struct api_request *request);
void definitions_release(struct api_request *request);
/* Returns the storage version of the resource with this `key_type`, or NULL. O(n). */
const struct model_kind_info *definitions_kind_of_type(struct api *api, const char *key_type);
/* Returns the served version at `index`, or NULL past the end. They are ordered by group, with the
 * preferred version first. */
const struct model_kind_info *definitions_served(struct api *api, size_t index);

/* These take a kind whose `custom` is set. */
const struct definition *definition_of(const struct model_kind_info *kind);
/* Keeps `kind` valid until `definition_drop`, even if its definition changes. */
void definition_hold(const struct model_kind_info *kind);
void definition_drop(const struct model_kind_info *kind);
/* Returns the version with its schema loaded. */
const struct model_custom_version *definitions_load(struct api *api,
                                                    const struct model_kind_info *kind);
/* Returns the text of the version's schema, with its descriptions. Empty if it has none. */
struct bytes definitions_schema_text(struct api *api, const struct model_kind_info *kind);
/* Enumerates the built-in kinds, and then every served version of a custom resource. Returns NULL
 * past the end. */
const struct model_kind_info *kinds_served(struct api *api, size_t index);

#endif
