/* The controller for standalone Pods: one slot, whose pod has the object's name. */
#include "src/core/controllers/workloads/controller.h"

static uint32_t slots(const struct model_workload *spec)
{
    return 1;
}

static bool runs_once(const struct model_workload *spec)
{
    return spec->restart_policy == MODEL_RESTART_NEVER;
}

/* An edit that changes the template restarts the pod. */
static boot_ms_t decide(const struct workload_view *workload, struct slot_action *actions)
{
    actions[0] = (struct slot_action){.new_template = workload->spec->template_hash};
    return BOOT_MS_NEVER;
}

static void name_pod(const struct model_workload *spec, uint32_t ordinal,
                     const uint8_t uid[static 16], struct buf *name)
{
    buf_append_text(name, spec->name);
}

const struct controller controller_pod = {
    .kind = MODEL_KIND_POD,
    .standalone = true,
    .has_stable_names = true,
    .failed_keeps_slot = true,
    .runs_once = runs_once,
    .slots = slots,
    .decide = decide,
    .name_pod = name_pod,
};
