/* What requests for custom objects do differently. Everything else treats the kind of a custom
 * resource like a built-in one. Each `kind` is from definitions.h. */
#ifndef SHOAL_API_CUSTOM_CUSTOM_H
#define SHOAL_API_CUSTOM_CUSTOM_H

#include "src/api/custom/conversion.h"
#include "src/api/custom/definitions.h"

/* ---- objects.c */
/* Prepares a request for its handler. */
void custom_begin(struct api_request *request, const struct model_kind_info *kind);
/* Completes `present_object`: prunes and defaults `json`, and converts it unless that needs a
 * webhook. `kind` may be the one that stands for objects without a definition. */
void custom_present(struct api *api, const struct store_object *object,
                    const struct model_kind_info *kind, json_t *json);
/* Returns true if the definition has the versions in which the object and its status are stored. */
bool custom_is_stored_in(struct api *api, const struct store_object *object,
                         const struct model_definition *definition);

/* ---- definition_status.c: hooks for `struct api_kind` and `struct status_rules` */
json_t *definition_status(struct api *api, const struct store_object *object);
json_t *definition_initial_status(const json_t *item);
void definition_finish(struct api *api, struct model_object *object);
bool definition_admit(struct api_request *request, const struct model_object *object);
bool definition_complete_status(struct api_request *request, const struct resource_path *path,
                                const json_t *object, json_t *status);
void definition_keep_status(const json_t *shown, const json_t *stored, const json_t *written,
                            json_t *kept);
struct stored_status {
    uint64_t hlc; /* 0 if there is none. */
    bool counts;  /* The body of the object has not superseded it. */
    char api_version[MODEL_KEY_TEXT_BYTES_MAX];
};
void custom_set_or_remove(json_t *object, const char *name, json_t *value);
struct stored_status custom_status_of(struct api *api, const struct store_object *object);

#endif
