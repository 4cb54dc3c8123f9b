/* Plans the step of one certificate, reports its problems, and carries the step out. */
#include "base/assert.h"
#include "base/bytes.h"
#include "src/features/certificates/core/certificates.h"
#include "src/features/certificates/core/order.h"

/* The limit for one call, which has up to three requests for each of 100 names. It stops a CA that
 * sends just often enough to avoid the idle timeout. */
#define CALL_MS_MAX 180000
/* How long a write waits for every node to have it. A node that has just died takes this long. */
#define SPREAD_MS 5000
/* The waits after another node has won a write, and after any other failure of this node. */
#define CONFLICT_MS 500
#define FAILURE_MS  15000

static void record_event(struct effects *effects, const struct certificate *certificate,
                         bool is_warning, const char *reason, struct buf *message)
{
    effects_trace(effects, "Ingress %s/%s: %s", certificate->subject.namespace_name,
                  certificate->subject.ingress, buf_text(message));
    effects_object_event(effects, certificate->ingress_key, is_warning, reason, "%s",
                         buf_text(message));
}

/* ---- Carrying out a plan */

static void finish(void *user, struct instant now, enum error_code code, const char *message,
                   struct effects *effects)
{
    struct certificate_task *task = user;
    struct certificate *certificate = task->certificate;
    if (code == ERROR_NONE) {
        certificate->progress = task->plan.progress;
        if (task->plan.reason != NULL)
            record_event(effects, certificate, false, task->plan.reason, &task->plan.notice);
    } else if (code == ERROR_CONFLICT) {
        certificate->hold_boot_ms = now.boot_ms + CONFLICT_MS;
    } else {
        certificate->hold_boot_ms = now.boot_ms + FAILURE_MS;
        buf_clear(&certificate->problem);
        buf_printf(&certificate->problem, "node %s cannot work on the certificate in Secret %s: %s",
                   buf_text(&task->certificates->node_name), certificate->subject.secret, message);
        record_event(effects, certificate, true, "CertificateFailed", &certificate->problem);
    }
    acme_plan_fini(&task->plan);
    task->has_ended = true;
    task->certificates->due_boot_ms = now.boot_ms;
}

static void submit(struct certificate_task *task, struct instant now,
                   const struct control_output *output)
{
    const struct secrets_host *host = task->certificates->host;
    const struct acme_plan *plan = &task->plan;
    const bool seals = plan->body.size_bytes > 0 && host->seal != NULL;
    buf_auto_t sealed = BUF_INIT;
    struct error error = ERROR_INIT;
    if (seals &&
        host->seal(host->context, plan->key, bytes_of_buf(&plan->body), &sealed, &error) < 0)
        finish(task, now, error.code, error.message, output->effects);
    else
        output->submit(output->context, &(struct control_request){
                                            .verb = plan->verb,
                                            .key = plan->key,
                                            .body = bytes_of_buf(seals ? &sealed : &plan->body),
                                            .is_coordinated = true,
                                            .base_hlc = plan->base_hlc,
                                            .spread_ms = SPREAD_MS,
                                            .reply = finish,
                                            .user = task});
}

void acme_take_event(void *state, struct instant now, const void *content,
                     const struct control_output *output)
{
    struct certificates *certificates = state;
    const struct acme_result *result = content;
    ASSERT(result->ticket < ACME_TASKS_MAX);
    struct certificate_task *task = &certificates->tasks[result->ticket];
    ASSERT(task->certificate != NULL && !task->has_ended && task->plan.action == ACME_CALL);
    if (result->error != NULL) {
        finish(task, now, ERROR_UNAVAILABLE, result->error, output->effects);
        return;
    }
    json_auto_t *object = json_deep_copy(result->object);
    buf_auto_t warning = BUF_INIT;
    KUBE_LOCAL_TREE(acme_order, order, object);
    buf_append_text(&warning, order->status->warning);
    if (warning.size_bytes > 0) {
        acme_patch(object, json_pack("{s:{s:n}}", "status", "warning"));
        record_event(output->effects, task->certificate, true, "RecordNotRemoved", &warning);
    }
    plan_write(&task->plan, object);
    submit(task, now, output);
}

/* ---- Planning */

/* Replaces `known`. Returns true if `text` is new and not empty. */
static bool update_text(struct buf *known, const struct buf *text)
{
    bool is_new = !bytes_equal(bytes_of_buf(known), bytes_of_buf(text));
    buf_fini(known);
    if (text->size_bytes > 0)
        buf_append_bytes(known, bytes_of_buf(text));
    return is_new && text->size_bytes > 0;
}

static void take_findings(struct certificate *certificate, struct acme_plan *plan,
                          struct effects *effects)
{
    certificate->is_deferred = plan->is_deferred;
    certificate->is_ordering = plan->is_ordering;
    certificate->expires_wall_ms = plan->expires_wall_ms;
    if (update_text(&certificate->problem, &plan->problem) && plan->is_coordinator)
        record_event(effects, certificate, true, "CertificateFailed", &plan->problem);
    if (update_text(&certificate->expiry_warning, &plan->expiry_warning) && plan->is_coordinator)
        record_event(effects, certificate, true, "CertificateExpiring", &plan->expiry_warning);
}

bool certificate_advance(struct certificate *certificate, struct certificate_task *task,
                         const struct acme_node *node, const struct control_output *output)
{
    const struct instant now = node->view->now;
    struct acme_plan *plan = &task->plan;
    ASSERT(task->certificate == NULL);
    acme_plan(node, &certificate->subject, certificate->progress, plan);
    certificate->progress = ACME_UNPREPARED;
    certificate->due_boot_ms =
        now.boot_ms + (plan->wake_wall_ms > now.wall_ms ? plan->wake_wall_ms - now.wall_ms : 1);
    take_findings(certificate, plan, output->effects);
    if (plan->action == ACME_WAIT) {
        acme_plan_fini(plan);
        return !plan->is_obsolete;
    }
    task->certificate = certificate;
    if (plan->action != ACME_CALL) {
        submit(task, now, output);
        return true;
    }
    struct effect *call =
        effects_feature(output->effects, &certificates_core, "", (struct bytes){.data = NULL});
    call->request = (uint64_t)(task - task->certificates->tasks);
    call->content = &plan->step;
    call->duration_ms = CALL_MS_MAX;
    return true;
}
