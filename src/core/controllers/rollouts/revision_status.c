/* The status of a revision, and what a rollout adds to the status of its workload. */
#include <stdio.h>
#include <string.h>

#include "base/text.h"
#include "model/object/owner.h"
#include "model/object/revision.h"
#include "src/core/controllers/rollouts/revision_status.h"
#include "src/core/controllers/state/assignment_order.h"
#include "src/core/controllers/state/workloads.h"
#include "src/core/controllers/status/pending_counts.h"
#include "src/core/controllers/templates/templates.h"
#include "src/core/controllers/workloads/workload.h"

void revision_copy_hash(const struct model_kind_info *workload, const struct store_object *revision,
                        char hash[static MODEL_REVISION_HASH_BYTES])
{
    const char *label =
        model_pairs_text(&KUBE_METADATA(revision)->labels, workload->revisions->revision_label);
    if (snprintf(hash, MODEL_REVISION_HASH_BYTES, "%s", label) >= MODEL_REVISION_HASH_BYTES)
        hash[0] = '\0';
}

struct revision_use {
    const struct model_kind_info *workload;
    char hash[MODEL_REVISION_HASH_BYTES];
    uint32_t min_ready_seconds;
    wall_ms_t now_wall_ms;
    json_int_t all, ready, available;
    bool has_others; /* Other revisions have pods too. */
};

static bool is_template_of(const struct revision_use *use, uint64_t template_hash)
{
    char hash[MODEL_REVISION_HASH_BYTES];
    return string_equal(model_revision_hash(use->workload, template_hash, hash), use->hash);
}

static void count_pod(struct revision_use *use, const struct store_assignment_brief *assignment)
{
    const struct pod_info pod_info = pod_info_of(assignment);
    uint64_t in_ms;
    if (!state_is_active(pod_info.state))
        return;
    if (!is_template_of(use, assignment->template_hash)) {
        use->has_others = true;
        return;
    }
    use->all++;
    use->ready += pod_info.ready;
    use->available +=
        pod_info_is_available(&pod_info, use->min_ready_seconds, use->now_wall_ms, &in_ms);
}

static void count_pending_pod(void *context, uint32_t slot, uint64_t template_hash)
{
    struct revision_use *use = context;
    use->all += is_template_of(use, template_hash);
}

static void count_pending_pods(const struct control *control, const struct control_view *view,
                               const uint8_t workload_uid[static 16], struct revision_use *use)
{
    struct control_workload *workload = workload_find(control, workload_uid);
    version_auto_t version = {.spec = NULL};
    struct workload_view workload_view;
    if (workload == NULL || pending_from(control, workload_uid, 0) == NULL ||
        !version_current(view, workload, &version))
        return;
    workload_view_init(control, view, workload, version.spec, &workload_view);
    pending_each(control, view->store, workload, &workload_view, count_pending_pod, use);
    workload_view_fini(&workload_view);
}

/* Returns how many pods the revision should have. Where no plan says that, because an update has
 * just begun or the workload is being deleted, it returns how many it has. */
static json_int_t count_wanted(const struct control *control, const struct store *store,
                               const uint8_t workload_uid[static 16],
                               const struct revision_use *use)
{
    const struct control_workload *workload = workload_find(control, workload_uid);
    json_int_t count = 0;
    /* The workload has just arrived and has not been reconciled yet, so read its spec from the
     * store. */
    if (workload == NULL || !workload->spec_valid) {
        const struct model_workload *spec =
            MODEL_WORKLOAD_OF(store_object_by_uid(store, workload_uid));
        return spec != NULL && !use->has_others && is_template_of(use, spec->template_hash)
                   ? spec->replicas
                   : use->all;
    }
    const bool is_rolling = workload_is_rolling(workload);
    uint64_t template_hash = workload->template_hash;
    for (uint32_t i = 0; is_rolling && i < workload->recorded->plan.templates_count; i++)
        if (is_template_of(use, workload->recorded->plan.templates[i]))
            template_hash = workload->recorded->plan.templates[i];
    if (workload->terminating || !is_template_of(use, template_hash) ||
        (!is_rolling && use->has_others))
        return use->all;
    for (uint32_t i = 0; i < workload->slots_count; i++)
        count += workload_has_slot(workload, i) &&
                 (!is_rolling || workload_plans_pod(workload, i, template_hash));
    return count;
}

bool revision_status(const struct control *control, const struct control_view *view,
                     const struct store_object *object, json_t *status)
{
    struct model_owner owners[MODEL_OWNERS_MAX];
    if (object == NULL || !model_is_revision(object->key, object->body))
        return false;
    (void)model_owners_of(object->body, owners);
    const struct model_kind_info *workload = model_key_kind(owners[0].key);
    struct revision_use use = {.workload = workload,
                               .now_wall_ms = view->now.wall_ms,
                               .min_ready_seconds =
                                   KUBE_OF(workload_parts, object)->spec->min_ready_seconds};
    revision_copy_hash(workload, object, use.hash);
    STORE_BRIEFS_FOREACH (assignment, view->store, .workload_uid = owners[0].uid)
        count_pod(&use, assignment);
    count_pending_pods(control, view, owners[0].uid, &use);
    json_auto_t *counts = json_pack("{s:I, s:I, s:I, s:I}", "replicas", use.all, "readyReplicas",
                                    use.ready, "availableReplicas", use.available,
                                    "observedGeneration", (json_int_t)object->generation);
    json_object_update(status, counts);
    if (model_kind_is_workload(workload->revisions)) /* The API turns this into spec.replicas. */
        json_object_set_new(status, "wantedReplicas",
                            json_integer(count_wanted(control, view->store, owners[0].uid, &use)));
    return true;
}

const struct store_object *revision_find(const struct store *store,
                                         const struct store_object *workload,
                                         uint64_t template_hash)
{
    struct model_key key, revision;
    if (!model_key_parse(workload->key, &key) ||
        !model_revision_key(&key, template_hash, &revision))
        return NULL;
    const struct store_object *object = store_object(store, MODEL_KEY_TEXT(&revision));
    return object != NULL && revision_is_of(workload->uid, object) ? object : NULL;
}

void rollout_show(const struct control_view *view, const struct control_workload *workload,
                  struct workload_view *ret_view)
{
    const struct store_object *object = workload_object(view->store, workload);
    const struct store_object *now =
        object != NULL ? revision_find(view->store, object, workload->template_hash) : NULL;
    if (now == NULL)
        return;
    const char *mark =
        model_pairs_text(&KUBE_METADATA(object)->annotations, MODEL_ANNOTATION_UNDONE);
    const char *result =
        model_pairs_text(&KUBE_METADATA(now)->annotations, MODEL_ANNOTATION_ROLLOUT);
    char hash[MODEL_REVISION_HASH_BYTES];
    (void)model_revision_hash(&model_kind_deployment, workload->template_hash, hash);
    ret_view->rollout.is_recorded = true;
    ret_view->rollout.is_complete = string_equal(result, ROLLOUT_COMPLETE);
    ret_view->rollout.revision = model_revision_of_body(now->body);
    ret_view->rollout.wall_ms = hlc_wall_ms(now->version.hlc);
    if (string_has_prefix(mark, hash) && mark[strlen(hash)] == ' ')
        ret_view->rollout.failure = mark + strlen(hash) + 1;
    else if (string_equal(result, ROLLOUT_FAILED))
        ret_view->rollout.failure = "no new pod became Ready within progressDeadlineSeconds";
}
