#include "src/core/controllers/jobs/run_once_permits.h"

#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/json_slice.h"
#include "model/object/owner.h"
#include "src/core/controllers/state/workloads.h"

const struct kube_permit *verdict_read(const struct store *store,
                                       const struct control_workload *workload, uint32_t ordinal)
{
    return KUBE_OF(permit,
                   progress_read(store, workload, (struct progress_name){.ordinal = ordinal}));
}

/* ---- Permits */

static uint64_t node_in(const char *text)
{
    uint64_t node = 0;
    (void)model_node_id_parse(text, SIZE_MAX, &node);
    return node;
}

/* The stored versions of a run-once permit, newest first. */
struct versions {
    struct permit_version {
        const struct kube_permit *record;
        uint64_t writer;
    } *items;
    size_t count, capacity;
};

static bool note_version(void *context, const struct store_object *object)
{
    struct versions *versions = context;
    MEM_GROW(versions->items, versions->count, versions->capacity);
    versions->items[versions->count++] =
        (struct permit_version){KUBE_OF(permit, object), object->version.node};
    return true;
}

/* Returns true if the node that wrote `version` wrote another one after restarting. A write can
 * reach peers even though its writer lost it in a crash. */
static bool is_superseded(const struct versions *versions, const struct permit_version *version)
{
    for (size_t i = 0; i < versions->count; i++)
        if (versions->items[i].writer == version->writer &&
            versions->items[i].record->incarnation > version->record->incarnation)
            return true;
    return false;
}

/* Returns the version with the highest `step` among those that name `creator`, or among all if that
 * is 0. The store's newest version is not necessarily the latest step, because a node that has
 * restarted may write an old handover again. */
static const struct permit_version *last_step(const struct versions *versions, uint64_t creator)
{
    const struct permit_version *last = NULL;
    for (size_t i = 0; i < versions->count; i++) {
        const struct permit_version *version = &versions->items[i];
        if (version->record->step > (last != NULL ? last->record->step : 0) &&
            (creator == 0 || node_in(version->record->creator) == creator) &&
            !is_superseded(versions, version))
            last = version;
    }
    return last;
}

/* Returns the version that describes the permit's state, which is normally the one with the highest
 * step. But both sides of a new partition can create the same Job of a CronJob, and each then
 * counts its own steps. If either side has used the permit in the same round, that version is
 * chosen, so that no further pod starts. */
static const struct permit_version *choose_version(const struct versions *versions)
{
    const struct permit_version *chosen = last_step(versions, 0);
    for (size_t i = 0; i < versions->count && chosen != NULL && chosen->record->pod[0] == '\0';
         i++) {
        const struct permit_version *version = &versions->items[i];
        if (version->record->pod[0] != '\0' &&
            version->record->step / PERMIT_ROUND_STEPS ==
                chosen->record->step / PERMIT_ROUND_STEPS &&
            version == last_step(versions, node_in(version->record->creator)))
            chosen = version;
    }
    return chosen;
}

/* Handles a permit whose newest version is a delayed write of an old step. Nodes that have only
 * that version wait for the holder that it names, although that node may have passed the permit on.
 * Returns the last such handover before `step`, so that its writer can repeat it, or zeros if there
 * is none. */
static struct permit_handover find_hidden_handover(const struct versions *versions, uint64_t step)
{
    const struct kube_permit *newest = versions->items[0].record;
    struct permit_handover found = {.step = 0};
    for (size_t i = 1; i < versions->count; i++) {
        const struct permit_version *version = &versions->items[i];
        const struct kube_permit *record = version->record;
        const uint64_t next = node_in(record->next);
        const struct permit_handover handover = {.from = version->writer,
                                                 .to = next != 0 ? next : node_in(record->holder),
                                                 .step = record->step + (next != 0)};
        if (handover.from == node_in(newest->holder) && handover.to != handover.from &&
            string_equal(record->creator, newest->creator) && record->pod[0] == '\0' &&
            record->step > newest->step && handover.step > found.step && handover.step < step &&
            !is_superseded(versions, version))
            found = handover;
    }
    return found;
}

static struct permit permit_of(const struct versions *versions)
{
    const struct permit_version *version = choose_version(versions);
    if (version == NULL)
        return (struct permit){.is_recorded = false};
    const struct kube_permit *record = version->record;
    struct permit permit = {.is_recorded = true,
                            .is_stale = version != versions->items,
                            .step = record->step,
                            .writer = version->writer,
                            .creator = node_in(record->creator),
                            .holder = node_in(record->holder),
                            .next = node_in(record->next),
                            .status = slice_parse(record->status)};
    permit.is_forked = permit.creator != node_in(versions->items[0].record->creator);
    if (permit.is_stale && !permit.is_forked && permit.status == NULL)
        permit.hidden = find_hidden_handover(versions, permit.step);
    permit.is_used = model_uid_parse(record->pod, permit.pod_uid);
    return permit;
}

/* Returns the node that holds a permit before any is recorded, which is the node that created the
 * workload. Returns 0 if the workload no longer exists, even if another one has its name. */
static uint64_t first_holder(const struct store *store, const struct control_workload *workload)
{
    if (workload->once.creator != 0)
        return workload->once.creator;
    const struct store_object *object = workload_object(store, workload);
    return object != NULL ? store_creator(store, object->key) : 0;
}

struct progress_name permit_name(const struct control_workload *workload, uint32_t ordinal)
{
    return workload->controller->standalone
               ? PROGRESS_OF_WORKLOAD
               : (struct progress_name){.ordinal = ordinal, .is_permit = true};
}

struct permit permit_read(const struct store *store, const struct control_workload *workload,
                          uint32_t ordinal)
{
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    struct model_key key;
    struct permit permit = {.is_recorded = false};
    if (!progress_key_of(workload, permit_name(workload, ordinal), &key))
        return permit;
    const struct store_object *object = store_object(store, model_key_format(&key, text));
    if (object != NULL) {
        struct versions versions = {.items = NULL};
        (void)note_version(&versions, object);
        store_each_version(store, text, note_version, &versions);
        permit = permit_of(&versions);
        mem_free(versions.items);
    } else if (store_raw_object(store, text) == NULL) {
        permit.is_deleted = store_last_deletion(store, text) != 0;
        permit.holder = permit.creator = first_holder(store, workload);
    }
    permit.ordinal = ordinal;
    return permit;
}

void permit_fini(struct permit *permit)
{
    json_decref(permit->status);
    permit->status = NULL;
}
