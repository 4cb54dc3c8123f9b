#include "src/api/volumes/replicas.h"

#include <inttypes.h>
#include <string.h>

#include "base/array.h"
#include "base/json_foreach.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/object/owner.h"
#include "shoal/majority.h"
#include "shoal/volume_replicas.h"
#include "src/api/hooks.h"
#include "src/api/lookup/lookup.h"

/* ---- Status */

static void add_replica(struct api *api, const struct model_binding *binding,
                        const struct model_replication *plan, const struct store_object *object,
                        json_t *items)
{
    struct model_replica replica;
    struct core_member member;
    if (!MODEL_REPLICA_OF(object, &replica) ||
        (replica.node == binding->node && !binding->promoting) ||
        (replica.instant_wall_ms == 0 && !model_replication_lists(plan, replica.node)))
        return;
    bool is_up = core_member(api->host.core, replica.node, &member) &&
                 (member.status == CORE_MEMBER_ALIVE || member.status == CORE_MEMBER_SUSPECT);
    json_t *item = json_pack("{s:s, s:b, s:b, s:s*}", "node", replica.node_name, "nodeIsUp", is_up,
                             "surplus", !model_replication_lists(plan, replica.node), "error",
                             replica.error[0] != '\0' ? replica.error : NULL);
    if (replica.instant_wall_ms != 0)
        json_object_set_new(item, "instantMs", json_integer((json_int_t)replica.instant_wall_ms));
    /* After a move, an adoption or a failover, the plan is briefly that of the previous binding. */
    if (replica.idle_id != 0 && replica.idle_id == plan->idle_id && plan->node == binding->node &&
        plan->epoch == binding->epoch)
        json_object_set_new(item, "complete", json_true());
    if (replica.instant_wall_ms != 0 && model_binding_has_replaced(binding, replica.epoch))
        json_object_set_new(item, "replaced", json_true());
    if (replica.withheld[0] != '\0')
        json_object_set_new(item, "withheld", json_string(replica.withheld));
    field_set_time(item, "time", replica.instant_wall_ms);
    json_array_append_new(items, item);
}

static json_t *list_replicas(struct api *api, const struct store_object *pvc,
                             const struct model_binding *binding,
                             const struct model_replication *plan)
{
    char prefix[MODEL_KEY_TEXT_BYTES_MAX];
    json_t *items = json_array();
    if (model_replica_key(pvc->key, pvc->uid, 0, prefix))
        CORE_OBJECTS_FOREACH (object, api->host.core, prefix)
            add_replica(api, binding, plan, object, items);
    return items;
}

/* Finds the VolumeReplica with the PVC's last failover. Returns false if there was none. */
static bool find_last_failover(struct api *api, const struct store_object *pvc,
                               struct model_replica *ret_replica)
{
    char prefix[MODEL_KEY_TEXT_BYTES_MAX];
    struct model_replica replica;
    ret_replica->failover.epoch = 0;
    if (model_replica_key(pvc->key, pvc->uid, 0, prefix))
        CORE_OBJECTS_FOREACH (object, api->host.core, prefix)
            if (MODEL_REPLICA_OF(object, &replica) &&
                replica.failover.epoch > ret_replica->failover.epoch)
                *ret_replica = replica;
    return ret_replica->failover.epoch != 0;
}

static json_t *present_last_failover(struct api *api, const struct store_object *pvc)
{
    struct model_replica replica;
    if (!find_last_failover(api, pvc, &replica))
        return NULL;
    json_t *json = model_failover_encode(&replica.failover);
    json_object_set_new(json, "node", json_string(replica.node_name));
    field_set_time(json, "time", replica.failover.wall_ms);
    return json;
}

/* Returns why a volume that asks for replicas has no VolumeReplication, or NULL if it soon will. */
static const char *explain_absence(const struct model_binding *binding)
{
    if (binding->anywhere || !string_has_prefix(binding->volume, "pvc-"))
        return "only volumes that Shoal provisions can be replicated";
    return NULL;
}

json_t *replicas_status(struct api *api, const struct store_object *pvc,
                        const struct model_binding *binding)
{
    struct model_replication plan;
    struct model_volume_policy policy;
    const char *problem = NULL;
    if (core_volume_replication(api->host.core, pvc, &plan)) {
        problem = plan.problem[0] != '\0' ? plan.problem : NULL;
    } else {
        core_volume_policy(api->host.core, pvc, &policy);
        if (!policy.sets_replicas && !policy.fails_over)
            return NULL;
        plan = (struct model_replication){.replicas = policy.replicas,
                                          .interval_ms = policy.replication_interval_ms};
        problem = policy.replicas > 0 ? explain_absence(binding)
                  : policy.fails_over ? "automatic failover needs " MODEL_VOLUME_REPLICAS
                                      : NULL;
    }
    return json_pack("{s:I, s:I, s:s, s:I, s:o, s:s*, s:o*}", "wanted", (json_int_t)plan.replicas,
                     "intervalMs", (json_int_t)plan.interval_ms, "failover",
                     binding->leased && plan.fails_over ? "automatic" : "manual", "epoch",
                     (json_int_t)binding->epoch, "replicas",
                     list_replicas(api, pvc, binding, &plan), "problem", problem, "lastFailover",
                     present_last_failover(api, pvc));
}

/* ---- Metrics */

struct samples {
    struct api *api;
    struct buf wanted, intervals, ages, failover_times, losses;
};

static void put_name(struct buf *out, const char *name, const struct model_key *pvc)
{
    buf_printf(out, "shoal_volume_%s{namespace=\"%s\",persistentvolumeclaim=\"%s\"", name,
               pvc->namespace_name, pvc->name);
}

static void put_seconds(struct buf *out, uint64_t ms)
{
    buf_printf(out, "} %" PRIu64 ".%03" PRIu64 "\n", ms / 1000, ms % 1000);
}

static void put_ages(struct samples *samples, const struct model_key *pvc, const json_t *replicas)
{
    int64_t now_wall_ms = (int64_t)api_now(samples->api).wall_ms;
    JSON_ARRAY_FOREACH (replica, replicas) {
        int64_t instant_wall_ms = field_number(replica, "instantMs", 0);
        put_name(&samples->ages, "replica_age_seconds", pvc);
        buf_append_text(&samples->ages, ",replica_node=");
        metrics_quote(&samples->ages, field_text(replica, "node"));
        if (instant_wall_ms == 0)
            buf_append_text(&samples->ages, "} +Inf\n");
        else
            put_seconds(&samples->ages, now_wall_ms > instant_wall_ms
                                            ? (uint64_t)(now_wall_ms - instant_wall_ms)
                                            : 0);
    }
}

static void put_failover(struct samples *samples, const struct model_key *pvc,
                         const struct model_failover *failover)
{
    put_name(&samples->failover_times, "failover_timestamp_seconds", pvc);
    put_seconds(&samples->failover_times, failover->wall_ms);
    put_name(&samples->losses, "failover_lost_seconds", pvc);
    if (failover->lost_ms == MODEL_LOST_UNKNOWN)
        buf_append_text(&samples->losses, "} +Inf\n");
    else
        put_seconds(&samples->losses, failover->lost_ms);
}

static void sample_volume(struct samples *samples, const struct store_object *object)
{
    struct model_replication plan;
    struct model_owner owners[MODEL_OWNERS_MAX];
    struct model_key key;
    struct model_replica promoted;
    if (!MODEL_REPLICATION_OF(object, &plan) || plan.node != relay_self(samples->api) ||
        model_owners_of(object->body, owners) == 0 || !model_key_parse(owners[0].key, &key))
        return;
    const struct store_object *pvc = core_get(samples->api->host.core, owners[0].key);
    if (pvc == NULL || !ARRAY_EQUAL(pvc->uid, owners[0].uid))
        return;
    put_name(&samples->wanted, "replicas_wanted", &key);
    buf_printf(&samples->wanted, "} %u\n", plan.replicas);
    put_name(&samples->intervals, "replication_interval_seconds", &key);
    put_seconds(&samples->intervals, plan.interval_ms);
    json_auto_t *replicas =
        list_replicas(samples->api, pvc, &(struct model_binding){.node = plan.node}, &plan);
    put_ages(samples, &key, replicas);
    if (find_last_failover(samples->api, pvc, &promoted))
        put_failover(samples, &key, &promoted.failover);
}

static void put_gauge(struct buf *out, const char *name, const char *help, struct buf *samples)
{
    buf_printf(out, "# HELP shoal_volume_%s %s\n# TYPE shoal_volume_%s gauge\n", name, help, name);
    buf_append(out, samples->data, samples->size_bytes);
    buf_fini(samples);
}

void replicas_put_metrics(struct api *api, struct buf *out)
{
    struct samples samples = {.api = api};
    CORE_OBJECTS_FOREACH (object, api->host.core,
                          MODEL_KEY_PREFIX(&model_kind_volumereplication, NULL))
        sample_volume(&samples, object);
    put_gauge(out, "replicas_wanted", "Replicas that a volume on this node should have.",
              &samples.wanted);
    put_gauge(out, "replication_interval_seconds", "The age that its replicas should not exceed.",
              &samples.intervals);
    put_gauge(out, "replica_age_seconds", "Age of each replica, or +Inf if it has no data.",
              &samples.ages);
    put_gauge(out, "failover_timestamp_seconds", "When the volume last failed over.",
              &samples.failover_times);
    put_gauge(out, "failover_lost_seconds", "The most that it lost then, or +Inf if unknown.",
              &samples.losses);
}

/* ---- Failover */

/* Builds the key of the PVC in the request. Returns false after sending an error response. */
static bool find_claim(struct api_request *request, char ret_key[static MODEL_KEY_TEXT_BYTES_MAX])
{
    const char *namespace_name = request_query(request, "namespace");
    const char *name = request_query(request, "claim");
    struct model_key key;
    if (name != NULL &&
        model_key_set(&key, MODEL_KIND_PERSISTENTVOLUMECLAIM,
                      namespace_name != NULL ? namespace_name : "default", name) &&
        core_get(request->api->host.core, model_key_format(&key, ret_key)) != NULL)
        return true;
    respond_not_found(request, &model_kind_persistentvolumeclaim, string_or_empty(name));
    return false;
}

static void respond_result(struct api_request *request, json_t *json, const struct error *error)
{
    if (json != NULL)
        respond_json(request, 200, json);
    else
        respond_with_error(request, error);
}

/* Lets features describe each PVC of the plan, because a backup may be newer than the replica. */
static json_t *with_details(const struct api_request *request, const char *claim_key, json_t *plan)
{
    struct model_key key;
    const struct store_object *pvc;
    JSON_ARRAY_FOREACH (claim, field_at(plan, "claims"))
        if (model_key_parse(claim_key, &key) &&
            (pvc = lookup_get(request->api->host.core, &model_kind_persistentvolumeclaim,
                              key.namespace_name, field_text(claim, "name"))) != NULL)
            HOOKS_CALL(features_api, describe_pvc, request->api, pvc, claim);
    return plan;
}

void volumes_failover_plan(struct api_request *request)
{
    const char *name = request_query(request, "node");
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    struct error error = ERROR_INIT;
    uint64_t node = 0;
    if (name != NULL && nodes_count_named(request->api, name, true, &node) == 0)
        respond_failure(request, 404, "NotFound", NULL, "node \"%s\" is down or does not exist",
                        name);
    else if (find_claim(request, key))
        respond_result(request,
                       with_details(request, key,
                                    core_failover_plan(request->api->host.core, key, node, &error)),
                       &error);
}

static void request_failover(struct api_request *request, const char *key, const json_t *plan)
{
    const struct api_host *host = &request->api->host;
    const struct volume_event volume_event = {.kind = VOLUME_FAILOVER_REQUESTED,
                                              .claim_key = key,
                                              .plan = plan,
                                              .node_is_off =
                                                  request_strict_flag(request, "nodeIsOff")};
    struct error error = ERROR_INIT;
    json_t *progress = core_failover_progress(host->core, &volume_event, &error);
    if (progress != NULL)
        host->report(host->context, &(struct event){.kind = EVENT_VOLUME, .volume = &volume_event});
    respond_result(request, progress, &error);
}

void volumes_failover(struct api_request *request)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    struct error error = ERROR_INIT;
    uint64_t node = 0;
    json_auto_t *plan = body_json(request, &error);
    (void)model_node_id_parse(field_text(plan, "node"), SIZE_MAX, &node);
    if (node == 0)
        respond_error(request, ERROR_INVALID, "the body must be the plan of a failover");
    else if (!request->client.from_peer &&
             core_require_majority(request->api->host.core, &error) < 0)
        respond_with_error(request, &error);
    else if (node != relay_self(request->api) && request->client.from_peer)
        respond_error(request, ERROR_UNAVAILABLE, "the membership is changing; try again");
    else if (node != relay_self(request->api))
        relay(request, node, "the replica's node");
    else if (find_claim(request, key))
        request_failover(request, key, plan);
}
