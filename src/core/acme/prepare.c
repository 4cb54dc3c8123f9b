/* The steps before an order is placed: fetch the Secret, create the account, charge the namespace's
 * budgets, and record the intent together with the certificate's key. */
#include <string.h>

#include "model/encoding/json_field.h"
#include "model/units/timestamp.h"
#include "planner.h"

/* The time that the node which records an order has to place it, before another node may. */
#define PLACE_MS (5 * SECOND_MS)

/* The budgets of a namespace. The account stores each as `status.FIELD.NAMESPACE`, with the
 * members "full" and "limit" of its token bucket. */
static const struct budget {
    const char *field, *setting, *unit;
    int64_t limit_default;
    uint64_t period_ms;
    bool counts_retries;
} budgets[] = {
    {"orders", "namespaceOrdersPerHour", "orders per hour", MODEL_ACME_ORDERS_PER_HOUR, HOUR_MS,
     true},
    {"certificates", "namespaceCertificatesPerWeek", "new certificates per week",
     MODEL_ACME_CERTIFICATES_PER_WEEK, WEEK_MS, false},
};

static bool is_retry(const struct planner *planner)
{
    return planner_order_fits(planner) && order_is(planner->order.json, ORDER_FAILED);
}

/* Renewals are free, so that a spent budget cannot make a certificate expire. */
static bool is_renewal(const struct planner *planner)
{
    const json_t *order = planner->order.json;
    wall_ms_t renewable_wall_ms = 0;
    return planner_order_fits(planner) && order_is(order, ORDER_VALID) &&
           strcmp(field_text(order, "status.server"),
                  field_text(planner->demand.issuer, "server")) == 0 &&
           timestamp_parse(field_text(order, "status.renewable"), &renewable_wall_ms) &&
           planner->node->view->now.wall_ms >= renewable_wall_ms;
}

static void forget_full_buckets(json_t *buckets, wall_ms_t now_wall_ms)
{
    const char *namespace_name = NULL;
    json_t *bucket = NULL;
    void *next = NULL;
    json_object_foreach_safe(buckets, next, namespace_name, bucket)
    {
        if ((wall_ms_t)field_number(bucket, "full", 0) <= now_wall_ms)
            (void)json_object_del(buckets, namespace_name);
    }
}

static void report_spent(struct planner *planner, const struct budget *budget, uint64_t limit,
                         wall_ms_t until_wall_ms)
{
    char time[TIMESTAMP_TEXT_BYTES_MAX];
    bool ends = until_wall_ms != WALL_MS_NEVER;
    planner_report(planner,
                   "the namespace has reached its limit of %llu %s%s%s; an administrator can raise "
                   "%s in the ACMEIssuer",
                   (unsigned long long)limit, budget->unit, ends ? " until " : "",
                   ends ? timestamp_format(until_wall_ms, time) : "", budget->setting);
    planner_wake(planner, until_wall_ms);
}

/* Takes one token in `status`. Returns false if there is none. */
static bool charge(struct planner *planner, const struct budget *budget, json_t *status)
{
    const char *namespace_name = planner->subject->namespace_name;
    json_t *buckets = json_object_get(status, budget->field);
    const json_t *stored = json_object_get(buckets, namespace_name);
    struct bucket bucket = {.limit = (uint64_t)field_number(planner->demand.issuer, budget->setting,
                                                            budget->limit_default),
                            .period_ms = budget->period_ms,
                            .full_wall_ms = (wall_ms_t)field_number(stored, "full", 0),
                            .previous_limit = (uint64_t)field_number(stored, "limit", 0)};
    wall_ms_t until_wall_ms = bucket_take(&bucket, planner->node->view->now.wall_ms);
    if (until_wall_ms != 0) {
        report_spent(planner, budget, bucket.limit, until_wall_ms);
        return false;
    }
    forget_full_buckets(buckets, planner->node->view->now.wall_ms);
    (void)json_object_set_new(buckets, namespace_name,
                              json_pack("{s:I, s:I}", "full", (json_int_t)bucket.full_wall_ms,
                                        "limit", (json_int_t)bucket.limit));
    return true;
}

/* Charges this node's copy of the account. Returns false if a budget is spent. */
static bool charge_all(struct planner *planner)
{
    json_t *status = json_object_get(planner->account.json, "status");
    for (size_t i = 0; i < sizeof(budgets) / sizeof(budgets[0]); i++)
        if ((budgets[i].counts_retries || !is_retry(planner)) &&
            !charge(planner, &budgets[i], status))
            return false;
    return true;
}

/* Writes the object with a new key, which the driver generates because the core has no entropy. */
static void write_with_key(struct acme_plan *plan, json_t *object)
{
    plan->action = ACME_CALL;
    plan->step = (struct acme_step){.kind = ACME_STEP_KEY, .object = json_incref(object)};
}

/* Returns an account without a key. It is deleted with its issuer. */
static json_t *account_new(const struct demand *demand)
{
    json_t *owners = demand->issuer_owner != NULL ? json_pack("[O]", demand->issuer_owner) : NULL;
    return json_pack("{s:s, s:s, s:{s:s, s:o*}, s:{s:s}, s:{s:{}, s:{}}}", "apiVersion",
                     model_kind_acmeaccount.api_version, "kind", model_kind_acmeaccount.name,
                     "metadata", "name", demand->account, "ownerReferences", owners, "spec",
                     "server", field_text(demand->issuer, "server"), "status", budgets[0].field,
                     budgets[1].field);
}

static void record_intent(struct planner *planner)
{
    const json_t *status = is_retry(planner) ? field_at(planner->order.json, "status") : NULL;
    json_auto_t *order = order_new(planner->subject, planner->demand.account, planner->demand.hosts,
                                   planner->demand.dns01);
    (void)json_object_set_new(order, "status",
                              json_pack("{s:s, s:s, s:O*, s:O*}", "state", ORDER_PENDING,
                                        "replaces", planner->fingerprint, "failures",
                                        json_object_get(status, "failures"), "message",
                                        json_object_get(status, "message")));
    order_set_time(order, "nextAttempt", planner->node->view->now.wall_ms + PLACE_MS);
    write_with_key(planner->plan, order);
    planner->plan->progress = ACME_RECORDED;
    planner->plan->reason = "CertificateOrdered";
    buf_printf(&planner->plan->notice, "Ordering a certificate for Secret %s from %s",
               planner->subject->secret, field_text(planner->demand.issuer, "server"));
}

void planner_prepare(struct planner *planner)
{
    struct acme_plan *plan = planner->plan;
    struct stored *account = &planner->account;
    bool is_new = account->json == NULL;
    bool must_pay = (is_new || planner->progress != ACME_CHARGED) && !is_renewal(planner);
    bool writes_account = is_new || must_pay;
    if (is_new)
        account->json = account_new(&planner->demand);
    if (must_pay && !charge_all(planner))
        return;
    if (planner->progress == ACME_UNPREPARED) {
        /* This node may have missed a predecessor's write of the Secret. */
        if (!planner_acts_on(planner, &planner->secret))
            return;
        plan->action = ACME_SUBMIT;
        plan->verb = CONTROL_FETCH;
        plan->progress = ACME_FETCHED;
    } else if (writes_account && planner_acts_on(planner, account)) {
        if (account->hlc == 0)
            write_with_key(plan, account->json);
        else
            plan_write(plan, account->json);
        plan->progress = ACME_CHARGED;
    } else if (!writes_account && planner_acts_on(planner, &planner->order)) {
        record_intent(planner);
    }
}
