/* Rejects a Job that could not start even if its namespace ran nothing else. Other Jobs wait for
 * their quota, but waiting would not help this one, and its user should learn that at once. */
#include "base/json_foreach.h"
#include "controllers/priority.h"
#include "controllers/quota_usage.h"
#include "model/admission/quota.h"
#include "model/encoding/json_parser.h"
#include "store/loops.h"

static json_t *jobs_of(const struct model_kind_info *info, struct bytes body)
{
    json_auto_t *json = body.size_bytes > 0 ? model_body_parse(body) : NULL;
    return model_quota_jobs(info, json);
}

/* What the largest of some Jobs needs of one limit in order to start. */
struct job_need {
    uint64_t amount;
    uint32_t pods_count;
};

static struct job_need largest_need(const struct store *store,
                                    const struct kube_resource_quota *quota, const char *resource,
                                    json_t *jobs)
{
    struct job_need largest = {.amount = 0};
    JSON_ARRAY_FOREACH (job, jobs) {
        struct model_quota_object pods = model_quota_first_pods(job);
        control_resolve_class(store, &pods);
        const uint64_t amount = model_quota_amount(quota, resource, &pods);
        if (amount > largest.amount)
            largest = (struct job_need){amount, pods.pods_count};
    }
    return largest;
}

static void explain(const struct kube_resource_quota *quota, const char *resource,
                    struct job_need need, struct buf *rejection)
{
    char text[MODEL_QUANTITY_TEXT_BYTES_MAX];
    const bool has_scopes = quota->spec->scopes.count > 0 || quota->spec->scope_selector->is_set;
    buf_printf(rejection, "exceeded quota: %s: the Job could never start, because ",
               quota->metadata->name);
    if (need.pods_count > 1)
        buf_printf(rejection, "its %u pods must start together and need", need.pods_count);
    else
        buf_append_text(rejection, "one pod needs");
    buf_printf(rejection, " %s=%s, but the limit is %s; ", resource,
               model_quota_format(resource, need.amount, text),
               model_pairs_text(&quota->spec->hard, resource));
    buf_printf(rejection, "request less%s, or ask an administrator to raise the quota",
               has_scopes ? ", leave the quota's scope (such as its priorityClassName)" : "");
}

void control_quota_check_jobs(const struct store *store, const char *key, struct bytes body,
                              struct buf *rejection)
{
    const struct model_kind_info *info = model_key_kind(key);
    const struct store_object *stored = store_object(store, key);
    struct model_key parsed;
    if (!model_key_parse(key, &parsed) ||
        (!info->runs_to_completion && !info->has_indirect_pods && info->jobs == NULL))
        return;
    json_auto_t *jobs = jobs_of(info, body),
                *old_jobs = jobs_of(info, stored != NULL ? stored->body : (struct bytes){0});
    STORE_OBJECTS_FOREACH (object, store,
                           MODEL_KEY_PREFIX(&model_kind_resourcequota, parsed.namespace_name)) {
        const struct kube_resource_quota *quota = KUBE_OF(resource_quota, object);
        KUBE_FOREACH (hard, quota->spec->hard) {
            const struct job_need need = largest_need(store, quota, hard.key, jobs);
            /* An object that already exceeds the quota, because it is older than that, can still be
             * edited as long as its need does not grow. */
            if (need.amount <= model_amount_milli(hard.value) ||
                need.amount <= largest_need(store, quota, hard.key, old_jobs).amount)
                continue;
            explain(quota, hard.key, need, rejection);
            return;
        }
    }
}
