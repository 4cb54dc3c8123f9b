/* Builds the Pod that clients see (docs/adr/0182). Its metadata and spec are those of its stored
 * object or, if it has none, of its workload's template. Its status is always that of an
 * assignment. */
#include "src/api/pods/pod_build.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/hash.h"
#include "base/json_text.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "model/object/finalizers.h"
#include "model/object/owner.h"
#include "model/object/status_register.h"
#include "model/pod/defaults.h"
#include "model/pod/mirror.h"
#include "model/pod/scheduling.h"
#include "shoal/pod_objects.h"
#include "src/api/changes/changes.h"
#include "src/api/lookup/lookup.h"
#include "src/api/pods/missing_versions.h"
#include "src/api/pods/pod_defaults.h"
#include "src/api/pods/pod_status.h"
#include "src/api/status/status.h"

#define WHY_BYTES_MAX 512

/* ---- Building a pod */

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
    if (!ARRAY_EQUAL(listing->workload_uid, assignment->slot.workload_uid))
        json_object_clear(listing->templates);
    ARRAY_COPY(listing->workload_uid, assignment->slot.workload_uid);
    /* The template of one generation can be lost while that of another is still stored. */
    TEXT_FORMAT(hash, "%016" PRIx64 "%016" PRIx64, assignment->template_hash ^ assignment->mutation,
                assignment->object_generation);
    if (json_object_get(listing->templates, hash) == NULL)
        json_object_set_new(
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
        json_object_set_new(cached, "version", parse_version(listing, assignment));
    json_t *name = present_text(assignment->pod_name);
    json_auto_t *template =
        kind->individualize == NULL ? json_incref(json_object_get(cached, "template")) : NULL;
    if (template == NULL)
        template = model_pod_from_template(
            kind, json_object_get(cached, "version"),
            &(struct model_pod_origin){assignment->slot.workload_uid, assignment->template_hash},
            &(struct model_pod_identity){.name = json_text(name),
                                         .ordinal = assignment->slot.ordinal});
    json_object_set(cached, "template", template);
    /* Other nodes may still have the template, and show the pod with it. */
    json_t *revision = template != NULL ? revision_json(assignment->seq)
                                        : revision_of_variant(assignment->seq, assignment->seq);
    template = template != NULL ? template : template_of_assignment(assignment);
    json_t *metadata = json_pack("{s:o, s:s, s:s, s:o, s:i, s:o, s:O*}", "name", name, "namespace",
                                 key->namespace_name, "uid", pods_uid(assignment, key->kind, uid),
                                 "resourceVersion", revision, "generation", 1, "creationTimestamp",
                                 present_time(assignment->created_wall_ms), "ownerReferences",
                                 kind->standalone ? NULL : json_object_get(cached, "owners"));
    json_object_update(metadata, json_object_get(template, "metadata"));
    /* Shallow copies; all pods share the contents. */
    json_object_set_new(metadata, "annotations",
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
        json_object_set_new(annotations, MODEL_ANNOTATION_WORKLOAD,
                            json_string(model_uid_format(assignment->slot.workload_uid, uid)));
    json_object_set_new(annotations, "shoal.dev/slot",
                        json_sprintf("%" PRIu32, assignment->slot.ordinal));
    if (assignment->adopted)
        json_object_set_new(annotations, "shoal.dev/adopted", json_string("true"));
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
    json_object_set_new(metadata, "deletionGracePeriodSeconds",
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
        json_object_set_new(status, "message", present_text(message));
    if (state->node != 0)
        return;
    json_t *scheduled = json_array_get(json_object_get(status, "conditions"), 0);
    json_object_set_new(
        scheduled, "reason",
        json_string(reasons[object != NULL ? model_pod_hold_of(object->body) : MODEL_HOLD_NONE]));
    json_object_set_new(scheduled, "message", present_text(message));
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
    const struct wire_member *node; /* NULL if it is not known. */
    const char *why;                /* NULL unless the pod waits for a node. */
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
        /* cppcheck-suppress nullPointerRedundantCheck ; a pod is live or has an object */
        kind != NULL ? !kind->standalone : model_pod_is_mirror(object->body);
    /* A standalone Pod may also stop in order to move. */
    if (is_of_workload || object == NULL || parts->is_deleted ||
        model_deletion_of(object->body).marked)
        add_deletion(state, metadata);
    /* As in Kubernetes, a deletion starts a generation. The store counts only one that it marks. */
    if ((parts->is_deleted || json_object_get(metadata, "deletionTimestamp") != NULL) &&
        (is_of_workload || object == NULL || !model_deletion_of(object->body).marked))
        json_object_set_new(metadata, "generation",
                            json_integer(field_number(metadata, "generation", 1) + 1));
    struct wire_assignment pending = {.node = 0};
    if (kind != NULL && is_of_workload)
        add_slot(state, kind, metadata);
    else if (is_of_workload &&
             (kind = pending_slot(parts->listing->api, object, &pending.slot)) != NULL)
        add_slot(&pending, kind, metadata);
    if (parts->is_deleted)
        json_object_del(metadata, "finalizers");
    if (object == NULL || (!is_of_workload && !parts->is_deleted))
        return;
    if (is_of_workload && state->created_wall_ms != 0 &&
        state->created_wall_ms < object->created_wall_ms)
        field_set_time(metadata, "creationTimestamp", state->created_wall_ms);
    const uint64_t revision = core_revision(parts->listing->api->host.core, object);
    json_object_set_new(metadata, "resourceVersion",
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

/* Builds every pod. Whatever this reads must be recorded as an input below. */
static json_t *build(const struct pod_parts *parts, const struct wire_assignment *state)
{
    struct api *api = parts->listing->api;
    json_t *pod = parts->object != NULL ? from_object(parts->listing, parts->object)
                                        : from_template(parts->listing, state, parts->workload);
    json_t *spec = json_object_get(pod, "spec");
    if (parts->node_name[0] != '\0')
        json_object_set_new(spec, "nodeName", json_string(parts->node_name));
    if (state->node != 0) /* For kubectl debug. */
        (void)json_ensure(spec, "securityContext", json_object);
    ephemeral_show(state, spec);
    complete_metadata(parts, state, json_object_get(pod, "metadata"));
    json_auto_t *running = running_version(parts);
    json_t *status =
        pod_status(parts->node, state, running != NULL ? json_object_get(running, "spec") : spec);
    add_why(api, state, parts->object, parts->why, status);
    json_object_set_new(pod, "status", status);
    status_overlay(api, &model_kind_pod, pod);
    return pod;
}

/* ---- Reusing a pod's text */

static void put_version_inputs(struct pod_listing *listing, const struct wire_assignment *live,
                               struct buf *inputs)
{
    json_t *cached = cached_template(listing, live);
    if (json_object_get(cached, "hash") == NULL)
        json_object_set_new(cached, "hash",
                            json_integer((json_int_t)rendered_hash(
                                listing->api, version_body(listing->api, live))));
    const json_int_t hash = json_integer_value(json_object_get(cached, "hash"));
    RENDERED_INPUT(inputs, hash);
    buf_append_text(inputs,
                    field_text(json_array_get(json_object_get(cached, "owners"), 0), "uid"));
}

static uint64_t classes_stamp(struct pod_listing *listing)
{
    if (listing->classes_stamp != 0)
        return listing->classes_stamp;
    uint64_t stamp = 1;
    CORE_OBJECTS_FOREACH (class, listing->api->host.core,
                          MODEL_KEY_PREFIX(&model_kind_priorityclass, NULL))
        stamp = hash64_pair(stamp, rendered_stamp(listing->api, class));
    return listing->classes_stamp = stamp;
}

/* Records the inputs that can change while all objects stay the same. Returns false if the state
 * cannot be encoded. */
static bool put_live_inputs(const struct pod_parts *parts, const struct wire_assignment *state,
                            struct buf *inputs)
{
    struct api *api = parts->listing->api;
    const struct wire_assignment *live = parts->live, unassigned = {.node = 0};
    const struct store_object *object = parts->object;
    struct wire_slot slot;
    const uint64_t numbers[] = {state->node,
                                state->node_generation,
                                state->seq,
                                state->phase,
                                state->ready,
                                object != NULL ? core_revision(api->host.core, object) : 0,
                                live != NULL ? live->seq : 0,
                                live != NULL ? version_body(api, live).size_bytes
                                             : pending_slot(api, object, &slot) != NULL,
                                parts->node != NULL ? 1U + parts->node->has_recursive_read_only
                                                    : 0};
    RENDERED_INPUT(inputs, numbers);
    RENDERED_INPUT(inputs, state->pod_uid);
    if (parts->node != NULL)
        RENDERED_INPUT(inputs, parts->node->address.ip);
    buf_append(inputs, parts->node_name, strlen(parts->node_name) + 1);
    buf_append_text(inputs, string_or_empty(parts->why));
    buf_append_byte(inputs, 0);
    /* Without an object, the state is one version of an assignment, which the numbers identify. */
    const bool is_identified = object == NULL || wire_assignment_equal(state, &unassigned);
    RENDERED_INPUT(inputs, is_identified);
    if (is_identified || wire_assignment_validate(state) != WIRE_OK)
        return is_identified;
    wire_assignment_encode(state, inputs);
    return true;
}

/* Records the other inputs, except for the ServiceAccount. */
static void put_stored_inputs(const struct pod_parts *parts, const struct wire_assignment *state,
                              struct buf *inputs)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX] = "", uid[MODEL_UID_TEXT_BYTES];
    struct api *api = parts->listing->api;
    if (parts->object != NULL)
        (void)model_status_key_of(parts->key, parts->object->uid, key);
    else
        (void)model_status_key(parts->workload->namespace_name,
                               pods_uid(state, parts->workload->kind, uid), key);
    const uint64_t stamps[] = {rendered_stamp(api, parts->object),
                               rendered_stamp(api, core_get(api->host.core, key)),
                               classes_stamp(parts->listing)};
    RENDERED_INPUT(inputs, stamps);
    if (parts->live != NULL)
        put_version_inputs(parts->listing, parts->live, inputs);
}

static struct presented reuse_or_build(const struct pod_parts *parts,
                                       const struct wire_assignment *state)
{
    char text[MODEL_KEY_TEXT_BYTES_MAX] = "";
    struct api *api = parts->listing->api;
    struct model_key account;
    buf_auto_t inputs = BUF_INIT;
    if (!parts->listing->takes_text || parts->is_deleted || is_node_lost(state) ||
        !put_live_inputs(parts, state, &inputs))
        return (struct presented){.tree = build(parts, state)};
    struct rendered *known = rendered_find_quickly(api, parts->key, bytes_of_buf(&inputs));
    if (known == NULL) {
        put_stored_inputs(parts, state, &inputs);
        known = rendered_find(api, parts->key, bytes_of_buf(&inputs));
    }
    if (known != NULL)
        return (struct presented){.text = known};
    json_t *pod = build(parts, state);
    const char *name = field_text(pod, "spec.serviceAccountName");
    if (model_key_of(&account, &model_kind_serviceaccount, field_text(pod, "metadata.namespace"),
                     name[0] != '\0' ? name : "default"))
        model_key_format(&account, text);
    return rendered_add(api, &model_kind_pod, parts->key, bytes_of_buf(&inputs), text, pod);
}

/* ---- Finding the parts of a pod */

/* Implements `core_pod_render`, but leaves its result in the parts. */
static json_t *present_state(void *context, const struct wire_assignment *state,
                             const char *node_name)
{
    char why[WHY_BYTES_MAX];
    struct pod_parts parts = *(struct pod_parts *)context;
    struct api *api = parts.listing->api;
    struct wire_assignment shown = *state;
    if (!pod_has_ended(state) && parts.shared_phase > state->phase) {
        shown.phase = parts.shared_phase;
        shown.ready = false;
    }
    struct pod_listing *listing = parts.listing;
    if (shown.node != 0 && shown.node != listing->node.node) {
        if (!core_member(api->host.core, shown.node, &listing->node))
            listing->node = (struct core_member){.node = shown.node};
        (void)nodes_name(api, shown.node, listing->node_name);
    }
    parts.node = shown.node != 0 ? listing->node.record : NULL;
    parts.node_name = node_name[0] == '\0' && shown.node != 0 ? listing->node_name : node_name;
    if (shown.node == 0 && !pod_has_ended(&shown) && parts.object != NULL)
        parts.why = core_why_pending(api->host.core, parts.object->uid, shown.slot.ordinal, why,
                                     sizeof(why));
    ((struct pod_parts *)context)->result = reuse_or_build(&parts, &shown);
    return NULL;
}

struct presented pod_build_assigned(struct pod_listing *listing,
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
    if (object != NULL && ARRAY_EQUAL(object->uid, uid)) {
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

struct presented pod_build_stored(struct pod_listing *listing, const struct store_object *object)
{
    struct core *core = listing->api->host.core;
    struct pod_parts parts = {.listing = listing, .object = object, .key = object->key};
    if (model_pod_is_mirror(object->body))
        parts.shared_phase = core_pod_phase(core, object->key, object->uid);
    (void)core_pod_state(core, object->uid, NULL, present_state, &parts);
    return parts.result;
}
