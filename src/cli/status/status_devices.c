/* GPUs and other devices in `shoal status`. */
#include <stdlib.h>
#include <string.h>

#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "src/cli/output/table.h"
#include "src/cli/status/status.h"

unsigned long long status_count_gpus(json_t *resources)
{
    unsigned long long count = 0;
    JSON_OBJECT_FOREACH (name, amount, resources)
        if (strchr(name, '/') != NULL && string_equal(strchr(name, '/'), "/gpu"))
            count += strtoull(json_text(amount), NULL, 10);
    return count;
}

static void add_devices(const json_t *pod, const json_t *container, struct table *table)
{
    JSON_ARRAY_FOREACH (resource, field_at(container, "allocatedResourcesStatus")) {
        buf_auto_t ids = BUF_INIT;
        JSON_ARRAY_FOREACH (device, field_at(resource, "resources"))
            buf_printf(&ids, " %s", field_text(device, "resourceID"));
        table_cell(table, TONE_NONE, "%s", field_text(pod, "metadata.namespace"));
        table_cell(table, TONE_BOLD, "%s", field_text(pod, "metadata.name"));
        table_cell(table, TONE_NONE, "%s", field_text(pod, "spec.nodeName"));
        table_cell(table, TONE_NONE, "%s%s", field_text(resource, "name"), buf_text(&ids));
    }
}

void status_show_devices(const struct status *status)
{
    table_auto_t table = TABLE_INIT;
    TABLE_COLUMNS(&table, "NAMESPACE", "POD", "NODE", "DEVICES");
    JSON_ARRAY_FOREACH (pod, status->pods) {
        const char *phase = field_text(pod, "status.phase");
        if (STRING_IS_ONE_OF(phase, "Succeeded", "Failed"))
            continue;
        JSON_ARRAY_FOREACH (container, field_at(pod, "status.initContainerStatuses"))
            if (field_at(container, "state.terminated") == NULL)
                add_devices(pod, container, &table);
        JSON_ARRAY_FOREACH (container, field_at(pod, "status.containerStatuses"))
            add_devices(pod, container, &table);
    }
    if (!table_is_empty(&table)) {
        fputc('\n', status->cli->io.out);
        table_print(&table, status->cli, true);
    }
}
