#include "src/core/controllers/volumes/replication/group.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/array.h"
#include "base/memory.h"
#include "base/status/cause.h"
#include "base/text.h"
#include "controllers/storage_classes.h"
#include "model/encoding/json_search.h"
#include "placement/eligibility.h"
#include "src/core/controllers/state/workloads.h"
#include "src/core/controllers/templates/templates.h"
#include "src/core/controllers/volumes/colocation.h"
#include "src/core/controllers/volumes/placement_constraints.h"
#include "src/core/controllers/volumes/pv_matching.h"
#include "src/core/controllers/volumes/replication/replication.h"
#include "src/core/controllers/volumes/replication/tracked_volumes.h"

/* The cost of skipping one workload; see RUN_BYTES_MAX. */
#define WORKLOAD_BYTES 16

void group_read_policy(const struct store *store, const struct store_object *pvc,
                       struct model_volume_policy *ret_policy)
{
    model_volume_policy_decode(KUBE_OF(persistent_volume_claim, pvc),
                               KUBE_OF(storage_class, control_class_of(store, pvc)), ret_policy);
}

void group_read_plan(const struct store *store, const char *pvc_key, const uint8_t uid[static 16],
                     struct model_replication *ret_plan)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    const struct store_object *object =
        model_replication_key(pvc_key, uid, key) ? store_object(store, key) : NULL;
    if (!MODEL_REPLICATION_OF(object, ret_plan))
        *ret_plan = (struct model_replication){.node = 0};
}

bool group_replica(const struct store *store, const struct group_volume *volume, uint64_t node,
                   struct model_replica *ret_replica)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    const struct store_object *object =
        model_replica_key(volume->key, volume->binding.claim_uid, node, key)
            ? store_object(store, key)
            : NULL;
    *ret_replica = (struct model_replica){.node = 0};
    return object != NULL && MODEL_REPLICA_OF(object, ret_replica);
}

/* ---- Volumes */

/* Returns true if Shoal provisioned the volume, possibly for an earlier PVC. */
static bool is_managed(const struct store *store, const struct model_binding *binding)
{
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    struct model_pv pv;
    model_binding_volume_name(binding->claim_uid, text);
    if (string_equal(binding->volume, text))
        return true;
    return model_pv_decode(KUBE_OF(persistent_volume, pv_find(store, binding->volume)), &pv) &&
           pv.is_provisioned;
}

static void add_settings(const struct store *store, struct volume_group *group,
                         const struct store_object *pvc)
{
    struct model_volume_policy policy;
    struct model_claim claim;
    if (model_claim_decode(KUBE_OF(persistent_volume_claim, pvc), &claim) &&
        claim.size_bytes < UINT64_MAX - group->size_bytes)
        group->size_bytes += claim.size_bytes;
    group_read_policy(store, pvc, &policy);
    bool is_first = group->replicas == 0;
    if (policy.replicas == 0 && group->count > 1)
        return;
    group->fails_over = policy.replicas > 0 && policy.fails_over && (is_first || group->fails_over);
    if (is_first || policy.replication_interval_ms < group->interval_ms)
        group->interval_ms = policy.replication_interval_ms;
    if (is_first || policy.failover_age_ms_max < group->failover_age_ms_max)
        group->failover_age_ms_max = policy.failover_age_ms_max;
    if (is_first || policy.outage_delay_ms > group->outage_delay_ms)
        group->outage_delay_ms = policy.outage_delay_ms;
    const uint32_t failover_ms = (uint32_t)silence_wait_ms((struct silence_cost){
        .action = SILENCE_FAIL_OVER,
        .toleration_s = policy.failover_s != 0 ? policy.failover_s : TOLERATION_UNSET});
    if (is_first || failover_ms > group->failover_ms)
        group->failover_ms = failover_ms;
    if (policy.replicas > group->replicas)
        group->replicas = policy.replicas;
}

static void add_volume(const struct control_view *view, struct volume_group *group,
                       const struct store_object *pvc)
{
    struct model_binding binding;
    for (size_t i = 0; i < group->count; i++)
        if (string_equal(group->volumes[i].key, pvc->key))
            return;
    if (!volumes_binding(view, pvc, &binding) || binding.anywhere)
        return;
    if (!is_managed(view->store, &binding)) {
        TEXT_FORMAT(group->obstacle,
                    "its pod also mounts claim \"%.100s\", a host directory that cannot be "
                    "replicated",
                    model_key_name(pvc->key));
    } else if (group->count == GROUP_VOLUMES_MAX) {
        TEXT_FORMAT(group->obstacle, "its pods mount more than %d claims together",
                    GROUP_VOLUMES_MAX);
    } else {
        struct group_volume *volume = &group->volumes[group->count++];
        TEXT_COPY(volume->key, pvc->key);
        volume->binding = binding;
        add_settings(view->store, group, pvc);
    }
}

static void add_siblings(struct control *control, const struct control_view *view,
                         struct volume_group *group, const char *key)
{
    struct siblings siblings;
    siblings_find(view, store_object(view->store, key), &siblings);
    control->run_bytes += siblings.read_bytes;
    for (size_t i = 0; i < siblings.count; i++)
        if (siblings.items[i].is_mutual)
            add_volume(view, group, siblings.items[i].pvc);
}

/* ---- Workloads */

/* Finds the slots [*ret_first, *ret_end) to search for the PVCs that are mounted together with
 * `key`. Without volumeClaimTemplates, all slots mount the same PVCs, so the first one is enough.
 * Slots that are scaled down count, so that their volumes keep their replicas. */
static void find_slots(const struct control_view *view, struct mounter mounter, const char *key,
                       uint32_t *ret_first, uint32_t *ret_end)
{
    const char *dash = strrchr(key, '-');
    bool per_slot = model_has_claim_templates(mounter.spec);
    int64_t ordinal = 0;
    *ret_first = *ret_end = 0;
    mounter.ordinal = SLOTS_MAX; /* No slot has this number, so only shared PVCs match. */
    if (mounter_mounts(view, &mounter, key)) {
        *ret_end =
            per_slot && mounter.workload->slots_count > 0 ? mounter.workload->slots_count : 1;
        return;
    }
    if (!per_slot || dash == NULL || !model_number_parse(dash + 1, strlen(dash + 1), &ordinal) ||
        ordinal < 0 || ordinal >= SLOTS_MAX)
        return;
    mounter.ordinal = (uint32_t)ordinal;
    *ret_first = mounter.ordinal;
    *ret_end = mounter.ordinal + mounter_mounts(view, &mounter, key);
}

/* Adds a workload that mounts the group's volumes, unless it is already listed or the list is full.
 * The group keeps its own reference to the workload's current version. */
static void add_mounter(const struct control_view *view, struct volume_group *group,
                        const struct mounter *mounter)
{
    size_t at = 0;
    while (at < group->mounters_count && group->mounters[at].workload != mounter->workload)
        at++;
    if (at < group->mounters_count || at == GROUP_MOUNTERS_MAX ||
        !version_current(view, mounter->workload, &group->versions[at]))
        return;
    group->mounters[group->mounters_count++] = (struct mounter){.workload = mounter->workload,
                                                                .spec = group->versions[at].spec,
                                                                .ordinal = mounter->ordinal};
}

static void add_slot(const struct control_view *view, struct volume_group *group,
                     const struct mounter *mounter)
{
    const struct control_workload *workload = mounter->workload;
    bool is_needed = workload->controller->standalone ? !workload->once.has_ended
                                                      : mounter_needs_data(view, mounter);
    if (!is_needed && (workload->controller->runs_to_completion || workload->once.has_ended))
        return;
    group->is_in_use = group->is_in_use || is_needed;
    add_mounter(view, group, mounter);
    for (size_t i = 0; i < mounter->spec->claims_count; i++) {
        const struct store_object *pvc = volumes_pvc(view, mounter->spec, i, mounter->ordinal);
        if (pvc != NULL)
            add_volume(view, group, pvc);
    }
}

static void add_workload(const struct control_view *view, struct volume_group *group,
                         const struct control_workload *workload, const char *key)
{
    struct version version;
    uint32_t end = 0;
    if (!version_current(view, workload, &version))
        return;
    struct mounter mounter = {.workload = workload, .spec = version.spec};
    find_slots(view, mounter, key, &mounter.ordinal, &end);
    for (uint32_t n = 0; mounter.ordinal < end && n <= GROUP_VOLUMES_MAX; mounter.ordinal++, n++)
        add_slot(view, group, &mounter);
    version_fini(&version);
}

/* Adds the PVCs that are mounted together with `key`. Returns false if they are not all known. */
static bool add_companions(struct control *control, const struct control_view *view,
                           struct volume_group *group, const char *key)
{
    WORKLOADS_FOREACH (workload, control, "") {
        control->run_bytes += WORKLOAD_BYTES;
        if (workload->deleted || workload->is_mirror || !keys_share_namespace(key, workload->key))
            continue;
        const struct store_object *object = workload_object(view->store, workload);
        /* The text has neither persistentVolumeClaim nor volumeClaimTemplates, so the workload
         * mounts no PVC. */
        if (object == NULL || !model_json_contains(object->body, "olumeClaim", 5))
            continue;
        if (workload->hlc == 0)
            return false;
        control->run_bytes += parse_cost_bytes(object->body);
        add_workload(view, group, workload, key);
    }
    return true;
}

/* ---- Groups */

static int compare_volumes(const void *a, const void *b)
{
    return strcmp(((const struct group_volume *)a)->key, ((const struct group_volume *)b)->key);
}

struct volume_group *group_find(struct control *control, const struct control_view *view,
                                const char *pvc_key)
{
    struct volume_group *group = MEM_NEW(struct volume_group);
    const struct store_object *pvc = store_object(view->store, pvc_key);
    if (pvc != NULL)
        add_volume(view, group, pvc);
    bool is_known = group->count > 0;
    for (size_t i = 0; i < group->count && is_known; i++) {
        add_siblings(control, view, group, group->volumes[i].key);
        is_known = add_companions(control, view, group, group->volumes[i].key);
    }
    if (!is_known) {
        group_free(group);
        return NULL;
    }
    ARRAY_SORT(group->volumes, group->count, compare_volumes);
    return group;
}

void group_free(struct volume_group *group)
{
    for (size_t i = 0; group != NULL && i < group->mounters_count; i++)
        version_fini(&group->versions[i]);
    mem_free(group);
}

bool group_cannot_tolerate(const struct volume_group *group, const struct control_member *member)
{
    static const struct model_workload intolerant;
    for (size_t i = 0; i < group->mounters_count; i++)
        if (place_is_tainted(group->mounters[i].spec, member->record))
            return true;
    return group->mounters_count == 0 && place_is_tainted(&intolerant, member->record);
}

enum mounter_fit group_fit(const struct control *control, const struct control_view *view,
                           const struct volume_group *group, const struct control_member *member,
                           struct place_reason *ret_reason)
{
    enum mounter_fit worst = FIT_NOW;
    *ret_reason = (struct place_reason){.cause = CAUSE_NONE};
    for (size_t i = 0; i < group->mounters_count && worst != FIT_NEVER; i++) {
        struct place_reason reason;
        enum mounter_fit fit = mounter_fit(control, view, &group->mounters[i], member, &reason);
        if (fit < worst) {
            worst = fit;
            *ret_reason = reason;
        }
    }
    return worst;
}
