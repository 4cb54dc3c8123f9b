/* The pod state machine: sandbox creation, container ordering, stopping and cleanup. */
#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "base/backoff.h"
#include "base/memory.h"
#include "base/status/cause.h"
#include "base/text.h"
#include "os/clock.h"
#include "src/node/runtime/codecs.h"
#include "src/node/runtime/lifecycle/open_requests.h"
#include "src/node/runtime/lifecycle/shared_network.h"
#include "src/node/runtime/pod/pod_store.h"
#include "src/node/runtime/runtime_internal.h"
#include "src/node/runtime/storage/host_paths.h"

/* Grace period of an evicted pod. Short, as in the kubelet, because the pod keeps filling the disk
 * or the memory until it stops. */
#define EVICTION_GRACE_MS        1000
#define ACTIVE_DEADLINE_RETRY_MS 1000
/* How often to check whether an expired kill deadline has been extended. */
#define EXPIRED_RETRY_MS 500
/* Minimum grace period for sidecars after the pod's grace period has run out, as in the kubelet. */
#define SIDECAR_GRACE_MS_MIN 2000

int managed_pod_compare(const struct managed_pod *a, const struct managed_pod *b)
{
    return strcmp(a->spec.id, b->spec.id);
}

RB_GENERATE(pod_tree, managed_pod, by_id, managed_pod_compare)

static void on_timer(void *user);
static void on_active_deadline(void *user);

static void on_slow_start(void *user)
{
    managed_pod_mark_dirty(user);
}

/* Copies the spec by encoding and decoding it, so that the pod runs exactly what can be stored. */
struct managed_pod *managed_pod_new(struct runtime *runtime, const struct runtime_pod *pod)
{
    struct managed_pod *managed = MEM_NEW(struct managed_pod);
    buf_auto_t bytes = {.limit_bytes = RUNTIME_POD_BYTES_MAX};
    struct error error;
    arena_init(&managed->arena, SIZE_MAX); /* No limit is needed: the encoded size is limited. */
    runtime_pod_encode(pod, &bytes);
    int result =
        bytes.overflowed ? -1 : pod_spec_decode(&bytes, &managed->arena, &managed->spec, &error);
    if (result < 0) {
        arena_fini(&managed->arena);
        mem_free(managed);
        return NULL;
    }
    managed->runtime = runtime;
    buf_append(&managed->tag, managed->spec.tag, managed->spec.tag_bytes);
    managed->record.containers_count = managed->spec.containers_count;
    /* Reserve slots for ephemeral containers now, because the array must not move. */
    size_t capacity = managed->spec.containers_count + RUNTIME_EPHEMERAL_MAX;
    managed->containers = MEM_NEW_ARRAY(struct managed_container *, capacity);
    managed->record.containers =
        MEM_NEW_ARRAY(struct container_record, managed->spec.containers_count);
    deadline_init(&managed->timer, on_timer, managed);
    deadline_init(&managed->transient_timer, on_slow_start, managed);
    deadline_init(&managed->active_deadline, on_active_deadline, managed);
    deadline_init(&managed->resize_timer, resize_on_timer, managed);
    for (size_t i = 0; i < managed->spec.containers_count; i++)
        managed->containers[i] = container_new(managed, i);
    struct managed_pod *other = RB_INSERT(pod_tree, &runtime->pods, managed);
    ASSERT(other == NULL);
    runtime->pods_count++;
    return managed;
}

void managed_pod_free(struct managed_pod *pod)
{
    struct runtime *runtime = pod->runtime;
    sessions_pod_gone(pod);
    host_paths_cancel(pod);
    volume_job_cancel(pod);
    for (size_t i = 0; i < pod->spec.containers_count; i++)
        container_free(pod->containers[i]);
    deadline_cancel(&runtime->deadlines, &pod->timer);
    deadline_cancel(&runtime->deadlines, &pod->transient_timer);
    deadline_cancel(&runtime->deadlines, &pod->active_deadline);
    if (pod->is_dirty)
        TAILQ_REMOVE(&runtime->dirty, pod, in_dirty);
    if (runtime->client != NULL)
        shim_client_forget(runtime->client, pod);
    RB_REMOVE(pod_tree, &runtime->pods, pod);
    runtime->pods_count--;
    history_fini(&pod->history);
    resize_fini(pod);
    open_requests_free(pod->open_requests);
    mem_free(pod->containers);
    mem_free(pod->record.containers);
    buf_fini(&pod->tag);
    arena_fini(&pod->arena);
    mem_free(pod);
}

void managed_pod_begin(struct managed_pod *pod)
{
    freeze_check_start(pod);
    pod->stage = POD_PREPARE;
    pod->pause_started = false;
    pod->record.detached = !pod->spec.host_network && pod->runtime->network.attach != NULL;
    if (pod->spec.host_network)
        pod->record.ip = pod->runtime->host_address;
    pod->pause_pid = 0;
    managed_pod_mark_dirty(pod);
    runtime_warm_up(pod->runtime);
    pod->runtime->pods_begun_count++;
    eviction_begin(pod->runtime);
    job_prepare_pod(pod);
}

/* Tears down the partial sandbox and retries with exponential backoff. */
static void sandbox_failed(struct managed_pod *pod, const struct error *error)
{
    TEXT_FORMAT(pod->reason, "FailedCreatePodSandBox");
    TEXT_COPY(pod->message, error->message);
    pod->cause = error->cause;
    pod->retry_ms = (uint32_t)backoff_next_ms(pod->retry_ms, RUNTIME_SANDBOX_RETRY_MS,
                                              RUNTIME_SANDBOX_RETRY_MAX);
    managed_pod_clear(pod);
}

static void on_volumes_ready(struct managed_pod *pod, const struct error *error)
{
    if (error != NULL) {
        sandbox_failed(pod, error);
        return;
    }
    struct error missing = ERROR_INIT;
    if (pod->spec.joined_network != NULL && shared_network_find(pod, &missing) == NULL) {
        sandbox_failed(pod, &missing);
        return;
    }
    pod->stage = POD_PAUSE;
    call_start_pod(pod);
}

static void on_host_paths(struct managed_pod *pod, const struct error *error)
{
    if (error != NULL)
        sandbox_failed(pod, error);
    else
        volume_job_begin(pod, on_volumes_ready);
}

void managed_pod_prepared(struct managed_pod *pod, uint32_t epoch, const struct error *error)
{
    if (pod->epoch != epoch)
        return;
    ASSERT(pod->stage == POD_PREPARE);
    if (error != NULL) {
        sandbox_failed(pod, error);
        return;
    }
    pod->stored = true;
    host_paths_begin(pod, on_host_paths);
}

/* Returns true if the network can be attached as soon as the pause process is cloned. With a user
 * namespace or a joined network it cannot, because the process enters its network namespace later.
 * Without cgroup v2 it cannot either, because the process has not yet joined the cgroup that
 * netns_open() checks. */
static bool has_network_at_clone(const struct managed_pod *pod)
{
    return pod->runtime->groups.unified[0] != 0 && pod->spec.users_base == 0 &&
           pod->spec.joined_network == NULL;
}

void managed_pod_on_accepted(struct managed_pod *pod, pid_t pause_pid, const struct error *error)
{
    if (pod->stage != POD_PAUSE || pod->pause_pid != 0)
        return;
    if (error != NULL) {
        /* If the shim is gone, wait for the next shim's pod list instead. */
        if (error->code != ERROR_UNAVAILABLE)
            sandbox_failed(pod, error);
        return;
    }
    pod->pause_pid = pause_pid;
    if (pod->record.detached && has_network_at_clone(pod))
        job_attach(pod);
}

static void advance(struct managed_pod *pod)
{
    if (pod->stage != POD_PAUSE || !pod->pause_started || pod->record.detached)
        return;
    pod->stage = POD_UP;
    pod->retry_ms = 0;
    pod->reason[0] = 0;
    pod->message[0] = 0;
    managed_pod_check(pod);
}

void managed_pod_on_started(struct managed_pod *pod)
{
    pod->pause_started = true;
    if (pod->stage == POD_PAUSE && pod->record.detached && !has_network_at_clone(pod))
        job_attach(pod);
    advance(pod);
}

void managed_pod_attached(struct managed_pod *pod, uint32_t epoch, const struct address *address,
                          const struct error *error)
{
    if (pod->epoch != epoch)
        return; /* job_clear_pod() releases the address. */
    if (error != NULL) {
        sandbox_failed(pod, error);
        return;
    }
    pod->record.ip = *address;
    pod->record.detached = false;
    managed_pod_mark_dirty(pod);
    advance(pod);
}

/* Starts the next init container. Returns true once all have succeeded or, for sidecars,
 * started. */
static bool start_init_containers(struct managed_pod *pod)
{
    for (size_t i = 0; i < pod->spec.containers_count; i++) {
        struct managed_container *container = pod->containers[i];
        if (!pod->spec.containers[i].init_container)
            continue;
        if (container->stage == CONTAINER_WAIT)
            container_start(container);
        if (pod->spec.containers[i].sidecar ? !container->startup_passed
                                            : container->stage != CONTAINER_DONE ||
                                                  container_record(container)->last.exit_code != 0)
            return false;
    }
    return true;
}

/* As under the kubelet, a container starts only after the postStart hooks of those before it have
 * returned, whether or not they succeeded. An ephemeral container does not wait. */
static void start_main_containers(struct managed_pod *pod)
{
    bool awaits_hook = false;
    for (size_t i = 0; i < pod->spec.containers_count; i++) {
        struct managed_container *container = pod->containers[i];
        const struct container_record *record = container_record(container);
        if (pod->spec.containers[i].init_container)
            continue;
        if (container->stage == CONTAINER_WAIT &&
            (!awaits_hook || pod->spec.containers[i].ephemeral != NULL))
            container_start(container);
        awaits_hook |=
            record->awaits_post_start && !record->has_last && !container_is_settled(container);
    }
}

bool managed_pod_main_finished(const struct managed_pod *pod)
{
    for (size_t i = 0; i < pod->spec.containers_count; i++) {
        const struct managed_container *container = pod->containers[i];
        if (pod->spec.containers[i].sidecar)
            continue;
        if (pod->spec.containers[i].init_container && container->stage == CONTAINER_DONE &&
            pod->record.containers[i].last.exit_code != 0)
            return true;
        if (container->stage != CONTAINER_DONE)
            return false;
    }
    return true;
}

bool managed_pod_is_finished(const struct managed_pod *pod)
{
    for (size_t i = 0; i < pod->spec.containers_count; i++)
        if (pod->spec.containers[i].sidecar && !container_is_settled(pod->containers[i]))
            return false;
    return managed_pod_main_finished(pod);
}

static bool all_settled(const struct managed_pod *pod)
{
    for (size_t i = 0; i < pod->spec.containers_count; i++)
        if (!container_is_settled(pod->containers[i]))
            return false;
    return true;
}

static bool main_settled(const struct managed_pod *pod)
{
    for (size_t i = 0; i < pod->spec.containers_count; i++)
        if (!pod->spec.containers[i].sidecar && !container_is_settled(pod->containers[i]))
            return false;
    return true;
}

/* Stops sidecars one at a time in reverse order, as Kubernetes does. Called again after each
 * exit. */
static void stop_sidecars(struct managed_pod *pod, uint32_t grace_ms)
{
    for (size_t i = pod->spec.containers_count; i > 0; i--) {
        struct managed_container *container = pod->containers[i - 1];
        if (!pod->spec.containers[i - 1].sidecar)
            continue;
        container_stop(container, grace_ms);
        if (!container_is_settled(container))
            return;
        if (container->stage == CONTAINER_DONE)
            pod->record.containers[i - 1].final = true;
    }
}

/* Returns the grace period that remains for sidecars. They get at least SIDECAR_GRACE_MS_MIN, or
 * the pod's whole grace period if that is shorter. */
static uint32_t grace_left(const struct managed_pod *pod)
{
    uint64_t passed_ms = uv_now(pod->runtime->loop) - pod->stop_began_ms;
    uint32_t grace_ms = pod->record.stop_grace_ms;
    if (grace_ms <= SIDECAR_GRACE_MS_MIN || passed_ms + SIDECAR_GRACE_MS_MIN <= grace_ms)
        return grace_ms <= SIDECAR_GRACE_MS_MIN ? grace_ms : grace_ms - (uint32_t)passed_ms;
    return SIDECAR_GRACE_MS_MIN;
}

bool managed_pod_is_terminating(const struct managed_pod *pod)
{
    return pod->record.stopping || pod->record.evicted[0] != 0;
}

/* Stops the containers gracefully, and then replaces the sandbox. The new one waits for a provider.
 * Failing the pod instead would keep its replacement off this node for a minute. */
static void leave_lost_network(struct managed_pod *pod)
{
    bool is_busy = false;
    for (size_t i = 0; i < pod->spec.containers_count; i++) {
        struct managed_container *container = pod->containers[i];
        if (container->stage == CONTAINER_RUN)
            container_stop(container, pod->spec.grace_ms);
        is_busy |= container->stage == CONTAINER_RUN || container->stage == CONTAINER_FINISH;
    }
    if (!is_busy)
        managed_pod_lost(pod, "the pod whose network it shared has stopped");
}

void managed_pod_check(struct managed_pod *pod)
{
    managed_pod_mark_dirty(pod);
    if (pod->stage != POD_UP)
        return;
    if (managed_pod_is_terminating(pod)) {
        if (pod->record.stopping && main_settled(pod))
            stop_sidecars(pod, grace_left(pod));
        if (all_settled(pod))
            managed_pod_clear(pod);
        return;
    }
    if (shared_network_is_lost(pod)) {
        leave_lost_network(pod);
        return;
    }
    resize_check(pod);
    if (start_init_containers(pod))
        start_main_containers(pod);
    if (managed_pod_main_finished(pod))
        stop_sidecars(pod, pod->spec.grace_ms);
    if (managed_pod_is_finished(pod))
        managed_pod_clear(pod);
}

void managed_pod_clear(struct managed_pod *pod)
{
    pod->stage = POD_CLEAR;
    open_requests_free(pod->open_requests); /* It would keep the network namespace alive. */
    pod->open_requests = NULL;
    pod->epoch++;
    host_paths_cancel(pod);
    volume_job_cancel(pod);
    deadline_cancel(&pod->runtime->deadlines, &pod->timer);
    managed_pod_mark_dirty(pod);
    shared_network_withdraw(pod);
    if (pod->runtime->client != NULL)
        call_stop_pod(pod);
    else
        job_clear_pod(pod, pod->record.stopping);
}

void managed_pod_on_stopped(struct managed_pod *pod)
{
    ASSERT(pod->stage == POD_CLEAR);
    job_clear_pod(pod, pod->record.stopping);
}

void managed_pod_cleared(struct managed_pod *pod, bool busy, bool discarded,
                         const struct error *error)
{
    ASSERT(pod->stage == POD_CLEAR);
    if (error != NULL && pod->cut == CUT_NOT) /* Otherwise the node has reported its fault. */
        runtime_problem(pod->runtime, pod->spec.id, error);
    if (busy || error != NULL) {
        pod->retry_ms = (uint32_t)backoff_next_ms(pod->retry_ms, RUNTIME_CLEAR_RETRY_MS,
                                                  RUNTIME_CLEAR_RETRY_MAX);
        deadline_set(&pod->runtime->deadlines, &pod->timer, pod->retry_ms);
        return;
    }
    pod->pause_pid = 0;
    if (discarded) {
        pod->gone = true;
        runtime_empty_trash(pod->runtime);
        logs_pod_gone(pod);
        managed_pod_mark_dirty(pod);
        return;
    }
    runtime_empty_trash(pod->runtime);
    if (pod->record.stopping) {
        job_clear_pod(pod, true);
        return;
    }
    if (managed_pod_is_finished(pod) || pod->record.evicted[0] != 0) {
        pod->stage = POD_REST;
        managed_pod_mark_dirty(pod);
        return;
    }
    pod->stage = POD_RETRY;
    uint32_t delay_ms = pod->reason[0] != 0 ? pod->retry_ms : 0;
    if (delay_ms == 0)
        pod->retry_ms = 0;
    deadline_set(&pod->runtime->deadlines, &pod->timer, delay_ms);
}

static void on_timer(void *user)
{
    struct managed_pod *pod = user;
    if (pod->stage == POD_CLEAR)
        job_clear_pod(pod, pod->record.stopping);
    else if (pod->stage == POD_UP) /* See shared_network_withdraw(). */
        managed_pod_check(pod);
    /* After the kill deadline, do not restart the pod until the deadline is extended. */
    else if (pod->stage == POD_RETRY && managed_pod_is_expired(pod))
        deadline_set(&pod->runtime->deadlines, &pod->timer, EXPIRED_RETRY_MS);
    else if (pod->stage == POD_RETRY)
        managed_pod_begin(pod);
}

void managed_pod_lost(struct managed_pod *pod, const char *why)
{
    for (size_t i = 0; i < pod->spec.containers_count; i++)
        container_on_lost(pod->containers[i], why);
    if (pod->stored)
        job_save_record(pod, NULL);
    managed_pod_clear(pod);
}

void managed_pod_on_exited(struct managed_pod *pod, const char *why)
{
    struct error error;
    if (pod->stage == POD_PAUSE) {
        error_set(&error, ERROR_IO, "%s", why[0] ? why : "the pod's pause process exited");
        sandbox_failed(pod, &error);
    } else if (pod->stage == POD_UP) {
        managed_pod_lost(pod, "the pod's pause process exited");
    }
}

void managed_pod_stop_evicted(struct managed_pod *pod)
{
    for (size_t i = 0; i < pod->spec.containers_count; i++) {
        container_stop(pod->containers[i],
                       pod->record.active_deadline ? pod->spec.grace_ms : EVICTION_GRACE_MS);
        if (pod->containers[i]->stage == CONTAINER_DONE)
            pod->record.containers[i].final = true;
    }
}

void managed_pod_evict(struct managed_pod *pod, enum cause cause, const char *why)
{
    if (pod->stage != POD_UP || managed_pod_is_terminating(pod))
        return;
    TEXT_COPY(pod->record.evicted, why);
    pod->record.eviction_cause = cause;
    managed_pod_stop_evicted(pod);
    job_save_record(pod, NULL);
    managed_pod_check(pod);
}

void managed_pod_cut_grace(struct managed_pod *pod)
{
    ASSERT(pod->stage == POD_UP && managed_pod_is_terminating(pod));
    pod->is_grace_cut = true;
    for (size_t i = 0; i < pod->spec.containers_count; i++)
        container_stop(pod->containers[i], EVICTION_GRACE_MS);
    managed_pod_check(pod);
}

const char *managed_pod_evicted_reason(const struct managed_pod *pod)
{
    return pod->record.active_deadline ? RUNTIME_DEADLINE_EXCEEDED : RUNTIME_EVICTED;
}

static void on_active_deadline(void *user)
{
    struct managed_pod *pod = user;
    char text[128];
    if (managed_pod_is_terminating(pod) || managed_pod_is_finished(pod))
        return;
    if (pod->stage != POD_UP) { /* The sandbox is starting or stopping, so check again later. */
        deadline_set(&pod->runtime->deadlines, &pod->active_deadline, ACTIVE_DEADLINE_RETRY_MS);
        return;
    }
    TEXT_FORMAT(text, "the pod exceeded its activeDeadlineSeconds (%llu)",
                (unsigned long long)pod->spec.active_ms_max / 1000);
    pod->record.active_deadline = true;
    managed_pod_evict(pod, CAUSE_NONE, text);
}

void managed_pod_arm_deadline(struct managed_pod *pod)
{
    if (pod->spec.active_ms_max == 0)
        return;
    uint64_t now_ms = wall_now_ms();
    uint64_t due_ms = pod->record.started_wall_ms + pod->spec.active_ms_max;
    deadline_set(&pod->runtime->deadlines, &pod->active_deadline,
                 due_ms > now_ms ? due_ms - now_ms : 0);
}

void managed_pod_stop(struct managed_pod *pod, uint32_t grace_ms, const char *reason)
{
    bool first = !pod->record.stopping;
    if (first || grace_ms < pod->record.stop_grace_ms)
        pod->record.stop_grace_ms = grace_ms;
    if (first)
        TEXT_COPY(pod->record.stop_reason, reason ? reason : "");
    pod->record.stopping = true;
    if (first)
        pod->stop_began_ms = uv_now(pod->runtime->loop);
    if (pod->adopting)
        return;
    /* Save the record only on the first stop request. Later ones just shorten the grace period, and
     * by then the record may have been discarded. */
    if (first && pod->stored)
        job_save_record(pod, NULL);
    managed_pod_mark_dirty(pod);
    switch (pod->stage) {
    case POD_PREPARE:
    case POD_PAUSE:
    case POD_RETRY:
    case POD_REST:
        managed_pod_clear(pod);
        return;
    case POD_UP:
        for (size_t i = 0; i < pod->spec.containers_count; i++)
            if (!pod->spec.containers[i].sidecar)
                container_stop(pod->containers[i], pod->record.stop_grace_ms);
        managed_pod_check(pod);
        return;
    case POD_CLEAR:
        return; /* managed_pod_cleared() completes the removal. */
    }
}
