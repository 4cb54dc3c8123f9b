/* The pass that compares each volume on the disk with the cluster's state, and acts on the verdict
 * of `volume_assess`. It runs in a job, and also ages the trash. */
#include "src/agent/volumes/orphaned_volume_review.h"

#include <dirent.h>
#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "base/json_foreach.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/object/owner.h"
#include "model/units/timestamp.h"
#include "shoal/volume_moves.h"
#include "src/agent/agent_internal.h"
#include "src/agent/jobs.h"
#include "src/agent/state/problems.h"
#include "src/agent/state/step.h"
#include "src/agent/state/submit.h"
#include "src/agent/volumes/pvc.h"
#include "src/agent/volumes/transfer/lost_pvc_search.h"
#include "src/agent/volumes/usage/redundant_volumes.h"
#include "src/agent/volumes/volume_facts.h"
#include "src/agent/volumes/volumes_internal.h"
#include "volume/filesystem.h"
#include "volume/receipt.h"
#include "volume/trash.h"

#define REVIEW_MS 30000
/* Delay before a requested reconciliation, so that objects written together have all arrived. */
#define SOON_MS 200
/* Retry interval while the node is not synchronized or is waiting to rebind a volume. */
#define RETRY_MS 1000
/* How often the age of trash entries is saved. A restart loses at most this much of their age. */
#define TRASH_MS 300000
/* Maximum number of bindings restored concurrently. */
#define RECOVERIES_MAX 16
/* Maximum number of orphaned volumes that are reported as newer than their bindings. Further ones
 * follow once these are adopted or deleted. */
#define NEWER_ORPHANS_MAX 64

struct volume_review {
    uv_mutex_t lock;
    json_t *results; /* Results of the last reconciliation, by volume name. */
    json_t *trimmed; /* What `volume_fs_trim` returned in it, by volume name. */
    bool again;      /* Something changed during this reconciliation pass. */
    size_t recoveries_count;
    boot_ms_t trash_boot_ms; /* The age of trash entries includes the time up to this point. */
    /* The job that cleans up. While it runs, the event loop uses only `is_running`. */
    struct {
        bool is_running, has_deleted;
        uint64_t trash_seconds; /* What it adds to the age of each trash entry. May be 0. */
        char redundant[VOLUME_NAME_BYTES_MAX]; /* The volume that it compares, or "". */
        struct error error;
    } cleanup;
};

/* A VOLUME_RECOVER request. */
struct recovery {
    struct agent *agent;
    char claim_key[MODEL_KEY_TEXT_BYTES_MAX];
    struct volume_request wanted;
};

/* State of one volume reconciliation pass. The event loop may access it only while the job's thread
 * is waiting. */
struct review {
    struct agent *agent;
    bool first; /* True for the first reconciliation since the agent started. */
    bool undecided;
    json_t *lost; /* Its keys are those of the lost PVCs whose data is here. */
    json_t *results, *trimmed;
    char redundant[VOLUME_NAME_BYTES_MAX]; /* A volume that `volume_may_be_redundant`, or "". */
    json_t *expected;                      /* The volumes that should be on this node. */
    struct recovery recoveries[RECOVERIES_MAX];
    struct replica_orphan newer[NEWER_ORPHANS_MAX];
    char newer_keys[NEWER_ORPHANS_MAX][VOLUME_PVC_BYTES_MAX];
    size_t recoveries_count, newer_count, orphans_count, formers_count, missing_count;
    char missing[MODEL_KEY_TEXT_BYTES_MAX]; /* The first PVC with a missing volume. */
    struct error error;
};

static void on_timer(uv_timer_t *timer);

static void schedule(struct agent *agent, uint64_t delay_ms)
{
    uv_timer_t *timer = &agent->volumes->review_timer;
    if (!agent->closing &&
        (!uv_is_active((uv_handle_t *)timer) || uv_timer_get_due_in(timer) > delay_ms))
        uv_timer_start(timer, on_timer, delay_ms, 0);
}

void volume_review_soon(struct agent *agent)
{
    if (agent->volumes->review != NULL)
        schedule(agent, SOON_MS);
}

/* Returns the "NAMESPACE/NAME" part of the key. */
static const char *short_name(const char *claim_key)
{
    const char *slash = strchr(claim_key, '/');
    return slash != NULL ? slash + 1 : claim_key;
}

/* ---- Existing volumes, in the job */

static void plan_recovery(struct review *review, const char *claim, uint64_t from,
                          struct volume_history history)
{
    review->undecided = true;
    if (review->recoveries_count == RECOVERIES_MAX)
        return;
    struct recovery *recovery = &review->recoveries[review->recoveries_count++];
    *recovery = (struct recovery){.agent = review->agent,
                                  .wanted = {.verb = VOLUME_RECOVER,
                                             .node = from,
                                             .revision = history.revision,
                                             .epoch = history.epoch}};
    TEXT_FORMAT(recovery->claim_key, "%.*s", (int)sizeof(recovery->claim_key) - 1, claim);
}

static void note_newer_orphan(struct review *review, const struct volume_manifest *manifest)
{
    if (review->newer_count == NEWER_ORPHANS_MAX)
        return;
    struct replica_orphan *orphan = &review->newer[review->newer_count];
    orphan->claim_key =
        memcpy(review->newer_keys[review->newer_count], manifest->pvc, sizeof(manifest->pvc));
    orphan->revision = manifest->history.revision;
    review->newer_count += model_uid_parse(manifest->uid, orphan->claim_uid);
}

static int act(struct review *review, struct volume_inquiry *inquiry)
{
    const char *data_dir = review->agent->options->data_dir, *name = inquiry->name;
    struct volume_manifest *manifest = &inquiry->manifest;
    const struct volume_facts *facts = &inquiry->facts;
    enum volume_state state = inquiry->verdict.state;
    if (state == VOLUME_DELETED || state == VOLUME_MOVED)
        return volume_delete(data_dir,
                             state == VOLUME_MOVED
                                 ? volume_proof_of_move(name, manifest, facts)
                                 : volume_proof_of_tombstone(name, manifest, facts),
                             agent_now().wall_ms / 1000, &review->error);
    if (state == VOLUME_ORPHANED && inquiry->verdict.is_ahead)
        note_newer_orphan(review, manifest);
    if (state == VOLUME_BOUND)
        (void)volume_receipt_reserve(data_dir, name, &review->error);
    /* Before rebinding, record the old and new node IDs in the manifest, in case the node loses its
     * state again. */
    if (state == VOLUME_RECOVERED) {
        volume_manifest_add_node(manifest, facts->binding.node);
        volume_manifest_add_node(manifest, facts->self);
    }
    if (!volume_manifest_equal(manifest, &inquiry->stored) &&
        volume_manifest_write(data_dir, name, manifest, &review->error) < 0)
        return -1;
    if ((state == VOLUME_BOUND || state == VOLUME_RECOVERED) &&
        !volume_was_created(data_dir, name) &&
        volume_note_created(data_dir, name, &review->error) < 0)
        return -1;
    if (state == VOLUME_RECOVERED || (state == VOLUME_BOUND && inquiry->verdict.is_ahead))
        plan_recovery(review, manifest->pvc, facts->binding.node, manifest->history);
    return 0;
}

static json_t *describe_verdict(const struct volume_inquiry *inquiry)
{
    const struct volume_manifest *manifest = &inquiry->manifest;
    const struct volume_verdict *verdict = &inquiry->verdict;
    const char *policy = manifest->retain                ? "Retain"
                         : manifest->policy_version != 0 ? "Delete"
                                                         : "";
    char time[TIMESTAMP_TEXT_BYTES_MAX];
    return json_pack("{s:s, s:s, s:s, s:b, s:s*}", "state", volume_state_name(verdict->state),
                     "reason", verdict->reason, "reclaimPolicy", policy, "lostClaim",
                     manifest->loss != VOLUME_NOT_LOST, "unusedSince",
                     verdict->unused_wall_ms != 0 ? timestamp_format(verdict->unused_wall_ms, time)
                                                  : NULL);
}

static void note_verdict(struct review *review, const struct volume_inquiry *inquiry)
{
    const enum volume_state state = inquiry->verdict.state;
    const bool is_former = volume_is_former(&inquiry->manifest, &inquiry->facts);
    review->undecided = review->undecided || state == VOLUME_UNDECIDED;
    review->orphans_count += state == VOLUME_ORPHANED && !is_former;
    review->formers_count += state == VOLUME_ORPHANED && is_former;
    if (volume_may_be_redundant(&inquiry->manifest, &inquiry->facts))
        TEXT_COPY(review->redundant, inquiry->name);
    json_object_set_new(review->results, inquiry->name, describe_verdict(inquiry));
}

/* Returns the ID of the volume's dedicated file system if that needs no reservation, or else 0. */
static uint64_t find_unused_filesystem(const struct review *review,
                                       const struct volume_inquiry *inquiry)
{
    buf_auto_t path = BUF_INIT;
    volume_data_path(review->agent->options->data_dir, inquiry->name, &path);
    return volume_needs_no_reservation(&inquiry->manifest, &inquiry->facts, inquiry->verdict.state)
               ? volume_fs_of(AT_FDCWD, buf_text(&path))
               : 0;
}

/* This can take seconds, so it runs without the lock, for which a failover may wait. A volume that
 * is adopted meanwhile loses no data, and filesystems.c reserves its space again. */
static void trim_filesystem(struct review *review, const char *name, uint64_t id)
{
    const json_t *last = json_object_get(review->agent->volumes->review->trimmed, name);
    const uint64_t state =
        volume_fs_trim(review->agent->options->data_dir, id, (uint64_t)json_integer_value(last));
    json_object_set_new(review->trimmed, name, json_integer((json_int_t)state));
}

/* `about` is unused, because the manifest is read again under the lock. */
static bool review_volume(void *context, const char *name, struct bytes about)
{
    struct review *review = context;
    struct volume_inquiry inquiry;
    uint64_t unused_id = 0;
    uv_mutex_lock(&review->agent->volumes->review->lock);
    if (volume_facts_assess(review->agent, name, &inquiry)) {
        (void)act(review, &inquiry);
        note_verdict(review, &inquiry);
        unused_id = find_unused_filesystem(review, &inquiry);
    }
    if (inquiry.manifest.loss != VOLUME_NOT_LOST)
        json_object_set_new(review->lost, inquiry.manifest.pvc, json_true());
    uv_mutex_unlock(&review->agent->volumes->review->lock);
    if (unused_id != 0)
        trim_filesystem(review, name, unused_id);
    return !atomic_load(jobs_closing(review->agent->jobs));
}

static bool review_replica(void *context, const struct replica *replica)
{
    struct review *review = context;
    const atomic_bool *closing = jobs_closing(review->agent->jobs);
    struct volume_inquiry inquiry;
    if (volume_facts_replica_is_lost(review->agent, replica, &inquiry)) {
        json_object_set_new(review->lost, replica->pvc, json_true());
        /* A new PVC has the same UID, so the core would mistake this replica for one of that PVC,
         * and keep it. */
        if (inquiry.facts.binding.node != 0)
            (void)replica_orphan(review->agent->options->data_dir, replica->volume, closing,
                                 &review->error);
    }
    return !atomic_load(closing);
}

/* ---- Expected volumes */

/* Collects the bindings to this node, or to an earlier node with the same name. Runs on the event
 * loop. */
static void note_expected(struct review *review, const struct store_object *object)
{
    const struct agent *agent = review->agent;
    struct bound_pvc bound;
    struct error ignored = ERROR_INIT;
    size_t name_bytes = strnlen(agent->name, MODEL_NAMESPACE_CHARS_MAX);
    char id[17];
    TEXT_FORMAT(id, "%016llx", (unsigned long long)agent->identity.id);
    if ((memmem(object->body.data, object->body.size_bytes, id, 16) == NULL &&
         memmem(object->body.data, object->body.size_bytes, agent->name, name_bytes) == NULL) ||
        !pvc_of_binding(agent, object, &bound) || bound.binding.anywhere || bound.binding.promoting)
        return;
    bool own = bound.binding.node == agent->identity.id;
    if (!own && !pvc_binding_names_this_node(agent, &bound))
        return;
    enum volume_presence presence = volume_facts_presence(agent, bound.binding.node);
    review->undecided = review->undecided || presence == VOLUME_NODE_UNSURE;
    if (own || presence == VOLUME_NODE_GONE)
        json_array_append_new(
            review->expected,
            json_pack("{s:s, s:s, s:I, s:b, s:o*}", "claim", bound.claim.key, "volume",
                      bound.binding.volume, "from", (json_int_t)(own ? 0 : bound.binding.node),
                      "inherited", (int)pvc_is_inherited(agent, &bound), "path",
                      own ? NULL : pvc_static_volume_data(agent, bound.binding.volume, &ignored)));
}

static void list_expected(void *owner, void *context)
{
    const struct agent *agent = owner;
    if (!agent->closing)
        CORE_OBJECTS_FOREACH (object, agent->core,
                              MODEL_KEY_PREFIX(&model_kind_volumebinding, NULL))
            note_expected(context, object);
}

static bool has_files(const char *path)
{
    DIR *dir = opendir(path);
    const struct dirent *entry = NULL;
    bool found = false;
    while (dir != NULL && !found && (entry = readdir(dir)) != NULL)
        found = !STRING_IS_ONE_OF(entry->d_name, ".", "..", "lost+found");
    if (dir != NULL)
        closedir(dir);
    return found;
}

static void check_expected(struct review *review, const json_t *item)
{
    const char *data_dir = review->agent->options->data_dir;
    const char *name = field_text(item, "volume"), *claim = field_text(item, "claim");
    uint64_t from = (uint64_t)field_number(item, "from", 0);
    buf_auto_t path = BUF_INIT;
    /* Read the record first. It is written after the data, which may be being created now. */
    bool was_created = volume_was_created(data_dir, name);
    if (volume_find(data_dir, name, &path))
        return;
    if (field_true(item, "inherited") && !was_created)
        was_created = volume_note_created(data_dir, name, &review->error) == 0;
    /* A local PersistentVolume has its data at `path`. */
    if (from != 0 && has_files(field_text(item, "path")))
        plan_recovery(review, claim, from, (struct volume_history){.revision = 0});
    else if ((from != 0 || was_created) && review->missing_count++ == 0)
        TEXT_COPY(review->missing, claim);
}

static void run_review(void *context)
{
    struct review *review = context;
    const char *data_dir = review->agent->options->data_dir;
    if (review->first) {
        volume_forget_received(data_dir);
        (void)volume_rescue_trash(data_dir, &review->error);
    }
    replica_tidy(data_dir);
    replica_each(data_dir, review_replica, review);
    (void)volume_each(data_dir, review_volume, review, &review->error);
    if (!atomic_load(jobs_closing(review->agent->jobs)))
        jobs_call(review->agent->jobs, list_expected, review);
    JSON_ARRAY_FOREACH (item, review->expected)
        check_expected(review, item);
    if (!atomic_load(jobs_closing(review->agent->jobs)))
        (void)volume_records_exist(data_dir, true);
}

/* ---- Cleaning up has its own job, because removing or comparing a volume may take minutes */

static void clean_up(void *context)
{
    struct agent *agent = context;
    struct volume_review *state = agent->volumes->review;
    struct error *error = &state->cleanup.error;
    *error = ERROR_INIT;
    if (state->cleanup.trash_seconds > 0)
        (void)volume_age_trash(agent->options->data_dir, state->cleanup.trash_seconds, error);
    state->cleanup.has_deleted =
        state->cleanup.redundant[0] != '\0' &&
        redundant_volume_delete(agent, state->cleanup.redundant, &state->lock, error) > 0;
}

static void on_cleaned_up(void *context)
{
    struct agent *agent = context;
    struct volume_review *state = agent->volumes->review;
    state->cleanup.is_running = false;
    if (state->cleanup.error.code != ERROR_NONE)
        agent_warn("%s", state->cleanup.error.message);
    if (!state->cleanup.has_deleted)
        return;
    agent_log("moved the former volume %s to the trash, because its failover lost no writes",
              state->cleanup.redundant);
    volume_review_soon(agent);
}

static void start_cleanup(struct agent *agent, const char *redundant)
{
    struct volume_review *state = agent->volumes->review;
    const boot_ms_t now_boot_ms = agent_now().boot_ms;
    const bool ages_trash = now_boot_ms >= state->trash_boot_ms + TRASH_MS;
    if (state->cleanup.is_running || (!ages_trash && redundant[0] == '\0'))
        return;
    /* Add a fixed amount, so that time spent suspended does not count. */
    state->cleanup.trash_seconds = ages_trash ? TRASH_MS / 1000 : 0;
    if (ages_trash)
        state->trash_boot_ms = now_boot_ms < state->trash_boot_ms + 2 * TRASH_MS
                                   ? state->trash_boot_ms + TRASH_MS
                                   : now_boot_ms;
    TEXT_COPY(state->cleanup.redundant, redundant);
    state->cleanup.is_running = jobs_start(agent->jobs, clean_up, on_cleaned_up, agent);
}

/* ---- After the review, on the event loop */

static void on_recovered(void *user, enum error_code code, const char *reason, struct bytes reply)
{
    struct recovery *recovery = user;
    struct agent *agent = recovery->agent;
    struct model_binding binding;
    char message[ERROR_MESSAGE_BYTES_MAX] = "";
    agent->volumes->review->recoveries_count--;
    if (model_binding_parse(reply, &binding) && binding.node == agent->identity.id)
        agent_log("found the volume of PVC %s on this disk and rebound it",
                  short_name(recovery->claim_key));
    else if (code == ERROR_UNAVAILABLE || code == ERROR_TIMEOUT)
        TEXT_FORMAT(message,
                    "this node lost its state and needs a majority of the voters to bind its "
                    "volumes again. If its former identity was needed for that, remove it with "
                    "the command that `shoal status` prints");
    else if (code != ERROR_NONE && code != ERROR_CONFLICT && code != ERROR_NOT_FOUND)
        TEXT_FORMAT(message, "cannot rebind this node's volumes: %.200s", reason);
    agent_problem(agent, "VolumeRecovery", PROBLEM_ERROR, message);
    mem_free(recovery);
}

static void report(struct agent *agent, const struct review *review)
{
    char orphans[ERROR_MESSAGE_BYTES_MAX] = "", missing[ERROR_MESSAGE_BYTES_MAX] = "",
         more[40] = "";
    if (review->orphans_count > 0)
        TEXT_FORMAT(orphans,
                    "%zu orphaned volume%s kept on the disk; `shoal volume list -A` shows why. "
                    "Before `shoal volume adopt`, check that the PVC has no newer data",
                    review->orphans_count, review->orphans_count == 1 ? " is" : "s are");
    buf_auto_t formers = BUF_INIT;
    if (review->formers_count > 0)
        buf_printf(&formers,
                   "%zu orphaned volume%s the data from before a failover, move or restore; see "
                   "`shoal volume export` and `shoal volume delete`",
                   review->formers_count, review->formers_count == 1 ? " keeps" : "s keep");
    if (review->missing_count > 1)
        TEXT_FORMAT(more, " and %zu more", review->missing_count - 1);
    if (review->missing_count > 0)
        TEXT_FORMAT(missing,
                    "the data of PVC %.70s%s is missing, so its pods wait. Mount the volumes "
                    "directory, use `shoal volume restore` or `adopt`, or delete the PVC and its "
                    "pods to start empty",
                    short_name(review->missing), more);
    agent_problem(agent, "OrphanedVolumes", PROBLEM_WARNING, orphans);
    agent_problem(agent, "FormerVolumes", PROBLEM_WARNING, buf_text(&formers));
    predecessor_publish(agent, review->lost);
    agent_problem(agent, "VolumeMissing", PROBLEM_ERROR, missing);
    if (review->recoveries_count == 0)
        agent_problem(agent, "VolumeRecovery", PROBLEM_ERROR, NULL);
}

static void conclude(struct agent *agent, const struct review *review)
{
    struct volume_review *state = agent->volumes->review;
    if (review->error.code != ERROR_NONE)
        agent_warn("%s", review->error.message);
    json_decref(state->results);
    state->results = json_incref(review->results);
    json_decref(state->trimmed);
    state->trimmed = json_incref(review->trimmed);
    start_cleanup(agent, review->redundant);
    const struct volume_event event = {.kind = VOLUME_ORPHANS_LISTED,
                                       .orphans = review->newer,
                                       .orphans_count = review->newer_count};
    agent_step(agent, &(struct event){.kind = EVENT_VOLUME, .volume = &event});
    report(agent, review);
    schedule(agent, state->again ? SOON_MS : review->undecided ? RETRY_MS : REVIEW_MS);
    if (state->recoveries_count > 0)
        return;
    state->recoveries_count = review->recoveries_count;
    for (size_t i = 0; i < review->recoveries_count; i++) {
        struct recovery *recovery = mem_dup(&review->recoveries[i], sizeof(*recovery));
        const struct core_request request = {
            .verb = CORE_VOLUME, .key = recovery->claim_key, .volume = &recovery->wanted};
        host_submit(agent, &request, on_recovered, recovery);
    }
}

static void review_free(struct review *review)
{
    json_decref(review->lost);
    json_decref(review->results);
    json_decref(review->trimmed);
    json_decref(review->expected);
    mem_free(review);
}

static void on_reviewed(void *context)
{
    struct review *review = context;
    review->agent->volumes->reviewing = false;
    review->agent->volumes->cleaned = true;
    if (!review->agent->closing)
        conclude(review->agent, review);
    review_free(review);
}

static void on_timer(uv_timer_t *timer)
{
    struct agent *agent = timer->data;
    agent->volumes->review->again = agent->volumes->reviewing;
    if (agent->volumes->reviewing || agent->closing)
        return;
    if (!core_synced(agent->core) || agent->api == NULL) {
        schedule(agent, SOON_MS);
        return;
    }
    if (agent->volumes->synced_boot_ms == 0)
        agent->volumes->synced_boot_ms = agent_now().boot_ms;
    struct review *review = MEM_NEW(struct review);
    *review = (struct review){.agent = agent,
                              .first = !agent->volumes->cleaned,
                              .lost = json_object(),
                              .results = json_object(),
                              .trimmed = json_object(),
                              .expected = json_array(),
                              .error = ERROR_INIT};
    agent->volumes->reviewing = jobs_start(agent->jobs, run_review, on_reviewed, review);
    if (agent->volumes->reviewing)
        return;
    review_free(review);
    schedule(agent, RETRY_MS);
}

void volume_review_describe(const struct agent *agent, const char *name, json_t *item)
{
    if (agent->volumes->review != NULL)
        json_object_update(item, json_object_get(agent->volumes->review->results, name));
}

uv_mutex_t *volume_review_lock(const struct agent *agent)
{
    return agent->volumes->review != NULL && agent->volumes->synced_boot_ms != 0
               ? &agent->volumes->review->lock
               : NULL;
}

void volume_review_open(struct agent *agent)
{
    agent->volumes->review = MEM_NEW(struct volume_review);
    *agent->volumes->review = (struct volume_review){.trash_boot_ms = agent_now().boot_ms};
    ASSERT(uv_mutex_init(&agent->volumes->review->lock) == 0);
    schedule(agent, 0);
}

void volume_review_close(struct agent *agent)
{
    if (agent->volumes->review == NULL)
        return;
    uv_mutex_destroy(&agent->volumes->review->lock);
    json_decref(agent->volumes->review->results);
    json_decref(agent->volumes->review->trimmed);
    mem_free(agent->volumes->review);
    agent->volumes->review = NULL;
}
