/* Translates the core's change notifications into changes of API objects. dependents.c adds the
 * objects whose status follows from those. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "api/floating.h"
#include "base/array.h"
#include "base/bytes.h"
#include "base/json_text.h"
#include "model/object/finalizers.h"
#include "model/object/owner.h"
#include "model/object/status_register.h"
#include "model/pod/mirror.h"
#include "shoal/finished.h"
#include "src/api/aggregation/aggregation.h"
#include "src/api/auth/authorize.h"
#include "src/api/autoscaling/rescaler.h"
#include "src/api/changes/changes.h"
#include "src/api/custom/definitions.h"
#include "src/api/events/recorder.h"
#include "src/api/hooks.h"
#include "src/api/kinds/cluster_roles.h"
#include "src/api/kinds/generated_endpoints.h"
#include "src/api/kinds/implicit.h"
#include "src/api/kinds/kinds.h"
#include "src/api/lookup/lookup.h"
#include "src/api/pods/lost_pods.h"
#include "src/api/pods/missing_versions.h"
#include "src/api/server/dependents.h"
#include "src/api/server/notifications.h"
#include "src/api/watch/watches.h"

static uint64_t node_of(struct bytes key)
{
    uint64_t node = 0;
    for (size_t i = 0; i < key.size_bytes && i < sizeof(node); i++)
        node = node << 8 | key.data[i];
    return node;
}

/* ---- Nodes */

/* Formats a node ID as 16 hexadecimal digits and a NUL. */
static const char *node_id_text(uint64_t node, char text[static 17])
{
    snprintf(text, 17, "%016" PRIx64, node);
    return text;
}

static void know_node(struct api *api, const struct core_member *member)
{
    char id[17];
    if (core_member_is_listed(api->host.core, member))
        json_object_set_new(api->node_names, node_id_text(member->node, id),
                            present_text(member->record->name));
}

void changes_know_nodes(struct api *api)
{
    api->node_names = json_object();
    api->node_stamps = json_object();
    CORE_MEMBERS_FOREACH (member, api->host.core) {
        know_node(api, member);
        dependents_of_member(api, member->node);
    }
}

static void note_node_name(struct api *api, const char *name, enum effect_change change)
{
    struct model_key key;
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    if (name[0] != '\0' && model_key_set(&key, MODEL_KIND_NODE, "", name))
        change_note(api, model_key_format(&key, text), change, (struct bytes){.data = NULL});
}

static void note_node(struct api *api, uint64_t node)
{
    struct core_member member;
    char id[17];
    const char *before = json_text(json_object_get(api->node_names, node_id_text(node, id)));
    bool exists = core_member(api->host.core, node, &member);
    note_node_name(api, before, EFFECT_CHANGED);
    if (!exists || !core_member_is_listed(api->host.core, &member)) {
        json_object_del(api->node_names, id);
    } else if (!bytes_equal_string(member.record->name, before)) {
        know_node(api, &member);
        note_node_name(api, json_text(json_object_get(api->node_names, id)), EFFECT_APPEARED);
    }
}

/* ---- Assignments */

/* If two nodes have started the same Pending pod, one copy gets a separate UID and a suffix to its
 * name (docs/adr/0181). Reports that this copy has lost its old name, and returns the change to
 * report under the new one. */
static enum effect_change note_separation(struct api *api, struct model_key pod,
                                          enum effect_change change)
{
    char text[MODEL_KEY_TEXT_BYTES_MAX], *suffix = strrchr(pod.name, '-');
    if (suffix != NULL)
        *suffix = '\0';
    change_note(api, model_key_format(&pod, text), EFFECT_VANISHED, (struct bytes){.data = NULL});
    return change == EFFECT_CHANGED ? EFFECT_APPEARED : change;
}

static void note_assignment(struct api *api, enum effect_change change, struct bytes encoded)
{
    struct wire_assignment assignment;
    struct model_key key;
    char text[MODEL_KEY_TEXT_BYTES_MAX], name[MODEL_NAME_CHARS_MAX + 1];
    wire_arena_reset(&api->arena);
    if (wire_assignment_decode(encoded, &api->arena, &assignment) != WIRE_OK)
        return;
    /* Finding a pod by its UID searches every node, so the recorder gets only this node's pods. */
    if (assignment.node == core_self(api->host.core))
        record_assignment(api, (struct bytes){assignment.pod_uid, sizeof(assignment.pod_uid)});
    if (!model_workload_key(assignment.workload_key, &key) ||
        assignment.pod_name.size_bytes >= sizeof(name))
        return;
    memcpy(name, assignment.pod_name.data, assignment.pod_name.size_bytes);
    name[assignment.pod_name.size_bytes] = '\0';
    struct model_key pod;
    const bool exists = core_get(api->host.core, model_key_format(&key, text)) != NULL;
    bool standalone = model_kind_info(key.kind)->standalone;
    dependents_of_assignment(api, &key, assignment.template_hash);
    if (!model_key_set(&pod, MODEL_KIND_POD, key.namespace_name, name))
        return;
    model_key_format(&pod, text);
    credentials_on_change(api, bytes_of_string(text));
    if (early_pods_withhold(api, &pod, change, &assignment))
        return;
    if (assignment.separate_uid.size_bytes > 0)
        change = note_separation(api, pod, change);
    const bool has_appeared = change == EFFECT_APPEARED;
    /* Report a change, instead of a creation or a deletion, if clients see the Pod even without
     * this assignment: it is standalone, has finalizers, or was Pending until now. */
    const struct store_object *mirror = core_get(api->host.core, text);
    struct model_mirror mark;
    if ((standalone && exists) ||
        (mirror != NULL &&
         (model_deletion_of(mirror->body).has_finalizers ||
          (has_appeared && model_pod_mirror_read(mirror->body, &mark) && mark.node == 0)) &&
         ARRAY_EQUAL(mirror->uid, assignment.pod_uid)))
        change = EFFECT_CHANGED;
    if (lost_pods_withhold(api, text, change, &assignment))
        return;
    change_note_pod(api, text, change, encoded, &assignment.slot);
    if (has_appeared)
        change_note_pod_part(api, text, EFFECT_TABLE_ASSIGNMENT);
}

struct deleted_search {
    const struct core *core;
    const char *name;
    bool is_found;
};

static bool match_deleted(void *context, const struct wire_assignment *assignment)
{
    struct deleted_search *search = context;
    search->is_found |= bytes_equal_string(assignment->pod_name, search->name) &&
                        core_pod_is_deleted(search->core, assignment);
    return !search->is_found;
}

/* Returns true if a Pod object was just stored for a workload's pod that has an assignment. Clients
 * have already seen that pod, so it is not new to them. */
static bool was_shown(struct api *api, const char *text, const struct effect *effect)
{
    const struct core *core = api->host.core;
    struct model_key key;
    uint8_t uid[16];
    if (effect->change != EFFECT_APPEARED || !model_key_parse(text, &key) ||
        !model_kind_info(key.kind)->standalone)
        return false;
    const struct store_object *object = core_get(core, text);
    if (object != NULL)
        return model_pod_given_uid(object->body, uid) && core_assignment_of_pod(core, uid) != NULL;
    /* The finished pod of a dead node is stored and deleted in one step. */
    struct deleted_search search = {.core = core, .name = key.name};
    core_each_assignment_by_name(core, key.namespace_name, key.name, match_deleted, &search);
    return search.is_found;
}

/* Returns true for a deleted Pod that is still visible because its containers have not stopped. A
 * mirror (the stored Pod object of a workload's pod, see model/pod/mirror.h) is visible only with
 * its assignment, unless it waits for finalizers or a node. */
static bool is_still_shown(struct api *api, const char *text, const struct effect *effect)
{
    struct wire_assignment assignment;
    struct wire_object object;
    struct model_key key;
    wire_arena_reset(&api->arena);
    if (effect->change != EFFECT_VANISHED || effect->payload.size_bytes == 0 ||
        !model_key_parse(text, &key) || !model_kind_info(key.kind)->standalone ||
        wire_object_decode(effect->payload, &api->arena, &object) != WIRE_OK)
        return false;
    struct model_mirror mirror;
    if (model_pod_mirror_read(object.body, &mirror))
        return (mirror.node != 0 && !model_deletion_of(object.body).has_finalizers) ||
               core_assignment_of_pod(api->host.core, object.uid) != NULL;
    struct wire_slot slot = {.ordinal = 0};
    ARRAY_COPY(slot.workload_uid, object.uid);
    return pods_in_slot(api, &slot, key.name, &assignment);
}

/* Records an Event for each owner of a new object. */
static void record_for_owners(struct api *api, const char *key)
{
    const struct core *core = api->host.core;
    const struct store_object *object = core_get(core, key);
    struct model_owner owners[MODEL_OWNERS_MAX];
    size_t count = object != NULL ? model_owners_of(object->body, owners) : 0;
    for (size_t i = 0; i < count; i++) {
        const struct store_object *owner = core_get(core, owners[i].key);
        if (owner != NULL && ARRAY_EQUAL(owner->uid, owners[i].uid))
            record_created(api, owner, object);
    }
}

static void note_dependents(struct api *api, const char *key, const struct effect *effect)
{
    const struct store_object *object =
        effect->change != EFFECT_VANISHED ? core_get(api->host.core, key) : NULL;
    struct wire_object last;
    wire_arena_reset(&api->arena);
    const bool is_known = effect->payload.size_bytes > 0 &&
                          wire_object_decode(effect->payload, &api->arena, &last) == WIRE_OK;
    const struct bytes before = is_known ? last.body : (struct bytes){.data = NULL};
    dependents_of_object(api, key, effect->change, before, object != NULL ? object->body : before);
}

/* Finds the key of the object whose status is stored under `key`. */
static bool status_find_object(struct api *api, const char *key,
                               char ret_key[static MODEL_KEY_TEXT_BYTES_MAX])
{
    const struct store_object *stored =
        model_status_is_key(key) ? core_get(api->host.core, key) : NULL;
    uint8_t uid[16];
    if (stored == NULL || !model_status_subject(stored->body, ret_key))
        return false;
    if (!model_uid_parse(model_status_uid(key), uid)) { /* A Node is not a stored object. */
        json_t *node = nodes_find(api, "", model_status_uid(ret_key));
        json_decref(node);
        return node != NULL;
    }
    const struct store_object *object = core_get(api->host.core, ret_key);
    return object != NULL && ARRAY_EQUAL(uid, object->uid);
}

/* Each runs when an object of its kind changes, on any node. */
static void (*const observers[MODEL_KINDS_COUNT])(struct api *api, const char *key) = {
    [MODEL_KIND_SCALEDECISION] = rescaler_note_decision,
    [MODEL_KIND_INGRESS] = record_stopped,
    [MODEL_KIND_ENDPOINTS] = endpoints_note_written,
    [MODEL_KIND_CLUSTERROLE] = clusterroles_note_change,
    [MODEL_KIND_APISERVICE] = extensions_note_change,
    [MODEL_KIND_CUSTOMRESOURCEDEFINITION] = definitions_note_change,
};

void api_changed(struct api *api, const struct effect *effect)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX], target[MODEL_KEY_TEXT_BYTES_MAX];
    HOOKS_CALL(features_api, changed, api, effect);
    if (effect->table == EFFECT_TABLE_MEMBER) {
        record_member(api, node_of(effect->key));
        note_node(api, node_of(effect->key));
        endpoints_note_api_service(api);
        dependents_of_member(api, node_of(effect->key));
    } else if (effect->table == EFFECT_TABLE_ASSIGNMENT && effect->payload.size_bytes > 0) {
        note_assignment(api, effect->change, effect->payload);
    } else if (effect->table == EFFECT_TABLE_ASSIGNMENT) {
        note_node(api, node_of(effect->key));
        dependents_of_node_status(api);
    } else if (effect->key.size_bytes < sizeof(key)) {
        credentials_on_change(api, effect->key);
        memcpy(key, effect->key.data, effect->key.size_bytes);
        key[effect->key.size_bytes] = '\0';
        if (effect->change == EFFECT_VANISHED && effect->payload.size_bytes == 0)
            change_note_lost(api, key);
        else
            change_note_written(api, key,
                                was_shown(api, key, effect) || is_still_shown(api, key, effect)
                                    ? EFFECT_CHANGED
                                    : effect->change,
                                effect->payload);
        if (effect->change == EFFECT_APPEARED)
            change_note_pod_part(api, key, EFFECT_TABLE_OBJECT);
        if (status_find_object(api, key, target))
            change_note_written(api, target, EFFECT_CHANGED, (struct bytes){.data = NULL});
        const struct model_kind_info *kind = model_key_kind(key);
        if (kind != NULL && observers[kind->kind] != NULL)
            observers[kind->kind](api, key);
        if (kind != NULL && model_kind_is_workload(kind) && effect->change == EFFECT_VANISHED)
            deleted_pods_add(api, kind, effect->payload);
        early_pods_release(api);
        implicit_note_namespace(api, key, effect->change);
        note_dependents(api, key, effect);
        if (effect->change == EFFECT_APPEARED)
            record_for_owners(api, key);
    }
}

void api_stepped(struct api *api)
{
    credentials_on_step(api);
    dependents_of_reconciled(api);
    watches_flush(api);
}

void api_floating_changed(struct api *api, bool ingress_changed)
{
    dependents_of_floating(api, ingress_changed);
    api_stepped(api);
    api->host.wake(api->host.context);
}

void api_services_changed(struct api *api)
{
    endpoints_note_services(api);
    api_stepped(api);
}
