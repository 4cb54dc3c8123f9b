/* ResourceQuotas count a workload's replicas by its template (model/admission/quota.h). This file
 * counts what webhooks add to each pod. */
#include "model/admission/quota.h"

#include "admission.h"
#include "control_internal.h"
#include "controllers/quota_usage.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "model/encoding/json_slice.h"
#include "model/pod/admitted.h"
#include "scheduling/scheduling.h"

static json_int_t amount_of(const json_t *amounts, const char *resource)
{
    return json_integer_value(json_object_get(amounts, resource));
}

/* Returns the usage of one pod of the workload, as a new reference. */
static json_t *usage_of(const json_t *quota, struct bytes workload)
{
    json_t *amounts = json_object();
    const struct model_quota_object pod = {.info = &model_kind_pod,
                                           .json = slice_parse(model_admitted_template(workload)),
                                           .pods_count = 1};
    if (pod.json != NULL)
        model_quota_add(quota, &pod, 1, amounts);
    json_decref(pod.json);
    return amounts;
}

/* Returns by how much `amounts` exceeds `base`. */
static json_int_t excess_of(const json_t *amounts, const json_t *base, const char *resource)
{
    const json_int_t excess = amount_of(amounts, resource) - amount_of(base, resource);
    return excess > 0 ? excess : 0;
}

/* ---- Usage */

struct tally {
    const struct store *store;
    const struct control_workload *workload;
    const json_t *quota;
    json_t *used, *base;
    json_t *amounts; /* Those of `mutation`, which most records share. */
    uint64_t mutation;
    struct record_name last;
};

static void add_slot(void *context, struct record_name name)
{
    struct tally *tally = context;
    const struct control_workload *workload = tally->workload;
    struct admission_record record;
    const char *resource = NULL;
    json_t *amount = NULL;
    const bool is_counted = tally->last.id != 0 && tally->last.slot == name.slot;
    if (name.template_hash != workload->template_hash || is_counted)
        return;
    tally->last = name;
    name.id = 0;
    if ((!workload->controller->per_node &&
         (name.slot >= workload->slots_count || run_has_ended(workload, (uint32_t)name.slot))) ||
        !records_find(tally->store, workload, name, &record) || record.mutation == 0)
        return;
    if (record.mutation != tally->mutation) {
        json_decref(tally->amounts);
        tally->amounts = usage_of(tally->quota, record.workload);
        tally->mutation = record.mutation;
    }
    json_object_foreach(tally->amounts, resource, amount)
    {
        const json_int_t used = amount_of(tally->used, resource),
                         excess = excess_of(tally->amounts, tally->base, resource);
        (void)json_object_set_new(
            tally->used, resource,
            json_integer(excess > INT64_MAX - used ? INT64_MAX : used + excess));
    }
}

void admission_add_usage(const struct control *control, const struct store *store,
                         const uint8_t workload_uid[static 16], const json_t *quota, json_t *used)
{
    const struct control_workload *workload = workload_find(control, workload_uid);
    const struct store_object *object = store_object_by_uid(store, workload_uid);
    if (workload == NULL || workload->admission == NULL || object == NULL)
        return;
    struct tally tally = {.store = store,
                          .workload = workload,
                          .quota = quota,
                          .used = used,
                          .base = usage_of(quota, object->body)};
    records_each(store, workload, add_slot, &tally);
    json_decref(tally.base);
    json_decref(tally.amounts);
}

/* ---- Checking a new pod */

struct check {
    const struct reconcile_context *ctx;
    struct bytes original, mutated;
    struct bytes previous; /* What the slot counts with now. */
    struct buf *message;
};

static void check_resource(const struct check *check, const json_t *quota, const char *resource,
                           json_int_t more, json_t **used)
{
    char texts[3][MODEL_QUANTITY_TEXT_BYTES_MAX];
    const struct reconcile_context *ctx = check->ctx;
    const uint64_t hard =
        model_quota_milli(json_object_get(field_at(quota, "spec.hard"), resource));
    if (*used == NULL) {
        ctx->control->run_bytes +=
            control_quota_cost_bytes(ctx->view->store, field_text(quota, "metadata.namespace"));
        json_t *quotas = json_pack("[O]", quota);
        *used = control_quota_usage(ctx->control, ctx->view, quotas, NULL, (struct bytes){0});
        json_decref(quotas);
    }
    const uint64_t before = (uint64_t)amount_of(json_array_get(*used, 0), resource);
    if (before + (uint64_t)more > hard)
        buf_printf(check->message,
                   "exceeded quota: %s, requested: %s=%s, used: %s=%s, limited: %s=%s",
                   field_text(quota, "metadata.name"), resource,
                   model_quota_format(resource, (uint64_t)more, texts[0]), resource,
                   model_quota_format(resource, before, texts[1]), resource,
                   model_quota_format(resource, hard, texts[2]));
}

static bool check_quota(void *context, const struct store_object *stored)
{
    const struct check *check = context;
    json_t *quota = model_body_parse(stored->body), *used = NULL, *hard = NULL;
    json_t *base = usage_of(quota, check->original), *next = usage_of(quota, check->mutated);
    json_t *previous = usage_of(quota, check->previous);
    const struct model_quota_object pod = {.info = &model_kind_pod,
                                           .json =
                                               slice_parse(model_admitted_template(check->mutated)),
                                           .pods_count = 1};
    const char *resource = NULL;
    json_object_foreach(field_at(quota, "spec.hard"), resource, hard)
    {
        const char *container = model_quota_unset_container(quota, resource, &pod);
        const json_int_t more =
            excess_of(next, base, resource) - excess_of(previous, base, resource);
        if (container != NULL)
            buf_printf(check->message, "failed quota: %s: must specify %s for: %s",
                       field_text(quota, "metadata.name"), resource, container);
        else if (more > 0)
            check_resource(check, quota, resource, more, &used);
        if (check->message->size_bytes > 0)
            break;
    }
    json_decref(pod.json);
    json_decref(previous);
    json_decref(next);
    json_decref(base);
    json_decref(used);
    json_decref(quota);
    return check->message->size_bytes == 0;
}

bool admission_fits_quotas(const struct reconcile_context *ctx,
                           const struct control_workload *workload,
                           const struct admission_record *record, struct bytes original,
                           struct buf *message)
{
    char prefix[MODEL_KEY_TEXT_BYTES_MAX];
    const struct store *store = ctx->view->store;
    const char *namespace_name = workload->spec->namespace_name;
    struct admission_record previous;
    (void)records_find(store, workload, record->name, &previous);
    struct check check = {ctx, original, record->workload, previous.workload, message};
    if (control_quota_cost_bytes(store, namespace_name) > MODEL_QUOTA_COST_BYTES_MAX)
        buf_append_text(message, "the namespace is too large to check its quotas");
    else
        store_each_object(store,
                          model_key_prefix(&model_kind_resourcequota, namespace_name, prefix),
                          check_quota, &check);
    return message->size_bytes == 0;
}
