#include "src/core/controllers/pods/pending_objects.h"

#include "base/bytes.h"
#include "src/core/controllers/admission/admission.h"
#include "src/core/controllers/queue/vacancies.h"
#include "src/core/controllers/scheduling/candidates_and_spreading.h"
#include "src/core/controllers/state/local_pods.h"
#include "src/core/controllers/state/members.h"
#include "src/core/controllers/state/workloads.h"
#include "src/core/controllers/templates/templates.h"
#include "src/core/controllers/workloads/workload.h"

/* How long a slot must be vacant before it gets a Pending pod. The delay saves the write if a
 * volume or a node is just about to arrive. It is short enough for the Pod to reach all nodes
 * before one of them preempts for the slot, after 1 s, and needs its UID. */
#define VACANT_MS 500
/* The retry interval while the store rejects a write. */
#define RETRY_MS 5000
/* Limits on the number and size of Pending pods, which every node stores. Vacant slots beyond them
 * appear only in the workload's status. */
#define PER_WORKLOAD_MAX       256
#define PER_WORKLOAD_BYTES_MAX ((size_t)1 << 20)
#define TOTAL_BYTES_MAX        ((size_t)16 << 20)

/* Writes a Pod, or deletes it if `body` is empty. */
static bool write_pending(const struct reconcile_context *ctx,
                          const struct control_workload *workload, const char *key,
                          const struct buf *body)
{
    ctx->control->run_bytes += workload->attempt_bytes + 2 * parse_cost_bytes(bytes_of_buf(body));
    const bool is_written = ctx->output->write_object(
        ctx->output->context, &(struct control_write){.key = key,
                                                      .body = bytes_of_buf(body),
                                                      .creator_key = workload->key});
    /* Controllers are normally told of a write only after the writer has returned. This same
     * reconciliation may still fill the slot, and must then find the Pending pod, so index it
     * now. */
    const struct store_object *object = store_object(ctx->view->store, key);
    if (object != NULL)
        (void)workload_ensure(ctx->control, object->uid, key);
    if (is_written)
        pending_key_changed(ctx->control, ctx->view->store, key, ctx->view->now.boot_ms);
    return is_written;
}

bool pending_create(const struct reconcile_context *ctx, const struct control_workload *workload,
                    uint32_t ordinal, const struct admission_record *record)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    buf_auto_t body = BUF_INIT;
    return store_raw_object(ctx->view->store, records_pod_key(workload, record, ordinal, key)) ==
               NULL &&
           records_pod_mirror(ctx, workload, record, ordinal, &body) &&
           write_pending(ctx, workload, key, &body);
}

/* ---- Which pods are needed */

struct pending_pass {
    const struct reconcile_context *ctx;
    struct control_workload *workload;
    const struct slot_assignments *slots;
    const struct slot_action *actions;
    bool is_coordinator;
    size_t kept_count, kept_bytes;
};

/* Finds the slot's record, or zeroes `ret_record` if it has none or needs none. */
static void find_record(const struct pending_pass *pass, uint32_t ordinal, uint64_t template_hash,
                        struct admission_record *ret_record)
{
    if (!admission_is_required(pass->workload) ||
        !admission_find_fresh(pass->ctx->control, pass->ctx->view->store, pass->workload, ordinal,
                              template_hash, ret_record))
        *ret_record = (struct admission_record){.name.template_hash = template_hash};
}

/* Returns true if the slot should have a pod, now or after a pause. A Pending pod is kept while its
 * slot merely has to wait, for example for a gang's next attempt or for the earlier pods of a
 * StatefulSet. */
static bool slot_needs_pod(const struct pending_pass *pass, uint32_t ordinal)
{
    const struct controller *controller = pass->workload->controller;
    const struct slot_action *action = &pass->actions[ordinal];
    return controller_wants(controller, pass->workload->spec, ordinal) &&
           !(controller->runs_to_completion && action->idle != NULL) &&
           pass->slots[ordinal].exit == SLOT_EXIT_NONE;
}

/* Returns true if the Pending pod still stands for a pod that its slot lacks. */
static bool is_needed(const struct pending_pass *pass, const struct model_mirror *mirror)
{
    const struct control_workload *workload = pass->workload;
    const bool per_node = workload->controller->per_node;
    const uint32_t ordinal = per_node ? 0 : (uint32_t)mirror->slot;
    struct admission_record record;
    if (!workload_has_slot(workload, per_node ? 0 : mirror->slot) || !slot_needs_pod(pass, ordinal))
        return false;
    const struct slot_action *action = &pass->actions[ordinal];
    const uint64_t hash = mirror->template_hash;
    if ((hash != action->new_template && hash != action->old_template) ||
        (per_node && action->stop != NULL))
        return false;
    find_record(pass, ordinal, hash, &record);
    if (record.has_pod)
        return memcmp(record.pod_uid, mirror->pod_uid, 16) == 0;
    return slot_lacks_pod(&pass->slots[ordinal], hash) && mirror->mutation == record.mutation;
}

/* Returns the slot's first Pending pod of the template that has not started, or NULL. */
static const struct pending_pod *first_pending(const struct pending_pass *pass, uint64_t slot,
                                               uint64_t template_hash)
{
    for (struct pending_pod *pod = pending_from(pass->ctx->control, pass->workload->uid, slot);
         pod != NULL && pod->mirror.slot == slot; pod = pending_after(pod))
        if (pod->mirror.template_hash == template_hash && pod->started_node == 0 &&
            is_needed(pass, &pod->mirror))
            return pod;
    return NULL;
}

/* Returns true if this node should delete the Pending pod. Both sides of a partition may have
 * created one for the same slot and template, so only the first that is still needed stays. A pod
 * that has an assignment is left to its node.
 *
 * A coordinator that was paused or partitioned first catches up, which schedules the workload
 * again. The pod may have started in the meantime, and deleting it would then stop it. */
static bool is_surplus(const struct pending_pass *pass, const struct pending_pod *pod)
{
    const uint64_t self = pass->ctx->control->config.node;
    const struct model_mirror *mirror = &pod->mirror;
    const bool per_node = pass->workload->controller->per_node;
    const bool is_informed = pass->is_coordinator && !pass->ctx->view->is_returning;
    const bool decides = per_node ? mirror->slot == self : is_informed;
    if (per_node && !decides)
        return is_informed && member_of(pass->ctx->view, mirror->slot) == NULL;
    if ((!decides && pod->started_node != self) ||
        store_assignment_of_pod(pass->ctx->view->store, mirror->pod_uid) != NULL)
        return false;
    return pod != first_pending(pass, mirror->slot, mirror->template_hash);
}

static void delete_surplus(struct pending_pass *pass)
{
    const struct reconcile_context *ctx = pass->ctx;
    const size_t run_bytes = ctx->control->run_bytes;
    struct pending_pod *pod = pending_from(ctx->control, pass->workload->uid, 0);
    for (struct pending_pod *next = NULL; pod != NULL; pod = next) {
        next = pending_after(pod);
        if (!is_surplus(pass, pod)) {
            pass->kept_count++;
            pass->kept_bytes += pod->size_bytes;
        } else if (workload_must_pause(ctx, pass->workload, run_bytes) ||
                   !write_pending(ctx, pass->workload, pod->key, &BUF_INIT)) {
            workload_schedule(ctx->control, pass->workload, ctx->view->now.boot_ms + RETRY_MS);
        }
    }
}

/* ---- New pods */

/* Returns true if the vacancy is old enough for a Pending pod, and has none. */
static bool lacks_pod(const struct pending_pass *pass, const struct vacancy *vacancy)
{
    const uint64_t self = pass->ctx->control->config.node;
    return vacancy_is_due(vacancy) &&
           workload_reached_or_schedule(pass->ctx, pass->workload,
                                        vacancy->since_boot_ms + VACANT_MS) &&
           first_pending(pass, records_slot(pass->workload, vacancy->ordinal, self),
                         vacancy->template_hash) == NULL;
}

static bool fits_nowhere(const struct pending_pass *pass, struct candidates *candidates,
                         const struct vacancy *vacancy)
{
    if (vacancy->entry != 0)
        return vacancy->room == ROOM_LACKING;
    candidates =
        candidates_of_template(pass->ctx, pass->workload, candidates, vacancy->template_hash);
    if (candidates == NULL)
        return false;
    preferences_auto_t preferences =
        slot_unsorted_list(pass->ctx, pass->workload, candidates, vacancy->ordinal);
    return preferences.count == 0;
}

static void create_for_slot(struct pending_pass *pass, uint32_t ordinal, uint64_t template_hash)
{
    const struct reconcile_context *ctx = pass->ctx;
    struct admission_record record;
    version_auto_t version = {.spec = NULL};
    find_record(pass, ordinal, template_hash, &record);
    if (record.has_pod || !version_newest_of(ctx->view, pass->workload, 0, template_hash, &version))
        return;
    record.workload = record.mutation != 0 ? record.workload : version.body;
    pod_generate_uid(ctx->control, record.pod_uid);
    pass->kept_count++;
    pass->kept_bytes += record.workload.size_bytes;
    if (!pending_create(ctx, pass->workload, ordinal, &record))
        workload_schedule(ctx->control, pass->workload, ctx->view->now.boot_ms + RETRY_MS);
}

/* Returns true if the limits allow another Pending pod. The limit on the total size does not apply
 * to a workload's first one, so that other workloads, possibly of another tenant, cannot keep it
 * from having any. */
static bool has_room(const struct pending_pass *pass)
{
    return pass->kept_count < PER_WORKLOAD_MAX && pass->kept_bytes < PER_WORKLOAD_BYTES_MAX &&
           (pass->kept_count == 0 || pass->ctx->control->pending.size_bytes < TOTAL_BYTES_MAX);
}

void pending_reconcile(const struct reconcile_context *ctx, struct control_workload *workload,
                       struct candidates *candidates, const struct slot_assignments *slots,
                       const struct slot_action *actions)
{
    const bool has_pods = pending_from(ctx->control, workload->uid, 0) != NULL;
    if (workload->controller->standalone || !ctx->view->may_heal ||
        (!has_pods && workload->vacancies_count == 0))
        return;
    struct pending_pass pass = {ctx, workload, slots, actions,
                                .is_coordinator = coordinates(ctx, workload->uid)};
    delete_surplus(&pass);
    if (!pass.is_coordinator && !workload->controller->per_node)
        return;
    const size_t run_bytes = ctx->control->run_bytes;
    for (uint32_t i = 0; i < workload->vacancies_count && has_room(&pass); i++) {
        const struct vacancy *vacancy = &workload->vacancies[i];
        if (!lacks_pod(&pass, vacancy))
            continue;
        /* If this pod fits somewhere, placement is still in progress. The workload will be
         * reconciled again, so the later slots can wait until then. */
        if (workload_must_pause(ctx, workload, run_bytes) ||
            !fits_nowhere(&pass, candidates, vacancy))
            break;
        create_for_slot(&pass, vacancy->ordinal, vacancy->template_hash);
    }
}

void pending_release(const struct reconcile_context *ctx, struct control_workload *workload)
{
    const struct store *store = ctx->view->store;
    const size_t run_bytes = ctx->control->run_bytes;
    struct pending_pod *pod = pending_from(ctx->control, workload->uid, 0);
    if (pod == NULL || !coordinates(ctx, workload->uid))
        return;
    for (struct pending_pod *next = NULL; pod != NULL; pod = next) {
        const struct store_object *object = store_object(store, pod->key);
        buf_auto_t body = BUF_INIT;
        next = pending_after(pod);
        if (object == NULL || store_assignment_of_pod(store, object->uid) != NULL)
            continue; /* Its node releases it. */
        if (workload_must_pause(ctx, workload, run_bytes))
            return;
        /* A pod that runs only once may already have been started by the node that holds its
         * permit. As a standalone Pod it would run again, so it is deleted instead, which an empty
         * body does. */
        if (pod->started_node == 0 && !workload->runs_once)
            model_pod_mirror_release(object->body, workload->uid, &body);
        if (!write_pending(ctx, workload, pod->key, &body))
            workload_schedule(ctx->control, workload, ctx->view->now.boot_ms + RETRY_MS);
    }
}
