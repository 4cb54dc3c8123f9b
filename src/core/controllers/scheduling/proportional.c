/* Proportional scaling. Replicas that are added in the middle of a rollout are divided between the
 * old and the new template like the existing pods, as in Kubernetes. A stalled rollout thus does
 * not turn all added capacity into pods that never become Ready.
 *
 * A new slot is treated as if it had run the old template, and the rules of the rollout decide the
 * rest (kinds/rolling_update.c). Nodes that count differently only fill a slot with another mix.
 *
 * The slot has no pod to replace, so its history claims a record even if the old pods predate the
 * webhooks. Otherwise its first pod would count as admitted while a webhook is down. */
#include "base/json_foreach.h"
#include "model/encoding/json_slice.h"
#include "scheduling.h"

struct shares {
    const struct control_workload *workload;
    uint32_t old, current;      /* Active pods in the slots that existed before. */
    struct slot_history served; /* The newest old version that has a Ready pod. */
};

static bool count_share(void *context, const struct store_assignment_brief *assignment)
{
    struct shares *shares = context;
    const struct control_workload *workload = shares->workload;
    const bool is_old = assignment->template_hash != workload->template_hash;
    if (!workload_has_slot(workload, assignment->ordinal) ||
        !workload->slots[assignment->ordinal].was_assigned ||
        assignment->state == WIRE_ASSIGNMENT_STATE_STOPPING ||
        slot_is_released(workload, assignment->state))
        return true;
    shares->old += is_old;
    shares->current += !is_old;
    if (is_old && assignment->ready && assignment->object_generation > shares->served.generation)
        shares->served = (struct slot_history){.generation = assignment->object_generation,
                                               .template_hash = assignment->template_hash,
                                               .has_record = true};
    return true;
}

/* Returns the pod spec without what its containers run, as a new reference. */
static json_t *demands_of(struct bytes workload)
{
    static const char *const lists[] = {"containers", "initContainers"};
    static const char *const fields[] = {
        "image",   "imagePullPolicy", "command",       "args",          "env",
        "envFrom", "startupProbe",    "livenessProbe", "readinessProbe"};
    json_t *spec = slice_parse(
        slice_member(slice_from_member(slice_from_member(workload, "spec"), "template"), "spec"));
    for (size_t i = 0; i < sizeof(lists) / sizeof(lists[0]); i++) {
        JSON_ARRAY_FOREACH (container, json_object_get(spec, lists[i]))
            for (size_t k = 0; k < sizeof(fields) / sizeof(fields[0]); k++)
                (void)json_object_del(container, fields[k]);
    }
    return spec;
}

/* Quotas and Pod Security admitted the added replicas for the current template. They may run the
 * old one only if it has the same resources, privileges, volumes and service account. */
static bool may_multiply(const struct reconcile_context *ctx,
                         const struct control_workload *workload, struct slot_history history)
{
    const struct store_object *current = store_object_by_uid(ctx->view->store, workload->uid);
    struct version old;
    if (current == NULL ||
        !version_newest_of(ctx->view, workload, history.generation, history.template_hash, &old))
        return false;
    json_auto_t *admitted = demands_of(current->body), *needed = demands_of(old.body);
    const bool is_same = json_equal(admitted, needed);
    ctx->control->run_bytes += 2 * parse_cost_bytes(old.body) + parse_cost_bytes(current->body);
    version_fini(&old);
    return is_same;
}

static bool is_added(const struct control_workload *workload, uint32_t ordinal)
{
    return workload_has_slot(workload, ordinal) && workload->slots[ordinal].is_added;
}

static void divide_added(const struct reconcile_context *ctx, struct control_workload *workload)
{
    struct shares shares = {.workload = workload};
    uint64_t added_count = 0;
    for (uint32_t i = 0; i < workload->slots_count; i++)
        added_count += is_added(workload, i);
    if (added_count > 0)
        store_each_assignment_brief_of(ctx->view->store, workload->uid, count_share, &shares);
    /* A write that changes both the template and the count has no rollout in progress yet. */
    if (shares.served.generation == 0 || (shares.current == 0 && !workload->spec->paused) ||
        !may_multiply(ctx, workload, shares.served))
        return;
    const uint64_t total = (uint64_t)shares.old + shares.current;
    uint64_t left = (added_count * shares.old + total / 2) / total;
    for (uint32_t i = workload->slots_count; i > 0 && left > 0; i--) {
        if (!is_added(workload, i - 1) ||
            slot_history(workload, i - 1).generation > shares.served.generation)
            continue;
        if (slot_history(workload, i - 1).template_hash != shares.served.template_hash)
            slot_set_history(workload, i - 1, shares.served);
        workload->slots[i - 1].was_assigned = true; /* An offer would be for the new template. */
        left--;
    }
}

void proportional_divide(const struct reconcile_context *ctx, struct control_workload *workload)
{
    if (workload->controller == &controller_deployment && !workload->spec->strategy.recreate)
        divide_added(ctx, workload);
    /* A slot may stay vacant for long, such as while it waits for a webhook. */
    for (uint32_t i = 0; i < workload->slots_count; i++)
        workload->slots[i].is_added = false;
}
