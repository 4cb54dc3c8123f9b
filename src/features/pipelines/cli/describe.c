/* shoal describe pipelinerun: the status and results of each step. */
#include <string.h>

#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/units/timestamp.h"
#include "src/cli/describe/describe.h"
#include "src/cli/output/table.h"
#include "src/features/pipelines/cli/pipeline.h"

static enum tone tone_of(const char *phase)
{
    return string_equal(phase, "Failed")      ? TONE_BAD
           : string_equal(phase, "Succeeded") ? TONE_GOOD
                                              : TONE_NONE;
}

static void add_duration(const json_t *step, wall_ms_t now_wall_ms, struct table *table)
{
    wall_ms_t start_ms = 0, end_ms = now_wall_ms;
    char text[TIMESTAMP_TEXT_BYTES_MAX] = "";
    const char *end = field_text(step, "completionTime");
    if (timestamp_parse(field_text(step, "startTime"), &start_ms) &&
        (end[0] == '\0' || timestamp_parse(end, &end_ms)))
        duration_format(end_ms > start_ms ? end_ms - start_ms : 0, text);
    table_cell(table, TONE_NONE, "%s", text);
}

/* Appends outputs in the form "accuracy=0.93 loss=0.1". */
static void put_outputs(json_t *outputs, struct buf *text)
{
    JSON_OBJECT_FOREACH (name, value, outputs)
        buf_printf(text, "%s%s=%s", text->size_bytes > 0 ? " " : "", name, json_text(value));
}

/* Adds the step's outputs, or the reason it did not succeed. */
static void add_result(const json_t *step, struct table *table)
{
    const char *reused = field_text(step, "reused");
    buf_auto_t text = BUF_INIT;
    buf_append_text(&text, field_text(step, "message"));
    if (reused[0] != '\0')
        buf_printf(&text, "(reused from %s)", reused);
    put_outputs(json_object_get(step, "outputs"), &text);
    table_cell(table, TONE_NONE, "%s", buf_text(&text));
}

void pipeline_print_steps(const struct cli *cli, const json_t *run, const char *indent)
{
    const json_t *steps = field_at(run, "status.steps");
    wall_ms_t now_wall_ms = cli->io.now_wall_ms();
    table_auto_t table = TABLE_INIT;
    table.indent = indent;
    TABLE_COLUMNS(&table, "STEP", "STATUS", "DURATION", "RESULT");
    JSON_ARRAY_FOREACH (step, steps) {
        const char *phase = field_text(step, "phase");
        table_cell(&table, TONE_BOLD, "%s", field_text(step, "name"));
        table_cell(&table, tone_of(phase), "%s", phase);
        add_duration(step, now_wall_ms, &table);
        add_result(step, &table);
    }
    table_print(&table, cli, true);
}

/* Prints the results of a step that ran once per parameter combination. */
static void print_results(const struct describe *describe, const json_t *step)
{
    const json_t *results = json_object_get(step, "results");
    struct describe deeper = *describe;
    deeper.depth++;
    if (json_array_size(results) > 0)
        describe_format(describe, "Results", "of step %s", field_text(step, "name"));
    for (size_t i = 0; i < json_array_size(results); i++) {
        buf_auto_t text = BUF_INIT;
        char index[24];
        TEXT_FORMAT(index, "%zu", i);
        put_outputs(json_array_get(results, i), &text);
        describe_line(&deeper, index, buf_text(&text));
    }
}

int describe_pipelinerun(const struct describe *describe, const json_t *run, struct error *error)
{
    const json_t *parameters = field_at(run, "spec.parameters");
    json_auto_t *pairs = json_object();
    JSON_ARRAY_FOREACH (parameter, parameters)
        json_object_set(pairs, field_text(parameter, "name"), json_object_get(parameter, "value"));
    describe_line(describe, "Name", field_text(run, "metadata.name"));
    describe_line(describe, "Namespace", field_text(run, "metadata.namespace"));
    describe_line(describe, "Pipeline", field_text(run, "spec.pipeline"));
    describe_time(describe, "Created", field_text(run, "metadata.creationTimestamp"));
    describe_time(describe, "Finished", field_text(run, "status.completionTime"));
    describe_pairs(describe, "Parameters", pairs, NULL);
    describe_line(describe, "Status", field_text(run, "status.phase"));
    describe_line(describe, "Message", field_text(run, "status.message"));
    describe_line(describe, "MLflow",
                  field_text(run, field_at(run, "status.mlflow.runID") != NULL
                                      ? "status.mlflow.runID"
                                      : "status.mlflow.message"));
    describe_heading(describe, "Steps");
    pipeline_print_steps(describe->cli, run, "  ");
    JSON_ARRAY_FOREACH (step, field_at(run, "status.steps"))
        print_results(describe, step);
    return 0;
}
