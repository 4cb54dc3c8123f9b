/* Builds Pod objects from assignments and the workload version that each one runs. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/bytes.h"
#include "deleted_pods.h"
#include "early_pods.h"
#include "kinds/kinds.h"
#include "lookup/lookup.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "model/encoding/json_slice.h"
#include "model/object/finalizers.h"
#include "model/object/owner.h"
#include "model/pod/mirror.h"
#include "model/pod/scheduling.h"
#include "pod_defaults.h"
#include "pod_status.h"
#include "pod_text.h"
#include "shoal/pod_objects.h"
#include "status/status.h"

/* ---- Building a pod */

struct pod_listing {
    struct api *api;
    const char *namespace_name; /* "" for all namespaces. */
    struct list_cursor *cursor;
    list_item add;
    void *context;
    bool stopped;
    struct pod_texts texts;
    struct core_assignment_cursor at; /* The last assignment that was added. */
    /* The spec decides about access, so the last version of a deleted Pod must not be used. */
    bool needs_exact_version;
    /* Cache of the current workload's versions by template hash. Assignments arrive grouped by
     * workload. */
    json_t *versions;
    uint8_t workload_uid[16];
    /* The metadata that the pods of the template `shared_hash` have in common. Owned by
     * `versions`. */
    json_t *shared;
    uint64_t shared_hash;
};

/* Builds a minimal spec from the assignment, for a pod whose version is no longer stored. */
static json_t *spec_of_assignment(const struct wire_assignment *assignment)
{
    json_t *containers = json_array();
    json_t *init_containers = json_array();
    for (size_t i = 0; i < assignment->containers_count; i++) {
        const struct wire_container_status *status = &assignment->containers[i];
        if (status->ephemeral.size_bytes > 0)
            continue;
        (void)json_array_append_new(status->init ? init_containers : containers,
                                    json_pack("{s:o, s:o}", "name", present_text(status->name),
                                              "image", present_text(status->image_id)));
    }
    json_t *spec = json_pack("{s:o}", "containers", containers);
    if (json_array_size(init_containers) > 0)
        (void)json_object_set(spec, "initContainers", init_containers);
    json_decref(init_containers);
    return spec;
}

/* Returns a hash that is equal for the pods of a workload that run the same version. */
static uint64_t version_hash(const struct wire_assignment *assignment)
{
    return assignment->template_hash ^ assignment->mutation;
}

static bool takes_outline(const struct pod_listing *listing)
{
    return listing->cursor != NULL && listing->cursor->takes_outline;
}

/* Returns the workload version that the pod runs, or JSON null if it is no longer stored. */
static const json_t *version_of(struct pod_listing *listing,
                                const struct wire_assignment *assignment)
{
    char hash[17];
    if (memcmp(listing->workload_uid, assignment->slot.workload_uid,
               sizeof(listing->workload_uid)) != 0) {
        (void)json_object_clear(listing->versions);
        listing->shared = NULL;
    }
    memcpy(listing->workload_uid, assignment->slot.workload_uid, sizeof(listing->workload_uid));
    (void)snprintf(hash, sizeof(hash), "%016" PRIx64, version_hash(assignment));
    if (json_object_get(listing->versions, hash) == NULL) {
        struct bytes body = core_assignment_body(listing->api->host.core, assignment);
        if (body.size_bytes == 0 && !listing->needs_exact_version)
            body = deleted_pods_find(listing->api, assignment);
        json_t *json = takes_outline(listing) ? model_outline_parse(body) : model_body_parse(body);
        json_t *template = field_at(json, "spec.template");
        template = template != NULL ? template : json;
        present_implied(&model_kind_pod, template);
        if (!listing->needs_exact_version)
            pod_defaults_add(listing->api, field_text(json, "metadata.namespace"),
                             json_object_get(template, "spec"));
        (void)json_object_set_new(listing->versions, hash, json != NULL ? json : json_null());
    }
    return json_object_get(listing->versions, hash);
}

static const json_t *template_of(const json_t *version)
{
    const json_t *template = json_object_get(json_object_get(version, "spec"), "template");
    return template != NULL || json_is_null(version) ? template : version;
}

json_t *pods_spec(struct api *api, const struct wire_assignment *assignment)
{
    struct pod_listing listing = {
        .api = api, .needs_exact_version = true, .versions = json_object()};
    json_t *spec =
        json_incref(json_object_get(template_of(version_of(&listing, assignment)), "spec"));
    json_decref(listing.versions);
    return spec;
}

/* Adds the fields that differ between pods of the same template. */
static void individualize(const json_t *version, const struct wire_assignment *assignment,
                          const struct model_kind_info *kind, json_t *pod)
{
    struct buf name = BUF_INIT;
    json_t *metadata = json_object_get(pod, "metadata");
    if (kind->individualize == NULL || !json_is_object(version) || assignment->mutation != 0)
        return;
    json_t *labels = json_copy(json_object_get(metadata, "labels"));
    json_t *spec = json_deep_copy(json_object_get(pod, "spec"));
    (void)json_object_set_new(metadata, "labels", labels != NULL ? labels : json_object());
    (void)json_object_set_new(pod, "spec", spec);
    buf_append(&name, assignment->pod_name.data, assignment->pod_name.size_bytes);
    kind->individualize(
        version,
        &(struct model_pod_identity){.name = buf_text(&name), .ordinal = assignment->slot.ordinal},
        metadata, spec);
    pod_defaults_reorder(spec);
    buf_fini(&name);
}

/* Finds the pod's stored object: a standalone Pod, or the mirror of a workload's pod. */
static bool object_of(struct api *api, const struct wire_assignment *assignment,
                      const struct model_key *workload, struct core_object *ret_object)
{
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    struct model_key key = *workload;
    const uint8_t *uid =
        model_kind_info(key.kind)->standalone ? assignment->slot.workload_uid : assignment->pod_uid;
    key.kind = MODEL_KIND_POD;
    (void)snprintf(key.name, sizeof(key.name), "%.*s", (int)assignment->pod_name.size_bytes,
                   (const char *)assignment->pod_name.data);
    return core_object(api->host.core, model_key_format(&key, text), ret_object) &&
           memcmp(ret_object->uid, uid, sizeof(ret_object->uid)) == 0;
}

/* Replaces the metadata that clients can change by that of the pod's stored object, if it has one.
 * The resourceVersion then rises with both the object and the assignment. */
static void overlay_object(struct api *api, const struct wire_assignment *assignment,
                           const struct model_key *workload, json_t *metadata)
{
    static const char *const computed[] = {"shoal.dev/slot", "shoal.dev/adopted",
                                           MODEL_ANNOTATION_WORKLOAD};
    struct core_object object;
    if (!object_of(api, assignment, workload, &object))
        return;
    json_t *stored = slice_parse(slice_member(object.body, "metadata"));
    json_t *annotations = json_object();
    (void)json_object_update(annotations, json_object_get(stored, "annotations"));
    for (size_t i = 0; i < sizeof(computed) / sizeof(computed[0]); i++) {
        json_t *value = json_object_get(json_object_get(metadata, "annotations"), computed[i]);
        if (value != NULL)
            (void)json_object_set(annotations, computed[i], value);
    }
    (void)json_object_del(metadata, "labels");
    (void)json_object_del(metadata, "ownerReferences");
    (void)json_object_update(metadata, stored);
    (void)json_object_set_new(metadata, "annotations", annotations);
    uint64_t revision = core_revision(api->host.core, &object);
    if (!model_kind_info(workload->kind)->standalone && assignment->seq > revision)
        revision = core_revision_raise(revision, assignment->seq);
    (void)json_object_set_new(metadata, "resourceVersion", revision_json(revision));
    json_decref(stored);
}

/* Builds the labels, annotations and owner that all pods of the assignment's template have. */
static json_t *shared_metadata(struct api *api, const struct wire_assignment *assignment,
                               const struct model_kind_info *kind, const json_t *version)
{
    char uid[MODEL_UID_TEXT_BYTES];
    const struct model_pod_origin origin = {assignment->slot.workload_uid,
                                            assignment->template_hash};
    const json_t *template = template_of(version);
    json_t *labels = json_object(), *annotations = json_object();
    json_t *shared = json_pack("{s:o}", "annotations", annotations);
    (void)json_object_update(labels, field_at(template, "metadata.labels"));
    (void)json_object_update(annotations, field_at(template, "metadata.annotations"));
    if (json_is_object(version))
        model_pod_add_labels(kind, version, &origin, labels);
    if (json_object_size(labels) > 0)
        (void)json_object_set(shared, "labels", labels);
    json_decref(labels);
    if (kind->standalone)
        return shared;
    json_t *owner = core_pod_owner(api->host.core, assignment);
    (void)json_object_set_new(shared, "ownerReferences", json_pack("[o]", owner));
    if (strcmp(field_text(owner, "kind"), kind->name) != 0)
        (void)json_object_set_new(annotations, MODEL_ANNOTATION_WORKLOAD,
                                  json_string(model_uid_format(origin.workload_uid, uid)));
    return shared;
}

static json_t *shared_of(struct pod_listing *listing, const struct wire_assignment *assignment,
                         const struct model_kind_info *kind, const json_t *version)
{
    if (listing->shared == NULL || listing->shared_hash != version_hash(assignment)) {
        listing->shared = shared_metadata(listing->api, assignment, kind, version);
        listing->shared_hash = version_hash(assignment);
        (void)json_object_set_new(listing->versions, "shared", listing->shared);
    }
    return listing->shared;
}

static json_t *metadata_of(const struct wire_assignment *assignment, const struct model_key *key,
                           json_t *shared)
{
    char uid[MODEL_UID_TEXT_BYTES];
    json_t *annotations = json_copy(json_object_get(shared, "annotations"));
    json_t *metadata =
        json_pack("{s:o, s:s, s:s, s:o, s:o}", "name", present_text(assignment->pod_name),
                  "namespace", key->namespace_name, "uid", pods_uid(assignment, key->kind, uid),
                  "resourceVersion", revision_json(assignment->seq), "creationTimestamp",
                  present_time(assignment->created_wall_ms));
    (void)json_object_update(metadata, shared);
    char slot[16];
    (void)snprintf(slot, sizeof(slot), "%" PRIu32, assignment->slot.ordinal);
    (void)json_object_set_new(annotations, "shoal.dev/slot", json_string(slot));
    if (assignment->adopted)
        (void)json_object_set_new(annotations, "shoal.dev/adopted", json_string("true"));
    (void)json_object_set_new(metadata, "annotations", annotations);
    pod_status_add_deletion(assignment, metadata);
    return metadata;
}

/* Adds status that the assignment lacks: what the pod is waiting for while its node is unreachable,
 * and the failure of a Pod that is never restarted. */
static void complete_status(struct api *api, const struct wire_assignment *assignment,
                            enum model_kind kind, json_t *status)
{
    struct core *core = api->host.core;
    const struct wire_slot slot = assignment->slot;
    char why[512];
    bool is_lost = bytes_equal_string(assignment->reason, "NodeLost");
    const json_t *containers = json_object_get(status, "containerStatuses");
    for (size_t i = 0; i < json_array_size(containers) && is_lost; i++)
        (void)json_object_set_new(json_array_get(containers, i), "ready", json_false());
    if (is_lost &&
        core_why_pending(core, slot.workload_uid, slot.ordinal, why, sizeof(why))[0] != '\0')
        (void)json_object_set_new(status, "message", json_string(why));
    json_t *recorded =
        model_kind_info(kind)->standalone ? core_workload_status(core, slot.workload_uid) : NULL;
    if (strcmp(field_text(recorded, "phase"), "Failed") == 0 &&
        strcmp(field_text(status, "phase"), "Failed") != 0) {
        (void)json_object_del(recorded, "nodeName");
        (void)json_object_update(status, recorded);
    }
    json_decref(recorded);
}

/* Builds the status of a pod that has no node. */
static json_t *pending_status(struct api *api, const uint8_t workload_uid[static 16],
                              uint32_t ordinal, const char *reason, const json_t *spec)
{
    char why[512];
    (void)core_why_pending(api->host.core, workload_uid, ordinal, why, sizeof(why));
    json_t *message = present_text(bytes_of_string(why));
    json_t *status = json_pack("{s:s, s:O, s:[{s:s, s:s, s:s, s:o}]}", "phase", "Pending",
                               "message", message, "conditions", "type", "PodScheduled", "status",
                               "False", "reason", reason, "message", message);
    pod_status_add_qos(status, spec);
    return status;
}

/* A standalone Pod shows a new image in its spec as soon as it is written. Its status shows the
 * image that still runs. */
static void overlay_spec(struct api *api, const struct wire_assignment *assignment,
                         const struct model_key *key, json_t *spec)
{
    struct core_object object;
    if (!model_kind_info(key->kind)->standalone || !object_of(api, assignment, key, &object) ||
        object.version.hlc == assignment->object_generation)
        return;
    json_t *stored = present_body(api, &object);
    pod_enrich(api, &object, stored);
    present_implied(&model_kind_pod, stored);
    (void)json_object_update(spec, json_object_get(stored, "spec"));
    json_decref(stored);
}

static json_t *present(struct pod_listing *listing, const struct wire_assignment *assignment,
                       const struct model_key *key)
{
    char node[256];
    const json_t *version = version_of(listing, assignment);
    const json_t *template = template_of(version);
    json_t *shared = shared_of(listing, assignment, model_kind_info(key->kind), version);
    /* A shallow copy; all pods share the contents. */
    json_t *spec = json_copy(json_object_get(template, "spec"));
    if (spec == NULL)
        spec = spec_of_assignment(assignment);
    if (assignment->node != 0)
        (void)json_object_set_new(spec, "nodeName",
                                  json_string(nodes_name(listing->api, assignment->node, node)));
    if (json_object_get(spec, "securityContext") == NULL) /* kubectl debug requires this field. */
        (void)json_object_set_new(spec, "securityContext", json_object());
    ephemeral_show(assignment, spec);
    json_t *status = assignment->node != 0
                         ? pod_status(listing->api, assignment, spec)
                         : pending_status(listing->api, assignment->slot.workload_uid,
                                          assignment->slot.ordinal, "Unschedulable", spec);
    if (!takes_outline(listing))
        overlay_spec(listing->api, assignment, key, spec);
    json_t *pod =
        json_pack("{s:s, s:s, s:o, s:o, s:o}", "apiVersion", "v1", "kind", "Pod", "metadata",
                  metadata_of(assignment, key, shared), "spec", spec, "status", status);
    individualize(version, assignment, model_kind_info(key->kind), pod);
    overlay_object(listing->api, assignment, key, json_object_get(pod, "metadata"));
    complete_status(listing->api, assignment, key->kind, status);
    status_overlay(listing->api, &model_kind_pod, pod);
    return pod;
}

json_t *pods_present(struct api *api, const struct wire_assignment *assignment)
{
    struct pod_listing listing = {.api = api};
    struct model_key key;
    if (!pods_workload_key(assignment, &key))
        return NULL;
    listing.versions = json_object();
    json_t *json = present(&listing, assignment, &key);
    json_decref(listing.versions);
    return json;
}

/* ---- Lists: assigned pods first, then unscheduled Pod objects, then the waiting pods of workloads
 */

/* Encodes the assignment's position in hex, for the continue token. */
static void encode_cursor(const struct core_assignment_cursor *at, struct list_cursor *cursor)
{
    char uids[2][33];
    for (int i = 0; i < 16; i++) {
        (void)snprintf(uids[0] + 2 * i, 3, "%02x", at->workload_uid[i]);
        (void)snprintf(uids[1] + 2 * i, 3, "%02x", at->pod_uid[i]);
    }
    (void)snprintf(cursor->after, sizeof(cursor->after), "%s%08" PRIx32 "%016" PRIx64 "%s", uids[0],
                   at->ordinal, at->node, uids[1]);
}

/* Parses `digits_count` hex digits, at most 16. */
static uint64_t parse_hex(const char **at, int digits_count)
{
    char digits[17];
    (void)snprintf(digits, sizeof(digits), "%.*s", digits_count, *at);
    *at += strlen(digits);
    return strtoull(digits, NULL, 16);
}

/* Decodes a cursor. A malformed cursor needs no error; it just yields an arbitrary position. */
static struct core_assignment_cursor decode_cursor(const struct list_cursor *cursor)
{
    struct core_assignment_cursor at = {.node = 0};
    const char *text = cursor->after;
    for (int i = 0; i < 16; i++)
        at.workload_uid[i] = (uint8_t)parse_hex(&text, 2);
    at.ordinal = (uint32_t)parse_hex(&text, 8);
    at.node = parse_hex(&text, 16);
    for (int i = 0; i < 16; i++)
        at.pod_uid[i] = (uint8_t)parse_hex(&text, 2);
    return at;
}

static bool add_pod(void *context, const struct wire_assignment *assignment)
{
    struct pod_listing *listing = context;
    struct model_key key;
    bool is_listed = pods_workload_key(assignment, &key) &&
                     !early_pods_contain(listing->api, assignment) &&
                     (listing->namespace_name[0] == '\0' ||
                      strcmp(key.namespace_name, listing->namespace_name) == 0);
    struct wire_assignment copy =
        *assignment; /* The data that the copy points to is valid until the next store access. */
    json_t *item = NULL;
    if (is_listed && copy.node != 0) /* A waiting pod has no node, and a different status. */
        item = pod_texts_render(&listing->texts, listing->api, listing->cursor, &copy,
                                key.namespace_name);
    if (is_listed && item == NULL)
        item = present(listing, &copy, &key);
    listing->stopped = !listing->add(listing->context, item);
    if (listing->stopped)
        return false;
    listing->at = pods_cursor_at(&copy);
    return true;
}

static bool note_assignment(void *context, const struct wire_assignment *assignment)
{
    (void)assignment;
    *(bool *)context = true;
    return false;
}

/* Returns the recorded state of a Pod that is never restarted and whose node is gone, or NULL for
 * other Pods. */
static json_t *present_recorded(struct api *api, const struct core_object *object)
{
    json_t *status = core_workload_status(api->host.core, object->uid);
    if (json_object_size(status) == 0) {
        json_decref(status);
        return NULL;
    }
    json_t *json = present_object(api, object, &model_kind_pod);
    json_t *spec = json_copy(json_object_get(json, "spec"));
    (void)json_object_set(spec, "nodeName", json_object_get(status, "nodeName"));
    (void)json_object_del(status, "nodeName");
    pod_status_add_qos(status, spec);
    (void)json_object_set_new(json, "spec", spec);
    (void)json_object_set_new(json, "status", status);
    return json;
}

/* Presents a Pod that has no assignment, with the reason why it is pending. */
static json_t *present_unassigned(struct api *api, const struct core_object *object)
{
    struct model_mirror mirror;
    if (model_pod_mirror_read(object->body, &mirror) && mirror.node != 0 &&
        !model_deletion_of(object->body).marked)
        return NULL; /* Its pod is gone, or is on an unreachable node. */
    json_t *recorded = present_recorded(api, object);
    if (recorded != NULL)
        return recorded;
    if (model_deletion_of(object->body).marked) {
        json_t *ended = present_object(api, object, &model_kind_pod);
        (void)json_object_set_new(ended, "status",
                                  json_pack("{s:s, s:s}", "phase", "Unknown", "message",
                                            "the containers have terminated; the pod remains until "
                                            "its finalizers are removed"));
        return ended;
    }
    const enum model_pod_hold hold = model_pod_hold_of(object->body);
    const char *reason = hold == MODEL_HOLD_GATES       ? "SchedulingGated"
                         : hold == MODEL_HOLD_SCHEDULER ? "WaitingForScheduler"
                                                        : "Unschedulable";
    json_t *json = present_object(api, object, &model_kind_pod);
    (void)json_object_set_new(
        json, "status", pending_status(api, object->uid, 0, reason, json_object_get(json, "spec")));
    return json;
}

static json_t *present_pending(struct api *api, const struct core_object *object)
{
    json_t *pod = present_unassigned(api, object);
    status_overlay(api, &model_kind_pod, pod);
    return pod;
}

bool pods_is_assigned(struct api *api, const struct core_object *object)
{
    bool assigned = false;
    core_each_assignment_of(api->host.core, object->uid, note_assignment, &assigned);
    /* A mirror's pod, or one that is being released, is in a workload's slot. */
    uint8_t uid[16];
    return assigned || (model_pod_given_uid(object->body, uid) &&
                        core_assignment_of_pod(api->host.core, uid) != NULL);
}

json_t *pods_present_unassigned(struct api *api, const struct core_object *object)
{
    return pods_is_assigned(api, object) ? NULL : present_pending(api, object);
}

static bool add_pending(void *context, const struct core_object *object)
{
    struct pod_listing *listing = context;
    struct core_object pod = *object;
    json_t *item = pod_texts_render_pending(&listing->texts, listing->api, listing->cursor, &pod);
    if (item == NULL)
        item = pods_present_unassigned(listing->api, &pod);
    if (listing->add(listing->context, item))
        (void)snprintf(listing->cursor->after, sizeof(listing->cursor->after), "%s", pod.key);
    else
        listing->stopped = true;
    return !listing->stopped;
}

static void next_part(struct list_cursor *cursor)
{
    cursor->part++;
    cursor->after[0] = '\0';
}

bool pods_each(struct api *api, const char *namespace_name, struct list_cursor *cursor,
               list_item add, void *context)
{
    char prefix[MODEL_KEY_TEXT_BYTES_MAX], after[MODEL_KEY_TEXT_BYTES_MAX];
    const struct core *core = api->host.core;
    struct pod_listing listing = {.api = api,
                                  .namespace_name = namespace_name,
                                  .cursor = cursor,
                                  .add = add,
                                  .context = context,
                                  .versions = json_object()};
    if (cursor->part == 0) {
        struct core_assignment_cursor at = decode_cursor(cursor);
        listing.at = at;
        core_each_assignment_after(core, &at, add_pod, &listing);
        pod_texts_fini(&listing.texts);
        if (listing.stopped)
            encode_cursor(&listing.at, cursor);
        else
            next_part(cursor);
    }
    if (cursor->part == 1) {
        memcpy(after, cursor->after, sizeof(after));
        (void)model_key_prefix(&model_kind_pod, namespace_name[0] != '\0' ? namespace_name : NULL,
                               prefix);
        core_each_object_after(core, prefix, after, add_pending, &listing);
        pod_texts_fini(&listing.texts);
        if (!listing.stopped)
            next_part(cursor);
    }
    if (!listing.stopped) {
        struct core_assignment_cursor at = decode_cursor(cursor);
        listing.at = at;
        core_each_waiting_pod_after(core, &at, add_pod, &listing);
        encode_cursor(&listing.at, cursor);
    }
    json_decref(listing.versions);
    return !listing.stopped;
}

/* ---- Lookup by name */

json_t *pods_find(struct api *api, const char *namespace_name, const char *name)
{
    struct wire_assignment assignment;
    struct model_key key;
    struct core_object object;
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    if (pods_assignment(api, namespace_name, name, &assignment))
        return early_pods_contain(api, &assignment) ? NULL : pods_present(api, &assignment);
    if (!model_key_set(&key, MODEL_KIND_POD, namespace_name, name))
        return NULL;
    if (core_object(api->host.core, model_key_format(&key, text), &object))
        return present_pending(api, &object);
    return core_find_waiting_pod(api->host.core, text, &assignment) ? pods_present(api, &assignment)
                                                                    : NULL;
}
