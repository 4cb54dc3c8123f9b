#include "src/core/controllers/templates/template_retention.h"

#include "base/array.h"
#include "base/bytes.h"
#include "base/hash.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "controllers/changes.h"
#include "model/object/finalizers.h"
#include "src/core/controllers/admission/records.h"
#include "src/core/controllers/state/members.h"
#include "src/core/controllers/state/slot_history.h"
#include "src/core/controllers/state/workloads.h"

/* How much longer each successive node waits before it writes a missing record. */
#define SAVE_TURN_MS 300
/* The pods of a deleted workload that stop within this time cause no write. */
#define SAVE_DELETED_MS 5000
#define SAVE_RETRY_MS   10000
/* How long a saved template must be unused. Its assignments may still be on their way. */
#define COLLECT_MS 30000
/* How often a node checks that the writer of a template that it does not use is still alive. */
#define COLLECT_RECHECK_MS 600000
/* Further templates are found only in the store's history. */
#define OLD_TEMPLATES_MAX 256
#define COPIES_BYTES_MAX  ((size_t)32 << 20)

struct old_template {
    struct old_template *next;
    uint8_t workload_uid[16]; /* Set only in `control.displaced`. */
    uint64_t template_hash;
    uint64_t generation; /* Of `copy`; 0 if that is empty. */
    struct buf copy;
    uint64_t searched; /* The `history_stamp` when the history was last searched, or 0. */
    bool is_used;
    uint64_t used_generation;                /* The largest that any use names. */
    boot_ms_t save_boot_ms, collect_boot_ms; /* 0 if not planned. */
};

/* ---- Local copies */

/* Returns NULL if the workload has too many. */
static struct old_template *ensure_old(struct control_workload *workload, uint64_t template_hash)
{
    struct old_template **link = &workload->old_templates;
    size_t count = 0;
    for (; *link != NULL && (*link)->template_hash != template_hash; link = &(*link)->next)
        count++;
    if (*link == NULL && count < OLD_TEMPLATES_MAX) {
        *link = MEM_NEW(struct old_template);
        (*link)->template_hash = template_hash;
    }
    return *link;
}

static struct saved_template copy_in(const struct old_template *old)
{
    return (struct saved_template){.template_hash = old->template_hash,
                                   .generation = old->generation,
                                   .body = bytes_of_buf(&old->copy)};
}

static void drop_copy(struct control *control, struct old_template *old)
{
    control->copies_bytes -= old->copy.size_bytes;
    buf_fini(&old->copy);
    old->copy = BUF_INIT;
    old->generation = old->save_boot_ms = 0;
}

/* Keeps the newer of the two versions. Returns false if there is no room. */
static bool keep_copy(struct control *control, struct old_template *old,
                      struct saved_template version)
{
    if (version.generation <= old->generation)
        return true;
    if (control->copies_bytes + version.body.size_bytes > COPIES_BYTES_MAX)
        return false;
    drop_copy(control, old);
    buf_append_bytes(&old->copy, version.body);
    old->generation = version.generation;
    control->copies_bytes += old->copy.size_bytes;
    return true;
}

static void unlink_old(struct control *control, struct old_template **link)
{
    struct old_template *old = *link;
    *link = old->next;
    drop_copy(control, old);
    mem_free(old);
}

void retention_free(struct control *control, struct control_workload *workload)
{
    while (workload->old_templates != NULL)
        unlink_old(control, &workload->old_templates);
}

/* Keeps a copy of a workload version or template record that the store is replacing, because pods
 * may still need its template. A version that this node never loaded is skipped: it has no pod
 * here, and the nodes that did load it keep copies. */
void control_queue_displaced(struct control *control, const struct store *store,
                             const struct store_object *before, const struct control_output *output)
{
    uint8_t uid[16];
    const bool is_record = control_template_owner(before->key, uid);
    const struct control_workload *workload = workload_find(control, is_record ? uid : before->uid);
    if (workload == NULL || workload->is_mirror || store_is_quarantined(store, &before->version))
        return;
    struct saved_template version = {.template_hash = workload->template_hash,
                                     .generation = workload->generation,
                                     .body = before->body};
    if (records_workload_of(before->key, uid)) {
        records_rewrite(control, store, workload, before, output);
        return;
    }
    if (is_record)
        version = saved_read(before);
    else if (!workload_has_loaded(workload, before))
        return;
    struct old_template *old = MEM_NEW(struct old_template);
    *old =
        (struct old_template){.next = control->displaced, .template_hash = version.template_hash};
    ARRAY_COPY(old->workload_uid, workload->uid);
    (void)keep_copy(control, old, version);
    control->displaced = old;
}

void retention_take_displaced(struct control *control)
{
    while (control->displaced != NULL) {
        const struct old_template *displaced = control->displaced;
        struct control_workload *workload = workload_find(control, displaced->workload_uid);
        struct old_template *old =
            workload != NULL ? ensure_old(workload, displaced->template_hash) : NULL;
        if (old != NULL) {
            old->searched = 0;
            (void)keep_copy(control, old, copy_in(displaced));
        }
        unlink_old(control, &control->displaced);
    }
}

/* ---- Lookups */

static bool add_to_stamp(void *context, const struct store_object *object)
{
    *(uint64_t *)context = hash64_pair(*(uint64_t *)context, object->version.hlc);
    return true;
}

/* Returns a nonzero value that changes with the workload's history. */
static uint64_t history_stamp(const struct store *store, const struct control_workload *workload)
{
    uint64_t stamp = 0;
    store_each_version(store, workload->key, add_to_stamp, &stamp);
    return stamp | 1;
}

struct template_search {
    const struct control_workload *workload;
    uint64_t generation, template_hash;
    struct saved_template found;
    size_t cost_bytes;
};

static bool skip_other_template(void *context, const struct store_object *object)
{
    struct template_search *search = context;
    if (object->version.hlc < search->generation ||
        !ARRAY_EQUAL(object->uid, search->workload->uid) || MODEL_WORKLOAD_OF(object) == NULL)
        return true;
    search->cost_bytes += object->body.size_bytes;
    if (MODEL_WORKLOAD_OF(object)->template_hash == search->template_hash)
        search->found = (struct saved_template){.template_hash = search->template_hash,
                                                .generation = object->version.hlc,
                                                .body = object->body};
    return search->found.generation == 0;
}

struct saved_template retention_find(const struct store *store,
                                     const struct control_workload *workload, uint64_t generation,
                                     uint64_t template_hash)
{
    struct template_search search = {
        .workload = workload, .generation = generation, .template_hash = template_hash};
    const struct store_object *newest = workload_object(store, workload);
    if (newest != NULL && !workload_has_loaded(workload, newest) &&
        !skip_other_template(&search, newest))
        return search.found;
    const struct old_template *old = workload->old_templates;
    while (old != NULL && old->template_hash != template_hash)
        old = old->next;
    struct saved_template best =
        saved_read(store_object(store, saved_template_key(workload, template_hash).text));
    if (old != NULL && old->generation > best.generation)
        best = copy_in(old);
    if (best.generation != 0 && best.generation >= generation)
        return best;
    if (old == NULL || old->searched != history_stamp(store, workload))
        store_each_version(store, workload->key, skip_other_template, &search);
    return search.found;
}

/* ---- Which templates are in use */

static void use_template(struct control_workload *workload, uint64_t generation,
                         uint64_t template_hash)
{
    if (template_hash == 0 || (workload->spec_valid && template_hash == workload->template_hash))
        return;
    struct old_template *old = ensure_old(workload, template_hash);
    if (old == NULL)
        return;
    old->is_used = true;
    old->used_generation = max_u64(old->used_generation, generation);
}

/* Lists everything that can name a template. */
static void mark_templates_in_use(const struct reconcile_context *ctx,
                                  struct control_workload *workload)
{
    STORE_BRIEFS_FOREACH (assignment, ctx->view->store, .workload_uid = workload->uid)
        use_template(workload, assignment->object_generation, assignment->template_hash);
    if (workload->deleted)
        return;
    for (struct pending_pod *pod = pending_from(ctx->control, workload->uid, 0); pod != NULL;
         pod = pending_after(pod))
        use_template(workload, 0, pod->mirror.template_hash);
    for (uint32_t i = 0; i < workload->slots_count; i++) {
        if (!workload_has_slot(workload, i))
            continue;
        const struct slot_history history = slot_history(workload, i);
        use_template(workload, history.generation, history.template_hash);
    }
    if (workload->recorded == NULL || !workload->controller->keeps_templates)
        return;
    const struct replica_plan *plan = &workload->recorded->plan;
    for (uint32_t i = 0; i < plan->templates_count; i++)
        if (plan_count(plan, i) > 0)
            use_template(workload, 0, plan->templates[i]);
    use_template(workload, plan->stable_generation, plan->stable_template);
}

/* ---- Saving and collecting */

/* Returns true if the garbage collector would delete the record again. */
static bool would_be_garbage(const struct store *store, const struct control_workload *workload,
                             const char *key)
{
    const struct store_object *object = workload_object(store, workload);
    return (object == NULL || model_deletion_of(object->body).marked) &&
           !saved_awaits_pods(store, key);
}

/* Returns how long this node waits before it writes the record of an old template. Nodes take turns
 * in the order of the workload's preference list. The node that accepted the edit writes at once,
 * so that the edit and the record reach its disk together. */
static uint64_t save_delay_ms(const struct reconcile_context *ctx,
                              const struct control_workload *workload, const char *key)
{
    struct store_object identity = {.key = workload->key};
    if (workload->writer == ctx->control->config.node &&
        store_last_deletion(ctx->view->store, key) < workload->hlc)
        return 0;
    ARRAY_COPY(identity.uid, workload->uid);
    return (workload->deleted ? SAVE_DELETED_MS : 0) +
           stretched_ms(ctx->view, (uint64_t)SAVE_TURN_MS * (1 + object_rank(ctx, &identity)));
}

static void save_in_turn(const struct reconcile_context *ctx, struct control_workload *workload,
                         const char *key, struct old_template *old)
{
    const struct store *store = ctx->view->store;
    const boot_ms_t now_boot_ms = ctx->view->now.boot_ms;
    const struct saved_template version = copy_in(old);
    /* Write no record for a deleted workload that has no tombstone, because garbage collection
     * would never delete that record. */
    if (would_be_garbage(store, workload, key) ||
        (workload->deleted && !store_is_deleted(store, workload->key, workload->uid)))
        return;
    if (old->save_boot_ms == 0)
        old->save_boot_ms = now_boot_ms + save_delay_ms(ctx, workload, key);
    if (now_boot_ms >= old->save_boot_ms)
        old->save_boot_ms =
            saved_write(ctx, workload, key, &version) ? 0 : now_boot_ms + SAVE_RETRY_MS;
    if (old->save_boot_ms != 0)
        workload_schedule(ctx->control, workload, old->save_boot_ms);
}

static void keep_used(const struct reconcile_context *ctx, struct control_workload *workload,
                      struct old_template *old)
{
    const struct store *store = ctx->view->store;
    const struct saved_key key = saved_template_key(workload, old->template_hash);
    const uint64_t saved_generation = saved_read(store_object(store, key.text)).generation;
    const uint64_t known = max_u64(saved_generation, old->generation);
    old->collect_boot_ms = 0;
    if ((known == 0 || known < old->used_generation) &&
        old->searched != history_stamp(store, workload)) {
        struct template_search search = {.workload = workload, .template_hash = old->template_hash};
        store_each_version(store, workload->key, skip_other_template, &search);
        ctx->control->run_bytes += search.cost_bytes;
        if (keep_copy(ctx->control, old, search.found))
            old->searched = history_stamp(store, workload);
    }
    if (old->generation > saved_generation)
        save_in_turn(ctx, workload, key.text, old);
    else
        drop_copy(ctx->control, old);
}

/* Deletes the record of an old template that is no longer in use. Returns true if nothing remains
 * to be done.
 *
 * Nodes can disagree about which templates are in use. While the node that wrote the record is
 * alive, only that node deletes it, so that no two nodes take turns deleting and restoring it. */
static bool collect_unused(const struct reconcile_context *ctx, struct control_workload *workload,
                           struct old_template *old)
{
    const struct control_view *view = ctx->view;
    const struct saved_key key = saved_template_key(workload, old->template_hash);
    const uint64_t writer = saved_read(store_object(view->store, key.text)).writer;
    if (writer == 0 || workload->deleted)
        return true;
    drop_copy(ctx->control, old);
    old->searched = 0;
    if (old->collect_boot_ms == 0 || !view->may_heal)
        old->collect_boot_ms = view->now.boot_ms + COLLECT_MS;
    if (!workload_reached_or_schedule(ctx, workload, old->collect_boot_ms))
        return false;
    const bool collects = member_of(view, writer) != NULL ? writer == ctx->control->config.node
                                                          : coordinates(ctx, workload->uid);
    if (collects && saved_write(ctx, workload, key.text, NULL))
        return true;
    workload_schedule(ctx->control, workload, view->now.boot_ms + COLLECT_RECHECK_MS);
    return false;
}

void retention_reconcile(const struct reconcile_context *ctx, struct control_workload *workload)
{
    buf_auto_t hashes = BUF_INIT;
    const size_t run_bytes = ctx->control->run_bytes;
    if (workload->is_mirror || (!workload->spec_valid && !workload->deleted))
        return;
    for (struct old_template *old = workload->old_templates; old != NULL; old = old->next) {
        old->is_used = false;
        old->used_generation = 0;
    }
    mark_templates_in_use(ctx, workload);
    saved_list(ctx->view->store, workload, &hashes);
    for (size_t i = 0; i < hashes.size_bytes / sizeof(uint64_t); i++)
        (void)ensure_old(workload, ((const uint64_t *)(const void *)hashes.data)[i]);
    for (struct old_template **link = &workload->old_templates; *link != NULL;) {
        if (workload_must_pause(ctx, workload, run_bytes))
            break;
        if ((*link)->is_used)
            keep_used(ctx, workload, *link);
        if (!(*link)->is_used && collect_unused(ctx, workload, *link))
            unlink_old(ctx->control, link);
        else
            link = &(*link)->next;
    }
}
