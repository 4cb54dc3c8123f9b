#include "model/pod/identity.h"

#include <stdio.h>
#include <string.h>

#include "base/bytes.h"
#include "base/json_text.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_slice.h"
#include "model/object/owner.h"
#include "model/object/revision.h"
#include "model/pod/admitted.h"
#include "src/model/decode/template_tree.h"
#include "src/model/encoding/json/json.h"

bool model_workload_key(struct bytes text, struct model_key *ret_key)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    TEXT_FORMAT(key, "%.*s", BYTES_ARGS(text));
    /* A peer can put any text in an assignment, and callers rely on the kind to have pods. */
    return text.size_bytes < sizeof(key) && model_key_parse(key, ret_key) &&
           model_kind_is_workload(model_key_kind(key));
}

const char *model_pod_key(struct bytes workload_key, struct bytes name,
                          char text[static MODEL_KEY_TEXT_BYTES_MAX])
{
    struct model_key key = {.namespace_name = ""};
    (void)model_workload_key(workload_key, &key);
    key.kind = MODEL_KIND_POD;
    TEXT_FORMAT(key.name, "%.*s", BYTES_ARGS(name));
    return model_key_format(&key, text);
}

/* The value that tells a workload's pods from those of other workloads or revisions. */
enum distinction { BY_NOTHING, BY_REVISION_HASH, BY_REVISION_NAME, BY_UID };

static const enum distinction distinctions[MODEL_KINDS_COUNT] = {
    [MODEL_KIND_DEPLOYMENT] = BY_REVISION_HASH,
    [MODEL_KIND_DAEMONSET] = BY_REVISION_HASH,
    [MODEL_KIND_STATEFULSET] = BY_REVISION_NAME,
    [MODEL_KIND_JOB] = BY_UID,
};

const char *model_pod_shared_label(const struct model_kind_info *kind, const char *workload_name,
                                   const struct model_pod_origin *origin, const char *key,
                                   struct buf *text)
{
    char hash[MODEL_REVISION_HASH_BYTES], uid[MODEL_UID_TEXT_BYTES];
    switch (distinctions[kind->kind]) {
    case BY_NOTHING:
        break;
    case BY_REVISION_HASH:
        if (string_equal(key, kind->revisions->revision_label))
            buf_append_text(text, model_revision_hash(kind, origin->template_hash, hash));
        break;
    case BY_REVISION_NAME:
        if (string_equal(key, kind->revisions->revision_label))
            model_revision_name(kind, workload_name, origin->template_hash, text);
        break;
    case BY_UID:
        if (STRING_IS_ONE_OF(key, MODEL_LABEL_CONTROLLER_UID, MODEL_LABEL_CONTROLLER_UID_LEGACY))
            buf_append_text(text, model_uid_format(origin->workload_uid, uid));
        break;
    }
    return text->size_bytes > 0 ? buf_text(text) : NULL;
}

void model_pod_add_labels(const struct model_kind_info *kind, const json_t *workload,
                          const struct model_pod_origin *origin, json_t *labels)
{
    const char *const keys[] = {MODEL_LABEL_CONTROLLER_UID, MODEL_LABEL_CONTROLLER_UID_LEGACY,
                                kind->revisions != NULL ? kind->revisions->revision_label : NULL,
                                NULL};
    const char *name = field_text(workload, "metadata.name");
    if (model_admitted_is_mutated(workload) || field_true(workload, "spec.manualSelector"))
        return;
    for (const char *const *key = keys; *key != NULL; key++) {
        buf_auto_t text = BUF_INIT;
        if (model_pod_shared_label(kind, name, origin, *key, &text) != NULL)
            model_json_put(labels, *key, json_string(buf_text(&text)));
    }
}

json_t *model_pod_from_template(const struct model_kind_info *kind, json_t *workload,
                                const struct model_pod_origin *origin,
                                const struct model_pod_identity *place)
{
    const json_t *template = model_pod_template(kind, workload);
    json_t *spec = json_object_get(template, "spec");
    if (!json_is_object(spec))
        return NULL;
    json_auto_t *labels = json_object(), *annotations = json_object();
    json_t *metadata = json_pack("{s:O, s:O}", "annotations", annotations, "labels", labels);
    const bool differs = kind->individualize != NULL && !model_admitted_is_mutated(workload);
    json_object_update(labels, field_at(template, "metadata.labels"));
    json_object_update(annotations, field_at(template, "metadata.annotations"));
    model_pod_add_labels(kind, workload, origin, labels);
    /* The parameters of a grid are substituted in place, so strings must not be shared. */
    spec = differs ? json_deep_copy(spec) : json_copy(spec);
    if (differs)
        kind->individualize(workload, place, metadata, spec);
    if (json_object_size(labels) == 0)
        json_object_del(metadata, "labels");
    if (json_object_size(annotations) == 0)
        json_object_del(metadata, "annotations");
    return json_pack("{s:o, s:o}", "metadata", metadata, "spec", spec);
}

bool model_pod_individualize(struct bytes canonical, const struct model_pod_origin *origin,
                             const struct model_pod_identity *place, struct buf *ret_canonical)
{
    json_t *root = slice_parse_hollow(canonical, true);
    const struct model_kind_info *info =
        model_kind_find_api(field_text(root, "apiVersion"), field_text(root, "kind"));
    json_t *template = info != NULL ? model_pod_template(info, root) : NULL;
    if (!json_is_object(json_object_get(template, "spec")) ||
        (info->individualize == NULL && distinctions[info->kind] == BY_NOTHING) ||
        model_admitted_is_mutated(root)) {
        json_decref(root);
        return false;
    }
    json_auto_t *own = model_pod_from_template(info, root, origin, place);
    json_object_update(model_json_ensure(template, "metadata", json_object),
                       json_object_get(own, "metadata"));
    json_object_set(template, "spec", json_object_get(own, "spec"));
    model_json_dump_into(root, ret_canonical);
    return true;
}

bool model_pod_belongs_to(const json_t *pod, const char *uid)
{
    const json_t *workload =
        json_object_get(field_at(pod, "metadata.annotations"), MODEL_ANNOTATION_WORKLOAD);
    return field_find(field_at(pod, "metadata.ownerReferences"), "uid", uid) != NULL ||
           (workload != NULL && string_equal(json_text(workload), uid));
}
