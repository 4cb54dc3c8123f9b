/* What individual kinds add to a write, as with the strategies of Kubernetes' registry. */
#ifndef SHOAL_API_STRATEGIES_STRATEGIES_H
#define SHOAL_API_STRATEGIES_STRATEGIES_H

#include "src/api/auth/rule_set.h"
#include "src/api/kinds/kinds.h"
#include "src/api/write/stages.h"

struct strategy {
    /* Optional. Returns true if the object with this body gives someone access to the API. Every
     * write that changes or deletes such an object needs a majority (access_confirmation.h). */
    bool (*gives_access)(struct bytes body);
    /* Optional. A stage that admits and submits the validated write of such an object, or of one
     * that was stored that way. It does nothing for any other object. */
    bool (*write_generated)(struct write *write);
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
    /* Optional. Adds the member "shoal" to `json`, the parsed `object`. Returns true if it did. */
    bool (*record)(struct api_request *request, const struct model_object *object, json_t *json);
    /* Optional. Runs first in admission. Sends an error response and returns false on denial. */
    bool (*admit)(struct api_request *request, const struct model_object *object);
    /* Optional. Checks the permissions for a written status. Responds and returns false on denial.
     */
    bool (*check_status)(struct api_request *request, const struct resource_path *path,
                         const json_t *object, json_t *status);
};
const struct strategy *strategy_of(const struct model_kind_info *kind);

/* ---- pods.c */
bool pod_choose(struct api_request *request, const struct resource_path *path, json_t *json);

/* ---- binding_subjects.c */
/* The `choose` hook of RoleBindings. Marks one through which a tenant names an account of another
 * namespace, so that it does not change the trust in that. */
bool subjects_choose(struct api_request *request, const struct resource_path *path, json_t *json);
/* Checks what a binding means for the trust in namespaces. Responds and returns false on denial. */
bool subjects_admit(struct api_request *request, const struct model_object *object,
                    const json_t *binding, enum rules_power power);

/* ---- compose_revisions.c */
bool compose_revision_mark(struct api_request *request, const struct resource_path *path,
                           struct model_object *object);

/* ---- role_escalation.c */
bool escalation_allows_binding(struct api_request *request, const struct model_object *object);
/* Check for privilege escalation through a role ("escalate" verb), a binding ("bind" verb), or a
 * ReplicaSet's pinned images. */
bool escalation_allows_role(struct api_request *request, const struct model_object *object);

/* ---- token_secrets.c */
/* Replaces `object` with `json`, to which a `grant` hook has added something. Validates it again,
 * because the additions count toward its limits. Responds and returns false if it is invalid. */
bool grant_reload(struct api_request *request, json_t *json, struct model_object *object);
bool secret_grant(struct api_request *request, const struct resource_path *path,
                  struct model_object *object);

/* ---- csi_differences.c */
/* Rejects a PersistentVolume that would confine storage to one node while pods share it, and warns
 * if the limit spans several PersistentVolumes. O(PersistentVolumes) if it is new or changes modes.
 */
bool volume_admit(struct api_request *request, const struct model_object *object);
/* Warns if a generic ephemeral volume in the pod template names the class of a CSI driver. */
void ephemeral_volumes_warn(struct api_request *request, const struct model_kind_info *kind,
                            struct bytes body);

/* ---- jobs.c */
bool job_choose(struct api_request *request, const struct resource_path *path, json_t *json);

#endif
