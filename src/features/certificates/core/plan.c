/* Decides the next step for one TLS Secret: wait, order, call the CA, install the certificate, or
 * clean up. tasks.c carries the step out. */
#include "src/features/certificates/core/plan.h"

#include <stdio.h>
#include <string.h>

#include "base/base64.h"
#include "base/hash.h"
#include "base/json_text.h"
#include "base/text.h"
#include "model/encoding/json_parser.h"
#include "model/encoding/json_slice.h"
#include "model/units/timestamp.h"
#include "src/features/certificates/core/dns01_records.h"
#include "src/features/certificates/core/planner.h"
#include "store/quarantine.h"

/* The longest wait, which bounds the effect of a clock change. */
#define IDLE_MS (10 * MINUTE_MS)
/* The wait for something whose change does not cause a new plan, such as the owner of a host. */
#define BLOCKED_MS (15 * SECOND_MS)
/* How long an order stays after its last change if no Ingress needs it. This node may not have
 * received the Ingress yet. */
#define UNUSED_MS (10 * MINUTE_MS)
/* The bits of a version below its wall time (proto/state.md 2). */
#define HLC_COUNTER_BITS 16
/* The ingress proxy accepts no longer chain, and parsing one could take too long. */
#define CHAIN_BYTES_MAX ((size_t)32 << 10)

void planner_wake(struct planner *planner, wall_ms_t wall_ms)
{
    if (wall_ms < planner->plan->wake_wall_ms)
        planner->plan->wake_wall_ms = wall_ms;
}

void planner_report(struct planner *planner, const char *format, ...)
{
    struct buf *problem = &planner->plan->problem;
    va_list arguments;
    buf_clear(problem);
    buf_printf(problem, "cannot obtain a certificate for Secret %s: ", planner->subject->secret);
    va_start(arguments, format);
    buf_vprintf(problem, format, arguments);
    va_end(arguments);
}

bool planner_acts_on(struct planner *planner, const struct stored *target)
{
    struct acme_plan *plan = planner->plan;
    plan->is_deferred = !plan->is_coordinator;
    if (plan->is_deferred)
        return false;
    if (!planner->node->view->is_synced) {
        planner_wake(planner, planner->node->view->now.wall_ms + SECOND_MS);
        return false;
    }
    memcpy(plan->key, target->key, sizeof(plan->key));
    plan->base_hlc = target->hlc;
    return true;
}

bool planner_order_fits(const struct planner *planner)
{
    const struct kube_acme_order_spec *spec = planner->ordered->spec;
    const struct demand *demand = &planner->demand;
    json_auto_t *dns01 = slice_parse(spec->dns01->json);
    size_t count = 0;
    KUBE_FOREACH (host, spec->hosts)
        if (!string_equal(host, json_text(json_array_get(demand->hosts, count++))))
            return false;
    return count == json_array_size(demand->hosts) &&
           (dns01 == demand->dns01 || json_equal(dns01, demand->dns01)) &&
           string_equal(spec->account, demand->account);
}

/* Reads and decrypts the object whose key is set. */
static void read_stored(struct planner *planner, struct stored *stored)
{
    const struct secrets_host *host = planner->node->host;
    const struct store *store = planner->node->view->store;
    const struct store_object *object = store_object(store, stored->key);
    struct error error = ERROR_INIT;
    if (store_quarantined_object(store, stored->key) != NULL)
        error_set(&planner->unreadable, ERROR_UNAVAILABLE, "%s is quarantined", stored->key);
    if (object == NULL)
        return;
    stored->hlc = object->version.hlc;
    stored->json = model_body_parse(object->body);
    if (host->open == NULL || host->open(host->context, stored->key, stored->json, &error) == 0) {
        stored->object = object;
        return;
    }
    planner->unreadable = error;
    json_decref(stored->json);
    stored->json = NULL;
}

static void read_named(struct planner *planner, enum model_kind kind, const char *namespace_name,
                       const char *name, struct stored *stored)
{
    struct model_key key;
    if (!model_key_set(&key, kind, namespace_name, name)) {
        error_set(&planner->unreadable, ERROR_INVALID, "its name is invalid");
        return;
    }
    model_key_format(&key, stored->key);
    read_stored(planner, stored);
}

/* Reads the issuer's settings for DNS-01 and their Secret. Returns false if either is missing. */
static bool read_provider(struct planner *planner, const struct kube_acme_dns01 *dns01)
{
    const char *name = dns01->secret_name;
    if (name[0] != '\0')
        read_named(planner, MODEL_KIND_SECRET, MODEL_ACME_SECRETS_NAMESPACE, name,
                   &planner->credentials);
    if (name[0] != '\0' && planner->credentials.json == NULL)
        return false;
    KUBE_LOCAL_TREE(acme_provider, credentials, planner->credentials.json);
    planner->provider = slice_parse(dns01->json);
    json_object_del(planner->provider, "domains");
    json_object_set_new(planner->provider, "data", slice_parse(credentials->data->json));
    planner->demand.revision = hash64_pair(planner->demand.revision, planner->credentials.hlc);
    return planner->provider != NULL;
}

/* ---- The Secret */

static void read_certificate(struct planner *planner)
{
    struct validity *validity = &planner->validity;
    read_named(planner, MODEL_KIND_SECRET, planner->subject->namespace_name,
               planner->subject->secret, &planner->secret);
    acme_get_data(planner->secret.json, "tls.crt", &planner->chain);
    const char *chain = buf_text(&planner->chain);
    (void)acme_fingerprint(chain, planner->fingerprint);
    if (planner->chain.size_bytes <= CHAIN_BYTES_MAX)
        (void)planner->node->host->read_validity(chain, &validity->begin_wall_ms,
                                                 &validity->end_wall_ms);
}

/* Warns until the certificate has expired. From then on, the Ingress's status reports that it
 * cannot be served. */
static void watch_expiry(struct planner *planner)
{
    char time[TIMESTAMP_TEXT_BYTES_MAX];
    wall_ms_t now_wall_ms = planner->node->view->now.wall_ms,
              end_wall_ms = planner->validity.end_wall_ms;
    wall_ms_t warning_wall_ms = schedule_warning(planner->validity);
    planner->plan->expires_wall_ms = end_wall_ms;
    if (now_wall_ms >= end_wall_ms)
        return;
    planner_wake(planner, now_wall_ms < warning_wall_ms ? warning_wall_ms : end_wall_ms);
    if (now_wall_ms >= warning_wall_ms)
        buf_printf(&planner->plan->expiry_warning, "the certificate in Secret %s expires at %s",
                   planner->subject->secret, timestamp_format(end_wall_ms, time));
}

static const char *secret_annotation(const struct planner *planner, const char *name)
{
    return model_pairs_text(&KUBE_METADATA(planner->secret.object)->annotations, name);
}

static bool may_write_secret(const struct planner *planner)
{
    return planner->secret.json == NULL ||
           (string_equal(secret_annotation(planner, MODEL_ANNOTATION_ACME_FINGERPRINT),
                         planner->fingerprint) &&
            !KUBE_OF(secret, planner->secret.object)->immutable);
}

/* Returns true if the certificate is from another CA than the one that is wanted. A private CA's
 * certificate stays while its issuer is missing, because that may be brief. */
static bool has_other_issuer(const struct planner *planner)
{
    const char *server = secret_annotation(planner, MODEL_ANNOTATION_ACME_SERVER);
    if (planner->demand.issuer_owner == NULL && !string_equal(server, MODEL_ACME_LETS_ENCRYPT) &&
        !string_equal(server, MODEL_ACME_LETS_ENCRYPT_STAGING))
        return false;
    return !string_equal(server, planner->demand.server);
}

/* Returns when the Secret needs a new certificate. */
static wall_ms_t due_time(const struct planner *planner)
{
    const struct kube_acme_order *order = planner->ordered;
    const char *hosts[ACME_HOSTS_MAX];
    size_t count = 0;
    for (; count < json_array_size(planner->demand.hosts) && count < ACME_HOSTS_MAX; count++)
        hosts[count] = json_text(json_array_get(planner->demand.hosts, count));
    if (planner->validity.end_wall_ms == 0 || has_other_issuer(planner) ||
        !planner->node->host->covers(buf_text(&planner->chain), hosts, count))
        return 0;
    /* A node whose clock is behind must not abandon a renewal that its predecessor began. */
    if (planner_order_fits(planner) && string_equal(order->status->replaces, planner->fingerprint))
        return 0;
    wall_ms_t due_wall_ms = schedule_renewal(planner->validity, &planner->demand.request);
    wall_ms_t renewable_wall_ms = 0;
    if (string_equal(order->status->fingerprint, planner->fingerprint))
        renewable_wall_ms = order->status->renewable_wall_ms;
    return due_wall_ms > renewable_wall_ms ? due_wall_ms : renewable_wall_ms;
}

/* Writes the issued certificate, and keeps whatever else the Secret has. */
static void install(struct planner *planner, wall_ms_t end_wall_ms)
{
    const struct acme_subject *subject = planner->subject;
    const char *chain = planner->ordered->status->chain;
    char fingerprint[FINGERPRINT_BYTES], time[TIMESTAMP_TEXT_BYTES_MAX];
    struct buf key = BUF_INIT;
    if (planner->secret.json == NULL)
        planner->secret.json =
            json_pack("{s:s, s:s, s:s, s:{s:s, s:s}}", "apiVersion", "v1", "kind", "Secret", "type",
                      "kubernetes.io/tls", "metadata", "namespace", subject->namespace_name, "name",
                      subject->secret);
    json_t *secret = planner->secret.json;
    acme_patch(secret,
               json_pack("{s:{s:{s:s, s:s}}}", "metadata", "annotations",
                         MODEL_ANNOTATION_ACME_SERVER, planner->demand.server,
                         MODEL_ANNOTATION_ACME_FINGERPRINT, acme_fingerprint(chain, fingerprint)));
    acme_get_data(planner->order.json, "key", &key);
    acme_set_data(secret, "tls.key", buf_text(&key));
    acme_set_data(secret, "tls.crt", chain);
    acme_wipe(&key);
    plan_write(planner->plan, secret);
    planner->plan->reason = "CertificateIssued";
    buf_printf(&planner->plan->notice, "Stored a certificate in Secret %s. It expires at %s",
               subject->secret, timestamp_format(end_wall_ms, time));
}

/* ---- The order */

static bool is_own_order(const struct planner *planner)
{
    return string_equal(planner->ordered->spec->ingress, planner->subject->ingress);
}

/* Records that the Secret has a good certificate, which also removes the order's key. */
static void settle(struct planner *planner, bool is_installed)
{
    wall_ms_t now_wall_ms = planner->node->view->now.wall_ms,
              end_wall_ms = planner->validity.end_wall_ms;
    if (!planner_acts_on(planner, &planner->order))
        return;
    const struct kube_acme_order_status *old = planner->ordered->status;
    json_auto_t *order = order_new(planner->subject, planner->demand.account, planner->demand.hosts,
                                   planner->demand.dns01);
    /* The same certificate keeps its status, and thus its free renewal, even if the account, the
     * Ingress or the hosts have changed. */
    json_t *status =
        string_equal(old->fingerprint, planner->fingerprint)
            ? slice_parse(old->json)
            : json_pack("{s:s, s:s}", "state", ORDER_VALID, "fingerprint", planner->fingerprint);
    json_object_set_new(order, "status", status);
    /* A tenant can forge the Secret's annotations, so only an issued certificate earns a free
     * renewal. That waits for a third of the remaining time, even if the CA has backdated it. */
    if (is_installed && planner_order_fits(planner) && end_wall_ms > now_wall_ms) {
        order_set_time(status, "renewable", now_wall_ms + (end_wall_ms - now_wall_ms) / 3);
        json_object_set_new(status, "server", json_string(planner->demand.server));
    }
    plan_write(planner->plan, order);
}

static void call(struct planner *planner)
{
    struct acme_step *step = &planner->plan->step;
    const struct kube_acme_issuer_spec *issuer = planner->demand.issuer;
    planner->plan->action = ACME_CALL;
    if (KUBE_FIND(planner->ordered->status->records, state, RECORD_WANTED) != NULL) {
        step->kind = ACME_STEP_PUBLISH;
        step->provider = json_incref(planner->provider);
    } else {
        buf_append_text(&step->server, planner->demand.server);
        buf_append_text(&step->email, issuer->email);
        base64_decode(issuer->ca_bundle, &step->ca_bundle);
        acme_get_data(planner->account.json, "key", &step->account_key);
    }
    step->object = json_deep_copy(planner->order.json);
    acme_patch(step->object, json_pack("{s:{s:s}}", "spec", "ingress", planner->subject->ingress));
    step->revision = planner->demand.revision;
    step->may_be_placed = planner->progress != ACME_RECORDED;
}

/* Reports the last error, and returns true if the order must wait. */
static bool is_waiting(struct planner *planner)
{
    char time[TIMESTAMP_TEXT_BYTES_MAX];
    const struct kube_acme_order *order = planner->ordered;
    const char *message = order->status->message;
    wall_ms_t now_wall_ms = planner->node->view->now.wall_ms;
    wall_ms_t next_wall_ms =
        order_next_attempt(order->status, planner->demand.revision, now_wall_ms);
    if (order->status->revision[0] != '\0')
        planner_report(planner, "%s; the next attempt is at %s", message,
                       timestamp_format(next_wall_ms, time));
    else if (message[0] != '\0')
        planner_report(planner, "%s; trying again", message);
    if (now_wall_ms >= next_wall_ms || planner->progress == ACME_RECORDED)
        return false;
    planner_wake(planner, next_wall_ms);
    return true;
}

static void obtain(struct planner *planner)
{
    const struct kube_acme_order *order =
        planner_order_fits(planner) ? planner->ordered : &kube_acme_order_unset;
    struct validity issued = {0};
    planner->plan->is_ordering = true;
    if (order->is_set && is_waiting(planner))
        return;
    if (order_is(order, ORDER_ISSUED))
        (void)planner->node->host->read_validity(order->status->chain, &issued.begin_wall_ms,
                                                 &issued.end_wall_ms);
    if (issued.end_wall_ms > planner->node->view->now.wall_ms) {
        if (planner_acts_on(planner, &planner->secret))
            install(planner, issued.end_wall_ms);
    } else if (order_is(order, ORDER_PENDING) && planner->account.json != NULL) {
        if (planner_acts_on(planner, &planner->order))
            call(planner);
    } else {
        planner_prepare(planner);
    }
}

static void maintain(struct planner *planner)
{
    const struct kube_acme_order *order = planner->ordered;
    char issued[FINGERPRINT_BYTES];
    wall_ms_t due_wall_ms = due_time(planner);
    bool is_installed =
        order_is(order, ORDER_ISSUED) &&
        string_equal(acme_fingerprint(order->status->chain, issued), planner->fingerprint);
    if (!is_installed && planner->node->view->now.wall_ms >= due_wall_ms) {
        obtain(planner);
        return;
    }
    planner_wake(planner, due_wall_ms > 0 ? due_wall_ms : WALL_MS_NEVER);
    if (!order_is(order, ORDER_VALID) || !is_own_order(planner) || !planner_order_fits(planner))
        settle(planner, is_installed);
}

static bool has_stale_records(const struct planner *planner)
{
    const struct kube_acme_order *order = planner->ordered;
    return order->status->records.count > 0 && is_own_order(planner) &&
           !(order_is(order, ORDER_PENDING) && demand_is_valid(&planner->demand) &&
             planner_order_fits(planner));
}

/* Uses the issuer that the order names, because the Ingress may be gone or name another. */
static void withdraw_records(struct planner *planner)
{
    struct stored issuer = {.json = NULL};
    planner->plan->is_ordering = order_is(planner->ordered, ORDER_ISSUED);
    if (!planner_acts_on(planner, &planner->order))
        return;
    read_named(planner, MODEL_KIND_ACMEISSUER, "", planner->ordered->spec->dns01->issuer, &issuer);
    (void)read_provider(planner, KUBE_OF(acme_issuer, issuer.object)->spec->dns01);
    json_decref(issuer.json);
    planner->plan->action = ACME_CALL;
    planner->plan->step = (struct acme_step){.kind = ACME_STEP_WITHDRAW,
                                             .object = json_incref(planner->order.json),
                                             .provider = json_incref(planner->provider)};
}

/* Deletes an order that nothing needs, once its backoff is over. */
static void release(struct planner *planner)
{
    wall_ms_t now_wall_ms = planner->node->view->now.wall_ms;
    if (!is_own_order(planner))
        return;
    wall_ms_t unused_wall_ms = (planner->order.hlc >> HLC_COUNTER_BITS) + UNUSED_MS;
    wall_ms_t next_wall_ms =
        order_time(planner->ordered->status->next_attempt_wall_ms, now_wall_ms);
    wall_ms_t end_wall_ms = unused_wall_ms > next_wall_ms ? unused_wall_ms : next_wall_ms;
    if (now_wall_ms < end_wall_ms) {
        planner_wake(planner, end_wall_ms);
    } else if (planner_acts_on(planner, &planner->order)) {
        planner->plan->action = ACME_SUBMIT;
        planner->plan->verb = CONTROL_DELETE;
    }
}

/* Returns true if another Ingress has the Secret's order and still needs it. */
static bool is_left_to_other(struct planner *planner)
{
    struct acme_subject other = *planner->subject;
    struct demand demand;
    if (planner->order.json == NULL || is_own_order(planner))
        return false;
    TEXT_COPY(other.ingress, planner->ordered->spec->ingress);
    demand_read(planner->node, &other, &demand);
    bool is_taken = demand_is_valid(&demand);
    for (size_t i = 0; i < json_array_size(planner->demand.hosts) && is_taken; i++) {
        const char *host = json_text(json_array_get(planner->demand.hosts, i));
        if (!demand_covers(&demand, host))
            planner_report(planner,
                           "Ingress %s orders it without %s; add the host there, or use another "
                           "Secret",
                           other.ingress, host);
    }
    demand_fini(&demand);
    return is_taken;
}

/* Returns false, and reports the reason, if this Ingress cannot have the Secret filled. */
static bool is_allowed(struct planner *planner)
{
    if (planner->demand.error.code != ERROR_NONE) {
        planner_report(planner, "%s", planner->demand.error.message);
        return false;
    }
    read_named(planner, MODEL_KIND_ACMEACCOUNT, "", planner->demand.account, &planner->account);
    bool lacks_provider =
        planner->demand.dns01 != NULL && !read_provider(planner, planner->demand.issuer->dns01);
    if (planner->unreadable.code != ERROR_NONE)
        planner_report(planner, "%s", planner->unreadable.message);
    else if (lacks_provider)
        planner_report(planner,
                       "an administrator must create the Secret %s in " MODEL_ACME_SECRETS_NAMESPACE
                       ", which the ACMEIssuer names",
                       planner->demand.issuer->dns01->secret_name);
    else if (!may_write_secret(planner))
        planner_report(planner, "the Secret was created or changed by someone else; delete it, or "
                                "remove the annotation that requests the certificate");
    else
        return !is_left_to_other(planner);
    return false;
}

void acme_plan(const struct acme_node *node, const struct acme_subject *subject,
               enum acme_progress progress, struct acme_plan *ret_plan)
{
    struct planner planner = {
        .node = node, .subject = subject, .progress = progress, .plan = ret_plan};
    (void)acme_order_key(subject->namespace_name, subject->secret, planner.order.key);
    *ret_plan = (struct acme_plan){
        .wake_wall_ms = node->view->now.wall_ms + IDLE_MS,
        .is_coordinator =
            node->view->coordinator(node->view->context, planner.order.key) == node->id};
    demand_read(node, subject, &planner.demand);
    read_stored(&planner, &planner.order);
    planner.ordered = KUBE_OF(acme_order, planner.order.object);
    if (planner.demand.is_served) {
        read_certificate(&planner);
        watch_expiry(&planner);
    }
    if (has_stale_records(&planner)) {
        withdraw_records(&planner);
    } else if (!planner.demand.is_requested) {
        release(&planner);
    } else if (is_allowed(&planner)) {
        maintain(&planner);
    } else {
        planner_wake(&planner, node->view->now.wall_ms + BLOCKED_MS);
    }
    ret_plan->is_obsolete = !planner.demand.is_served && !is_own_order(&planner);
    demand_fini(&planner.demand);
    json_decref(planner.secret.json);
    json_decref(planner.order.json);
    json_decref(planner.account.json);
    json_decref(planner.credentials.json);
    json_decref(planner.provider);
    buf_fini(&planner.chain);
}
