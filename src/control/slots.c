#include <string.h>

#include "base/assert.h"
#include "base/memory.h"
#include "control_internal.h"
#include "where.h"

/* Stops local pods whose workload was deleted or scaled down. */
static void stop_unwanted(const struct reconcile_context *scene,
                          const struct control_workload *workload)
{
    struct control_pod *pod = workload_pods_first(workload);
    while (pod != NULL) {
        uint8_t uid[16];
        memcpy(uid, pod->uid, sizeof(uid));
        if (workload->deleted)
            pod_stop(scene, pod, "the workload was deleted", false);
        else if (workload->spec_valid && pod->ordinal >= workload->slots_count)
            pod_stop(scene, pod,
                     workload->spec->ends ? "the workload was deleted"
                                          : "the workload was scaled down",
                     false);
        pod = workload_pods_after(workload, uid);
    }
}

/* Batches a Job's progress updates. Its completion is written immediately, because the next
 * pipeline step waits for it. */
#define PROGRESS_DELAY_MS 200
/* Visiting a slot takes about as long as decoding this many bytes. */
#define SLOT_BYTES 16
/* Matching a workload's rules costs 1/RULES_SHARE of trying one of its pods. */
#define RULES_SHARE 2

/* ---- one slot */

static bool same_pod(const struct held *a, const struct held *b)
{
    return memcmp(a->pod_uid, b->pod_uid, sizeof(a->pod_uid)) == 0;
}

/* Stops a surplus local pod once the winner is Ready. This also applies to two old templates, of
 * which the newer wins. A pod that has not started yields immediately if the winner has its
 * template or the current one.
 *
 * It also yields if a newer local pod had replaced it: its stop was not durable when this node
 * restarted, and a slot never reverts. Where only one pod may run at a time, it yields to a started
 * pod of any template, which could otherwise never be replaced. */
static void yield_surplus(const struct reconcile_context *scene,
                          const struct control_workload *workload, const struct slot_claims *slot,
                          const struct held *own)
{
    bool intent = own->present && own->state == WIRE_CLAIM_STATE_INTENT;
    bool falls = intent && (own->object_generation < slot->own_newest ||
                            (workload->controller->leased && slot->started));
    if (!own->present || (same_pod(own, &slot->best) && !falls))
        return;
    bool same_template = own->template_hash == slot->best.template_hash;
    bool not_started = intent && (same_template || slot->current);
    bool winner_serves = same_template ? slot->best.ready || held_finished(&slot->best)
                                       : slot->done || slot->best.available;
    if (!falls && !not_started && !winner_serves)
        return;
    struct control_pod *pod = pod_find(scene->control, own->pod_uid);
    if (pod != NULL &&
        !absences_was_deleted(scene->view->store, workload, pod->ordinal, slot->best.pod_uid))
        pod_stop(scene, pod, "another pod holds the slot", false);
}

static void start_matured(const struct reconcile_context *scene, struct control_workload *workload,
                          const struct workload_view *view, const struct slot_claims *slot,
                          size_t run_bytes_before)
{
    if (!slot->own.present || slot->own.state != WIRE_CLAIM_STATE_INTENT)
        return;
    struct control_pod *pod = pod_find(scene->control, slot->own.pod_uid);
    if (pod == NULL || pod->stopping || pod->intent_until_boot_ms == BOOT_MS_NEVER)
        return;
    if (workload->controller->may_start != NULL && !workload->controller->may_start(view))
        return; /* The controller schedules the next attempt. */
    if (scene->view->now.boot_ms < pod->intent_until_boot_ms) {
        workload_due(scene->control, workload, pod->intent_until_boot_ms);
    } else if (pod->sequence == 0) {
        if (!workload_must_pause(scene, workload, run_bytes_before) &&
            preempt_is_over(scene, workload, pod) && lease_allows(scene, pod))
            pod_start(scene, workload, pod);
    } else if (!disk_is_stuck(scene)) {
        workload_due(scene->control, workload, scene->view->disk_late_boot_ms);
    } else { /* Do not make other nodes wait for this disk. */
        uint32_t ordinal = pod->ordinal;
        pod_stop(scene, pod, "cannot write the pod's assignment to disk", false);
        decline_make(scene, workload, ordinal, DISK_STUCK_REASON, DECLINE_HOLD_MS);
    }
}

/* Returns when the successor of rank 0 may start. Rank r follows r * SUCCESSOR_STEP_MS later. */
static boot_ms_t heirs_begin(const struct control_workload *workload, uint32_t ordinal,
                             bool keeps_old, struct instant now)
{
    bool is_offered = now.wall_ms < workload->written_wall_ms + OFFER_SPAN_MS;
    boot_ms_t since_boot_ms = slot_vacant_since(workload, ordinal);
    if (workload->heal_since_boot_ms > since_boot_ms)
        since_boot_ms = workload->heal_since_boot_ms;
    boot_ms_t pause_end_boot_ms = deaths_pause_end(workload, now.boot_ms);
    if (!keeps_old && pause_end_boot_ms > since_boot_ms)
        since_boot_ms = pause_end_boot_ms;
    bool waits = is_offered && !workload->slots[ordinal].was_claimed;
    return since_boot_ms + (waits ? FIRST_PLACEMENT_WAIT_MS : 0);
}

static bool claim_vacancy(const struct reconcile_context *scene, struct control_workload *workload,
                          uint32_t ordinal, bool keeps_old, const struct claim_terms *terms)
{
    const struct control_past past = slot_past(workload, ordinal);
    struct version version = {.spec = NULL};
    bool known = (keeps_old && version_newest_of(scene->view, workload, past.generation,
                                                 past.template_hash, &version)) ||
                 version_current(scene->view, workload, &version);
    bool claimed = known && pod_claim(scene, workload, &version, ordinal, terms);
    version_fini(&version);
    return claimed;
}

static void heal(const struct reconcile_context *scene, struct control_workload *workload,
                 struct candidates *candidates, uint32_t ordinal, bool keeps_old)
{
    struct control *control = scene->control;
    boot_ms_t begin_boot_ms = heirs_begin(workload, ordinal, keeps_old, scene->view->now);
    /* It is no node's turn yet, so skip building the preference list. */
    if (scene->view->now.boot_ms < begin_boot_ms) {
        workload_due(control, workload, begin_boot_ms);
        return;
    }
    struct chain chain = slot_chain(scene, workload, candidates, ordinal);
    uint32_t rank = 0;
    while (rank < chain.count && chain.nodes[rank].node != control->config.node)
        rank++;
    if (rank < chain.count) {
        bool crowded = chain.nodes[rank].replicas > chain.nodes[0].replicas;
        boot_ms_t at_boot_ms =
            begin_boot_ms + (boot_ms_t)rank * HEIR_STEP_MS + (crowded ? HEIR_CROWDED_MS : 0);
        uint64_t tell[TOP_CANDIDATES];
        size_t tell_count = 0;
        for (size_t i = 0; i < chain.count && tell_count < TOP_CANDIDATES; i++)
            if (chain.nodes[i].node != control->config.node)
                tell[tell_count++] = chain.nodes[i].node;
        if (scene->view->now.boot_ms < at_boot_ms)
            workload_due(control, workload, at_boot_ms);
        else if (claim_vacancy(scene, workload, ordinal, keeps_old,
                               &(struct claim_terms){.rank = rank,
                                                     .round = tell_count > 0,
                                                     .decline_if_full = true,
                                                     .tell_first = tell,
                                                     .tell_first_count = tell_count}))
            candidates_add_replica(candidates, control->config.node);
    } else {
        workload_due(control, workload, chain.longer_boot_ms);
    }
    chain_fini(&chain);
}

bool workload_awaits_predecessor(const struct reconcile_context *scene,
                                 const struct control_workload *workload)
{
    return workload->controller->names_fixed &&
           workload_predecessor_holder(scene->control, scene->view, workload) != 0;
}

static struct slot_wish *decide(const struct reconcile_context *scene,
                                struct control_workload *workload, const struct workload_view *view)
{
    struct slot_wish *wishes = MEM_NEW_ARRAY(struct slot_wish, view->slots_count + 1);
    workload_due(scene->control, workload, workload->controller->decide(view, wishes));
    if (view->first == view->slots_count && view->nodes != NULL)
        everywhere_withdraw(scene, view, &wishes[view->first]);
    bool waits = workload_awaits_predecessor(scene, workload);
    for (uint32_t i = 0; i < view->slots_count && waits; i++)
        wishes[i].fill = SLOT_FILL_WAIT;
    return wishes;
}

/* Records when slots became vacant, and which version each last ran, so that it never reverts.
 * Successor delays count from the moment a slot may be filled. */
static void note_slots(const struct reconcile_context *scene, struct control_workload *workload,
                       const struct slot_claims *claims, const struct slot_wish *wishes)
{
    bool lost = false;
    for (uint32_t i = 0; i < workload->slots_count; i++) {
        struct control_slot *slot = &workload->slots[i];
        if (claims[i].count == 0 && wishes[i].fill == SLOT_FILL_WAIT) {
            slot_set_vacant_since(workload, i, BOOT_MS_NEVER);
            continue;
        }
        if (claims[i].count == 0) {
            if (slot_vacant_since(workload, i) != BOOT_MS_NEVER)
                continue;
            slot_set_vacant_since(workload, i, scene->view->now.boot_ms);
            lost = true;
            continue;
        }
        slot_set_vacant_since(workload, i, BOOT_MS_NEVER);
        slot->was_claimed = true;
        if (claims[i].newest.object_generation >= slot_past(workload, i).generation)
            slot_set_past(workload, i,
                          (struct control_past){
                              .generation = claims[i].newest.object_generation,
                              .template_hash = claims[i].newest.template_hash,
                          });
    }
    if (lost)
        deaths_note(scene, workload);
    (void)vacancies_tidy(workload);
    offers_forget(workload, claims);
}

/* Preempts for one slot at a time, because each preemption changes which node is cheapest. */
static void preempt_first(const struct reconcile_context *scene, struct control_workload *workload,
                          struct candidates *candidates, const struct slot_claims *claims,
                          const struct slot_wish *wishes)
{
    for (uint32_t i = 0; i < workload->slots_count; i++) {
        boot_ms_t since_boot_ms = slot_vacant_since(workload, i);
        if (claims[i].count > 0 || wishes[i].fill == SLOT_FILL_WAIT ||
            since_boot_ms == BOOT_MS_NEVER)
            continue;
        preempt_for(scene, workload, candidates, i, since_boot_ms);
        return;
    }
}

static void fill_vacancies(const struct reconcile_context *scene, struct control_workload *workload,
                           struct candidates *candidates, const struct slot_claims *claims,
                           const struct slot_wish *wishes)
{
    bool submitted = workload->submitted_until_boot_ms > scene->view->now.boot_ms;
    if (scene->view->leaving)
        return;
    if (submitted)
        offers_make(scene, workload, candidates, claims, wishes);
    if (!scene->view->may_heal)
        return;
    size_t run_bytes = scene->control->run_bytes;
    uint32_t first = workload->next_healed;
    workload->next_healed = 0;
    for (uint32_t n = 0; n < workload->slots_count; n++) {
        uint32_t i = (first + n) % workload->slots_count;
        if (claims[i].count > 0 || wishes[i].fill == SLOT_FILL_WAIT ||
            slot_vacant_since(workload, i) == BOOT_MS_NEVER ||
            (submitted && !workload->slots[i].was_claimed))
            continue;
        if (workload_must_pause(scene, workload, run_bytes)) {
            workload->next_healed = (uint16_t)i;
            break;
        }
        heal(scene, workload, candidates, i, wishes[i].fill == SLOT_FILL_PAST);
    }
    preempt_first(scene, workload, candidates, claims, wishes);
}

static void note_healing(const struct reconcile_context *scene, struct control_workload *workload)
{
    if (!scene->view->may_heal)
        workload->heal_since_boot_ms = BOOT_MS_NEVER;
    else if (workload->heal_since_boot_ms == BOOT_MS_NEVER)
        workload->heal_since_boot_ms = scene->view->now.boot_ms;
}

/* A per-node workload is never settled, because a change of this node's labels can affect it. */
static bool is_settled(const struct control_workload *workload, const struct slot_claims *claims)
{
    if (workload->controller->everywhere)
        return false;
    for (uint32_t i = 0; i < workload->slots_count; i++) {
        bool vacant =
            claims[i].count == 0 && !controller_wants(workload->controller, workload->spec, i);
        if (!vacant && (claims[i].count != 1 || !claims[i].current || claims[i].best.awaited))
            return false;
    }
    return true;
}

/* Schedules the object controllers that record a Job's progress and a rollout's completion. */
static void look_at_progress(const struct reconcile_context *scene,
                             struct control_workload *workload, const struct workload_view *view)
{
    boot_ms_t now_boot_ms = scene->view->now.boot_ms;
    bool complete = rollout_complete(view);
    if (workload->controller->ends && view->progress.result[0] == '\0')
        tasks_look(scene->control, workload->key,
                   now_boot_ms + (workload->controller->is_over(view) ? 0 : PROGRESS_DELAY_MS));
    else if (complete && !workload->complete)
        tasks_look(scene->control, workload->key, now_boot_ms + PROGRESS_DELAY_MS);
    workload->complete = complete;
}

static void evaluate_slots(const struct reconcile_context *scene, struct control_workload *workload)
{
    struct workload_view view;
    bool everywhere = workload->controller->everywhere;
    bool closed = workload->once.applies && once_tend(scene, workload);
    run_refresh(scene->view, workload);
    workload_cover_claims(scene, workload);
    workload_view_init(scene->control, scene->view, workload, workload->spec, &view);
    workload->nodes_count = everywhere ? view.slots_count : 0;
    if (view.occupancy != workload->occupancy)
        neighbours_tell(scene, workload);
    workload->occupancy = view.occupancy;
    workload_due(scene->control, workload, view.changes_boot_ms);
    const struct slot_claims *slots = view.slots + view.first;
    struct candidates candidates = {.found = false};
    pods_reconsider(scene, workload, &view, &candidates);
    size_t run_bytes = scene->control->run_bytes;
    for (uint32_t i = 0; i < workload->slots_count; i++) {
        yield_surplus(scene, workload, &slots[i], &slots[i].own_other);
        yield_surplus(scene, workload, &slots[i], &slots[i].own);
        start_matured(scene, workload, &view, &slots[i], run_bytes);
    }
    look_at_progress(scene, workload, &view);
    struct slot_wish *all_wishes = decide(scene, workload, &view);
    if (workload->once.applies)
        once_restrain(scene, slots, closed, all_wishes);
    const struct slot_wish *wishes = all_wishes + view.first;
    note_slots(scene, workload, slots, wishes);
    workload->settled =
        workload->once.applies ? workload->once.has_ended : is_settled(workload, slots);
    for (uint32_t i = 0; i < workload->slots_count && !everywhere; i++)
        refusal_move(scene, workload, &candidates, &slots[i]);
    slots_advance(scene, workload, &candidates, slots, wishes);
    if (everywhere && workload->slots_count > 0)
        everywhere_fill(scene, workload, &candidates, slots, wishes);
    else
        fill_vacancies(scene, workload, &candidates, slots, wishes);
    candidates_fini(&candidates);
    workload_view_fini(&view);
    mem_free(all_wishes);
}

/* Returns the cost of one reconciliation; see RUN_BYTES_MAX. It visits every slot, and may compare
 * the workload with the required affinity rules of all others. */
static size_t evaluation_bytes(const struct control *control,
                               const struct control_workload *workload)
{
    const struct control_workload *other = NULL;
    size_t bytes = (size_t)workload->slots_count * SLOT_BYTES;
    TAILQ_FOREACH (other, &control->ruled, ruled)
        bytes += other->attempt_bytes / RULES_SHARE;
    return bytes;
}

void workload_evaluate(const struct reconcile_context *scene, struct control_workload *workload)
{
    workload->settled = false;
    scene->control->looks_count++;
    workload_refresh(scene, workload);
    note_healing(scene, workload);
    absences_tend(scene, workload);
    stop_unwanted(scene, workload);
    workload_end_drains(scene, workload);
    failed_retire(scene, workload);
    if (!workload->deleted && workload->spec_valid)
        evaluate_slots(scene, workload);
    scene->control->run_bytes += evaluation_bytes(scene->control, workload);
    leases_tend(scene, workload);
    workload_rest(scene->control, workload);
}
