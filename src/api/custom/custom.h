/* What requests for custom objects do differently. Everything else treats the kind of a custom
 * resource like a built-in one. Each `kind` is from definitions.h. */
#ifndef SHOAL_API_CUSTOM_CUSTOM_H
#define SHOAL_API_CUSTOM_CUSTOM_H

#include "definitions.h"

/* ---- objects.c */
/* Prepares a request for its handler. Sends an error response and returns false if the version
 * cannot be served. */
bool custom_begin(struct api_connection *connection, const struct model_kind_info *kind);
/* Converts an object to the kind's version in place. Does nothing for a built-in kind or NULL. */
void custom_convert(struct api *api, const struct model_kind_info *kind, json_t *object);
/* Returns `item` in the kind's version. Consumes one reference to `item`, which may be shared. */
json_t *custom_in_version(struct api *api, const struct model_kind_info *kind, json_t *item);
/* The `choose` hook of custom objects. */
bool custom_choose(struct api_connection *connection, const struct resource_path *path,
                   json_t *json);
/* Like `model_load_json_as`. */
int custom_load(struct api *api, const struct resource_path *path, json_t *json,
                enum model_unknown unknown, struct model_object *ret_object,
                struct model_issues *ret_issues);

/* ---- definition_status.c: hooks for `struct api_kind` */
json_t *definition_status(struct api *api, const struct core_object *object);
json_t *definition_initial_status(const json_t *item);

#endif
