/* Refreshes, copies, promotes and removes this node's replicas in jobs, and reports each result to
 * the core, which decides the next task. */
#include "src/agent/volumes/replica_tasks.h"

#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/object/owner.h"
#include "src/agent/agent_internal.h"
#include "src/agent/jobs.h"
#include "src/agent/state/step.h"
#include "src/agent/volumes/orphaned_volume_review.h"
#include "src/agent/volumes/pvc.h"
#include "src/agent/volumes/transfer.h"
#include "src/agent/volumes/volume_facts.h"
#include "src/agent/volumes/volumes_internal.h"

#define LOAD_RETRY_MS 1000
/* How long a failover waits for the replica's contents to be verified. A disk reads a few GB
 * meanwhile. */
#define VERIFY_MS 5000

struct replica_job {
    LIST_ENTRY(replica_job) link;
    struct agent *agent;
    struct replica_task task; /* Its strings point to the arrays below. */
    char claim_key[MODEL_KEY_TEXT_BYTES_MAX], volume[VOLUME_NAME_BYTES_MAX];
    bool is_started, was_absent;
    struct transfer *transfer; /* Set while a refresh or a copy is running. */
    uv_mutex_t *review_lock;   /* May be NULL. */
    struct replica replica;    /* The result. `volume` is "" if there is no replica. */
    uint64_t digest, copied_bytes;
    struct error error;
};

/* Compares the key too, because PVCs in two namespaces can share a UID (pvc.c). */
static bool is_of_pvc(const struct replica *replica, const char *claim_key,
                      const uint8_t claim_uid[static 16])
{
    uint8_t uid[16];
    return replica->volume[0] != '\0' && string_equal(replica->pvc, claim_key) &&
           model_uid_parse(replica->uid, uid) && ARRAY_EQUAL(uid, claim_uid);
}

static void report(struct agent *agent, const struct replica *replica,
                   struct replica_report *report)
{
    report->exists = is_of_pvc(replica, report->claim_key, report->claim_uid);
    report->is_damaged = replica->is_damaged;
    report->data_digest = replica->digest;
    report->metadata_digest = replica->metadata_digest;
    report->epoch = replica->epoch;
    report->instant_wall_ms = replica->instant_wall_ms;
    const struct volume_event event = {.kind = VOLUME_REPLICA_REPORTED, .replica = report};
    agent_step(agent, &(struct event){.kind = EVENT_VOLUME, .volume = &event});
}

static void job_free(struct replica_job *job)
{
    LIST_REMOVE(job, link);
    mem_free(job);
}

static void finish(void *context)
{
    static const char *const outcomes[] = {
        [REPLICA_PROMOTE] = "promoted the replica to the volume",
        [REPLICA_DEMOTE] = "the former volume has become the replica",
        [REPLICA_DROP] = "moved the replica to the trash, because it is no longer needed",
        [REPLICA_RECLAIM] = "moved the replica to the trash, because the PVC was deleted",
        [REPLICA_ORPHAN] = "kept the replica as an orphaned volume"};
    struct replica_job *job = context;
    struct agent *agent = job->agent;
    bool failed = job->error.code != ERROR_NONE;
    struct replica_report result = {.number = job->task.number,
                                    .claim_key = job->claim_key,
                                    .volume = job->volume,
                                    .digest = job->digest,
                                    .copied_bytes = job->copied_bytes,
                                    .error = failed ? &job->error : NULL};
    if (agent->closing) {
        job_free(job);
        return;
    }
    ARRAY_COPY(result.claim_uid, job->task.claim_uid);
    /* The failure of a copy is reported to the client of its move. */
    if ((failed && job->task.ticket == 0) || (outcomes[job->task.verb] != NULL && !job->was_absent))
        agent_log_at(failed ? AGENT_WARNING : AGENT_INFO, "replica of %s: %s", job->claim_key,
                     failed ? job->error.message : outcomes[job->task.verb]);
    if (outcomes[job->task.verb] != NULL)
        volume_review_soon(agent);
    LIST_REMOVE(job, link); /* The step may start the volume's next task. */
    report(agent, &job->replica, &result);
    mem_free(job);
}

/* ---- Tasks on the disk, in a job */

static void promote(struct replica_job *job, const char *uid)
{
    if (job->review_lock != NULL)
        uv_mutex_lock(job->review_lock);
    (void)replica_promote(job->agent->options->data_dir, job->volume, uid, job->task.epoch,
                          jobs_closing(job->agent->jobs), &job->error);
    if (job->review_lock != NULL)
        uv_mutex_unlock(job->review_lock);
}

/* Returns true if the former volume may become a replica. Sets the job's error if it is too early
 * to tell. */
static bool may_demote(struct replica_job *job, struct volume_inquiry *ret_inquiry)
{
    if (job->review_lock != NULL && volume_facts_assess(job->agent, job->volume, ret_inquiry) &&
        ret_inquiry->verdict.is_displaced && !ret_inquiry->facts.in_use)
        return string_equal(ret_inquiry->manifest.pvc, job->claim_key) &&
               volume_may_demote(&ret_inquiry->manifest, &ret_inquiry->facts);
    error_set(&job->error, ERROR_UNAVAILABLE, "the former volume is not released yet");
    return false;
}

/* The comparison can take minutes, so it runs without the lock. */
static void demote(struct replica_job *job, const char *uid)
{
    const char *data_dir = job->agent->options->data_dir;
    const atomic_bool *closing = jobs_closing(job->agent->jobs);
    struct replica replica = {.epoch = job->task.epoch,
                              .instant_wall_ms = job->task.instant_wall_ms,
                              .digest = job->task.data_digest,
                              .metadata_digest = job->task.metadata_digest};
    struct volume_inquiry before, after;
    buf_auto_t path = BUF_INIT;
    ARRAY_COPY(replica.volume, job->volume);
    memcpy(replica.pvc, job->claim_key, sizeof(job->claim_key));
    TEXT_COPY(replica.uid, uid);
    job->was_absent = true;
    if (!volume_find(data_dir, job->volume, &path) || !may_demote(job, &before) ||
        replica_equals_volume(data_dir, &replica, closing, &job->error) <= 0)
        return;
    uv_mutex_lock(job->review_lock);
    if (may_demote(job, &after) && after.facts.inode == before.facts.inode &&
        after.facts.binding.history.epoch == before.facts.binding.history.epoch)
        (void)replica_demote(data_dir, &replica, after.facts.binding.history.created_wall_ms,
                             closing, &job->error);
    uv_mutex_unlock(job->review_lock);
    job->was_absent = volume_find(data_dir, job->volume, &path);
}

static void run(void *context)
{
    struct replica_job *job = context;
    const char *data_dir = job->agent->options->data_dir;
    const atomic_bool *closing = jobs_closing(job->agent->jobs);
    const enum replica_verb verb = job->task.verb;
    const struct replica_facts facts = {.pvc_deleted = verb == REPLICA_RECLAIM,
                                        .is_surplus = verb == REPLICA_DROP,
                                        .epoch = job->task.epoch};
    char uid[MODEL_UID_TEXT_BYTES];
    model_uid_format(job->task.claim_uid, uid);
    (void)replica_read(data_dir, job->volume, &job->replica);
    job->was_absent =
        verb >= REPLICA_DROP && !is_of_pvc(&job->replica, job->claim_key, job->task.claim_uid);
    if (job->was_absent ||
        (verb < REPLICA_DROP && pvc_check_owner(job->agent, job->claim_key, job->task.claim_uid,
                                                job->volume, &job->error) < 0))
        return;
    if (verb == REPLICA_VERIFY) {
        /* The report must have the digest that was read from the disk, and not the recorded one. */
        if (replica_verify(data_dir, job->volume, uid, VERIFY_MS, closing, &job->replica,
                           &job->error) == 0)
            return;
    } else if (verb == REPLICA_PROMOTE)
        promote(job, uid);
    else if (verb == REPLICA_DEMOTE)
        demote(job, uid);
    else if (verb == REPLICA_ORPHAN)
        (void)replica_orphan(data_dir, job->volume, closing, &job->error);
    else
        (void)replica_remove(data_dir, job->volume, uid, &facts, agent_now().wall_ms / 1000,
                             closing, &job->error);
    if (!replica_read(data_dir, job->volume, &job->replica))
        job->replica.volume[0] = '\0';
}

/* ---- Starting tasks */

static void on_transferred(void *user, const struct transfer_result *result,
                           const struct error *error)
{
    struct replica_job *job = user;
    job->transfer = NULL;
    job->replica = result->replica;
    job->digest = result->digest;
    job->copied_bytes = result->received_bytes;
    if (error != NULL)
        job->error = *error;
    finish(job);
}

static void start(struct replica_job *job)
{
    struct agent *agent = job->agent;
    job->is_started = true;
    job->review_lock = volume_review_lock(agent);
    if (job->task.verb == REPLICA_CANCEL)
        error_set(&job->error, ERROR_UNAVAILABLE, "the copy was canceled");
    else if (job->task.verb <= REPLICA_LAST_COPY)
        job->transfer = transfer_start(agent, &job->task, on_transferred, job, &job->error);
    else if (!jobs_start(agent->jobs, run, finish, job))
        error_set(&job->error, ERROR_UNAVAILABLE, "cannot create a thread");
    else
        return;
    if (job->transfer != NULL)
        return;
    if (!replica_read(agent->options->data_dir, job->volume, &job->replica))
        job->replica.volume[0] = '\0';
    finish(job);
}

static void on_timer(uv_timer_t *timer)
{
    struct agent *agent = timer->data;
    struct replica_job *job = NULL;
    LIST_FOREACH (job, &agent->volumes->replica_jobs, link)
        if (!job->is_started)
            break;
    if (job == NULL)
        return;
    uv_timer_start(timer, on_timer, 1, 0);
    start(job);
}

/* Cancels the transfers of one PVC, or of all if `task` is NULL. */
static void cancel_transfers(struct agent *agent, const struct replica_task *task)
{
    for (struct replica_job *job = LIST_FIRST(&agent->volumes->replica_jobs), *next; job != NULL;
         job = next) {
        next = LIST_NEXT(job, link);
        if (task != NULL && (!string_equal(job->claim_key, task->claim_key) ||
                             memcmp(job->task.claim_uid, task->claim_uid, 16) != 0))
            continue;
        if (job->transfer != NULL)
            transfer_cancel(job->transfer);
        if (job->transfer != NULL || !job->is_started)
            job_free(job);
    }
}

static void cancel_copy(struct agent *agent, uint64_t number)
{
    struct replica_job *job = NULL;
    LIST_FOREACH (job, &agent->volumes->replica_jobs, link)
        if (job->task.number == number && job->transfer != NULL)
            transfer_interrupt(job->transfer);
        else if (job->task.number == number)
            job->task.verb = REPLICA_CANCEL;
}

uint64_t replica_tasks_copied_bytes(void *context, uint64_t ticket)
{
    const struct agent *agent = context;
    const struct replica_job *job = NULL;
    LIST_FOREACH (job, &agent->volumes->replica_jobs, link)
        if (job->task.ticket == ticket && job->transfer != NULL)
            return transfer_received_bytes(job->transfer);
    return 0;
}

void replica_tasks_start(struct agent *agent, const struct replica_task *task)
{
    if (task->verb == REPLICA_CANCEL)
        cancel_copy(agent, task->number);
    if (task->verb == REPLICA_CANCEL || agent->closing)
        return;
    struct replica_job *job = MEM_NEW(struct replica_job);
    *job = (struct replica_job){.agent = agent, .task = *task, .error = ERROR_INIT};
    TEXT_COPY(job->claim_key, task->claim_key);
    TEXT_COPY(job->volume, task->volume);
    job->task.claim_key = job->claim_key;
    job->task.volume = job->volume;
    cancel_transfers(agent, &job->task);
    LIST_INSERT_HEAD(&agent->volumes->replica_jobs, job, link);
    uv_timer_start(&agent->volumes->replicas_timer, on_timer, 0, 0);
}

void replica_tasks_close(struct agent *agent)
{
    cancel_transfers(agent, NULL);
}

/* ---- Startup */

static void report_found(void *owner, void *argument)
{
    struct agent *agent = owner;
    const struct replica *replica = argument;
    struct replica_report found = {.claim_key = replica->pvc, .volume = replica->volume};
    struct model_key key;
    if (!agent->closing && model_key_parse(replica->pvc, &key) &&
        model_uid_parse(replica->uid, found.claim_uid))
        report(agent, replica, &found);
}

static bool note_replica(void *context, const struct replica *replica)
{
    struct agent *agent = context;
    struct replica copy = *replica;
    if (atomic_load(jobs_closing(agent->jobs)))
        return false;
    jobs_call(agent->jobs, report_found, &copy);
    return true;
}

static void load(void *context)
{
    struct agent *agent = context;
    replica_each(agent->options->data_dir, note_replica, agent);
}

static void on_loaded(void *context)
{
    struct agent *agent = context;
    const struct volume_event event = {.kind = VOLUME_REPLICAS_LOADED};
    if (!agent->closing)
        agent_step(agent, &(struct event){.kind = EVENT_VOLUME, .volume = &event});
}

static void on_load_timer(uv_timer_t *timer)
{
    struct agent *agent = timer->data;
    if (!agent->closing && !jobs_start(agent->jobs, load, on_loaded, agent))
        uv_timer_start(timer, on_load_timer, LOAD_RETRY_MS, 0);
}

void replica_tasks_open(struct agent *agent)
{
    if (!agent->options->safe_mode)
        uv_timer_start(&agent->volumes->replicas_load_timer, on_load_timer, 0, 0);
}
