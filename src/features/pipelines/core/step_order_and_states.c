/* The PipelineRun controller. It creates one Job per step once the step's dependencies have
 * succeeded. Step states are recorded in a PipelineRunProgress object, which users see as the run's
 * status. Everything else derives from the run and its Jobs, so any node can take over. */
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "base/json_text.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_slice.h"
#include "model/object/owner.h"
#include "model/units/timestamp.h"
#include "model/validation/canonical.h"
#include "src/core/controllers/reconcile/object_controller.h"
#include "src/core/controllers/state/progress_records.h"
#include "src/core/controllers/workloads/controller.h"
#include "src/features/pipelines/core/pipelines.h"
#include "src/features/pipelines/core/step_reuse.h"
#include "src/features/pipelines/model/grid.h"
#include "src/features/pipelines/model/mlflow.h"
#include "src/features/pipelines/model/pipeline.h"

/* Maximum interval between reconciliations of a PipelineRun. A finished run is reconciled once
 * more, in case a node with stale data wrote its last status and then died. */
#define POLL_MS 10000

struct step {
    const struct kube_pipeline_step *spec;
    const struct kube_pipeline_step_status *state; /* Owned. */
};

struct run {
    struct model_key key;
    uint8_t uid[16];
    const struct store *store;
    const struct object_writer *writer;
    wall_ms_t created_wall_ms, now_wall_ms;
    const struct kube_pipeline_run *object;
    struct step *steps;
    size_t steps_count;
    json_t *phases, *outputs; /* Of the finished steps, by name. */
};

static json_t *time_json(wall_ms_t wall_ms)
{
    char text[TIMESTAMP_TEXT_BYTES_MAX];
    return json_string(timestamp_format(wall_ms, text));
}

static bool has_ended(const struct step *step)
{
    return step->state->phase != KUBE_STEP_PHASE_WAITING &&
           step->state->phase != KUBE_STEP_PHASE_RUNNING;
}

/* Sets these fields in the step's state. Takes ownership of `fields`. */
static void patch_step(struct step *step, json_t *fields)
{
    json_auto_t *state = step->state->is_set ? slice_parse(step->state->json) : json_object();
    json_object_update_new(state, fields);
    kube_free(step->state);
    step->state = kube_decode_tree(&kube_pipeline_step_status_layout, state);
}

static void __attribute__((format(printf, 3, 4))) end_step(struct step *step, const char *phase,
                                                           const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    patch_step(step, json_pack("{s:s, s:o*}", "phase", phase, "message",
                               json_vsprintf(format, arguments)));
    va_end(arguments);
}

/* ---- A step's Job */

static bool find_job(const struct run *run, struct step *step, struct model_key *ret_key,
                     const struct store_object **ret_object)
{
    char name[MODEL_NAME_CHARS_MAX + 1], text[MODEL_KEY_TEXT_BYTES_MAX];
    TEXT_FORMAT(name, "%s-%s", run->key.name, step->spec->name);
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
        !string_equal(owners[0].key, model_key_format(&run->key, text)))
        return HOLDER_OTHER;
    return memcmp(owners[0].uid, run->uid, sizeof(run->uid)) == 0 ? HOLDER_RUN : HOLDER_FORMER_RUN;
}

/* Writes the step's Job, or returns an error if it is invalid. Takes ownership of `job`, or builds
 * it if NULL. */
static int write_job(const struct run *run, struct step *step, json_t *job, struct error *error)
{
    char *body = NULL;
    size_t size_bytes = 0;
    if (job == NULL)
        job = model_pipeline_job(run->object, step->spec, run->outputs, error);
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

static bool is_due(const struct run *run, struct step *step)
{
    bool due = true;
    KUBE_FOREACH (name, step->spec->after) {
        const json_int_t phase = json_integer_value(json_object_get(run->phases, name));
        if (phase == KUBE_STEP_PHASE_FAILED || phase == KUBE_STEP_PHASE_SKIPPED) {
            end_step(step, "Skipped", "step %s %s", name,
                     phase == KUBE_STEP_PHASE_FAILED ? "failed" : "was skipped");
            return false;
        }
        due = due && phase == KUBE_STEP_PHASE_SUCCEEDED;
    }
    return due;
}

/* Returns true if an earlier run has done the same work, and copies its result. */
static bool try_reuse(const struct run *run, struct step *step, const json_t *job)
{
    char digest[MODEL_STEP_DIGEST_CHARS + 1];
    if (!step->spec->reuse)
        return false;
    model_pipeline_digest(job, run->object->spec->pipeline, digest);
    patch_step(step, json_pack("{s:s}", "digest", digest));
    json_t *reused = run->object->spec->fresh ? NULL : reuse_step(run->store, &run->key, digest);
    if (reused == NULL)
        return false;
    field_set_time(reused, "startTime", run->now_wall_ms);
    field_set_time(reused, "completionTime", run->now_wall_ms);
    patch_step(step, reused);
    return true;
}

static void run_step(const struct run *run, struct step *step, const char *job_name)
{
    struct error error = ERROR_INIT;
    json_t *job = model_pipeline_job(run->object, step->spec, run->outputs, &error);
    if (job != NULL && try_reuse(run, step, job)) {
        json_decref(job);
        return;
    }
    if (job == NULL || write_job(run, step, job, &error) < 0) {
        end_step(step, "Failed", "%s", error.message);
        return;
    }
    patch_step(step, json_pack("{s:s, s:s, s:o}", "phase", "Running", "job", job_name, "startTime",
                               time_json(run->now_wall_ms)));
}

static void begin_step(const struct run *run, struct step *step)
{
    struct error error = ERROR_INIT;
    struct model_key key;
    const struct store_object *job = NULL;
    bool wanted = false;
    if (!is_due(run, step) || !find_job(run, step, &key, &job))
        return;
    enum holder holder = holder_of(run, job);
    if (model_pipeline_should_run(run->object, step->spec, run->outputs, &wanted, &error) < 0) {
        end_step(step, "Failed", "%s", error.message);
    } else if (!wanted) {
        end_step(step, "Skipped", "condition is false: %s", step->spec->when);
    } else if (holder == HOLDER_OTHER) {
        end_step(step, "Failed", "a Job named %s already exists", key.name);
        /* Otherwise wait for the earlier run's Job to be deleted. */
    } else if (holder != HOLDER_FORMER_RUN) {
        run_step(run, step, key.name);
    }
}

/* Returns the step's outputs. For a parameter grid, returns those of the best combination, or NULL,
 * and stores all results in the step's state. */
static json_t *outputs_of(struct step *step, const struct kube_job_progress *progress)
{
    json_auto_t *grid = slice_parse(step->spec->grid);
    struct error error = ERROR_INIT;
    if (grid == NULL)
        return model_pipeline_outputs(progress->message);
    json_auto_t *results = model_grid_results(grid, &progress->messages);
    json_t *found =
        step->spec->best->is_set ? model_grid_best(step->spec->best, results, &error) : NULL;
    patch_step(step, json_pack("{s:O}", "results", results));
    if (error.code != ERROR_NONE)
        end_step(step, "Failed", "%s", error.message);
    return json_incref(found);
}

static void note_end(struct step *step, const struct kube_job_progress *progress)
{
    patch_step(step, json_pack("{s:s, s:o, s:o*}", "phase", "Succeeded", "completionTime",
                               time_json(progress->ended_wall_ms), "images",
                               slice_parse(progress->images)));
    if (!string_equal(progress->result, "Complete")) {
        end_step(step, "Failed", "%s",
                 progress->message[0] != '\0' ? progress->message : progress->result);
        return;
    }
    json_auto_t *outputs = outputs_of(step, progress);
    if (json_object_size(outputs) > 0)
        patch_step(step, json_pack("{s:O}", "outputs", outputs));
}

static void follow_step(const struct run *run, struct step *step)
{
    struct error error = ERROR_INIT;
    struct model_key key;
    const struct store_object *job = NULL;
    if (!find_job(run, step, &key, &job))
        return;
    if (job == NULL) { /* The step's Job is missing, so start the step again. */
        if (write_job(run, step, NULL, &error) < 0)
            end_step(step, "Failed", "%s", error.message);
        return;
    }
    const struct kube_job_progress *progress = KUBE_OF(
        job_progress, progress_of_object(run->store, MODEL_KIND_JOBPROGRESS, &key, job->uid));
    if (progress->ended_wall_ms > 0)
        note_end(step, progress);
}

/* Returns true if the step has finished, and shows its result to the other steps. */
static bool publish_end(const struct run *run, const struct step *step)
{
    if (!has_ended(step))
        return false;
    json_object_set_new(run->phases, step->spec->name, json_integer(step->state->phase));
    json_object_set_new(run->outputs, step->spec->name, model_pairs_json(&step->state->outputs));
    return true;
}

/* Advances a step. Returns true if it has just finished, which may unblock others. */
static bool advance(const struct run *run, struct step *step)
{
    if (has_ended(step) || object_writer_is_over_budget(run->writer))
        return false;
    if (step->state->phase == KUBE_STEP_PHASE_WAITING)
        begin_step(run, step);
    else
        follow_step(run, step);
    return publish_end(run, step);
}

/* ---- The progress object */

static void read_states(struct run *run, const struct kube_pipeline_run_status *status)
{
    KUBE_FOREACH (spec, run->object->spec->steps) {
        const struct kube_pipeline_step_status *known = KUBE_FIND(status->steps, name, spec->name);
        struct step *step = &run->steps[run->steps_count++];
        *step = (struct step){spec, KUBE_DECODE(pipeline_step_status,
                                                known != NULL ? known->json : (struct bytes){0})};
        if (known == NULL)
            patch_step(step, json_pack("{s:s, s:s}", "name", spec->name, "phase", "Waiting"));
        (void)publish_end(run, step);
    }
}

static json_t *status_of(const struct run *run)
{
    json_t *steps = json_array(), *failure = NULL;
    bool ended = true;
    for (size_t i = 0; i < run->steps_count; i++) {
        const struct kube_pipeline_step_status *state = run->steps[i].state;
        json_array_append_new(steps, slice_parse(state->json));
        ended = ended && has_ended(&run->steps[i]);
        if (failure == NULL && state->phase == KUBE_STEP_PHASE_FAILED)
            failure = json_sprintf("step %s failed: %s", state->name, state->message);
    }
    const char *result = failure != NULL ? "Failed" : "Succeeded";
    json_t *status =
        json_pack("{s:s, s:o, s:o*, s:o}", "phase", ended ? result : "Running", "startTime",
                  time_json(run->created_wall_ms), "message", failure, "steps", steps);
    if (ended) {
        field_set_time(status, "completionTime", run->now_wall_ms);
        (void)status_condition(status, failure != NULL ? "Failed" : "Complete", true,
                               failure != NULL ? "StepFailed" : "StepsCompleted",
                               json_text(failure), run->now_wall_ms);
    }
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
static boot_ms_t advance_run(struct run run, const struct kube_pipeline_run_status *before,
                             struct instant now)
{
    json_auto_t *phases = json_object(), *outputs = json_object();
    MEM_AUTO struct step *steps = MEM_NEW_ARRAY(struct step, run.object->spec->steps.count + 1);
    run.phases = phases;
    run.outputs = outputs;
    run.steps = steps;
    read_states(&run, before);
    for (bool again = true; again;) { /* Repeats at most once per finished step. */
        again = false;
        for (size_t i = 0; i < run.steps_count; i++)
            again = advance(&run, &steps[i]) || again;
    }
    bool is_over_budget = object_writer_is_over_budget(run.writer);
    json_t *document = status_of(&run);
    KUBE_LOCAL_TREE(pipeline_run_status, status, document);
    bool tracked = status->completion_time_wall_ms != 0 &&
                   model_mlflow_due(run.object, status) != MODEL_MLFLOW_NEVER;
    reuse_own_files(run.store, run.writer, &run.key, run.uid, status);
    write_status(&run, document);
    for (size_t i = 0; i < run.steps_count; i++)
        kube_free(steps[i].state);
    return tracked || is_over_budget ? now.boot_ms + 1 : now.boot_ms + POLL_MS;
}

/* Deletes a finished run whose TTL has expired. Returns when to check again. */
static boot_ms_t expire(const struct object_view *view, const struct object_writer *writer,
                        wall_ms_t ended_wall_ms)
{
    const struct kube_pipeline_run_spec *spec = KUBE_OF(pipeline_run, view->object)->spec;
    const wall_ms_t over_wall_ms =
        ended_wall_ms + (uint64_t)spec->ttl_seconds_after_finished * 1000;
    if (!spec->has_ttl_seconds_after_finished)
        return BOOT_MS_NEVER;
    if (over_wall_ms > view->now.wall_ms)
        return view->now.boot_ms + (over_wall_ms - view->now.wall_ms);
    object_expire(writer);
    return BOOT_MS_NEVER;
}

/* Reports a finished run to its MLflow server when due. Returns when to check again. */
static boot_ms_t track(const struct run *run, const struct kube_pipeline_run_status *status,
                       struct instant now)
{
    wall_ms_t due_wall_ms = model_mlflow_due(run->object, status);
    if (due_wall_ms == MODEL_MLFLOW_NEVER)
        return BOOT_MS_NEVER;
    if (due_wall_ms > now.wall_ms)
        return now.boot_ms + (due_wall_ms - now.wall_ms);
    write_status(run, model_mlflow_begin(status, now.wall_ms));
    object_effect(run->writer, &pipelines_core);
    return now.boot_ms + MODEL_MLFLOW_SENDING_MS;
}

static boot_ms_t reconcile(const struct object_view *view, const struct object_writer *writer)
{
    struct run run = {.store = view->store,
                      .writer = writer,
                      .created_wall_ms = view->object->created_wall_ms,
                      .now_wall_ms = view->now.wall_ms};
    if (!model_key_parse(view->object->key, &run.key))
        return BOOT_MS_NEVER;
    memcpy(run.uid, view->object->uid, sizeof(run.uid));
    run.object = KUBE_OF(pipeline_run, view->object);
    const struct store_object *progress =
        progress_of_object(view->store, MODEL_KIND_PIPELINERUNPROGRESS, &run.key, run.uid);
    const struct kube_pipeline_run_status *before =
        KUBE_OF(pipeline_run_progress, progress)->status;
    const wall_ms_t ended_wall_ms = before->completion_time_wall_ms;
    if (ended_wall_ms == 0)
        return advance_run(run, before, view->now);
    reuse_own_files(view->store, writer, &run.key, run.uid, before);
    const boot_ms_t next_boot_ms = track(&run, before, view->now);
    return next_boot_ms != BOOT_MS_NEVER ? next_boot_ms : expire(view, writer, ended_wall_ms);
}

const struct object_controller object_controller_pipelinerun = {.kind = &model_kind_pipelinerun,
                                                                .reconcile = reconcile};
