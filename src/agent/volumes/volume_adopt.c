#include "volume_adopt.h"

#include <stdio.h>
#include <string.h>

#include "agent_internal.h"
#include "base/memory.h"
#include "jobs.h"
#include "model/object/owner.h"
#include "pods/pods.h"
#include "shoal/volume_replicas.h"
#include "submit.h"
#include "volume/volume.h"
#include "volume_facts.h"
#include "volume_review.h"

struct adoption {
    struct agent *agent;
    struct api_volume_assignment wanted;
    bool displaced; /* True if another volume already had the new name. */
    bool released;  /* True if the volume has a PersistentVolume but no PVC. */
    struct error error;
    void (*done)(void *user, const struct error *error);
    void *user;
};

static bool volume_exists(const struct agent *agent, const char *name)
{
    struct buf path = BUF_INIT;
    bool here = volume_find(agent->options->data_dir, name, &path);
    buf_fini(&path);
    return here;
}

/* PVCs in two namespaces can share a UID, so the namespace must match too. */
static bool is_restore_of(const struct volume_manifest *manifest,
                          const struct api_volume_assignment *wanted)
{
    char uid[MODEL_UID_TEXT_BYTES];
    struct model_key source, target;
    return strcmp(manifest->restore_of, model_uid_format(wanted->pvc_uid, uid)) == 0 &&
           model_key_parse(manifest->pvc, &source) && model_key_parse(wanted->pvc, &target) &&
           strcmp(source.namespace_name, target.namespace_name) == 0;
}

static int check(struct adoption *adoption, struct volume_inquiry *ret_inquiry)
{
    struct agent *agent = adoption->agent;
    const struct api_volume_assignment *wanted = &adoption->wanted;
    struct error *error = &adoption->error;
    if (!volume_exists(agent, wanted->volume))
        return error_set(error, ERROR_NOT_FOUND, "node %s has no volume %s", agent->name,
                         wanted->volume);
    if (!volume_facts_assess(agent, wanted->volume, ret_inquiry))
        return error_set(error, ERROR_UNAVAILABLE,
                         "an object related to the volume is quarantined; see `shoal status`");
    enum volume_state state = ret_inquiry->verdict.state;
    if (wanted->exchange && (state != VOLUME_BOUND || strcmp(wanted->volume, wanted->name) == 0))
        return error_set(error, ERROR_CONFLICT, "volume %s is not bound to another PVC",
                         wanted->volume);
    if (wanted->exchange && !is_restore_of(&ret_inquiry->manifest, wanted))
        return error_set(
            error, ERROR_CONFLICT,
            "volume %s was not created to restore this PVC; use `shoal volume restore`",
            wanted->volume);
    if (!wanted->exchange && state != VOLUME_ORPHANED && state != VOLUME_RELEASED)
        return error_set(error, ERROR_CONFLICT, "volume %s is %s, not Orphaned or Released",
                         wanted->volume, volume_state_name(state));
    if (ret_inquiry->facts.in_use)
        return error_set(error, ERROR_CONFLICT, "a pod still uses volume %s", wanted->volume);
    adoption->released = state == VOLUME_RELEASED;
    adoption->displaced = wanted->is_bound_here && volume_exists(agent, wanted->name);
    if (adoption->displaced && !wanted->replace)
        return error_set(error, ERROR_EXISTS, API_ADOPT_HAS_DATA, agent->name);
    return 0;
}

/* The volume's manifest stays marked stale until the binding names this node, so that the volume
 * remains orphaned if adoption fails partway. */
static void rename_volume(struct adoption *adoption, const struct volume_manifest *old)
{
    const struct api_volume_assignment *wanted = &adoption->wanted;
    const char *data_dir = adoption->agent->options->data_dir;
    /* Retain by default: the volume may be orphaned because this node missed a change of the
     * reclaim policy to Retain. */
    struct volume_manifest manifest = {
        .retain = !wanted->discard, .history = old->history, .stale = true};
    (void)snprintf(manifest.pvc, sizeof(manifest.pvc), "%s", wanted->pvc);
    (void)model_uid_format(wanted->pvc_uid, manifest.uid);
    memcpy(manifest.size, old->size, sizeof(manifest.size));
    /* The volume stops being temporary when another PVC takes it. */
    if (strcmp(manifest.pvc, old->pvc) == 0 && strcmp(manifest.uid, old->uid) == 0)
        memcpy(manifest.restore_of, old->restore_of, sizeof(manifest.restore_of));
    if (volume_manifest_write(data_dir, wanted->volume, &manifest, &adoption->error) == 0)
        (void)volume_rename(data_dir, wanted->volume, wanted->name, &adoption->error);
}

static void stop_users_on_loop(void *owner, void *context)
{
    volume_facts_stop_users(owner, context);
}

static void run(void *context)
{
    struct adoption *adoption = context;
    struct api_volume_assignment *wanted = &adoption->wanted;
    struct agent *agent = adoption->agent;
    struct volume_inquiry inquiry = {.name = NULL};
    uv_mutex_lock(volume_review_lock(agent));
    if (check(adoption, &inquiry) == 0) {
        /* Stop the pods first, so that none runs on with the old data if the agent crashes. */
        if (adoption->displaced)
            jobs_call(agent->jobs, stop_users_on_loop, wanted->name);
        if (adoption->displaced && wanted->exchange)
            (void)volume_exchange(agent->options->data_dir, wanted->volume, wanted->name,
                                  &adoption->error);
        else
            rename_volume(adoption, &inquiry.manifest);
    }
    uv_mutex_unlock(volume_review_lock(agent));
}

static void on_volume_deleted(void *user, enum error_code code, const char *message,
                              struct bytes object)
{
    (void)user, (void)object;
    if (code != ERROR_NONE && code != ERROR_NOT_FOUND && code != ERROR_TIMEOUT)
        agent_warn("cannot delete the PersistentVolume of an adopted volume: %s", message);
}

/* Deletes the PersistentVolume with the old name, which no longer has data. */
static void delete_old_volume(struct agent *agent, const char *name)
{
    struct model_key key;
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    if (model_key_set(&key, MODEL_KIND_PERSISTENTVOLUME, "", name))
        host_submit(agent,
                    &(struct core_request){.verb = CORE_DELETE,
                                           .key = model_key_format(&key, text),
                                           .ack = CORE_ACK_LOCAL},
                    on_volume_deleted, agent);
}

static void on_ended(void *context)
{
    struct adoption *adoption = context;
    struct agent *agent = adoption->agent;
    const struct api_volume_assignment *wanted = &adoption->wanted;
    if (agent->closing)
        (void)error_set(&adoption->error, ERROR_UNAVAILABLE, "node %s is stopping", agent->name);
    bool assigned = adoption->error.code == ERROR_NONE;
    /* A pod may have started with the old directory in the meantime. */
    if (assigned && wanted->is_bound_here) {
        core_volume_replaced(agent->core, wanted->pvc);
        volume_facts_stop_users(agent, wanted->name);
        pods_try_waiting(agent);
    }
    if (assigned && adoption->released && strcmp(wanted->volume, wanted->name) != 0)
        delete_old_volume(agent, wanted->volume);
    volume_review_soon(agent);
    adoption->done(adoption->user, assigned ? NULL : &adoption->error);
    mem_free(adoption);
}

void volume_adopt_begin(void *context, const struct api_volume_assignment *assignment,
                        void (*done)(void *user, const struct error *error), void *user)
{
    struct agent *agent = context;
    struct adoption *adoption = MEM_NEW(struct adoption);
    *adoption = (struct adoption){
        .agent = agent, .wanted = *assignment, .error = ERROR_INIT, .done = done, .user = user};
    if (volume_review_lock(agent) != NULL && !agent->closing &&
        jobs_start(agent->jobs, run, on_ended, adoption))
        return;
    (void)error_set(&adoption->error, ERROR_UNAVAILABLE, "node %s is not ready; try again",
                    agent->name);
    on_ended(adoption);
}
