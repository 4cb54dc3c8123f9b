/* Admission control, including Pod Security Admission. The checks run once, when an object with a
 * pod template is written. Kubernetes accepts a Deployment and rejects its pods later. Shoal
 * rejects the Deployment itself, so that the user sees the error. */
#include <string.h>

#include "access.h"
#include "exposure.h"
#include "kinds.h"
#include "spec/podsecurity.h"
#include "spec/slice.h"
#include "spec/stored.h"
#include "spec/workload.h"
#include "writers.h"

/* Limits on the workloads that are checked, and reported, when a namespace's level becomes
 * stricter. */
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

static struct bytes template_of(const struct spec_kind_info *info, struct bytes object)
{
    for (const char *const *key = info->pod_keys; *key != NULL; key++)
        object = slice_member(object, *key);
    return object;
}

/* Compares canonical bytes, since the template hash is not collision resistant. The metadata of a
 * Pod may change while it runs, so it never counts. */
static bool same_template(const struct spec_kind_info *info, struct bytes before,
                          struct bytes after, bool with_metadata)
{
    const struct bytes old = template_of(info, before), next = template_of(info, after);
    if (with_metadata && info->pod_keys[0] != NULL)
        return slice_equal(old, next);
    return slice_equal(slice_member(old, "spec"), slice_member(next, "spec"));
}

struct hash_search {
    struct brain *brain;
    uint64_t template_hash;
    struct bytes body; /* The body that a pod with this hash is running. */
};

static bool find_hash(void *context, const struct wire_claim *claim)
{
    struct hash_search *search = context;
    if (claim->template_hash == search->template_hash)
        search->body = brain_claim_body(search->brain, claim);
    return search->body.size_bytes == 0;
}

/* Rejects a template whose hash collides with that of a running pod. Nodes look up a pod's spec by
 * template hash, so a collision could make a privileged pod pass the exec checks. Sends an error
 * response and returns false on a collision. */
static bool hash_is_unique(struct api_connection *connection, const struct spec_kind_info *info,
                           const char *key, struct bytes after)
{
    struct hash_search search = {.brain =
                                     connection->api->host.brain(connection->api->host.context)};
    struct brain_object stored;
    struct spec_workload next;
    struct error ignored = ERROR_INIT;
    if (!brain_object(search.brain, key, &stored) ||
        spec_workload_decode(after, &next, &ignored) < 0)
        return true;
    search.template_hash = next.template_hash;
    spec_workload_fini(&next);
    brain_each_claim_of(search.brain, stored.uid, find_hash, &search);
    if (search.body.size_bytes == 0 || same_template(info, search.body, after, false))
        return true;
    respond_failure(connection, 409, "Conflict", NULL,
                    "the pod template has the same hash as a different template that is running: "
                    "add or change an annotation on the template");
    return false;
}

/* Returns true if the change neither modifies nor adds pods. Such changes skip admission, so that a
 * workload that violates a newer level can still be relabeled or scaled down. */
static bool makes_no_pods(const struct spec_kind_info *info, struct bytes before,
                          struct bytes after)
{
    struct spec_workload old, next;
    struct error ignored = ERROR_INIT;
    if (before.data == NULL || !same_template(info, before, after, true))
        return false;
    if (slice_equal(slice_member(before, "spec"), slice_member(after, "spec")))
        return true;
    if (spec_workload_decode(before, &old, &ignored) < 0)
        return false;
    bool none = spec_workload_decode(after, &next, &ignored) == 0;
    if (none) {
        none = next.replicas <= old.replicas && next.first_ordinal == old.first_ordinal &&
               next.run.parallelism <= old.run.parallelism;
        spec_workload_fini(&next);
    }
    spec_workload_fini(&old);
    return none;
}

/* ---- Changes to a namespace's Pod Security level */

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
        buf_printf(&warning, "%s keeps running, but ", object->key);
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

/* ---- Objects with a pod template */

static void warn_of_priority(struct api_connection *connection, const struct spec_kind_info *info,
                             struct bytes body)
{
    char name[SPEC_NAME_CHARS_MAX + 1];
    const struct bytes spec = slice_member(template_of(info, body), "spec");
    (void)slice_text(slice_member(spec, "priorityClassName"), name, sizeof(name));
    priorityclasses_check(connection, name);
}

/* Admits each embedded Job as if the user had written it. Sends an error response and returns false
 * on denial. */
static bool jobs_are_allowed(struct api_connection *connection, const struct spec_object *object)
{
    json_t *json = spec_stored_parse(object->canonical, object->size_bytes);
    json_t *jobs = spec_kind_info(object->key.kind)->jobs(json);
    bool allowed = true;
    for (size_t i = 0; i < json_array_size(jobs) && allowed; i++) {
        char key[SPEC_KEY_TEXT_BYTES_MAX];
        struct spec_object job;
        struct spec_issues issues;
        if (spec_load_json(json_array_get(jobs, i), NULL, &job, &issues) == 0) {
            allowed = admission_allows(connection, spec_key_format(&job.key, key), &job);
            spec_object_fini(&job);
        } else { /* Reject a Job that cannot be checked. */
            respond_issues(connection, 422, "Invalid", &issues);
            allowed = false;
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
    if (!escalation_allows_object(connection, object))
        return false;
    if (info->pod_keys != NULL && makes_no_pods(info, object_body(api, key), after))
        return true;
    if (info->namespaced &&
        (!limitranges_allow(connection, object) || !quotas_allow(connection, key, object)))
        return false;
    if (!exposure_allows(connection, key, object))
        return false;
    if (info->jobs != NULL)
        return jobs_are_allowed(connection, object);
    if (info->pod_keys == NULL)
        return true;
    if (!escalation_allows_pods(connection, &object->key, after) ||
        !hash_is_unique(connection, info, key, after))
        return false;
    const struct bytes namespace = namespace_body(api, object->key.namespace_name);
    const struct spec_pod_security enforced = spec_pod_security_of(namespace, "enforce");
    const struct spec_pod_security warned = spec_pod_security_of(namespace, "warn");
    struct spec_issues issues = {.items = NULL};
    bool allowed = spec_pod_security_check(after, &enforced, false, &issues) == 0;
    if (allowed) {
        (void)spec_pod_security_check(after, &warned, true, &issues);
        respond_warnings(connection, &issues);
        warn_of_priority(connection, info, after);
        writers_warn(connection, after);
    } else {
        respond_issues(connection, 403, "Forbidden", &issues);
    }
    spec_issues_fini(&issues);
    return allowed;
}
