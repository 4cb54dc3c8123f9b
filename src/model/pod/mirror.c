/* Builds, updates and releases the Pod object of a workload's pod. */
#include "model/pod/mirror.h"

#include <inttypes.h>
#include <string.h>

#include "base/array.h"
#include "base/assert.h"
#include "base/bytes.h"
#include "base/hash.h"
#include "base/memory.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "model/encoding/json_slice.h"
#include "model/object/adoption.h"
#include "model/object/annotation.h"
#include "model/pod/admitted.h"
#include "model/pod/scheduling.h"
#include "model/pod/sizes.h"
#include "model/validation/canonical.h"
#include "src/model/encoding/json/json.h"

#define MARK "shoal"

static struct bytes mark_of(struct bytes pod)
{
    return pod.size_bytes > 0 && model_json_contains(pod, "\"" MARK "\":{\"", 8)
               ? slice_member(pod, MARK)
               : (struct bytes){.data = NULL};
}

static bool read_uid(struct bytes mark, const char *name, uint8_t ret_uid[static 16])
{
    char text[MODEL_UID_TEXT_BYTES];
    uint8_t uid[16];
    if (!slice_text(slice_member(mark, name), text, sizeof(text)) || !model_uid_parse(text, uid))
        return false;
    memcpy(ret_uid, uid, sizeof(uid));
    return true;
}

/* Sets `ret_number` to 0 if the member is missing. */
static bool read_hex(struct bytes mark, const char *name, uint64_t *ret_number)
{
    char text[17];
    *ret_number = 0;
    return slice_text(slice_member(mark, name), text, sizeof(text)) &&
           model_node_id_parse(text, strlen(text), ret_number) > 0;
}

bool model_pod_mirror_read(struct bytes pod, struct model_mirror *ret_mirror)
{
    const struct bytes mark = mark_of(pod);
    (void)read_hex(mark, "slot", &ret_mirror->slot);
    (void)read_hex(mark, "template", &ret_mirror->template_hash);
    (void)read_hex(mark, "mutation", &ret_mirror->mutation);
    (void)read_hex(mark, "images", &ret_mirror->images_hash);
    (void)read_hex(mark, "edits", &ret_mirror->edits_count);
    return read_uid(mark, "pod", ret_mirror->pod_uid) &&
           read_uid(mark, "workload", ret_mirror->workload_uid) &&
           read_hex(mark, "node", &ret_mirror->node);
}

bool model_pod_is_mirror(struct bytes pod)
{
    struct model_mirror mirror;
    return model_pod_mirror_read(pod, &mirror);
}

uint64_t model_pod_generation(struct bytes pod, uint64_t stored_generation)
{
    struct model_mirror mirror;
    return model_pod_mirror_read(pod, &mirror) ? mirror.edits_count + 1 : stored_generation;
}

bool model_pod_given_uid(struct bytes pod, uint8_t ret_uid[static 16])
{
    return read_uid(mark_of(pod), "pod", ret_uid);
}

/* ---- Building */

static void put_hex(json_t *mark, const char *name, uint64_t number)
{
    model_json_put(mark, name, json_sprintf("%016" PRIx64, number));
}

static json_t *mark_json(const struct model_mirror *mirror)
{
    char pod[MODEL_UID_TEXT_BYTES], workload[MODEL_UID_TEXT_BYTES];
    json_t *mark =
        model_json_require(json_pack("{s:s, s:s}", "pod", model_uid_format(mirror->pod_uid, pod),
                                     "workload", model_uid_format(mirror->workload_uid, workload)));
    put_hex(mark, "node", mirror->node);
    if (mirror->images_hash != 0)
        put_hex(mark, "images", mirror->images_hash);
    if (mirror->edits_count != 0)
        put_hex(mark, "edits", mirror->edits_count);
    put_hex(mark, "slot", mirror->slot);
    if (mirror->node == 0) {
        put_hex(mark, "template", mirror->template_hash);
        put_hex(mark, "mutation", mirror->mutation);
    }
    return mark;
}

/* Normalizes the per-pod additions to the spec, so that it equals what a client writes back. */
static void normalize_spec(json_t *pod)
{
    struct error ignored = ERROR_INIT;
    MEM_AUTO char *text = NULL;
    size_t size_bytes = 0;
    json_auto_t *copy = json_deep_copy(pod);
    if (model_canonicalize(copy, &text, &size_bytes, &ignored) == 0)
        model_json_put(
            pod, "spec",
            slice_parse(slice_member((struct bytes){(const uint8_t *)text, size_bytes}, "spec")));
}

/* Returns NULL if a name is not valid UTF-8, or the workload has no template. */
static json_t *pod_of(json_t *workload, const struct model_mirror_source *source)
{
    const struct model_pod_origin origin = {source->mirror.workload_uid,
                                            source->mirror.template_hash};
    const struct model_kind_info *kind =
        model_kind_find_api(field_text(workload, "apiVersion"), field_text(workload, "kind"));
    json_auto_t *own =
        kind != NULL ? model_pod_from_template(kind, workload, &origin, &source->place) : NULL;
    json_t *spec = json_object_get(own, "spec");
    if (source->node_name != NULL &&
        json_object_set_new(spec, "nodeName", json_string(source->node_name)) != 0)
        return NULL;
    json_t *pod = json_pack("{s:s, s:s, s:{s:s, s:s, s:[O]}, s:O}", "apiVersion", "v1", "kind",
                            "Pod", "metadata", "name", source->place.name, "namespace",
                            field_text(workload, "metadata.namespace"), "ownerReferences",
                            source->owner, "spec", spec);
    json_object_update(json_object_get(pod, "metadata"), json_object_get(own, "metadata"));
    if (model_admitted_is_mutated(workload))
        json_object_set(json_object_get(pod, "metadata"), "finalizers",
                        field_at(workload, "spec.template.metadata.finalizers"));
    return pod;
}

bool model_pod_mirror_build(struct bytes workload, const struct model_mirror_source *source,
                            struct buf *ret_body)
{
    json_auto_t *root = model_body_parse(workload);
    json_t *pod = pod_of(root, source);
    if (pod == NULL)
        return false;
    normalize_spec(pod);
    model_json_put(pod, MARK, mark_json(&source->mirror));
    model_json_dump_into(pod, ret_body);
    return true;
}

json_t *model_pod_mirror_spec(struct bytes workload)
{
    json_t *spec = slice_parse(
        slice_member(slice_from_member(slice_from_member(workload, "spec"), "template"), "spec"));
    if (spec == NULL)
        return NULL;
    json_auto_t *pod =
        model_json_require(json_pack("{s:s, s:s, s:{s:s}, s:o}", "apiVersion", "v1", "kind", "Pod",
                                     "metadata", "name", "pod", "spec", spec));
    normalize_spec(pod);
    spec = json_incref(json_object_get(pod, "spec"));
    json_object_del(spec, "nodeName");
    return spec;
}

/* ---- Updates */

static bool has_leased_name(struct bytes pod)
{
    struct model_owner owner;
    const struct model_kind_info *kind =
        model_controller_of(pod, &owner) ? model_key_kind(owner.key) : NULL;
    /* Only a name that identifies a replica has a label, and such a name is leased. */
    return slice_annotation(pod, MODEL_ANNOTATION_LEASED_NAME).size_bytes > 0 ||
           (kind != NULL && kind->name_label != NULL);
}

void model_pod_mirror_release(struct bytes mirror, const uint8_t owner_uid[static 16],
                              struct buf *ret_body)
{
    buf_auto_t disowned = BUF_INIT;
    model_remove_owner(mirror, owner_uid, &disowned);
    json_t *pod = model_body_parse(bytes_of_buf(&disowned));
    if (has_leased_name(mirror))
        model_annotate(pod, MODEL_ANNOTATION_LEASED_NAME, json_string("true"));
    /* The pod's node may not have applied a change of its images yet. */
    json_object_set_new(pod, MARK,
                        json_pack("{s:O, s:O*}", "pod", field_at(pod, MARK ".pod"), "images",
                                  field_at(pod, MARK ".images")));
    model_json_dump_into(pod, ret_body);
}

void model_pod_mirror_bind(struct bytes mirror, uint64_t node, struct bytes node_name,
                           struct buf *ret_body)
{
    struct model_mirror mark;
    const bool is_mirror = model_pod_mirror_read(mirror, &mark);
    ASSERT(is_mirror);
    json_t *pod = model_body_parse(mirror);
    mark.node = node;
    model_json_put(pod, MARK, mark_json(&mark));
    /* The update that removed them may reach this node later than the pod's admission. */
    json_object_del(json_object_get(pod, "spec"), "schedulingGates");
    json_object_set_new(json_object_get(pod, "spec"), "nodeName",
                        json_stringn((const char *)node_name.data, node_name.size_bytes));
    model_json_dump_into(pod, ret_body);
}

/* Copies the images of the spec `from` into `spec`. */
static void copy_images(const json_t *from, json_t *spec)
{
    static const char *const lists[] = {"containers", "initContainers"};
    for (size_t i = 0; i < ARRAY_LENGTH(lists); i++) {
        const json_t *sources = json_object_get(from, lists[i]);
        for (size_t k = 0; k < json_array_size(sources); k++)
            json_object_set(json_array_get(json_object_get(spec, lists[i]), k), "image",
                            json_object_get(json_array_get(sources, k), "image"));
    }
}

void model_pod_mirror_images(struct bytes mirror, struct bytes workload, struct buf *ret_body)
{
    json_auto_t *from = slice_parse(slice_member(mirror, "spec"));
    json_t *root = model_body_parse(workload);
    copy_images(from, field_at(root, "spec.template.spec"));
    model_json_dump_into(root, ret_body);
}

static bool differ_only_in_images(struct bytes before, struct bytes after)
{
    json_auto_t *was = slice_parse(before);
    json_auto_t *is = slice_parse(after);
    copy_images(is, was);
    return json_equal(was, is);
}

static bool differ_only_in_sizes(struct bytes before, struct bytes after)
{
    json_auto_t *was = slice_parse(before);
    json_auto_t *is = slice_parse(after);
    model_pod_remove_sizes(was);
    model_pod_remove_sizes(is);
    return json_equal(was, is);
}

static struct bytes label_of(struct bytes pod, const char *name)
{
    return slice_member(slice_from_member(slice_from_member(pod, "metadata"), "labels"), name);
}

/* Returns true if the pod's controller selects it. The selectors of a Job and of a Deployment's
 * ReplicaSet include a generated label, unless the Job has a manual selector. */
static bool is_selected(struct bytes before, struct bytes after, const struct model_kind_info *kind,
                        struct bytes workload)
{
    const bool is_by_uid =
        kind->runs_to_completion &&
        slice_member(slice_from_member(workload, "spec"), "manualSelector").size_bytes == 0;
    const char *name = is_by_uid ? MODEL_LABEL_CONTROLLER_UID
                       : kind->revisions != NULL && model_kind_is_workload(kind->revisions)
                           ? kind->revisions->revision_label
                           : NULL;
    if (name != NULL && !slice_equal(label_of(before, name), label_of(after, name)))
        return false;
    return is_by_uid || model_workload_selects(kind, workload, after);
}

enum model_mirror_update model_pod_mirror_update(struct bytes before, struct bytes after,
                                                 const struct model_kind_info *kind,
                                                 struct bytes workload, struct buf *ret_body)
{
    struct model_owner old = {.key = ""}, next;
    struct model_key owner;
    buf_auto_t marked = BUF_INIT;
    struct model_mirror mirror;
    const struct bytes old_spec = slice_member(before, "spec"), spec = slice_member(after, "spec");
    const bool is_gated = model_pod_mirror_read(before, &mirror) && mirror.node == 0 &&
                          model_pod_hold_of(before) != MODEL_HOLD_NONE;
    const bool is_edited = !slice_equal(old_spec, spec);
    const bool has_new_images = !is_gated && is_edited && !differ_only_in_sizes(old_spec, spec);
    const bool is_live = workload.size_bytes > 0;
    /* A new image restarts the pod, which must not repeat a Job's work. Without the workload,
     * `kind` is not reliable. */
    if (has_new_images &&
        (!is_live || kind->runs_to_completion || !differ_only_in_images(old_spec, spec)))
        return MODEL_MIRROR_SPEC_CHANGED;
    /* Setting the lowest bit keeps the hash from being 0, which means that no image has changed. */
    if (has_new_images)
        mirror.images_hash = hash64(spec.data, spec.size_bytes, 0) | 1;
    mirror.edits_count += is_edited;
    json_t *pod = model_body_parse(after);
    /* A later release must keep the lease, whatever a client has done to the owners. */
    if (has_leased_name(before) && !has_leased_name(after))
        model_annotate(pod, MODEL_ANNOTATION_LEASED_NAME, json_string("true"));
    model_json_put(pod, MARK, mark_json(&mirror));
    model_json_dump_into(pod, &marked);
    after = bytes_of_buf(&marked);
    bool had_controller = model_controller_of(before, &old);
    bool has_controller = model_controller_of(after, &next);
    bool is_taken = has_controller && !ARRAY_EQUAL(old.uid, next.uid);
    bool releases = is_live && (is_taken || !is_selected(before, after, kind, workload));
    if (releases && has_new_images) /* A released pod is not restarted. */
        return MODEL_MIRROR_SPEC_CHANGED;
    if (releases) {
        model_pod_mirror_release(after, old.uid, ret_body);
    } else if (is_live && had_controller && !has_controller && model_key_parse(old.key, &owner)) {
        buf_auto_t disowned = BUF_INIT;
        model_remove_owner(after, old.uid, &disowned);
        model_add_owner(bytes_of_buf(&disowned), &owner, old.uid, ret_body);
    } else {
        buf_append_bytes(ret_body, after);
    }
    return releases ? MODEL_MIRROR_RELEASED : MODEL_MIRROR_KEPT;
}
