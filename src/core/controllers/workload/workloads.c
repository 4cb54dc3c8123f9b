#include <string.h>

#include "base/assert.h"
#include "base/memory.h"
#include "control_internal.h"
#include "model/object/owner.h"
#include "model/object/scale_decision.h"
#include "scheduling/scheduling.h"

/* Delay per unit of the UID's first byte, which staggers the workloads with affinity rules over one
 * second. */
#define WITH_RULES_SPREAD_MS 4
/* The work budget for one placement attempt is the object's size divided by ATTEMPT_SHARE, plus
 * ATTEMPT_BYTES_MIN for the resulting assignment or decline. */
#define ATTEMPT_SHARE     32
#define ATTEMPT_BYTES_MIN 256

static int compare_uids(const struct control_workload *a, const struct control_workload *b)
{
    return memcmp(a->uid, b->uid, sizeof(a->uid));
}

static int compare_names(const struct control_workload *a, const struct control_workload *b)
{
    int order = strcmp(a->key, b->key);
    return order != 0 ? order : compare_uids(a, b);
}

static int compare_due(const struct control_workload *a, const struct control_workload *b)
{
    if (a->due_boot_ms != b->due_boot_ms)
        return a->due_boot_ms < b->due_boot_ms ? -1 : 1;
    return compare_uids(a, b);
}

TREE_GENERATE(control_workloads, control_workload, by_uid, compare_uids)
TREE_GENERATE(control_names, control_workload, by_key, compare_names)
TREE_GENERATE(control_due, control_workload, by_due, compare_due)

struct control_workload *workload_find(const struct control *control, const uint8_t uid[static 16])
{
    struct control_workload key;
    struct control_workloads workloads =
        control->workloads; /* Copy the head to drop const; RB_FIND only reads. */
    memcpy(key.uid, uid, sizeof(key.uid));
    return RB_FIND(control_workloads, &workloads, &key);
}

void workload_schedule(struct control *control, struct control_workload *workload,
                       boot_ms_t boot_ms)
{
    if (boot_ms >= workload->due_boot_ms)
        return;
    workload_unschedule(control, workload);
    workload->due_boot_ms = boot_ms;
    RB_INSERT(control_due, &control->due, workload);
}

bool workload_must_pause(const struct reconcile_context *ctx, struct control_workload *workload,
                         size_t run_bytes_before)
{
    if (ctx->control->run_bytes - run_bytes_before <= RUN_BYTES_MAX)
        return false;
    workload_schedule(ctx->control, workload, ctx->view->now.boot_ms + SLOTS_PAUSE_MS);
    return true;
}

void workload_unschedule(struct control *control, struct control_workload *workload)
{
    if (workload->due_boot_ms != BOOT_MS_NEVER)
        RB_REMOVE(control_due, &control->due, workload);
    workload->due_boot_ms = BOOT_MS_NEVER;
}

struct control_workload *workloads_next_due(const struct control *control)
{
    struct control_due due = control->due;
    return RB_MIN(control_due, &due);
}

uint64_t workloads_unsettled_slots(const struct control *control)
{
    uint64_t count = 0;
    struct control_workload *workload = NULL;
    struct control_workloads workloads = control->workloads;
    RB_FOREACH (workload, control_workloads, &workloads)
        if (!workload->settled)
            count += workload->slots_count;
    return count;
}

void workloads_schedule_unsettled(struct control *control, boot_ms_t boot_ms)
{
    struct control_workload *workload = NULL;
    RB_FOREACH (workload, control_workloads, &control->workloads)
        if (!workload->settled)
            workload_schedule(control, workload, boot_ms);
        else if (workload->has_rules) /* Not urgent, so stagger these reconciliations. */
            workload_schedule(control, workload,
                              boot_ms + (boot_ms_t)WITH_RULES_SPREAD_MS * workload->uid[0]);
}

struct control_workload *workloads_from(const struct control *control, const char *key)
{
    struct control_workload first = {.uid = {0}};
    struct control_names names = control->names;
    memcpy(&first.key, &key, sizeof(first.key)); /* Drops const; the search does not write. */
    return RB_NFIND(control_names, &names, &first);
}

void workloads_schedule_by_key(struct control *control, const char *key, boot_ms_t boot_ms)
{
    struct control_workload *workload = workloads_from(control, key);
    for (; workload != NULL && strcmp(workload->key, key) == 0;
         workload = RB_NEXT(control_names, &control->names, workload))
        workload_schedule(control, workload, boot_ms);
}

struct control_workload *workloads_first(const struct control *control)
{
    struct control_names names = control->names;
    return RB_MIN(control_names, &names);
}

struct control_workload *workloads_after(const struct control_workload *workload)
{
    struct control_workload *next = NULL;
    memcpy(&next, &workload, sizeof(next)); /* Drops const; RB_NEXT does not write. */
    return RB_NEXT(control_names, NULL, next);
}

struct control_workload *workloads_from_uid(const struct control *control,
                                            const uint8_t uid[static 16])
{
    struct control_workload key;
    struct control_workloads workloads = control->workloads;
    memcpy(key.uid, uid, sizeof(key.uid));
    return RB_NFIND(control_workloads, &workloads, &key);
}

struct control_workload *workloads_after_uid(const struct control_workload *workload)
{
    struct control_workload *next = NULL;
    memcpy(&next, &workload, sizeof(next)); /* Drops const; RB_NEXT does not write. */
    return RB_NEXT(control_workloads, NULL, next);
}

struct holder_search {
    uint64_t node; /* A node with a pod of the workload; 0 if none. */
};

static bool find_holder(void *context, const struct store_assignment_brief *assignment)
{
    struct holder_search *search = context;
    const struct pod_info pod_info = pod_info_of(assignment);
    if (!pod_info_is_finished(&pod_info))
        search->node = assignment->node;
    return search->node == 0;
}

uint64_t workload_holder(const struct control_view *view, const struct control_workload *workload)
{
    struct holder_search search = {.node = 0};
    store_each_assignment_brief_of(view->store, workload->uid, find_holder, &search);
    return search.node;
}

uint64_t workload_predecessor_holder(const struct control *control, const struct control_view *view,
                                     const struct control_workload *workload)
{
    struct control_workload *other = workloads_from(control, workload->key);
    uint64_t node = 0;
    for (; other != NULL && node == 0 && strcmp(other->key, workload->key) == 0;
         other = RB_NEXT(control_names, NULL, other))
        if (other != workload && other->deleted)
            node = workload_holder(view, other);
    return node;
}

void workloads_capacity_freed(struct control *control, boot_ms_t boot_ms)
{
    struct control_workload *workload = NULL;
    RB_FOREACH (workload, control_workloads, &control->workloads)
        if (vacancies_trim(workload) || (!workload->settled && workload_has_pods(workload)))
            workload_schedule(control, workload, boot_ms);
}

struct control_workload *workload_ensure(struct control *control, const uint8_t uid[static 16],
                                         const char *key)
{
    struct control_workload *workload = workload_find(control, uid);
    if (workload != NULL)
        return workload;
    workload = MEM_NEW(struct control_workload);
    memcpy(workload->uid, uid, sizeof(workload->uid));
    workload->key = mem_strdup(key);
    workload->controller = controller_of(key);
    workload->leased = workload->controller->leased;
    workload->due_boot_ms = BOOT_MS_NEVER;
    RB_INIT(&workload->pods);
    ASSERT(RB_INSERT(control_workloads, &control->workloads, workload) == NULL);
    ASSERT(RB_INSERT(control_names, &control->names, workload) == NULL);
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
    affinity_note_spec(control, workload, NULL);
    if (workload->spec == NULL)
        return;
    model_workload_fini(workload->spec);
    mem_free(workload->spec);
    workload->spec = NULL;
}

void workload_free(struct control *control, struct control_workload *workload)
{
    ASSERT(!workload_has_pods(workload));
    RB_REMOVE(control_workloads, &control->workloads, workload);
    RB_REMOVE(control_names, &control->names, workload);
    workload_unschedule(control, workload);
    free_spec(control, workload);
    run_free(workload);
    waiting_free(control, &workload->waiting_pods);
    admission_free(workload);
    affinity_free_labels(workload);
    mem_free(workload->slots);
    mem_free(workload->vacant_since_boot_ms);
    mem_free(workload->histories);
    mem_free(workload->offers);
    mem_free(workload->cron_lease);
    mem_free(workload->key);
    mem_free(workload);
}

void workload_allocate_slots(struct control_workload *workload, uint32_t count)
{
    uint32_t allocated_before = workload->slots_allocated_count;
    ASSERT(count <= SLOTS_MAX);
    if (count <= allocated_before)
        return;
    workload->slots = mem_realloc(workload->slots, count, sizeof(*workload->slots));
    for (uint32_t i = allocated_before; i < count; i++)
        workload->slots[i] = (struct control_slot){.history = 0};
    workload->slots_allocated_count = count;
    vacancies_resize(workload, allocated_before);
}

/* Changes the slot count. A slot that is removed and added again forgets its template. It keeps its
 * generation, so that it never runs an older version. */
static void resize_slots(struct control_workload *workload, uint32_t slots_count)
{
    workload_allocate_slots(workload, slots_count);
    for (uint32_t i = workload->slots_count; i < slots_count; i++) {
        slot_set_vacant_since(workload, i, BOOT_MS_NEVER);
        workload->slots[i].was_assigned = false;
        slot_set_history(workload, i,
                         (struct slot_history){.generation = slot_history(workload, i).generation});
    }
    workload->slots_count = slots_count;
}

static bool note_ordinal(void *context, const struct store_assignment_brief *assignment)
{
    uint32_t *slots_count = context;
    if (assignment->ordinal >= *slots_count && assignment->ordinal < SLOTS_MAX)
        *slots_count = assignment->ordinal + 1;
    return true;
}

void workload_update_slot_count(const struct reconcile_context *ctx,
                                struct control_workload *workload)
{
    bool runs_to_completion = workload->spec->terminating;
    uint32_t slots_count = runs_to_completion ? 0 : workload->controller->slots(workload->spec);
    if (workload->controller->wants != NULL && !runs_to_completion)
        store_each_assignment_brief_of(ctx->view->store, workload->uid, note_ordinal, &slots_count);
    if (!runs_to_completion)
        slots_count = adopted_limit_slots(ctx, workload, slots_count);
    if (slots_count > SLOTS_MAX)
        slots_count = SLOTS_MAX;
    if (slots_count == workload->slots_count)
        return;
    offers_forget(workload, NULL);
    resize_slots(workload, slots_count);
}

/* Returns the body of the workload's ScaleDecision; empty if it has none. */
static struct bytes decision_of(const struct store *store, const char *key)
{
    char decision[MODEL_KEY_TEXT_BYTES_MAX];
    const struct store_object *object =
        model_decision_key(key, decision) ? store_object(store, decision) : NULL;
    return object != NULL ? object->body : (struct bytes){.data = NULL};
}

void workload_apply_autoscaling(const struct store *store, const char *key,
                                struct model_workload *spec)
{
    spec->replicas = model_decided_replicas(decision_of(store, key), spec->replicas);
}

void workloads_rescaled(struct control *control, const char *key, boot_ms_t boot_ms)
{
    struct control_workload *workload = workloads_from(control, key);
    for (; workload != NULL && strcmp(workload->key, key) == 0;
         workload = RB_NEXT(control_names, &control->names, workload)) {
        workload->rescaled = true;
        workload_schedule(control, workload, boot_ms);
    }
}

static void decode_spec(const struct reconcile_context *ctx, struct control_workload *workload,
                        struct bytes body)
{
    struct error error = ERROR_INIT;
    struct model_workload spec;
    free_spec(ctx->control, workload);
    ctx->control->run_bytes += body.size_bytes;
    workload->attempt_bytes = (uint32_t)(ATTEMPT_BYTES_MIN + body.size_bytes / ATTEMPT_SHARE);
    workload->spec_valid = model_workload_decode(body, &spec, &error) == 0;
    if (!workload->spec_valid)
        return;
    workload->spec = MEM_NEW(struct model_workload);
    *workload->spec = spec;
    workload->template_hash = spec.template_hash;
    (void)admission_refresh(ctx, workload, body);
    admission_mutate_spec(ctx, workload, body);
    workload_apply_autoscaling(ctx->view->store, workload->key, workload->spec);
    workload->warm_node = model_decided_node(decision_of(ctx->view->store, workload->key));
    workload->terminating = spec.terminating;
    mirrors_note_spec(workload, body);
    adopted_note_spec(ctx, workload, body);
    workload->once.applies = workload->controller->runs_once && !workload->is_mirror &&
                             spec.restart_policy == MODEL_RESTART_NEVER;
    unreachable_note_spec(ctx->control, workload);
    leases_note_spec(ctx, workload, body);
    affinity_note_spec(ctx->control, workload, workload->spec);
    priority_take(ctx->control, ctx->view->store, workload);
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
    workload->hooks_epoch = 0;
    decode_spec(ctx, workload, object->body);
    workload->rescaled = false;
    workload->hlc = object->version.hlc;
    workload->writer = object->version.node;
    workload->written_wall_ms =
        store_written_wall_ms(ctx->view->store, ctx->view->now, object->version.hlc);
    /* Use the version's HLC, which always increases, as a slot requires. metadata.generation can
     * decrease when a concurrent edit wins (docs/adr/0006). */
    workload->generation = object->version.hlc;
    if (!workload->spec_valid)
        return;
    workload_update_slot_count(ctx, workload);
    offers_forget(workload, NULL);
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
    if (object == NULL || memcmp(object->uid, workload->uid, sizeof(workload->uid)) != 0 ||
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
    const struct store_object *object =
        workload->frozen ? NULL : store_object_by_uid(store, workload->uid);
    bool was_known = workload->deleted || workload->hlc != 0;
    workload->deleted = object == NULL && !workload->frozen &&
                        (was_known || store_name_known(store, workload->key));
    store_enter(store, workload->key);
    if (object == NULL) {
        free_spec(control, workload);
        workload->spec_valid = false;
        workload->hlc = 0; /* Forces a reload if the object reappears. */
    } else if (!is_known(workload, &object->version) || workload->rescaled) {
        take_version(ctx, workload, object);
    } else if (workload->spec_valid &&
               (workload->spec == NULL || admission_refresh(ctx, workload, object->body))) {
        decode_spec(ctx, workload, object->body);
    }
    store_leave(store);
    remove_from_idle(control, workload);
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
