/* Adopts existing pods at startup and after reconnecting to the shim. The shim's list is
 * authoritative. Any stored pod or container that is missing from it is dead, and is cleaned up or
 * restarted. */
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/bytes.h"
#include "base/memory.h"
#include "base/text.h"
#include "os/clock.h"
#include "runtime/reboot.h"
#include "src/node/runtime/codecs.h"
#include "src/node/runtime/pod/pod_store.h"
#include "src/node/runtime/runtime_internal.h"
#include "src/node/runtime/shim_client/connect.h"

#define LINK_RETRY_MS 1000

static const char lost_text[] =
    "the pod's processes were lost because the node or its shim went down";

static void set_aside(struct runtime *runtime, const char *pod_id, struct error *error)
{
    struct error second;
    error_prefix(error, "pod %s is unreadable and was moved to the \"corrupt\" directory", pod_id);
    runtime_problem(runtime, pod_id, error);
    if (pod_store_set_aside(runtime->data_dir, pod_id, &second) < 0)
        runtime_problem(runtime, pod_id, &second);
}

/* Decrypts a stored spec in place. Data that does not decrypt is left as is: it is either an old
 * plaintext spec, or corrupt and rejected by decoding. */
static void decrypt_spec(const struct runtime *runtime, const char *pod_id, struct buf *bytes)
{
    const struct runtime_cipher *cipher = &runtime->cipher;
    buf_auto_t plain = {.limit_bytes = RUNTIME_POD_BYTES_MAX};
    if (cipher->open != NULL && cipher->open(cipher->user, pod_id, bytes_of_buf(bytes), &plain)) {
        buf_clear(bytes);
        buf_append(bytes, plain.data, plain.size_bytes);
    }
}

static int read_spec(struct runtime *runtime, const char *pod_id, struct managed_pod **ret_pod,
                     struct error *error)
{
    buf_auto_t bytes = {.limit_bytes = RUNTIME_POD_BYTES_MAX};
    struct arena arena;
    struct runtime_pod spec;
    arena_init(&arena, SIZE_MAX); /* No limit is needed: the file size is limited. */
    int result = pod_store_read(runtime->data_dir, pod_id, "pod", &bytes, error);
    if (result == 0)
        decrypt_spec(runtime, pod_id, &bytes);
    if (result == 0)
        result = pod_spec_decode(&bytes, &arena, &spec, error);
    if (result == 0 && !string_equal(spec.id, pod_id))
        result = error_set(error, ERROR_CORRUPT,
                           "the stored pod spec belongs to a different pod, %s", spec.id);
    if (result == 0 && (*ret_pod = managed_pod_new(runtime, &spec)) == NULL)
        result = error_set(error, ERROR_CORRUPT, "cannot copy the stored pod spec");
    arena_fini(&arena);
    return result;
}

static int read_record(struct managed_pod *pod, struct error *error)
{
    buf_auto_t bytes = {.limit_bytes = RUNTIME_POD_BYTES_MAX};
    int result = pod_store_read(pod->runtime->data_dir, pod->spec.id, "record", &bytes, error);
    if (result == 0)
        result = pod_record_restore(&bytes, &pod->record, error);
    return result;
}

/* Returns the container stage according to the stored record alone, without asking the shim. */
static enum container_stage stage_of(const struct container_record *record)
{
    if (record->final)
        return CONTAINER_DONE;
    if (record->begun && !record->ended)
        return CONTAINER_LAUNCH;
    return record->ended ? CONTAINER_BACKOFF : CONTAINER_WAIT;
}

struct managed_pod *adopt_read_pod(struct runtime *runtime, const char *pod_id, struct error *error)
{
    struct managed_pod *pod = NULL;
    struct error problem;
    if (read_spec(runtime, pod_id, &pod, error) < 0)
        return NULL;
    pod->stored = true;
    /* Without a readable record, the pod starts from scratch. */
    pod->record.started_wall_ms = wall_now_ms();
    if (read_record(pod, &problem) < 0 && problem.code != ERROR_NOT_FOUND)
        runtime_problem(runtime, pod_id, &problem);
    for (size_t i = 0; i < pod->spec.containers_count; i++)
        pod->containers[i]->stage = stage_of(&pod->record.containers[i]);
    return pod;
}

struct managed_pod *adopt_load_pod(struct runtime *runtime, const char *pod_id)
{
    struct error error;
    struct managed_pod *pod = adopt_read_pod(runtime, pod_id, &error);
    if (pod == NULL &&
        error.code == ERROR_NOT_FOUND) /* The agent died before it stored the spec. */
        (void)pod_store_discard(runtime->data_dir, pod_id, &error);
    else if (pod == NULL)
        set_aside(runtime, pod_id, &error);
    return pod;
}

/* RUNTIME_PODS_MAX does not apply: finished pods whose status the caller has lost would displace
 * running ones. */
static void load_one(void *user, const char *pod_id)
{
    struct managed_pod *pod =
        runtime_is_retired(user, pod_id) ? NULL : adopt_load_pod(user, pod_id);
    if (pod == NULL)
        return;
    pod->adopting = true;
    for (size_t i = 0; i < pod->spec.containers_count; i++)
        container_reload_message(pod->containers[i]);
    pod->stage = POD_UP;
}

int adopt_load(struct runtime *runtime, struct error *error)
{
    return pod_store_each(runtime->data_dir, load_one, runtime, error);
}

/* Resumes the previous agent's backoff. The current delay is half of the next one
 * (policy/restart_backoff.h). */
static void resume_backoff(struct managed_container *container)
{
    const struct container_record *record = container_record(container);
    uint32_t next_ms = record->backoff_ms;
    uint64_t delay_ms = next_ms > container->pod->runtime->backoff.initial_ms ? next_ms / 2 : 0;
    uint64_t now_ms = wall_now_ms();
    uint64_t due_ms = record->last.finished_wall_ms + delay_ms;
    TEXT_FORMAT(container->reason, "CrashLoopBackOff");
    uint64_t left_ms = due_ms > now_ms && due_ms - now_ms <= delay_ms ? due_ms - now_ms : 0;
    deadline_set(&container->pod->runtime->deadlines, &container->timer, left_ms);
}

/* Restores a container's state. `from` is the shim's entry for it, or NULL. */
static void adopt_container(struct managed_container *container,
                            const struct shim_container_entry *from)
{
    struct container_record *record = container_record(container);
    bool known = from != NULL && from->attempt == record->attempt && record->begun;
    if (container->stage == CONTAINER_DONE || container->stage == CONTAINER_WAIT ||
        container->stage == CONTAINER_FINISH || container->stage == CONTAINER_PREPARE)
        return;
    if (container->stage == CONTAINER_BACKOFF) {
        if (!container->timer.is_set)
            resume_backoff(container);
        return;
    }
    if (!known) {
        /* The shim never started this attempt, so repeat it. */
        record->begun = false;
        container->epoch++;
        container->stage = CONTAINER_WAIT;
        return;
    }
    container->started_wall_ms = from->started_wall_ms;
    container_set_user(container, from->user);
    if (from->has_exited) {
        struct container_exit end;
        calls_read_exit(from->wait_status, from->exited_wall_ms, &from->failure, &end);
        container_on_exited(container, &end);
    } else if (from->ready) {
        container_set_running(container, from->pid, from->started_wall_ms);
        container_stop_again(container);
    }
}

static void adopt_pod(struct managed_pod *pod, const struct shim_pod_entry *from)
{
    pod->pause_pid = from->pid;
    pod->pause_started = true;
    pod->stage = POD_UP;
    if (pod->until_boot_ms == 0) /* Keep the kill deadline that the previous agent set. */
        pod->until_boot_ms = from->until_boot_ms;
    for (size_t i = 0; i < pod->spec.containers_count; i++) {
        const struct shim_container_entry *entry = NULL;
        for (size_t j = 0; j < from->containers_count; j++) {
            const char *name = from->containers[j].name;
            if (name != NULL && string_equal(name, pod->spec.containers[i].name))
                entry = &from->containers[j];
        }
        adopt_container(pod->containers[i], entry);
    }
    if (pod->record.stopping && pod->stop_began_ms == 0)
        pod->stop_began_ms = uv_now(pod->runtime->loop);
    if (pod->record.stopping)
        for (size_t i = 0; i < pod->spec.containers_count; i++)
            container_stop(pod->containers[i], pod->record.stop_grace_ms);
    else if (pod->record.evicted[0] != 0)
        managed_pod_stop_evicted(pod);
    managed_pod_arm_deadline(pod);
    managed_pod_check(pod);
}

/* Advances a pod after a reconnect, depending on whether the shim still has it. */
static void reconcile(struct managed_pod *pod, const struct shim_pod_entry *from)
{
    bool held = from != NULL && from->ready;
    switch (pod->stage) {
    case POD_PREPARE:
    case POD_RETRY:
    case POD_REST:
        return;
    case POD_CLEAR:
        return; /* The pending job_clear_pod() kills the pod's cgroup. */
    case POD_PAUSE:
        managed_pod_on_exited(pod, "the shim exited");
        return;
    case POD_UP:
        if (held)
            adopt_pod(pod, from);
        else
            managed_pod_lost(pod, lost_text);
        return;
    }
}

static bool is_finished(const struct managed_pod *pod)
{
    for (size_t i = 0; i < pod->spec.containers_count; i++)
        if (!pod->record.containers[i].final)
            return false;
    return true;
}

static void report_adoption(struct managed_pod *pod, bool lost)
{
    struct runtime *runtime = pod->runtime;
    struct runtime_status status;
    status_fill(pod, &status);
    if (runtime->callbacks.on_adopted != NULL)
        runtime->callbacks.on_adopted(runtime->callbacks.user, &status, lost);
}

static const struct shim_pod_entry *find_listed(const struct shim_message *list, const char *pod_id)
{
    for (size_t i = 0; i < list->pods_count; i++)
        if (list->pods[i].pod_id != NULL && string_equal(list->pods[i].pod_id, pod_id))
            return &list->pods[i];
    return NULL;
}

/* Stops the shim's pods that have no record. */
static void stop_unknown_pods(struct runtime *runtime, const struct shim_message *list)
{
    for (size_t i = 0; i < list->pods_count; i++) {
        const struct shim_message call = {.type = SHIM_STOP_POD, .pod_id = list->pods[i].pod_id};
        if (call.pod_id != NULL && runtime_find(runtime, call.pod_id) == NULL)
            shim_call(runtime->client, &call, NULL, NULL);
    }
}

/* Adopts a stored pod that the shim does not have. If `on_adopted` stops the pod, the stop request
 * is recorded but deferred until `adopting` is cleared. */
static void adopt_missing(struct managed_pod *pod)
{
    bool finished = is_finished(pod);
    pod->stage = POD_REST;
    for (size_t i = 0; !finished && i < pod->spec.containers_count; i++)
        container_on_lost(pod->containers[i], lost_text);
    report_adoption(pod, !finished);
    pod->adopting = false;
    /* The last agent may have died before it disconnected the pods that joined this one. */
    if (finished && !pod->record.stopping && pod->spec.offered_network == NULL)
        return;
    job_save_record(pod, NULL);
    managed_pod_clear(pod);
}

/* Returns false if the previous agent may have died before it connected the sandbox to the
 * network. The connection is recorded before the sandbox's first container starts. */
static bool is_attached(const struct managed_pod *pod)
{
    return pod->spec.host_network || pod->runtime->network.attach == NULL ||
           (address_is_set(&pod->record.ip) && !pod->record.detached);
}

static void resume(struct managed_pod *pod, const struct shim_pod_entry *from)
{
    if (!pod->adopting) {
        reconcile(pod, from);
    } else if (from != NULL && from->ready && is_attached(pod)) {
        freeze_thaw_adopted(pod);
        adopt_pod(pod, from);
        pod->adopting = false;
        report_adoption(pod, false);
    } else {
        adopt_missing(pod);
    }
    managed_pod_mark_dirty(pod);
}

static void resume_all(struct runtime *runtime, const struct shim_message *list)
{
    struct managed_pod *pod;
    struct managed_pod *next;
    RB_FOREACH_SAFE (pod, pod_tree, &runtime->pods, next)
        resume(pod, find_listed(list, pod->spec.id));
}

/* Reconciles all pods with the shim's list, which is empty if there is no shim. */
static void reconcile_list(struct runtime *runtime, const struct buf *encoded)
{
    struct arena arena;
    struct shim_message list = {.pods_count = 0};
    struct error error;
    arena_init(&arena, 0);
    if (encoded->size_bytes == 0 || shim_frame_decode(bytes_of_buf(encoded), &arena, &list)) {
        resume_all(runtime, &list);
        stop_unknown_pods(runtime, &list);
    } else {
        error_set(&error, ERROR_CORRUPT, "received a malformed message from the shim");
        runtime_problem(runtime, NULL, &error);
    }
    arena_fini(&arena);
}

bool runtime_follows_reboot(const struct runtime *runtime)
{
    return runtime->follows_reboot;
}

void adopt_first(struct runtime *runtime)
{
    reconcile_list(runtime, &runtime->first_list);
    buf_fini(&runtime->first_list);
    if (runtime->callbacks.on_adoption_done != NULL)
        runtime->callbacks.on_adoption_done(runtime->callbacks.user);
}

void adopt_lost_shim(void *user)
{
    struct runtime *runtime = user;
    struct error error;
    shim_client_close(runtime->client);
    runtime->client = NULL;
    if (runtime->quitting && runtime->pods_count == 0) {
        runtime_check_quit(runtime);
        return;
    }
    if (runtime->pods_count == 0 && !runtime->ingress_proxy_wanted)
        return; /* A new shim is started when the next pod needs one. */
    error_set(&error, ERROR_UNAVAILABLE,
              "lost the connection to the shim; its pods will be restarted");
    runtime_problem(runtime, NULL, &error);
    adopt_link(runtime);
}

/* A worker job that connects to the shim, or starts one, after startup. */
struct link_job {
    struct worker_job job;
    struct runtime *runtime;
    struct link link;
    struct error error;
    bool failed;
    bool unusable; /* Cgroups are unavailable. */
};

static void run_link(struct worker_job *worker_job)
{
    struct link_job *job = WORKER_JOB_OWNER(worker_job, struct link_job);
    struct arena arena;
    job->failed = job->unusable = groups_open(&job->runtime->groups, &job->error) < 0;
    if (job->unusable)
        return;
    arena_init(&arena, 0);
    struct link_config config = {.run_dir = job->runtime->run_dir,
                                 .shim_exe = job->runtime->shim_exe,
                                 .idle_ms = RUNTIME_SHIM_IDLE_MS};
    groups_shim_paths(&job->runtime->groups, &arena, &config.cgroups);
    job->failed = shim_link_open(&config, &job->link, &job->error) < 0;
    arena_fini(&arena);
}

static void done_link(struct worker_job *worker_job, bool closing)
{
    struct link_job *job = WORKER_JOB_OWNER(worker_job, struct link_job);
    struct runtime *runtime = job->runtime;
    runtime->link_running = false;
    if (!job->failed && closing) {
        close(job->link.fd);
        buf_fini(&job->link.list);
    } else if (!job->failed) {
        runtime_use_link(runtime, &job->link);
        reconcile_list(runtime, &job->link.list);
        buf_fini(&job->link.list);
        runtime_use_groups(runtime);
        runtime_check_quit(runtime);
    } else if (job->unusable && !closing) {
        if (runtime->callbacks.on_unusable != NULL)
            runtime->callbacks.on_unusable(runtime->callbacks.user, &job->error);
    } else if (!closing) {
        runtime_problem(runtime, NULL, &job->error);
        deadline_set(&runtime->deadlines, &runtime->link_retry, LINK_RETRY_MS);
    }
    mem_free(job);
}

void adopt_link(struct runtime *runtime)
{
    if (runtime->link_running || runtime->closing)
        return;
    struct link_job *job = MEM_NEW(struct link_job);
    *job = (struct link_job){.job = {.run = run_link, .done = done_link}, .runtime = runtime};
    runtime->link_running = true;
    worker_post(&runtime->worker, &job->job);
}
