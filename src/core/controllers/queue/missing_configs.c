#include "src/core/controllers/queue/missing_configs.h"

#include <stdio.h>
#include <string.h>

#include "base/status/cause.h"
#include "base/text.h"
#include "src/core/controllers/queue/vacancies.h"

static bool awaits_configs(const struct control_workload *workload)
{
    return workload->controller->runs_to_completion && workload->has_devices;
}

bool configs_are_missing(const struct store *store, const struct control_workload *workload,
                         const struct model_workload *spec, struct place_reason *ret_reason)
{
    struct model_key key;
    if (!awaits_configs(workload))
        return false;
    KUBE_FOREACH (config, spec->configs) {
        const bool is_secret = string_has_prefix(config, "secrets/");
        const struct model_kind_info *kind = is_secret ? &model_kind_secret : &model_kind_configmap;
        const char *name = strchr(config, '/') + 1;
        if (model_key_set(&key, kind->kind, spec->namespace_name, name) &&
            store_object(store, MODEL_KEY_TEXT(&key)) != NULL)
            continue;
        place_reason_set(ret_reason, is_secret ? CAUSE_SECRET_MISSING : CAUSE_CONFIGMAP_MISSING,
                         "%s \"%.100s\" not found", kind->singular, name);
        return true;
    }
    return false;
}

void configs_changed(struct control *control, const char *key, boot_ms_t now_boot_ms)
{
    struct model_key parsed;
    if (!model_key_parse(key, &parsed) || !model_kind_info(parsed.kind)->holds_data)
        return;
    UNFINISHED_FOREACH (workload, control, MODEL_KEY_PREFIX(&model_kind_job, parsed.namespace_name))
        if (awaits_configs(workload) && workload->vacancies_count > 0 &&
            workload->vacancies[0].entry == 0)
            workload_schedule(control, workload, now_boot_ms);
}
