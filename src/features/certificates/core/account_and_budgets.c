/* The steps before an order is placed: fetch the Secret, create the account, charge the namespace's
 * budgets, and record the intent together with the certificate's key. */
#include <string.h>

#include "base/text.h"
#include "model/units/timestamp.h"
#include "src/features/certificates/core/planner.h"

/* The time that the node which records an order has to place it, before another node may. */
#define PLACE_MS (5 * SECOND_MS)

/* A limit for each namespace. The account stores their token buckets in `status.FIELD`. */
struct budget {
    const char *field, *setting, *unit;
    uint64_t limit, period_ms;
    struct kube_acme_bucket_map buckets;
};

static bool is_retry(const struct planner *planner)
{
    return planner_order_fits(planner) && order_is(planner->ordered, ORDER_FAILED);
}

/* Renewals are free, so that a spent budget cannot make a certificate expire. */
static bool is_renewal(const struct planner *planner)
{
    const struct kube_acme_order *order = planner->ordered;
    const wall_ms_t renewable_wall_ms = order->status->renewable_wall_ms;
    return planner_order_fits(planner) && order_is(order, ORDER_VALID) &&
           string_equal(order->status->server, planner->demand.server) && renewable_wall_ms != 0 &&
           planner->node->view->now.wall_ms >= renewable_wall_ms;
}

static void report_spent(struct planner *planner, const struct budget *budget,
                         wall_ms_t until_wall_ms)
{
    char time[TIMESTAMP_TEXT_BYTES_MAX];
    bool ends = until_wall_ms != WALL_MS_NEVER;
    planner_report(planner,
                   "the namespace has reached its limit of %llu %s%s%s; an administrator can raise "
                   "%s in the ACMEIssuer",
                   (unsigned long long)budget->limit, budget->unit, ends ? " until " : "",
                   ends ? timestamp_format(until_wall_ms, time) : "", budget->setting);
    planner_wake(planner, until_wall_ms);
}

/* Takes one token, and forgets the buckets that are full. Returns false if there is none. */
static bool charge(struct planner *planner, const struct budget *budget)
{
    const char *namespace_name = planner->subject->namespace_name;
    const wall_ms_t now_wall_ms = planner->node->view->now.wall_ms;
    struct bucket bucket = {.limit = budget->limit, .period_ms = budget->period_ms};
    json_auto_t *changes = json_object();
    KUBE_FOREACH (stored, budget->buckets) {
        if (string_equal(stored.key, namespace_name)) {
            bucket.full_wall_ms = stored.value->full_wall_ms;
            bucket.previous_limit = stored.value->limit;
        } else if (stored.value->full_wall_ms <= now_wall_ms) {
            json_object_set_new(changes, stored.key, json_null());
        }
    }
    wall_ms_t until_wall_ms = bucket_take(&bucket, now_wall_ms);
    if (until_wall_ms != 0) {
        report_spent(planner, budget, until_wall_ms);
        return false;
    }
    json_object_set_new(changes, namespace_name,
                        json_pack("{s:I, s:I}", "full", (json_int_t)bucket.full_wall_ms, "limit",
                                  (json_int_t)bucket.limit));
    acme_patch(planner->account.json, json_pack("{s:{s:O}}", "status", budget->field, changes));
    return true;
}

/* Charges this node's copy of the account. Returns false if a budget is spent. */
static bool charge_all(struct planner *planner)
{
    const struct kube_acme_issuer_spec *issuer = planner->demand.issuer;
    const struct kube_acme_account *account = KUBE_OF(acme_account, planner->account.object);
    const struct budget budgets[] = {
        {"orders", "namespaceOrdersPerHour", "orders per hour", issuer->namespace_orders_per_hour,
         HOUR_MS, account->status->orders},
        {"certificates", "namespaceCertificatesPerWeek", "new certificates per week",
         issuer->namespace_certificates_per_week, WEEK_MS, account->status->certificates},
    };
    return charge(planner, &budgets[0]) && (is_retry(planner) || charge(planner, &budgets[1]));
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
                     "server", demand->server, "status", "orders", "certificates");
}

static void record_intent(struct planner *planner)
{
    const struct kube_acme_order_status *old = planner->ordered->status;
    json_auto_t *order = order_new(planner->subject, planner->demand.account, planner->demand.hosts,
                                   planner->demand.dns01);
    json_t *status =
        json_pack("{s:s, s:s}", "state", ORDER_PENDING, "replaces", planner->fingerprint);
    if (is_retry(planner))
        acme_patch(status, json_pack("{s:I, s:s}", "failures", (json_int_t)old->failures, "message",
                                     old->message));
    json_object_set_new(order, "status", status);
    order_set_time(status, "nextAttempt", planner->node->view->now.wall_ms + PLACE_MS);
    write_with_key(planner->plan, order);
    planner->plan->progress = ACME_RECORDED;
    planner->plan->reason = "CertificateOrdered";
    buf_printf(&planner->plan->notice, "Ordering a certificate for Secret %s from %s",
               planner->subject->secret, planner->demand.server);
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
