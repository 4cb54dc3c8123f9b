/* Pod Security Standards and Pod Security Admission: the privileges that pods request, the levels
 * that forbid them, and the Namespace labels that select a level
 * (kubernetes.io/docs/concepts/security/pod-security-standards, .../pod-security-admission). */
#ifndef SHOAL_MODEL_ADMISSION_POD_SECURITY_H
#define SHOAL_MODEL_ADMISSION_POD_SECURITY_H

#include "base/buf.h"
#include "model/load.h"
#include "model/types.h"

/* An annotation. The name of a container follows. */
#define MODEL_APP_ARMOR_PREFIX "container.apparmor.security.beta.kubernetes.io/"

#define MODEL_POD_SECURITY_PREFIX "pod-security.kubernetes.io/"
/* With this label set to "required", the pods of a namespace must set hostUsers to false. */
#define MODEL_USER_NAMESPACES_LABEL "shoal.dev/user-namespaces"

enum model_pod_security_level {
    MODEL_POD_SECURITY_PRIVILEGED = 0, /* Allows everything. */
    MODEL_POD_SECURITY_BASELINE,
    MODEL_POD_SECURITY_RESTRICTED,
};

struct model_pod_security {
    enum model_pod_security_level level;
    uint32_t minor; /* Use the rules of Kubernetes 1.`minor`; UINT32_MAX for the latest. */
    bool requires_user_namespace; /* Only for the mode "enforce", at any level. */
};

/* Returns the level that a namespace's labels set for `mode` ("enforce" or "warn"). Returns
 * privileged if the label or the Namespace object is missing. */
struct model_pod_security model_pod_security_of(struct bytes canonical_namespace, const char *mode);
/* Appends the level, such as "restricted:latest". */
void model_pod_security_format(const struct model_pod_security *security, struct buf *text);

/* Adds a warning or error, with the field and rule name, for each violation of the level in the
 * object's pod template. Returns the number of violations, which is 0 for objects without pods. */
size_t model_pod_security_check(struct bytes canonical, const struct model_pod_security *security,
                                bool warning, struct model_issues *issues);

/* ---- Privileges reserved for cluster administrators */

/* Returns true if the object's pods would have node or system privileges, and appends the offending
 * field and an alternative to `reason`. */
bool model_needs_administrator(struct bytes canonical, struct buf *reason);

/* ---- Privileges that a node can deny with `shoal agent --forbid NAME,...` */

/* Returns the privilege with this name, such as "hostPath", every privilege for "all", or 0 if the
 * name is unknown. */
model_privileges_t model_privilege_find(const char *name);
/* Returns the privileges that the object's pods request, if it has any pods. */
model_privileges_t model_privileges_of(struct bytes canonical);
/* Returns the name of one privilege in the set, or "" if the set is empty. */
const char *model_privilege_name(model_privileges_t privileges);
/* Appends all privilege names, separated by commas. */
void model_privileges_list(struct buf *text);

struct model_kind_info;
/* Returns true if `has` does for some Job that the object embeds. `kind->jobs` must be set. */
bool model_any_job(const struct model_kind_info *kind, struct bytes canonical,
                   bool (*has)(struct bytes job));

#endif
