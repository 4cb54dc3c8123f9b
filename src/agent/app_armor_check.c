#include "app_armor_check.h"

#include "agent_internal.h"
#include "model/admission/pod_settings.h"
#include "runtime/runtime.h"
#include "state/problems.h"

struct annotated {
    const struct core *core;
    const char *first_key;
    size_t count;
};

/* A user who has written the workload since the upgrade has seen whether its pods start. */
static bool count_annotated(void *context, const struct core_object *object)
{
    struct annotated *annotated = context;
    if (model_has_confinement(object->body) &&
        core_object_schema(annotated->core, object->key) == 0 && annotated->count++ == 0)
        annotated->first_key = object->key;
    return true;
}

bool app_armor_check(struct agent *agent)
{
    static const struct model_kind_info *const kinds[] = {
        &model_kind_deployment, &model_kind_statefulset, &model_kind_daemonset,
        &model_kind_cronjob};
    struct annotated annotated = {.core = agent->core};
    const bool has_host = runtime_has_app_armor();
    const bool enforces = has_host && runtime_can_confine(agent->runtime);
    char prefix[MODEL_KEY_TEXT_BYTES_MAX];
    buf_auto_t message = BUF_INIT;
    for (size_t i = 0; i < sizeof(kinds) / sizeof(kinds[0]) && !enforces; i++)
        core_each_object(agent->core, model_key_prefix(kinds[i], NULL, prefix), count_annotated,
                         &annotated);
    if (annotated.count > 0)
        buf_printf(&message,
                   "new pods of %.90s%s cannot start here: its AppArmor annotation is no longer "
                   "ignored, and %s",
                   annotated.first_key, annotated.count > 1 ? " (and others)" : "",
                   has_host ? "the shim is too old to enforce it" : "the host has no AppArmor");
    agent_problem(agent, "AppArmorUnavailable", PROBLEM_WARNING,
                  has_host ? NULL : buf_text(&message));
    agent_problem(agent, "OutdatedShim", PROBLEM_WARNING, has_host ? buf_text(&message) : NULL);
    return annotated.count > 0;
}
