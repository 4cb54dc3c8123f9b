/* A namespace is either confined or trusted with the nodes (docs/adr/0272).
 *
 * Invariant: no tenant can write in a namespace that has privileges, unless it has TRUST_LABEL.
 * trust.c enforces that on each request, whatever has led to the state. trust_admission.c rejects
 * the writes that would mix the two, and orders them through MODEL_ANNOTATION_USED_BY. */
#ifndef SHOAL_API_AUTH_TRUST_H
#define SHOAL_API_AUTH_TRUST_H

#include "model/admission/grants.h"
#include "model/admission/pod_security.h"
#include "src/api/auth/rbac_index.h"

#define TRUST_LABEL_KEY MODEL_POD_SECURITY_PREFIX "enforce"
#define TRUST_LABEL     TRUST_LABEL_KEY "=privileged"
#define HELM_RELEASE    "meta.helm.sh/release-name"
#define HELM_HOOK       "helm.sh/hook"
/* A format that takes the namespace. */
#define TRUST_REMEDY                                                                               \
    "use another namespace, or trust everyone who can write in this one with root access to the "  \
    "nodes: `shoal label namespace %s " TRUST_LABEL " --overwrite`"

/* The values of MODEL_ANNOTATION_USED_BY. Shoal replaces one only with a later one. */
enum trust_usage { USED_BY_NOBODY, USED_BY_TOKENS, USED_BY_ADMINISTRATORS, USED_BY_TENANTS };
extern const char *const trust_usage_names[];

/* The facts about trust that a Namespace object records. */
struct trust {
    bool has_label; /* TRUST_LABEL. */
    enum trust_usage usage;
};

/* ---- trust.c */
struct trust trust_parse(struct bytes namespace_body);
struct trust trust_of(struct api *api, const char *namespace_name);
/* Returns true if whoever can write in the namespace may exceed the baseline level. */
bool trust_is_granted(struct api *api, const char *namespace_name);
/* Returns true if the namespace has or had a tenant, and replaces `who` with the evidence.
 * O(credentials + its bindings) unless the Namespace records it. */
bool trust_find_tenant(struct api *api, const char *namespace_name, struct buf *who);
/* Returns the key of an object that gives the namespace privileges, or NULL. It is valid until an
 * object changes. */
const char *trust_find_privilege(struct api *api, const char *namespace_name);
/* The same, but only among its workloads and the bindings that name its accounts. */
const char *trust_find_own_privilege(struct api *api, const char *namespace_name);
/* Returns true if tenants must not write in the namespace. */
bool trust_excludes_tenants(struct api *api, const char *namespace_name);
/* Returns true if a RoleBinding of the namespace would make the subject a tenant. */
bool trust_is_tenant_subject(struct api *api, const char *namespace_name,
                             struct rbac_subject subject);
/* Returns true for an account of the namespace that has no workload, and no rights outside it.
 * Whoever acts as it has been given a token, and counts as a tenant. O(its workloads). */
bool trust_is_idle_account(struct api *api, const char *namespace_name,
                           struct rbac_subject subject);
/* Returns true if the account would gain from trust in its namespace, because it is not idle. */
bool trust_reaches_account(struct api *api, const char *home, const char *account);
/* Returns true if the action is more than viewing, and the user may not take it everywhere. */
bool trust_is_local_write(struct api *api, const struct access_user *user,
                          const struct access_attrs *attrs);
/* Returns true if the invariant forbids an action that the user's roles permit. */
bool trust_forbids(struct api *api, const struct access_user *user,
                   const struct access_attrs *attrs);
/* Returns true, and appends why, if a running pod has root access beyond the namespace's grants. If
 * its spec is no longer stored, it returns false and also appends that. */
bool trust_pod_has_root(struct api *api, const char *namespace_name,
                        const struct wire_assignment *assignment, struct buf *reason);
/* Visits the objects of the namespace that have a pod template. */
void trust_each_workload(struct api *api, const char *namespace_name, core_object_visit visit,
                         void *context);
void trust_on_change(struct api *api, struct bytes key);

/* ---- host_access_grants.c */
/* Compares the pods of a canonical object with the baseline level and the namespace's grants.
 * Appends the grants that are missing to `options`, which may be NULL. */
enum model_excess trust_excess(struct api *api, const char *namespace_name, struct bytes body,
                               struct buf *reason, struct buf *options);
/* Returns true if host ports are the only excess, and adds those that are missing to a set. */
bool trust_lacks_only_ports(struct api *api, const char *namespace_name, struct bytes body,
                            json_t *ports);
bool trust_has_host_port(struct api *api, const char *namespace_name, uint16_t port);
/* Records a set of ports, and the ports that are granted already, in the parsed Namespace. */
void trust_annotate_ports(struct api *api, const char *namespace_name, json_t *ports, json_t *json);
/* Returns true, and appends the command, if grants would remove the object's excess. */
bool trust_suggest_grant(struct api *api, const char *namespace_name, struct bytes body,
                         struct buf *command);
/* Shows a cluster administrator what a new writer gets. */
void trust_warn_of_grants(struct api_request *request, const char *namespace_name);

/* ---- trust_earlier_writers.c */
bool trust_is_from_helm(const json_t *object);
/* Returns true if a ClusterRoleBinding names the subject, and gives it write access. */
bool trust_writes_everywhere(struct api *api, struct rbac_subject subject);
/* Returns true if a binding in the namespace gives write access to one of the subjects. */
bool trust_writes_in(struct api *api, struct rbac_subjects subjects, const char *namespace_name);
/* Returns true, and appends to the empty `who`, if someone would gain the object's privilege. */
bool trust_find_earlier_writer(struct api *api, const char *namespace_name,
                               const struct model_object *object, struct buf *who);

/* ---- trust_admission.c. A failed check sends the error response. One that succeeds may leave a
 * usage in the request, which `trust_store` must record before the request has any effect. */

/* `takes_port` finds a host port that no grant would give to a tenant. */
bool trust_allows_pods(struct api_request *request, const struct model_object *object,
                       bool (*takes_port)(struct api *api, struct bytes body, struct buf *reason));
/* Checks the namespaces that the cluster would rely on (namespace_references.h). */
bool trust_allows_references(struct api_request *request, const struct model_object *object,
                             struct bytes before);
/* The same for the settings of the identity provider. */
bool trust_allows_provider(struct api_request *request, struct bytes settings);
/* Checks that `object` may make the namespace trusted, for the given reason. */
bool trust_allows_privilege(struct api_request *request, const char *namespace_name,
                            const struct model_object *object, const char *reason);
/* Checks that `who` may get write access to the namespace, or to all if that is "". */
bool trust_allows_writer(struct api_request *request, const char *namespace_name, const char *who);
/* Notes the caller as a tenant if it does more than view, also in a dry run. Returns true if that
 * has yet to be recorded. */
bool trust_note_caller(struct api_request *request);
/* Notes a new token. Its holder is a tenant of the confined namespaces that it can write in. */
void trust_note_token(struct api_request *request, const char *home, const char *account);
/* Notes that the holder of a token can write in the namespace. */
void trust_note_holder(struct api_request *request, const char *namespace_name);
/* A minority does not know whether the majority has confined a namespace, or admitted a tenant. */
void trust_require_majority(struct api_request *request);
void trust_note_usage(struct api_request *request, const char *namespace_name,
                      enum trust_usage usage);
/* Returns true if the request has something to record. Otherwise warns of new trust. */
bool trust_is_pending(struct api_request *request);
/* Records the usage through the Namespace's coordinator, and then restarts the request. */
void trust_store(struct api_request *request);
/* After a start, records the tenants that an earlier release has admitted. One of them could
 * otherwise leave a pod behind, and make the namespace trusted by giving up their credential. */
void trust_survey_tick(struct api *api);
boot_ms_t trust_survey_deadline(const struct api *api);

#endif
