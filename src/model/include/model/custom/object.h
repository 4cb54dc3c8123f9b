/* The objects of custom resources. The functions that take a version need its schema loaded. */
#ifndef SHOAL_MODEL_CUSTOM_OBJECT_H
#define SHOAL_MODEL_CUSTOM_OBJECT_H

#include "base/time.h"
#include "model/custom/definition.h"
#include "model/object/owner.h"

struct model_custom_write {
    const struct model_custom_version *version;
    json_t *document;  /* The object as the client wants it. Not modified. */
    const json_t *old; /* The object as clients read it now, or NULL. */
    enum model_unknown unknown;
    bool skips_schema; /* Prunes and defaults, but does not validate values or evaluate rules. */
};

/* Like `model_load_json_as`: prunes, defaults and validates an object. The result is still in
 * the version of the write. */
int model_custom_load(const struct model_custom_write *write, const char *namespace_default,
                      struct model_object *ret_object, struct model_issues *ret_issues);
/* Like `model_status_check`, for the status in `write->document`. */
json_t *model_custom_check_status(const struct model_custom_write *write,
                                  struct model_issues *ret_issues);
/* Gives an object the apiVersion of `version`, and removes the fields that its schema lacks. This
 * is all that the conversion strategy None does. */
void model_custom_prune(const struct model_custom_version *version, json_t *object);
/* Like `model_custom_prune`, and adds defaults. */
void model_custom_complete(const struct model_custom_version *version, json_t *object);

/* A stored object records which definition admitted it, so that the deletion of a concurrent one
 * spares it. Sets the member "shoal" of `object` to that record. */
void model_custom_set_origin(const char *name, const uint8_t uid[static 16], json_t *object);
/* A body can take over what its stored status holds (docs/adr/0116). It then names that version of
 * the status, which no longer counts. `object` must have the member "shoal". */
void model_custom_supersede_status(uint64_t status_hlc, json_t *object);
bool model_custom_status_is_superseded(struct bytes body, uint64_t status_hlc);
/* Reads the key and UID of that definition. Returns false if the body has no such record. */
bool model_custom_origin(struct bytes body, struct model_owner *ret_definition);
/* An owner reference does not say whether a custom owner is namespaced. Given the key that it has
 * if it is, formats the other one. Returns false for any other key. */
bool model_custom_cluster_key(const char *key, char ret_text[static MODEL_KEY_TEXT_BYTES_MAX]);

/* Return the column definitions of a Table after "Name", and the cells of one row, as new arrays.
 */
json_t *model_custom_columns(const struct model_custom_version *version);
json_t *model_custom_cells(const struct model_custom_version *version, json_t *object,
                           wall_ms_t now_wall_ms);

#endif
