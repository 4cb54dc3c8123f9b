#include "src/api/events/recorder.h"
#include "src/api/kinds/kinds.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "api/ingress.h"
#include "base/array.h"
#include "base/backoff.h"
#include "base/memory.h"
#include "base/text.h"
#include "base/tree.h"
#include "model/decode/ingress.h"
#include "model/kube/shoal.h"
#include "model/object/owner.h"
#include "model/object/scale_decision.h"
#include "service/gateway.h"
#include "service/ingress.h"
#include "shoal/queue.h"
#include "src/api/events/events.h"
#include "src/api/events/pod_facts.h"
#include "src/api/lookup/lookup.h"

/* A member's death is reported by this many live nodes: the next ones after it in ID order. */
#define WITNESSES_COUNT 3

/* After a workload is written through this node, it checks whether the pods are scheduled, with
 * backoff in this range. Scheduling normally takes about 100 ms. */
#define PENDING_MS_MIN 3000
#define PENDING_MS_MAX 300000
#define FOLLOWED_MAX   100

struct followed {
    char *key;
    uint64_t pause_ms;
    boot_ms_t due_boot_ms;
};

struct observed {
    RB_ENTRY(observed) by_uid;
    uint8_t uid[16];
    struct facts facts;
};
RB_HEAD(observed_pods, observed);

struct recorder {
    struct observed_pods pods; /* Local pods. */
    uint64_t *dead;            /* Members whose death this node reported. */
    size_t dead_count, dead_capacity;
    /* Workloads whose scheduling is being checked, oldest first. */
    struct followed followed[FOLLOWED_MAX];
    size_t followed_count;
};

static int compare(const struct observed *a, const struct observed *b)
{
    return memcmp(a->uid, b->uid, sizeof(a->uid));
}

TREE_GENERATE(observed_pods, observed, by_uid, compare)

struct recorder *recorder_new(void)
{
    struct recorder *recorder = MEM_NEW(struct recorder);
    RB_INIT(&recorder->pods);
    return recorder;
}

static void forget(struct recorder *recorder, struct observed *pod)
{
    RB_REMOVE(observed_pods, &recorder->pods, pod);
    mem_free(pod);
}

static void drop_followed(struct recorder *recorder, size_t index)
{
    mem_free(recorder->followed[index].key);
    memmove(&recorder->followed[index], &recorder->followed[index + 1],
            (--recorder->followed_count - index) * sizeof(recorder->followed[0]));
}

void recorder_free(struct recorder *recorder)
{
    struct observed *pod = NULL;
    if (recorder == NULL)
        return;
    while ((pod = RB_ROOT(&recorder->pods)) != NULL)
        forget(recorder, pod);
    while (recorder->followed_count > 0)
        drop_followed(recorder, recorder->followed_count - 1);
    mem_free(recorder->dead);
    mem_free(recorder);
}

/* ---- Pods */

static const struct wire_assignment *own_assignment(struct api *api, const uint8_t uid[static 16])
{
    const struct wire_assignment *assignment = core_assignment_of_pod(api->host.core, uid);
    return assignment != NULL && assignment->node == relay_self(api) ? assignment : NULL;
}

static struct observed *observe(struct recorder *recorder, const uint8_t uid[static 16])
{
    struct observed key;
    ARRAY_COPY(key.uid, uid);
    struct observed *pod = RB_FIND(observed_pods, &recorder->pods, &key);
    if (pod != NULL)
        return pod;
    pod = MEM_NEW(struct observed);
    ARRAY_COPY(pod->uid, uid);
    RB_INSERT(observed_pods, &recorder->pods, pod);
    return pod;
}

static void on_progress(void *context, const struct api_object_event *event)
{
    api_object_event(context, event);
}

/* Discards the Events of an adopted pod, because the agent reported them before it restarted. */
static void discard_event(void *context, const struct api_object_event *event)
{
}

void record_assignment(struct api *api, struct bytes pod_uid)
{
    if (pod_uid.size_bytes != 16)
        return;
    const struct wire_assignment *assignment = own_assignment(api, pod_uid.data);
    struct observed *pod = observe(api->recorder, pod_uid.data);
    /* A pod that finished under an earlier agent has no further events. */
    if (assignment == NULL || (pod->facts.count == 0 && assignment->adopted &&
                               assignment->phase > WIRE_POD_PHASE_RUNNING)) {
        forget(api->recorder, pod);
        return;
    }
    json_auto_t *spec = pods_spec(api, assignment);
    bool known = pod->facts.count > 0 || !assignment->adopted;
    facts_of_assignment(&pod->facts, assignment, api->host.node_name, spec,
                        known ? on_progress : discard_event, api);
}

/* ---- Members */

static bool is_witness(struct api *api, uint64_t node)
{
    const uint64_t self = relay_self(api);
    size_t between_count = 0; /* Live members with IDs between the two, wrapping around. */
    CORE_MEMBERS_FOREACH (member, api->host.core)
        if (member->status == CORE_MEMBER_ALIVE && member->node - node < self - node &&
            ++between_count == WITNESSES_COUNT)
            return false;
    return true;
}

static void emit_member(struct api *api, const struct core_member *member, bool warning,
                        const char *reason, const char *message)
{
    char name[256], id[17], text[400];
    TEXT_FORMAT(id, "%016" PRIx64, member->node);
    TEXT_FORMAT(text, "Node %s %s", nodes_name(api, member->node, name), message);
    api_object_event(api, &(struct api_object_event){.kind = &model_kind_node,
                                                     .namespace_name = "",
                                                     .name = name,
                                                     .uid = id,
                                                     .container = "",
                                                     .warning = warning,
                                                     .shared = true,
                                                     .reason = reason,
                                                     .message = text});
}

/* Returns true if this node reported the member's death, and clears that record. */
static bool was_dead(struct recorder *recorder, uint64_t node)
{
    for (size_t i = 0; i < recorder->dead_count; i++)
        if (recorder->dead[i] == node) {
            recorder->dead[i] = recorder->dead[--recorder->dead_count];
            return true;
        }
    return false;
}

void record_member(struct api *api, uint64_t node)
{
    struct recorder *recorder = api->recorder;
    struct core_member member;
    events_members_changed(api);
    if (!core_member(api->host.core, node, &member) || member.self)
        return;
    bool dead = was_dead(recorder, node);
    if (member.status == CORE_MEMBER_ALIVE && dead) {
        emit_member(api, &member, false, "NodeReady", "is responding again");
    } else if (member.status == CORE_MEMBER_LEFT && !dead && is_witness(api, node)) {
        emit_member(api, &member, false, "RemovingNode", "has left the cluster");
    } else if (member.status == CORE_MEMBER_DEAD && (dead || is_witness(api, node))) {
        if (!dead)
            emit_member(api, &member, true, "NodeNotReady",
                        "is not responding and is considered dead");
        MEM_GROW(recorder->dead, recorder->dead_count, recorder->dead_capacity);
        recorder->dead[recorder->dead_count++] = node;
    }
}

/* ---- Workloads */

int64_t recorder_replicas(struct api *api, const struct model_kind_info *kind,
                          const struct store_object *object)
{
    if (!kind->scalable || kind->is_custom)
        return -1;
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    const struct store_object *decision = NULL;
    return model_decision_key(object->key, key) &&
                   (decision = core_get(api->host.core, key)) != NULL
               ? model_effective_replicas(KUBE_OF(scale_decision, decision), object->body)
               : model_stored_replicas(object->body);
}

static void emit_workload(struct api *api, const struct store_object *object, bool warning,
                          const char *reason, const char *message)
{
    struct model_key key;
    char uid[MODEL_UID_TEXT_BYTES];
    if (!model_key_parse(object->key, &key))
        return;
    const struct model_kind_info *kind = model_gateway_kind_of(object->key) == MODEL_GATEWAY
                                             ? &model_gateway_kinds[MODEL_GATEWAY].info
                                             : model_kind_info(key.kind);
    model_uid_format(object->uid, uid);
    api_object_event(api, &(struct api_object_event){.kind = kind,
                                                     .namespace_name = key.namespace_name,
                                                     .name = key.name,
                                                     .uid = uid,
                                                     .container = "",
                                                     .warning = warning,
                                                     .reason = reason,
                                                     .message = message});
}

static void emit_scaled(struct api *api, const struct store_object *object, int64_t before,
                        int64_t after)
{
    char text[100];
    if (before < 0)
        TEXT_FORMAT(text, "Scaled up to %" PRId64 " replicas", after);
    else
        TEXT_FORMAT(text, "Scaled %s from %" PRId64 " to %" PRId64 " replicas",
                    after > before ? "up" : "down", before, after);
    emit_workload(api, object, false, "ScalingReplicaSet", text);
}

void record_created(struct api *api, const struct store_object *owner,
                    const struct store_object *object)
{
    struct model_key key;
    char text[MODEL_NAME_CHARS_MAX + 80];
    const struct model_kind_info *kind = model_key_kind(owner->key);
    if (kind == NULL || (!kind->has_indirect_pods && kind->jobs == NULL) ||
        object->version.node != relay_self(api) || !model_key_parse(object->key, &key) ||
        !model_kind_is_workload(model_kind_info(key.kind)))
        return;
    TEXT_FORMAT(text, "Created %s %s", model_kind_info(key.kind)->singular, key.name);
    emit_workload(api, owner, false, "SuccessfulCreate", text);
}

/* Starts checking the workload's scheduling. If the table is full, drops the oldest entry. */
static void follow(struct api *api, const char *key)
{
    struct recorder *recorder = api->recorder;
    for (size_t i = 0; i < recorder->followed_count; i++)
        if (string_equal(recorder->followed[i].key, key))
            drop_followed(recorder, i);
    if (recorder->followed_count == FOLLOWED_MAX)
        drop_followed(recorder, 0);
    recorder->followed[recorder->followed_count++] = (struct followed){
        .key = mem_strdup(key),
        .pause_ms = PENDING_MS_MIN,
        .due_boot_ms = api_now(api).boot_ms + PENDING_MS_MIN,
    };
}

/* Records an Event if the object needs a node port or host port that another object holds. */
static void emit_port_taken(struct api *api, const struct model_kind_info *kind,
                            const struct store_object *object)
{
    const struct services *services = core_services(api->host.core);
    buf_auto_t text = BUF_INIT;
    api_kind(kind)->ports_taken(services, object->key, &text);
    if (text.size_bytes > 0)
        emit_workload(api, object, true, "PortTaken", buf_text(&text));
}

struct ingress_problems {
    struct api *api;
    const struct store_object *object;
    const char *last_reason;
};

/* Records an Ingress problem as an Event. Records only one per reason, because hundreds of hosts
 * may conflict. */
static void record_ingress_problem(void *context, const char *reason, const char *message)
{
    struct ingress_problems *problems = context;
    if (!string_equal(reason, problems->last_reason))
        emit_workload(problems->api, problems->object, true, reason, message);
    problems->last_reason = reason;
}

void ingress_record_problems(struct api *api, const char *key)
{
    struct core *core = api->host.core;
    struct ingress_problems problems = {
        .api = api, .object = core_get(core, key), .last_reason = ""};
    if (problems.object != NULL && problems.object->version.node == relay_self(api))
        services_each_ingress_problem(core_services(core), key, record_ingress_problem, &problems);
}

void api_record_event(struct api *api, const struct effect *effect)
{
    const struct store_object *object = core_get(api->host.core, (const char *)effect->key.data);
    if (object != NULL)
        emit_workload(api, object, effect->is_warning, (const char *)effect->payload.data,
                      (const char *)effect->text.data);
}

void record_stopped(struct api *api, const char *key)
{
    const struct store_object *ingress = core_get(api->host.core, key);
    if (ingress == NULL || ingress->version.node != relay_self(api))
        return;
    const char *reason =
        model_pairs_get(&KUBE_METADATA(ingress)->annotations, MODEL_ANNOTATION_CANARY_STOPPED);
    if (reason != NULL && strlen(reason) < 512)
        emit_workload(api, ingress, true, "CanaryStopped", reason);
}

void record_user_write(struct api *api, const struct model_kind_info *kind,
                       const struct store_object *object, int64_t before)
{
    if (api_kind(kind)->ports_taken != NULL)
        emit_port_taken(api, kind, object);
    int64_t after = recorder_replicas(api, kind, object);
    if (after >= 0 && after != before)
        emit_scaled(api, object, before, after);
    if (model_kind_is_workload(kind))
        follow(api, object->key);
}

/* Explains why a pod of the workload is unscheduled, or sets "" if none is. A standalone Pod has no
 * workload status, so its assignment is checked instead. */
static void why_unscheduled(struct api *api, const uint8_t uid[static 16], char text[static 512])
{
    struct core *core = api->host.core;
    json_auto_t *status = core_workload_status(core, uid);
    text[0] = '\0';
    if (json_object_size(status) == 0 && !pods_exist_of(api, uid))
        (void)core_why_pending(core, uid, 0, text, 512);
    (void)unscheduled_reason(status, text);
}

/* Records FailedScheduling. Returns false if all pods are scheduled or merely wait their turn, or
 * if the workload is gone. */
static bool emit_pending(struct api *api, const char *key)
{
    struct core *core = api->host.core;
    char reason[512] = "";
    const struct store_object *object = core_get(core, key);
    if (object != NULL)
        why_unscheduled(api, object->uid, reason);
    if (reason[0] != '\0')
        emit_workload(api, object, true, "FailedScheduling", reason);
    return reason[0] != '\0' && !core_awaits_turn(core, object->uid);
}

void recorder_tick(struct api *api)
{
    struct recorder *recorder = api->recorder;
    boot_ms_t now_boot_ms = api_now(api).boot_ms;
    for (size_t i = 0; i < recorder->followed_count; i++) {
        struct followed *followed = &recorder->followed[i];
        if (followed->due_boot_ms > now_boot_ms)
            continue;
        if (!work_has_budget(api))
            break;
        if (!emit_pending(api, followed->key)) {
            drop_followed(recorder, i--);
            continue;
        }
        followed->pause_ms = backoff_next_ms(followed->pause_ms, 0, PENDING_MS_MAX);
        followed->due_boot_ms = now_boot_ms + followed->pause_ms;
    }
}

boot_ms_t recorder_deadline(const struct api *api)
{
    boot_ms_t due_boot_ms = BOOT_MS_NEVER;
    for (size_t i = 0; i < api->recorder->followed_count; i++)
        if (api->recorder->followed[i].due_boot_ms < due_boot_ms)
            due_boot_ms = api->recorder->followed[i].due_boot_ms;
    return due_boot_ms;
}
