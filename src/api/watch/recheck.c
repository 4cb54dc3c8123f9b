/* Some fields depend on too much to name the objects that a change concerns: the reason why a pod
 * waits can change with every pod in the cluster. Such a change only marks the kind
 * (`changes_mark_kind`). While it is watched, a pass then reports its objects at a fixed rate, and
 * those that differ are logged. Changes during a pass cause one more. */
#include "src/api/watch/recheck.h"

#include "base/memory.h"
#include "base/minmax.h"
#include "base/text.h"
#include "shoal/statuses.h"
#include "src/api/changes/notes.h"

/* With CHANGES_RECHECK_MS, this takes about 1% of the agent's time for each kind. */
#define OBJECTS_PER_SLICE 32

static void recheck_workload(void *context, const char *key, const uint8_t uid[static 16])
{
    change_recheck(context, key);
}

/* The pods of other workloads give a reason only while their node is unreachable. */
static void recheck_pods(void *context, const char *key, const uint8_t uid[static 16])
{
    struct api *api = context;
    const struct store *store = core_store(api->host.core);
    const struct model_kind_info *kind = model_key_kind(key);
    bool is_awaited = false;
    if (kind != NULL && kind->standalone) {
        change_recheck(api, key);
        return;
    }
    STORE_BRIEFS_FOREACH (brief, store, .workload_uid = uid)
        is_awaited |= brief->awaited;
    if (is_awaited)
        STORE_ASSIGNMENTS_FOREACH (assignment, store, .workload_uid = uid)
            if (store_assignment_is_awaited(store, assignment->node, assignment->pod_uid))
                change_recheck_pod(api, assignment);
}

/* Reports the next object after the key `after`, and returns its key, or NULL at the end. Of
 * workloads, it takes only those that wait. All others change only when they are reconciled. */
static const char *recheck_next(struct api *api, const struct model_kind_info *kind,
                                const char *after)
{
    char prefix[MODEL_KEY_TEXT_BYTES_MAX];
    const struct core *core = api->host.core;
    model_key_prefix(kind, NULL, prefix);
    if (kind->standalone)
        return core_next_waiting(core, "", after, recheck_pods, api);
    if (model_kind_is_workload(kind))
        return core_next_waiting(core, prefix, after, recheck_workload, api);
    CORE_OBJECTS_FOREACH (object, core, prefix, .after = after, .is_unverified = true) {
        change_recheck(api, object->key);
        return object->key;
    }
    return NULL;
}

static void run_slice(struct api *api, const struct model_kind_info *kind, struct recheck *recheck)
{
    const char *key = string_or_empty(recheck->after);
    if (recheck->after == NULL)
        recheck->is_marked = false;
    for (int i = 0; i < OBJECTS_PER_SLICE && key != NULL; i++)
        key = recheck_next(api, kind, key);
    char *after = key != NULL ? mem_strdup(key) : NULL;
    mem_free(recheck->after);
    recheck->after = after;
    recheck->due_boot_ms = api_now(api).boot_ms + CHANGES_RECHECK_MS;
}

static boot_ms_t due_boot_ms_of(const struct interest *interest)
{
    return interest->watches_count > 0 && recheck_is_pending(&interest->recheck)
               ? interest->recheck.due_boot_ms
               : BOOT_MS_NEVER;
}

void recheck_tick(struct api *api)
{
    const boot_ms_t now_boot_ms = api_now(api).boot_ms;
    for (enum model_kind kind = 0; kind < MODEL_KINDS_COUNT; kind++)
        if (due_boot_ms_of(&api->changes->kinds[kind]) <= now_boot_ms)
            run_slice(api, model_kind_info(kind), &api->changes->kinds[kind].recheck);
}

boot_ms_t recheck_deadline(const struct api *api)
{
    boot_ms_t deadline = BOOT_MS_NEVER;
    for (size_t kind = 0; kind < MODEL_KINDS_COUNT && api->watches_count > 0; kind++)
        deadline = min_u64(deadline, due_boot_ms_of(&api->changes->kinds[kind]));
    return deadline;
}
