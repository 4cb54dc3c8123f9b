/* Counts the pods that a PodDisruptionBudget selects. */
#include "src/api/kinds/disruption_budgets.h"
#include "src/api/kinds/kinds.h"

#include <stdio.h>
#include <string.h>

#include "base/array.h"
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
#include "src/api/changes/changes.h"

static bool budget_pod_is_evicted(const struct api *api, const json_t *pod)
{
    uint8_t uid[16] = {0};
    (void)model_uid_parse(field_text(pod, "metadata.uid"), uid);
    const bool is_evicted = core_is_evicting(api->host.core, api_now(api).boot_ms, uid);
    if (is_evicted) /* Nothing reports that an eviction has expired. */
        changes_mark_kind(api, MODEL_KIND_PODDISRUPTIONBUDGET);
    return is_evicted;
}

static bool budget_pod_is_terminating(const json_t *pod)
{
    return field_at(pod, "metadata.deletionTimestamp") != NULL;
}

static bool budget_pod_is_healthy(const struct api *api, const json_t *pod)
{
    return string_equal(field_condition(pod, "Ready"), "True") && !budget_pod_is_terminating(pod) &&
           !budget_pod_is_evicted(api, pod);
}

/* ---- Counting pods */

struct tally {
    struct api *api;
    const struct model_budget *budget;
    struct model_budget_pods pods;
    json_t *owners;            /* Maps an owner's UID to [reference, pod count]. */
    json_t *replicas;          /* Maps a `replica_key` to true if that replica is healthy. */
    wall_ms_t changed_wall_ms; /* When the readiness of a pod last changed. */
};

/* Returns a new reference to the owner that decides the number of replicas: the pod's own, or the
 * workload that owns the pod's revision. Returns NULL if the pod has no owner. */
static json_t *scaled_owner(struct tally *tally, const json_t *pod)
{
    json_t *owner = json_array_get(field_at(pod, "metadata.ownerReferences"), 0);
    const struct model_kind_info *kind =
        model_kind_find_api(field_text(owner, "apiVersion"), field_text(owner, "kind"));
    struct model_owner above[MODEL_OWNERS_MAX];
    struct model_key key;
    const struct store_object *revision = NULL;
    if (kind != NULL && kind->revision_label != NULL &&
        model_key_of(&key, kind, field_text(pod, "metadata.namespace"),
                     field_text(owner, "name")) &&
        (revision = core_get(tally->api->host.core, MODEL_KEY_TEXT(&key))) != NULL &&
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

#define REPLICA_KEY_BYTES 128

static const char *replica_key(const json_t *pod, char key[static REPLICA_KEY_BYTES])
{
    const json_t *owner = json_array_get(field_at(pod, "metadata.ownerReferences"), 0);
    const json_t *annotations = field_at(pod, "metadata.annotations");
    const char *slot = json_text(json_object_get(annotations, "shoal.dev/slot"));
    const struct model_kind_info *kind =
        model_kind_find_api(field_text(owner, "apiVersion"), field_text(owner, "kind"));
    if (slot[0] == '\0' || kind == NULL || !kind->scalable)
        return field_text(pod, "metadata.uid");
    snprintf(key, REPLICA_KEY_BYTES, "%s/%s/%s", field_text(owner, "uid"),
             json_text(json_object_get(annotations, MODEL_ANNOTATION_WORKLOAD)), slot);
    return key;
}

/* A replica is healthy if it has a healthy pod that will stay, and no eviction is on its way. */
static void add_to_replica(struct tally *tally, const json_t *pod)
{
    const struct api *api = tally->api;
    char text[REPLICA_KEY_BYTES];
    uint8_t uid[16];
    const char *key = replica_key(pod, text), *own_key = field_text(pod, "metadata.uid");
    const bool may_have_stopped =
        !string_equal(key, own_key) && model_uid_parse(own_key, uid) &&
        core_is_evicting_replacement(api->host.core, api_now(api).boot_ms, uid);
    if (may_have_stopped)
        changes_mark_kind(api, MODEL_KIND_PODDISRUPTIONBUDGET);
    if (!budget_pod_is_terminating(pod) && budget_pod_is_evicted(api, pod))
        json_object_set(tally->replicas, key, json_false());
    else if (budget_pod_is_healthy(api, pod) && !may_have_stopped &&
             json_object_get(tally->replicas, key) == NULL)
        json_object_set(tally->replicas, key, json_true());
}

static bool add_pod(void *context, json_t *pod)
{
    struct tally *tally = context;
    if (pod != NULL && model_budget_selects(tally->budget, pod)) {
        tally->pods.count++;
        add_to_replica(tally, pod);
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
 * Fills the empty object `replicas`; see `struct tally`. */
static struct model_budget_state state_of(struct api *api, const char *namespace_name,
                                          const struct model_budget *budget, json_t *replicas,
                                          wall_ms_t *changed_wall_ms)
{
    struct tally tally = {
        .api = api, .budget = budget, .owners = json_object(), .replicas = replicas};
    struct list_cursor cursor = {.takes_outline = true};
    (void)pods_each(api, namespace_name, &cursor, add_pod, &tally);
    JSON_OBJECT_FOREACH (uid, entry, tally.owners)
        tally.pods.wanted += wanted_of(api, namespace_name, entry);
    json_decref(tally.owners);
    JSON_OBJECT_FOREACH (key, replica, replicas)
        tally.pods.healthy_count += json_is_true(replica);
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
        ARRAY_COPY(match->uid, object->uid);
        ARRAY_COPY(match->name, key.name);
    }
}

void budget_find_match(struct api *api, const json_t *pod, struct match *ret_match)
{
    const char *namespace_name = field_text(pod, "metadata.namespace");
    *ret_match = (struct match){.count = 0};
    struct core *core = api->host.core;
    uint64_t hidden_count = core_hidden_count(core);
    CORE_OBJECTS_FOREACH (object, core,
                          MODEL_KEY_PREFIX(&model_kind_poddisruptionbudget, namespace_name))
        match_budget(pod, ret_match, object);
    ret_match->is_incomplete = core_hidden_count(core) != hidden_count;
    if (ret_match->count == 0)
        return;
    char key[REPLICA_KEY_BYTES];
    json_auto_t *replicas = json_object();
    ret_match->state = state_of(api, namespace_name, &ret_match->budget, replicas, NULL);
    ret_match->disrupts = budget_pod_is_healthy(api, pod) ||
                          json_is_true(json_object_get(replicas, replica_key(pod, key)));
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
    json_auto_t *replicas = json_object();
    if (model_key_parse(object->key, &key))
        state = state_of(api, key.namespace_name, &budget, replicas, &since_wall_ms);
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
