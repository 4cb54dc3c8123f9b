/* A Compose project in a namespace: what `shoal up`, `rollback` and `down` share (docs/adr/0092).
 * The project's objects are those with the label COMPOSE_LABEL_PROJECT. */
#ifndef SHOAL_CLI_PROJECT_H
#define SHOAL_CLI_PROJECT_H

#include "compose/naming.h"
#include "compose/project.h"
#include "src/cli/client/resource.h"

#define PROJECT_POLL_MS 250

struct project {
    struct cli *cli;
    struct client *client;
    struct compose_project *compose;
    const char *namespace_name;
    const char *author; /* The user, or NULL until author_identify(). */
    bool is_dry_run;
    bool writes_as_editor; /* Writes have at most the rights of an editor of the namespace. */
    const char *timeout;   /* As the user wrote it. */
    uint64_t timeout_ms;
    uint32_t grace_s_max; /* For the pods that project_delete() terminates; 0 for no limit. */
};

/* Parses --dry-run, --namespace, and --wait-timeout or else --timeout. Returns an exit code. */
int project_init(struct project *project, struct cli *cli, const struct cli_arguments *arguments);

/* `object` is a manifest, or an object from project_list(). */
const struct model_kind_info *project_kind(const json_t *object);
const char *project_name(const json_t *object);
const char *project_label(const json_t *object, const char *key);      /* "" if it is missing. */
const char *project_annotation(const json_t *object, const char *key); /* Likewise. */
/* Returns the element of `objects` with the kind and name of `object`, or NULL. */
json_t *project_find(const json_t *objects, const json_t *object);
/* Returns the element of `objects` with the kind and base name of `object`, or NULL. All must be
 * objects or manifests of one project. */
json_t *project_find_counterpart(const json_t *objects, const json_t *object);
/* Returns true for two workloads with the same base name, which may differ in kind. */
bool project_is_same_service(const json_t *a, const json_t *b);
bool project_pod_has_finished(const json_t *pod);
/* Returns true if the pod has finished because its containers exited, rather than because it was
 * evicted or its node was lost. */
bool project_pod_has_exited(const json_t *pod);
/* Returns the exit code of a finished pod's first container, or 1 if it has none. */
int project_exit_code(const json_t *pod);

/* Returns true if a project can have objects of the kinds of all `manifests`. */
bool project_has_only_own_kinds(const json_t *manifests);
/* Appends the project's objects of one kind to the array `objects`. */
int project_list_kind(const struct project *project, const struct model_kind_info *kind,
                      json_t *objects, struct error *error);
/* Gets a new array of the project's ConfigMaps and Secrets. */
int project_list_configs(const struct project *project, json_t **ret_configs, struct error *error);
/* Gets a new array of the project's objects in the cluster, workloads first. */
int project_list(const struct project *project, json_t **ret_objects, struct error *error);
/* Gets a new array of all objects of the namespace whose names a project could need. */
int project_list_namespace(const struct project *project, json_t **ret_objects,
                           struct error *error);
/* Gets a new array of the project's workloads. */
int project_list_workloads(const struct project *project, json_t **ret_workloads,
                           struct error *error);
/* Gets a new array of the namespace's pods. */
int project_list_pods(const struct project *project, json_t **ret_pods, struct error *error);

/* Returns true if the pod is one of the project's workload with this base name, and not a one-off
 * pod. */
bool project_is_service_pod(const struct project *project, const json_t *pod, const char *workload);

/* Sends `body` to the object's path, or for a POST to its collection. Does nothing in a dry run. */
int project_write(const struct project *project, const char *method, const json_t *object,
                  const char *content_type, const json_t *body, struct error *error);
/* Like project_write(), but adds the parameters in `query` to the URL, unless it is NULL. */
int project_write_as(const struct project *project, const char *query, const char *method,
                     const json_t *object, const char *content_type, const json_t *body,
                     struct error *error);
/* Deletes a listed object without a message, unless it is gone or was replaced. */
int project_delete_object(const struct project *project, const json_t *object, struct error *error);

/* These choose kinds for project_delete(). */
bool project_is_policy_kind(const struct model_kind_info *kind);
/* Chooses workloads and Pods, and the Services that hold their ports. */
bool project_is_running_kind(const struct model_kind_info *kind);
/* Chooses everything else, except volumes. */
bool project_is_supporting_kind(const struct model_kind_info *kind);

#endif
