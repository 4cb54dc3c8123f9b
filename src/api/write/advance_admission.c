#include "src/api/write/advance_admission.h"

#include <string.h>

#include "base/bytes.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "model/encoding/json_slice.h"
#include "model/kube/kubernetes.h"
#include "model/kube/shoal.h"
#include "model/object/owner.h"
#include "model/object/revision.h"
#include "model/object/scale_decision.h"
#include "model/validation/canonical.h"
#include "src/api/auth/authorize.h"
#include "src/api/kinds/kinds.h"
#include "src/api/write/write.h"

/* ---- Automatic rollbacks */

static bool is_annotated(const struct kube_object_meta *metadata, const char *name,
                         const char *value)
{
    return string_equal(model_pairs_text(&metadata->annotations, name), value);
}

/* Admits the Deployment as if the user had given it the revision's template. Only an explanation of
 * a denial is added to the warnings. */
static bool restoring_is_allowed(struct api_request *request, const char *key,
                                 const struct model_object *deployment,
                                 const struct store_object *revision, bool with_usage)
{
    struct model_object restored = {.key = deployment->key};
    json_auto_t *json = model_body_parse(model_object_body(deployment));
    json_auto_t *old = model_body_parse(revision->body);
    struct buf warnings = request->response.headers, text = BUF_INIT;
    json_object_set_new(json_object_get(json, "spec"), "template", model_revision_template(old));
    restored.canonical = model_dump_generated(json, &restored.size_bytes);
    request->response.headers = BUF_INIT;
    buf_printf(&text,
               "the error is about ReplicaSet %s, which " MODEL_ANNOTATION_UNDO
               " could restore; delete that ReplicaSet, or remove the annotation",
               field_text(old, "metadata.name"));
    respond_warning(request, buf_text(&text));
    bool allowed = with_usage ? admission_allows_usage(request, key, &restored)
                              : admission_allows_privileges(request, &restored);
    if (allowed) {
        buf_fini(&request->response.headers);
        request->response.headers = warnings;
    } else {
        buf_fini(&warnings);
    }
    buf_fini(&text);
    mem_free(restored.canonical);
    return allowed;
}

/* A rollback can fail too, and users can delete revisions, so any revision may be restored. */
static bool may_be_restored(const struct store_object *revision, const char *key)
{
    struct model_owner owners[MODEL_OWNERS_MAX];
    return model_owners_of(revision->body, owners) > 0 && string_equal(owners[0].key, key) &&
           model_is_revision(revision->key, revision->body) &&
           !is_annotated(KUBE_METADATA(revision), MODEL_ANNOTATION_ROLLOUT, "failed");
}

/* Quotas are too slow to check for every revision, so only the next one is checked against them. */
static bool rollbacks_are_allowed(struct api_request *request, const char *key,
                                  const struct model_object *object, bool changes_pods)
{
    const struct core *core = request->api->host.core;
    const struct store_object *newest = NULL; /* Of the complete revisions. */
    const struct model_kind_info *revisions = model_kind_info(object->key.kind)->revisions;
    if (revisions == NULL || !model_kind_is_workload(revisions) ||
        !bytes_equal_string(slice_annotation(model_object_body(object), MODEL_ANNOTATION_UNDO),
                            "\"true\"") ||
        (!changes_pods &&
         is_annotated(KUBE_METADATA(core_get(core, key)), MODEL_ANNOTATION_UNDO, "true")))
        return true;
    CORE_OBJECTS_FOREACH (revision, core, MODEL_KEY_PREFIX(revisions, object->key.namespace_name)) {
        if (!may_be_restored(revision, key))
            continue;
        if (is_annotated(KUBE_METADATA(revision), MODEL_ANNOTATION_ROLLOUT, "complete") &&
            (newest == NULL ||
             model_revision_of_body(revision->body) > model_revision_of_body(newest->body)))
            newest = revision;
        if (!restoring_is_allowed(request, key, object, revision, false))
            return false;
    }
    return newest == NULL || restoring_is_allowed(request, key, object, newest, true);
}

/* ---- Autoscalers */

/* Returns true if the autoscaler `after` can start no more pods than `before`, which may be NULL.
 */
static bool scales_no_further(const json_t *before, const json_t *after)
{
    return json_equal(field_at(before, "spec.scaleTargetRef"),
                      field_at(after, "spec.scaleTargetRef")) &&
           field_number(after, "spec.maxReplicas", 0) <=
               field_number(before, "spec.maxReplicas", 0);
}

/* The right to write autoscalers must not include that to scale custom objects. Only a user who may
 * scale everything in the group can name a kind that is not defined yet. */
static bool custom_target_is_allowed(struct api_request *request, const char *namespace_name,
                                     const json_t *reference)
{
    const struct model_kind_info *kind = autoscaler_kind_of(request->api, reference, "");
    const char *api_version = field_text(reference, "apiVersion");
    MEM_AUTO char *group = mem_strndup(api_version, strcspn(api_version, "/"));
    const bool allowed = access_requires(
        request, &(struct access_attrs){.verb = "update",
                                        .group = group,
                                        .resource = kind != NULL ? kind->plural : "*",
                                        .subresource = "scale",
                                        .namespace_name = namespace_name,
                                        .name = field_text(reference, "name")});
    return allowed;
}

/* Admits an autoscaler as if the user had scaled its target up. */
static bool target_is_allowed(struct api_request *request, const char *key,
                              const struct model_object *autoscaler)
{
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    json_auto_t *after = model_stored_parse(autoscaler->canonical, autoscaler->size_bytes);
    json_auto_t *before = object_stored(request->api, key);
    bool grows = !scales_no_further(before, after), allowed = true;
    const json_t *reference = field_at(after, "spec.scaleTargetRef");
    if (model_scale_target_is_custom(reference) &&
        !json_equal(json_object_get(before, "spec"), json_object_get(after, "spec")))
        allowed = custom_target_is_allowed(request, autoscaler->key.namespace_name, reference);
    for (int kind = 0; kind < MODEL_KINDS_COUNT && grows && allowed; kind++) {
        const struct model_kind_info *info = model_kind_info((enum model_kind)kind);
        struct model_object target = {.canonical = NULL};
        if (!info->scalable ||
            !string_equal(info->name, field_text(after, "spec.scaleTargetRef.kind")) ||
            !model_key_set(&target.key, info->kind, autoscaler->key.namespace_name,
                           field_text(after, "spec.scaleTargetRef.name")))
            continue;
        const struct store_object *stored =
            core_get(request->api->host.core, model_key_format(&target.key, text));
        if (stored == NULL || stored->body.size_bytes == 0)
            continue;
        target.canonical = mem_strndup((const char *)stored->body.data, stored->body.size_bytes);
        target.size_bytes = stored->body.size_bytes;
        allowed = admission_allows_usage(request, text, &target) &&
                  rollbacks_are_allowed(request, text, &target, true);
        mem_free(target.canonical);
    }
    return allowed;
}

bool later_pods_allow(struct api_request *request, const char *key,
                      const struct model_object *object, bool changes_pods)
{
    const struct model_kind_info *info = model_kind_info(object->key.kind);
    if (info->autoscales)
        return target_is_allowed(request, key, object);
    return rollbacks_are_allowed(request, key, object, changes_pods);
}
