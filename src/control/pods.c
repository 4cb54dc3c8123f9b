#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "base/hash.h"
#include "base/memory.h"
#include "control_internal.h"
#include "spec/pod.h"
#include "where.h"

static int compare_pods(const struct control_pod *a, const struct control_pod *b)
{
    return memcmp(a->uid, b->uid, sizeof(a->uid));
}

TREE_GENERATE(control_pods, control_pod, by_uid, compare_pods)
TREE_GENERATE(control_workload_pods, control_pod, of_workload, compare_pods)

struct control_pod *pod_find(const struct control *control, const uint8_t uid[static 16])
{
    struct control_pod key;
    struct control_pods pods = control->pods; /* Copy the head to drop const; RB_FIND only reads. */
    memcpy(key.uid, uid, sizeof(key.uid));
    return RB_FIND(control_pods, &pods, &key);
}

struct control_pod *pods_first(const struct control *control)
{
    struct control_pods pods = control->pods;
    return RB_MIN(control_pods, &pods);
}

/* Computes the next higher UID. Returns false on overflow. */
static bool uid_after(const uint8_t uid[static 16], uint8_t ret_uid[static 16])
{
    memcpy(ret_uid, uid, 16);
    for (int i = 15; i >= 0; i--)
        if (++ret_uid[i] != 0)
            return true;
    return false;
}

struct control_pod *pods_after(const struct control *control, const uint8_t uid[static 16])
{
    struct control_pods pods = control->pods;
    struct control_pod key;
    return uid_after(uid, key.uid) ? RB_NFIND(control_pods, &pods, &key) : NULL;
}

struct control_pod *workload_pods_first(const struct control_workload *workload)
{
    struct control_workload_pods pods = workload->pods;
    return RB_MIN(control_workload_pods, &pods);
}

struct control_pod *workload_pods_after(const struct control_workload *workload,
                                        const uint8_t uid[static 16])
{
    struct control_workload_pods pods = workload->pods;
    struct control_pod key;
    return uid_after(uid, key.uid) ? RB_NFIND(control_workload_pods, &pods, &key) : NULL;
}

bool workload_has_pods(const struct control_workload *workload)
{
    return !RB_EMPTY(&workload->pods);
}

/* ---- creating pods */

/* Generates a unique UID from the node ID, the node's generation, a counter and random bits. */
static void make_uid(struct control *control, uint8_t ret_uid[static 16])
{
    const uint64_t words[] = {control->config.node, control->config.generation,
                              control->pods_made_count++, prng_next(&control->prng)};
    uint64_t halves[2] = {hash64(words, sizeof(words), 1), hash64(words, sizeof(words), 2)};
    for (int i = 0; i < 16; i++)
        ret_uid[i] = (uint8_t)(halves[i / 8] >> (56 - 8 * (i % 8)));
    ret_uid[6] = (uint8_t)((ret_uid[6] & 0x0f) | 0x40); /* RFC 9562 5.4: version 4. */
    ret_uid[8] = (uint8_t)((ret_uid[8] & 0x3f) | 0x80);
}

struct control_pod *pod_new(struct control *control, struct control_workload *workload,
                            const struct wire_claim *claim)
{
    struct control_pod *pod = MEM_NEW(struct control_pod);
    memcpy(pod->uid, claim->pod_uid, sizeof(pod->uid));
    pod->workload = workload;
    pod->ordinal = claim->slot.ordinal;
    pod->intent_until_boot_ms = pod->drained_boot_ms = BOOT_MS_NEVER;
    RB_INSERT(control_pods, &control->pods, pod);
    RB_INSERT(control_workload_pods, &workload->pods, pod);
    control->pods_count++;
    return pod;
}

static void pod_free(struct control *control, struct control_pod *pod)
{
    pod_forget_disk(control, pod);
    lease_leave(control, pod);
    RB_REMOVE(control_pods, &control->pods, pod);
    RB_REMOVE(control_workload_pods, &pod->workload->pods, pod);
    control->pods_count--;
    mem_free(pod);
}

static void unbook(struct control *control, const uint8_t pod_uid[static 16])
{
    if (!place_ledger_holds(&control->ledger, pod_uid))
        return;
    place_ledger_release(&control->ledger, pod_uid);
    control->ledger_changed = true;
    control->room_made = true;
}

uint64_t pod_publish(const struct reconcile_context *scene, struct wire_claim *claim,
                     const uint64_t *tell_first, size_t tell_first_count)
{
    return scene->output->publish_claim(scene->output->context, claim, tell_first,
                                        tell_first_count);
}

/* Returns the resources that the allocator reserves for a pod. `devices` holds PLACE_DEVICES_MAX
 * entries. */
static struct wire_resources requests_of(const struct spec_workload *spec,
                                         struct wire_device_count *devices)
{
    struct wire_resources requests = {
        .cpu_milli = spec->requests.cpu_milli,
        .memory_bytes = spec->requests.memory_bytes,
        .ephemeral_bytes = spec->requests.ephemeral_bytes,
        .pods = 1,
        .devices = devices,
    };
    for (size_t i = 0; i < spec->requests.extended_count && i < PLACE_DEVICES_MAX; i++) {
        const struct spec_resource *extended = &spec->requests.extended[i];
        uint32_t count = extended->count < UINT32_MAX ? (uint32_t)extended->count : UINT32_MAX;
        devices[requests.devices_count++] =
            (struct wire_device_count){.name = text_bytes(extended->name), .count = count};
    }
    return requests;
}

/* Reserves resources for a pod. Returns false, with a reason, if this node cannot accept it. */
static bool book(const struct reconcile_context *scene, const struct spec_workload *spec,
                 const uint8_t pod_uid[static 16], bool force,
                 char ret_reason[static PLACE_REASON_BYTES])
{
    struct control *control = scene->control;
    if (disk_is_stuck(scene)) {
        (void)snprintf(ret_reason, PLACE_REASON_BYTES, "%s", DISK_STUCK_REASON);
        return false;
    }
    if (scene->view->pressure != NULL) {
        (void)snprintf(ret_reason, PLACE_REASON_BYTES, "%s", scene->view->pressure);
        return false;
    }
    if (!place_ledger_admit(&control->ledger, pod_uid, spec, force, ret_reason))
        return false;
    control->ledger_changed = true;
    return true;
}

/* Returns false if the data of the pod's PVCs is on another node. */
static bool has_volumes(const struct reconcile_context *scene, const struct spec_workload *spec,
                        uint32_t ordinal, char ret_reason[static PLACE_REASON_BYTES])
{
    const struct control_member *self = member_of(scene->view, scene->control->config.node);
    struct volumes_place place;
    if (spec->claims_count == 0 || self == NULL)
        return true;
    volumes_place(scene->view, spec, ordinal, &place);
    scene->control->run_bytes += place.read_bytes;
    return volumes_allow(&place, self->record, ret_reason);
}

bool pod_claim(const struct reconcile_context *scene, struct control_workload *workload,
               const struct version *version, uint32_t ordinal, const struct claim_terms *terms)
{
    struct control *control = scene->control;
    const struct spec_workload *spec = version->spec;
    struct wire_device_count devices[PLACE_DEVICES_MAX];
    const struct control_member *self = member_of(scene->view, control->config.node);
    struct wire_claim claim = {
        .slot.ordinal = ordinal,
        .object_generation = version->generation,
        .template_hash = spec->template_hash,
        .created_wall_ms = scene->view->now.wall_ms,
        .workload_key = text_bytes(workload->key),
        .rank = terms->rank,
        .instead = terms->instead,
        .deaths = deaths_known(workload, scene->view->now.boot_ms),
        .site = self != NULL ? moves_site(self->record) : 0,
        .state = WIRE_CLAIM_STATE_INTENT,
        .message = text_bytes(terms->preempts  ? "waiting for lower-priority pods to be preempted"
                              : spec->run.gang ? "waiting for all pods of the gang to be scheduled"
                                               : ""),
        .has_requests = true,
        .requests = requests_of(spec, devices),
    };
    char reason[PLACE_REASON_BYTES];
    memcpy(claim.slot.workload_uid, workload->uid, sizeof(claim.slot.workload_uid));
    make_uid(control, claim.pod_uid);
    control->run_bytes += workload->attempt_bytes;
    if (!has_volumes(scene, spec, ordinal, reason) ||
        !book(scene, spec, claim.pod_uid, terms->preempts, reason)) {
        if (terms->decline_if_full)
            decline_make(scene, workload, ordinal, reason, DECLINE_HOLD_MS);
        return false;
    }
    struct buf name = BUF_INIT;
    workload->controller->name_pod(spec, ordinal, claim.pod_uid, &name);
    claim.pod_name = text_bytes(buf_text(&name));
    struct control_pod *pod = pod_new(control, workload, &claim);
    pod->grace_ms = (uint64_t)spec->grace_seconds * 1000;
    pod->preempts = terms->preempts;
    pod->intent_until_boot_ms = scene->view->now.boot_ms + (terms->round ? CLAIM_ROUND_MS : 0);
    pod_await_disk(control, pod,
                   pod_publish(scene, &claim, terms->tell_first, terms->tell_first_count));
    buf_fini(&name);
    workload_due(control, workload, pod->intent_until_boot_ms);
    return true;
}

bool pod_claim_current(const struct reconcile_context *scene, struct control_workload *workload,
                       uint32_t ordinal, const struct claim_terms *terms)
{
    struct version version;
    return version_current(scene->view, workload, &version) &&
           pod_claim(scene, workload, &version, ordinal, terms);
}

/* ---- pod lifecycle */

/* The cost of publishing and starting one pod; see RUN_BYTES_MAX. */
#define START_BYTES 8192

void pod_start(const struct reconcile_context *scene, struct control_workload *workload,
               struct control_pod *pod)
{
    const struct wire_claim *now =
        store_claim(scene->view->store, scene->control->config.node, pod->uid);
    struct version version;
    if (now == NULL || store_object_by_uid(scene->view->store, workload->uid) == NULL)
        return; /* Reconciled again when the object arrives. */
    if (!version_of(scene->view, workload, now->object_generation, now->template_hash, &version)) {
        pod_stop(scene, pod, "the pod's template is no longer in the history", true);
        return;
    }
    if (!volumes_ready(scene, workload, pod, version.spec)) {
        version_fini(&version);
        return;
    }
    /* The PVCs are bound now. A volume on this node makes a lease unnecessary. */
    workload->leased = workload->leased || (workload->controller->leased &&
                                            !volumes_hold(scene->view, version.spec, pod->ordinal));
    if (!lease_allows(scene, pod) || !once_may_start(scene, workload, pod)) {
        version_fini(&version);
        return;
    }
    now = store_claim(scene->view->store, scene->control->config.node, pod->uid);
    struct wire_claim claim = *now;
    claim.state = WIRE_CLAIM_STATE_STARTING;
    pod->intent_until_boot_ms = BOOT_MS_NEVER;
    struct buf tag = BUF_INIT;
    struct buf key = BUF_INIT;
    buf_printf(&key, "%s/%.*s", version.spec->namespace_name, (int)claim.pod_name.size_bytes,
               (const char *)claim.pod_name.data);
    wire_claim_encode(&claim, &tag);
    struct buf name = BUF_INIT, own = BUF_INIT;
    buf_append(&name, claim.pod_name.data, claim.pod_name.size_bytes);
    const struct spec_pod_place place = {.name = buf_text(&name), .ordinal = pod->ordinal};
    scene->control->run_bytes += START_BYTES + version.body.size_bytes;
    bool individual = spec_pod_individualize(version.body, &place, &own);
    effects_pod_start(scene->output->effects, pod->uid, buf_text(&key),
                      (struct bytes){.data = tag.data, .size_bytes = tag.size_bytes},
                      individual ? (struct bytes){own.data, own.size_bytes} : version.body);
    buf_fini(&name);
    buf_fini(&own);
    version_fini(&version);
    pod_publish(scene, &claim, NULL, 0);
    buf_fini(&tag);
    buf_fini(&key);
}

/* Releases the slot and resources of a pod that has been removed. */
static void pod_gone(const struct reconcile_context *scene, struct control_pod *pod)
{
    struct control *control = scene->control;
    const struct wire_claim *now = store_claim(scene->view->store, control->config.node, pod->uid);
    struct control_workload *workload = pod->workload;
    unbook(control, pod->uid);
    once_note_gone(pod);
    if (now != NULL) {
        struct wire_claim claim = *now;
        past_keep(scene, workload, now);
        claim.state = WIRE_CLAIM_STATE_RELEASED;
        claim.ready = false;
        claim.containers = NULL;
        claim.containers_count = 0;
        pod_publish(scene, &claim, NULL, 0);
    }
    bool again = pod->replace && !workload->deleted && workload->spec_valid &&
                 pod->ordinal < workload->slots_count && !scene->view->leaving;
    uint32_t ordinal = pod->ordinal;
    pod_free(control, pod);
    if (again)
        (void)pod_claim_current(scene, workload, ordinal,
                                &(struct claim_terms){.decline_if_full = true, .instead = true});
}

void pod_stop(const struct reconcile_context *scene, struct control_pod *pod, const char *reason,
              bool replace)
{
    if (pod->stopping)
        return;
    pod->stopping = true;
    pod->replace = replace;
    const struct wire_claim *now =
        store_claim(scene->view->store, scene->control->config.node, pod->uid);
    if (pod->intent_until_boot_ms != BOOT_MS_NEVER || now == NULL) {
        pod_gone(scene, pod);
        return;
    }
    struct wire_claim claim = *now;
    claim.state = WIRE_CLAIM_STATE_STOPPING;
    claim.ready = false;
    claim.reason = text_bytes(pod->disrupted ? REASON_DISRUPTED : "Stopping");
    claim.message = text_bytes(reason);
    pod_drain(scene, pod, &claim);
}

void pod_disrupt(const struct reconcile_context *scene, struct control_pod *pod, const char *reason)
{
    pod->disrupted = !pod->finished;
    pod_stop(scene, pod, reason, false);
}

void pod_apply_status(const struct reconcile_context *scene, struct control_pod *pod,
                      struct wire_claim *claim, const struct wire_claim *status)
{
    claim->ready = status->ready && !pod->stopping;
    if (!pod->stopping)
        claim->state = status->state;
    if (claim->ready && claim->ready_wall_ms == 0)
        claim->ready_wall_ms = scene->view->now.wall_ms;
    else if (!status->ready) /* A terminating pod is not Ready, but keeps serving briefly. */
        claim->ready_wall_ms = 0;
    claim->ip = status->ip;
    if (!pod->stopping) {
        claim->reason = status->reason;
        claim->message = status->message;
    }
    claim->containers = status->containers;
    claim->containers_count = status->containers_count;
}

void pod_finish(const struct reconcile_context *scene, struct control_pod *pod)
{
    if (pod->finished)
        return;
    pod->finished = true;
    pod->finished_boot_ms = scene->view->now.boot_ms;
    unbook(scene->control, pod->uid);
    lease_leave(scene->control, pod);
}

static bool has_images(const struct wire_claim *claim)
{
    for (size_t i = 0; i < claim->containers_count; i++)
        if (claim->containers[i].image_id.size_bytes == 0)
            return false;
    return claim->containers_count > 0;
}

/* Lets the revision history record the pod's image IDs (controllers/revisions.c). */
static void tell_images(const struct reconcile_context *scene, const struct control_pod *pod)
{
    const struct store_object *object = store_object_by_uid(scene->view->store, pod->workload->uid);
    if (object != NULL)
        control_object_written(scene->control, scene->view->store, object->key, false,
                               scene->view->now);
}

/* A long-running pod can fail only by eviction. */
static bool was_evicted(const struct control_pod *pod, const struct wire_claim *status)
{
    return !pod->workload->controller->ends || claim_is_evicted(status);
}

void control_pod_status(struct control *control, const struct control_view *view,
                        const struct wire_claim *status, bool refused,
                        const struct control_output *output)
{
    const struct reconcile_context scene = {.control = control, .view = view, .output = output};
    struct control_pod *pod = pod_find(control, status->pod_uid);
    if (pod == NULL) {
        if (status->state != WIRE_CLAIM_STATE_RELEASED)
            effects_pod_stop(output->effects, status->pod_uid, 0,
                             "the pod is not assigned to this node");
        return;
    }
    once_note_status(pod, status);
    if (!pod->stopping)
        refusal_note(&scene, pod, status, refused);
    if (status->state == WIRE_CLAIM_STATE_RELEASED) {
        pod_gone(&scene, pod);
        return;
    }
    const struct wire_claim *now = store_claim(view->store, control->config.node, pod->uid);
    if (now == NULL)
        return;
    struct wire_claim claim = *now;
    pod_apply_status(&scene, pod, &claim, status);
    if (claim.state == WIRE_CLAIM_STATE_FAILED && !pod->finished &&
        slot_outlives(pod->workload, claim.state) && was_evicted(pod, status))
        decline_because(&scene, pod->workload, pod->ordinal, status->message, FAILED_HOLD_MS);
    if (claim.state == WIRE_CLAIM_STATE_SUCCEEDED || claim.state == WIRE_CLAIM_STATE_FAILED)
        pod_finish(&scene, pod);
    if (wire_claim_equal(&claim, now))
        return;
    bool has_new_images = has_images(&claim) && !has_images(now);
    pod_publish(&scene, &claim, NULL, 0);
    if (has_new_images)
        tell_images(&scene, pod);
}

void pods_status_flush(const struct reconcile_context *scene)
{
    if (!scene->control->ledger_changed)
        return;
    scene->control->ledger_changed = false;
    struct wire_resources allocated;
    struct wire_device_count devices[PLACE_DEVICES_MAX];
    place_ledger_allocated(&scene->control->ledger, &allocated, devices);
    scene->output->publish_status(scene->output->context, &allocated);
}

size_t control_pods_count(const struct control *control)
{
    return control->pods_count;
}

size_t control_running(const struct control *control)
{
    size_t count = 0;
    for (struct control_pod *pod = pods_first(control); pod != NULL;
         pod = RB_NEXT(control_pods, NULL, pod))
        count += !pod->finished;
    return count + once_permits_held(control);
}

void control_stop_all(struct control *control, const struct control_view *view,
                      const struct control_output *output)
{
    const struct reconcile_context scene = {.control = control, .view = view, .output = output};
    struct control_pod *pod = pods_first(control);
    while (pod != NULL) {
        uint8_t uid[16];
        memcpy(uid, pod->uid, sizeof(uid));
        pod_disrupt(&scene, pod, "the node is leaving the cluster");
        pod = pods_after(control, uid);
    }
}

void pods_validate(const struct control *control, const struct control_view *view)
{
    size_t count = 0;
    for (struct control_pod *pod = pods_first(control); pod != NULL;
         pod = RB_NEXT(control_pods, NULL, pod)) {
        count++;
        ASSERT(pod->finished || place_ledger_holds(&control->ledger, pod->uid));
        ASSERT(store_claim(view->store, control->config.node, pod->uid) != NULL);
        ASSERT(workload_find(control, pod->workload->uid) == pod->workload);
        struct control_workload_pods pods = pod->workload->pods;
        ASSERT(RB_FIND(control_workload_pods, &pods, pod) == pod);
    }
    ASSERT(count == control->pods_count);
}

void pods_free(struct control *control)
{
    struct control_pod *pod = NULL;
    while ((pod = RB_ROOT(&control->pods)) != NULL)
        pod_free(control, pod);
}
