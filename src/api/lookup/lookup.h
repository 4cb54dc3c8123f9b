/* Looks up facts in the core's state, without presenting objects. JSON results are new references.
 */
#ifndef SHOAL_API_LOOKUP_LOOKUP_H
#define SHOAL_API_LOOKUP_LOOKUP_H

#include "src/api/request/request.h"

/* ---- members.c */
uint64_t relay_self(struct api *api);
const char *nodes_name(struct api *api, uint64_t node, char text[static 256]);
/* Returns how many members named `name` are listed or alive. `*ret_node` is the one that is listed,
 * if it is counted, and 0 if none is. */
size_t nodes_count_named(struct api *api, const char *name, bool only_alive, uint64_t *ret_node);

/* ---- objects.c */
/* Like `core_get`. Also returns NULL if the names cannot be those of an object. */
const struct store_object *lookup_get(const struct core *core, const struct model_kind_info *kind,
                                      const char *namespace_name, const char *name);
/* Returns the canonical object with its sealed values decrypted. Values that cannot be decrypted
 * stay sealed, so they are not valid base64. */
json_t *present_body(struct api *api, const struct store_object *object);
/* Adds the defaults that are shown but not stored (model/object/implied_defaults.h). */
void present_implied(const struct model_kind_info *kind, json_t *json);
/* Returns the status that the object's controller stored in a separate object of kind `kind`. */
json_t *progress_status(struct api *api, const struct store_object *object, enum model_kind kind);
json_t *cronjob_status(struct api *api, const struct store_object *object);
json_t *workload_status(struct api *api, const struct store_object *object);
bool namespace_exists(struct api *api, const char *name);
/* Returns true if the object must be shown as stored, without computed fields. This is the case if
 * it is quarantined or the agent is in safe mode. */
bool quarantine_shows_raw(struct api *api, const struct store_object *object);
/* Marks the presented object if it is quarantined. `quarantine_is_marked` reads the mark. */
void quarantine_mark(struct api *api, const struct store_object *object, json_t *json);
bool quarantine_is_marked(const json_t *json);
/* Adds a warning to the response if `json` is marked as quarantined. */
void quarantine_warn(struct api_request *request, const json_t *json);
#define SECRET_TYPE_TOKEN "kubernetes.io/service-account-token"
bool secret_is_token(struct bytes body);
/* Appends the value `token` of a stored Secret. Returns false if it is too large for a token, or
 * cannot be decrypted. */
bool secret_read_token(struct api *api, const struct store_object *secret, struct buf *token);
/* Returns false if the token is bound to a Secret that has been deleted, or no longer has it. */
bool secret_holds_token(struct api *api, const json_t *claims, const char *token);
bool namespace_is_terminating(struct api *api, const char *name);
/* Returns the fields that a pod gets from the PriorityClass `name`, or from the default class. */
json_t *priorityclasses_pod_fields(struct api *api, const char *name);

/* ---- assignments.c */
/* Returns the pod's UID. A standalone Pod uses the UID of its object, so that the UID is the same
 * before scheduling and on any node. */
const char *pods_uid(const struct wire_assignment *assignment, enum model_kind kind,
                     char text[static MODEL_UID_TEXT_BYTES]);
/* Returns the cursor that continues after this assignment. */
struct store_assignment_cursor pods_cursor_at(const struct wire_assignment *assignment);
/* Returns true if the workload has a visible assignment. */
bool pods_exist_of(const struct api *api, const uint8_t workload_uid[static 16]);
/* Returns the digits after the last dash of a pod's name, or NULL if it does not end in those. */
const char *pods_ordinal_of(const char *name);
/* Finds the pod with this name in a slot. */
bool pods_in_slot(struct api *api, const struct wire_slot *slot, const char *name,
                  struct wire_assignment *ret_assignment);
bool pods_assignment(struct api *api, const char *namespace_name, const char *name,
                     struct wire_assignment *ret_assignment);
/* Returns true if `pods_assignment` finds another pod under this one's name. A StatefulSet's pod
 * has the name of its replacement, and both are assigned for a moment when its node returns. */
bool pods_is_shadowed(struct api *api, const struct model_key *workload,
                      const struct wire_assignment *assignment);
/* Returns true if a pod has this name and UID. An empty `uid` matches any. */
bool pods_exists(struct api *api, const char *namespace_name, const char *name, const char *uid);

#endif
