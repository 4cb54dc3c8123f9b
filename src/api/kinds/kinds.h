/* Per-kind hooks for reading, writing and presenting API objects. */
#ifndef SHOAL_API_KINDS_H
#define SHOAL_API_KINDS_H

#include "model/object/namespace.h"
#include "read/read.h"

/* ---- read/present.c, pod_status.c, pods.c, nodes.c. JSON results are new references. */
/* Builds a pod's status. `spec` is the spec of the version that the pod runs. */
json_t *pod_status(struct api *api, const struct wire_assignment *assignment, const json_t *spec);
/* Returns the canonical object with its sealed values decrypted. Values that cannot be decrypted
 * stay sealed, so they are not valid base64. */
json_t *present_body(struct api *api, const struct core_object *object);
json_t *present_object(struct api *api, const struct core_object *object,
                       const struct model_kind_info *kind);
/* Returns the text of `present_object` as a JSON string, made by splicing metadata into the stored
 * bytes. Returns NULL if the object needs more than that. */
json_t *present_spliced(struct api *api, const struct core_object *object,
                        const struct model_kind_info *kind);
/* Appends the text of `present_object` up to the brace that closes the metadata, and returns the
 * stored bytes from that brace on. Appends and returns nothing if the metadata needs a tree, or if
 * the object is quarantined or has lost writes. */
struct bytes present_head(struct api *api, const struct core_object *object,
                          const struct model_kind_info *kind, struct buf *text);
/* Adds the defaults that are shown but not stored (model/object/implied.h). */
void present_implied(const struct model_kind_info *kind, json_t *json);
/* Returns the status that the object's controller stored in a separate object of kind `kind`. */
json_t *progress_status(struct api *api, const struct core_object *object, enum model_kind kind);
json_t *cronjob_status(struct api *api, const struct core_object *object);
json_t *workload_status(struct api *api, const struct core_object *object);
/* Adds the findings of the kind's `diagnose` hook to `item`, if the client asked for them. Takes
 * ownership of `item`, which may be shared. */
json_t *present_diagnostics(struct api_request *request, const struct model_kind_info *kind,
                            json_t *item);
/* Appends to status.conditions, and returns the condition as a borrowed reference. */
json_t *present_condition(json_t *status, const char *type, bool is_true, const char *reason,
                          const char *message, wall_ms_t since_wall_ms);
json_t *present_time(wall_ms_t wall_ms);
json_t *present_ipv4(uint32_t ip);
/* Returns a JSON string, never NULL. Invalid UTF-8, as in a termination message, becomes '?'. */
json_t *present_text(struct bytes text);
bool pods_each(struct api *api, const char *namespace_name, struct list_cursor *cursor,
               list_item add, void *context);
/* Finds the pod with this name in a slot. */
bool pods_in_slot(struct api *api, const struct wire_slot *slot, const char *name,
                  struct wire_assignment *ret_assignment);
/* Parses the assignment's workload key, such as "deployments.apps/default/web". */
bool pods_workload_key(const struct wire_assignment *assignment, struct model_key *key);
/* Builds the Pod for an assignment. Returns NULL if its workload kind is unknown. */
json_t *pods_present(struct api *api, const struct wire_assignment *assignment);
/* Returns true if a workload's slot or an assignment stands for the stored Pod. */
bool pods_is_assigned(struct api *api, const struct core_object *object);
/* Builds the Pod for a stored object. Returns NULL if it is assigned. */
json_t *pods_present_unassigned(struct api *api, const struct core_object *object);
/* Returns the cursor that continues after this assignment. */
struct core_assignment_cursor pods_cursor_at(const struct wire_assignment *assignment);
/* Returns the pod's UID. A standalone Pod uses the UID of its object, so that the UID is the same
 * before scheduling and on any node. */
const char *pods_uid(const struct wire_assignment *assignment, enum model_kind kind,
                     char text[static MODEL_UID_TEXT_BYTES]);
json_t *pods_find(struct api *api, const char *namespace_name, const char *name);
/* Returns the spec of the version that the pod runs, or NULL if that version is no longer
 * stored. */
json_t *pods_spec(struct api *api, const struct wire_assignment *assignment);
bool pods_assignment(struct api *api, const char *namespace_name, const char *name,
                     struct wire_assignment *ret_assignment);
/* Returns true if a pod has this name and UID. An empty `uid` matches any. */
bool pods_exists(struct api *api, const char *namespace_name, const char *name, const char *uid);
bool nodes_each(struct api *api, const char *namespace_name, struct list_cursor *cursor,
                list_item add, void *context);
json_t *nodes_find(struct api *api, const char *namespace_name, const char *name);
json_t *nodes_present(struct api *api, const struct core_member *member);
void nodes_write(struct api_request *request, const struct resource_path *path);
bool nodes_remove(struct write *write); /* The only stage of its write. */
/* Responds with a node's heartbeat as a Lease in kube-node-lease. Returns false if `path` names no
 * node there. */
bool nodes_lease_serve(struct api_request *request, const struct resource_path *path);
/* A namespace list starts with the built-in ones, each in its own `list_cursor.part`. */
bool namespaces_each(struct api *api, const char *namespace_name, struct list_cursor *cursor,
                     list_item add, void *context);
json_t *namespaces_find(struct api *api, const char *namespace_name, const char *name);
json_t *namespace_status(struct api *api, const struct core_object *object);
json_t *ingress_status(struct api *api, const struct core_object *object);
void ingress_diagnose(struct api *api, const struct core_object *object, json_t *item);
void ingress_describe_ports_taken(const struct services *services, const char *key,
                                  struct buf *text);
bool namespace_exists(struct api *api, const char *name);
json_t *serviceaccounts_find(struct api *api, const char *namespace_name, const char *name);
void serviceaccounts_token_handle(struct api_request *request, const struct resource_path *path);

/* ---- kinds.c */
struct api_kind {
    /* List the objects in a namespace ("" for all), or find one by name, as new references. If
     * these hooks are NULL, objects come from the store. */
    bool (*each)(struct api *api, const char *namespace_name, struct list_cursor *cursor,
                 list_item add, void *context);
    json_t *(*find)(struct api *api, const char *namespace_name, const char *name);
    const char *deprecation; /* Optional. A warning for every request. */
    /* Optional. Adds warnings about what a Table response omits. */
    void (*warn)(struct api_request *request, const char *namespace_name);
    /* Reads and writes the objects of an unreplicated kind, which `each` and `find` then see. */
    const struct backend *backend;
    /* Handles all methods except GET and HEAD, for kinds that are not in the store. */
    void (*write)(struct api_request *request, const struct resource_path *path);
    /* Optional. For an object that is stored on its first write, returns what would be stored, as
     * `object_stored` does. */
    json_t *(*unstored)(struct api *api, const struct model_key *key);
    /* Optional. A stage that admits and submits the validated write of such an object, or of one
     * that was stored that way. It does nothing for any other object. */
    bool (*write_generated)(struct write *write);
    /* Returns the status as a new reference. The hook is NULL if the kind has no status. */
    json_t *(*status)(struct api *api, const struct core_object *object);
    /* Optional. Replaces `status` for an object that only a dry run creates. */
    json_t *(*initial_status)(const json_t *item);
    /* Optional. Adds Shoal's own findings to the status of the presented `item`. */
    void (*diagnose)(struct api *api, const struct core_object *object, json_t *item);
    /* Optional. Sets the fields of `item` that are derived from its status. */
    void (*complete)(json_t *item);
    const struct implicit *implicit; /* Optional. See implicit.h. */
    /* Objects of this kind restrict what their namespace admits, so admission fails while one is
     * quarantined. */
    bool restricts_namespace;
    /* Optional. Returns true for a built-in object, which is read-only. */
    bool (*is_builtin)(const char *name);
    /* Optional. Adds values that the cluster computed to `json`, the stored object. */
    void (*enrich)(struct api *api, const struct core_object *object, json_t *json);
    bool enriches_only_implicit; /* `enrich` changes only objects with the implicit name. */
    /* Optional. Fills in server-assigned values before the document is validated. Sends an error
     * response and returns false on failure. It must not check privileges, because validation
     * still changes the document. */
    bool (*choose)(struct api_request *request, const struct resource_path *path, json_t *json);
    /* Optional. Adds credentials, or the mark of a tenant, to the validated object. Sends an error
     * response and returns false on denial. */
    bool (*grant)(struct api_request *request, const struct resource_path *path,
                  struct model_object *object);
    /* Optional. Sets server-assigned values that depend on the validated object. */
    void (*finish)(struct api *api, struct model_object *object);
    /* Optional. Runs first in admission. Sends an error response and returns false on denial. */
    bool (*admit)(struct api_request *request, const struct model_object *object);
    bool needs_version;                     /* A PUT must have a resourceVersion. */
    bool (*is_permanent)(const char *name); /* Optional. Permanent objects cannot be deleted. */
    /* Optional. Describes the node or host ports that the object needs but another object already
     * uses. */
    void (*ports_taken)(const struct services *services, const char *key, struct buf *text);
    /* Optional. Runs when an object changes, on any node, for example to record Events. */
    void (*record_change)(struct api *api, const char *key);
    /* The setting that prevents old and new pods from running together in a rolling update. NULL if
     * they never do. */
    const char *no_surge_setting;
};
const struct api_kind *api_kind(const struct model_kind_info *info);
/* Enumerates the built-in kinds, and then every served version of a custom resource. Returns NULL
 * past the end. */
const struct model_kind_info *kinds_served(struct api *api, size_t index);

/* ---- write/admission.c */
/* Warns about existing workloads that violate the namespace's new Pod Security level. Always
 * returns true. */
bool namespace_admit(struct api_request *request, const struct model_object *namespace);

/* ---- unscheduled.c */
#define UNSCHEDULED_REASON_BYTES 512
/* Explains why a pod of the workload with this status is unscheduled. Returns false if none is. */
bool unscheduled_reason(const json_t *status, char ret_reason[static UNSCHEDULED_REASON_BYTES]);
/* Adds Warning headers for workloads with unscheduled pods in the namespace ("" for all). */
void unscheduled_warn(struct api_request *request, const char *namespace_name);

/* ---- priority_classes.c */
bool priorityclasses_each(struct api *api, const char *namespace_name, struct list_cursor *cursor,
                          list_item add, void *context);
json_t *priorityclasses_find(struct api *api, const char *namespace_name, const char *name);
bool priorityclasses_is_builtin(const char *name);
/* Returns the fields that a pod gets from the PriorityClass `name`, or from the default class. */
json_t *priorityclasses_pod_fields(struct api *api, const char *name);
/* Adds a warning if `name` is not empty and no PriorityClass has that name. */
void priorityclasses_check(struct api_request *request, const char *name);
const char *nodes_name(struct api *api, uint64_t node, char text[static 256]);
/* Returns how many members named `name` are listed or alive. `*ret_node` is the one that is listed,
 * if it is counted, and 0 if none is. */
size_t nodes_count_named(struct api *api, const char *name, bool only_alive, uint64_t *ret_node);

/* ---- services.c: hooks for `struct api_kind` */
void service_describe_ports_taken(const struct services *services, const char *key,
                                  struct buf *text);
json_t *service_status(struct api *api, const struct core_object *object);
void service_diagnose(struct api *api, const struct core_object *object, json_t *item);
void service_enrich(struct api *api, const struct core_object *object, json_t *json);
bool service_choose(struct api_request *request, const struct resource_path *path, json_t *json);

/* ---- autoscalers.c: hooks for `struct api_kind` */
void scaled_enrich(struct api *api, const struct core_object *object, json_t *json);
json_t *autoscaler_status(struct api *api, const struct core_object *object);
/* Returns the kind that a reference in an autoscaler names, in any version, or NULL. */
const struct model_kind_info *autoscaler_kind_of(struct api *api, const json_t *reference,
                                                 const char *api_version_default);
/* The object that an autoscaler scales. */
struct autoscaled {
    const struct model_kind_info *kind;
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    json_t *scale; /* Its Scale, which the caller owns. */
};
/* Returns false if the `scaleTargetRef` names no object that can be scaled. */
bool autoscaled_find(struct api *api, const char *namespace_name, const json_t *reference,
                     struct autoscaled *ret_target);
bool autoscaled_decision(struct api *api, const char *target, struct core_object *ret_decision);

/* ---- compose_revisions.c: the `grant` hook of ConfigMaps */
bool compose_revision_mark(struct api_request *request, const struct resource_path *path,
                           struct model_object *object);

/* ---- secrets.c: hooks for `struct api_kind` */
/* Replaces `object` with `json`, to which a `grant` hook has added something. Validates it again,
 * because the additions count toward its limits. Responds and returns false if it is invalid. */
bool grant_reload(struct api_request *request, json_t *json, struct model_object *object);
bool secret_grant(struct api_request *request, const struct resource_path *path,
                  struct model_object *object);
/* Returns false if the token is bound to a Secret that no longer exists. */
bool secret_holds_token(struct api *api, const json_t *claims);

/* ---- pipelines.c: hooks for `struct api_kind` */
bool pipeline_choose(struct api_request *request, const struct resource_path *path, json_t *json);
bool pipelinerun_choose(struct api_request *request, const struct resource_path *path,
                        json_t *json);
json_t *pipelinerun_status(struct api *api, const struct core_object *object);

/* ---- volumes/volumes.c: hooks for `struct api_kind` */
void pvc_enrich(struct api *api, const struct core_object *object, json_t *json);
bool pvc_choose(struct api_request *request, const struct resource_path *path, json_t *json);
json_t *pvc_status(struct api *api, const struct core_object *object);
void volume_enrich(struct api *api, const struct core_object *object, json_t *json);
bool volume_choose(struct api_request *request, const struct resource_path *path, json_t *json);
json_t *volume_status(struct api *api, const struct core_object *object);

/* ---- endpoints_kinds.c: hooks for `struct api_kind` */
bool endpoints_each(struct api *api, const char *namespace_name, struct list_cursor *cursor,
                    list_item add, void *context);
json_t *endpoints_find(struct api *api, const char *namespace_name, const char *name);
bool endpointslices_each(struct api *api, const char *namespace_name, struct list_cursor *cursor,
                         list_item add, void *context);
json_t *endpointslices_find(struct api *api, const char *namespace_name, const char *name);
bool endpoints_choose(struct api_request *request, const struct resource_path *path, json_t *json);
bool endpointslices_choose(struct api_request *request, const struct resource_path *path,
                           json_t *json);

#endif
