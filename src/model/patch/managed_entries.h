/* The entries of metadata.managedFields. */
#ifndef SHOAL_MODEL_PATCH_MANAGED_ENTRIES_H
#define SHOAL_MODEL_PATCH_MANAGED_ENTRIES_H

#include "model/patch/managed_fields.h"
#include "src/model/patch/managed_view.h"

#define OPERATION_APPLY  "Apply"
#define OPERATION_UPDATE "Update"

/* Returns true if a client sent a usable list of entries. */
bool entries_are_valid(const json_t *entries);
/* Returns a new copy of the entries that describe this kind. Those of the status are stored with
 * the status, so they are omitted from the object itself. */
json_t *entries_load(const json_t *entries, const struct model_kind_info *kind);
/* Drops empty entries, merges the oldest Update entries if there are too many, and sorts the rest.
 * Takes ownership of `entries`. Returns NULL if none remain. */
json_t *entries_finish(json_t *entries);

json_t *entry_set(const json_t *entry);
struct managed_type entry_type(const json_t *entry, const struct model_kind_info *kind);
/* Returns true if the entry records this operation of the writer. As in Kubernetes, a manager has
 * an Update entry for each API version, but only one Apply entry. */
bool entry_is(const json_t *entry, const char *operation, const struct model_writer *writer);
/* Returns the writer's entry, borrowed. Adds one without fields if there is none. */
json_t *entries_require(json_t *entries, const char *operation, const struct model_writer *writer);
/* Sets the entry's time, unless `time` is empty. */
void entry_touch(json_t *entry, const char *time);

#endif
