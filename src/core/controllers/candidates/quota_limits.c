#include "src/core/controllers/candidates/quota_limits.h"

#include <string.h>

#include "base/minmax.h"
#include "base/text.h"
#include "model/admission/quota.h"
#include "model/pod/huge_pages.h"

#define REQUESTS_PREFIX "requests."

static void lower_to(uint64_t *limit, uint64_t amount)
{
    *limit = min_u64(*limit, amount);
}

/* Huge pages, whose names have no slash, have other units in a quota. */
static void apply_limit(struct quota_limits *limits, const char *resource, uint64_t milli)
{
    struct model_requests *requests = &limits->requests;
    if (string_has_prefix(resource, REQUESTS_PREFIX))
        resource += strlen(REQUESTS_PREFIX);
    if (STRING_IS_ONE_OF(resource, "pods", "count/pods"))
        lower_to(&limits->pods_count, milli / 1000);
    else if (string_equal(resource, "cpu"))
        lower_to(&requests->cpu_milli, milli);
    else if (string_equal(resource, "memory"))
        lower_to(&requests->memory_bytes, milli / 1000);
    else if (string_equal(resource, "ephemeral-storage"))
        lower_to(&requests->ephemeral_bytes, milli / 1000);
    else if (string_equal(resource, "limits.cpu"))
        lower_to(&requests->cpu_limit_milli, milli);
    else if (string_equal(resource, "limits.memory"))
        lower_to(&requests->memory_limit_bytes, milli / 1000);
    for (size_t i = 0; i < requests->extended_count && strchr(resource, '/') != NULL; i++)
        if (string_equal(resource, limits->extended[i].name))
            lower_to(&limits->extended[i].count, milli / 1000 / model_extended_amount(resource, 1));
}

bool quota_limits_find(const struct store *store, const struct model_workload *spec,
                       struct quota_limits *ret_limits)
{
    bool is_found = false;
    ret_limits->pods_count = UINT64_MAX;
    ret_limits->requests = (struct model_requests){
        .cpu_milli = UINT64_MAX,
        .memory_bytes = UINT64_MAX,
        .ephemeral_bytes = UINT64_MAX,
        .cpu_limit_milli = UINT64_MAX,
        .memory_limit_bytes = UINT64_MAX,
        .extended = ret_limits->extended,
        .extended_count = min_u64(spec->requests.extended_count, PLACE_DEVICES_MAX)};
    for (size_t i = 0; i < ret_limits->requests.extended_count; i++)
        ret_limits->extended[i] =
            (struct model_resource){.name = spec->requests.extended[i].name, .count = UINT64_MAX};
    STORE_OBJECTS_FOREACH (object, store,
                           MODEL_KEY_PREFIX(&model_kind_resourcequota, spec->namespace_name)) {
        const struct kube_resource_quota_spec *quota = KUBE_OF(resource_quota, object)->spec;
        if (quota->scopes.count > 0 || quota->scope_selector->is_set)
            continue;
        is_found = true;
        KUBE_FOREACH (hard, quota->hard)
            apply_limit(ret_limits, hard.key, model_amount_milli(hard.value));
    }
    return is_found;
}

void quota_limits_changed(struct control *control, const char *key, boot_ms_t now_boot_ms)
{
    struct model_key parsed;
    if (!model_key_parse(key, &parsed) || parsed.kind != MODEL_KIND_RESOURCEQUOTA)
        return;
    UNFINISHED_FOREACH (workload, control, MODEL_KEY_PREFIX(&model_kind_job, parsed.namespace_name))
        if (workload->vacancies_count > 0)
            workload_schedule(control, workload, now_boot_ms);
}
