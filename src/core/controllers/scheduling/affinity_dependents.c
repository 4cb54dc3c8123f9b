/* Finds the workloads that inter-pod rules may tie to each other, without visiting their pods. */
#include "base/bytes.h"
#include "src/core/controllers/admission/admission.h"
#include "src/core/controllers/scheduling/affinity.h"
#include "src/core/controllers/state/workloads.h"

/* Delay before notifying dependent workloads, to batch changes to several pods. */
#define NOTIFY_DELAY_MS 5

/* Returns "default" for the key "deployments.apps/default/web". Cluster-scoped kinds have no
 * pods. */
static struct bytes namespace_of(const struct control_workload *workload)
{
    const char *begin = strchr(workload->key, '/');
    const char *end = begin != NULL ? strchr(begin + 1, '/') : NULL;
    if (end == NULL)
        return (struct bytes){.data = NULL};
    return (struct bytes){(const uint8_t *)begin + 1, (size_t)(end - begin) - 1};
}

static bool selects_namespace(const struct rule_scope *scope, struct bytes name)
{
    char text[MODEL_NAMESPACE_CHARS_MAX + 1] = "";
    if (name.size_bytes > MODEL_NAMESPACE_CHARS_MAX)
        return false;
    memcpy(text, name.data, name.size_bytes);
    const struct store_object *object =
        object_named(scope->view->store, MODEL_KIND_NAMESPACE, NULL, text);
    if (object != NULL)
        return model_selector_matches(scope->rule->namespace_selector,
                                      &KUBE_METADATA(object)->labels);
    /* Without a Namespace object, match only the label that every namespace has. */
    const struct model_pair own = {"kubernetes.io/metadata.name", text};
    return model_selector_matches(scope->rule->namespace_selector,
                                  &(struct model_pairs){.items = &own, .count = 1});
}

static bool matches_namespace(const struct rule_scope *scope, struct bytes name)
{
    const struct model_pod_rule *rule = scope->rule;
    for (size_t i = 0; i < rule->namespaces.count; i++)
        if (bytes_equal(bytes_of_string(rule->namespaces.items[i]), name))
            return true;
    if (rule->namespace_selector->is_set)
        return selects_namespace(scope, name);
    return rule->namespaces.count == 0 && bytes_equal(namespace_of(scope->owner), name);
}

bool rule_scope_includes(struct rule_scope *scope, const struct control_workload *workload)
{
    const struct bytes name = namespace_of(workload);
    if (name.data == NULL)
        return false;
    if (scope->last_namespace.data == NULL || !bytes_equal(scope->last_namespace, name)) {
        scope->last_namespace = name;
        scope->includes_last = matches_namespace(scope, name);
    }
    return scope->includes_last;
}

static bool spec_may_select(const struct control_view *view,
                            const struct control_workload *workload,
                            const struct model_workload *spec, const struct control_workload *other,
                            bool is_apart_only)
{
    if (spec == NULL)
        return false;
    const struct model_pod_labels owner =
        model_pod_labels_of(spec, workload->uid, MODEL_ORDINAL_ANY);
    for (size_t i = 0; i < spec->pod_rules_count; i++) {
        const struct model_pod_rule *rule = &spec->pod_rules[i];
        if ((is_apart_only ? rule_is_hard_anti_affinity(rule) : rule->required) &&
            profiles_may_match(other, rule, &owner) &&
            rule_scope_includes(&(struct rule_scope){view, rule, .owner = workload}, other))
            return true;
    }
    return false;
}

bool affinity_may_select(const struct control_view *view, const struct control_workload *workload,
                         const struct control_workload *other, bool is_apart_only)
{
    for (size_t i = 0; i < workload->profiles.count; i++)
        if (spec_may_select(view, workload, workload->profiles.items[i]->spec, other,
                            is_apart_only))
            return true;
    const uint64_t mutation = workload->admission != NULL ? workload->admission->mutation : 0;
    return profile_find(workload, workload->template_hash, mutation) == NULL &&
           spec_may_select(view, workload, workload->spec, other, is_apart_only);
}

bool affinity_applies(const struct control *control, const struct control_view *view,
                      const struct control_workload *workload)
{
    const struct control_workload *other = NULL;
    if (workload->has_rules)
        return true;
    TAILQ_FOREACH (other, &control->with_rules, with_rules)
        if (affinity_may_select(view, other, workload, true))
            return true;
    return false;
}

void affinity_notify_dependents(const struct reconcile_context *ctx,
                                const struct control_workload *workload)
{
    struct control *control = ctx->control;
    boot_ms_t at_boot_ms = ctx->view->now.boot_ms + NOTIFY_DELAY_MS;
    struct control_workload *other = NULL;
    /* Wake the workloads whose rules may select this one's pods. A webhook may have added rules to
     * a pod that has no node yet, which `affinity_may_select` cannot see, so unsettled workloads
     * with admission records are woken too. */
    TAILQ_FOREACH (other, &control->with_rules, with_rules)
        if (other != workload && ((other->admission != NULL && !other->settled) ||
                                  affinity_may_select(ctx->view, other, workload, false)))
            workload_schedule(control, other, at_boot_ms);
    if (!workload->has_rules)
        return;
    for (other = unfinished_from(control, ""); other != NULL; other = unfinished_after(other))
        if (other != workload && (!other->settled || workload_has_pods(other)) &&
            affinity_may_select(ctx->view, workload, other, true))
            workload_schedule(control, other, at_boot_ms);
}

void affinity_refresh(const struct reconcile_context *ctx, struct control_workload *workload)
{
    uint64_t relabeled = 0;
    if (!profiles_update(ctx->control, ctx->view, workload, &relabeled) &&
        relabeled == workload->profiles.relabeled)
        return;
    /* The change concerns the workloads that matched before it, and those that match now. */
    profiles_set_relabeled(workload, workload->profiles.relabeled | relabeled);
    affinity_notify_dependents(ctx, workload);
    profiles_set_relabeled(workload, relabeled);
    profiles_sweep(ctx->control, workload);
}
