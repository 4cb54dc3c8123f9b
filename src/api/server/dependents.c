/* Knows what the computed fields of each kind read, and reports the objects that a change concerns
 * (docs/adr/0180). A report too many costs a rendering, but a missing one loses an event. The
 * simulator finds those, because it compares a watch of every kind with a list. */
#include "src/api/server/dependents.h"

#include <string.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/hash.h"
#include "base/text.h"
#include "model/encoding/json_slice.h"
#include "model/kube/kubernetes.h"
#include "model/object/adoption.h"
#include "model/object/owner.h"
#include "model/object/revision.h"
#include "model/object/scale_decision.h"
#include "model/pod/mirror.h"
#include "shoal/finished.h"
#include "shoal/statuses.h"
#include "src/api/changes/changes.h"
#include "src/api/kinds/kinds.h"
#include "src/api/lookup/lookup.h"

/* ---- Kinds of which any object may be concerned (watch/recheck.c) */

/* Each row is a kind, and a kind that it reads. MODEL_KIND_NODE stands for the members. */
static const struct {
    enum model_kind reader, input;
} inputs[] = {
    {MODEL_KIND_HORIZONTALPODAUTOSCALER, MODEL_KIND_CUSTOMRESOURCEDEFINITION},
    {MODEL_KIND_HORIZONTALPODAUTOSCALER, MODEL_KIND_HORIZONTALPODAUTOSCALER},
    {MODEL_KIND_INGRESS, MODEL_KIND_INGRESSCLASS},
    {MODEL_KIND_INGRESS, MODEL_KIND_NODE},
    {MODEL_KIND_SERVICE, MODEL_KIND_NODE},
    {MODEL_KIND_ADDRESSPOOL, MODEL_KIND_NODE},
    {MODEL_KIND_PERSISTENTVOLUME, MODEL_KIND_PERSISTENTVOLUMECLAIM},
    {MODEL_KIND_PERSISTENTVOLUME, MODEL_KIND_VOLUMEBINDING},
    {MODEL_KIND_PERSISTENTVOLUMECLAIM, MODEL_KIND_NODE},
    {MODEL_KIND_PERSISTENTVOLUMECLAIM, MODEL_KIND_PERSISTENTVOLUME},
    {MODEL_KIND_PERSISTENTVOLUMECLAIM, MODEL_KIND_STORAGECLASS},
    {MODEL_KIND_PERSISTENTVOLUMECLAIM, MODEL_KIND_VOLUMEREPLICA},
};

/* The reason why a workload waits can depend on anything. */
static void mark_waiting(struct api *api)
{
    for (enum model_kind kind = 0; kind < MODEL_KINDS_COUNT; kind++)
        if (model_kind_is_workload(model_kind_info(kind)))
            changes_mark_kind(api, kind);
}

static void mark_readers(struct api *api, enum model_kind input)
{
    for (size_t i = 0; i < ARRAY_LENGTH(inputs); i++)
        if (inputs[i].input == input)
            changes_mark_kind(api, inputs[i].reader);
}

/* ---- Objects that are found at once */

/* Returns false if the objects of a kind need not be visited. Every change on every node gets here.
 */
static bool is_logged_or_skip(struct api *api, enum model_kind kind)
{
    if (!changes_are_logged(api, kind))
        change_log_skip(api->change_log, api_now(api), kind);
    return changes_are_logged(api, kind);
}

static void note_all(struct api *api, enum model_kind kind, const char *namespace_name)
{
    if (is_logged_or_skip(api, kind))
        CORE_OBJECTS_FOREACH (object, api->host.core,
                              MODEL_KEY_PREFIX(model_kind_info(kind), namespace_name))
            change_recheck(api, object->key);
}

static void note_all_pods(struct api *api, const char *namespace_name)
{
    note_all(api, MODEL_KIND_POD, namespace_name[0] != '\0' ? namespace_name : NULL);
    if (changes_are_logged(api, MODEL_KIND_POD))
        STORE_PODS_FOREACH (assignment, core_store(api->host.core), namespace_name, NULL, false)
            change_recheck_pod(api, assignment);
}

/* An autoscaler's status shows the replica counts of its target. */
static void note_autoscalers(struct api *api, const struct model_key *target)
{
    if (is_logged_or_skip(api, MODEL_KIND_HORIZONTALPODAUTOSCALER))
        CORE_OBJECTS_FOREACH (
            object, api->host.core,
            MODEL_KEY_PREFIX(&model_kind_horizontalpodautoscaler, target->namespace_name))
            if (string_equal(
                    KUBE_OF(horizontal_pod_autoscaler, object)->spec->scale_target_ref->name,
                    target->name))
                change_recheck(api, object->key);
}

/* A namespace's quotas count its objects and pods, and so does its status while it terminates. */
static void note_namespace_totals(struct api *api, const char *namespace_name)
{
    struct model_key key;
    note_all(api, MODEL_KIND_RESOURCEQUOTA, namespace_name);
    if (is_logged_or_skip(api, MODEL_KIND_NAMESPACE) &&
        namespace_is_terminating(api, namespace_name) &&
        model_key_set(&key, MODEL_KIND_NAMESPACE, "", namespace_name))
        change_recheck(api, MODEL_KEY_TEXT(&key));
}

/* Reports a workload, and those that count its pods: a Pod's ReplicaSet, and its Deployment. */
static void note_with_adopters(struct api *api, const struct store_object *workload)
{
    struct model_owner owner;
    struct model_key key;
    while (workload != NULL && model_key_parse(workload->key, &key)) {
        if (!model_kind_info(key.kind)->standalone) {
            change_recheck(api, workload->key);
            note_autoscalers(api, &key);
        }
        const bool is_adopted =
            model_controller_of(workload->body, &owner) &&
            model_adopted_kind(model_key_kind(owner.key)) == model_kind_info(key.kind);
        workload = is_adopted ? core_get(api->host.core, owner.key) : NULL;
    }
}

/* Reports what counts the pods of a workload, except for its revisions. */
static void note_counters(struct api *api, const struct model_key *workload)
{
    note_with_adopters(api, core_get(api->host.core, MODEL_KEY_TEXT(workload)));
    note_all(api, MODEL_KIND_PODDISRUPTIONBUDGET, workload->namespace_name);
    note_namespace_totals(api, workload->namespace_name);
    mark_waiting(api);
}

void dependents_of_assignment(struct api *api, const struct model_key *workload,
                              uint64_t template_hash)
{
    struct model_key key;
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    note_counters(api, workload);
    if (model_revision_key(workload, template_hash, &key) &&
        core_get(api->host.core, model_key_format(&key, text)) != NULL)
        change_recheck(api, text);
}

/* Reports the objects whose status counts a Pod even if it has no assignment. */
static void note_pod_counters(struct api *api, const char *namespace_name, struct bytes pod)
{
    struct model_mirror mirror;
    struct model_owner owner;
    struct model_key key;
    note_all(api, MODEL_KIND_PODDISRUPTIONBUDGET, namespace_name);
    if (pod.size_bytes == 0) {
        for (enum model_kind kind = 0; kind < MODEL_KINDS_COUNT; kind++)
            if (api_kind(model_kind_info(kind))->status == workload_status)
                note_all(api, kind, namespace_name);
    } else if (model_pod_mirror_read(pod, &mirror)) {
        /* Find the workload by its UID, because the ReplicaSet that owns the pod may be gone. */
        const struct store_object *workload =
            store_object_by_uid(core_store(api->host.core), mirror.workload_uid);
        if (workload == NULL || !model_key_parse(workload->key, &key))
            return;
        dependents_of_assignment(api, &key, mirror.template_hash);
        if (model_controller_of(pod, &owner) && core_get(api->host.core, owner.key) != NULL)
            change_recheck(api, owner.key);
    }
}

/* ---- Reconciled workloads */

static void note_revisions(struct api *api, const struct model_key *workload,
                           const uint8_t uid[static 16])
{
    char prefix[MODEL_KEY_TEXT_BYTES_MAX];
    struct model_key any;
    if (!model_revision_key(workload, 0, &any) || !is_logged_or_skip(api, any.kind))
        return;
    model_key_format(&any, prefix);
    strrchr(prefix, '-')[1] = '\0';
    CORE_OBJECTS_FOREACH (object, api->host.core, prefix)
        if (model_is_owned_by(object->body, uid))
            change_recheck(api, object->key);
}

static void note_reconciled(void *context, const char *text, const uint8_t uid[static 16])
{
    struct api *api = context;
    const struct store_object *object = core_get(api->host.core, text);
    struct model_key key;
    if (!model_key_parse(text, &key))
        return;
    note_counters(api, &key);
    note_revisions(api, &key, uid);
    if (object == NULL || !model_kind_info(key.kind)->standalone)
        return;
    change_recheck(api, text);
    note_pod_counters(api, key.namespace_name, object->body);
}

void dependents_of_reconciled(struct api *api)
{
    core_each_reconciled(api->host.core, &api->reconciled_position, note_reconciled, api);
}

/* ---- Objects */

/* The status of an owner includes data from the objects that it owns. */
static void note_owners(struct api *api, struct bytes body)
{
    struct model_owner owners[MODEL_OWNERS_MAX];
    const size_t count = model_owners_of(body, owners);
    for (size_t i = 0; i < count; i++) {
        const struct store_object *owner = core_get(api->host.core, owners[i].key);
        if (owner != NULL && ARRAY_EQUAL(owner->uid, owners[i].uid))
            change_recheck(api, owners[i].key);
    }
}

struct revision_search {
    struct api *api;
    const struct model_key *key;
};

static bool note_pod_of_revision(void *context, const struct wire_assignment *assignment)
{
    const struct revision_search *search = context;
    struct model_key workload, revision;
    if (model_workload_key(assignment->workload_key, &workload) &&
        model_revision_key(&workload, assignment->template_hash, &revision) &&
        revision.kind == search->key->kind && string_equal(revision.name, search->key->name))
        change_recheck_pod(search->api, assignment);
    return true;
}

static bool have_same_owner(struct bytes a, struct bytes b)
{
    struct model_owner owners[2][MODEL_OWNERS_MAX];
    const size_t count = model_owners_of(a, owners[0]);
    return a.size_bytes > 0 && count == model_owners_of(b, owners[1]) &&
           (count == 0 || ARRAY_EQUAL(owners[0][0].uid, owners[1][0].uid));
}

/* A pod's owner reference has the UID of its revision, but only while that belongs to the pod's
 * workload. A revision can pass between workloads of one name, so the pods are found by name. */
static void note_pods_of_revision(struct api *api, const struct model_key *key)
{
    if (is_logged_or_skip(api, MODEL_KIND_POD))
        core_each_assignment_by_name(api->host.core, key->namespace_name, key->name,
                                     note_pod_of_revision, &(struct revision_search){api, key});
}

struct workload_search {
    struct api *api;
    const char *key;
    uint64_t generation_min;
};

static bool note_pod_of_workload(void *context, const struct wire_assignment *assignment)
{
    const struct workload_search *search = context;
    if (assignment->object_generation >= search->generation_min &&
        bytes_equal_string(assignment->workload_key, search->key))
        change_recheck_pod(search->api, assignment);
    return true;
}

/* A pod shows the template of its workload, which can arrive after the pod, be deleted before it,
 * or lose to another of the same name. An update does not concern the pods of earlier versions. */
static void note_pods_of_workload(struct api *api, const struct model_key *key, const char *text,
                                  enum effect_change change)
{
    const struct store_object *object = core_get(api->host.core, text);
    struct workload_search search = {
        api, text, change == EFFECT_CHANGED && object != NULL ? object->version.hlc : 0};
    if (is_logged_or_skip(api, MODEL_KIND_POD))
        core_each_assignment_by_name(api->host.core, key->namespace_name, key->name,
                                     note_pod_of_workload, &search);
}

/* These objects provide the fields that pods/pod_defaults.c adds to a pod. */
static void note_pods_of_class(struct api *api, const struct model_key *key,
                               enum effect_change change, struct bytes body)
{
    note_all_pods(api, "");
}

static void note_pods_of_account(struct api *api, const struct model_key *key,
                                 enum effect_change change, struct bytes body)
{
    if (change == EFFECT_CHANGED || body.size_bytes == 0 ||
        slice_member(body, "automountServiceAccountToken").size_bytes > 0)
        note_all_pods(api, key->namespace_name);
}

/* A pod that a webhook has changed shows the template in its PodAdmission, which can arrive after
 * the pod. That is named WORKLOAD_UID.TEMPLATE.SLOT.ID, where a DaemonSet's SLOT is a node ID. */
static void note_pods_of_admission(struct api *api, const struct model_key *key,
                                   enum effect_change change, struct bytes body)
{
    char uid[MODEL_UID_TEXT_BYTES];
    struct wire_slot slot = {.ordinal = 0};
    uint64_t number = 0, id = 0;
    const size_t part_chars = 17, uid_chars = MODEL_UID_TEXT_BYTES - 1;
    if (strlen(key->name) != uid_chars + 3 * part_chars || !is_logged_or_skip(api, MODEL_KIND_POD))
        return;
    TEXT_FORMAT(uid, "%.*s", (int)uid_chars, key->name);
    (void)model_node_id_parse(key->name + uid_chars + part_chars + 1, 16, &number);
    (void)model_node_id_parse(key->name + uid_chars + 2 * part_chars + 1, 16, &id);
    slot.ordinal = number <= UINT32_MAX ? (uint32_t)number : 0;
    if (model_uid_parse(uid, slot.workload_uid))
        STORE_ASSIGNMENTS_FOREACH (pod, core_store(api->host.core), .slot = &slot,
                                   .with_presumed = true)
            if (pod->admission == id && pod->mutation != 0)
                change_recheck_pod(api, pod);
}

static void note_pod_object(struct api *api, const struct model_key *key, enum effect_change change,
                            struct bytes body)
{
    note_pod_counters(api, key->namespace_name, body);
}

static void (*const notes_by_kind[MODEL_KINDS_COUNT])(struct api *api, const struct model_key *key,
                                                      enum effect_change change,
                                                      struct bytes body) = {
    [MODEL_KIND_POD] = note_pod_object,
    [MODEL_KIND_PODADMISSION] = note_pods_of_admission,
    [MODEL_KIND_PRIORITYCLASS] = note_pods_of_class,
    [MODEL_KIND_SERVICEACCOUNT] = note_pods_of_account,
};

void dependents_of_object(struct api *api, const char *key, enum effect_change change,
                          struct bytes before, struct bytes body)
{
    char target[MODEL_KEY_TEXT_BYTES_MAX];
    struct model_key parsed, scaled;
    mark_waiting(api);
    note_owners(api, body);
    if (model_decision_target(key, target) && model_key_parse(target, &scaled)) {
        change_recheck(api, target);
        note_autoscalers(api, &scaled);
    }
    if (!model_key_parse(key, &parsed))
        return;
    const struct model_kind_info *kind = model_kind_info(parsed.kind);
    mark_readers(api, parsed.kind);
    if (kind->scalable || kind->is_custom)
        note_autoscalers(api, &parsed);
    if (parsed.namespace_name[0] != '\0')
        note_namespace_totals(api, parsed.namespace_name);
    if (model_kind_is_workload(kind) && !kind->standalone)
        note_pods_of_workload(api, &parsed, key, change);
    if (kind->revision_label != NULL && !kind->shares_revisions &&
        (change != EFFECT_CHANGED || !have_same_owner(before, body)))
        note_pods_of_revision(api, &parsed);
    if (notes_by_kind[parsed.kind] != NULL)
        notes_by_kind[parsed.kind](api, &parsed, change, body);
}

/* ---- Nodes */

/* Returns a hash of what a pod shows of its node, or 0 if the node is unknown. */
static json_int_t node_stamp(const struct api *api, uint64_t node)
{
    struct core_member member;
    if (!core_member(api->host.core, node, &member))
        return 0;
    const struct wire_member *record = member.record;
    const uint64_t seed =
        hash64(record->address.ip, sizeof(record->address.ip), record->has_recursive_read_only);
    return (json_int_t)(hash64(record->name.data, record->name.size_bytes, seed) >> 1 | 1);
}

void dependents_of_member(struct api *api, uint64_t node)
{
    const json_int_t stamp = node_stamp(api, node);
    const char *id = (const char *)&node;
    mark_waiting(api);
    mark_readers(api, MODEL_KIND_NODE);
    if (stamp == json_integer_value(json_object_getn(api->node_stamps, id, sizeof(node))))
        return;
    if (stamp != 0)
        json_object_setn_new_nocheck(api->node_stamps, id, sizeof(node), json_integer(stamp));
    else
        json_object_deln(api->node_stamps, id, sizeof(node));
    if (is_logged_or_skip(api, MODEL_KIND_POD))
        STORE_NODE_ASSIGNMENTS_FOREACH (assignment, core_store(api->host.core), node)
            change_recheck_pod(api, assignment);
}

void dependents_of_node_status(struct api *api)
{
    mark_waiting(api);
}

static bool note_floating_service(void *context, const struct service *service)
{
    struct model_key key;
    if (service->floating_ip != 0 &&
        model_key_set(&key, MODEL_KIND_SERVICE, service->namespace_name, service->name))
        change_recheck(context, MODEL_KEY_TEXT(&key));
    return true;
}

void dependents_of_floating(struct api *api, bool ingress_changed)
{
    note_all(api, MODEL_KIND_ADDRESSPOOL, NULL);
    if (ingress_changed)
        note_all(api, MODEL_KIND_INGRESS, NULL);
    services_each(core_services(api->host.core), NULL, note_floating_service, api);
}
