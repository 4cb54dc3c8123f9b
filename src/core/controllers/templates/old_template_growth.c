/* Decides whether an old template may get more pods than it has. The API admitted the replica count
 * together with the current template, so more pods of an old one must gain no quota, privilege or
 * identity. */
#include "base/array.h"
#include "base/json_foreach.h"
#include "base/text.h"
#include "model/admission/pod_security.h"
#include "model/encoding/json_slice.h"
#include "src/core/controllers/state/workloads.h"
#include "src/core/controllers/templates/templates.h"
#include "store/count.h"

/* Returns the pod spec without what its containers run, and with the annotations that grant
 * privileges, as a new reference. */
static json_t *demands_of(const struct kube_pod_parts *pod)
{
    static const char *const lists[] = {"containers", "initContainers"};
    static const char *const fields[] = {
        "image",   "imagePullPolicy", "command",       "args",          "env",
        "envFrom", "startupProbe",    "livenessProbe", "readinessProbe"};
    json_t *spec = slice_parse(pod->spec->json);
    KUBE_FOREACH (annotation, pod->metadata->annotations)
        if (string_has_prefix(annotation.key, MODEL_APP_ARMOR_PREFIX))
            json_object_set_new(spec, annotation.key, json_string(annotation.value));
    for (size_t i = 0; i < ARRAY_LENGTH(lists); i++) {
        JSON_ARRAY_FOREACH (container, json_object_get(spec, lists[i]))
            for (size_t k = 0; k < ARRAY_LENGTH(fields); k++)
                json_object_del(container, fields[k]);
    }
    return spec;
}

/* Returns true if anyone who may edit the workload could ask for any number of these pods. */
static bool is_unrestricted(const struct store *store, const struct version *version)
{
    const char *name = version->spec->namespace_name;
    struct model_issues issues = {.count = 0};
    buf_auto_t reason = BUF_INIT;
    const struct store_object *namespace = object_named(store, MODEL_KIND_NAMESPACE, NULL, name);
    const struct model_pod_security enforced = model_pod_security_of(
        namespace != NULL ? namespace->body : (struct bytes){.data = NULL}, "enforce");
    const size_t violations = model_pod_security_check(version->body, &enforced, false, &issues);
    model_issues_fini(&issues);
    return violations == 0 && !model_needs_administrator(version->body, &reason) &&
           store_count_objects(store, MODEL_KEY_PREFIX(&model_kind_resourcequota, name), 1) == 0;
}

bool template_may_grow(const struct reconcile_context *ctx, const struct control_workload *workload,
                       uint64_t template_hash)
{
    const struct store_object *current = workload_object(ctx->view->store, workload);
    version_auto_t old = {.spec = NULL};
    if (current == NULL || !version_newest_of(ctx->view, workload, 0, template_hash, &old))
        return false;
    KUBE_LOCAL(workload_parts, parts, old.body);
    const struct kube_pod_parts *is = KUBE_OF(workload_parts, current)->spec->template;
    const struct kube_pod_parts *was = parts->spec->template;
    json_auto_t *admitted = demands_of(is), *needed = demands_of(was);
    ctx->control->run_bytes += 4 * parse_cost_bytes(old.body) + parse_cost_bytes(current->body);
    return json_equal(admitted, needed) ||
           (string_equal(is->spec->service_account_name, was->spec->service_account_name) &&
            is_unrestricted(ctx->view->store, &old));
}
