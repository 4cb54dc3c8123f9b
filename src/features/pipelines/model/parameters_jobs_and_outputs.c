/* Builds a PipelineRun from its Pipeline and a Job from each step, and reads the outputs of a
 * step. */
#include "src/features/pipelines/model/pipeline.h"

#include <stdio.h>
#include <string.h>

#include "base/hash.h"
#include "base/json_foreach.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_slice.h"
#include "model/validation/suggest.h"
#include "src/features/pipelines/model/condition.h"
#include "src/features/pipelines/model/grid.h"
#include "src/features/pipelines/model/references.h"
#include "src/model/encoding/json/json.h"

/* The default terminationMessagePath. */
#define MESSAGE_PATH "/dev/termination-log"

/* ---- Building a run from its Pipeline */

static int reject_unknown(const struct kube_pipeline *pipeline, const char *name,
                          struct error *error)
{
    struct model_nearest nearest;
    model_nearest_init(&nearest, name);
    KUBE_FOREACH (item, pipeline->spec->parameters)
        model_nearest_offer(&nearest, item->name);
    return error_set(error, ERROR_INVALID, "pipeline %s has no parameter '%.100s'%s%s%s",
                     pipeline->metadata->name, name, nearest.best != NULL ? "; did you mean '" : "",
                     nearest.best != NULL ? nearest.best : "", nearest.best != NULL ? "'?" : "");
}

static int fill_parameters(const struct kube_pipeline *pipeline, json_t *spec, struct error *error)
{
    json_t *given = json_object_get(spec, "parameters");
    if (json_array_size(given) > MODEL_PARAMETERS_MAX)
        return 0; /* Validation reports the excess parameters later. */
    json_auto_t *all = json_array();
    JSON_ARRAY_FOREACH (parameter, given) {
        const char *name = field_text(parameter, "name");
        if (KUBE_FIND(pipeline->spec->parameters, name, name) == NULL)
            return reject_unknown(pipeline, name, error);
        json_array_append(all, parameter);
    }
    KUBE_FOREACH (parameter, pipeline->spec->parameters) {
        if (field_find(given, "name", parameter->name) != NULL)
            continue;
        if (!parameter->has_value)
            return error_set(error, ERROR_INVALID,
                             "parameter '%.100s' has no default and must be set", parameter->name);
        json_array_append_new(all, slice_parse(parameter->json));
    }
    if (json_array_size(all) > 0)
        json_object_set(spec, "parameters", all);
    return 0;
}

int model_pipeline_fill(const struct kube_pipeline *pipeline, json_t *run, struct error *error)
{
    json_t *spec = json_object_get(run, "spec");
    if (fill_parameters(pipeline, spec, error) < 0)
        return -1;
    const struct kube_pipeline_spec *from = pipeline->spec;
    json_t *steps = json_array();
    KUBE_FOREACH (step, from->steps)
        json_array_append_new(steps, slice_parse(step->json));
    json_object_set_new(spec, "steps", steps);
    json_t *ttl = from->has_ttl_seconds_after_finished
                      ? json_integer(from->ttl_seconds_after_finished)
                      : NULL;
    json_object_update_missing_new(spec, json_pack("{s:o*, s:o*}", "ttlSecondsAfterFinished", ttl,
                                                   "mlflow", slice_parse(from->mlflow->json)));
    return 0;
}

/* ---- Outputs */

json_t *model_pipeline_outputs(const char *text)
{
    json_t *outputs = model_json_require(json_object());
    /* Treat output within 4 bytes of the limit as truncated, because truncation may also drop a
     * partial UTF-8 character. */
    bool is_truncated = strlen(text) + 4 > MODEL_OUTPUTS_BYTES_MAX;
    while (*text != '\0') {
        size_t size = strcspn(text, "\n"), name_size = strcspn(text, "=\n");
        bool whole = text[size] == '\n' || !is_truncated;
        if (name_size > 0 && name_size < size && whole) {
            MEM_AUTO char *name = mem_strndup(text, name_size);
            json_t *value = json_stringn(text + name_size + 1, size - name_size - 1);
            /* Keep the first "files" output, which is the digest that the node writes, so that the
             * step cannot override it. */
            bool is_duplicate = string_equal(name, MODEL_FILES_OUTPUT) &&
                                json_object_get(outputs, MODEL_FILES_OUTPUT) != NULL;
            if (is_duplicate)
                json_decref(value);
            else if (value != NULL)
                json_object_set_new(outputs, name, value);
        }
        text += size + (text[size] == '\n');
    }
    return outputs;
}

/* ---- Values */

struct values {
    const struct kube_pipeline_run *run;
    const json_t *outputs;
    const json_t *grid; /* The current step's grid, or NULL. */
    struct error *error;
};

static const char *value_of(void *context, const struct reference *reference)
{
    const struct values *values = context;
    const char *value = NULL;
    if (reference->step == NULL && field_find(values->grid, "name", reference->name) != NULL)
        return reference_unexpanded;
    if (reference->step == NULL) {
        const struct kube_pipeline_parameter *parameter =
            KUBE_FIND(values->run->spec->parameters, name, reference->name);
        value = parameter != NULL && parameter->has_value ? parameter->value : NULL;
        if (value == NULL)
            error_set(values->error, ERROR_INVALID, "unknown pipeline parameter '%.100s'",
                      reference->name);
        return value;
    }
    value = model_json_text(json_object_get(values->outputs, reference->step), reference->name);
    if (value == NULL)
        error_set(values->error, ERROR_INVALID,
                  "step %.100s did not write '%.100s=...' to $" MODEL_OUTPUTS_VARIABLE,
                  reference->step, reference->name);
    return value;
}

static int fail_growth(struct error *error)
{
    return error_set(
        error, ERROR_LIMIT,
        "parameters and outputs add more than %zu bytes to the step; pass large data as `files`",
        REFERENCE_GROWTH_BYTES_MAX);
}

int model_pipeline_should_run(const struct kube_pipeline_run *run,
                              const struct kube_pipeline_step *step, const json_t *outputs,
                              bool *ret_wanted, struct error *error)
{
    struct values values = {.run = run, .outputs = outputs, .error = error};
    struct condition condition;
    struct buf left, right;
    buf_init(&left, REFERENCE_GROWTH_BYTES_MAX);
    buf_init(&right, REFERENCE_GROWTH_BYTES_MAX);
    *ret_wanted = true;
    if (step->when[0] == '\0')
        return 0;
    int result = condition_parse(step->when, &condition, error);
    if (result == 0 &&
        (!reference_expand(buf_text(&condition.left), false, value_of, &values, &left) ||
         !reference_expand(buf_text(&condition.right), false, value_of, &values, &right)))
        result = left.overflowed || right.overflowed ? fail_growth(error) : -1;
    if (result == 0)
        result = condition_evaluate(condition.sign, buf_text(&left), buf_text(&right), ret_wanted,
                                    error);
    condition_fini(&condition);
    buf_fini(&left);
    buf_fini(&right);
    return result;
}

/* ---- The Job of a step */

/* Adds an environment variable unless the container already sets it. */
static void add_variable(json_t *container, const char *name, const char *value)
{
    json_t *env = model_json_ensure(container, "env", json_array);
    if (field_find(env, "name", name) == NULL)
        model_json_push(env, json_pack("{s:s, s:s}", "name", name, "value", value));
}

static json_t *template_of(const char *run, const struct kube_pipeline_step *step)
{
    json_t *template = slice_parse(step->template->json);
    template = template != NULL ? template : json_object();
    json_t *containers = field_at(template, "spec.containers");
    json_t *labels = json_pack("{s:s, s:s}", MODEL_LABEL_RUN, run, MODEL_LABEL_STEP, step->name);
    JSON_ARRAY_FOREACH (container, containers) {
        const char *path = model_json_text(container, "terminationMessagePath");
        /* The step writes its outputs to the termination message file. */
        add_variable(container, MODEL_OUTPUTS_VARIABLE, path != NULL ? path : MESSAGE_PATH);
    }
    json_t *metadata = model_json_ensure(template, "metadata", json_object);
    json_object_update_missing(labels, json_object_get(metadata, "labels"));
    model_json_put(metadata, "labels", labels);
    return template;
}

static void annotate(json_t *template, const char *key, const json_t *value)
{
    json_t *metadata = json_object_get(template, "metadata");
    size_t size_bytes = 0;
    MEM_AUTO char *text = model_json_dump(value, &size_bytes);
    json_t *annotations = model_json_ensure(metadata, "annotations", json_object);
    model_json_put(annotations, key, json_string(text));
}

/* ---- Files */

void model_files_image(const char *namespace_name, const char *digest,
                       char ret_name[static MODEL_FILES_IMAGE_BYTES_MAX])
{
    const char *colon = strchr(digest, ':');
    snprintf(ret_name, MODEL_FILES_IMAGE_BYTES_MAX, MODEL_FILES_IMAGE "%s:%.64s", namespace_name,
             colon != NULL ? colon + 1 : digest);
}

/* Returns true if another step uses the files of step `name`. */
static bool exports_files(const struct kube_pipeline_run *run, const char *name)
{
    KUBE_FOREACH (step, run->spec->steps)
        if (model_strings_contain(&step->files, name))
            return true;
    return false;
}

static void put_files(const struct values *values, const struct kube_pipeline_step *step,
                      json_t *template)
{
    const json_t *containers = field_at(template, "spec.containers");
    const char *name = step->name;
    json_auto_t *annotation = model_json_require(json_object()),
                *from = model_json_require(json_object());
    for (size_t i = 0; i < step->files.count && values->outputs != NULL; i++) {
        const char *other = step->files.items[i];
        const char *digest =
            model_json_text(json_object_get(values->outputs, other), MODEL_FILES_OUTPUT);
        if (digest != NULL)
            model_json_put(from, other, json_string(digest));
        else
            error_set(values->error, ERROR_INVALID, "step %.100s produced no files", other);
    }
    if (json_object_size(from) > 0)
        model_json_put(annotation, "from", json_incref(from));
    if (exports_files(values->run, name)) {
        char path[sizeof(MODEL_FILES_PATH) + 1 + MODEL_NAMESPACE_CHARS_MAX];
        TEXT_FORMAT(path, MODEL_FILES_PATH "/%s", name);
        JSON_ARRAY_FOREACH (container, containers)
            add_variable(container, MODEL_FILES_VARIABLE, path);
        model_json_put(annotation, "to", json_string(name));
    }
    if (json_object_size(annotation) > 0)
        annotate(template, MODEL_ANNOTATION_FILES, annotation);
}

/* Turns the Job into an Indexed Job with one index per combination of grid parameters. */
static void put_grid(const struct kube_pipeline_step *step, const json_t *grid, json_t *spec)
{
    json_int_t size = model_grid_size(grid);
    annotate(json_object_get(spec, "template"), MODEL_ANNOTATION_GRID, grid);
    model_json_put(spec, "completionMode", json_string("Indexed"));
    model_json_put(spec, "completions", json_integer(size));
    model_json_put(spec, "parallelism",
                   json_integer(step->parallelism > 0 ? step->parallelism : size));
    model_json_put(spec, "backoffLimitPerIndex", json_integer(step->retries));
}

json_t *model_pipeline_job(const struct kube_pipeline_run *run,
                           const struct kube_pipeline_step *step, const json_t *outputs,
                           struct error *error)
{
    const char *run_name = run->metadata->name, *name = step->name;
    struct error missing = ERROR_INIT;
    json_auto_t *grid = slice_parse(step->grid);
    struct values values = {.run = run, .outputs = outputs, .grid = grid, .error = &missing};
    json_t *template = template_of(run_name, step);
    if (outputs != NULL && !reference_substitute(template, value_of, &values))
        (void)fail_growth(&missing);
    put_files(&values, step, template);
    if (missing.code != ERROR_NONE) {
        *error = missing;
        json_decref(template);
        return NULL;
    }
    json_t *spec = json_pack("{s:o}", "template", template);
    /* A step restarts after a disruption, even if it has no retries. */
    if (string_equal(field_text(template, "spec.restartPolicy"), "Never"))
        model_json_put(spec, "podFailurePolicy",
                       json_pack("{s:[{s:s, s:[{s:s, s:s}]}]}", "rules", "action", "Ignore",
                                 "onPodConditions", "type", "DisruptionTarget", "status", "True"));
    if (grid != NULL)
        put_grid(step, grid, spec);
    else
        model_json_put(spec, "backoffLimit", json_integer(step->retries));
    return model_json_require(json_pack("{s:s, s:s, s:{s:o, s:s, s:{s:s, s:s}}, s:o}", "apiVersion",
                                        "batch/v1", "kind", "Job", "metadata", "name",
                                        json_sprintf("%s-%s", run_name, name), "namespace",
                                        run->metadata->namespace_name, "labels", MODEL_LABEL_RUN,
                                        run_name, MODEL_LABEL_STEP, name, "spec", spec));
}

void model_pipeline_digest(const json_t *job, const char *pipeline,
                           char ret_digest[static MODEL_STEP_DIGEST_CHARS + 1])
{
    json_auto_t *spec = model_json_require(json_deep_copy(json_object_get(job, "spec")));
    json_t *labels = field_at(spec, "template.metadata.labels");
    size_t size_bytes = 0;
    json_object_set_new(labels, MODEL_LABEL_RUN, json_string(pipeline));
    MEM_AUTO char *text = model_json_dump(spec, &size_bytes);
    snprintf(ret_digest, MODEL_STEP_DIGEST_CHARS + 1, "%016llx%016llx",
             (unsigned long long)hash64(text, size_bytes, 1),
             (unsigned long long)hash64(text, size_bytes, 2));
}
