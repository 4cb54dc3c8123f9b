/* What each kind does with requests in its own way, and how its objects are shown. */
#ifndef SHOAL_API_KINDS_H
#define SHOAL_API_KINDS_H

#include "api_internal.h"

/* ---- present.c, pod_status.c, pods.c, nodes.c: new references */
/* `spec`: of the version that the pod runs. */
json_t *pod_status(struct api *api, const struct wire_claim *claim, const json_t *spec);
/* The canonical object. Sealed values are opened; those that do not open stay as they are, which is
 * no valid base64. */
json_t *present_body(struct api *api, const struct brain_object *object);
json_t *present_object(struct api *api, const struct brain_object *object,
                       const struct spec_kind_info *kind);
/* What its controller wrote down, into an object of the kind `kind`. */
json_t *progress_status(struct api *api, const struct brain_object *object, enum spec_kind kind);
json_t *cronjob_status(struct api *api, const struct brain_object *object);
json_t *workload_status(struct api *api, const struct brain_object *object);
json_t *present_time(wall_ms_t wall_ms);
/* Text from the cluster. Never NULL: bytes that are no UTF-8 (a program's last words) become '?'.
 */
json_t *present_text(struct bytes text);
bool pods_each(struct api *api, const char *namespace_name, struct list_place *place, list_item add,
               void *context);
/* The pod of that name in a slot. */
bool pods_in_slot(struct api *api, const struct wire_slot *slot, const char *name,
                  struct wire_claim *ret_claim);
/* "deployments.apps/default/web" -> kind, namespace, name. */
bool pods_workload_key(const struct wire_claim *claim, struct spec_key *key);
/* NULL: the claim is of no known kind. */
json_t *pods_present(struct api *api, const struct wire_claim *claim);
/* The pod's own, or that of the object of a Pod that was applied by itself: it has the same one
 * before a node takes it, and on each node that does. */
const char *pods_uid(const struct wire_claim *claim, enum spec_kind kind,
                     char text[static SPEC_UID_TEXT_BYTES]);
json_t *pods_find(struct api *api, const char *namespace_name, const char *name);
/* The spec of the version that the claim's pod runs; NULL: it is no longer held. */
json_t *pods_spec(struct api *api, const struct wire_claim *claim);
bool pods_claim(struct api *api, const char *namespace_name, const char *name,
                struct wire_claim *ret_claim);
/* Returns true if a pod has this name and UID. An empty `uid` matches any. */
bool pods_exists(struct api *api, const char *namespace_name, const char *name, const char *uid);
bool nodes_each(struct api *api, const char *namespace_name, struct list_place *place,
                list_item add, void *context);
json_t *nodes_find(struct api *api, const char *namespace_name, const char *name);
void nodes_write(struct api_connection *connection, const struct resource_path *path);
void nodes_lease_handle(struct api_connection *connection);
/* The list's first parts are the given ones, each for itself. */
#define NAMESPACES_GIVEN_COUNT 4
bool namespaces_each(struct api *api, const char *namespace_name, struct list_place *place,
                     list_item add, void *context);
json_t *namespaces_find(struct api *api, const char *namespace_name, const char *name);
json_t *namespace_status(struct api *api, const struct brain_object *object);
json_t *ingress_status(struct api *api, const struct brain_object *object);
bool namespace_exists(struct api *api, const char *name);
/* It is there without having been made, and cannot be deleted. */
bool namespace_is_given(const char *name);
bool serviceaccounts_each(struct api *api, const char *namespace_name, struct list_place *place,
                          list_item add, void *context);
json_t *serviceaccounts_find(struct api *api, const char *namespace_name, const char *name);
void serviceaccounts_token_handle(struct api_connection *connection,
                                  const struct resource_path *path);

/* ---- kinds.c */
struct api_kind {
    /* Those of a namespace ("": of all), and one by its name; new references. NULL: the objects of
     * the store. */
    bool (*each)(struct api *api, const char *namespace_name, struct list_place *place,
                 list_item add, void *context);
    json_t *(*find)(struct api *api, const char *namespace_name, const char *name);
    /* Warns people who read a Table of what it leaves out. NULL: nothing. */
    void (*warn)(struct api_connection *connection, const char *namespace_name);
    /* Answers every GET, where the cluster has to be asked first. */
    void (*read)(struct api_connection *connection, const struct resource_path *path);
    /* Answers every other request for objects that are not in the store. */
    void (*write)(struct api_connection *connection, const struct resource_path *path);
    /* New reference; NULL: the kind has no status. */
    json_t *(*status)(struct api *api, const struct brain_object *object);
    /* Sets those members of an item that follow from its status. NULL: none do. */
    void (*complete)(json_t *item);
    /* What `find` shows without an object, as the namespace "default", is made by its first change.
     */
    bool implied;
    bool
        restricts_namespace; /* admission depends on it, and fails closed while it is quarantined */
    bool (*is_builtin)(const char *name); /* nobody writes it; NULL: none is */
    /* Puts into `json`, the object as it was written, what the cluster made of it. NULL: nothing.
     */
    void (*enrich)(struct api *api, const struct brain_object *object, json_t *json);
    /* Adds to a document that is about to be checked and written what this peer chooses for it.
     * False: answered. NULL: nothing. */
    bool (*choose)(struct api_connection *connection, const struct resource_path *path,
                   json_t *json);
};
const struct api_kind *api_kind(const struct spec_kind_info *info);

/* ---- unplaced.c */
#define UNPLACED_REASON_BYTES 512
/* Says why a pod of the workload with this status has no node. False: all have one. */
bool unplaced_reason(const json_t *status, char ret_reason[static UNPLACED_REASON_BYTES]);
/* Adds a Warning header for such workloads of the namespace ("": of all). */
void unplaced_warn(struct api_connection *connection, const char *namespace_name);

/* ---- priorities.c */
bool priorityclasses_each(struct api *api, const char *namespace_name, struct list_place *place,
                          list_item add, void *context);
json_t *priorityclasses_find(struct api *api, const char *namespace_name, const char *name);
bool priorityclasses_is_builtin(const char *name);
/* Warns if there is no PriorityClass of that name; "" : none is wanted. */
void priorityclasses_check(struct api_connection *connection, const char *name);
const char *nodes_name(struct api *api, uint64_t node, char text[static 256]);

/* ---- services.c: for struct api_kind */
json_t *service_status(struct api *api, const struct brain_object *object);
void service_enrich(struct api *api, const struct brain_object *object, json_t *json);
bool service_choose(struct api_connection *connection, const struct resource_path *path,
                    json_t *json);

/* ---- autoscalers.c: for struct api_kind */
void scaled_enrich(struct api *api, const struct brain_object *object, json_t *json);
json_t *autoscaler_status(struct api *api, const struct brain_object *object);

/* ---- secrets.c: for struct api_kind */
bool secret_choose(struct api_connection *connection, const struct resource_path *path,
                   json_t *json);
/* False: the Secret with which the token ends is gone. True also for tokens without one. */
bool secret_holds_token(struct api *api, const json_t *claims);

/* ---- pipelines.c: for struct api_kind */
bool pipeline_choose(struct api_connection *connection, const struct resource_path *path,
                     json_t *json);
bool pipelinerun_choose(struct api_connection *connection, const struct resource_path *path,
                        json_t *json);
json_t *pipelinerun_status(struct api *api, const struct brain_object *object);

/* ---- volumes.c: for struct api_kind */
void claim_enrich(struct api *api, const struct brain_object *object, json_t *json);
bool claim_choose(struct api_connection *connection, const struct resource_path *path,
                  json_t *json);
json_t *claim_status(struct api *api, const struct brain_object *object);
json_t *volume_status(struct api *api, const struct brain_object *object);

/* ---- endpoints_kinds.c: for struct api_kind */
bool endpoints_each(struct api *api, const char *namespace_name, struct list_place *place,
                    list_item add, void *context);
json_t *endpoints_find(struct api *api, const char *namespace_name, const char *name);
bool endpointslices_each(struct api *api, const char *namespace_name, struct list_place *place,
                         list_item add, void *context);
json_t *endpointslices_find(struct api *api, const char *namespace_name, const char *name);
bool endpoints_choose(struct api_connection *connection, const struct resource_path *path,
                      json_t *json);
bool endpointslices_choose(struct api_connection *connection, const struct resource_path *path,
                           json_t *json);

#endif
