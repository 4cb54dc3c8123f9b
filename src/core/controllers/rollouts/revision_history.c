/* Keeps the revision history of a workload: each new template becomes a small replicated object.
 * The highest revision is the current template, and a rollback gives an old template a new
 * revision, as in Kubernetes. `model_kind_info.revisions` enables this for a kind and selects how
 * clients see the revisions: as ReplicaSets for Deployments, and otherwise as
 * ControllerRevisions. */
#include <string.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "base/text.h"
#include "controllers/revisions.h"
#include "model/encoding/json_parser.h"
#include "model/encoding/json_slice.h"
#include "model/object/adoption.h"
#include "model/object/annotation.h"
#include "model/object/owner.h"
#include "model/object/revision.h"
#include "model/validation/canonical.h"
#include "src/core/controllers/reconcile/object_controller.h"
#include "src/core/controllers/rollouts/revision_status.h"
#include "src/core/controllers/state/owner_index.h"
#include "src/core/controllers/state/workloads.h"
#include "src/core/controllers/templates/templates.h"

/* Caps revisionHistoryLimit, because the store's size is limited. */
#define REVISIONS_KEPT_MAX 50
/* Maximum revisions handled per reconciliation, including those that pods still run. */
#define REVISIONS_MAX 100
/* Interval for retrying the deletion of surplus revisions that pods still run. */
#define TRIM_AGAIN_MS 30000
/* How long a change of a workload may arrive after the revision that it caused. */
#define CHANGE_LAG_MS 5000

struct revision {
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    char hash[MODEL_REVISION_HASH_BYTES];
    long number;
    uint32_t replicas; /* Nonzero only for an adopted ReplicaSet, which runs its own pods. */
};

struct revisions {
    const struct control *control;
    const struct store *store;
    const struct model_kind_info *workload;
    const uint8_t *owner_uid;
    struct revision items[REVISIONS_MAX]; /* Newest first. */
    size_t count;
};

static void note_revision(struct revisions *revisions, const char *key)
{
    const struct store_object *object = store_object(revisions->store, key);
    if (model_key_kind(key) != revisions->workload->revisions || object == NULL ||
        !revision_is_of(revisions->owner_uid, object) || revisions->count == REVISIONS_MAX)
        return;
    struct revision revision = {.number = model_revision_of_body(object->body)};
    if (model_replicas_of(object->body) > 0)
        revision.replicas = (uint32_t)model_replicas_of(object->body);
    TEXT_COPY(revision.key, key);
    revision_copy_hash(revisions->workload, object, revision.hash);
    size_t at = revisions->count++;
    for (; at > 0 && revisions->items[at - 1].number < revision.number; at--)
        revisions->items[at] = revisions->items[at - 1];
    revisions->items[at] = revision;
}

/* Returns the workload's revisions, which the caller frees. They borrow `uid`. */
static struct revisions *revisions_new(const struct control *control, const struct store *store,
                                       const char *key, const uint8_t uid[static 16])
{
    struct revisions *revisions = MEM_NEW(struct revisions);
    revisions->control = control;
    revisions->store = store;
    revisions->workload = model_key_kind(key);
    revisions->owner_uid = uid;
    OWNED_FOREACH (owned, &control->tasks, key)
        note_revision(revisions, owned->child);
    return revisions;
}

bool control_lacks_revision(const struct control *control, const struct store *store,
                            const struct store_object *workload)
{
    const struct model_workload *spec = MODEL_WORKLOAD_OF(workload);
    char hash[MODEL_REVISION_HASH_BYTES];
    if (spec == NULL || spec->terminating)
        return false;
    MEM_AUTO struct revisions *revisions =
        revisions_new(control, store, workload->key, workload->uid);
    const struct revision *newest = &revisions->items[0];
    (void)model_revision_hash(revisions->workload, spec->template_hash, hash);
    if (revisions->count == 0 ||
        (!string_equal(newest->hash, hash) &&
         !adopted_is_current(store, workload->key, store_object(store, newest->key))))
        return true;
    /* Revisions are numbered consecutively, and the oldest are deleted first. If the one just
     * before the newest is missing, it has therefore not arrived yet. */
    return newest->number > 1 && spec->revision_history_limit > 0 &&
           (revisions->count == 1 || revisions->items[1].number < newest->number - 1);
}

/* ---- The images of a revision */

struct images_search {
    uint64_t template_hash;
    wall_ms_t created_wall_ms;
    struct buf text; /* The image list of the oldest pod that reports all its images. */
};

static void note_images(struct images_search *search, const struct wire_assignment *assignment)
{
    if (assignment->template_hash != search->template_hash || assignment->containers_count == 0 ||
        /* Skip a pod whose images a webhook or a client may have changed, because they are not
         * those of the template. */
        assignment->mutation != 0 || assignment->images_hash != 0 ||
        (search->text.size_bytes > 0 && assignment->created_wall_ms >= search->created_wall_ms))
        return;
    for (size_t i = 0; i < assignment->containers_count; i++)
        if (assignment->containers[i].image_id.size_bytes == 0)
            return;
    buf_clear(&search->text);
    for (size_t i = 0; i < assignment->containers_count; i++) {
        const struct wire_container_status *container = &assignment->containers[i];
        buf_printf(&search->text, "%s%.*s=%.*s", i > 0 ? " " : "", BYTES_ARGS(container->name),
                   BYTES_ARGS(container->image_id));
    }
    search->created_wall_ms = assignment->created_wall_ms;
}

/* Returns a new reference to an annotation of the revision with this hash, or NULL. */
static json_t *annotation_of(const struct revisions *revisions, const char *hash, const char *name)
{
    json_t *found = NULL;
    for (size_t i = 0; i < revisions->count && found == NULL; i++) {
        if (!string_equal(revisions->items[i].hash, hash))
            continue;
        const struct store_object *object = store_object(revisions->store, revisions->items[i].key);
        found = json_string(model_pairs_get(&KUBE_METADATA(object)->annotations, name));
    }
    return found;
}

/* Returns the image IDs that the revision's pods first ran, so that a rollback restores the same
 * images. */
static json_t *images_of(const struct revisions *revisions, const struct model_workload *spec,
                         const char *hash)
{
    json_t *images = annotation_of(revisions, hash, MODEL_ANNOTATION_IMAGES);
    if (images != NULL)
        return images;
    struct images_search search = {.template_hash = spec->template_hash};
    STORE_ASSIGNMENTS_FOREACH (assignment, revisions->store, .workload_uid = revisions->owner_uid)
        note_images(&search, assignment);
    images = search.text.size_bytes > 0 ? json_string(buf_text(&search.text)) : NULL;
    buf_fini(&search.text);
    return images;
}

/* ---- The revision object */

struct subject {
    const struct store_object *workload;
    const struct model_kind_info *kind; /* Of the revision. */
    struct model_key owner, key;
    const char *hash;
    long number;
    uint32_t replicas;
};

/* A placeholder for the pod spec while a revision is built as JSON. The spec can be large, so it is
 * not parsed, but inserted as text afterward. */
#define SPEC_PLACEHOLDER "\"spec\":false"

static json_t *with_hash(const struct subject *subject, struct bytes text, const char *map)
{
    return object_patched(
        text, json_pack("{s:{s:s}}", map, subject->kind->revision_label, subject->hash));
}

/* Builds a revision's annotations. They include the workload's, which clients restore on rollback.
 * Takes ownership of `images` and `rollout`. */
static json_t *annotations_of(const struct subject *subject, json_t *images, json_t *rollout)
{
    static const char *const own[] = {MODEL_ANNOTATION_APPLIED, MODEL_ANNOTATION_UNDONE,
                                      /* These two belong to a revision. A rollback can copy them to
                                       * the workload, from which they must not pass to another
                                       * revision. */
                                      MODEL_ANNOTATION_IMAGES, MODEL_ANNOTATION_ROLLOUT};
    json_t *annotations = model_pairs_json(&KUBE_METADATA(subject->workload)->annotations);
    for (size_t i = 0; i < ARRAY_LENGTH(own); i++)
        json_object_del(annotations, own[i]);
    if (images != NULL)
        json_object_set_new(annotations, MODEL_ANNOTATION_IMAGES, images);
    if (rollout != NULL)
        json_object_set_new(annotations, MODEL_ANNOTATION_ROLLOUT, rollout);
    if (model_kind_is_workload(subject->kind))
        json_object_set_new(annotations, MODEL_ANNOTATION_REVISION,
                            json_sprintf("%ld", subject->number));
    return annotations;
}

/* A ReplicaSet selects its pods by an additional hash label. The `data` of a ControllerRevision is
 * a patch that restores the template. */
static json_t *contents_of(const struct subject *subject,
                           const struct kube_workload_parts_spec *spec)
{
    const struct bytes metadata = spec->template->metadata->json;
    if (!model_kind_is_workload(subject->kind))
        return json_pack("{s:I, s:{s:{s:{s:s, s:o*, s:b}}}}", "revision",
                         (json_int_t)subject->number, "data", "spec", "template", "$patch",
                         "replace", "metadata", slice_parse(metadata), "spec", false);
    return json_pack("{s:{s:I, s:o*, s:o, s:{s:o*, s:b}}}", "spec", "minReadySeconds",
                     (json_int_t)spec->min_ready_seconds, "replicas",
                     subject->replicas > 0 ? json_integer(subject->replicas) : NULL, "selector",
                     with_hash(subject, spec->selector, "matchLabels"), "template", "metadata",
                     metadata.size_bytes > 0 ? with_hash(subject, metadata, "labels") : NULL,
                     "spec", false);
}

/* Takes ownership of `annotations`. */
static void write_revision(const struct object_writer *writer, const struct subject *subject,
                           json_t *annotations)
{
    const struct kube_workload_parts_spec *spec = KUBE_OF(workload_parts, subject->workload)->spec;
    json_t *labels = model_pairs_json(&spec->template->metadata->labels);
    json_object_set_new(labels, subject->kind->revision_label, json_string(subject->hash));
    json_auto_t *document = json_pack(
        "{s:s, s:s, s:{s:s, s:s, s:o, s:o, s:[o]}}", "apiVersion", subject->kind->api_version,
        "kind", subject->kind->name, "metadata", "name", subject->key.name, "namespace",
        subject->key.namespace_name, "labels", labels, "annotations", annotations,
        "ownerReferences", model_owner_reference(&subject->owner, subject->workload->uid));
    json_auto_t *contents = contents_of(subject, spec);
    if (json_object_update(document, contents) < 0)
        return;
    size_t size_bytes = 0;
    MEM_AUTO char *text = model_dump_generated(document, &size_bytes);
    const char *place = text;
    while (!string_has_prefix(place, SPEC_PLACEHOLDER))
        place++;
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    buf_auto_t body = BUF_INIT;
    buf_append(&body, text, (size_t)(place - text) + strlen("\"spec\":"));
    buf_append_bytes(&body, spec->template->spec->json);
    buf_append_text(&body, place + strlen(SPEC_PLACEHOLDER));
    object_write_body(writer, model_key_format(&subject->key, key), bytes_of_buf(&body));
}

/* ---- The controller */

static bool concerns(const struct object_view *view)
{
    const struct model_kind_info *kind = model_key_kind(view->object->key);
    return kind != NULL && kind->revisions != NULL;
}

static bool revision_has_pods(const struct revisions *revisions, const char *hash)
{
    char text[MODEL_REVISION_HASH_BYTES];
    STORE_BRIEFS_FOREACH (pod, revisions->store, .workload_uid = revisions->owner_uid)
        if (string_equal(model_revision_hash(revisions->workload, pod->template_hash, text), hash))
            return true;
    for (struct pending_pod *pod = pending_from(revisions->control, revisions->owner_uid, 0);
         pod != NULL; pod = pending_after(pod))
        if (string_equal(model_revision_hash(revisions->workload, pod->mirror.template_hash, text),
                         hash))
            return true;
    return false;
}

/* Deletes old revisions beyond `limit` unless pods still run them. Returns false if any had to be
 * kept for that reason. */
static bool trim(const struct object_writer *writer, const struct revisions *revisions,
                 const char *current_hash, uint32_t limit)
{
    uint32_t kept_count = 0;
    bool all_done = true;
    for (size_t i = 0; i < revisions->count; i++) {
        const struct revision *revision = &revisions->items[i];
        if (string_equal(revision->hash, current_hash) || kept_count++ < limit)
            continue;
        if (revision->replicas > 0 || revision_has_pods(revisions, revision->hash))
            all_done = false;
        else
            object_delete(writer, revision->key);
    }
    return all_done;
}

static struct bytes pod_spec_of(const struct store_object *workload)
{
    return KUBE_OF(workload_parts, workload)->spec->template->spec->json;
}

/* Returns the replica count to keep when the revision `name` is written, which is 0 unless it is an
 * adopted ReplicaSet that runs its own pods. Users can give a ReplicaSet any name and owner. Its
 * replicas were admitted only for its own pod spec, so they are kept only if the workload's is the
 * same. */
static uint32_t replicas_to_keep(const struct revisions *revisions,
                                 const struct store_object *workload, const char *name)
{
    for (size_t i = 0; i < revisions->count; i++) {
        const struct revision *revision = &revisions->items[i];
        if (revision->replicas > 0 && string_equal(model_key_name(revision->key), name) &&
            slice_equal(pod_spec_of(store_object(revisions->store, revision->key)),
                        pod_spec_of(workload)))
            return revision->replicas;
    }
    return 0;
}

/* A workload may have adopted a ReplicaSet that already has its current template. That ReplicaSet
 * then serves as the revision until the workload runs pods of its own, and this function gives it
 * the newest revision number. Returns false if there is none, so that a revision must be
 * written. */
static bool record_adopted(const struct object_view *view, const struct object_writer *writer,
                           const struct revisions *revisions, const char *hash)
{
    if (revision_has_pods(revisions, hash))
        return false;
    for (size_t i = 0; i < revisions->count; i++) {
        const struct revision *revision = &revisions->items[i];
        const struct store_object *object = store_object(view->store, revision->key);
        if (model_replicas_of(object->body) < 0 ||
            !adopted_is_current(view->store, view->object->key, object))
            continue;
        if (i > 0 || revision->number == 0) {
            json_t *set = model_body_parse(object->body);
            model_annotate(set, MODEL_ANNOTATION_REVISION,
                           json_sprintf("%ld", revisions->items[0].number + 1));
            object_change(writer, set);
        }
        return true;
    }
    return false;
}

static void record(const struct object_view *view, const struct object_writer *writer,
                   const struct model_workload *spec, const struct revisions *revisions,
                   const char *hash)
{
    long newest = revisions->count > 0 ? revisions->items[0].number : 0;
    bool is_newest = revisions->count > 0 && string_equal(revisions->items[0].hash, hash);
    struct subject subject = {view->object, revisions->workload->revisions, .hash = hash,
                              .number = is_newest ? newest : newest + 1};
    if (!model_key_parse(view->object->key, &subject.owner) ||
        !model_revision_key(&subject.owner, spec->template_hash, &subject.key))
        return;
    subject.replicas = replicas_to_keep(revisions, view->object, subject.key.name);
    /* After a rollback, the revision's old rollout result no longer applies. */
    json_t *rollout = is_newest ? annotation_of(revisions, hash, MODEL_ANNOTATION_ROLLOUT) : NULL;
    json_t *images = images_of(revisions, spec, hash);
    write_revision(writer, &subject, annotations_of(&subject, images, rollout));
}

/* Returns how long to wait for a change of the workload that this node may have missed, or 0. A
 * revision can overtake that change, which is larger and may need a stream. Numbering the template
 * that this node still has would then record a rollback that never happened. The wait is bounded,
 * because a revision is also written for other reasons, and the change may have been lost. */
static uint64_t wait_for_change_ms(const struct object_view *view,
                                   const struct revisions *revisions, const char *hash)
{
    if (revisions->count == 0 || string_equal(revisions->items[0].hash, hash))
        return 0;
    const struct store_object *newest = store_object(view->store, revisions->items[0].key);
    /* The newest revision is also newer than the workload after an automatic rollback, which first
     * changes the workload and then marks that revision as failed. No change is missing in that
     * case. */
    const char *rollout =
        model_pairs_text(&KUBE_METADATA(newest)->annotations, MODEL_ANNOTATION_ROLLOUT);
    if (newest->version.hlc < view->object->version.hlc || string_equal(rollout, ROLLOUT_FAILED) ||
        !model_is_revision(newest->key, newest->body))
        return 0;
    wall_ms_t due_wall_ms =
        store_written_wall_ms(view->store, view->now, newest->version.hlc) + CHANGE_LAG_MS;
    return due_wall_ms > view->now.wall_ms ? due_wall_ms - view->now.wall_ms : 0;
}

static boot_ms_t reconcile(const struct object_view *view, const struct object_writer *writer)
{
    const struct model_workload *spec = MODEL_WORKLOAD_OF(view->object);
    char hash[MODEL_REVISION_HASH_BYTES];
    uint8_t uid[16];
    if (spec == NULL)
        return BOOT_MS_NEVER;
    /* Copy the UID, because the object is valid only until the first write. */
    ARRAY_COPY(uid, view->object->uid);
    MEM_AUTO struct revisions *revisions =
        revisions_new(view->control, view->store, view->object->key, uid);
    (void)model_revision_hash(revisions->workload, spec->template_hash, hash);
    const uint64_t wait_ms = wait_for_change_ms(view, revisions, hash);
    if (wait_ms > 0)
        return view->now.boot_ms + wait_ms;
    const uint32_t limit = spec->revision_history_limit;
    if (revision_find(view->store, view->object, spec->template_hash) != NULL ||
        !record_adopted(view, writer, revisions, hash))
        record(view, writer, spec, revisions, hash);
    bool done =
        trim(writer, revisions, hash, limit < REVISIONS_KEPT_MAX ? limit : REVISIONS_KEPT_MAX);
    return done ? BOOT_MS_NEVER : view->now.boot_ms + TRIM_AGAIN_MS;
}

const struct object_controller object_controller_revisions = {.concerns = concerns,
                                                              .reconcile = reconcile};
