/* Keeps the revision history of a workload: each new template becomes a small replicated object.
 * The highest revision is the current template, and a rollback gives an old template a new
 * revision, as in Kubernetes. `model_kind_info.revisions` enables this for a kind and selects how
 * clients see the revisions: as ReplicaSets for Deployments, and otherwise as
 * ControllerRevisions. */
#include <stdio.h>
#include <string.h>

#include "base/json_text.h"
#include "base/memory_auto.h"
#include "control_internal.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "model/encoding/json_slice.h"
#include "model/object/adoption.h"
#include "model/object/annotation.h"
#include "model/object/revision.h"
#include "objects/object_controller.h"
#include "status/revision_status.h"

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
    const struct store *store;
    const struct model_kind_info *workload;
    const uint8_t *owner_uid;
    struct revision items[REVISIONS_MAX]; /* Newest first. */
    size_t count;
};

static void note_revision(void *context, const char *key)
{
    struct revisions *revisions = context;
    const struct store_object *object = store_object(revisions->store, key);
    if (model_key_kind(key) != revisions->workload->revisions || object == NULL ||
        !revision_is_of(revisions->owner_uid, object) || revisions->count == REVISIONS_MAX)
        return;
    struct revision revision = {.number = model_revision_of_body(object->body)};
    if (model_replicas_of(object->body) > 0)
        revision.replicas = (uint32_t)model_replicas_of(object->body);
    (void)snprintf(revision.key, sizeof(revision.key), "%s", key);
    revision_copy_hash(revisions->workload, object->body, revision.hash);
    size_t at = revisions->count++;
    for (; at > 0 && revisions->items[at - 1].number < revision.number; at--)
        revisions->items[at] = revisions->items[at - 1];
    revisions->items[at] = revision;
}

/* ---- The images of a revision */

struct images_search {
    uint64_t template_hash;
    wall_ms_t created_wall_ms;
    struct buf text; /* The image list of the oldest pod that reports all its images. */
};

static bool note_images(void *context, const struct wire_assignment *assignment)
{
    struct images_search *search = context;
    if (assignment->template_hash != search->template_hash || assignment->containers_count == 0 ||
        /* A webhook or a client may have chosen other images. */
        assignment->mutation != 0 || assignment->images_hash != 0 ||
        (search->text.size_bytes > 0 && assignment->created_wall_ms >= search->created_wall_ms))
        return true;
    for (size_t i = 0; i < assignment->containers_count; i++)
        if (assignment->containers[i].image_id.size_bytes == 0)
            return true;
    buf_clear(&search->text);
    for (size_t i = 0; i < assignment->containers_count; i++) {
        const struct wire_container_status *container = &assignment->containers[i];
        buf_printf(&search->text, "%s%.*s=%.*s", i > 0 ? " " : "", (int)container->name.size_bytes,
                   (const char *)container->name.data, (int)container->image_id.size_bytes,
                   (const char *)container->image_id.data);
    }
    search->created_wall_ms = assignment->created_wall_ms;
    return true;
}

/* Returns a new reference to an annotation of the revision with this hash, or NULL. */
static json_t *annotation_of(const struct revisions *revisions, const char *hash, const char *name)
{
    json_t *found = NULL;
    for (size_t i = 0; i < revisions->count && found == NULL; i++) {
        if (strcmp(revisions->items[i].hash, hash) != 0)
            continue;
        struct bytes body = store_object(revisions->store, revisions->items[i].key)->body;
        found = slice_parse(slice_annotation(body, name));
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
    store_each_assignment_of(revisions->store, revisions->owner_uid, note_images, &search);
    images = search.text.size_bytes > 0 ? json_string(buf_text(&search.text)) : NULL;
    buf_fini(&search.text);
    return images;
}

/* ---- The revision object */

struct subject {
    const struct model_kind_info *kind;
    json_t *workload;
    const char *hash;
    long number;
};

static json_t *with_hash(const struct subject *subject, const json_t *labels)
{
    json_t *copy = labels != NULL ? json_deep_copy(labels) : json_object();
    (void)json_object_set_new(copy, subject->kind->revisions->revision_label,
                              json_string(subject->hash));
    return copy;
}

/* Builds a revision's annotations. They include the workload's, which clients restore on
 * rollback. */
static json_t *annotations_of(const struct subject *subject, json_t *images, json_t *rollout)
{
    static const char *const own[] = {MODEL_ANNOTATION_APPLIED, MODEL_ANNOTATION_UNDONE,
                                      /* These two can reach the workload through a rollback. */
                                      MODEL_ANNOTATION_IMAGES, MODEL_ANNOTATION_ROLLOUT};
    json_t *annotations = json_deep_copy(field_at(subject->workload, "metadata.annotations"));
    if (annotations == NULL)
        annotations = json_object();
    for (size_t i = 0; i < sizeof(own) / sizeof(own[0]); i++)
        (void)json_object_del(annotations, own[i]);
    if (images != NULL)
        (void)json_object_set_new(annotations, MODEL_ANNOTATION_IMAGES, images);
    if (rollout != NULL)
        (void)json_object_set_new(annotations, MODEL_ANNOTATION_ROLLOUT, rollout);
    return annotations;
}

/* Fills in a ReplicaSet, which selects its pods by an additional hash label. */
static void fill_replica_set(const struct subject *subject, json_t *document)
{
    const json_t *spec = json_object_get(subject->workload, "spec");
    json_t *template = json_deep_copy(json_object_get(spec, "template"));
    json_t *selector = json_deep_copy(json_object_get(spec, "selector"));
    json_t *metadata = json_object_get(template, "metadata");
    char number[24];
    (void)snprintf(number, sizeof(number), "%ld", subject->number);
    (void)json_object_set_new(field_at(document, "metadata.annotations"), MODEL_ANNOTATION_REVISION,
                              json_string(number));
    (void)json_object_set_new(metadata, "labels",
                              with_hash(subject, json_object_get(metadata, "labels")));
    (void)json_object_set_new(selector, "matchLabels",
                              with_hash(subject, json_object_get(selector, "matchLabels")));
    (void)json_object_set_new(
        document, "spec",
        json_pack("{s:I, s:o, s:o}", "minReadySeconds",
                  json_integer_value(json_object_get(spec, "minReadySeconds")), "selector",
                  selector, "template", template));
}

/* Fills in a ControllerRevision, whose `data` is a patch that restores the template. */
static void fill_controller_revision(const struct subject *subject, json_t *document)
{
    json_t *template = json_deep_copy(field_at(subject->workload, "spec.template"));
    (void)json_object_set_new(template, "$patch", json_string("replace"));
    (void)json_object_set_new(document, "data",
                              json_pack("{s:{s:o}}", "spec", "template", template));
    (void)json_object_set_new(document, "revision", json_integer(subject->number));
}

/* Builds a revision object. Takes ownership of `images` and `rollout`. */
static json_t *document_of(const struct subject *subject, const char *name, json_t *images,
                           json_t *rollout)
{
    const json_t *labels = field_at(subject->workload, "spec.template.metadata.labels");
    const struct model_kind_info *kind = subject->kind->revisions;
    json_t *document =
        json_pack("{s:s, s:s, s:{s:s, s:o, s:o, s:O}}", "apiVersion", kind->api_version, "kind",
                  kind->name, "metadata", "name", name, "labels", with_hash(subject, labels),
                  "annotations", annotations_of(subject, images, rollout), "namespace",
                  field_at(subject->workload, "metadata.namespace"));
    if (model_kind_is_workload(kind))
        fill_replica_set(subject, document);
    else
        fill_controller_revision(subject, document);
    return document;
}

/* ---- The controller */

static bool concerns(const struct object_view *view)
{
    const struct model_kind_info *kind = model_key_kind(view->object->key);
    return kind != NULL && kind->revisions != NULL;
}

struct use {
    const struct model_kind_info *workload;
    const char *hash;
    bool found;
};

static bool find_use(void *context, const struct store_assignment_brief *assignment)
{
    struct use *use = context;
    char hash[MODEL_REVISION_HASH_BYTES];
    use->found =
        strcmp(model_revision_hash(use->workload, assignment->template_hash, hash), use->hash) == 0;
    return !use->found;
}

/* Deletes old revisions beyond `limit` unless pods still run them. Returns false if any had to be
 * kept for that reason. */
static bool trim(const struct object_writer *writer, const struct revisions *revisions,
                 const char *current_hash, uint32_t limit)
{
    uint32_t kept_count = 0;
    bool all_done = true;
    for (size_t i = 0; i < revisions->count; i++) {
        struct use use = {.workload = revisions->workload, .hash = revisions->items[i].hash};
        if (strcmp(use.hash, current_hash) == 0 || kept_count++ < limit)
            continue;
        store_each_assignment_brief_of(revisions->store, revisions->owner_uid, find_use, &use);
        use.found = use.found || revisions->items[i].replicas > 0;
        if (!use.found)
            object_delete(writer, revisions->items[i].key);
        all_done = all_done && !use.found;
    }
    return all_done;
}

static struct bytes pod_spec_of(struct bytes workload)
{
    return slice_member(slice_from_member(slice_from_member(workload, "spec"), "template"), "spec");
}

/* Returns the replicas that the revision `name` keeps if it is an adopted ReplicaSet. Users can
 * give a ReplicaSet any name and owner, and its replicas were admitted only for its own pod spec.
 */
static uint32_t replicas_to_keep(const struct revisions *revisions, struct bytes workload,
                                 const char *name)
{
    for (size_t i = 0; i < revisions->count; i++) {
        const struct revision *revision = &revisions->items[i];
        if (revision->replicas > 0 && strcmp(strrchr(revision->key, '/') + 1, name) == 0 &&
            slice_equal(pod_spec_of(store_object(revisions->store, revision->key)->body),
                        pod_spec_of(workload)))
            return revision->replicas;
    }
    return 0;
}

/* Numbers an adopted ReplicaSet of the current template, which then stands for that revision until
 * the workload runs pods of its own. Returns false if the workload needs a revision of its own. */
static bool record_adopted(const struct object_view *view, const struct object_writer *writer,
                           const struct revisions *revisions, const char *hash)
{
    struct use use = {.workload = revisions->workload, .hash = hash};
    store_each_assignment_brief_of(view->store, revisions->owner_uid, find_use, &use);
    for (size_t i = 0; i < revisions->count && !use.found; i++) {
        const struct revision *revision = &revisions->items[i];
        const struct bytes body = store_object(view->store, revision->key)->body;
        if (model_replicas_of(body) < 0 ||
            !adopted_is_current(view->store, view->object->key, body))
            continue;
        if (i > 0 || revision->number == 0) {
            json_t *set = model_body_parse(body);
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
    bool is_newest = revisions->count > 0 && strcmp(revisions->items[0].hash, hash) == 0;
    struct subject subject = {.kind = revisions->workload,
                              .workload = model_body_parse(view->object->body),
                              .hash = hash,
                              .number = is_newest ? newest : newest + 1};
    buf_auto_t name = BUF_INIT;
    model_revision_name(subject.kind, spec->name, spec->template_hash, &name);
    /* After a rollback, the revision's old rollout result no longer applies. */
    json_t *rollout = is_newest ? annotation_of(revisions, hash, MODEL_ANNOTATION_ROLLOUT) : NULL;
    json_t *images = images_of(revisions, spec, hash);
    json_t *document = document_of(&subject, buf_text(&name), images, rollout);
    uint32_t replicas = replicas_to_keep(revisions, view->object->body, buf_text(&name));
    if (replicas > 0)
        (void)json_object_set_new(json_object_get(document, "spec"), "replicas",
                                  json_integer(replicas));
    object_write(writer, document, false);
    json_decref(subject.workload);
}

/* Returns how long to wait for a change of the workload that this node may have missed, or 0. A
 * revision can overtake that change, which is larger and may need a stream. Numbering the template
 * that this node still has would then record a rollback that never happened. The wait is bounded,
 * because a revision is also written for other reasons, and the change may have been lost. */
static uint64_t wait_for_change_ms(const struct object_view *view,
                                   const struct revisions *revisions, const char *hash)
{
    if (revisions->count == 0 || strcmp(revisions->items[0].hash, hash) == 0)
        return 0;
    const struct store_object *newest = store_object(view->store, revisions->items[0].key);
    /* An automatic rollback marks the revision as failed after it has changed the workload. */
    json_auto_t *rollout = slice_parse(slice_annotation(newest->body, MODEL_ANNOTATION_ROLLOUT));
    if (newest->version.hlc < view->object->version.hlc ||
        strcmp(json_text(rollout), ROLLOUT_FAILED) == 0 ||
        !model_is_revision(newest->key, newest->body))
        return 0;
    wall_ms_t due_wall_ms =
        store_written_wall_ms(view->store, view->now, newest->version.hlc) + CHANGE_LAG_MS;
    return due_wall_ms > view->now.wall_ms ? due_wall_ms - view->now.wall_ms : 0;
}

static boot_ms_t reconcile(const struct object_view *view, const struct object_writer *writer)
{
    struct error error = ERROR_INIT;
    struct model_workload spec;
    char hash[MODEL_REVISION_HASH_BYTES];
    uint8_t uid[16];
    if (model_workload_decode(view->object->body, &spec, &error) < 0)
        return BOOT_MS_NEVER;
    MEM_AUTO struct revisions *revisions = MEM_NEW(struct revisions);
    /* Copy the UID, because the object is valid only until the first write. */
    memcpy(uid, view->object->uid, sizeof(uid));
    revisions->store = view->store;
    revisions->workload = model_kind_info(spec.kind);
    revisions->owner_uid = uid;
    object_each_owned(writer, note_revision, revisions);
    (void)model_revision_hash(revisions->workload, spec.template_hash, hash);
    const uint64_t wait_ms = wait_for_change_ms(view, revisions, hash);
    if (wait_ms > 0) {
        model_workload_fini(&spec);
        return view->now.boot_ms + wait_ms;
    }
    if (revision_find(view->store, view->object, spec.template_hash) != NULL ||
        !record_adopted(view, writer, revisions, hash))
        record(view, writer, &spec, revisions, hash);
    uint32_t limit = spec.revision_history_limit;
    bool done =
        trim(writer, revisions, hash, limit < REVISIONS_KEPT_MAX ? limit : REVISIONS_KEPT_MAX);
    model_workload_fini(&spec);
    return done ? BOOT_MS_NEVER : view->now.boot_ms + TRIM_AGAIN_MS;
}

const struct object_controller object_controller_revisions = {.concerns = concerns,
                                                              .reconcile = reconcile};
