/* Builds the Pod that clients see (docs/adr/0182). Its metadata and spec are those of its stored
 * object or, if it has none, of its workload's template. Its status is always that of an
 * assignment. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/ascii.h"
#include "base/bytes.h"
#include "base/hash.h"
#include "base/json_ensure.h"
#include "base/json_text.h"
#include "changes/changes.h"
#include "kinds/kinds.h"
#include "lookup/lookup.h"
#include "lost_pods.h"
#include "missing_versions.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "model/object/finalizers.h"
#include "model/object/owner.h"
#include "model/object/status_register.h"
#include "model/pod/defaults.h"
#include "model/pod/mirror.h"
#include "model/pod/scheduling.h"
#include "pod_defaults.h"
#include "pod_status.h"
#include "shoal/pod_objects.h"
#include "status/status.h"

#define WHY_BYTES_MAX 512

static const struct presented no_pod = {.tree = NULL};

/* ---- Building a pod */

struct pod_listing {
    struct api *api;
    const char *namespace_name; /* "" for all namespaces. */
    struct list_cursor *cursor;
    list_item add;
    void *context;
    bool takes_text;
    uint64_t classes_stamp;            /* Of all PriorityClasses; 0 until it is needed. */
    struct store_assignment_cursor at; /* The last assignment that was added. */
    bool is_at_separate;               /* Clients do not know that one by its `pod_uid`. */
    /* For each version of the current workload, the "owners" of its pods and, once they are needed,
     * its "hash", the "version", and the last "template". Assignments arrive grouped by workload.
     */
    json_t *templates;
    uint8_t workload_uid[16];
};

/* Builds a minimal template from the assignment, for a pod whose version is no longer stored. */
static json_t *template_of_assignment(const struct wire_assignment *assignment)
{
    json_t *spec = json_pack("{s:[]}", "containers");
    for (size_t i = 0; i < assignment->containers_count; i++) {
        const struct wire_container_status *status = &assignment->containers[i];
        if (status->ephemeral.size_bytes == 0)
            json_append_to(spec, status->init ? "initContainers" : "containers",
                           json_pack("{s:o, s:o}", "name", present_text(status->name), "image",
                                     present_text(status->image_id)));
    }
    return json_pack("{s:o}", "spec", spec);
}

static json_t *template_of(json_t *version)
{
    json_t *template = field_at(version, "spec.template");
    return template != NULL ? template : version;
}

json_t *pods_spec(struct api *api, const struct wire_assignment *assignment)
{
    /* The spec decides about access, so the last version of a deleted Pod must not be used. */
    json_auto_t *version = model_body_parse(core_assignment_body(api->host.core, assignment));
    present_implied(&model_kind_pod, template_of(version));
    return json_incref(json_object_get(template_of(version), "spec"));
}

static struct bytes version_body(struct api *api, const struct wire_assignment *assignment)
{
    const struct bytes body = core_assignment_body(api->host.core, assignment);
    const struct store_object *deleted =
        body.size_bytes == 0 ? deleted_pods_find(api, assignment) : NULL;
    return deleted != NULL ? deleted->body : body;
}

/* Returns the workload version that the pod runs, with the defaults of a Pod, or NULL if it is no
 * longer stored. */
static json_t *parse_version(const struct pod_listing *listing,
                             const struct wire_assignment *assignment)
{
    struct api *api = listing->api;
    const struct bytes body = version_body(api, assignment);
    json_t *version = listing->cursor != NULL && listing->cursor->takes_outline
                          ? model_outline_parse(body)
                          : model_body_parse(body);
    json_t *spec = json_object_get(template_of(version), "spec");
    model_pod_set_defaults(spec);
    present_implied(&model_kind_pod, template_of(version));
    pod_defaults_add(api, field_text(version, "metadata.namespace"), spec);
    return version;
}

static json_t *cached_template(struct pod_listing *listing,
                               const struct wire_assignment *assignment)
{
    char hash[33];
    if (memcmp(listing->workload_uid, assignment->slot.workload_uid,
               sizeof(listing->workload_uid)) != 0)
        (void)json_object_clear(listing->templates);
    memcpy(listing->workload_uid, assignment->slot.workload_uid, sizeof(listing->workload_uid));
    /* The template of one generation can be lost while that of another is still stored. */
    (void)snprintf(hash, sizeof(hash), "%016" PRIx64 "%016" PRIx64,
                   assignment->template_hash ^ assignment->mutation, assignment->object_generation);
    if (json_object_get(listing->templates, hash) == NULL)
        (void)json_object_set_new(
            listing->templates, hash,
            json_pack("{s:[o]}", "owners", core_pod_owner(listing->api->host.core, assignment)));
    return json_object_get(listing->templates, hash);
}

/* Builds a pod that has no stored object, without its status. */
static json_t *from_template(struct pod_listing *listing, const struct wire_assignment *assignment,
                             const struct model_key *key)
{
    char uid[MODEL_UID_TEXT_BYTES];
    const struct model_kind_info *kind = model_kind_info(key->kind);
    json_t *cached = cached_template(listing, assignment);
    if (json_object_get(cached, "version") == NULL)
        (void)json_object_set_new(cached, "version", parse_version(listing, assignment));
    json_t *name = present_text(assignment->pod_name);
    json_auto_t *template =
        kind->individualize == NULL ? json_incref(json_object_get(cached, "template")) : NULL;
    if (template == NULL)
        template = model_pod_from_template(
            kind, json_object_get(cached, "version"),
            &(struct model_pod_origin){assignment->slot.workload_uid, assignment->template_hash},
            &(struct model_pod_identity){.name = json_text(name),
                                         .ordinal = assignment->slot.ordinal});
    (void)json_object_set(cached, "template", template);
    /* Other nodes may still have the template, and show the pod with it. */
    json_t *revision = template != NULL ? revision_json(assignment->seq)
                                        : revision_of_variant(assignment->seq, assignment->seq);
    template = template != NULL ? template : template_of_assignment(assignment);
    json_t *metadata = json_pack("{s:o, s:s, s:s, s:o, s:i, s:o, s:O*}", "name", name, "namespace",
                                 key->namespace_name, "uid", pods_uid(assignment, key->kind, uid),
                                 "resourceVersion", revision, "generation", 1, "creationTimestamp",
                                 present_time(assignment->created_wall_ms), "ownerReferences",
                                 kind->standalone ? NULL : json_object_get(cached, "owners"));
    (void)json_object_update(metadata, json_object_get(template, "metadata"));
    /* Shallow copies; all pods share the contents. */
    (void)json_object_set_new(metadata, "annotations",
                              json_copy(json_object_get(metadata, "annotations")));
    if (kind->individualize != NULL && assignment->mutation == 0)
        pod_defaults_reorder(json_object_get(template, "spec"));
    return json_pack("{s:s, s:s, s:o, s:o}", "apiVersion", "v1", "kind", "Pod", "metadata",
                     metadata, "spec", json_copy(json_object_get(template, "spec")));
}

/* Adds what only a pod in a workload's slot has. */
static void add_slot(const struct wire_assignment *assignment, const struct model_kind_info *kind,
                     json_t *metadata)
{
    char uid[MODEL_UID_TEXT_BYTES];
    json_t *annotations = json_ensure(metadata, "annotations", json_object);
    if (kind->revisions != NULL && model_kind_is_workload(kind->revisions))
        (void)json_object_set_new(
            annotations, MODEL_ANNOTATION_WORKLOAD,
            json_string(model_uid_format(assignment->slot.workload_uid, uid)));
    (void)json_object_set_new(annotations, "shoal.dev/slot",
                              json_sprintf("%" PRIu32, assignment->slot.ordinal));
    if (assignment->adopted)
        (void)json_object_set_new(annotations, "shoal.dev/adopted", json_string("true"));
}

/* Returns the kind of the workload in whose slot a pending pod waits, or NULL. */
static const struct model_kind_info *
pending_slot(struct api *api, const struct store_object *object, struct wire_slot *ret_slot)
{
    struct model_mirror mirror;
    struct model_key workload;
    if (!model_pod_mirror_read(object->body, &mirror) || mirror.node != 0 ||
        !core_workload_key(api->host.core, mirror.workload_uid, &workload))
        return NULL;
    const struct model_kind_info *kind = model_kind_info(workload.kind);
    ret_slot->ordinal = kind->runs_per_node ? 0 : (uint32_t)mirror.slot;
    memcpy(ret_slot->workload_uid, mirror.workload_uid, sizeof(mirror.workload_uid));
    return kind;
}

static void add_deletion(const struct wire_assignment *assignment, json_t *metadata)
{
    if (assignment->state != WIRE_ASSIGNMENT_STATE_STOPPING &&
        assignment->state != WIRE_ASSIGNMENT_STATE_RELEASED)
        return;
    wall_ms_t began_wall_ms = assignment->stopping_wall_ms != 0 ? assignment->stopping_wall_ms
                                                                : assignment->created_wall_ms;
    if (json_object_get(metadata, "deletionTimestamp") == NULL)
        field_set_time(metadata, "deletionTimestamp",
                       began_wall_ms + (uint64_t)assignment->grace_s * 1000);
    (void)json_object_set_new(metadata, "deletionGracePeriodSeconds",
                              json_integer(assignment->state == WIRE_ASSIGNMENT_STATE_STOPPING
                                               ? assignment->grace_s
                                               : 0));
}

static bool is_node_lost(const struct wire_assignment *state)
{
    return bytes_equal_string(state->reason, "NodeLost");
}

/* Says why a pod has no node, or what it waits for while its node is unreachable. That reads other
 * assignments, which can overwrite the strings of `state`. */
static void add_why(struct api *api, const struct wire_assignment *state,
                    const struct store_object *object, const char *why, json_t *status)
{
    static const char *const reasons[] = {[MODEL_HOLD_NONE] = "Unschedulable",
                                          [MODEL_HOLD_GATES] = "SchedulingGated",
                                          [MODEL_HOLD_SCHEDULER] = "WaitingForScheduler"};
    char text[WHY_BYTES_MAX];
    if (pod_has_ended(state) || (state->node != 0 && !is_node_lost(state)))
        return;
    const struct bytes message =
        bytes_of_string(why != NULL ? why
                                    : core_why_pending(api->host.core, state->slot.workload_uid,
                                                       state->slot.ordinal, text, sizeof(text)));
    if (state->node == 0 || message.size_bytes > 0)
        (void)json_object_set_new(status, "message", present_text(message));
    if (state->node != 0)
        return;
    json_t *scheduled = json_array_get(json_object_get(status, "conditions"), 0);
    (void)json_object_set_new(
        scheduled, "reason",
        json_string(reasons[object != NULL ? model_pod_hold_of(object->body) : MODEL_HOLD_NONE]));
    (void)json_object_set_new(scheduled, "message", present_text(message));
}

/* What a pod is built from. It has a live assignment, an object, or both. */
struct pod_parts {
    struct pod_listing *listing;
    const struct wire_assignment *live;
    const struct model_key *workload;  /* That of `live`. */
    const struct store_object *object; /* A standalone Pod, or the mirror of a workload's pod. */
    bool is_deleted;                   /* The store no longer has `object`. */
    enum wire_pod_phase shared_phase;  /* What the pod has reached on any node. */
    const char *key, *node_name;
    const char *why; /* NULL unless the pod waits for a node. */
    struct presented result;
};

/* Returns the version that the containers run, or NULL if that is the pod as it is shown. A
 * standalone Pod has a new image in its spec as soon as it is written, but not yet in its status.
 */
static json_t *running_version(const struct pod_parts *parts)
{
    const bool is_edited = parts->live != NULL && parts->object != NULL &&
                           model_kind_info(parts->workload->kind)->standalone &&
                           parts->object->version.hlc != parts->live->object_generation;
    return is_edited ? parse_version(parts->listing, parts->live) : NULL;
}

/* Completes the metadata. The resourceVersion of a pod that can be written follows its object, so
 * that only a change of the object causes a conflict, unless the object is a mirror. */
static void complete_metadata(const struct pod_parts *parts, const struct wire_assignment *state,
                              json_t *metadata)
{
    const struct store_object *object = parts->object;
    const struct model_kind_info *kind =
        parts->live != NULL ? model_kind_info(parts->workload->kind) : NULL;
    const bool is_of_workload =
        kind != NULL ? !kind->standalone : model_pod_is_mirror(object->body);
    /* A standalone Pod may also stop in order to move. */
    if (is_of_workload || object == NULL || parts->is_deleted ||
        model_deletion_of(object->body).marked)
        add_deletion(state, metadata);
    /* As in Kubernetes, a deletion starts a generation. The store counts only one that it marks. */
    if ((parts->is_deleted || json_object_get(metadata, "deletionTimestamp") != NULL) &&
        (is_of_workload || object == NULL || !model_deletion_of(object->body).marked))
        (void)json_object_set_new(metadata, "generation",
                                  json_integer(field_number(metadata, "generation", 1) + 1));
    struct wire_assignment pending = {.node = 0};
    if (kind != NULL && is_of_workload)
        add_slot(state, kind, metadata);
    else if (is_of_workload &&
             (kind = pending_slot(parts->listing->api, object, &pending.slot)) != NULL)
        add_slot(&pending, kind, metadata);
    if (parts->is_deleted)
        (void)json_object_del(metadata, "finalizers");
    if (object == NULL || (!is_of_workload && !parts->is_deleted))
        return;
    if (is_of_workload && state->created_wall_ms != 0 &&
        state->created_wall_ms < object->created_wall_ms)
        field_set_time(metadata, "creationTimestamp", state->created_wall_ms);
    const uint64_t revision = core_revision(parts->listing->api->host.core, object);
    (void)json_object_set_new(metadata, "resourceVersion",
                              revision_json(state->seq > revision
                                                ? core_revision_raise(revision, state->seq)
                                                : revision));
}

static json_t *from_object(const struct pod_listing *listing, const struct store_object *object)
{
    json_auto_t *outline = listing->cursor != NULL && listing->cursor->takes_outline
                               ? model_outline_parse(object->body)
                               : NULL;
    json_t *body =
        json_is_object(outline) ? json_incref(outline) : present_body(listing->api, object);
    return present_parsed(listing->api, object, &model_kind_pod, body);
}

/* Builds every pod. Whatever this reads must be recorded by `put_pod_inputs`. */
static json_t *build(const struct pod_parts *parts, const struct wire_assignment *state)
{
    struct api *api = parts->listing->api;
    json_t *pod = parts->object != NULL ? from_object(parts->listing, parts->object)
                                        : from_template(parts->listing, state, parts->workload);
    json_t *spec = json_object_get(pod, "spec");
    if (parts->node_name[0] != '\0')
        (void)json_object_set_new(spec, "nodeName", json_string(parts->node_name));
    if (state->node != 0) /* For kubectl debug. */
        (void)json_ensure(spec, "securityContext", json_object);
    ephemeral_show(state, spec);
    complete_metadata(parts, state, json_object_get(pod, "metadata"));
    json_auto_t *running = running_version(parts);
    json_t *status =
        pod_status(api, state, running != NULL ? json_object_get(running, "spec") : spec);
    add_why(api, state, parts->object, parts->why, status);
    (void)json_object_set_new(pod, "status", status);
    status_overlay(api, &model_kind_pod, pod);
    return pod;
}

/* ---- Reusing a pod's text */

static void put_version_inputs(struct pod_listing *listing, const struct wire_assignment *live,
                               struct buf *inputs)
{
    json_t *cached = cached_template(listing, live);
    if (json_object_get(cached, "hash") == NULL)
        (void)json_object_set_new(cached, "hash",
                                  json_integer((json_int_t)rendered_hash(
                                      listing->api, version_body(listing->api, live))));
    const json_int_t hash = json_integer_value(json_object_get(cached, "hash"));
    RENDERED_INPUT(inputs, hash);
    RENDERED_INPUT(inputs, live->object_generation);
    buf_append_bytes(inputs, live->workload_key);
    buf_append_text(inputs,
                    field_text(json_array_get(json_object_get(cached, "owners"), 0), "uid"));
}

static uint64_t classes_stamp(struct pod_listing *listing)
{
    char prefix[MODEL_KEY_TEXT_BYTES_MAX];
    if (listing->classes_stamp != 0)
        return listing->classes_stamp;
    uint64_t stamp = 1;
    CORE_OBJECTS_FOREACH (class, listing->api->host.core,
                          model_key_prefix(&model_kind_priorityclass, NULL, prefix))
        stamp = hash64_pair(stamp, rendered_stamp(listing->api, class));
    return listing->classes_stamp = stamp;
}

/* Records all but the ServiceAccount. Returns false if the state cannot be encoded. */
static bool put_pod_inputs(const struct pod_parts *parts, const struct wire_assignment *state,
                           struct buf *inputs)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX], uid[MODEL_UID_TEXT_BYTES];
    struct api *api = parts->listing->api;
    const struct core *core = api->host.core;
    const struct store_object *object = parts->object;
    struct wire_assignment unassigned;
    struct core_member node;
    wire_assignment_init(&unassigned);
    if (wire_assignment_validate(state) == WIRE_OK)
        wire_assignment_encode(state, inputs);
    else if (!wire_assignment_equal(state, &unassigned))
        return false;
    if (object == NULL)
        (void)model_status_key(parts->workload->namespace_name,
                               pods_uid(state, parts->workload->kind, uid), key);
    else if (!model_status_key_of(object->key, object->uid, key))
        return false;
    const uint64_t stamps[] = {
        rendered_stamp(api, object), object != NULL ? core_revision(core, object) : 0,
        rendered_stamp(api, core_get(core, key)), classes_stamp(parts->listing),
        parts->live == NULL && pending_slot(api, object, &unassigned.slot) != NULL};
    RENDERED_INPUT(inputs, stamps);
    if (parts->live != NULL)
        put_version_inputs(parts->listing, parts->live, inputs);
    if (state->node != 0 && core_member(core, state->node, &node)) {
        RENDERED_INPUT(inputs, node.record->address.ip);
        RENDERED_INPUT(inputs, node.record->has_recursive_read_only);
    }
    buf_append(inputs, parts->node_name, strlen(parts->node_name) + 1);
    buf_append_text(inputs, parts->why != NULL ? parts->why : "");
    return true;
}

static struct presented reuse_or_build(const struct pod_parts *parts,
                                       const struct wire_assignment *state)
{
    char text[MODEL_KEY_TEXT_BYTES_MAX] = "";
    struct api *api = parts->listing->api;
    struct model_key account;
    buf_auto_t inputs = BUF_INIT;
    if (!parts->listing->takes_text || parts->is_deleted || is_node_lost(state) ||
        !put_pod_inputs(parts, state, &inputs))
        return (struct presented){.tree = build(parts, state)};
    struct rendered *known = rendered_find(api, parts->key, bytes_of_buf(&inputs));
    if (known != NULL)
        return (struct presented){.text = known};
    json_t *pod = build(parts, state);
    const char *name = field_text(pod, "spec.serviceAccountName");
    if (model_key_of(&account, &model_kind_serviceaccount, field_text(pod, "metadata.namespace"),
                     name[0] != '\0' ? name : "default"))
        (void)model_key_format(&account, text);
    return rendered_add(api, &model_kind_pod, parts->key, bytes_of_buf(&inputs), text, pod);
}

/* ---- Finding the parts of a pod */

/* Implements `core_pod_render`, but leaves its result in the parts. */
static json_t *present_state(void *context, const struct wire_assignment *state,
                             const char *node_name)
{
    char node[256], why[WHY_BYTES_MAX];
    struct pod_parts parts = *(struct pod_parts *)context;
    struct api *api = parts.listing->api;
    struct wire_assignment shown = *state;
    if (!pod_has_ended(state) && parts.shared_phase > state->phase) {
        shown.phase = parts.shared_phase;
        shown.ready = false;
    }
    parts.node_name =
        node_name[0] == '\0' && shown.node != 0 ? nodes_name(api, shown.node, node) : node_name;
    if (shown.node == 0 && !pod_has_ended(&shown) && parts.object != NULL)
        parts.why = core_why_pending(api->host.core, parts.object->uid, shown.slot.ordinal, why,
                                     sizeof(why));
    ((struct pod_parts *)context)->result = reuse_or_build(&parts, &shown);
    return NULL;
}

static struct presented present(struct pod_listing *listing,
                                const struct wire_assignment *assignment,
                                const struct model_key *workload)
{
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    struct core *core = listing->api->host.core;
    struct store_object named;
    struct pod_parts parts = {
        .listing = listing,
        .live = assignment,
        .workload = workload,
        .key = model_pod_key(assignment->workload_key, assignment->pod_name, text)};
    const bool is_standalone = model_kind_info(workload->kind)->standalone;
    const uint8_t *uid = is_standalone ? assignment->slot.workload_uid : assignment->pod_uid;
    const struct store_object *object = core_get(core, parts.key);
    if (object != NULL && memcmp(object->uid, uid, sizeof(object->uid)) == 0) {
        parts.object = object;
    } else if (is_standalone && (object = deleted_pods_find(listing->api, assignment)) != NULL) {
        named = *object;
        named.key = text;
        parts.object = &named;
        parts.is_deleted = true;
    }
    if (!is_standalone && assignment->separate_uid.size_bytes == 0)
        parts.shared_phase = core_pod_phase(core, text, uid);
    if (parts.object != NULL)
        (void)core_pod_state(core, uid, assignment, present_state, &parts);
    else
        (void)present_state(&parts, assignment, "");
    return parts.result;
}

static struct presented present_stored(struct pod_listing *listing,
                                       const struct store_object *object)
{
    struct core *core = listing->api->host.core;
    struct pod_parts parts = {.listing = listing, .object = object, .key = object->key};
    if (model_pod_is_mirror(object->body))
        parts.shared_phase = core_pod_phase(core, object->key, object->uid);
    (void)core_pod_state(core, object->uid, NULL, present_state, &parts);
    return parts.result;
}

json_t *pods_present_object(struct api *api, const struct store_object *object)
{
    return present_stored(&(struct pod_listing){.api = api}, object).tree;
}

static struct presented present_one(struct pod_listing listing,
                                    const struct wire_assignment *assignment)
{
    json_auto_t *templates = listing.templates = json_object();
    struct model_key key;
    return model_workload_key(assignment->workload_key, &key) ? present(&listing, assignment, &key)
                                                              : no_pod;
}

json_t *pods_present(struct api *api, const struct wire_assignment *assignment)
{
    return present_one((struct pod_listing){.api = api}, assignment).tree;
}

static json_t *present_lost(struct api *api, const struct lost_pod *lost)
{
    struct wire_assignment assignment;
    struct wire_arena arena;
    json_t *pod = NULL;
    wire_arena_init(&arena, 0);
    if (lost->assignment.size_bytes > 0 &&
        wire_assignment_decode(bytes_of_buf(&lost->assignment), &arena, &assignment) == WIRE_OK)
        pod = pods_present(api, &assignment);
    wire_arena_fini(&arena);
    return pod;
}

/* ---- Lists: lost pods, then assigned pods, then the Pod objects that have no assignment */

static bool pass_pod(const struct pod_listing *listing, struct presented pod)
{
    return listing->takes_text ? listing->cursor->take(listing->context, pod)
                               : listing->add(listing->context, pod.tree);
}

static bool add_lost_pods(struct pod_listing *listing, const char *prefix)
{
    struct list_cursor *cursor = listing->cursor;
    const struct lost_pod *lost =
        lost_pods_after(listing->api, cursor->after[0] != '\0' ? cursor->after : prefix);
    for (; lost != NULL && string_has_prefix(lost->key, prefix);
         lost = lost_pods_after(listing->api, lost->key)) {
        if (!listing->add(listing->context, present_lost(listing->api, lost)))
            return false;
        (void)snprintf(cursor->after, sizeof(cursor->after), "%s", lost->key);
    }
    list_next_part(cursor);
    return true;
}

/* Encodes the last assignment that was added, for the next slice and the continue token. */
static void encode_cursor(const struct pod_listing *listing, struct list_cursor *cursor)
{
    const struct store_assignment_cursor *at = &listing->at;
    char uids[2][MODEL_UID_TEXT_BYTES];
    (void)snprintf(cursor->after, sizeof(cursor->after), "%s.%" PRIx32 ".%" PRIx64 ".%s%s",
                   model_uid_format(at->workload_uid, uids[0]), at->ordinal, at->node,
                   model_uid_format(at->pod_uid, uids[1]), listing->is_at_separate ? ".s" : "");
}

/* Decodes a cursor. A malformed cursor needs no error; it just yields an arbitrary position. */
static struct store_assignment_cursor decode_cursor(const struct list_cursor *cursor)
{
    char uids[2][MODEL_UID_TEXT_BYTES] = {"", ""};
    struct store_assignment_cursor at = {.node = 0};
    (void)sscanf(cursor->after, "%36s.%8" SCNx32 ".%16" SCNx64 ".%36s", uids[0], &at.ordinal,
                 &at.node, uids[1]);
    (void)model_uid_parse(uids[0], at.workload_uid);
    (void)model_uid_parse(uids[1], at.pod_uid);
    return at;
}

static bool add_pod(struct pod_listing *listing, const struct wire_assignment *assignment)
{
    struct model_key key;
    const bool is_separate = assignment->separate_uid.size_bytes > 0;
    /* Two nodes have taken one Pending pod, and have yet to hear of each other. */
    const bool is_repeated = !is_separate && !listing->is_at_separate &&
                             memcmp(assignment->pod_uid, listing->at.pod_uid, 16) == 0;
    bool is_listed =
        !is_repeated && model_workload_key(assignment->workload_key, &key) &&
        !early_pods_contain(listing->api, assignment) &&
        lost_pods_find(listing->api, key.namespace_name, assignment->pod_name) == NULL &&
        (listing->namespace_name[0] == '\0' ||
         strcmp(key.namespace_name, listing->namespace_name) == 0);
    if (!pass_pod(listing, is_listed ? present(listing, assignment, &key) : no_pod))
        return false;
    listing->at = pods_cursor_at(assignment);
    listing->is_at_separate = is_separate;
    encode_cursor(listing, listing->cursor);
    return true;
}

/* Returns none for a mirror whose pod is gone or on an unreachable node, unless a finalizer keeps
 * it. */
static struct presented present_pending(struct pod_listing *listing,
                                        const struct store_object *object)
{
    if (model_pod_is_mirror(object->body) &&
        !core_pod_is_pending(listing->api->host.core, object->uid) &&
        !model_deletion_of(object->body).has_finalizers)
        return no_pod;
    return present_stored(listing, object);
}

/* Returns true if a workload's slot or an assignment stands for the stored Pod. */
static bool pods_is_assigned(struct api *api, const struct store_object *object)
{
    bool assigned = pods_exist_of(api, object->uid);
    /* A mirror's pod, or one that is being released, is in a workload's slot. */
    uint8_t uid[16];
    struct wire_assignment namesake;
    struct model_mirror mirror;
    if (model_pod_mirror_read(object->body, &mirror) && mirror.node == 0) {
        /* A StatefulSet's pod that returns from a partition has the name of its replacement. */
        struct wire_slot slot = {.ordinal = (uint32_t)mirror.slot};
        memcpy(slot.workload_uid, mirror.workload_uid, sizeof(slot.workload_uid));
        assigned = pods_in_slot(api, &slot, strrchr(object->key, '/') + 1, &namesake);
    }
    return assigned || (model_pod_given_uid(object->body, uid) &&
                        core_assignment_of_pod(api->host.core, uid) != NULL);
}

json_t *pods_present_unassigned(struct api *api, const struct store_object *object)
{
    return pods_is_assigned(api, object)
               ? NULL
               : present_pending(&(struct pod_listing){.api = api}, object).tree;
}

static bool add_assigned_pods(struct pod_listing *listing)
{
    const struct store_assignment_cursor at = listing->at = decode_cursor(listing->cursor);
    listing->is_at_separate = strstr(listing->cursor->after, ".s") != NULL;
    STORE_ASSIGNMENTS_FOREACH (assignment, core_store(listing->api->host.core), .after = &at)
        if (!add_pod(listing, assignment))
            return false;
    list_next_part(listing->cursor);
    return true;
}

static bool add_pending_pods(struct pod_listing *listing, const char *prefix)
{
    struct api *api = listing->api;
    struct list_cursor *cursor = listing->cursor;
    CORE_OBJECTS_FOREACH (pod, api->host.core, prefix, .after = cursor->after) {
        const bool is_hidden =
            lost_pods_find_key(api, pod->key) != NULL ||
            (cursor->omits_pending && core_pod_is_pending(api->host.core, pod->uid)) ||
            pods_is_assigned(api, pod);
        if (!pass_pod(listing, is_hidden ? no_pod : present_pending(listing, pod)))
            return false;
        (void)snprintf(cursor->after, sizeof(cursor->after), "%s", pod->key);
    }
    return true;
}

bool pods_each(struct api *api, const char *namespace_name, struct list_cursor *cursor,
               list_item add, void *context)
{
    char prefix[MODEL_KEY_TEXT_BYTES_MAX];
    json_auto_t *templates = json_object();
    struct pod_listing listing = {.api = api,
                                  .namespace_name = namespace_name,
                                  .cursor = cursor,
                                  .add = add,
                                  .context = context,
                                  .takes_text = cursor->take != NULL && !cursor->takes_outline,
                                  .templates = templates};
    (void)model_key_prefix(&model_kind_pod, namespace_name[0] != '\0' ? namespace_name : NULL,
                           prefix);
    return (cursor->part != 0 || add_lost_pods(&listing, prefix)) &&
           (cursor->part != 1 || add_assigned_pods(&listing)) &&
           (cursor->part != 2 || add_pending_pods(&listing, prefix));
}

/* ---- Lookup by name */

struct presented pods_find_presented(struct api *api, const char *namespace_name, const char *name,
                                     bool takes_text)
{
    struct pod_listing listing = {.api = api, .takes_text = takes_text};
    struct wire_assignment assignment;
    const struct lost_pod *lost = lost_pods_find(api, namespace_name, bytes_of_string(name));
    if (lost != NULL)
        return (struct presented){.tree = present_lost(api, lost)};
    if (pods_assignment(api, namespace_name, name, &assignment))
        return early_pods_contain(api, &assignment) ? no_pod : present_one(listing, &assignment);
    const struct store_object *object =
        lookup_get(api->host.core, &model_kind_pod, namespace_name, name);
    return object != NULL ? present_pending(&listing, object) : no_pod;
}

json_t *pods_find(struct api *api, const char *namespace_name, const char *name)
{
    return pods_find_presented(api, namespace_name, name, false).tree;
}
