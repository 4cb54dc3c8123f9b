/* Per-kind hooks for reading and presenting API objects. */
#ifndef SHOAL_API_KINDS_H
#define SHOAL_API_KINDS_H

#include "model/kube/kubernetes.h"
#include "model/object/namespace.h"
#include "src/api/resource/resource.h"

/* ---- Pods, Nodes, Namespaces and Ingresses. JSON results are new references. */
bool pods_each(struct api *api, const char *namespace_name, struct list_cursor *cursor,
               list_item add, void *context);
/* Builds the Pod for an assignment. Returns NULL if its workload kind is unknown. */
json_t *pods_present(struct api *api, const struct wire_assignment *assignment);
/* Builds the Pod for a stored object. Returns NULL if it is assigned. */
json_t *pods_present_unassigned(struct api *api, const struct store_object *object);
/* Builds the Pod for an object that has no assignment, even if that object was just deleted. */
json_t *pods_present_object(struct api *api, const struct store_object *object);
json_t *pods_find(struct api *api, const char *namespace_name, const char *name);
struct presented pods_find_presented(struct api *api, const char *namespace_name, const char *name,
                                     bool takes_text);
/* Returns the spec of the version that the pod runs, or NULL if that version is no longer
 * stored. */
json_t *pods_spec(struct api *api, const struct wire_assignment *assignment);
bool nodes_each(struct api *api, const char *namespace_name, struct list_cursor *cursor,
                list_item add, void *context);
json_t *nodes_find(struct api *api, const char *namespace_name, const char *name);
json_t *nodes_present(struct api *api, const struct core_member *member);
/* Responds with a node's heartbeat as a Lease in kube-node-lease. Returns false if `path` names no
 * node there. */
bool nodes_lease_serve(struct api_request *request, const struct resource_path *path);
/* A namespace list starts with the built-in ones, each in its own `list_cursor.part`. */
bool namespaces_each(struct api *api, const char *namespace_name, struct list_cursor *cursor,
                     list_item add, void *context);
json_t *namespaces_find(struct api *api, const char *namespace_name, const char *name);
json_t *namespace_status(struct api *api, const struct store_object *object);
json_t *ingress_status(struct api *api, const struct store_object *object);
void ingress_diagnose(struct api *api, const struct store_object *object, json_t *item);
void ingress_describe_ports_taken(const struct services *services, const char *key,
                                  struct buf *text);
json_t *serviceaccounts_find(struct api *api, const char *namespace_name, const char *name);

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
    bool follows_services; /* Objects that are not stored are generated from Services. */
    bool has_own_writes;   /* It is not in the store, but has a writer in server/resources.c. */
    /* Optional. For an object that is stored on its first write, returns what would be stored, as
     * `object_stored` does. */
    json_t *(*unstored)(struct api *api, const struct model_key *key);
    /* Returns the status as a new reference. The hook is NULL if the kind has no status. */
    json_t *(*status)(struct api *api, const struct store_object *object);
    /* Optional. Replaces `status` for an object that only a dry run creates. */
    json_t *(*initial_status)(const json_t *item);
    /* Optional. Adds Shoal's own findings to the status of the presented `item`. */
    void (*diagnose)(struct api *api, const struct store_object *object, json_t *item);
    /* Optional. Sets the fields of `item` that are derived from its status. */
    void (*complete)(json_t *item);
    const struct implicit *implicit; /* Optional. See implicit.h. */
    /* Objects of this kind restrict what their namespace admits, so admission fails while one is
     * quarantined. */
    bool restricts_namespace;
    /* Optional. Returns true for a built-in object, which is read-only. */
    bool (*is_builtin)(const char *name);
    /* Optional. Adds values that the cluster computed to `json`, the stored object. */
    void (*enrich)(struct api *api, const struct store_object *object, json_t *json);
    bool enriches_only_implicit; /* `enrich` changes only objects with the implicit name. */
    bool needs_version;          /* A PUT must have a resourceVersion. */
    bool (*is_permanent)(const char *name); /* Optional. Permanent objects cannot be deleted. */
    /* Optional. Describes the node or host ports that the object needs but another object already
     * uses. */
    void (*ports_taken)(const struct services *services, const char *key, struct buf *text);
    /* The setting that prevents old and new pods from running together in a rolling update. NULL if
     * they never do. */
    const char *no_surge_setting;
};
const struct api_kind *api_kind(const struct model_kind_info *info);

/* ---- unscheduled_warnings.c */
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
/* Adds a warning if `name` is not empty and no PriorityClass has that name. */
void priorityclasses_check(struct api_request *request, const char *name);

/* ---- service_status.c and service_ip_and_ports.c: hooks for `struct api_kind` */
void service_describe_ports_taken(const struct services *services, const char *key,
                                  struct buf *text);
json_t *service_status(struct api *api, const struct store_object *object);
void service_diagnose(struct api *api, const struct store_object *object, json_t *item);
void service_enrich(struct api *api, const struct store_object *object, json_t *json);
bool service_choose(struct api_request *request, const struct resource_path *path, json_t *json);

/* ---- autoscaler_status.c: hooks for `struct api_kind` */
void scaled_enrich(struct api *api, const struct store_object *object, json_t *json);
json_t *autoscaler_status(struct api *api, const struct store_object *object);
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
const struct store_object *autoscaled_decision(struct api *api, const char *target); /* Or NULL. */

/* ---- volumes/volumes.c: hooks for `struct api_kind` */
void pvc_enrich(struct api *api, const struct store_object *object, json_t *json);
bool pvc_choose(struct api_request *request, const struct resource_path *path, json_t *json);
/* Rejects a larger request unless the volume can grow. */
bool pvc_admit(struct api_request *request, const struct model_object *object);
json_t *pvc_status(struct api *api, const struct store_object *object);
void volume_enrich(struct api *api, const struct store_object *object, json_t *json);
bool volume_choose(struct api_request *request, const struct resource_path *path, json_t *json);
/* Returns the PVC that has the name and the UID in the claimRef of a PersistentVolume, or NULL. */
const struct store_object *volume_find_pvc(const struct core *core,
                                           const struct kube_persistent_volume *volume);
json_t *volume_status(struct api *api, const struct store_object *object);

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
/* Hooks for `struct api_kind`. */
void namespace_enrich(struct api *api, const struct store_object *object, json_t *json);

/* ---- api_services.c */
bool apiservices_is_builtin(const char *name);
json_t *apiservice_status(struct api *api, const struct store_object *object);
json_t *apiservices_find(struct api *api, const char *namespace_name, const char *name);
bool apiservices_each(struct api *api, const char *namespace_name, struct list_cursor *cursor,
                      list_item add, void *context);

/* ---- disruption_budgets.c */
json_t *budget_status(struct api *api, const struct store_object *object);

/* ---- quota_status.c */
/* Checks the object against the ResourceQuotas of its namespace. Sends an error response and
 * returns false if it does not fit. */
bool quotas_allow(struct api_request *request, const char *key, const struct model_object *object);
json_t *quota_status(struct api *api, const struct store_object *object);

#endif
