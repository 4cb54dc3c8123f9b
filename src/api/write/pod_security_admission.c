/* Admission control, including Pod Security Admission. The checks run once, when an object with a
 * pod template is written. Kubernetes accepts a Deployment and rejects its pods later. Shoal
 * rejects the Deployment itself, so that the user sees the error. */
#include <string.h>

#include "base/bytes.h"
#include "base/status/cause.h"
#include "base/text.h"
#include "model/admission/pod_security.h"
#include "model/decode/workload.h"
#include "model/encoding/json_parser.h"
#include "model/encoding/json_slice.h"
#include "model/object/implied_defaults.h"
#include "model/object/scale_decision.h"
#include "model/pod/admitted.h"
#include "src/api/admission/plugins.h"
#include "src/api/admission/port_conflicts.h"
#include "src/api/admission/runtime_classes.h"
#include "src/api/auth/trust.h"
#include "src/api/kinds/kinds.h"
#include "src/api/strategies/strategies.h"
#include "src/api/write/advance_admission.h"
#include "src/api/write/second_writer_warning.h"
#include "src/api/write/write.h"

/* How many existing workloads are checked, and how many are named in warnings, when a namespace's
 * Pod Security level becomes stricter. */
#define EXISTING_CHECKED_MAX 500
#define EXISTING_NAMED_MAX   10

static struct bytes object_body(struct api *api, const char *key)
{
    const struct store_object *object = core_get(api->host.core, key);
    return object != NULL ? object->body : (struct bytes){.data = NULL};
}

static struct bytes namespace_body(struct api *api, const char *name)
{
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    struct model_key key;
    return model_key_set(&key, MODEL_KIND_NAMESPACE, "", name)
               ? object_body(api, model_key_format(&key, text))
               : (struct bytes){.data = NULL};
}

/* Returns true if the pod templates are byte-for-byte equal. Comparing hashes is not enough,
 * because they could collide. Ignores a Pod's metadata, which may change while the Pod runs. */
static bool same_template(const struct model_kind_info *info, struct bytes before,
                          struct bytes after)
{
    return slice_equal(model_template_slice(info, before), model_template_slice(info, after));
}

/* Returns the body that a pod of the workload with this hash is running, if there is one. */
static struct bytes running_body(struct core *core, const struct store_object *workload,
                                 uint64_t template_hash)
{
    struct bytes body = {.data = NULL};
    STORE_ASSIGNMENTS_FOREACH (assignment, core_store(core), .workload_uid = workload->uid) {
        if (assignment->template_hash == template_hash && assignment->mutation == 0)
            body = core_assignment_body(core, assignment);
        if (body.size_bytes > 0)
            break;
    }
    return body;
}

/* Returns true if two templates with the same hash are equal in all that the hash covers. */
static bool same_hash_input(const struct model_kind_info *info, struct bytes before,
                            struct bytes after)
{
    char was[MODEL_DIGEST_TEXT_BYTES], is[MODEL_DIGEST_TEXT_BYTES];
    const bool is_same = same_template(info, before, after);
    if (is_same || info->standalone)
        return is_same;
    model_admitted_digest(before, was);
    model_admitted_digest(after, is);
    return string_equal(was, is);
}

/* Rejects a template whose hash collides with a running pod's template hash. Nodes look up a pod's
 * spec by this hash, so a collision could let a privileged pod pass the exec checks, or give a pod
 * labels that no webhook has seen. Sends an error response and returns false on a collision. */
static bool hash_is_unique(struct api_request *request, const struct model_kind_info *info,
                           const char *key, struct bytes after)
{
    struct core *core = request->api->host.core;
    const struct store_object *stored = core_get(core, key);
    struct model_workload next;
    struct error ignored = ERROR_INIT;
    if (stored == NULL || model_workload_decode(after, &next, &ignored) < 0)
        return true;
    const struct bytes running = running_body(core, stored, next.template_hash);
    model_workload_fini(&next);
    if (running.size_bytes == 0 || same_hash_input(info, running, after))
        return true;
    respond_failure(request, 409, "Conflict", NULL,
                    "the pod template has the same hash as a different template that is running: "
                    "add or change an annotation on the template");
    return false;
}

/* Returns true if the change neither modifies nor adds pods. Such changes skip admission, so that a
 * workload can be relabeled or scaled down even if it violates the current Pod Security level. */
static bool creates_no_pods(const struct model_kind_info *info, struct bytes before,
                            struct bytes after)
{
    struct model_workload old, next;
    struct error ignored = ERROR_INIT;
    if (slice_equal(slice_from_member(before, "spec"), slice_from_member(after, "spec")))
        return true;
    if (before.data == NULL || !same_template(info, before, after))
        return false;
    if (model_workload_decode(before, &old, &ignored) < 0)
        return false;
    bool none = model_workload_decode(after, &next, &ignored) == 0;
    if (none) {
        none = next.replicas <= old.replicas && next.first_ordinal == old.first_ordinal &&
               next.run.parallelism <= old.run.parallelism &&
               (next.run.suspended || !old.run.suspended);
        model_workload_fini(&next);
    }
    model_workload_fini(&old);
    return none;
}

/* ---- Changes to a namespace's Pod Security level */

static bool warn_of_existing(struct api_request *request, const struct model_pod_security *security,
                             const struct store_object *object)
{
    struct model_issues issues = {.items = NULL};
    size_t count = model_pod_security_check(object->body, security, true, &issues);
    if (count > 0) {
        buf_auto_t warning = BUF_INIT;
        buf_printf(&warning, "%s keeps running, but ", object->key);
        model_issue_format(&issues.items[0], NULL, &warning);
        if (count > 1)
            buf_printf(&warning, " (and %zu more)", count - 1);
        respond_warning(request, buf_text(&warning));
    }
    model_issues_fini(&issues);
    return count > 0;
}

bool namespace_admit(struct api_request *request, const struct model_object *namespace)
{
    const struct bytes after = model_object_body(namespace);
    struct api *api = request->api;
    const struct model_pod_security security = model_pod_security_of(after, "enforce");
    size_t checked_count = 0, named_count = 0;
    struct model_pod_security before =
        model_pod_security_of(namespace_body(api, namespace->key.name), "enforce");
    const bool adds_requirement =
        security.requires_user_namespace && !before.requires_user_namespace;
    if (security.level <= before.level && !adds_requirement)
        return true;
    MODEL_KINDS_FOREACH (info) {
        if (info->pod_keys == NULL)
            continue;
        CORE_OBJECTS_FOREACH (object, api->host.core, MODEL_KEY_PREFIX(info, namespace->key.name)) {
            named_count += warn_of_existing(request, &security, object);
            if (++checked_count >= EXISTING_CHECKED_MAX || named_count >= EXISTING_NAMED_MAX)
                break;
        }
    }
    return true;
}

/* ---- Objects with a pod template */

/* Warns if a new object's pods get a hostname that differs from their name. The wording is that of
 * Kubernetes. A DaemonSet gets no such warning there. */
static void warn_of_name(struct api_request *request, const struct model_kind_info *info,
                         const char *name)
{
    const bool is_long = strlen(name) > MODEL_NAMESPACE_CHARS_MAX;
    const bool has_dots = strchr(name, '.') != NULL;
    buf_auto_t text = BUF_INIT;
    if (info->runs_per_node || (!is_long && !has_dots))
        return;
    buf_printf(&text,
               "metadata.name: this is used in %s, which can result in surprising behavior; a DNS "
               "label is recommended: [%s%s%s]",
               info->standalone ? "the Pod's hostname" : "Pod names and hostnames",
               is_long ? "must be no more than 63 characters" : "", is_long && has_dots ? " " : "",
               has_dots ? "must not contain dots" : "");
    respond_warning(request, buf_text(&text));
}

static void warn_of_priority(struct api_request *request, const struct model_kind_info *info,
                             struct bytes body)
{
    char name[MODEL_NAME_CHARS_MAX + 1];
    for (const char *const *key = info->pod_keys; *key != NULL; key++)
        body = slice_from_member(body, *key);
    const struct bytes spec = slice_from_member(body, "spec");
    (void)slice_text(slice_member(spec, "priorityClassName"), name, sizeof(name));
    priorityclasses_check(request, name);
}

/* Admits each embedded Job as if the user had written it. Sends an error response and returns false
 * on denial. A stored Job of the same name is no exemption for a new spec, which runs it again. */
static bool jobs_are_allowed(struct api_request *request, const char *owner_key,
                             const struct model_object *object)
{
    const struct bytes before = object_body(request->api, owner_key);
    const struct bytes after = model_object_body(object);
    const bool is_same = before.size_bytes > 0 &&
                         slice_equal(slice_member(before, "spec"), slice_member(after, "spec"));
    json_auto_t *json = model_stored_parse(object->canonical, object->size_bytes);
    json_auto_t *jobs = model_kind_info(object->key.kind)->jobs(json);
    bool allowed = true;
    for (size_t i = 0; i < json_array_size(jobs) && allowed; i++) {
        char key[MODEL_KEY_TEXT_BYTES_MAX];
        struct model_object job;
        struct model_issues issues;
        if (model_load_json(json_array_get(jobs, i), NULL, &job, &issues) == 0) {
            model_key_format(&job.key, key);
            allowed = is_same ? admission_allows(request, key, &job)
                              : admission_allows_usage(request, key, &job);
            model_object_fini(&job);
        } else { /* Reject a Job that cannot be checked. */
            respond_issues(request, 422, "Invalid", &issues);
            allowed = false;
        }
        model_issues_fini(&issues);
    }
    return allowed;
}

static bool takes_foreign_port(struct api *api, struct bytes body, struct buf *reason)
{
    return exposure_is_gained(api, bytes_of_string("{}"), body, reason);
}

/* Returns what the client can change in a pod that violates the namespace's rules. If it must
 * change two things, it learns of the second when it tries again. */
static enum cause cause_of_violations(const struct model_pod_security *enforced,
                                      const struct model_issues *issues)
{
    for (size_t i = 0; i < issues->count; i++)
        if (string_has_suffix(issues->items[i].path, ".hostUsers"))
            return CAUSE_NEEDS_USER_NAMESPACE;
    return enforced->level == MODEL_POD_SECURITY_RESTRICTED ? CAUSE_NEEDS_RESTRICTED_POD
                                                            : CAUSE_NONE;
}

bool admission_allows_privileges(struct api_request *request, const struct model_object *object)
{
    const struct bytes body = model_object_body(object);
    const struct model_pod_security enforced =
        model_pod_security_of(namespace_body(request->api, object->key.namespace_name), "enforce");
    struct model_issues issues = {.items = NULL};
    bool allowed = model_pod_security_check(body, &enforced, false, &issues) == 0;
    if (allowed) {
        respond_warnings(request, &issues);
    } else {
        respond_cause(request, cause_of_violations(&enforced, &issues));
        respond_issues(request, 403, "Forbidden", &issues);
    }
    model_issues_fini(&issues);
    return allowed && trust_allows_pods(request, object, takes_foreign_port);
}

bool admission_allows_usage(struct api_request *request, const char *key,
                            const struct model_object *object)
{
    struct api *api = request->api;
    const struct model_kind_info *info = model_kind_info(object->key.kind);
    const struct bytes after = model_object_body(object);
    if (info->namespaced &&
        (!limitranges_allow(request, object) || !quotas_allow(request, key, object)))
        return false;
    /* A resize gives a pod no privilege, so an autoscaler needs none of those that the pod has. */
    if (write_is_resize(request))
        return hash_is_unique(request, info, key, after);
    if (!exposure_allows(request, key, object))
        return false;
    if (info->jobs != NULL)
        return jobs_are_allowed(request, key, object);
    if (info->pod_keys == NULL)
        return true;
    if (!admission_allows_privileges(request, object) || !runtime_class_allows(request, object) ||
        !hash_is_unique(request, info, key, after))
        return false;
    const struct model_pod_security warned =
        model_pod_security_of(namespace_body(api, object->key.namespace_name), "warn");
    struct model_issues issues = {.items = NULL};
    (void)model_pod_security_check(after, &warned, true, &issues);
    respond_warnings(request, &issues);
    model_issues_fini(&issues);
    warn_of_priority(request, info, after);
    ephemeral_volumes_warn(request, info, after);
    return true;
}

/* A count that is no higher than the stored one may still override an autoscaler's lower one. */
static bool raises_decided_count(struct api *api, const char *key, struct bytes before,
                                 struct bytes after)
{
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    if (!model_decision_key(key, text))
        return false;
    const struct kube_scale_decision *decision =
        KUBE_OF(scale_decision, core_get(api->host.core, text));
    return model_effective_replicas(decision, after) > model_effective_replicas(decision, before);
}

bool admission_allows(struct api_request *request, const char *key,
                      const struct model_object *object)
{
    struct api *api = request->api;
    const struct model_kind_info *info = model_kind_info(object->key.kind);
    const struct bytes after = model_object_body(object);
    if (strategy_of(info)->admit != NULL && !strategy_of(info)->admit(request, object))
        return false;
    const struct bytes before = object_body(api, key);
    if (!trust_allows_references(request, object, before))
        return false;
    if (info->pod_keys != NULL && before.size_bytes == 0)
        warn_of_name(request, info, object->key.name);
    bool changes_pods = info->pod_keys == NULL || !creates_no_pods(info, before, after) ||
                        (info->scalable && raises_decided_count(api, key, before, after));
    if ((changes_pods && !admission_allows_usage(request, key, object)) ||
        !later_pods_allow(request, key, object, changes_pods))
        return false;
    if (changes_pods)
        writers_warn(request, &object->key, before, after);
    return true;
}
