/* What the labels of a namespace allow (Kubernetes' Pod Security Admission): asked once, when an
 * object with pods is written. Kubernetes takes a Deployment and refuses its pods later; here the
 * Deployment is refused, which is where the user looks. */
#include <string.h>

#include "access.h"
#include "kinds.h"
#include "spec/pod.h"
#include "spec/podsecurity.h"
#include "spec/workload.h"

/* How many workloads of a namespace are looked at when its level rises, and how many are named. */
#define EXISTING_CHECKED_MAX 500
#define EXISTING_NAMED_MAX   10

static struct bytes object_body(struct api *api, const char *key)
{
    struct brain_object object;
    return brain_object(api->host.brain(api->host.context), key, &object)
               ? object.body
               : (struct bytes){.data = NULL};
}

static struct bytes namespace_body(struct api *api, const char *name)
{
    char text[SPEC_KEY_TEXT_BYTES_MAX];
    struct spec_key key;
    return spec_key_set(&key, SPEC_KIND_NAMESPACE, "", name)
               ? object_body(api, spec_key_format(&key, text))
               : (struct bytes){.data = NULL};
}

/* A change that leaves the pods as they are, and makes no more of them, is nobody's business:
 * labels can be corrected, and what violates a newer level can be scaled down. */
static bool makes_no_pods(struct bytes before, struct bytes after)
{
    struct spec_workload old, next;
    struct error ignored = ERROR_INIT;
    if (before.data == NULL || spec_workload_decode(before, &old, &ignored) < 0)
        return false;
    bool none = spec_workload_decode(after, &next, &ignored) == 0;
    if (none) {
        none = old.template_hash == next.template_hash && next.replicas <= old.replicas &&
               next.first_ordinal == old.first_ordinal &&
               next.run.parallelism <= old.run.parallelism;
        spec_workload_fini(&next);
    }
    spec_workload_fini(&old);
    return none;
}

/* ---- a namespace whose level changes */

struct existing {
    struct api_connection *connection;
    struct spec_pod_security security;
    size_t checked_count, named_count;
};

static bool check_existing(void *context, const struct brain_object *object)
{
    struct existing *existing = context;
    struct spec_issues issues = {.items = NULL};
    size_t count = spec_pod_security_check(object->body, &existing->security, true, &issues);
    if (count > 0) {
        struct buf warning = BUF_INIT;
        buf_printf(&warning, "%s runs on, but ", object->key);
        spec_issue_format(&issues.items[0], NULL, &warning);
        if (count > 1)
            buf_printf(&warning, " (and %zu more)", count - 1);
        respond_warning(existing->connection, buf_text(&warning));
        buf_fini(&warning);
        existing->named_count++;
    }
    spec_issues_fini(&issues);
    return ++existing->checked_count < EXISTING_CHECKED_MAX &&
           existing->named_count < EXISTING_NAMED_MAX;
}

static void warn_of_existing(struct api_connection *connection, const struct spec_object *namespace,
                             struct bytes after)
{
    struct api *api = connection->api;
    struct existing existing = {.connection = connection,
                                .security = spec_pod_security_of(after, "enforce")};
    struct spec_pod_security before =
        spec_pod_security_of(namespace_body(api, namespace->key.name), "enforce");
    if (existing.security.level <= before.level)
        return;
    for (int kind = 0; kind < SPEC_KINDS_COUNT; kind++) {
        const struct spec_kind_info *info = spec_kind_info((enum spec_kind)kind);
        char prefix[SPEC_KEY_TEXT_BYTES_MAX];
        if (info->pod_keys != NULL)
            brain_each_object(api->host.brain(api->host.context),
                              spec_key_prefix(info, namespace->key.name, prefix), check_existing,
                              &existing);
    }
}

/* ---- pods that are root on their machine */

/* Its token would do the same. False: answered. */
static bool may_use_account(struct api_connection *connection, const struct spec_object *object,
                            struct bytes body)
{
    struct spec_pod pod;
    struct error ignored = ERROR_INIT;
    if (spec_pod_decode(body, &pod, &ignored) < 0)
        return true; /* nor does a node run it */
    bool may = access_may_use_account(connection, object->key.namespace_name, pod.service_account);
    if (!may)
        respond_failure(
            connection, 403, "Forbidden", NULL,
            "%s \"%s\" is forbidden: its service account \"%s\" is administrator of the "
            "cluster, and User \"%s\" is not",
            spec_kind_info(object->key.kind)->plural, object->key.name, pod.service_account,
            connection->user.name);
    spec_pod_fini(&pod);
    return may;
}

/* Only administrators of the whole cluster may have them; others may publish a port of the machine.
 * False: answered. */
static bool user_may_have(struct api_connection *connection, const struct spec_object *object,
                          struct bytes body)
{
    spec_privileges_t wanted = spec_privileges_of(body) & ~spec_privilege_find("hostPort");
    const struct access_user *user = &connection->user;
    if (access_is_owner(user) || (wanted == 0 && may_use_account(connection, object, body)))
        return true;
    if (wanted == 0)
        return false;
    respond_failure(connection, 403, "Forbidden", NULL,
                    "%s \"%s\" is forbidden: its pods have %s, which is root on a machine; User "
                    "\"%s\" has the role %s%s%s",
                    spec_kind_info(object->key.kind)->plural, object->key.name,
                    spec_privilege_name(wanted), user->name, access_role_name(user->role),
                    user->namespace_name[0] != '\0' ? " in the namespace " : "",
                    user->namespace_name);
    return false;
}

/* ---- an object with pods */

static void warn_of_priority(struct api_connection *connection, struct bytes body)
{
    struct spec_workload workload;
    struct error ignored = ERROR_INIT;
    if (spec_workload_decode(body, &workload, &ignored) < 0)
        return;
    priorityclasses_check(connection, workload.priority_class);
    spec_workload_fini(&workload);
}

/* Each as if the user wrote it. False: answered. */
static bool jobs_are_allowed(struct api_connection *connection, const struct spec_object *object)
{
    json_t *json = json_loadb(object->canonical, object->size_bytes, 0, NULL);
    json_t *jobs = spec_kind_info(object->key.kind)->jobs(json);
    bool allowed = true;
    for (size_t i = 0; i < json_array_size(jobs) && allowed; i++) {
        char key[SPEC_KEY_TEXT_BYTES_MAX];
        struct spec_object job;
        struct spec_issues issues;
        if (spec_load_json(json_array_get(jobs, i), NULL, &job, &issues) == 0) {
            allowed = admission_allows(connection, spec_key_format(&job.key, key), &job);
            spec_object_fini(&job);
        }
        spec_issues_fini(&issues);
    }
    json_decref(jobs);
    json_decref(json);
    return allowed;
}

bool admission_allows(struct api_connection *connection, const char *key,
                      const struct spec_object *object)
{
    struct api *api = connection->api;
    const struct spec_kind_info *info = spec_kind_info(object->key.kind);
    const struct bytes after = {(const uint8_t *)object->canonical, object->size_bytes};
    if (info->kind == SPEC_KIND_NAMESPACE)
        warn_of_existing(connection, object, after);
    if (info->pod_keys != NULL && makes_no_pods(object_body(api, key), after))
        return true;
    if (info->namespaced &&
        (!limitranges_allow(connection, object) || !quotas_allow(connection, key, object)))
        return false;
    if (info->jobs != NULL)
        return jobs_are_allowed(connection, object);
    if (info->pod_keys == NULL)
        return true;
    if (!user_may_have(connection, object, after))
        return false;
    const struct bytes namespace = namespace_body(api, object->key.namespace_name);
    const struct spec_pod_security enforced = spec_pod_security_of(namespace, "enforce");
    const struct spec_pod_security warned = spec_pod_security_of(namespace, "warn");
    struct spec_issues issues = {.items = NULL};
    bool allowed = spec_pod_security_check(after, &enforced, false, &issues) == 0;
    if (allowed) {
        (void)spec_pod_security_check(after, &warned, true, &issues);
        respond_warnings(connection, &issues);
        warn_of_priority(connection, after);
    } else {
        respond_issues(connection, 403, "Forbidden", &issues);
    }
    spec_issues_fini(&issues);
    return allowed;
}
