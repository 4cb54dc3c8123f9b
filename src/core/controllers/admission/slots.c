/* Decides which slots may get a pod, from replicated state alone. */
#include "admission.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "control_internal.h"
#include "model/pod/admitted.h"

/* ---- Matching */

void admission_key_changed(struct control *control, const char *key, boot_ms_t now_boot_ms)
{
    uint8_t uid[16];
    hooks_key_changed(control, key, now_boot_ms);
    struct control_workload *workload =
        records_workload_of(key, uid) ? workload_find(control, uid) : NULL;
    if (workload == NULL)
        return;
    if (workload->admission == NULL)
        workload->admission = MEM_NEW(struct workload_admission);
    workload->admission->has_changed = true;
    workload->admission->waiting_boot_ms = 0;
    control_assignments_changed(control, uid, now_boot_ms);
}

bool admission_is_required(const struct control_workload *workload)
{
    return workload->admission != NULL && workload->admission->is_matched;
}

static bool is_matched(const struct reconcile_context *ctx, const struct control_workload *workload,
                       const struct version *version)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    struct hooks *hooks = &ctx->control->hooks;
    if (workload->controller == &controller_pod)
        return false;
    if (model_admitted_is_gated(version->body))
        return true;
    if (!hooks_exist(hooks, ctx->view->store, &model_kind_pod))
        return false;
    json_t *pod = admitter_build_pod(ctx, workload, version, 0, workload->uid, key);
    json_t *sibling = admitter_build_pod(ctx, workload, version, 1, workload->uid, key);
    bool matches =
        pod == NULL || hooks_match(hooks, ctx->view->store, &model_kind_pod, pod, sibling);
    json_decref(pod);
    json_decref(sibling);
    return matches;
}

/* A paused rollout refills a slot with its previous template. An edit that takes the current
 * template out of a hook's selectors must not let such a pod evade the hook. */
static void match_previous_templates(const struct reconcile_context *ctx,
                                     struct control_workload *workload,
                                     const struct slot_assignments *slots,
                                     const struct slot_action *actions)
{
    uint64_t checked_hash = 0;
    bool matches = false;
    if (workload->admission != NULL
            ? workload->admission->is_template_matched
            : !hooks_exist(&ctx->control->hooks, ctx->view->store, &model_kind_pod))
        return;
    for (uint32_t i = 0; i < workload->slots_count && !matches; i++) {
        const struct slot_history history = slot_history(workload, i);
        struct version version;
        if (slots[i].count > 0 || actions[i].fill != SLOT_FILL_HISTORY ||
            history.template_hash == workload->template_hash ||
            history.template_hash == checked_hash)
            continue;
        if (version_newest_of(ctx->view, workload, history.generation, history.template_hash,
                              &version)) {
            checked_hash = history.template_hash;
            matches = is_matched(ctx, workload, &version);
        }
        version_fini(&version);
    }
    if (matches && workload->admission == NULL)
        workload->admission = MEM_NEW(struct workload_admission);
    if (workload->admission != NULL)
        workload->admission->is_matched = matches;
}

static void note_newest(void *context, struct record_name name)
{
    struct record_name *newest = context;
    if (name.template_hash == newest->template_hash && name.id > newest->id)
        *newest = name;
}

static void note_any(void *context, struct record_name name)
{
    (void)name;
    *(bool *)context = true;
}

/* Finds the record that stands for all pods. Which nodes get a pod of a DaemonSet depends only on
 * its template, as in Kubernetes. */
static void find_representative(const struct store *store, const struct control_workload *workload,
                                struct admission_record *ret_record)
{
    struct record_name newest = {.template_hash = workload->template_hash};
    if (admission_is_required(workload) && !workload->controller->per_node)
        records_each(store, workload, note_newest, &newest);
    if (newest.id == 0 || !records_find(store, workload, newest, ret_record))
        *ret_record = (struct admission_record){.mutation = 0};
}

bool admission_refresh(const struct reconcile_context *ctx, struct control_workload *workload,
                       struct bytes body)
{
    const uint64_t epoch = ctx->control->hooks.epoch + 1;
    const bool is_outdated = workload->hooks_epoch != epoch;
    struct admission_record record;
    if (is_outdated) {
        const struct version version = {.spec = workload->spec, .body = body};
        bool matches = is_matched(ctx, workload, &version), has_records = false;
        if (workload->hooks_epoch == 0 && workload->controller != &controller_pod)
            records_each(ctx->view->store, workload, note_any, &has_records);
        if ((matches || has_records) && workload->admission == NULL)
            workload->admission = MEM_NEW(struct workload_admission);
        if (workload->admission != NULL) {
            workload->admission->is_matched = workload->admission->is_template_matched = matches;
            workload->admission->retry_boot_ms = 0;
            workload->admission->failures_count = 0;
        }
        workload->hooks_epoch = epoch;
    }
    struct workload_admission *state = workload->admission;
    if (state == NULL || (!is_outdated && !state->has_changed))
        return false;
    find_representative(ctx->view->store, workload, &record);
    const bool differs = record.mutation != state->mutation;
    state->has_changed = false;
    state->mutation = record.mutation;
    state->placement = model_admitted_placement(record.mutation != 0 ? record.workload : body);
    return differs;
}

void admission_mutate_spec(const struct reconcile_context *ctx, struct control_workload *workload,
                           struct bytes body)
{
    struct admission_record record;
    struct buf mutated = BUF_INIT;
    struct version version;
    if (workload->admission == NULL || workload->admission->mutation == 0)
        return;
    find_representative(ctx->view->store, workload, &record);
    model_admitted_workload(body, workload->template_hash, model_admitted_template(record.workload),
                            &mutated);
    ctx->control->run_bytes += 2 * mutated.size_bytes;
    if (version_decode(bytes_of_buf(&mutated), 0, &version)) {
        model_workload_fini(workload->spec);
        *workload->spec = version.decoded;
    }
    buf_fini(&mutated);
}

void admission_free(struct control_workload *workload)
{
    if (workload->admission == NULL)
        return;
    mem_free(workload->admission->slots);
    mem_free(workload->admission->condemned);
    mem_free(workload->admission);
    workload->admission = NULL;
}

/* ---- Used and fresh records */

static struct admission_slot *slot_at(struct workload_admission *state, uint32_t ordinal)
{
    if (ordinal >= state->slots_count) {
        state->slots = mem_realloc(state->slots, (size_t)ordinal + 1, sizeof(*state->slots));
        while (state->slots_count <= ordinal)
            state->slots[state->slots_count++] = (struct admission_slot){.used_id = 0};
    }
    return &state->slots[ordinal];
}

void admission_note_start(struct control_workload *workload,
                          const struct wire_assignment *assignment)
{
    if (workload->admission == NULL || assignment->slot.ordinal >= SLOTS_MAX)
        return;
    struct admission_slot *slot = slot_at(workload->admission, assignment->slot.ordinal);
    slot->used_id = assignment->admission > slot->used_id ? assignment->admission : slot->used_id;
}

struct survey {
    const struct reconcile_context *ctx;
    struct control_workload *workload;
    const struct slot_assignments *slots;
    bool is_stale;                  /* The assignments are those of dead nodes. */
    struct slot_history unrecorded; /* The version of the newest pod that has no record. */
};

static bool note_pod(void *context, const struct store_assignment_brief *assignment)
{
    struct survey *survey = context;
    const struct control_workload *workload = survey->workload;
    if (assignment->ordinal >= workload->slots_count ||
        assignment->state == WIRE_ASSIGNMENT_STATE_INTENT ||
        (workload->controller->per_node && assignment->node != survey->ctx->control->config.node))
        return true;
    struct admission_slot *slot = &workload->admission->slots[assignment->ordinal];
    if (assignment->admission == 0 && assignment->object_generation > survey->unrecorded.generation)
        survey->unrecorded = (struct slot_history){.generation = assignment->object_generation,
                                                   .template_hash = assignment->template_hash};
    if (assignment->admission > slot->used_id)
        *slot = (struct admission_slot){.used_id = assignment->admission};
    if (survey->slots[assignment->ordinal].count > 0)
        slot->lost_boot_ms = 0;
    else if (survey->is_stale && assignment->admission == slot->used_id && slot->lost_boot_ms == 0)
        slot->lost_boot_ms = survey->ctx->view->now.boot_ms;
    return true;
}

static void note_pods(const struct reconcile_context *ctx, struct control_workload *workload,
                      const struct slot_assignments *slots)
{
    struct survey survey = {.ctx = ctx, .workload = workload, .slots = slots};
    (void)slot_at(workload->admission, workload->slots_count);
    store_each_assignment_brief_of(ctx->view->store, workload->uid, note_pod, &survey);
    survey.is_stale = true;
    store_each_stale_assignment_brief_of(ctx->view->store, workload->uid, note_pod, &survey);
    /* Once such a pod is gone, the API accepts another template with its hash. */
    const struct slot_history unrecorded = survey.unrecorded;
    struct workload_admission *state = workload->admission;
    struct version version = {.spec = NULL};
    if (unrecorded.generation != 0 && unrecorded.template_hash != state->unrecorded_hash &&
        version_newest_of(ctx->view, workload, unrecorded.generation, unrecorded.template_hash,
                          &version)) {
        state->unrecorded_hash = unrecorded.template_hash;
        model_admitted_digest(version.body, state->unrecorded_digest);
    }
    version_fini(&version);
}

static bool find_fresh(const struct store *store, const struct control_workload *workload,
                       uint32_t ordinal, uint64_t node, uint64_t template_hash,
                       struct admission_record *ret_record)
{
    const struct workload_admission *state = workload->admission;
    const struct record_name name = {template_hash, records_slot(workload, ordinal, node), 0};
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    if (!records_find(store, workload, name, ret_record) ||
        (ordinal < state->slots_count && ret_record->name.id <= state->slots[ordinal].used_id))
        return false;
    return !gates_pod_key(workload, ret_record, ordinal, key) ||
           !mirrors_is_deleted(store, key, ret_record->pod_uid);
}

bool admission_find_fresh(const struct control *control, const struct store *store,
                          const struct control_workload *workload, uint32_t ordinal,
                          uint64_t template_hash, struct admission_record *ret_record)
{
    return find_fresh(store, workload, ordinal, control->config.node, template_hash, ret_record);
}

/* ---- Restricting actions */

enum grant { GRANT_NONE, GRANT_GATED, GRANT_FULL };

static enum grant grant_of(const struct reconcile_context *ctx, struct control_workload *workload,
                           uint32_t ordinal, uint64_t template_hash)
{
    struct admission_record record;
    if (!admission_find_fresh(ctx->control, ctx->view->store, workload, ordinal, template_hash,
                              &record))
        return GRANT_NONE;
    if (record.is_gated)
        gates_reconcile(ctx, workload, ordinal, &record);
    return record.is_gated ? GRANT_GATED : GRANT_FULL;
}

/* A slot that is due for the current template gets its previous one if only that is admitted. It
 * still needs a record for the current one, because the previous pod may fit on no node. */
static enum grant restrict_vacant(const struct reconcile_context *ctx,
                                  struct control_workload *workload, struct slot_action *action,
                                  struct admission_need *need)
{
    const struct slot_history history = slot_history(workload, need->ordinal);
    const bool has_history = history.template_hash != 0 && !workload->controller->per_node &&
                             history.template_hash != workload->template_hash &&
                             version_is_stored(ctx->view, workload, history);
    need->wants_history = has_history && action->fill == SLOT_FILL_HISTORY;
    const enum grant current =
        need->wants_history ? GRANT_NONE
                            : grant_of(ctx, workload, need->ordinal, workload->template_hash);
    const enum grant previous = current == GRANT_NONE && has_history
                                    ? grant_of(ctx, workload, need->ordinal, history.template_hash)
                                    : GRANT_NONE;
    need->has_fallback = previous != GRANT_NONE;
    action->fill = current == GRANT_FULL    ? SLOT_FILL
                   : previous == GRANT_FULL ? SLOT_FILL_HISTORY
                                            : SLOT_FILL_WAIT;
    return need->wants_history ? previous : current;
}

/* A denied replacement does not keep a pod on a node that it must leave. */
static bool is_expelled(const struct reconcile_context *ctx,
                        const struct control_workload *workload,
                        const struct slot_assignments *slot)
{
    return slot->own.present && pod_must_leave_node(ctx->view, workload, workload->spec,
                                                    slot->own.node, slot->own.pod_uid);
}

/* An old pod stays until its replacement is admitted. A gated replacement of the same name cannot
 * be created, and so never loses its gates, until the old pod is gone. */
static enum grant restrict_replacement(const struct reconcile_context *ctx,
                                       struct control_workload *workload, uint32_t ordinal,
                                       const struct slot_assignments *slot,
                                       struct slot_action *action)
{
    const enum grant grant = grant_of(ctx, workload, ordinal, workload->template_hash);
    action->start_first = action->start_first && grant == GRANT_FULL;
    action->stop_first =
        action->stop_first && (grant != GRANT_NONE || is_expelled(ctx, workload, slot));
    return grant;
}

void admission_restrict(const struct reconcile_context *ctx, struct control_workload *workload,
                        const struct slot_assignments *slots, struct slot_action *actions)
{
    match_previous_templates(ctx, workload, slots, actions);
    if (workload->admission != NULL)
        note_pods(ctx, workload, slots);
    if (!admission_is_required(workload))
        return;
    struct admission_need *needs = MEM_NEW_ARRAY(struct admission_need, workload->slots_count + 1);
    size_t needs_count = 0;
    for (uint32_t i = 0; i < workload->slots_count; i++) {
        struct admission_need need = {.ordinal = i, .is_vacant = slots[i].count == 0};
        enum grant grant = GRANT_FULL;
        if (need.is_vacant && actions[i].fill != SLOT_FILL_WAIT)
            grant = restrict_vacant(ctx, workload, &actions[i], &need);
        else if (!need.is_vacant && !slots[i].current && !pod_info_is_finished(&slots[i].best) &&
                 (actions[i].start_first || actions[i].stop_first))
            grant = restrict_replacement(ctx, workload, i, &slots[i], &actions[i]);
        if (grant == GRANT_NONE)
            needs[needs_count++] = need;
    }
    /* Recreate starts no pod while an old one remains, so it stops all of them or none. */
    for (uint32_t i = 0; i < workload->slots_count && workload->spec->strategy.recreate; i++)
        actions[i].stop_first =
            actions[i].stop_first && (needs_count == 0 || is_expelled(ctx, workload, &slots[i]));
    admitter_run(ctx, workload, needs, needs_count);
    mem_free(needs);
}

/* ---- New pods */

/* Returns false if a user has replaced the admitted template by another one with the same hash. */
static bool is_of_template(const struct admission_record *record, struct bytes body)
{
    char digest[MODEL_DIGEST_TEXT_BYTES];
    if (record->digest[0] == '\0')
        return true;
    model_admitted_digest(body, digest);
    return strcmp(digest, record->digest) == 0;
}

bool admission_allows_pod(const struct reconcile_context *ctx, struct control_workload *workload,
                          const struct version *version, uint32_t ordinal,
                          struct admission_record *ret_record, struct version *ret_version)
{
    *ret_record = (struct admission_record){.mutation = 0};
    *ret_version = (struct version){.spec = NULL};
    if (workload->hooks_epoch != ctx->control->hooks.epoch + 1) {
        workload_schedule(ctx->control, workload, ctx->view->now.boot_ms);
        return false;
    }
    if (!admission_is_required(workload))
        return true;
    if (!admission_find_fresh(ctx->control, ctx->view->store, workload, ordinal,
                              version->spec->template_hash, ret_record) ||
        ret_record->is_gated ||
        (ret_record->has_pod && pod_find(ctx->control, ret_record->pod_uid) != NULL))
        return false;
    const struct bytes body = ret_record->mutation != 0 ? ret_record->workload : version->body;
    ctx->control->run_bytes += body.size_bytes;
    return is_of_template(ret_record, body) &&
           version_decode(body, version->generation, ret_version);
}

bool admission_allows_start(const struct store *store, const struct control_workload *workload,
                            const struct wire_assignment *assignment, struct bytes body)
{
    struct admission_record record;
    return assignment->admission == 0 ||
           !records_find(store, workload, records_name_of(workload, assignment), &record) ||
           is_of_template(&record, body);
}

bool admission_slot_version(const struct reconcile_context *ctx,
                            const struct control_workload *workload, uint32_t ordinal,
                            struct version *ret_version)
{
    const struct store_object *object = store_object_by_uid(ctx->view->store, workload->uid);
    struct admission_record record;
    if (!admission_is_required(workload) || workload->controller->per_node || object == NULL)
        return false;
    if (!admission_find_fresh(ctx->control, ctx->view->store, workload, ordinal,
                              workload->template_hash, &record) &&
        (ordinal >= workload->slots_count ||
         !admission_find_fresh(ctx->control, ctx->view->store, workload, ordinal,
                               slot_history(workload, ordinal).template_hash, &record)))
        return false;
    if (record.mutation == workload->admission->mutation)
        return false;
    const struct bytes body = record.mutation != 0 ? record.workload : object->body;
    ctx->control->run_bytes += body.size_bytes;
    return version_decode(body, workload->generation, ret_version);
}

/* ---- What users see */

bool admission_why(const struct control *control, const struct control_view *view,
                   const struct control_workload *workload, uint32_t ordinal, uint64_t node,
                   struct buf *why)
{
    struct admission_record record;
    if (!admission_is_required(workload))
        return false;
    node = node != 0 ? node : control->config.node;
    /* Only a node itself knows which records of a per-node workload it has used. */
    const bool is_fresh =
        node != control->config.node
            ? records_find(view->store, workload,
                           (struct record_name){workload->template_hash, node, 0}, &record)
            : find_fresh(view->store, workload, ordinal, node, workload->template_hash, &record);
    const struct store_object *failure = records_failure(view->store, workload, node);
    if (failure != NULL && (!is_fresh || workload->controller->per_node)) {
        buf_append_text(why, "the pod was not created: ");
        records_failure_message(failure, why);
    } else if (!is_fresh) {
        buf_append_text(why, "waiting for admission webhooks and policies");
    } else if (record.is_gated) {
        buf_append_text(why, "waiting for the pod's schedulingGates to be removed");
    } else {
        return false;
    }
    return true;
}

void admission_status(const struct store *store, const struct control_workload *workload,
                      json_t *status)
{
    const struct store_object *failure =
        admission_is_required(workload) ? records_failure(store, workload, 0) : NULL;
    struct buf message = BUF_INIT;
    if (failure == NULL)
        return;
    records_failure_message(failure, &message);
    (void)status_condition(status, "ReplicaFailure", true, "FailedCreate", buf_text(&message),
                           failure->created_wall_ms);
    buf_fini(&message);
}
