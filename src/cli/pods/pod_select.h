/* Resolves "web-0", "pod/web-0", "deployment/web" or "service/web" to a pod. */
#ifndef SHOAL_CLI_PODS_POD_SELECT_H
#define SHOAL_CLI_PODS_POD_SELECT_H

#include "model/kind.h"
#include "src/cli/client/client.h"

struct cli;

/* Appends the pod's name. For a workload or Service, picks the first ready pod and names it on
 * stderr if there are several. Fails with ERROR_NOT_FOUND or ERROR_INVALID. */
int pod_select(struct cli *cli, struct client *client, const char *namespace_name,
               const char *typed, struct buf *name, struct error *error);

/* Returns a new reference to the Deployment, StatefulSet or Job of this name, or NULL. */
json_t *pod_select_workload(struct client *client, const char *namespace_name, const char *name,
                            const struct model_kind_info **ret_kind);

/* Returns true if objects of this kind have pods: workloads and Services. */
bool pod_select_supports(const struct model_kind_info *kind);
/* Returns true if the workload owns the pod, or the Service selects it. */
bool pod_select_belongs(const struct model_kind_info *kind, const json_t *object,
                        const json_t *pod);

/* Sets `error` to the reason a workload or Service has no pods, and returns -1. */
int pod_select_explain(const struct model_kind_info *kind, const json_t *workload, const char *name,
                       struct error *error);

#endif
