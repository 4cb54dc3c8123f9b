/* The pod state machine: sandbox creation, container ordering, stopping and cleanup. */
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "../pod/pod_codec.h"
#include "../policy/decide.h"
#include "base/assert.h"
#include "base/memory.h"
#include "runtime_internal.h"

/* Short, as in the kubelet, because the pod keeps filling the disk until it stops. */
#define EVICTION_GRACE_MS 1000
#define OVERDUE_RETRY_MS  1000
/* How often a pod killed at its deadline checks for an extension. */
#define LATE_RETRY_MS 500
/* The kubelet's minimum grace period, used once the pod's has run out. */
#define SIDECAR_GRACE_MS_MIN 2000

int pod_life_compare(const struct pod_life *a, const struct pod_life *b)
{
    return strcmp(a->spec.id, b->spec.id);
}

RB_GENERATE(pod_lives, pod_life, by_id, pod_life_compare)

static void on_timer(void *user);
static void on_overdue(void *user);

/* Copies the spec by encoding and decoding it, so that the pod runs exactly what can be stored. */
struct pod_life *pod_life_new(struct runtime *runtime, const struct runtime_pod *pod)
{
    struct pod_life *life = MEM_NEW(struct pod_life);
    struct buf bytes;
    struct error error;
    buf_init(&bytes, RUNTIME_POD_BYTES_MAX);
    arena_init(&life->arena, SIZE_MAX); /* Bounded by the encoded size. */
    pod_encode(pod, &bytes);
    int result = bytes.overflowed
                     ? -1
                     : pod_decode(bytes.data, bytes.size_bytes, &life->arena, &life->spec, &error);
    buf_fini(&bytes);
    if (result < 0) {
        arena_fini(&life->arena);
        mem_free(life);
        return NULL;
    }
    life->runtime = runtime;
    buf_append(&life->tag, life->spec.tag, life->spec.tag_bytes);
    life->record.containers_count = life->spec.containers_count;
    /* Reserve slots for ephemeral containers now, because the arrays must not move. */
    size_t capacity = life->spec.containers_count + RUNTIME_EPHEMERAL_MAX;
    life->containers = MEM_NEW_ARRAY(struct container_life, capacity);
    life->record.containers = MEM_NEW_ARRAY(struct container_record, capacity);
    deadline_init(&life->timer, on_timer, life);
    deadline_init(&life->overdue, on_overdue, life);
    for (size_t i = 0; i < life->spec.containers_count; i++)
        container_init(&life->containers[i], life, i);
    struct pod_life *other = RB_INSERT(pod_lives, &runtime->pods, life);
    ASSERT(other == NULL);
    runtime->pods_count++;
    return life;
}

void pod_life_free(struct pod_life *pod)
{
    struct runtime *runtime = pod->runtime;
    sessions_pod_gone(pod);
    for (size_t i = 0; i < pod->spec.containers_count; i++)
        container_fini(&pod->containers[i]);
    deadline_cancel(&runtime->deadlines, &pod->timer);
    deadline_cancel(&runtime->deadlines, &pod->overdue);
    if (pod->is_dirty)
        TAILQ_REMOVE(&runtime->dirty, pod, in_dirty);
    if (runtime->client != NULL)
        keeper_client_forget(runtime->client, pod);
    RB_REMOVE(pod_lives, &runtime->pods, pod);
    runtime->pods_count--;
    hour_fini(&pod->hour);
    mem_free(pod->containers);
    mem_free(pod->record.containers);
    buf_fini(&pod->tag);
    arena_fini(&pod->arena);
    mem_free(pod);
}

void pod_life_begin(struct pod_life *pod)
{
    pod->stage = POD_PREPARE;
    pod->pause_started = false;
    pod->network_done = pod->spec.host_network || pod->runtime->network.attach == NULL;
    if (pod->spec.host_network)
        pod->record.ip = pod->runtime->host_address;
    pod->pause_pid = 0;
    pod_life_mark(pod);
    runtime_warm_up(pod->runtime);
    pod->begun_number = ++pod->runtime->pods_begun_count;
    eviction_begin(pod->runtime);
    job_prepare_pod(pod);
}

/* Tears down the partial sandbox and retries with exponential backoff. */
static void sandbox_failed(struct pod_life *pod, const struct error *error)
{
    snprintf(pod->reason, sizeof(pod->reason), "FailedCreatePodSandBox");
    snprintf(pod->message, sizeof(pod->message), "%s", error->message);
    pod->retry_ms = pod->retry_ms == 0 ? RUNTIME_SANDBOX_RETRY_MS : pod->retry_ms * 2;
    if (pod->retry_ms > RUNTIME_SANDBOX_RETRY_MAX)
        pod->retry_ms = RUNTIME_SANDBOX_RETRY_MAX;
    pod_life_clear(pod);
}

void pod_life_prepared(struct pod_life *pod, uint32_t epoch, const struct error *error)
{
    if (pod->epoch != epoch)
        return;
    ASSERT(pod->stage == POD_PREPARE);
    if (error != NULL) {
        sandbox_failed(pod, error);
        return;
    }
    pod->stored = true;
    if (pod->tag_is_newer)
        job_save_pod(pod);
    pod->tag_is_newer = false;
    pod->stage = POD_PAUSE;
    call_start_pod(pod);
}

/* Returns true if the network can be attached as soon as the pause process is cloned. With a user
 * namespace, the process enters its network namespace later. With only cgroup v1, it joins its
 * cgroup later, and netns_open() checks the cgroup. */
static bool is_born_with_network(const struct pod_life *pod)
{
    return pod->runtime->groups.unified[0] != 0 && pod->spec.users_base == 0;
}

void pod_life_on_accepted(struct pod_life *pod, pid_t pause_pid, const struct error *error)
{
    if (pod->stage != POD_PAUSE || pod->pause_pid != 0)
        return;
    if (error != NULL) {
        /* If the shim is gone, the next shim's list settles the outcome. */
        if (error->code != ERROR_UNAVAILABLE)
            sandbox_failed(pod, error);
        return;
    }
    pod->pause_pid = pause_pid;
    if (!pod->network_done && is_born_with_network(pod))
        job_attach(pod);
}

static void advance(struct pod_life *pod)
{
    if (pod->stage != POD_PAUSE || !pod->pause_started || !pod->network_done)
        return;
    pod->stage = POD_UP;
    pod->retry_ms = 0;
    pod->reason[0] = 0;
    pod->message[0] = 0;
    pod_life_check(pod);
}

void pod_life_on_started(struct pod_life *pod)
{
    pod->pause_started = true;
    if (pod->stage == POD_PAUSE && !pod->network_done && !is_born_with_network(pod))
        job_attach(pod);
    advance(pod);
}

void pod_life_attached(struct pod_life *pod, uint32_t epoch, const struct address *address,
                       const struct error *error)
{
    if (pod->epoch != epoch)
        return; /* The clear job releases the address. */
    if (error != NULL) {
        sandbox_failed(pod, error);
        return;
    }
    pod->record.ip = *address;
    pod->network_done = true;
    pod_life_mark(pod);
    advance(pod);
}

/* Starts the next init container. Returns true once all have succeeded or, for sidecars,
 * started. */
static bool start_init_containers(struct pod_life *pod)
{
    for (size_t i = 0; i < pod->spec.containers_count; i++) {
        struct container_life *container = &pod->containers[i];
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

bool pod_life_has_served(const struct pod_life *pod)
{
    for (size_t i = 0; i < pod->spec.containers_count; i++) {
        const struct container_life *container = &pod->containers[i];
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

bool pod_life_is_over(const struct pod_life *pod)
{
    for (size_t i = 0; i < pod->spec.containers_count; i++)
        if (pod->spec.containers[i].sidecar && !container_is_settled(&pod->containers[i]))
            return false;
    return pod_life_has_served(pod);
}

static bool all_settled(const struct pod_life *pod)
{
    for (size_t i = 0; i < pod->spec.containers_count; i++)
        if (!container_is_settled(&pod->containers[i]))
            return false;
    return true;
}

static bool main_settled(const struct pod_life *pod)
{
    for (size_t i = 0; i < pod->spec.containers_count; i++)
        if (!pod->spec.containers[i].sidecar && !container_is_settled(&pod->containers[i]))
            return false;
    return true;
}

/* Stops sidecars one at a time in reverse order, as Kubernetes does. Called again after each
 * exit. */
static void stop_sidecars(struct pod_life *pod, uint32_t grace_ms)
{
    for (size_t i = pod->spec.containers_count; i > 0; i--) {
        struct container_life *container = &pod->containers[i - 1];
        if (!pod->spec.containers[i - 1].sidecar)
            continue;
        container_stop(container, grace_ms);
        if (!container_is_settled(container))
            return;
        if (container->stage == CONTAINER_DONE)
            pod->record.containers[i - 1].final = true;
    }
}

/* Returns the grace period that remains for sidecars: at least SIDECAR_GRACE_MS_MIN, unless the
 * whole period is shorter. */
static uint32_t grace_left(const struct pod_life *pod)
{
    uint64_t passed_ms = uv_now(pod->runtime->loop) - pod->stop_began_ms;
    uint32_t grace_ms = pod->record.stop_grace_ms;
    if (grace_ms <= SIDECAR_GRACE_MS_MIN || passed_ms + SIDECAR_GRACE_MS_MIN <= grace_ms)
        return grace_ms <= SIDECAR_GRACE_MS_MIN ? grace_ms : grace_ms - (uint32_t)passed_ms;
    return SIDECAR_GRACE_MS_MIN;
}

bool pod_life_is_ending(const struct pod_life *pod)
{
    return pod->record.stopping || pod->record.evicted[0] != 0;
}

void pod_life_check(struct pod_life *pod)
{
    pod_life_mark(pod);
    if (pod->stage != POD_UP)
        return;
    if (pod_life_is_ending(pod)) {
        if (pod->record.stopping && main_settled(pod))
            stop_sidecars(pod, grace_left(pod));
        if (all_settled(pod))
            pod_life_clear(pod);
        return;
    }
    if (start_init_containers(pod))
        for (size_t i = 0; i < pod->spec.containers_count; i++)
            if (!pod->spec.containers[i].init_container &&
                pod->containers[i].stage == CONTAINER_WAIT)
                container_start(&pod->containers[i]);
    if (pod_life_has_served(pod))
        stop_sidecars(pod, pod->spec.grace_ms);
    if (pod_life_is_over(pod))
        pod_life_clear(pod);
}

void pod_life_clear(struct pod_life *pod)
{
    pod->stage = POD_CLEAR;
    pod->epoch++;
    deadline_cancel(&pod->runtime->deadlines, &pod->timer);
    pod_life_mark(pod);
    if (pod->runtime->client != NULL)
        call_stop_pod(pod);
    else
        job_clear_pod(pod, pod->record.stopping);
}

void pod_life_on_stopped(struct pod_life *pod)
{
    ASSERT(pod->stage == POD_CLEAR);
    job_clear_pod(pod, pod->record.stopping);
}

static uint32_t doubled(uint32_t value_ms, uint32_t first_ms, uint32_t max_ms)
{
    uint32_t next_ms = value_ms == 0 ? first_ms : value_ms * 2;
    return next_ms > max_ms ? max_ms : next_ms;
}

void pod_life_cleared(struct pod_life *pod, bool busy, bool discarded, const struct error *error)
{
    ASSERT(pod->stage == POD_CLEAR);
    if (error != NULL)
        runtime_problem(pod->runtime, pod->spec.id, error);
    if (busy || error != NULL) {
        pod->retry_ms = doubled(pod->retry_ms, RUNTIME_CLEAR_RETRY_MS, RUNTIME_CLEAR_RETRY_MAX);
        deadline_set(&pod->runtime->deadlines, &pod->timer, pod->retry_ms);
        return;
    }
    pod->pause_pid = 0;
    if (discarded) {
        pod->gone = true;
        runtime_empty_trash(pod->runtime);
        logs_pod_gone(pod);
        pod_life_mark(pod);
        return;
    }
    runtime_empty_trash(pod->runtime);
    if (pod->record.stopping) {
        job_clear_pod(pod, true);
        return;
    }
    if (pod_life_is_over(pod) || pod->record.evicted[0] != 0) {
        pod->stage = POD_REST;
        pod_life_mark(pod);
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
    struct pod_life *pod = user;
    if (pod->stage == POD_CLEAR)
        job_clear_pod(pod, pod->record.stopping);
    /* The shim killed the pod at its deadline. */
    else if (pod->stage == POD_RETRY && pod_life_is_late(pod))
        deadline_set(&pod->runtime->deadlines, &pod->timer, LATE_RETRY_MS);
    else if (pod->stage == POD_RETRY)
        pod_life_begin(pod);
}

void pod_life_lost(struct pod_life *pod, const char *why)
{
    for (size_t i = 0; i < pod->spec.containers_count; i++)
        container_on_lost(&pod->containers[i], why);
    if (pod->stored)
        job_save_record(pod, NULL);
    pod_life_clear(pod);
}

void pod_life_on_exited(struct pod_life *pod, const char *why)
{
    struct error error;
    if (pod->stage == POD_PAUSE) {
        error_set(&error, ERROR_IO, "%s", why[0] ? why : "the pause process exited");
        sandbox_failed(pod, &error);
    } else if (pod->stage == POD_UP) {
        pod_life_lost(pod, "the pod's pause process exited");
    }
}

void pod_life_end_evicted(struct pod_life *pod)
{
    for (size_t i = 0; i < pod->spec.containers_count; i++) {
        container_stop(&pod->containers[i],
                       pod->record.overdue ? pod->spec.grace_ms : EVICTION_GRACE_MS);
        if (pod->containers[i].stage == CONTAINER_DONE)
            pod->record.containers[i].final = true;
    }
}

void pod_life_evict(struct pod_life *pod, const char *why)
{
    if (pod->stage != POD_UP || pod_life_is_ending(pod))
        return;
    snprintf(pod->record.evicted, sizeof(pod->record.evicted), "%s", why);
    pod_life_end_evicted(pod);
    job_save_record(pod, NULL);
    pod_life_check(pod);
}

const char *pod_life_evicted_reason(const struct pod_life *pod)
{
    return pod->record.overdue ? RUNTIME_OVERDUE : RUNTIME_EVICTED;
}

static void on_overdue(void *user)
{
    struct pod_life *pod = user;
    char text[128];
    if (pod_life_is_ending(pod) || pod_life_is_over(pod))
        return;
    if (pod->stage != POD_UP) { /* The sandbox is starting or stopping, so check again later. */
        deadline_set(&pod->runtime->deadlines, &pod->overdue, OVERDUE_RETRY_MS);
        return;
    }
    (void)snprintf(text, sizeof(text), "the pod exceeded its activeDeadlineSeconds (%llu)",
                   (unsigned long long)pod->spec.active_ms_max / 1000);
    pod->record.overdue = true;
    pod_life_evict(pod, text);
}

void pod_life_watch_time(struct pod_life *pod)
{
    struct timespec now;
    if (pod->spec.active_ms_max == 0)
        return;
    clock_gettime(CLOCK_REALTIME, &now);
    uint64_t now_ms = (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1000000;
    uint64_t due_ms = pod->record.started_wall_ms + pod->spec.active_ms_max;
    deadline_set(&pod->runtime->deadlines, &pod->overdue, due_ms > now_ms ? due_ms - now_ms : 0);
}

void pod_life_stop(struct pod_life *pod, uint32_t grace_ms, const char *reason)
{
    bool first = !pod->record.stopping;
    if (first || grace_ms < pod->record.stop_grace_ms)
        pod->record.stop_grace_ms = grace_ms;
    if (first)
        snprintf(pod->record.stop_reason, sizeof(pod->record.stop_reason), "%s",
                 reason ? reason : "");
    pod->record.stopping = true;
    if (first)
        pod->stop_began_ms = uv_now(pod->runtime->loop);
    if (pod->adopting)
        return;
    /* Later calls only shorten the grace period, and the record may already be discarded. */
    if (first && pod->stored)
        job_save_record(pod, NULL);
    pod_life_mark(pod);
    switch (pod->stage) {
    case POD_PREPARE:
    case POD_PAUSE:
    case POD_RETRY:
    case POD_REST:
        pod_life_clear(pod);
        return;
    case POD_UP:
        for (size_t i = 0; i < pod->spec.containers_count; i++)
            if (!pod->spec.containers[i].sidecar)
                container_stop(&pod->containers[i], pod->record.stop_grace_ms);
        pod_life_check(pod);
        return;
    case POD_CLEAR:
        return; /* managed_pod_cleared() completes the removal. */
    }
}
