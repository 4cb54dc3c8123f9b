/* Creates and frees workloads, and keeps their specs decoded. */
#include <string.h>

#include "base/array.h"
#include "base/assert.h"
#include "base/memory.h"
#include "controllers/priority.h"
#include "model/object/adoption.h"
#include "model/object/finalizers.h"
#include "model/object/owner.h"
#include "model/object/scale_decision.h"
#include "model/pod/mirror.h"
#include "src/core/controllers/admission/admission.h"
#include "src/core/controllers/jobs/cron_scheduling.h"
#include "src/core/controllers/jobs/retries_and_policies.h"
#include "src/core/controllers/rollouts/plan_slots.h"
#include "src/core/controllers/state/workloads.h"
#include "src/core/controllers/templates/template_retention.h"
#include "src/core/controllers/templates/templates.h"
#include "src/core/controllers/volumes/placement_constraints.h"
#include "src/core/controllers/workloads/workload.h"

/* The work budget for one placement attempt is the object's size divided by ATTEMPT_SHARE, plus
 * ATTEMPT_BYTES_MIN for the resulting assignment or decline. */
#define ATTEMPT_SHARE     32
#define ATTEMPT_BYTES_MIN 256

struct control_workload *workload_ensure(struct control *control, const uint8_t uid[static 16],
                                         const char *key)
{
    struct control_workload *workload = workload_find(control, uid);
    if (workload != NULL)
        return workload;
    workload = MEM_NEW(struct control_workload);
    workload->controller = controller_of(key);
    workload->leased = workload->has_leased_name = workload->controller->leased;
    workload_insert(control, workload, uid, key);
    return workload;
}

static void remove_from_idle(struct control *control, struct control_workload *workload)
{
    if (!workload->is_idle)
        return;
    TAILQ_REMOVE(&control->idle, workload, idle);
    ASSERT(control->idle_count > 0);
    control->idle_count--;
    workload->is_idle = false;
}

static void free_spec(struct control *control, struct control_workload *workload)
{
    remove_from_idle(control, workload);
    if (workload->spec == NULL)
        return;
    model_workload_fini(workload->spec);
    mem_free(workload->spec);
    workload->spec = NULL;
    profiles_note_rules(control, workload);
}

void workload_free(struct control *control, struct control_workload *workload)
{
    ASSERT(!workload_has_pods(workload));
    workload_remove(control, workload);
    free_spec(control, workload);
    run_free(workload);
    workload_free_plan(workload);
    retention_free(control, workload);
    pending_forget(control, workload);
    admission_free(workload);
    profiles_free(control, workload);
    mem_free(workload->slots);
    mem_free(workload->once.slots);
    mem_free(workload->vacancies);
    mem_free(workload->histories.items);
    mem_free(workload->offers);
    mem_free(workload->cron_lease);
    mem_free(workload->key);
    mem_free(workload);
}

/* Sets `is_mirror`, `hold` and `orphans` from the workload's current version. */
static void mirrors_note_spec(struct control_workload *workload, struct bytes body)
{
    const struct model_deletion deletion = model_deletion_of(body);
    workload->is_mirror = workload->controller->standalone && model_pod_is_mirror(body);
    workload->hold = workload->controller->standalone ? model_pod_hold_of(body) : MODEL_HOLD_NONE;
    workload->orphans = deletion.marked && deletion.orphans && !workload->controller->standalone;
}

/* Returns what it takes to replace a pod of the workload while its node is silent. */
static enum silence_action action_on_silence(const struct control_workload *workload)
{
    if (workload->runs_once)
        return SILENCE_FAIL;
    const bool is_task = workload->controller->runs_to_completion ||
                         workload->spec->never_restarts ||
                         (workload->controller->standalone &&
                          workload->spec->restart_policy == MODEL_RESTART_ON_FAILURE);
    return is_task || workload->has_leased_name ? SILENCE_RESTART : SILENCE_START_SPARE;
}

/* Returns "cronjobs/default/backup" for a Job that runs under a lease, else NULL. */
static char *cron_lease_of(const struct store_object *object)
{
    struct model_owner owners[MODEL_OWNERS_MAX];
    if (model_owners_of(object->body, owners) == 0 ||
        model_key_kind(owners[0].key) != &model_kind_cronjob)
        return NULL;
    bool leased =
        model_pairs_get(&KUBE_METADATA(object)->annotations, SCHEDULE_ANNOTATION_LEASED) != NULL;
    buf_auto_t name = BUF_INIT;
    buf_printf(&name, "cronjobs%s", strchr(owners[0].key, '/'));
    return leased ? mem_strdup(buf_text(&name)) : NULL;
}

/* Sets whether the workload's new pods need a lease. `object` is its current version. */
static void leases_note_spec(const struct reconcile_context *ctx, struct control_workload *workload,
                             const struct store_object *object)
{
    if (workload->controller->runs_to_completion && workload->cron_lease == NULL)
        workload->cron_lease = cron_lease_of(object);
    struct model_owner owner;
    if (workload->controller->standalone && !workload->has_leased_name)
        workload->has_leased_name =
            model_pairs_get(&KUBE_METADATA(object)->annotations, MODEL_ANNOTATION_LEASED_NAME) !=
                NULL ||
            (model_controller_of(object->body, &owner) && controller_of(owner.key)->leased);
    workload->runs_parallel = workload->cron_lease != NULL && workload->spec->run.parallelism > 1;
    workload->leased =
        workload->cron_lease != NULL ||
        (workload->has_leased_name && !volumes_pin_pod(ctx->view, workload->spec, 0));
}

/* Notes what the PriorityClass of the workload's spec allows. */
static void priority_take(const struct store *store, struct control_workload *workload)
{
    const struct model_priority priority = control_priority(store, workload->spec->priority_class);
    workload->preempts = priority.preempts;
    workload->priority = priority.value;
}

static void decode_spec(const struct reconcile_context *ctx, struct control_workload *workload,
                        const struct store_object *object)
{
    const struct bytes body = object->body;
    struct error error = ERROR_INIT;
    struct model_workload spec;
    free_spec(ctx->control, workload);
    ctx->control->run_bytes += parse_cost_bytes(body);
    workload->attempt_bytes = (uint32_t)(ATTEMPT_BYTES_MIN + body.size_bytes / ATTEMPT_SHARE);
    workload->spec_valid = model_workload_decode(body, &spec, &error) == 0;
    if (!workload->spec_valid)
        return;
    workload->spec = MEM_NEW(struct model_workload);
    *workload->spec = spec;
    for (uint32_t i = 0; workload->template_hash != spec.template_hash && i < workload->slots_count;
         i++)
        workload->slots[i].is_empty_since_edit = true;
    workload->template_hash = spec.template_hash;
    workload->terminating = spec.terminating;
    (void)admission_refresh(ctx, workload, body);
    admission_mutate_spec(ctx, workload, body); /* May free what `spec` points to. */
    workload_apply_autoscaling(ctx->view->store, workload->key, workload->spec);
    workload->warm_node = model_decided_node(workload_decision(ctx->view->store, workload->key));
    mirrors_note_spec(workload, body);
    adopted_note_spec(ctx, workload, object);
    workload->has_devices = place_requests_devices(&workload->spec->requests);
    workload->yielding.settings = workload->spec->turns;
    workload->resumes = workload->controller->runs_to_completion &&
                        job_disruption_action(&workload->spec->run) == KUBE_FAILURE_ACTION_IGNORE;
    workload->is_gang = workload->spec->run.gang;
    workload->runs_once = workload->controller->runs_once != NULL && !workload->is_mirror &&
                          !workload->is_gang && workload->controller->runs_once(workload->spec);
    workload->toleration_s = silence_toleration_s(workload->spec);
    leases_note_spec(ctx, workload, object);
    workload->on_silence = action_on_silence(workload);
    profiles_note_spec(ctx->control, ctx->view->store, workload);
    priority_take(ctx->view->store, workload);
}

/* Returns true if this version is already loaded. Compares the writer too, because concurrent
 * writes can share an HLC. */
static bool is_known(const struct control_workload *workload, const struct wire_version *version)
{
    return version->hlc == workload->hlc && version->node == workload->writer;
}

static void take_version(const struct reconcile_context *ctx, struct control_workload *workload,
                         const struct store_object *object)
{
    admission_forget_match(workload);
    decode_spec(ctx, workload, object);
    workload->is_outdated = false;
    workload->hlc = object->version.hlc;
    workload->writer = object->version.node;
    workload->written_wall_ms =
        store_written_wall_ms(ctx->view->store, ctx->view->now, object->version.hlc);
    /* Use the version's HLC, which always increases, as a slot requires. metadata.generation can
     * decrease when a concurrent edit wins (docs/adr/0006). */
    workload->generation = object->version.hlc;
    if (!workload->spec_valid)
        return;
    struct effective_plan effective = workload_update_slots(ctx, workload);
    effective_plan_fini(&effective);
    offers_forget(workload);
}

/* Returns true if the workload must not be reconciled because it, its progress object or its
 * autoscaler decision is quarantined. Otherwise a Job would repeat work, or the workload would
 * shrink. */
static bool is_frozen(const struct store *store, const struct control_workload *workload)
{
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    struct model_key key;
    const struct store_object *object =
        store_has_quarantines(store) ? store_raw_object(store, workload->key) : NULL;
    if (object == NULL || !ARRAY_EQUAL(workload->uid, object->uid) ||
        !model_key_parse(workload->key, &key))
        return false;
    model_progress_key(&key, MODEL_KIND_JOBPROGRESS, workload->uid);
    return store_is_quarantined(store, &object->version) ||
           store_quarantined_object(store, model_key_format(&key, text)) != NULL ||
           (model_decision_key(workload->key, text) &&
            store_quarantined_object(store, text) != NULL);
}

/* A workload whose name is known but has no object with this UID counts as deleted. If even the
 * name is unknown, as after a disk loss, its pods keep running. */
void workload_refresh(const struct reconcile_context *ctx, struct control_workload *workload)
{
    struct control *control = ctx->control;
    const struct store *store = ctx->view->store;
    workload->frozen = is_frozen(store, workload);
    const struct store_object *object = workload->frozen ? NULL : workload_object(store, workload);
    bool was_known = workload->deleted || workload->hlc != 0;
    workload->deleted = object == NULL && !workload->frozen &&
                        (was_known || store_name_known(store, workload->key));
    store_enter(store, workload->key);
    if (object == NULL) {
        free_spec(control, workload);
        workload->spec_valid = false;
        workload->hlc = 0; /* Forces a reload if the object reappears. */
    } else if (!is_known(workload, &object->version) || workload->is_outdated) {
        take_version(ctx, workload, object);
    } else if (workload->spec_valid &&
               (workload->spec == NULL || admission_refresh(ctx, workload, object->body))) {
        decode_spec(ctx, workload, object);
    }
    store_leave(store);
    remove_from_idle(control, workload);
}

void workload_decode_again(struct control *control, struct control_workload *workload,
                           boot_ms_t boot_ms)
{
    workload->is_outdated = true;
    workload_schedule(control, workload, boot_ms);
}

void workloads_rescaled(struct control *control, const char *key, boot_ms_t boot_ms)
{
    NAMESAKES_FOREACH (workload, control, key)
        workload_decode_again(control, workload, boot_ms);
}

void workload_recheck_lease(const struct control_view *view, struct control_workload *workload,
                            const struct model_workload *spec, uint32_t ordinal)
{
    workload->leased =
        workload->leased || (workload->has_leased_name && !volumes_pin_pod(view, spec, ordinal));
}

void workload_release_spec(struct control *control, struct control_workload *workload)
{
    if (!workload->settled || workload->spec == NULL || workload->has_rules)
        return;
    remove_from_idle(control, workload);
    TAILQ_INSERT_TAIL(&control->idle, workload, idle);
    workload->is_idle = true;
    if (++control->idle_count > SPECS_IDLE_MAX)
        free_spec(control, TAILQ_FIRST(&control->idle));
}

void workloads_validate(const struct control *control)
{
    size_t count = 0;
    const struct control_workload *workload = NULL;
    TAILQ_FOREACH (workload, &control->idle, idle) {
        ASSERT(workload->is_idle && workload->settled && workload->spec != NULL);
        count++;
    }
    ASSERT(count == control->idle_count && count <= SPECS_IDLE_MAX);
}
