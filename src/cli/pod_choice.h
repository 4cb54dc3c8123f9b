/* Which pod is meant by "web-0", "pod/web-0", "deployment/web" or "service/web". */
#ifndef SHOAL_CLI_POD_CHOICE_H
#define SHOAL_CLI_POD_CHOICE_H

#include "client.h"
#include "spec/kind.h"

struct cli;

/* Appends its name. Of a workload or Service the first that is ready; if there are several, stderr
 * says which. ERROR_NOT_FOUND, ERROR_INVALID. */
int pod_choose(struct cli *cli, struct client *client, const char *namespace_name,
               const char *typed, struct buf *name, struct error *error);

/* Returns true if objects of this kind have pods: workloads and Services. */
bool pod_choice_is_for(const struct spec_kind_info *kind);
/* Returns true if the workload owns the pod, or the Service selects it. */
bool pod_choice_belongs(const struct spec_kind_info *kind, const json_t *object, const json_t *pod);

/* Says why a workload or Service, as it is shown, has no pods. Returns -1. */
int pod_choice_explain(const struct spec_kind_info *kind, const json_t *workload, const char *name,
                       struct error *error);

#endif
