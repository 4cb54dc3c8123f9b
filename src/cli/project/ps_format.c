#include "src/cli/project/ps_format.h"

#include <string.h>

#include "base/json/dump.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "src/cli/output/table.h"
#include "src/cli/project/project.h"

#define TABLE_PREFIX "table "

static const char *docker_state_of(const json_t *container)
{
    if (field_at(container, "state.running") != NULL)
        return "running";
    if (field_at(container, "state.terminated") != NULL)
        return "exited";
    return field_at(container, "lastState.terminated") != NULL ? "restarting" : "created";
}

json_t *ps_format_row(const json_t *pod, const char *service, const char *status, const char *ports)
{
    const json_t *spec = json_array_get(field_at(pod, "spec.containers"), 0);
    const json_t *container = json_array_get(field_at(pod, "status.containerStatuses"), 0);
    const bool is_checked =
        field_at(spec, "readinessProbe") != NULL && field_at(container, "state.running") != NULL;
    const char *health = field_true(container, "ready") ? "healthy" : "unhealthy";
    return json_pack("{s:s, s:s, s:s, s:s, s:s, s:s, s:s, s:s, s:I, s:s, s:s, s:s}", "ID",
                     field_text(pod, "metadata.uid"), "Name", project_name(pod), "Project",
                     project_label(pod, COMPOSE_LABEL_PROJECT), "Service", service, "Image",
                     field_text(spec, "image"), "State", docker_state_of(container), "Status",
                     status, "Health", is_checked ? health : "", "ExitCode",
                     (json_int_t)field_number(container, "state.terminated.exitCode", 0), "Ports",
                     ports, "Node", field_text(pod, "spec.nodeName"), "CreatedAt",
                     field_text(pod, "metadata.creationTimestamp"));
}

static int fail_field(json_t *row, struct error *error)
{
    buf_auto_t names = BUF_INIT;
    JSON_OBJECT_FOREACH (name, unused, row)
        buf_printf(&names, " {{.%s}}", name);
    return error_set(error, ERROR_INVALID, "--format must be table, json, or a text with:%s",
                     buf_text(&names));
}

/* Appends `format` with the values of its fields, or with their names. */
static int expand(const char *format, json_t *row, bool names_fields, struct buf *text,
                  struct error *error)
{
    for (const char *at = format; *at != '\0';) {
        char name[32];
        int length = 0;
        if (string_has_prefix(at, "\\t") || string_has_prefix(at, "\\n")) {
            buf_append_byte(text, at[1] == 't' ? '\t' : '\n');
            at += 2;
        } else if (!string_has_prefix(at, "{{")) {
            buf_append_byte(text, (uint8_t)*at++);
        } else if (sscanf(at, "{{ .%31[A-Za-z] }}%n", name, &length) != 1 || length == 0 ||
                   json_object_get(row, name) == NULL) {
            return fail_field(row, error);
        } else {
            const json_t *value = json_object_get(row, name);
            if (json_is_integer(value) && !names_fields)
                buf_printf(text, "%lld", (long long)json_integer_value(value));
            else
                output_plain(text, names_fields ? name : json_text(value));
            at += length;
        }
    }
    return 0;
}

/* Values contain no tabs, so every row has the same number of cells. */
static void print_table(const struct cli *cli, const char *format, const json_t *rows,
                        const struct buf *headers)
{
    table_auto_t table = TABLE_INIT;
    MEM_AUTO char *names = mem_strdup(buf_text(headers));
    for (char *rest = names; rest != NULL && table.columns_count < TABLE_COLUMNS_MAX;)
        table_column(&table, strsep(&rest, "\t"));
    JSON_ARRAY_FOREACH (row, rows) {
        buf_auto_t line = BUF_INIT;
        (void)expand(format, row, false, &line, &ERROR_INIT);
        MEM_AUTO char *cells = mem_strdup(buf_text(&line));
        char *rest = cells;
        for (size_t i = 0; i < table.columns_count; i++)
            table_cell(&table, TONE_NONE, "%s", strsep(&rest, "\t"));
    }
    table_print(&table, cli, true);
}

int ps_format_print(const struct cli *cli, const char *format, const json_t *rows,
                    struct error *error)
{
    const bool is_json = STRING_IS_ONE_OF(format, "json", "{{json .}}");
    const bool is_table = string_has_prefix(format, TABLE_PREFIX);
    json_auto_t *sample = ps_format_row(NULL, "", "", "");
    buf_auto_t headers = BUF_INIT;
    format += is_table ? strlen(TABLE_PREFIX) : 0;
    if (!is_json && strstr(format, "{{") == NULL)
        return fail_field(sample, error);
    if (!is_json && expand(format, sample, true, &headers, error) < 0)
        return -1;
    if (is_table) {
        print_table(cli, format, rows, &headers);
        return 0;
    }
    JSON_ARRAY_FOREACH (row, rows) {
        MEM_AUTO char *json =
            is_json ? json_dump_text(row, JSON_COMPACT | JSON_ENSURE_ASCII) : NULL;
        buf_auto_t line = BUF_INIT;
        if (!is_json)
            (void)expand(format, row, false, &line, error);
        fprintf(cli->io.out, "%s\n", is_json ? json : buf_text(&line));
    }
    return 0;
}
