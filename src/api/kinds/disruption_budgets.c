#include "src/api/kinds/disruption_budgets.h"
#include "src/api/kinds/kinds.h"

#include <stdio.h>
#include <string.h>

#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "model/object/owner.h"
#include "model/pod/identity.h"
#include "model/units/timestamp.h"
#include "shoal/evictions.h"
#include "shoal/quarantine.h"

bool budget_pod_is_healthy(const struct api *api, const json_t *pod)
{
    uint8_t uid[16] = {0};
    (void)model_uid_parse(field_text(pod, "metadata.uid"), uid);
    return string_equal(field_condition(pod, "Ready"), "True") &&
           field_at(pod, "metadata.deletionTimestamp") == NULL &&
           !core_is_evicting(api->host.core, api_now(api).boot_ms, uid);
}

/* ---- Counting pods */

struct tally {
    struct api *api;
    const struct model_budget *budget;
    struct model_budget_pods pods;
    json_t *owners;            /* Maps an owner's UID to [reference, pod count]. */
    json_t *replicas;          /* The replicas of ReplicaSets that have a healthy pod. */
    wall_ms_t changed_wall_ms; /* When the readiness of a pod last changed. */
};

/* Returns a new reference to the owner that decides the number of replicas: the pod's own, or the
 * workload that owns the pod's revision. Returns NULL if the pod has no owner. */
static json_t *scaled_owner(struct tally *tally, const json_t *pod)
{
    json_t *owner = json_array_get(field_at(pod, "metadata.ownerReferences"), 0);
    const struct model_kind_info *kind =
        model_kind_find_api(field_text(owner, "apiVersion"), field_text(owner, "kind"));
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    struct model_owner above[MODEL_OWNERS_MAX];
    struct model_key key;
    const struct store_object *revision = NULL;
    if (kind != NULL && kind->revision_label != NULL &&
        model_key_of(&key, kind, field_text(pod, "metadata.namespace"),
                     field_text(owner, "name")) &&
        (revision = core_get(tally->api->host.core, model_key_format(&key, text))) != NULL &&
        model_owners_of(revision->body, above) > 0 && model_key_parse(above[0].key, &key) &&
        model_kind_info(key.kind)->revisions == kind)
        return model_owner_reference(&key, above[0].uid);
    return json_incref(owner);
}

static void add_owned(struct tally *tally, const json_t *pod)
{
    json_auto_t *owner = scaled_owner(tally, pod);
    const char *uid = field_text(owner, "uid");
    if (owner == NULL) {
        tally->pods.wanted++;
        return;
    }
    const json_t *before = json_object_get(tally->owners, uid);
    json_int_t count = json_integer_value(json_array_get(before, 1)) + 1;
    json_object_set_new(tally->owners, uid, json_pack("[O, I]", owner, count));
}

static void note_readiness(struct tally *tally, const json_t *pod)
{
    const json_t *ready = field_find(field_at(pod, "status.conditions"), "type", "Ready");
    wall_ms_t wall_ms = 0;
    if (timestamp_parse(field_text(ready, "lastTransitionTime"), &wall_ms) &&
        wall_ms > tally->changed_wall_ms)
        tally->changed_wall_ms = wall_ms;
}

/* Returns true if a healthy pod of the same replica and template has been counted. A replica has
 * two pods while it moves to another node, and one of them is about to stop. */
static bool is_second_pod(struct tally *tally, const json_t *pod)
{
    const json_t *owner = json_array_get(field_at(pod, "metadata.ownerReferences"), 0);
    const json_t *annotations = field_at(pod, "metadata.annotations");
    const char *slot = json_text(json_object_get(annotations, "shoal.dev/slot"));
    const struct model_kind_info *kind =
        model_kind_find_api(field_text(owner, "apiVersion"), field_text(owner, "kind"));
    char replica[128];
    if (slot[0] == '\0' || kind == NULL || !kind->scalable)
        return false;
    TEXT_FORMAT(replica, "%s/%s/%s", field_text(owner, "uid"),
                json_text(json_object_get(annotations, MODEL_ANNOTATION_WORKLOAD)), slot);
    const bool is_second = json_object_get(tally->replicas, replica) != NULL;
    json_object_set(tally->replicas, replica, json_true());
    return is_second;
}

static bool add_pod(void *context, json_t *pod)
{
    struct tally *tally = context;
    if (pod != NULL && model_budget_selects(tally->budget, pod)) {
        tally->pods.count++;
        tally->pods.healthy_count +=
            budget_pod_is_healthy(tally->api, pod) && !is_second_pod(tally, pod);
        add_owned(tally, pod);
        note_readiness(tally, pod);
    }
    json_decref(pod);
    return true;
}

/* Returns the owner's replica count, or its current number of pods if it is not scalable. */
static uint32_t wanted_of(struct api *api, const char *namespace_name, const json_t *entry)
{
    const json_t *owner = json_array_get(entry, 0);
    const struct model_kind_info *kind =
        model_kind_find_api(field_text(owner, "apiVersion"), field_text(owner, "kind"));
    json_int_t wanted = json_integer_value(json_array_get(entry, 1));
    if (kind != NULL && kind->scalable) {
        json_auto_t *object =
            object_find(api, &(struct resource_path){.kind = kind,
                                                     .namespace_name = namespace_name,
                                                     .name = field_text(owner, "name")});
        wanted = field_number(object, "spec.replicas", wanted);
    }
    return (uint32_t)wanted;
}

/* Raises `*changed_wall_ms`, if it is not NULL, to the last change of a selected pod's readiness.
 */
static struct model_budget_state state_of(struct api *api, const char *namespace_name,
                                          const struct model_budget *budget,
                                          wall_ms_t *changed_wall_ms)
{
    struct tally tally = {
        .api = api, .budget = budget, .owners = json_object(), .replicas = json_object()};
    struct list_cursor cursor = {.takes_outline = true};
    (void)pods_each(api, namespace_name, &cursor, add_pod, &tally);
    JSON_OBJECT_FOREACH (uid, entry, tally.owners)
        tally.pods.wanted += wanted_of(api, namespace_name, entry);
    json_decref(tally.owners);
    json_decref(tally.replicas);
    if (changed_wall_ms != NULL && tally.changed_wall_ms > *changed_wall_ms)
        *changed_wall_ms = tally.changed_wall_ms;
    return model_budget_count(budget, &tally.pods);
}

/* ---- Finding a pod's budget */

static void match_budget(const json_t *pod, struct match *match, const struct store_object *object)
{
    const struct model_budget budget =
        model_budget_of(KUBE_OF(pod_disruption_budget, object)->spec);
    struct model_key key;
    if (model_key_parse(object->key, &key) && model_budget_selects(&budget, pod) &&
        match->count++ == 0) {
        match->budget = budget;
        memcpy(match->uid, object->uid, sizeof(match->uid));
        memcpy(match->name, key.name, sizeof(match->name));
    }
}

void budget_find_match(struct api *api, const json_t *pod, struct match *ret_match)
{
    char prefix[MODEL_KEY_TEXT_BYTES_MAX];
    const char *namespace_name = field_text(pod, "metadata.namespace");
    *ret_match = (struct match){.count = 0};
    struct core *core = api->host.core;
    uint64_t hidden_count = core_hidden_count(core);
    CORE_OBJECTS_FOREACH (object, core,
                          model_key_prefix(&model_kind_poddisruptionbudget, namespace_name, prefix))
        match_budget(pod, ret_match, object);
    ret_match->is_incomplete = core_hidden_count(core) != hidden_count;
    if (ret_match->count > 0)
        ret_match->state = state_of(api, namespace_name, &ret_match->budget, NULL);
}

/* ---- Status */

json_t *budget_status(struct api *api, const struct store_object *object)
{
    const struct model_budget budget =
        model_budget_of(KUBE_OF(pod_disruption_budget, object)->spec);
    struct model_budget_state state = {.expected = 0};
    struct model_key key;
    json_int_t generation = (json_int_t)object->generation;
    wall_ms_t since_wall_ms = object->created_wall_ms;
    if (model_key_parse(object->key, &key))
        state = state_of(api, key.namespace_name, &budget, &since_wall_ms);
    json_t *status = json_pack(
        "{s:I, s:I, s:I, s:I, s:I}", "observedGeneration", generation, "disruptionsAllowed",
        (json_int_t)state.allowed, "currentHealthy", (json_int_t)state.healthy, "desiredHealthy",
        (json_int_t)state.desired_healthy, "expectedPods", (json_int_t)state.expected);
    json_t *condition = present_condition(status, "DisruptionAllowed", state.allowed > 0,
                                          state.allowed > 0 ? "SufficientPods" : "InsufficientPods",
                                          "", since_wall_ms);
    json_object_set_new(condition, "observedGeneration", json_integer(generation));
    return status;
}
