/* Checks that a pod still fits its namespace's quotas after webhooks have changed it. The workload
 * was checked with its own template when it was written, but a webhook can add containers or raise
 * requests. Only the amount by which the pod exceeds that template is checked here. */
#include "controllers/priority.h"
#include "controllers/quota_usage.h"
#include "model/admission/quota.h"
#include "model/encoding/json_slice.h"
#include "model/pod/admitted.h"
#include "src/core/controllers/admission/admission.h"
#include "src/core/controllers/state/workloads.h"

struct check {
    const struct reconcile_context *ctx;
    struct bytes original, mutated;
    /* The workload in the slot's previous record, whose usage is already counted. */
    struct bytes previous;
    struct buf *message;
};

/* Appends a message if `more` of the resource would exceed the quota. `*used` caches the quota's
 * usage, which is expensive to compute. */
static void check_resource(const struct check *check, const struct kube_resource_quota *quota,
                           const char *resource, json_int_t more, json_t **used)
{
    char texts[3][MODEL_QUANTITY_TEXT_BYTES_MAX];
    const struct reconcile_context *ctx = check->ctx;
    const uint64_t hard = model_amount_milli(model_pairs_text(&quota->spec->hard, resource));
    if (*used == NULL) {
        ctx->control->run_bytes += control_quota_cost_bytes(ctx->control, ctx->view->store,
                                                            quota->metadata->namespace_name);
        *used = control_quota_usage(ctx->control, ctx->view, (struct quotas){&quota, 1}, NULL,
                                    (struct bytes){0});
    }
    const uint64_t before = (uint64_t)quota_amount_of(json_array_get(*used, 0), resource);
    if (before + (uint64_t)more > hard)
        buf_printf(
            check->message, "exceeded quota: %s, requested: %s=%s, used: %s=%s, limited: %s=%s",
            quota->metadata->name, resource, model_quota_format(resource, (uint64_t)more, texts[0]),
            resource, model_quota_format(resource, before, texts[1]), resource,
            model_quota_format(resource, hard, texts[2]));
}

static bool check_quota(const struct check *check, const struct kube_resource_quota *quota)
{
    const struct store *store = check->ctx->view->store;
    json_auto_t *used = NULL;
    json_auto_t *base = quota_usage_of(store, quota, check->original),
                *next = quota_usage_of(store, quota, check->mutated);
    json_auto_t *previous = quota_usage_of(store, quota, check->previous);
    struct model_quota_object pod = {.info = &model_kind_pod,
                                     .json = slice_parse(model_admitted_template(check->mutated)),
                                     .pods_count = 1};
    control_resolve_class(store, &pod);
    KUBE_FOREACH (hard, quota->spec->hard) {
        const char *resource = hard.key;
        const char *container = model_quota_unset_container(quota, resource, &pod);
        const json_int_t more =
            quota_excess_of(next, base, resource) - quota_excess_of(previous, base, resource);
        if (container != NULL)
            buf_printf(check->message, "failed quota: %s: must specify %s for: %s",
                       quota->metadata->name, resource, container);
        else if (more > 0)
            check_resource(check, quota, resource, more, &used);
        if (check->message->size_bytes > 0)
            break;
    }
    json_decref(pod.json);
    return check->message->size_bytes == 0;
}

bool admission_fits_quotas(const struct reconcile_context *ctx,
                           const struct control_workload *workload,
                           const struct admission_record *record, struct bytes original,
                           struct buf *message)
{
    const struct store *store = ctx->view->store;
    const char *namespace_name = workload->spec->namespace_name;
    struct admission_record previous;
    (void)records_find(store, workload, record->name, &previous);
    struct check check = {ctx, original, record->workload, previous.workload, message};
    if (control_quota_cost_bytes(ctx->control, store, namespace_name) > MODEL_QUOTA_COST_BYTES_MAX)
        buf_append_text(message, "the namespace is too large to check its quotas");
    else
        STORE_OBJECTS_FOREACH (quota, store,
                               MODEL_KEY_PREFIX(&model_kind_resourcequota, namespace_name)) {
            if (!check_quota(&check, KUBE_OF(resource_quota, quota)))
                break;
        }
    return message->size_bytes == 0;
}
