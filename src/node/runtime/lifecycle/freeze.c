#include "runtime/freeze.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/memory.h"
#include "base/text.h"
#include "os/clock.h"
#include "src/node/runtime/cgroup/freezer.h"
#include "src/node/runtime/cgroup/kill.h"
#include "src/node/runtime/runtime_internal.h"

#define POLL_US 500

/* Does not point to the pod, which may be freed during the freeze. */
struct frozen_pod {
    struct runtime_freeze *freeze;
    char id[RUNTIME_POD_ID_CHARS + 1];
    char name[RUNTIME_NAME_CHARS_MAX + 1];
    char cgroup[GROUPS_PATH_BYTES];
};

struct runtime_freeze {
    LIST_ENTRY(runtime_freeze) in_runtime;
    struct runtime *runtime;
    struct runtime_freeze_options options;
    struct frozen_pod *pods;
    size_t pods_count, pods_capacity;
    size_t unanswered_count; /* Calls that the shim has not replied to. */
    boot_ms_t began_boot_ms, deadline_boot_ms;
    struct deadline timer;
    struct error request_error; /* Does not change after `on_requested`. */
    struct error disturbance;   /* Why a pod may have written meanwhile. */
    bool was_late;              /* The deadline came before runtime_freeze_thaw(). */
};

bool runtime_pod_writes_to(const struct runtime_pod *pod, const char *host_path)
{
    for (size_t v = 0; v < pod->volumes_count; v++) {
        const struct runtime_volume *volume = &pod->volumes[v];
        if (volume->host_path != NULL && string_equal(volume->host_path, host_path) &&
            runtime_pod_writes_volume(pod, volume))
            return true;
    }
    return false;
}

bool runtime_pod_writes_volume(const struct runtime_pod *pod, const struct runtime_volume *volume)
{
    for (size_t i = 0; i < pod->containers_count; i++)
        for (size_t k = 0; k < pod->containers[i].mounts_count; k++) {
            const struct runtime_mount *mount = &pod->containers[i].mounts[k];
            if (!mount->read_only && string_equal(mount->volume, volume->name))
                return true;
        }
    return false;
}

static bool is_writer(const struct runtime_freeze *freeze, const struct managed_pod *pod)
{
    for (size_t i = 0; i < freeze->options.host_paths_count; i++)
        if (runtime_pod_writes_to(&pod->spec, freeze->options.host_paths[i]))
            return true;
    return false;
}

static bool find_cgroup(const struct managed_pod *pod, char path[static GROUPS_PATH_BYTES])
{
    return pod->runtime->groups.is_open &&
           groups_freezer_directory(&pod->runtime->groups, pod->spec.id, path, GROUPS_PATH_BYTES);
}

void freeze_check_start(const struct managed_pod *pod)
{
    struct runtime_freeze *freeze;
    LIST_FOREACH (freeze, &pod->runtime->freezes, in_runtime)
        if (is_writer(freeze, pod))
            error_set(&freeze->disturbance, ERROR_UNAVAILABLE,
                      "pod %s started to use the volume meanwhile", pod->spec.name);
}

void freeze_thaw_adopted(const struct managed_pod *pod)
{
    char path[GROUPS_PATH_BYTES];
    if (find_cgroup(pod, path))
        (void)freezer_set(path, false);
}

static int add_pod(struct runtime_freeze *freeze, const struct managed_pod *pod,
                   struct error *error)
{
    if (pod->stage != POD_UP || pod->is_frozen || freeze->runtime->client == NULL)
        return error_set(error, ERROR_UNAVAILABLE, "pod %s is %s", pod->spec.name,
                         pod->is_frozen ? "frozen already" : "starting or stopping");
    MEM_GROW(freeze->pods, freeze->pods_count, freeze->pods_capacity);
    struct frozen_pod *frozen = &freeze->pods[freeze->pods_count++];
    frozen->freeze = freeze;
    TEXT_COPY(frozen->id, pod->spec.id);
    TEXT_COPY(frozen->name, pod->spec.name);
    return find_cgroup(pod, frozen->cgroup)
               ? 0
               : error_set(error, ERROR_UNSUPPORTED,
                           "the host has no cgroup freezer; mount cgroup2 on /sys/fs/cgroup");
}

static void thaw_all(void *user)
{
    const struct runtime_freeze *freeze = user;
    for (size_t i = 0; i < freeze->pods_count; i++)
        (void)freezer_set(freeze->pods[i].cgroup, false);
}

static void report_requested(void *user)
{
    struct runtime_freeze *freeze = user;
    boot_ms_t now_boot_ms = clock_ms(CLOCK_BOOTTIME);
    /* The agent enforces the deadline too, in case the shim dies. */
    deadline_init(&freeze->timer, thaw_all, freeze);
    uv_update_time(freeze->runtime->loop);
    deadline_set(&freeze->runtime->deadlines, &freeze->timer,
                 freeze->deadline_boot_ms > now_boot_ms ? freeze->deadline_boot_ms - now_boot_ms + 2
                                                        : 0);
    freeze->options.on_requested(freeze->options.user);
}

static void on_reply(void *user, const struct shim_message *reply, const struct error *error)
{
    const struct frozen_pod *pod = user;
    struct runtime_freeze *freeze = pod->freeze;
    if (error != NULL)
        error_set(&freeze->request_error, ERROR_UNAVAILABLE, "cannot freeze pod %s: %s", pod->name,
                  error->message);
    if (--freeze->unanswered_count == 0)
        report_requested(freeze);
}

void freeze_fail_unanswered(struct runtime *runtime)
{
    struct runtime_freeze *freeze;
    LIST_FOREACH (freeze, &runtime->freezes, in_runtime) {
        if (freeze->unanswered_count == 0 || runtime->client == NULL ||
            clock_ms(CLOCK_BOOTTIME) < freeze->deadline_boot_ms)
            continue;
        for (size_t i = 0; i < freeze->pods_count; i++)
            shim_client_forget(runtime->client, &freeze->pods[i]);
        freeze->unanswered_count = 0;
        error_set(&freeze->request_error, ERROR_UNAVAILABLE, "the shim does not respond");
        deadline_set(&runtime->deadlines, &freeze->timer, 0);
    }
}

static void request(struct runtime_freeze *freeze, struct frozen_pod *frozen)
{
    struct managed_pod *pod = runtime_find(freeze->runtime, frozen->id);
    const struct shim_message call = {.type = SHIM_FREEZE,
                                      .pod_id = frozen->id,
                                      .name = frozen->cgroup,
                                      .until_boot_ms = freeze->deadline_boot_ms};
    pod->is_frozen = true;
    for (size_t i = 0; i < pod->spec.containers_count; i++)
        probes_note_freeze(pod->containers[i]);
    shim_call(freeze->runtime->client, &call, on_reply, frozen);
}

int runtime_freeze_begin(struct runtime *runtime, const struct runtime_freeze_options *options,
                         struct runtime_freeze **ret_freeze, struct error *error)
{
    struct runtime_freeze *freeze = MEM_NEW(struct runtime_freeze);
    struct managed_pod *pod;
    *freeze = (struct runtime_freeze){.runtime = runtime, .options = *options};
    RB_FOREACH (pod, pod_tree, &runtime->pods) {
        if (pod->gone || pod->stage == POD_REST || pod->stage == POD_RETRY ||
            pod->cut == CUT_EXITED || !is_writer(freeze, pod) || add_pod(freeze, pod, error) == 0)
            continue;
        mem_free(freeze->pods);
        mem_free(freeze);
        return -1;
    }
    LIST_INSERT_HEAD(&runtime->freezes, freeze, in_runtime);
    deadline_init(&freeze->timer, report_requested, freeze);
    freeze->began_boot_ms = clock_ms(CLOCK_BOOTTIME);
    freeze->unanswered_count = freeze->pods_count;
    if (freeze->pods_count > 0)
        freeze->deadline_boot_ms = freeze->began_boot_ms + options->duration_ms_max;
    else
        deadline_set(&runtime->deadlines, &freeze->timer, 0);
    for (size_t i = 0; i < freeze->pods_count; i++)
        request(freeze, &freeze->pods[i]);
    *ret_freeze = freeze;
    return 0;
}

boot_ms_t runtime_freeze_deadline(const struct runtime_freeze *freeze)
{
    return freeze->deadline_boot_ms;
}

int runtime_freeze_wait(struct runtime_freeze *freeze, struct error *error)
{
    if (freeze->request_error.code != ERROR_NONE) {
        *error = freeze->request_error;
        return -1;
    }
    for (size_t i = 0; i < freeze->pods_count; i++)
        while (!freezer_is_frozen(freeze->pods[i].cgroup)) {
            if (clock_ms(CLOCK_BOOTTIME) >= freeze->deadline_boot_ms)
                return error_set(error, ERROR_TIMEOUT,
                                 "pod %s is still waiting for I/O or CPU time",
                                 freeze->pods[i].name);
            usleep(POLL_US);
        }
    return 0;
}

uint64_t runtime_freeze_thaw(struct runtime_freeze *freeze)
{
    if (freeze->pods_count == 0)
        return 0;
    freeze->was_late = clock_ms(CLOCK_BOOTTIME) >= freeze->deadline_boot_ms;
    thaw_all(freeze);
    return (freeze->was_late ? freeze->deadline_boot_ms : clock_ms(CLOCK_BOOTTIME)) -
           freeze->began_boot_ms;
}

int runtime_freeze_end(struct runtime_freeze *freeze, struct error *error)
{
    for (size_t i = 0; i < freeze->pods_count; i++) {
        struct managed_pod *pod = runtime_find(freeze->runtime, freeze->pods[i].id);
        /* Tearing a pod down thaws it, possibly before all of its processes are killed. */
        if (pod == NULL || pod->stage != POD_UP)
            error_set(&freeze->disturbance, ERROR_UNAVAILABLE, "pod %s stopped meanwhile",
                      freeze->pods[i].name);
        if (pod != NULL)
            pod->is_frozen = false;
    }
    if (freeze->was_late)
        error_set(&freeze->disturbance, ERROR_TIMEOUT, "the pods were thawed at the deadline");
    int result = freeze->disturbance.code != ERROR_NONE ? -1 : 0;
    if (result < 0)
        *error = freeze->disturbance;
    deadline_cancel(&freeze->runtime->deadlines, &freeze->timer);
    LIST_REMOVE(freeze, in_runtime);
    mem_free(freeze->pods);
    mem_free(freeze);
    return result;
}
