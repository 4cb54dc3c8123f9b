/* Turns reports of changed objects into entries of the change log. A kind is logged only while it
 * is watched, and for five minutes after it was listed, watched or written through this node. */
#ifndef SHOAL_API_CHANGES_CHANGES_H
#define SHOAL_API_CHANGES_CHANGES_H

#include "src/api/changes/change_log.h"
#include "src/api/request/request.h"

struct model_query;

struct changes *changes_new(struct instant now);
void changes_free(struct changes *changes);

/* ---- Reporting changes */

/* Reports a write to the store. It is rendered before changes of computed fields. */
void change_note_written(struct api *api, const char *key, enum effect_change change,
                         struct bytes last);
/* Reports a change that cannot be rendered. The watches of its kind expire. */
void change_note_lost(struct api *api, const char *key);
/* Reports a change of the assignment in `slot`, which runs the pod `key`. */
void change_note_pod(struct api *api, const char *key, enum effect_change change, struct bytes last,
                     const struct wire_slot *slot);
/* Adds to a pod's report that its object or its assignment has appeared. Either alone may only
 * change the pod, but if both are new, so is the pod. */
void change_note_pod_part(struct api *api, const char *key, enum effect_table table);
/* Reports that a computed field of an object may have changed, but not whether it exists. */
void change_recheck(struct api *api, const char *key);
void change_recheck_pod(struct api *api, const struct wire_assignment *assignment);
/* Reports that a computed field of any object of the kind may have changed. O(1). Watches see the
 * result later (watch/recheck.c). */
void changes_mark_kind(const struct api *api, enum model_kind kind);
bool changes_are_logged(const struct api *api, enum model_kind kind);
/* Returns the slot of a pod whose change is not logged yet. This avoids a search by name. */
bool changes_pod_slot(const struct api *api, const char *key, struct wire_slot *ret_slot);

/* ---- Requests */

/* Makes the log keep the states that the objects of a kind have at `position`, for later pages. */
void changes_keep_states(struct api *api, enum model_kind kind, uint64_t position);
/* Remembers what selectors see of an object, to tell later whether it starts or stops matching. */
void changes_remember(struct api *api, const struct model_kind_info *kind, const char *key,
                      struct object_state state);
/* Returns the object's latest change if it is after `position` and the log reaches back that far.
 * Otherwise returns NULL. */
const struct change *changes_latest_after(const struct api *api, const struct model_kind_info *kind,
                                          const char *key, uint64_t position);
/* Returns an object as it was at `position`, or in its oldest logged state after that, so that a
 * watch from there never goes back in time. Returns NULL if it was created later, or is known to
 * have started matching `query` later. `change` is a result of `changes_latest_after`. */
json_t *changes_rewind(struct api *api, const struct model_kind_info *kind,
                       const struct change *change, const struct model_query *query,
                       uint64_t position);

/* ---- revisions.c */
uint64_t revision_peer(struct api *api);
/* Returns the other node whose running agent issued a list's or bookmark's revision, or 0. */
uint64_t revision_issuer(struct api *api, uint64_t revision);
/* Returns the revision for a list or bookmark created now. */
uint64_t revision_now(struct api *api);
/* Returns the place in the change log that a list's revision names, or 0 if it is another node's.
 */
uint64_t revision_position(struct api *api, uint64_t revision);
json_t *revision_of_object(struct api *api, const struct store_object *object);
/* Returns a revision just above `revision` for the content that `hash` identifies. It is for
 * computed objects, whose content can differ while what they derive from has one revision. */
json_t *revision_of_variant(uint64_t revision, uint64_t hash);
/* Reports that the object `key` may have changed. It is rendered with `object_find` in the next
 * `api_stepped` or `api_tick`, and is logged if it differs from its last rendering. EFFECT_APPEARED
 * means that clients could not see the object before. For a deletion, `last` is the final state
 * from EFFECT_NOTIFY, and for a change, the replaced version. It may be empty. */
void change_note(struct api *api, const char *key, enum effect_change change, struct bytes last);
/* Returns 0 if the object has no UID. */
uint64_t render_uid_hash(const json_t *item);

/* ---- states.c */
/* Describes `item` without its text. `attributes` provides the memory of the result. */
struct object_state render_state(const struct model_kind_info *kind, const json_t *item,
                                 struct buf *attributes);
/* Returns true if the object matched `query` before the change, or may have. */
bool change_matched_before(const struct change *change, const struct model_kind_info *kind,
                           const struct model_query *query);
/* Returns true if the object exists after the change, and matches `query`. */
bool change_matches(const struct change *change, const struct model_kind_info *kind,
                    const struct model_query *query);
/* Return the object of a change, with the values of a Secret decrypted: as text, for which `opened`
 * may provide the memory, or as a new reference. */
struct bytes render_text(struct api *api, const struct model_kind_info *kind,
                         const struct change *change, struct buf *opened);
json_t *render_object(struct api *api, const struct model_kind_info *kind,
                      const struct change *change);

#endif
