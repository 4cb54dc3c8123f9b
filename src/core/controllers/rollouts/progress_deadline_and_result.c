/* Records the result of each Deployment rollout: "complete" once all pods run the new template and
 * are available, or "failed" after progressDeadlineSeconds without progress. The result is stored
 * on the revision because it cannot be derived later: a fully rolled out Deployment may lack pods
 * for other reasons. The rollout itself is advanced by planner.c.
 *
 * If an annotation requests it, a failed rollout is rolled back to the newest complete template.
 * The status reports this until the template changes or the rollback annotation is removed. */
#include <stdio.h>
#include <string.h>

#include "base/memory.h"
#include "base/text.h"
#include "controllers/quota_usage.h"
#include "model/encoding/json_parser.h"
#include "model/encoding/json_slice.h"
#include "model/object/annotation.h"
#include "model/object/revision.h"
#include "model/validation/canonical.h"
#include "src/core/controllers/reconcile/object_controller.h"
#include "src/core/controllers/rollouts/revision_status.h"
#include "src/core/controllers/state/owner_index.h"
#include "src/core/controllers/state/workloads.h"
#include "src/core/controllers/templates/templates.h"

static const char *annotation(const struct store_object *object, const char *name)
{
    return model_pairs_text(&KUBE_METADATA(object)->annotations, name);
}

/* Returns the later of two times: when the Deployment was written, and when a pod of its current
 * template last became Ready. */
static wall_ms_t progressed_wall_ms(const struct object_view *view)
{
    const struct workload_view *workload = view->workload;
    wall_ms_t last_wall_ms =
        store_written_wall_ms(view->store, view->now, view->object->version.hlc);
    for (uint32_t i = 0; i < workload->slots_count; i++) {
        const struct pod_info *pod_info = &workload->slots[i].best;
        if (pod_info->present && pod_info->ready &&
            pod_info->template_hash == workload->spec->template_hash &&
            pod_info->ready_wall_ms > last_wall_ms)
            last_wall_ms = pod_info->ready_wall_ms;
    }
    return last_wall_ms;
}

/* ---- Automatic rollback */

/* Returns the newest complete revision, or NULL. */
static const struct store_object *find_complete(const struct object_view *view)
{
    const struct store_object *found = NULL;
    long newest = 0;
    OWNED_FOREACH (owned, &view->control->tasks, view->object->key) {
        const struct store_object *object = store_object(view->store, owned->child);
        /* Only revisions that this controller has written count. Users can put the annotation on an
         * adopted ReplicaSet, whose template the Deployment never had. */
        if (object == NULL || model_key_kind(object->key) != &model_kind_replicaset ||
            !revision_is_of(view->object->uid, object) ||
            !model_is_revision(object->key, object->body))
            continue;
        long number = model_revision_of_body(object->body);
        if (number > newest &&
            string_equal(annotation(object, MODEL_ANNOTATION_ROLLOUT), ROLLOUT_COMPLETE)) {
            found = object;
            newest = number;
        }
    }
    return found;
}

static bool fits_quotas(const struct object_view *view, const json_t *deployment)
{
    size_t size_bytes = 0;
    MEM_AUTO char *body = model_dump_generated(deployment, &size_bytes);
    return control_quota_has_room(view->control, view->cluster, view->object->key,
                                  (struct bytes){(const uint8_t *)body, size_bytes});
}

/* Returns the Deployment with the template of its last complete rollout, annotated with that
 * template's hash. Returns NULL if no rollback is requested or possible. */
static json_t *undo(const struct object_view *view, const struct object_writer *writer, long failed)
{
    const struct store_object *complete =
        string_equal(annotation(view->object, MODEL_ANNOTATION_UNDO), "true") ? find_complete(view)
                                                                              : NULL;
    if (complete == NULL)
        return NULL;
    json_t *deployment = model_body_parse(view->object->body);
    json_t *spec = model_body_parse(KUBE_OF(workload_parts, view->object)->spec->json);
    json_auto_t *revision = model_body_parse(complete->body);
    char note[160];
    const char *hash =
        model_pairs_text(&KUBE_METADATA(complete)->labels, model_kind_replicaset.revision_label);
    TEXT_FORMAT(note, "%s revision %ld made no progress for %u s; rolled back to %ld", hash, failed,
                view->workload->spec->progress_deadline_seconds, model_revision_of(revision));
    model_annotate(deployment, MODEL_ANNOTATION_UNDONE, json_string(note));
    json_object_set_new(spec, "template", model_revision_template(revision));
    json_object_set_new(deployment, "spec", spec);
    if (fits_quotas(view, deployment))
        return deployment;
    object_report(writer, "cannot roll back: the earlier template would exceed a ResourceQuota");
    json_decref(deployment);
    return NULL;
}

/* ---- The controller */

/* Returns the rollout's result, or `before` if that is unchanged. Sets `ret_next_boot_ms` to a
 * pending progress deadline. */
static const char *result_of(const struct object_view *view, const char *before,
                             boot_ms_t *ret_next_boot_ms)
{
    const struct workload_view *workload = view->workload;
    wall_ms_t due_wall_ms =
        progressed_wall_ms(view) + (wall_ms_t)workload->spec->progress_deadline_seconds * 1000;
    if (rollout_complete(workload))
        return ROLLOUT_COMPLETE;
    if (before[0] != '\0' || workload->spec->paused)
        return before;
    if (due_wall_ms <= view->now.wall_ms)
        return ROLLOUT_FAILED;
    *ret_next_boot_ms = view->now.boot_ms + (due_wall_ms - view->now.wall_ms);
    return before;
}

static boot_ms_t reconcile(const struct object_view *view, const struct object_writer *writer)
{
    boot_ms_t next_boot_ms = BOOT_MS_NEVER;
    if (view->workload == NULL)
        return BOOT_MS_NEVER;
    const struct store_object *object =
        revision_find(view->store, view->object, view->workload->spec->template_hash);
    if (object == NULL) /* The revision could not be written; that write is retried. */
        return BOOT_MS_NEVER;
    const char *before = annotation(object, MODEL_ANNOTATION_ROLLOUT);
    if (strlen(before) > strlen(ROLLOUT_COMPLETE))
        before = "";
    const char *result = result_of(view, before, &next_boot_ms);
    if (!string_equal(result, before)) {
        json_t *revision = slice_parse_hollow(object->body, false);
        json_t *undone = string_equal(result, ROLLOUT_FAILED)
                             ? undo(view, writer, model_revision_of(revision))
                             : NULL;
        model_annotate(revision, MODEL_ANNOTATION_ROLLOUT, json_string(result));
        if (undone != NULL)
            object_change(writer, undone);
        object_change(writer, revision);
    }
    return next_boot_ms;
}

const struct object_controller object_controller_rollout = {.kind = &model_kind_deployment,
                                                            .reconcile = reconcile};
