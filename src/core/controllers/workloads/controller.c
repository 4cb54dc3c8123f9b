/* The table of workload controllers, and what they share. */
#include "src/core/controllers/workloads/controller.h"

#include "base/array.h"
#include "base/assert.h"
#include "base/memory.h"

static const struct controller *const controllers[] = {
    &controller_pod,       &controller_deployment, &controller_statefulset,
    &controller_daemonset, &controller_replicaset, &controller_replicationcontroller,
    &controller_job};

const struct controller *controller_of(const char *key)
{
    const struct model_kind_info *info = model_key_kind(key);
    for (size_t i = 0; i < ARRAY_LENGTH(controllers) && info != NULL; i++)
        if (controllers[i]->kind == info->kind)
            return controllers[i];
    return &controller_deployment;
}

/* Returns the action for a slot before its controller has decided anything. The slot keeps the pod
 * that it has, even a Pending one. An empty slot gets a pod of the `current` template. */
static struct slot_action default_action(const struct slot_assignments *slot, uint64_t current)
{
    if (slot->kept == NULL && slot->pending_template != 0 && slot->pending_template != current)
        return (struct slot_action){.old_template = slot->pending_template, .recreates_old = true};
    if (slot->kept == NULL || slot->kept->template_hash == current)
        return (struct slot_action){.new_template = current};
    return (struct slot_action){.old_template = slot->kept->template_hash,
                                .new_template = slot->current || slot->kept->moves ? current : 0};
}

struct slot_action *controller_actions(const struct controller *controller,
                                       const struct workload_view *view, boot_ms_t *ret_boot_ms)
{
    struct slot_action *actions = MEM_NEW_ARRAY(struct slot_action, view->slots_count + 1);
    /* The extra slot at the end is for the pod of a per-node workload on a node that should have
     * none; see `view->first`. */
    for (uint32_t i = 0; i <= view->slots_count; i++)
        actions[i] = default_action(&view->slots[i], view->spec->template_hash);
    const boot_ms_t boot_ms =
        controller->decide != NULL ? controller->decide(view, actions) : BOOT_MS_NEVER;
    for (uint32_t i = 0; i < view->slots_count; i++)
        if (view->slots[i].scaled_down)
            actions[i] = (struct slot_action){.waits = true, .idle = "it was scaled down"};
    for (uint32_t i = 0; i <= view->slots_count; i++) {
        const struct slot_action *action = &actions[i];
        ASSERT(action->old_template == 0 || action->old_template != action->new_template);
        ASSERT(!action->surges || (action->old_template != 0 && action->new_template != 0));
    }
    if (ret_boot_ms != NULL)
        *ret_boot_ms = boot_ms;
    return actions;
}

bool controller_wants(const struct controller *controller, const struct model_workload *spec,
                      uint32_t ordinal)
{
    return controller->wants == NULL || controller->wants(spec, ordinal);
}
