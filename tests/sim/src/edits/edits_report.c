/* Describes a failed run of the `--edits` mode. */
#include <stdio.h>

#include "base/minmax.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "tests/sim/src/edits/edits.h"

/* More than any edited workload has. */
#define REPORTED_SLOTS 16

void edits_log(struct sim *sim, const char *format, ...)
{
    buf_auto_t line = BUF_INIT;
    va_list arguments;
    va_start(arguments, format);
    buf_vprintf(&line, format, arguments);
    va_end(arguments);
    sim_trace(sim, "user: %s", buf_text(&line));
    buf_printf(&sim->edits->log, "%7u.%03u %s\n", (unsigned)(sim->now_ms / 1000),
               (unsigned)(sim->now_ms % 1000), buf_text(&line));
}

static void report_slot(struct sim *sim, struct core *core, const struct edited *workload,
                        uint32_t ordinal)
{
    buf_auto_t line = BUF_INIT;
    char why[256];
    EDITED_PODS_FOREACH (sim, workload, node, pod) {
        if (pod->slot.ordinal == ordinal)
            buf_printf(&line, " v%u on m%u (%s);", edits_version_of(pod->template), node->index,
                       pod->stopping ? "stopping"
                       : pod->ready  ? "Ready"
                                     : "not Ready");
    }
    for (uint32_t i = 0; i < workload->templates_count; i++)
        if ((workload->histories[i].served_slots >> ordinal & 1) != 0)
            buf_printf(&line, " v%u has served;", i);
    if (line.size_bytes > 0 || (workload->kind != EDITED_DAEMONSET && ordinal < workload->replicas))
        buf_printf(&sim->edits->log, "  %s: slot %u:%s %s\n", workload->name, ordinal,
                   buf_text(&line),
                   core_why_pending(core, workload->uid, ordinal, why, sizeof(why)));
}

static void report_workload(struct sim *sim, struct core *core, const struct edited *workload)
{
    const struct store_object *stored = NULL;
    if (core == NULL || (stored = core_get(core, workload->key)) == NULL)
        return;
    json_auto_t *object = model_body_parse(stored->body);
    buf_printf(&sim->edits->log, "  %s: write %s of %u is stored, with v%u\n", workload->name,
               field_text(object, "metadata.annotations.write"), workload->writes_count,
               edits_version_of(field_at(object, "spec.template")));
    for (uint32_t i = 0; i < REPORTED_SLOTS; i++)
        report_slot(sim, core, workload, i);
}

void edits_report(struct sim *sim)
{
    struct buf *log = &sim->edits->log;
    for (const struct sim_node *node = sim->nodes; node < sim->nodes + sim->options.nodes; node++)
        buf_printf(log, "  m%u: %s, %um of CPU in use\n", node->index,
                   node->core != NULL ? "up" : "down", (unsigned)node->used_cpu_milli);
    for (size_t i = 0; i < EDITED_COUNT; i++)
        report_workload(sim, sim_any_core(sim, SIM_NO_NODE), &sim->edits->workloads[i]);
    const size_t kept_bytes = min_u64(log->size_bytes, sizeof(sim->result->details) - 1);
    memcpy(sim->result->details, buf_text(log) + log->size_bytes - kept_bytes, kept_bytes + 1);
}
