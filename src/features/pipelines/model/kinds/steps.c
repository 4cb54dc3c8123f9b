#include "src/features/pipelines/model/kinds/steps.h"

#include <string.h>

#include "base/json_text.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/validation/suggest.h"
#include "src/features/pipelines/model/references.h"

/* Maximum $(...) references in all steps. Each one costs a search of the parameters or steps. */
#define REFERENCES_MAX 5000

struct steps {
    struct model_checker *checker;
    const struct model_path *path; /* Path of the step list. */
    const json_t *parameters, *list;
    json_t *indexes; /* Maps step names to indexes. */
    size_t *references_count;
    size_t count;
    /* after[i][j] is true if step i lists step j in its `after` field. */
    bool after[MODEL_STEPS_MAX][MODEL_STEPS_MAX];
    bool before[MODEL_STEPS_MAX]
               /* before[i][j] is true if step j finishes before step i starts. */
               [MODEL_STEPS_MAX];
    bool resolved[MODEL_STEPS_MAX]; /* True once the step's row in `before` is complete. */
};

/* ---- Names */

static void check_names(struct model_checker *checker, const json_t *list,
                        const struct model_path *path, json_t *indexes)
{
    for (size_t i = 0; i < json_array_size(list); i++) {
        const char *name = model_json_text(json_array_get(list, i), "name");
        if (name != NULL && json_object_get(indexes, name) != NULL)
            model_check_report(checker, MODEL_PATH_KEY(MODEL_PATH_INDEX(path, i), "name"),
                               MODEL_REASON_DUPLICATE, "name '%s' is already used", name);
        else if (name != NULL)
            model_json_put(indexes, name, json_integer((json_int_t)i));
    }
}

/* Returns the index of a step, or SIZE_MAX. */
static size_t index_of(const struct steps *steps, const char *name)
{
    const json_t *index = json_object_get(steps->indexes, name);
    return index != NULL ? (size_t)json_integer_value(index) : SIZE_MAX;
}

static void report_unknown(const struct steps *steps, const struct model_path *path,
                           const json_t *known, const char *what, const char *name)
{
    struct model_nearest nearest;
    model_nearest_init(&nearest, name);
    bool is_shown = model_check_is_shown(steps->checker, MODEL_REASON_INVALID);
    for (size_t i = 0; i < json_array_size(known) && is_shown; i++)
        model_nearest_offer(&nearest, field_text(json_array_get(known, i), "name"));
    if (nearest.best != NULL)
        model_check_report(steps->checker, path, MODEL_REASON_INVALID,
                           "unknown %s '%.*s'; did you mean %s?", what, MODEL_SHOWN_CHARS_MAX, name,
                           nearest.best);
    else
        model_check_report(steps->checker, path, MODEL_REASON_INVALID, "unknown %s '%.*s'", what,
                           MODEL_SHOWN_CHARS_MAX, name);
}

/* ---- Order */

static void read_after(struct steps *steps, size_t i)
{
    const struct model_path *path = MODEL_PATH_KEY(MODEL_PATH_INDEX(steps->path, i), "after");
    const json_t *after = json_object_get(json_array_get(steps->list, i), "after");
    for (size_t k = 0; k < json_array_size(after); k++) {
        const char *name = json_string_value(json_array_get(after, k));
        size_t other = name != NULL ? index_of(steps, name) : SIZE_MAX;
        if (other != SIZE_MAX)
            steps->after[i][other] = true;
        else if (name != NULL)
            report_unknown(steps, MODEL_PATH_INDEX(path, k), steps->list, "step", name);
    }
}

/* Returns an unresolved dependency of step `i`, or `count` if there is none. */
static size_t blocker_of(const struct steps *steps, size_t i)
{
    size_t j = 0;
    while (j < steps->count && (!steps->after[i][j] || steps->resolved[j]))
        j++;
    return j;
}

static void resolve(struct steps *steps, size_t i)
{
    for (size_t j = 0; j < steps->count; j++)
        for (size_t k = 0; k < steps->count && steps->after[i][j]; k++)
            steps->before[i][k] = steps->before[i][k] || steps->before[j][k] || k == j;
    steps->resolved[i] = true;
}

/* Reports a cycle, such as "a after c after b after a". */
static void report_cycle(const struct steps *steps, size_t i)
{
    buf_auto_t cycle = BUF_INIT;
    /* Step `i` may only depend on the cycle. Follow its dependencies until `i` is part of the
     * cycle. */
    for (size_t k = 0; k < steps->count; k++)
        i = blocker_of(steps, i);
    size_t first = i;
    do {
        buf_printf(&cycle, "%s after ", field_text(json_array_get(steps->list, i), "name"));
        i = blocker_of(steps, i);
    } while (i != first);
    model_check_report(steps->checker,
                       MODEL_PATH_KEY(MODEL_PATH_INDEX(steps->path, first), "after"),
                       MODEL_REASON_INVALID, "dependency cycle: %s%s", buf_text(&cycle),
                       field_text(json_array_get(steps->list, first), "name"));
}

static void check_order(struct steps *steps)
{
    size_t resolved_count = 0, before = SIZE_MAX, i = 0;
    for (i = 0; i < steps->count; i++)
        read_after(steps, i);
    while (resolved_count != before) {
        before = resolved_count;
        for (i = 0; i < steps->count; i++)
            if (!steps->resolved[i] && blocker_of(steps, i) == steps->count) {
                resolve(steps, i);
                resolved_count++;
            }
    }
    for (i = 0; i < steps->count && steps->resolved[i]; i++)
        ;
    if (i < steps->count)
        report_cycle(steps, i);
}

/* ---- References */

struct reference_context {
    const struct steps *steps;
    size_t step;
    const struct model_path *path;
    const json_t *grid; /* NULL where grid parameters are not in scope. */
};

static bool has_no_best(const json_t *step)
{
    return json_object_get(step, "grid") != NULL && json_object_get(step, "best") == NULL;
}

/* Validates a reference to the outputs or files of step `name`. */
static void check_output_reference(const struct reference_context *reference_context,
                                   const char *name)
{
    const struct steps *steps = reference_context->steps;
    size_t other = index_of(steps, name);
    if (other == SIZE_MAX)
        report_unknown(steps, reference_context->path, steps->list, "step", name);
    else if (!steps->before[reference_context->step][other])
        model_check_report(steps->checker, reference_context->path, MODEL_REASON_INVALID,
                           "step %s may not have finished yet; list it in `after`", name);
    else if (has_no_best(json_array_get(steps->list, other)))
        model_check_report(steps->checker, reference_context->path, MODEL_REASON_INVALID,
                           "step %s has a grid; set its `best` field to choose one result", name);
}

static const char *check_reference(void *context, const struct reference *reference)
{
    const struct reference_context *reference_context = context;
    const struct steps *steps = reference_context->steps;
    if (++*steps->references_count == REFERENCES_MAX + 1)
        model_check_report(steps->checker, reference_context->path, MODEL_REASON_TOO_MANY,
                           "a pipeline may have at most %d references to parameters and outputs",
                           REFERENCES_MAX);
    if (*steps->references_count > REFERENCES_MAX)
        return "";
    if (reference->step == NULL) {
        if (field_find(steps->parameters, "name", reference->name) == NULL &&
            field_find(reference_context->grid, "name", reference->name) == NULL)
            report_unknown(steps, reference_context->path, steps->parameters, "parameter",
                           reference->name);
    } else {
        check_output_reference(reference_context, reference->step);
    }
    return "";
}

static void check_references(const struct reference_context *where, const char *text,
                             const struct model_path *path)
{
    struct reference_context reference_context = *where;
    buf_auto_t ignored = BUF_INIT;
    reference_context.path = path;
    if (!reference_expand(text, false, check_reference, &reference_context, &ignored))
        model_check_report(
            where->steps->checker, path, MODEL_REASON_INVALID,
            "a reference to a step output must have the form $(steps.STEP.outputs.NAME)");
}

static void check_text(void *context, json_t *text, const struct model_path *path)
{
    check_references(context, json_text(text), path);
}

static void clear_text(void *context, json_t *text, const struct model_path *path)
{
    json_string_set(text, "");
}

/* Returns true if the template has a $(...) reference in a field that does not support
 * references. */
static bool is_misplaced(const json_t *template)
{
    json_auto_t *rest = model_json_require(json_deep_copy(template));
    size_t size_bytes = 0;
    reference_each_text(rest, MODEL_PATH_ROOT, clear_text, NULL);
    MEM_AUTO char *text = model_json_dump(rest, &size_bytes);
    return reference_occurs_in(text);
}

static void check_step_references(const struct steps *steps, size_t i)
{
    const json_t *step = json_array_get(steps->list, i);
    const json_t *template = json_object_get(step, "template");
    const struct model_path *path = MODEL_PATH_INDEX(steps->path, i);
    struct reference_context reference_context = {.steps = steps, .step = i};
    const char *when = model_json_text(step, "when");
    if (when != NULL)
        check_references(&reference_context, when, MODEL_PATH_KEY(path, "when"));
    const json_t *files = json_object_get(step, "files");
    for (size_t k = 0; k < json_array_size(files); k++) {
        reference_context.path = MODEL_PATH_INDEX(MODEL_PATH_KEY(path, "files"), k);
        check_output_reference(&reference_context, json_text(json_array_get(files, k)));
    }
    reference_context.grid = json_object_get(step, "grid");
    json_auto_t *names = model_json_require(json_object());
    check_names(steps->checker, reference_context.grid, MODEL_PATH_KEY(path, "grid"), names);
    reference_each_text(template, MODEL_PATH_KEY(path, "template"), check_text, &reference_context);
    if (is_misplaced(template))
        model_check_report(
            steps->checker, MODEL_PATH_KEY(path, "template"), MODEL_REASON_INVALID,
            "$(params...) and $(steps...) are allowed only in command, args and env values");
}

/* ---- Generated Jobs */

static void check_job(const struct steps *steps, const struct kube_pipeline_run *run, size_t i,
                      size_t suffix_chars)
{
    static const char begin[] = "spec.";
    const struct kube_pipeline_step *step = run->spec->steps.items[i];
    const struct model_path *path = MODEL_PATH_INDEX(steps->path, i);
    size_t name_chars = strlen(run->metadata->name) + suffix_chars + 1 + strlen(step->name);
    struct error error = ERROR_INIT;
    struct model_issues issues;

    if (name_chars > MODEL_NAMESPACE_CHARS_MAX) {
        model_check_report(steps->checker, MODEL_PATH_KEY(path, "name"), MODEL_REASON_TOO_LONG,
                           "is %zu characters too long: the Job name RUN-STEP is limited to %d",
                           name_chars - MODEL_NAMESPACE_CHARS_MAX, MODEL_NAMESPACE_CHARS_MAX);
        return;
    }
    json_auto_t *job = model_pipeline_job(run, step, NULL, &error);
    model_check_derived(steps->checker, job, &issues);
    for (size_t k = 0; k < issues.count; k++) {
        const struct model_issue *issue = &issues.items[k];
        bool below = string_has_prefix(issue->path, begin);
        if (!issue->warning)
            model_check_report(steps->checker,
                               below ? MODEL_PATH_KEY(path, issue->path + strlen(begin)) : path,
                               issue->reason, "%s", issue->message);
    }
    model_issues_fini(&issues);
}

json_t *model_step_jobs(const json_t *object)
{
    KUBE_LOCAL_TREE(pipeline_run, run, object);
    json_t *jobs = model_json_require(json_array());
    /* model_pipeline_job() cannot fail here, because no outputs are substituted. */
    struct error ignored = ERROR_INIT;
    KUBE_FOREACH (step, run->spec->steps)
        model_json_push(jobs, model_pipeline_job(run, step, NULL, &ignored));
    return jobs;
}

/* ---- Entry point */

void model_check_steps(struct model_checker *checker, const json_t *object,
                       const struct model_path *path, size_t suffix_chars)
{
    const struct model_path *spec = MODEL_PATH_KEY(path, "spec");
    MEM_AUTO struct steps *steps = MEM_NEW(struct steps);
    json_auto_t *names = model_json_require(json_object());
    size_t references_count = 0;
    steps->references_count = &references_count;
    steps->checker = checker;
    steps->path = MODEL_PATH_KEY(spec, "steps");
    steps->parameters = field_at(object, "spec.parameters");
    steps->list = field_at(object, "spec.steps");
    steps->indexes = model_json_require(json_object());
    steps->count = json_array_size(steps->list);
    check_names(checker, steps->parameters, MODEL_PATH_KEY(spec, "parameters"), names);
    check_names(checker, steps->list, steps->path, steps->indexes);
    check_order(steps);
    /* Check references only if there are no errors yet, so that no mistake is reported twice. */
    bool clean = model_check_has_no_errors(checker);
    for (size_t i = 0; i < steps->count && clean; i++)
        check_step_references(steps, i);
    KUBE_LOCAL_TREE(pipeline_run, run, clean ? object : NULL);
    for (size_t i = 0; i < run->spec->steps.count && model_check_has_no_errors(checker); i++)
        check_job(steps, run, i, suffix_chars);
    json_decref(steps->indexes);
}

/* ---- Columns */

void model_cell_parameters(const json_t *object, struct model_cell *cell)
{
    const json_t *list = field_at(object, "spec.parameters");
    for (size_t i = 0; i < json_array_size(list); i++) {
        const json_t *parameter = json_array_get(list, i);
        buf_printf(&cell->text, "%s%s=%s", i > 0 ? "," : "", field_text(parameter, "name"),
                   field_text(parameter, "value"));
    }
}
