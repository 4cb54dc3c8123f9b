/* Lists and finds pods. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/text.h"
#include "model/object/adoption.h"
#include "model/object/finalizers.h"
#include "model/object/owner.h"
#include "model/pod/mirror.h"
#include "shoal/finished.h"
#include "shoal/pod_objects.h"
#include "src/api/kinds/kinds.h"
#include "src/api/lookup/lookup.h"
#include "src/api/pods/lost_pods.h"
#include "src/api/pods/missing_versions.h"
#include "src/api/pods/pod_build.h"

static const struct presented no_pod = {.tree = NULL};

json_t *pods_present_object(struct api *api, const struct store_object *object)
{
    return pod_build_stored(&(struct pod_listing){.api = api}, object).tree;
}

static struct presented present_one(struct pod_listing listing,
                                    const struct wire_assignment *assignment)
{
    json_auto_t *templates = json_object();
    listing.templates = templates;
    struct model_key key;
    return model_workload_key(assignment->workload_key, &key)
               ? pod_build_assigned(&listing, assignment, &key)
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
        TEXT_COPY(cursor->after, lost->key);
    }
    list_next_part(cursor);
    return true;
}

/* Encodes the last assignment that was added, for the next slice and the continue token. */
static void encode_cursor(const struct pod_listing *listing, struct list_cursor *cursor)
{
    const struct store_assignment_cursor *at = &listing->at;
    char uids[2][MODEL_UID_TEXT_BYTES];
    TEXT_FORMAT(cursor->after, "%s.%" PRIx32 ".%" PRIx64 ".%s%s",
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

/* A summary needs only the node and the workload of an ordinary pod. */
static struct presented present_listed(struct pod_listing *listing,
                                       const struct wire_assignment *assignment,
                                       const struct model_key *workload)
{
    char uid[MODEL_UID_TEXT_BYTES], node[256];
    const struct model_kind_info *kind = model_kind_info(workload->kind);
    if (listing->cursor->is_counting)
        return (struct presented){.tree = json_null()};
    bool is_brief = listing->cursor->is_summary && !kind->standalone;
    if (is_brief && assignment->state == WIRE_ASSIGNMENT_STATE_FAILED)
        return no_pod;
    for (size_t i = 0; i < assignment->containers_count; i++)
        is_brief &= assignment->containers[i].devices.size_bytes == 0;
    if (!is_brief || assignment->state != WIRE_ASSIGNMENT_STATE_RUNNING || !assignment->ready)
        return pod_build_assigned(listing, assignment, workload);
    return (struct presented){
        .tree = json_pack("{s:{s:o, s:s, s:[{s:s}]}, s:{s:s}}", "metadata", "name",
                          present_text(assignment->pod_name), "namespace", workload->namespace_name,
                          "ownerReferences", "uid",
                          model_uid_format(assignment->slot.workload_uid, uid), "spec", "nodeName",
                          nodes_name(listing->api, assignment->node, node))};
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
        !core_pod_is_deleted(listing->api->host.core, assignment) &&
        !early_pods_contain(listing->api, assignment) &&
        lost_pods_find(listing->api, key.namespace_name, assignment->pod_name) == NULL &&
        !pods_is_shadowed(listing->api, &key, assignment);
    if (!pass_pod(listing, is_listed ? present_listed(listing, assignment, &key) : no_pod))
        return false;
    listing->at = pods_cursor_at(assignment);
    listing->is_at_separate = is_separate;
    if (!listing->cursor->is_counting)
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
    if (listing->cursor != NULL && listing->cursor->is_counting)
        return (struct presented){.tree = json_null()};
    return pod_build_stored(listing, object);
}

/* Returns true if the stored Pod has an assignment, or if it is Pending and an assignment in its
 * slot has its name. */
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
        ARRAY_COPY(slot.workload_uid, mirror.workload_uid);
        assigned = pods_in_slot(api, &slot, model_key_name(object->key), &namesake);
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
    STORE_PODS_FOREACH (assignment, core_store(listing->api->host.core), listing->namespace_name,
                        &at, listing->cursor->is_summary)
        if (!add_pod(listing, assignment)) {
            if (listing->cursor->is_counting)
                encode_cursor(listing, listing->cursor);
            return false;
        }
    list_next_part(listing->cursor);
    return true;
}

/* Returns true if another pod is assigned under the name of this Pod, such as that of a StatefulSet
 * that has replaced the Pod's own. A get and a watch then show that one. The search visits all pods
 * of a workload, so it is left out for names with a random part. */
static bool is_name_taken(struct api *api, const struct store_object *object)
{
    struct wire_assignment namesake;
    struct model_owner owner;
    struct model_key key;
    const struct model_kind_info *kind =
        model_controller_of(object->body, &owner) ? model_key_kind(owner.key) : NULL;
    if (kind != NULL && kind->name_label == NULL && model_pod_is_mirror(object->body))
        return false;
    return model_key_parse(object->key, &key) &&
           pods_assignment(api, key.namespace_name, key.name, &namesake);
}

static bool add_pending_pods(struct pod_listing *listing, const char *prefix)
{
    struct api *api = listing->api;
    struct list_cursor *cursor = listing->cursor;
    CORE_OBJECTS_FOREACH (pod, api->host.core, prefix, .after = cursor->after) {
        const bool is_hidden =
            lost_pods_find_key(api, pod->key) != NULL ||
            (cursor->is_summary && (core_is_passive(api->host.core, pod->uid) ||
                                    core_pod_is_pending(api->host.core, pod->uid))) ||
            pods_is_assigned(api, pod) || is_name_taken(api, pod);
        if (!pass_pod(listing, is_hidden ? no_pod : present_pending(listing, pod)))
            return false;
        TEXT_COPY(cursor->after, pod->key);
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
    model_key_prefix(&model_kind_pod, namespace_name[0] != '\0' ? namespace_name : NULL, prefix);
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
