/* Gives the data of an orphaned or restored volume to a PVC. The volume is reserved first, so that
 * no pod runs while its data is replaced. */
#include "src/agent/volumes/volume_adopt.h"

#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/assert.h"
#include "base/memory.h"
#include "base/text.h"
#include "effect/volume_request.h"
#include "model/object/owner.h"
#include "src/agent/agent_internal.h"
#include "src/agent/jobs.h"
#include "src/agent/state/step.h"
#include "src/agent/state/submit.h"
#include "src/agent/volumes/orphaned_volume_review.h"
#include "src/agent/volumes/volume_facts.h"
#include "src/agent/volumes/volume_reservation.h"
#include "volume/volume.h"

struct adoption {
    struct agent *agent;
    struct api_volume_assignment wanted;
    struct api_volume_assignment *reserving; /* The caller's, if this job only reserves. */
    bool displaced;                          /* True if another volume already had the new name. */
    bool released; /* True if the volume has a PersistentVolume but no PVC. */
    struct error error;
    void (*done)(void *user, const struct error *error);
    void *user;
};

static bool volume_exists(const struct agent *agent, const char *name)
{
    buf_auto_t path = BUF_INIT;
    return volume_find(agent->options->data_dir, name, &path);
}

/* PVCs in two namespaces can share a UID, so the namespace must match too. */
static bool is_restore_of(const struct volume_manifest *manifest,
                          const struct api_volume_assignment *wanted)
{
    char uid[MODEL_UID_TEXT_BYTES];
    struct model_key source, target;
    return string_equal(manifest->restore_of, model_uid_format(wanted->pvc_uid, uid)) &&
           model_key_parse(manifest->pvc, &source) && model_key_parse(wanted->pvc, &target) &&
           string_equal(source.namespace_name, target.namespace_name);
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
    if (wanted->exchange && (state != VOLUME_BOUND || string_equal(wanted->volume, wanted->name)))
        return error_set(error, ERROR_CONFLICT, "volume %s is not bound to another PVC",
                         wanted->volume);
    if (wanted->exchange && !is_restore_of(&ret_inquiry->manifest, wanted))
        return error_set(
            error, ERROR_CONFLICT,
            "volume %s was not created to restore this PVC; use `shoal volume restore`",
            wanted->volume);
    if (wanted->exchange && volume_was_exchanged(agent->options->data_dir, wanted->volume))
        return error_set(error, ERROR_CONFLICT, VOLUME_EXCHANGED, wanted->volume);
    if (!wanted->exchange && state != VOLUME_ORPHANED && state != VOLUME_RELEASED)
        return error_set(error, ERROR_CONFLICT, "volume %s is %s, not Orphaned or Released",
                         wanted->volume, volume_state_name(state));
    if (ret_inquiry->facts.in_use)
        return error_set(error, ERROR_CONFLICT, "a pod still uses volume %s", wanted->volume);
    adoption->released = state == VOLUME_RELEASED;
    adoption->displaced = wanted->is_bound_here && volume_exists(agent, wanted->name);
    if (adoption->displaced && !wanted->replace)
        return error_set(error, ERROR_EXISTS, VOLUME_HAS_DATA, agent->name);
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
    TEXT_COPY(manifest.pvc, wanted->pvc);
    model_uid_format(wanted->pvc_uid, manifest.uid);
    ARRAY_COPY(manifest.size, old->size);
    /* The volume stops being temporary when another PVC takes it. */
    if (string_equal(manifest.pvc, old->pvc) && string_equal(manifest.uid, old->uid))
        ARRAY_COPY(manifest.restore_of, old->restore_of);
    if (volume_manifest_write(data_dir, wanted->volume, &manifest, &adoption->error) == 0)
        (void)volume_rename(data_dir, wanted->volume, wanted->name, &adoption->error);
}

static int lock_and_check(struct adoption *adoption)
{
    struct volume_inquiry inquiry = {.name = NULL};
    uv_mutex_lock(volume_review_lock(adoption->agent));
    int result = check(adoption, &inquiry);
    uv_mutex_unlock(volume_review_lock(adoption->agent));
    return result;
}

/* The first check keeps a request that is wrong or repeated from restarting the pods. */
static void run_reservation(void *context)
{
    struct adoption *adoption = context;
    if (lock_and_check(adoption) == 0 &&
        volume_reservation_begin(adoption->agent, adoption->reserving, &adoption->error) == 0)
        (void)lock_and_check(adoption);
}

static void run_assignment(void *context)
{
    struct adoption *adoption = context;
    struct api_volume_assignment *wanted = &adoption->wanted;
    struct agent *agent = adoption->agent;
    struct volume_inquiry inquiry = {.name = NULL};
    uv_mutex_lock(volume_review_lock(agent));
    if (check(adoption, &inquiry) == 0) {
        if (wanted->is_in_place)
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

static bool has_succeeded(struct adoption *adoption)
{
    const struct agent *agent = adoption->agent;
    if (agent->closing)
        error_set(&adoption->error, ERROR_UNAVAILABLE, "node %s is stopping", agent->name);
    return adoption->error.code == ERROR_NONE;
}

static void on_reservation_ended(void *context)
{
    struct adoption *adoption = context;
    bool is_reserved = has_succeeded(adoption);
    adoption->reserving->is_in_place = adoption->displaced && adoption->wanted.exchange;
    if (is_reserved)
        volume_reservation_seal(adoption->agent, adoption->reserving);
    else
        volume_reservation_end(adoption->agent, adoption->reserving);
    adoption->done(adoption->user, is_reserved ? NULL : &adoption->error);
    mem_free(adoption);
}

static void on_assignment_ended(void *context)
{
    struct adoption *adoption = context;
    struct agent *agent = adoption->agent;
    const struct api_volume_assignment *wanted = &adoption->wanted;
    bool assigned = has_succeeded(adoption);
    /* The data may have been replaced even if a later step, such as fsync(2), has failed. */
    const struct volume_event event = {.kind = VOLUME_REPLACED, .claim_key = wanted->pvc};
    if (wanted->is_bound_here && !agent->closing)
        agent_step(agent, &(struct event){.kind = EVENT_VOLUME, .volume = &event});
    if (assigned && adoption->released && !string_equal(wanted->volume, wanted->name))
        delete_old_volume(agent, wanted->volume);
    volume_review_soon(agent);
    adoption->done(adoption->user, assigned ? NULL : &adoption->error);
    mem_free(adoption);
}

static void start_adoption_job(const struct adoption *fields, void (*run)(void *context),
                               void (*ended)(void *context))
{
    struct adoption *adoption = mem_dup(fields, sizeof(*fields));
    struct agent *agent = adoption->agent;
    adoption->error = ERROR_INIT;
    if (volume_review_lock(agent) != NULL && !agent->closing &&
        jobs_start(agent->jobs, run, ended, adoption))
        return;
    error_set(&adoption->error, ERROR_UNAVAILABLE, "node %s is not ready; try again", agent->name);
    ended(adoption);
}

void volume_adopt_reserve(void *context, struct api_volume_assignment *assignment,
                          void (*done)(void *user, const struct error *error), void *user)
{
    const struct adoption adoption = {.agent = context,
                                      .wanted = *assignment,
                                      .reserving = assignment,
                                      .done = done,
                                      .user = user};
    start_adoption_job(&adoption, run_reservation, on_reservation_ended);
}

void volume_adopt_release(void *context, const struct api_volume_assignment *assignment)
{
    volume_reservation_end(context, assignment);
}

void volume_adopt_begin(void *context, const struct api_volume_assignment *assignment,
                        void (*done)(void *user, const struct error *error), void *user)
{
    const struct adoption adoption = {
        .agent = context, .wanted = *assignment, .done = done, .user = user};
    ASSERT(!assignment->is_bound_here || volume_is_sealed(context, assignment->pvc));
    start_adoption_job(&adoption, run_assignment, on_assignment_ended);
}
