/* Copies a volume from a directory into a dedicated file system, and then stops its pods to replace
 * the data. */
#include "src/agent/volumes/filesystem_conversion.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "api/adopt.h"
#include "base/array.h"
#include "base/memory.h"
#include "base/text.h"
#include "runtime/active_pods.h"
#include "src/agent/agent_internal.h"
#include "src/agent/jobs.h"
#include "src/agent/state/problems.h"
#include "src/agent/volumes/capture.h"
#include "src/agent/volumes/filesystem_choice.h"
#include "src/agent/volumes/orphaned_volume_review.h"
#include "src/agent/volumes/pvc.h"
#include "src/agent/volumes/volume_reservation.h"
#include "src/agent/volumes/volumes_internal.h"
#include "volume/conversion.h"
#include "volume/filesystem.h"

/* A failed attempt may have copied the whole volume. One that has stopped pods is repeated only
 * after a day, so that a lasting fault does not keep restarting them. */
#define RETRY_MS         ((uint64_t)10 * 60 * 1000)
#define RETRY_STOPPED_MS ((uint64_t)24 * 3600 * 1000)
/* How long a conversion waits for the readers of the volume's working copies. */
#define MIRRORS_MS_MAX  600000
#define MIRRORS_POLL_MS 100

/* In progress, or failed. There is at most one for each PVC on this node. */
struct conversion {
    LIST_ENTRY(conversion) in_volumes;
    struct agent *agent;
    struct api_volume_assignment volume; /* Only `name` and `pvc` are set. */
    struct buf path;
    uint64_t size_bytes;
    uint32_t epoch; /* Of the binding. */
    bool blocks_captures, has_no_mirrors;
    bool has_stopped_pods;
    struct error error;
    boot_ms_t retry_boot_ms; /* 0 until it has failed. */
};

static struct conversion *find_conversion(const struct agent *agent, const char *claim_key)
{
    struct conversion *conversion;
    LIST_FOREACH (conversion, &agent->volumes->conversions, in_volumes)
        if (claim_key != NULL ? string_equal(conversion->volume.pvc, claim_key)
                              : conversion->retry_boot_ms == 0)
            break;
    return conversion;
}

bool conversions_include(const struct agent *agent, const char *claim_key)
{
    const struct conversion *conversion = find_conversion(agent, claim_key);
    return conversion != NULL && conversion->retry_boot_ms == 0;
}

bool conversions_block_captures(const struct agent *agent, const char *claim_key)
{
    return conversions_include(agent, claim_key) &&
           find_conversion(agent, claim_key)->blocks_captures;
}

static void conversion_free(struct conversion *conversion)
{
    LIST_REMOVE(conversion, in_volumes);
    buf_fini(&conversion->path);
    mem_free(conversion);
}

static bool is_convertible(const struct agent *agent, const char *claim_key,
                           struct bound_pvc *ret_bound, struct buf *path)
{
    const struct model_binding *binding = &ret_bound->binding;
    return pvc_find(agent, claim_key, ret_bound) && binding->node == agent->identity.id &&
           binding->moving_to == 0 && !binding->promoting &&
           pvc_check_owner(agent, claim_key, binding->claim_uid, binding->volume, &ERROR_INIT) ==
               0 &&
           volume_find(agent->options->data_dir, binding->volume, path) &&
           volume_fs_of(AT_FDCWD, buf_text(path)) == 0;
}

static bool is_still_wanted(const struct conversion *conversion)
{
    struct bound_pvc bound;
    struct pvc_storage storage;
    buf_auto_t path = BUF_INIT;
    return is_convertible(conversion->agent, conversion->volume.pvc, &bound, &path) &&
           string_equal(bound.binding.volume, conversion->volume.name) &&
           bound.binding.epoch == conversion->epoch &&
           pvc_storage_read(conversion->agent, conversion->volume.pvc, &storage) &&
           storage.plan.conversion != MODEL_CONVERSION_NEVER;
}

/* ---- The job */

static void remove_mirrors(void *owner, void *context)
{
    struct agent *agent = owner;
    struct conversion *conversion = context;
    conversion->blocks_captures = true;
    conversion->has_no_mirrors =
        agent->closing || captures_remove_mirrors(agent, conversion->volume.pvc);
}

static void await_mirrors(struct conversion *conversion)
{
    for (unsigned ms = 0; ms < MIRRORS_MS_MAX && !conversion->has_no_mirrors;
         ms += MIRRORS_POLL_MS) {
        jobs_call(conversion->agent->jobs, remove_mirrors, conversion);
        usleep(MIRRORS_POLL_MS * 1000);
    }
}

static void check_pods(struct agent *agent, struct conversion *conversion)
{
    RUNTIME_ACTIVE_PODS_FOREACH (pod, agent->runtime)
        for (size_t i = 0; i < pod->volumes_count && pod->restart_policy != RUNTIME_RESTART_ALWAYS;
             i++)
            if (pod->volumes[i].host_path != NULL &&
                string_equal(pod->volumes[i].host_path, buf_text(&conversion->path)))
                error_set(&conversion->error, ERROR_UNAVAILABLE,
                          "pod %s uses it, and must first run to completion", pod->name);
}

/* Reserves the volume in the same step, so that no such pod can start afterward. */
static void check_and_reserve(void *owner, void *context)
{
    struct agent *agent = owner;
    struct conversion *conversion = context;
    if (agent->closing)
        error_set(&conversion->error, ERROR_UNAVAILABLE, "the agent is stopping");
    else if (!is_still_wanted(conversion) || volume_is_reserved(agent, conversion->volume.pvc))
        error_set(&conversion->error, ERROR_CONFLICT, "the PVC has changed meanwhile");
    else
        check_pods(agent, conversion);
    conversion->has_stopped_pods = conversion->error.code == ERROR_NONE;
    if (conversion->has_stopped_pods)
        volume_reservation_hold(agent, &conversion->volume);
}

static void seal_volume(void *agent, void *context)
{
    struct conversion *conversion = context;
    volume_reservation_seal(agent, &conversion->volume);
}

static void replace_data(struct conversion *conversion, struct volume_conversion *copy)
{
    struct agent *agent = conversion->agent;
    jobs_call(agent->jobs, check_and_reserve, conversion);
    if (!conversion->has_stopped_pods ||
        volume_reservation_begin(agent, &conversion->volume, &conversion->error) < 0)
        return;
    jobs_call(agent->jobs, seal_volume, conversion);
    if (volume_conversion_complete(copy, &conversion->error) < 0)
        return;
    uv_mutex_lock(volume_review_lock(agent));
    (void)volume_conversion_commit(copy, agent_now().wall_ms / 1000, &conversion->error);
    uv_mutex_unlock(volume_review_lock(agent));
}

static void run_conversion(void *context)
{
    struct conversion *conversion = context;
    const struct volume_conversion_options options = {
        .data_dir = conversion->agent->options->data_dir,
        .name = conversion->volume.name,
        .size_bytes = conversion->size_bytes,
        .staging_id = capture_new_id(),
        .cancelled = jobs_closing(conversion->agent->jobs)};
    struct volume_conversion *copy = NULL;
    if (conversion->error.code != ERROR_NONE)
        return;
    if (conversion->blocks_captures)
        await_mirrors(conversion);
    if (volume_conversion_open(&options, &copy, &conversion->error) < 0 &&
        conversion->error.code == ERROR_NO_SPACE && !conversion->blocks_captures) {
        volume_conversion_close(copy);
        await_mirrors(conversion);
        conversion->error = ERROR_INIT;
        (void)volume_conversion_open(&options, &copy, &conversion->error);
    }
    if (conversion->error.code == ERROR_NONE)
        replace_data(conversion, copy);
    volume_conversion_close(copy);
}

/* ---- On the event loop */

static void report_conversions(struct agent *agent)
{
    const struct conversion *conversion;
    const char *message = NULL;
    LIST_FOREACH (conversion, &agent->volumes->conversions, in_volumes)
        if (conversion->retry_boot_ms != 0)
            message = conversion->error.message;
    agent_problem(agent, "VolumeNotConverted", PROBLEM_WARNING, message);
}

static void on_converted(void *context)
{
    struct conversion *conversion = context;
    struct agent *agent = conversion->agent;
    const char *name = strchr(conversion->volume.pvc, '/') + 1;
    volume_reservation_end(agent, &conversion->volume);
    if (agent->closing)
        return;
    if (conversion->error.code == ERROR_NONE) {
        agent_log("PVC %s now has a dedicated file system", name);
        conversion_free(conversion);
    } else {
        error_prefix(&conversion->error, "cannot move PVC %s to a dedicated file system", name);
        conversion->retry_boot_ms =
            agent_now().boot_ms + (conversion->has_stopped_pods ? RETRY_STOPPED_MS : RETRY_MS);
        pvc_warn(agent, conversion->volume.pvc, "VolumeNotConverted", conversion->error.message);
    }
    report_conversions(agent);
    volume_review_soon(agent);
}

bool conversions_start(struct agent *agent, const char *claim_key, enum conversion_cause cause)
{
    char message[ERROR_MESSAGE_BYTES_MAX];
    struct conversion *conversion = find_conversion(agent, claim_key);
    struct bound_pvc bound;
    struct pvc_storage storage;
    buf_auto_t path = BUF_INIT;
    if ((conversion != NULL && conversion->retry_boot_ms > agent_now().boot_ms) ||
        conversions_include(agent, NULL) || agent->closing || volume_review_lock(agent) == NULL ||
        volume_is_reserved(agent, claim_key) || !is_convertible(agent, claim_key, &bound, &path) ||
        !pvc_storage_read(agent, claim_key, &storage))
        return false;
    if (conversion != NULL)
        conversion_free(conversion);
    conversion = MEM_NEW(struct conversion);
    *conversion = (struct conversion){.agent = agent,
                                      .size_bytes = storage.size_bytes,
                                      .epoch = bound.binding.epoch,
                                      .blocks_captures = cause == CONVERSION_NEEDED};
    buf_append(&conversion->path, path.data, path.size_bytes);
    ARRAY_COPY(conversion->volume.name, bound.binding.volume);
    TEXT_COPY(conversion->volume.pvc, claim_key);
    LIST_INSERT_HEAD(&agent->volumes->conversions, conversion, in_volumes);
    check_pods(agent, conversion);
    TEXT_FORMAT(message,
                "moving the data to a dedicated file system, because %s. Its pods restart once",
                cause == CONVERSION_NEEDED ? "its snapshots would freeze the pods for too long"
                                           : "the PVC asks for one");
    if (conversion->error.code == ERROR_NONE)
        pvc_warn(agent, claim_key, "Converting", message);
    if (jobs_start(agent->jobs, run_conversion, on_converted, conversion))
        return true;
    conversion_free(conversion);
    return false;
}

void conversions_expire(struct agent *agent)
{
    struct conversion *conversion, *next;
    LIST_FOREACH_SAFE(conversion, &agent->volumes->conversions, in_volumes, next)
    if (conversion->retry_boot_ms != 0 && !is_still_wanted(conversion))
        conversion_free(conversion);
    report_conversions(agent);
}

void conversions_free(struct agent *agent)
{
    while (!LIST_EMPTY(&agent->volumes->conversions))
        conversion_free(LIST_FIRST(&agent->volumes->conversions));
}
