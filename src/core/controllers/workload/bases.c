/* Decides which template each slot runs until a rollout replaces it: its base (proto/placement.md
 * 5). The slots with one base are that template's count, like the replicas of an old ReplicaSet.
 * Every node derives the bases from the pods that it sees. */
#include "base/array.h"
#include "base/json_foreach.h"
#include "base/text.h"
#include "model/admission/pod_security.h"
#include "model/encoding/json_slice.h"
#include "src/core/controllers/admission/admission.h"
#include "src/core/controllers/state/assignment_order.h"
#include "src/core/controllers/state/slot_history.h"
#include "src/core/controllers/state/vacancies.h"
#include "src/core/controllers/state/workloads.h"
#include "src/core/controllers/templates/retention.h"
#include "src/core/controllers/templates/templates.h"
#include "src/core/controllers/workload/workload.h"
#include "store/count.h"

/* An updated slot returns to the old template if it has been vacant for this long. */
#define FALL_BACK_MS 10000
/* A pod that has not served at this age is taken to be failing. */
#define FAILING_AGE_MS 30000
/* How long the new pods of a proportional scale-up have to become Ready. */
#define PROPORTIONAL_MS 8000
/* How many old templates keep their Pending pods. Each is parsed in every reconciliation. */
#define SPARED_TEMPLATES_MAX 4

/* ---- What a slot's own pods show */

/* Returns true if a later rollout has finished. Such a template is never started again. */
static bool is_superseded(const struct control_workload *workload, struct slot_history base)
{
    return base.template_hash != workload->stable.template_hash &&
           base.template_hash != workload->template_hash &&
           base.generation < workload->stable.generation;
}

static struct slot_history base_of_pod(const struct pod_info *pod, struct slot_history before)
{
    struct slot_history base = {.template_hash = pod->template_hash};
    if (before.template_hash == pod->template_hash)
        base = before;
    if (pod->object_generation > base.generation)
        base.generation = pod->object_generation;
    base.has_record = pod->has_record;
    base.has_served |= pod->available || pod_info_is_finished(pod);
    return base;
}

/* Returns true if a Pending pod of this template is there to replace the base. A pause also keeps
 * a target that is no longer current, which this node may have missed. */
static bool is_next_of(const struct reconcile_context *ctx, const struct control_workload *workload,
                       const struct slot_history *base, uint64_t hash)
{
    return hash == workload->template_hash ||
           (workload->spec->paused && base->next_hash == 0 &&
            retention_find(ctx->view->store, workload, 0, hash).generation > base->generation);
}

/* An old template whose pods fit nowhere keeps its count too. */
static void observe_pending(const struct reconcile_context *ctx,
                            const struct control_workload *workload, uint32_t ordinal,
                            struct slot_history *base)
{
    for (struct pending_pod *pod = pending_from(ctx->control, workload->uid, ordinal);
         pod != NULL && pod->mirror.slot == ordinal; pod = pending_after(pod)) {
        const uint64_t hash = pod->mirror.template_hash;
        if (base->template_hash == 0 && hash != workload->template_hash &&
            workload->stable.template_hash != workload->template_hash)
            *base = (struct slot_history){.generation = workload->stable.generation,
                                          .template_hash = hash,
                                          .has_record = true};
        else if (base->template_hash != 0 && hash != base->template_hash &&
                 is_next_of(ctx, workload, base, hash))
            base->next_hash = hash;
    }
}

static struct slot_history observe_slot(const struct reconcile_context *ctx,
                                        const struct control_workload *workload, uint32_t ordinal,
                                        const struct slot_assignments *slot)
{
    struct slot_history base = slot_history(workload, ordinal);
    if (!workload->controller->keeps_templates)
        return slot->kept != NULL ? base_of_pod(slot->kept, base) : base;
    if (is_superseded(workload, base))
        base = (struct slot_history){.generation = 0};
    if (slot->serves)
        base = base_of_pod(slot->kept, base);
    for (const struct pod_info *pod = slot->pods; pod != NULL; pod = pod->next) {
        const struct slot_history own = base_of_pod(pod, base);
        if (pod->state == WIRE_ASSIGNMENT_STATE_STOPPING || is_superseded(workload, own))
            continue;
        if (base.template_hash == 0 || base.template_hash == own.template_hash ||
            (workload->has_own_data ? own.generation > base.generation
                                    : !base.has_served && own.generation < base.generation))
            base = own;
        else if (own.generation > base.generation && !own.has_served)
            base.next_hash = own.template_hash;
    }
    if (base.template_hash != workload->template_hash)
        observe_pending(ctx, workload, ordinal, &base);
    return base;
}

/* ---- Slots that get the base of others */

/* Returns the pod spec without what its containers run, and with the annotations that grant
 * privileges, as a new reference. */
static json_t *demands_of(const struct kube_pod_parts *pod)
{
    static const char *const lists[] = {"containers", "initContainers"};
    static const char *const fields[] = {
        "image",   "imagePullPolicy", "command",       "args",          "env",
        "envFrom", "startupProbe",    "livenessProbe", "readinessProbe"};
    json_t *spec = slice_parse(pod->spec->json);
    KUBE_FOREACH (annotation, pod->metadata->annotations)
        if (string_has_prefix(annotation.key, MODEL_APP_ARMOR_PREFIX))
            json_object_set_new(spec, annotation.key, json_string(annotation.value));
    for (size_t i = 0; i < ARRAY_LENGTH(lists); i++) {
        JSON_ARRAY_FOREACH (container, json_object_get(spec, lists[i]))
            for (size_t k = 0; k < ARRAY_LENGTH(fields); k++)
                json_object_del(container, fields[k]);
    }
    return spec;
}

/* Returns true if anyone who may edit the workload could ask for any number of these pods. */
static bool is_unrestricted(const struct store *store, const struct version *version)
{
    const char *name = version->spec->namespace_name;
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    struct model_key key;
    struct model_issues issues = {.count = 0};
    buf_auto_t reason = BUF_INIT;
    const struct store_object *namespace = model_key_set(&key, MODEL_KIND_NAMESPACE, NULL, name)
                                               ? store_object(store, model_key_format(&key, text))
                                               : NULL;
    const struct model_pod_security enforced = model_pod_security_of(
        namespace != NULL ? namespace->body : (struct bytes){.data = NULL}, "enforce");
    const size_t violations = model_pod_security_check(version->body, &enforced, false, &issues);
    model_issues_fini(&issues);
    return violations == 0 && !model_needs_administrator(version->body, &reason) &&
           store_count_objects(store, model_key_prefix(&model_kind_resourcequota, name, text), 1) ==
               0;
}

/* The API admitted the replica count together with the current template. More slots may run an old
 * one only if that gains no quota, privilege or identity. */
static bool may_multiply(const struct reconcile_context *ctx,
                         const struct control_workload *workload, uint64_t template_hash)
{
    const struct store_object *current = store_object_by_uid(ctx->view->store, workload->uid);
    version_auto_t old = {.spec = NULL};
    if (current == NULL || !version_newest_of(ctx->view, workload, 0, template_hash, &old))
        return false;
    KUBE_LOCAL(workload_parts, parts, old.body);
    const struct kube_pod_parts *is = KUBE_OF(workload_parts, current)->spec->template;
    const struct kube_pod_parts *was = parts->spec->template;
    json_auto_t *admitted = demands_of(is), *needed = demands_of(was);
    ctx->control->run_bytes += 4 * parse_cost_bytes(old.body) + parse_cost_bytes(current->body);
    return json_equal(admitted, needed) ||
           (string_equal(is->spec->service_account_name, was->spec->service_account_name) &&
            is_unrestricted(ctx->view->store, &old));
}

/* The current template needs no base, unless a pause keeps it from becoming the target. */
static bool is_inheritable(const struct control_workload *workload, uint64_t template_hash)
{
    return template_hash != 0 &&
           (template_hash != workload->template_hash || workload->spec->paused);
}

/* Returns the old base that is most likely to work; zeroed if no slot has one. */
static struct slot_history best_old_base(const struct control_workload *workload)
{
    struct slot_history best = {.generation = 0};
    bool all_have_served = true;
    for (uint32_t i = 0; i < workload->slots_count; i++) {
        const struct slot_history base = slot_history(workload, i);
        all_have_served &= base.has_served || !workload_has_slot(workload, i);
        if (!workload_has_slot(workload, i) || base.template_hash == 0 ||
            base.template_hash == workload->template_hash ||
            base.generation > workload->generation || is_superseded(workload, base))
            continue;
        if (best.template_hash == 0 || base.has_served > best.has_served ||
            (base.has_served == best.has_served && base.generation < best.generation))
            best = base;
    }
    /* This node may have missed the pods that served. */
    const uint64_t stable_hash = workload->stable.template_hash;
    const bool is_unfinished =
        best.template_hash != 0 ||
        (!all_have_served && !workload->was_empty && !workload->has_own_data);
    if (is_unfinished && !best.has_served && is_inheritable(workload, stable_hash)) {
        best = workload->stable;
        best.has_served = true;
    }
    return best;
}

static bool is_overdue(const struct reconcile_context *ctx, struct control_workload *workload,
                       uint32_t ordinal, uint64_t template_hash)
{
    const struct vacancy *vacancy = vacancy_find(workload, ordinal, template_hash);
    return vacancy != NULL && vacancy_is_due(vacancy) && !vacancy->overlaps &&
           workload_has_reached(ctx, workload, vacancy->since_boot_ms + FALL_BACK_MS);
}

/* Returns the base that a slot without a serving pod should have. */
static struct slot_history wanted_base(const struct reconcile_context *ctx,
                                       struct control_workload *workload, uint32_t ordinal,
                                       struct slot_history old)
{
    const struct model_workload *spec = workload->spec;
    const struct slot_history own = slot_history(workload, ordinal);
    if (ordinal - spec->first_ordinal < spec->strategy.partition &&
        workload->stable.template_hash != 0)
        return workload->stable; /* Kubernetes' currentRevision. */
    if (workload->has_own_data && ordinal - spec->first_ordinal >= spec->strategy.partition)
        return own;
    if (own.template_hash == 0)
        return old.template_hash == 0 && spec->paused ? workload->stable : old;
    if (!old.has_served || own.template_hash == old.template_hash)
        return own;
    /* An updated pod of a StatefulSet may have converted its data. */
    return !own.has_served || (!workload->controller->has_stable_names && !spec->paused &&
                               is_overdue(ctx, workload, ordinal, own.template_hash))
               ? old
               : own;
}

static void inherit_bases(const struct reconcile_context *ctx, struct control_workload *workload,
                          const struct slot_assignments *slots, struct slot_history old)
{
    uint64_t checked_hash = workload->template_hash;
    bool is_allowed = true;
    for (uint32_t i = 0; i < workload->slots_count; i++) {
        const struct slot_history own = slot_history(workload, i);
        if (slots[i].serves || slots[i].given_up ||
            (workload->controller->has_stable_names && own.has_served &&
             slot_count_pods(&slots[i], own.template_hash) > 0))
            continue;
        struct slot_history base = wanted_base(ctx, workload, i, old);
        if (!is_inheritable(workload, base.template_hash) ||
            base.template_hash == own.template_hash)
            continue;
        if (base.template_hash != checked_hash)
            is_allowed = may_multiply(ctx, workload, base.template_hash);
        checked_hash = base.template_hash;
        base.has_record = true; /* Or the pod would count as admitted while a webhook is down. */
        base.next_hash = workload->spec->paused ? own.template_hash : 0;
        base.keeps_next = false;
        base.failures_count = 0;
        if (is_allowed)
            slot_set_history(workload, i, base);
    }
}

/* ---- Repairs of a StatefulSet */

static bool has_pending_of(const struct reconcile_context *ctx,
                           const struct control_workload *workload, uint64_t slot, uint64_t hash)
{
    const struct pending_pod *pod = pending_in_slot(ctx->control, ctx->view->store, workload, slot);
    return pod != NULL && pod->mirror.template_hash == hash;
}

static bool suits_a_node(const struct control_view *view, const struct model_workload *spec)
{
    for (size_t i = 0; i < view->members_count; i++)
        if (place_eligible(spec, view->members[i].record) == PLACE_ELIGIBLE)
            return true;
    return false;
}

static bool has_eligible_node(const struct reconcile_context *ctx,
                              const struct control_workload *workload, uint64_t template_hash)
{
    version_auto_t version = {.spec = NULL};
    if (!version_of_template(ctx->view, workload, template_hash, &version))
        return false;
    ctx->control->run_bytes += parse_cost_bytes(version.body);
    return suits_a_node(ctx->view, version.spec);
}

/* Returns true if a slot that does not serve has waited long enough for its pod, or else for a node
 * for this template. */
static bool has_waited(const struct reconcile_context *ctx, struct control_workload *workload,
                       uint32_t ordinal, const struct slot_assignments *slot,
                       uint64_t template_hash)
{
    if (!slot->started)
        return is_overdue(ctx, workload, ordinal, template_hash);
    const struct instant now = ctx->view->now;
    const wall_ms_t due_wall_ms = slot->kept->created_wall_ms + FAILING_AGE_MS;
    return due_wall_ms <= now.wall_ms ||
           workload_has_reached(ctx, workload, now.boot_ms + (due_wall_ms - now.wall_ms));
}

/* Sets `lacks_repair`, `base_fails` and `is_stalled`. A broken repair blocks all later slots of an
 * ordered set, so the base gets a second chance. It gets no third, because the repair may only be
 * slow. */
static void judge_base(const struct reconcile_context *ctx, struct control_workload *workload,
                       uint32_t ordinal, struct slot_assignments *slot, struct slot_history old)
{
    struct slot_history base = slot_history(workload, ordinal);
    const uint64_t hash = base.template_hash, current = workload->template_hash;
    const bool runs = slot_count_pods(slot, hash) > 0;
    const bool has_failed = base.keeps_next && base.next_hash == current;
    /* A node that restarted may not have seen the base serve in this slot. */
    const bool has_worked = base.has_served || hash == workload->stable.template_hash ||
                            (old.has_served && hash == old.template_hash);
    slot->lacks_repair = workload->spec->in_order && !slot->serves && hash != current &&
                         (runs || has_pending_of(ctx, workload, ordinal, hash)) &&
                         !suits_a_node(ctx->view, workload->spec);
    if (slot->serves) {
        base.failures_count = 0;
    } else if (!has_worked) {
        slot->base_fails = hash != current;
    } else if (!runs && base.failures_count < 2 &&
               !(workload->has_own_data && slot->kept != NULL) &&
               has_waited(ctx, workload, ordinal, slot, current) &&
               has_eligible_node(ctx, workload, hash)) {
        slot->is_stalled = true;
    } else if (hash != current) {
        slot->base_fails = has_failed || ((runs || !slot->started) &&
                                          has_waited(ctx, workload, ordinal, slot, hash));
        if (slot->base_fails && !base.keeps_next && base.failures_count < 2)
            base.failures_count += has_eligible_node(ctx, workload, hash);
    }
    slot_set_history(workload, ordinal, base);
}

/* ---- Proportional scaling */

/* As in Kubernetes, replicas that are added during a rollout are divided like the existing pods. */
static void divide_added(const struct reconcile_context *ctx, struct control_workload *workload,
                         struct workload_view *view)
{
    struct proportion *last = &workload->proportion;
    const struct model_workload *spec = workload->spec;
    uint32_t surge, unavailable;
    if (spec->replicas > last->replicas && last->old_count > 0 && last->new_count > 0 &&
        view->pods.updated > 0 && !spec->paused) {
        const uint64_t total = last->old_count + last->new_count;
        model_strategy_resolve(&spec->strategy, spec->replicas, &surge, &unavailable);
        last->old_max =
            (uint32_t)((((uint64_t)spec->replicas + surge) * last->old_count + total / 2) / total);
        last->until_boot_ms = ctx->view->now.boot_ms + stretched_ms(ctx->view, PROPORTIONAL_MS);
    }
    if (!workload_has_reached(ctx, workload, last->until_boot_ms))
        view->old_max = last->old_max;
    last->replicas = spec->replicas;
    last->new_count = last->old_count = 0;
    for (uint32_t i = 0; i < workload->slots_count; i++) {
        const uint32_t count = slot_count_pods(&view->slots[i], workload->template_hash);
        last->new_count += count;
        last->old_count += view->slots[i].running - count;
    }
}

/* ---- Pods that wait for a node */

static bool may_start_undone(const struct reconcile_context *ctx,
                             const struct control_workload *workload, uint64_t hash)
{
    const struct slot_history undone = {
        .generation = retention_find(ctx->view->store, workload, 0, hash).generation,
        .template_hash = hash};
    return !is_superseded(workload, undone) && may_multiply(ctx, workload, hash);
}

/* Sets `has_pending` and `undone_template`. Only one undone template is considered. */
static void show_pending(const struct reconcile_context *ctx,
                         const struct control_workload *workload, struct slot_assignments *slots)
{
    uint64_t undone = 0;
    bool may_start = false;
    for (struct pending_pod *pod = pending_from(ctx->control, workload->uid, 0);
         pod != NULL && pod->mirror.slot < workload->slots_count; pod = pending_after(pod)) {
        struct slot_assignments *slot = &slots[pod->mirror.slot];
        const uint64_t current = workload->template_hash;
        uint64_t hash = pod->mirror.template_hash;
        if (pod->started_node != 0 || slot->given_up || slot_count_pods(slot, hash) > 0)
            continue;
        slot->has_pending |= hash == current;
        if (hash == current && slot->kept != NULL &&
            slot->kept->created_wall_ms > workload->written_wall_ms)
            hash = slot->kept->template_hash; /* The undone pod has found a node. */
        if (hash == current || (slot->base_template != 0 && slot->base_template != current))
            continue;
        if (undone == 0) {
            undone = hash;
            may_start = may_start_undone(ctx, workload, hash);
        }
        if (may_start && hash == undone)
            slot->undone_template = hash;
    }
}

bool workload_spares_pending(const struct control_workload *workload)
{
    return workload->controller->has_no_rollouts ||
           (workload->spec->strategy.on_delete && !workload->controller->per_node);
}

/* Returns true if an old Pending pod is not admitted, or has a successor. The other side of a
 * partition may have created it, while a newer pod converted the slot's data. */
static bool is_obsolete_pending(const struct reconcile_context *ctx,
                                const struct control_workload *workload, uint32_t ordinal,
                                uint64_t hash)
{
    const struct store *store = ctx->view->store;
    const struct slot_history base = slot_history(workload, ordinal);
    struct admission_record record;
    for (struct pending_pod *pod = pending_from(ctx->control, workload->uid, ordinal);
         pod != NULL && pod->mirror.slot == ordinal; pod = pending_after(pod))
        if (pod->mirror.template_hash == workload->template_hash)
            return true;
    if (workload->has_own_data && base.template_hash != hash &&
        retention_find(store, workload, 0, hash).generation < base.generation)
        return true;
    version_auto_t old = {.spec = NULL};
    if (!admission_is_required(workload) ||
        admission_find_fresh(ctx->control, store, workload, ordinal, hash, &record))
        return false;
    if (!version_newest_of(ctx->view, workload, 0, hash, &old))
        return true;
    /* If only the new template needs admission, the old pod is about to get its record. */
    ctx->control->run_bytes += 3 * parse_cost_bytes(old.body);
    return admission_is_matched(ctx, workload, &old);
}

/* Sets `spared_template`. */
static void spare_pending(const struct reconcile_context *ctx,
                          const struct control_workload *workload, struct slot_assignments *slots)
{
    uint64_t hashes[SPARED_TEMPLATES_MAX];
    bool may_start[SPARED_TEMPLATES_MAX];
    size_t count = 0;
    for (struct pending_pod *pod = pending_from(ctx->control, workload->uid, 0);
         pod != NULL && pod->mirror.slot < workload->slots_count; pod = pending_after(pod)) {
        struct slot_assignments *slot = &slots[pod->mirror.slot];
        const uint64_t hash = pod->mirror.template_hash;
        size_t at = 0;
        if (hash == workload->template_hash || pod->started_node != 0 || slot->kept != NULL ||
            slot->given_up || is_obsolete_pending(ctx, workload, (uint32_t)pod->mirror.slot, hash))
            continue;
        while (at < count && hashes[at] != hash)
            at++;
        if (at == count && count < SPARED_TEMPLATES_MAX) {
            hashes[count] = hash;
            may_start[count++] = may_multiply(ctx, workload, hash);
        }
        if (at < count && may_start[at])
            slot->spared_template = hash;
    }
}

/* ---- Entry points */

void bases_update(const struct reconcile_context *ctx, struct control_workload *workload,
                  struct workload_view *view)
{
    struct slot_assignments *slots = view->slots + view->first;
    uint64_t stored_hash = workload->template_hash, missing_hash = 0;
    for (uint32_t i = 0; i < workload->slots_count; i++)
        slot_set_history(workload, i, observe_slot(ctx, workload, i, &slots[i]));
    if (workload->controller->per_node)
        slots->has_pending =
            has_pending_of(ctx, workload, ctx->control->config.node, workload->template_hash);
    if (workload_spares_pending(workload))
        spare_pending(ctx, workload, slots);
    if (!workload->controller->keeps_templates)
        return;
    const struct slot_history old = best_old_base(workload);
    /* Only an edited workload stores its stable template, so restarts may have lost the first one.
     * With the lowest generation, this substitute supersedes nothing. */
    if (workload->stable.template_hash == 0 && old.has_served && ctx->view->may_heal &&
        !workload->has_own_data)
        workload->stable =
            (struct slot_history){.generation = 1, .template_hash = old.template_hash};
    inherit_bases(ctx, workload, slots, old);
    if (!workload->controller->has_stable_names)
        divide_added(ctx, workload, view);
    for (uint32_t i = 0; i < workload->slots_count; i++) {
        const struct slot_history base = slot_history(workload, i);
        const uint64_t hash = base.template_hash;
        const bool runs = slot_count_pods(&slots[i], hash) > 0;
        if (slots[i].given_up || hash == 0)
            continue;
        if (!runs && hash != stored_hash && hash != missing_hash)
            *(version_is_stored(ctx->view, workload, (struct slot_history){.template_hash = hash})
                  ? &stored_hash
                  : &missing_hash) = hash;
        slots[i].base_template = runs || hash == stored_hash ? hash : 0;
        slots[i].next_template = base.next_hash;
        slots[i].base_has_served = base.has_served;
        if (workload->controller->has_stable_names)
            judge_base(ctx, workload, i, &slots[i], old);
    }
    if (!workload->controller->has_stable_names)
        show_pending(ctx, workload, slots);
}

void bases_note_actions(const struct reconcile_context *ctx, struct control_workload *workload,
                        const struct workload_view *view, const struct slot_action *actions)
{
    const uint64_t current = workload->template_hash;
    bool has_old_base = false, all_have_served = true;
    bool wants_old = view->pods.updated < view->pods.active;
    if (!workload->controller->keeps_templates)
        return;
    for (uint32_t i = 0; i < workload->slots_count; i++) {
        struct slot_history base = slot_history(workload, i);
        if (view->slots[i].given_up)
            continue;
        has_old_base |= base.template_hash != 0 && base.template_hash != current;
        all_have_served &= base.template_hash == current && base.has_served;
        wants_old |= actions[i].base != 0 || actions[i].target != current;
        base.next_hash = actions[i].target != base.template_hash ? actions[i].target : 0;
        base.keeps_next = view->slots[i].base_fails;
        if (base.template_hash != 0 && (!view->spec->paused || view->spec->strategy.recreate ||
                                        actions[i].target == base.template_hash))
            slot_set_history(workload, i, base);
    }
    workload->is_rolling |= has_old_base;
    workload->was_edited |= has_old_base || (workload->stable.template_hash != 0 &&
                                             workload->stable.template_hash != current);
    if (!ctx->view->may_heal && (!rollout_complete(view) || view->spec->replicas == 0))
        return;
    /* A node that knows of no old pod may just have missed it, so that alone ends no rollout. */
    const bool is_certain =
        rollout_complete(view) || workload->was_empty ||
        (workload->is_rolling && (all_have_served || view->spec->strategy.recreate) &&
         !workload->controller->has_stable_names);
    workload->was_empty = view->spec->replicas == 0;
    if (wants_old || !is_certain || view->spec->paused)
        return;
    if (workload->is_rolling || workload->stable.template_hash != current)
        workload->stable =
            (struct slot_history){.generation = workload->generation, .template_hash = current};
    workload->is_rolling = false;
}
