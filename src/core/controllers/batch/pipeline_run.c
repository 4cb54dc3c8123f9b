/* The PipelineRun controller. It creates one Job per step once the step's dependencies have
 * succeeded. Step states are recorded in a PipelineRunProgress object, which users see as the run's
 * status. Everything else derives from the run and its Jobs, so any node can take over. */
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "batch/step_reuse.h"
#include "kinds/controller.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "model/object/owner.h"
#include "model/pipeline/grid.h"
#include "model/pipeline/mlflow.h"
#include "model/pipeline/pipeline.h"
#include "model/units/timestamp.h"
#include "model/validation/canonical.h"
#include "objects/object_controller.h"

/* Step phases. A run itself is never "Waiting" or "Skipped". */
#define WAITING   "Waiting"
#define RUNNING   "Running"
#define SUCCEEDED "Succeeded"
#define FAILED    "Failed"
#define SKIPPED   "Skipped"

/* Maximum interval between reconciliations of a PipelineRun. A finished run is reconciled once
 * more, in case a node with stale data wrote its last status and then died. */
#define POLL_MS 10000

struct run {
    struct model_key key;
    uint8_t uid[16];
    const struct store *store;
    const struct object_writer *writer;
    wall_ms_t created_wall_ms, now_wall_ms;
    json_t *object;  /* The PipelineRun. */
    json_t *states;  /* Step states, by name. */
    json_t *outputs; /* Outputs of the succeeded steps, by name. */
};

static void set_time(json_t *object, const char *key, wall_ms_t wall_ms)
{
    char text[TIMESTAMP_TEXT_BYTES_MAX];
    (void)json_object_set_new(object, key, json_string(timestamp_format(wall_ms, text)));
}

static bool is_phase(const json_t *state, const char *phase)
{
    return strcmp(field_text(state, "phase"), phase) == 0;
}

static bool has_ended(const json_t *state)
{
    return !is_phase(state, WAITING) && !is_phase(state, RUNNING);
}

static void __attribute__((format(printf, 3, 4))) end_step(json_t *state, const char *phase,
                                                           const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    (void)json_object_set_new(state, "phase", json_string(phase));
    (void)json_object_set_new(state, "message", json_vsprintf(format, arguments));
    va_end(arguments);
}

/* ---- A step's Job */

static bool find_job(const struct run *run, const json_t *step, struct model_key *ret_key,
                     const struct store_object **ret_object)
{
    char name[MODEL_NAME_CHARS_MAX + 1], text[MODEL_KEY_TEXT_BYTES_MAX];
    (void)snprintf(name, sizeof(name), "%s-%s", run->key.name, field_text(step, "name"));
    if (!model_key_set(ret_key, MODEL_KIND_JOB, run->key.namespace_name, name))
        return false;
    *ret_object = store_object(run->store, model_key_format(ret_key, text));
    return true;
}

/* Who owns the existing Job with the name that the step needs. */
enum holder { HOLDER_NONE, HOLDER_RUN, HOLDER_FORMER_RUN, HOLDER_OTHER };

static enum holder holder_of(const struct run *run, const struct store_object *job)
{
    struct model_owner owners[MODEL_OWNERS_MAX];
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    if (job == NULL)
        return HOLDER_NONE;
    if (model_owners_of(job->body, owners) == 0 ||
        strcmp(owners[0].key, model_key_format(&run->key, text)) != 0)
        return HOLDER_OTHER;
    return memcmp(owners[0].uid, run->uid, sizeof(run->uid)) == 0 ? HOLDER_RUN : HOLDER_FORMER_RUN;
}

/* Writes the step's Job, or returns an error if it is invalid. Takes ownership of `job`, or builds
 * it if NULL. */
static int write_job(const struct run *run, const json_t *step, json_t *job, struct error *error)
{
    char *body = NULL;
    size_t size_bytes = 0;
    if (job == NULL)
        job = model_pipeline_job(run->object, step, run->outputs, error);
    if (job == NULL)
        return -1;
    /* A substituted value may have made the Job invalid. */
    if (model_canonicalize(job, &body, &size_bytes, error) < 0) {
        json_decref(job);
        return -1;
    }
    mem_free(body);
    object_write(run->writer, job, false);
    return 0;
}

/* ---- Steps */

static bool is_due(const struct run *run, const json_t *step, json_t *state)
{
    bool due = true;
    JSON_ARRAY_FOREACH (item, json_object_get(step, "after")) {
        const char *name = json_text(item);
        const json_t *other = json_object_get(run->states, name);
        if (is_phase(other, FAILED) || is_phase(other, SKIPPED)) {
            end_step(state, SKIPPED, "step %s %s", name,
                     is_phase(other, FAILED) ? "failed" : "was skipped");
            return false;
        }
        due = due && is_phase(other, SUCCEEDED);
    }
    return due;
}

/* Returns true if an earlier run has done the same work, and copies its result. */
static bool try_reuse(const struct run *run, const json_t *step, const json_t *job, json_t *state)
{
    char digest[MODEL_STEP_DIGEST_CHARS + 1];
    if (!json_is_true(json_object_get(step, "reuse")))
        return false;
    model_pipeline_digest(job, field_text(run->object, "spec.pipeline"), digest);
    (void)json_object_set_new(state, "digest", json_string(digest));
    if (json_is_true(field_at(run->object, "spec.fresh")) ||
        !reuse_step(run->store, &run->key, digest, state))
        return false;
    set_time(state, "startTime", run->now_wall_ms);
    set_time(state, "completionTime", run->now_wall_ms);
    json_t *outputs = json_object_get(state, "outputs");
    (void)json_object_set_new(run->outputs, field_text(step, "name"),
                              outputs != NULL ? json_incref(outputs) : json_object());
    return true;
}

static void run_step(const struct run *run, const json_t *step, const char *job_name, json_t *state)
{
    struct error error = ERROR_INIT;
    json_t *job = model_pipeline_job(run->object, step, run->outputs, &error);
    if (job != NULL && try_reuse(run, step, job, state)) {
        json_decref(job);
        return;
    }
    if (job == NULL || write_job(run, step, job, &error) < 0) {
        end_step(state, FAILED, "%s", error.message);
        return;
    }
    (void)json_object_set_new(state, "phase", json_string(RUNNING));
    (void)json_object_set_new(state, "job", json_string(job_name));
    set_time(state, "startTime", run->now_wall_ms);
}

static void begin_step(const struct run *run, const json_t *step, json_t *state)
{
    struct error error = ERROR_INIT;
    struct model_key key;
    const struct store_object *job = NULL;
    bool wanted = false;
    if (!is_due(run, step, state) || !find_job(run, step, &key, &job))
        return;
    enum holder holder = holder_of(run, job);
    if (model_pipeline_should_run(run->object, step, run->outputs, &wanted, &error) < 0) {
        end_step(state, FAILED, "%s", error.message);
    } else if (!wanted) {
        end_step(state, SKIPPED, "condition is false: %s", field_text(step, "when"));
    } else if (holder == HOLDER_OTHER) {
        end_step(state, FAILED, "a Job named %s already exists", key.name);
        /* Otherwise wait for the earlier run's Job to be deleted. */
    } else if (holder != HOLDER_FORMER_RUN) {
        run_step(run, step, key.name, state);
    }
}

/* Returns the step's outputs. For a parameter grid, returns those of the best combination and
 * stores all results in `state`. */
static json_t *outputs_of(const json_t *step, json_t *state, const json_t *progress)
{
    const json_t *grid = json_object_get(step, "grid"), *best = json_object_get(step, "best");
    struct error error = ERROR_INIT;
    if (grid == NULL)
        return model_pipeline_outputs(field_text(progress, "message"));
    json_t *results = model_grid_results(grid, json_object_get(progress, "messages"));
    json_t *found = best != NULL ? model_grid_best(best, results, &error) : NULL;
    (void)json_object_set_new(state, "results", results);
    if (error.code != ERROR_NONE)
        end_step(state, FAILED, "%s", error.message);
    return found != NULL ? json_incref(found) : json_object();
}

static void note_end(const struct run *run, const json_t *step, json_t *state,
                     const json_t *progress)
{
    const char *message = field_text(progress, "message");
    bool complete = strcmp(field_text(progress, "result"), "Complete") == 0;
    set_time(state, "completionTime", (wall_ms_t)field_number(progress, "ended", 0));
    if (json_object_get(progress, "images") != NULL)
        (void)json_object_set(state, "images", json_object_get(progress, "images"));
    if (complete) {
        (void)json_object_set_new(state, "phase", json_string(SUCCEEDED));
        json_t *outputs = outputs_of(step, state, progress);
        if (json_object_size(outputs) > 0)
            (void)json_object_set(state, "outputs", outputs);
        (void)json_object_set_new(run->outputs, field_text(step, "name"), outputs);
    } else {
        end_step(state, FAILED, "%s",
                 message[0] != '\0' ? message : field_text(progress, "result"));
    }
}

static void follow_step(const struct run *run, const json_t *step, json_t *state)
{
    struct error error = ERROR_INIT;
    struct model_key key;
    const struct store_object *job = NULL;
    if (!find_job(run, step, &key, &job))
        return;
    if (job == NULL) { /* The step's Job is missing, so start the step again. */
        if (write_job(run, step, NULL, &error) < 0)
            end_step(state, FAILED, "%s", error.message);
        return;
    }
    json_auto_t *progress = job_progress(run->store, &key, job->uid);
    if (field_number(progress, "ended", 0) > 0)
        note_end(run, step, state, progress);
}

/* Advances a step. Returns true if it has just finished, which may unblock others. */
static bool advance(const struct run *run, const json_t *step)
{
    json_t *state = json_object_get(run->states, field_text(step, "name"));
    if (has_ended(state) || object_writer_is_spent(run->writer))
        return false;
    if (is_phase(state, WAITING))
        begin_step(run, step, state);
    else
        follow_step(run, step, state);
    return has_ended(state);
}

/* ---- The progress object */

static void read_states(struct run *run, const json_t *status)
{
    JSON_ARRAY_FOREACH (step, field_at(run->object, "spec.steps")) {
        const char *name = field_text(step, "name");
        json_t *known = field_find(json_object_get(status, "steps"), "name", name);
        json_t *state = known != NULL ? json_deep_copy(known)
                                      : json_pack("{s:s, s:s}", "name", name, "phase", WAITING);
        if (json_object_get(state, "outputs") != NULL)
            (void)json_object_set(run->outputs, name, json_object_get(state, "outputs"));
        (void)json_object_set_new(run->states, name, state);
    }
}

static const json_t *first_failed(const json_t *steps)
{
    JSON_ARRAY_FOREACH (step, steps)
        if (is_phase(step, FAILED))
            return step;
    return NULL;
}

static json_t *status_of(const struct run *run)
{
    const json_t *wanted = field_at(run->object, "spec.steps");
    json_t *status = json_object(), *steps = json_array();
    bool ended = true;
    JSON_ARRAY_FOREACH (item, wanted) {
        json_t *state = json_object_get(run->states, field_text(item, "name"));
        (void)json_array_append(steps, state);
        ended = ended && has_ended(state);
    }
    const json_t *failed = first_failed(steps);
    set_time(status, "startTime", run->created_wall_ms);
    if (failed != NULL)
        (void)json_object_set_new(status, "message",
                                  json_sprintf("step %s failed: %s", field_text(failed, "name"),
                                               field_text(failed, "message")));
    if (ended) {
        set_time(status, "completionTime", run->now_wall_ms);
        (void)status_condition(status, failed != NULL ? "Failed" : "Complete", true,
                               failed != NULL ? "StepFailed" : "StepsCompleted",
                               field_text(status, "message"), run->now_wall_ms);
    }
    (void)json_object_set_new(status, "phase",
                              json_string(!ended           ? RUNNING
                                          : failed != NULL ? FAILED
                                                           : SUCCEEDED));
    (void)json_object_set_new(status, "steps", steps);
    return status;
}

/* ---- The controller */

/* Takes ownership of `status`. */
static void write_status(const struct run *run, json_t *status)
{
    struct model_key progress = run->key;
    model_progress_key(&progress, MODEL_KIND_PIPELINERUNPROGRESS, run->uid);
    object_write(run->writer,
                 json_pack("{s:s, s:s, s:{s:s, s:s}, s:o}", "apiVersion", "shoal.dev/v1", "kind",
                           "PipelineRunProgress", "metadata", "name", progress.name, "namespace",
                           progress.namespace_name, "status", status),
                 false);
}

/* Advances all steps and writes the status. Returns when to reconcile again. */
static boot_ms_t advance_run(const struct run *run, struct instant now)
{
    const json_t *steps = field_at(run->object, "spec.steps");
    for (bool again = true; again;) { /* Repeats at most once per finished step. */
        again = false;
        JSON_ARRAY_FOREACH (step, steps)
            again = advance(run, step) || again;
    }
    bool is_spent = object_writer_is_spent(run->writer);
    json_t *status = status_of(run);
    bool tracked = json_object_get(status, "completionTime") != NULL &&
                   model_mlflow_due(run->object, status) != MODEL_MLFLOW_NEVER;
    reuse_own_files(run->store, run->writer, &run->key, run->uid, status);
    write_status(run, status);
    return tracked || is_spent ? now.boot_ms + 1 : now.boot_ms + POLL_MS;
}

static json_t *read_json(const struct store_object *object)
{
    return object == NULL ? NULL : model_body_parse(object->body);
}

json_t *pipelinerun_progress(const struct store *store, const struct model_key *run,
                             const uint8_t uid[static 16])
{
    struct model_key key = *run;
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    model_progress_key(&key, MODEL_KIND_PIPELINERUNPROGRESS, uid);
    json_auto_t *progress = read_json(store_object(store, model_key_format(&key, text)));
    return json_incref(json_object_get(progress, "status"));
}

/* Deletes a finished run whose TTL has expired. Returns when to check again. */
static boot_ms_t expire(const struct object_view *view, const struct object_writer *writer,
                        const json_t *status, int64_t ttl_seconds)
{
    wall_ms_t over_wall_ms = 0;
    if (ttl_seconds < 0 || !timestamp_parse(field_text(status, "completionTime"), &over_wall_ms))
        return BOOT_MS_NEVER;
    over_wall_ms += (uint64_t)ttl_seconds * 1000;
    if (over_wall_ms > view->now.wall_ms)
        return view->now.boot_ms + (over_wall_ms - view->now.wall_ms);
    object_expire(writer);
    return BOOT_MS_NEVER;
}

/* Reports a finished run to its MLflow server when due. Returns when to check again. */
static boot_ms_t track(const struct run *run, json_t *status, struct instant now)
{
    wall_ms_t due_wall_ms = model_mlflow_due(run->object, status);
    if (due_wall_ms == MODEL_MLFLOW_NEVER)
        return BOOT_MS_NEVER;
    if (due_wall_ms > now.wall_ms)
        return now.boot_ms + (due_wall_ms - now.wall_ms);
    model_mlflow_begin(status, now.wall_ms);
    write_status(run, json_incref(status));
    object_track(run->writer);
    return now.boot_ms + MODEL_MLFLOW_SENDING_MS;
}

static boot_ms_t reconcile(const struct object_view *view, const struct object_writer *writer)
{
    struct run run = {.store = view->store,
                      .writer = writer,
                      .created_wall_ms = view->object->created_wall_ms,
                      .now_wall_ms = view->now.wall_ms};
    boot_ms_t next_boot_ms = BOOT_MS_NEVER;
    if (!model_key_parse(view->object->key, &run.key))
        return BOOT_MS_NEVER;
    memcpy(run.uid, view->object->uid, sizeof(run.uid));
    run.object = read_json(view->object);
    json_auto_t *before = pipelinerun_progress(view->store, &run.key, run.uid);
    if (json_object_get(before, "completionTime") == NULL) {
        run.states = json_object();
        run.outputs = json_object();
        read_states(&run, before);
        next_boot_ms = advance_run(&run, view->now);
        json_decref(run.states);
        json_decref(run.outputs);
    } else {
        reuse_own_files(view->store, writer, &run.key, run.uid, before);
        next_boot_ms = track(&run, before, view->now);
        if (next_boot_ms == BOOT_MS_NEVER)
            next_boot_ms = expire(view, writer, before,
                                  field_number(run.object, "spec.ttlSecondsAfterFinished", -1));
    }
    json_decref(run.object);
    return next_boot_ms;
}

const struct object_controller object_controller_pipelinerun = {.kind = &model_kind_pipelinerun,
                                                                .reconcile = reconcile};
