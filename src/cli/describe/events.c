/* shoal events: lists and watches events. */
#include "src/cli/describe/events.h"

#include <stdlib.h>
#include <string.h>

#include "base/bytes.h"
#include "base/json/list.h"
#include "base/json_foreach.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/units/timestamp.h"
#include "src/cli/client/resource.h"
#include "src/cli/client/usage_history.h"
#include "src/cli/output/columns.h"

#define DESCRIBED_COUNT_MAX 20

static const struct cli_option options[] = {
    CLI_OPTION_NAMESPACE,
    {.name = "all-namespaces", .letter = 'A', .help = "Include all namespaces"},
    {.name = "for", .value = "KIND/NAME", .help = "Show only events for this object and its pods"},
    {.name = "types", .value = "TYPES", .help = "Show only these event types: Warning, Normal"},
    {.name = "since",
     .value = "DURATION",
     .help = "Show the warnings of up to a week, such as 12h or 7d"},
    {.name = "watch", .letter = 'w', .help = "After listing, watch for new events"},
    {.name = "no-headers", .help = "Do not print headers"},
    {.name = NULL},
};

struct events {
    struct cli *cli;
    struct client *client;
    const char *namespace_name; /* NULL for all namespaces. */
    const struct model_kind_info *kind;
    const char *name; /* The object to filter by; NULL for all objects. */
    const char *types;
    struct table table;
    bool headers; /* The header row has not been printed yet. */
    struct buf line;
};

static bool is_about(const json_t *reference, const struct model_kind_info *kind, const char *name)
{
    return string_equal(field_text(reference, "kind"), kind->name) &&
           string_equal(field_text(reference, "name"), name);
}

static bool is_wanted(const struct events *events, const json_t *event)
{
    bool info = events->name == NULL ||
                is_about(json_object_get(event, "involvedObject"), events->kind, events->name) ||
                is_about(json_object_get(event, "related"), events->kind, events->name);
    return info &&
           (events->types == NULL || strcasestr(events->types, field_text(event, "type")) != NULL);
}

static struct columns columns_of(const struct events *events)
{
    return (struct columns){
        .kind = &model_kind_event,
        .namespaces = events->namespace_name == NULL,
        .now_wall_ms = events->cli->io.now_wall_ms(),
    };
}

/* Prints the last `count_max` matching events and returns how many it printed. */
static size_t show(struct events *events, const json_t *items, size_t count_max)
{
    const struct columns columns = columns_of(events);
    size_t wanted_count = 0, shown_count = 0;
    JSON_ARRAY_FOREACH (item, items)
        wanted_count += is_wanted(events, item);
    if (events->table.columns_count == 0)
        columns_begin(&columns, &events->table);
    table_clear(&events->table);
    for (size_t i = 0, at = 0; i < json_array_size(items); i++) {
        if (!is_wanted(events, json_array_get(items, i)) || at++ + count_max < wanted_count)
            continue;
        columns_row(&columns, json_array_get(items, i), &events->table);
        shown_count++;
    }
    if (shown_count > 0)
        table_print(&events->table, events->cli, events->headers);
    events->headers = events->headers && shown_count == 0;
    return shown_count;
}

static uint64_t version_of(const json_t *event)
{
    return strtoull(field_text(event, "metadata.resourceVersion"), NULL, 10);
}

static int compare_versions(const json_t *a, const json_t *b)
{
    uint64_t first = version_of(a), second = version_of(b);
    return first < second ? -1 : first > second;
}

static int list(const struct events *events, json_t **ret_list, struct error *error)
{
    buf_auto_t path = BUF_INIT;
    resource_path(&model_kind_event, events->namespace_name, NULL, &path);
    int result = client_get(events->client, buf_text(&path), ret_list, error);
    if (result == 0)
        json_list_sort(field_at(*ret_list, "items"), compare_versions);
    return result;
}

/* ---- For describe */

int events_describe(const struct describe *describe, const struct model_kind_info *kind,
                    const json_t *object, struct error *error)
{
    json_t *found = NULL;
    struct events events = {
        .cli = describe->cli,
        .client = describe->client,
        /* Events of cluster-scoped objects are in the default namespace. */
        .namespace_name =
            kind->namespaced ? field_text(object, "metadata.namespace") : MODEL_NAMESPACE_DEFAULT,
        .kind = kind,
        .name = field_text(object, "metadata.name"),
        .headers = true,
    };
    if (list(&events, &found, error) < 0)
        return -1;
    size_t wanted_count = 0;
    JSON_ARRAY_FOREACH (item, field_at(found, "items"))
        wanted_count += is_wanted(&events, item);
    events.table = TABLE_INIT;
    events.table.indent = "  ";
    if (wanted_count == 0) {
        describe_line(describe, "Events", "<none>");
    } else {
        describe_heading(describe, "Events");
        (void)show(&events, field_at(found, "items"), DESCRIBED_COUNT_MAX);
    }
    table_fini(&events.table);
    json_decref(found);
    return 0;
}

/* ---- Watching (one JSON document per line) */

static bool on_watch(void *context, struct bytes data)
{
    struct events *events = context;
    const uint8_t *end = NULL;
    buf_append_bytes(&events->line, data);
    while (events->line.size_bytes > 0 &&
           (end = memchr(events->line.data, '\n', events->line.size_bytes)) != NULL) {
        size_t size_bytes = (size_t)(end - events->line.data);
        json_auto_t *event = json_loadb((const char *)events->line.data, size_bytes, 0, NULL);
        if (string_equal(field_text(event, "type"), "ADDED") ||
            string_equal(field_text(event, "type"), "MODIFIED")) {
            json_auto_t *one = json_pack("[O]", json_object_get(event, "object"));
            (void)show(events, one, 1);
        }
        buf_consume(&events->line, size_bytes + 1);
    }
    return !events->line.overflowed && fflush(events->cli->io.out) == 0;
}

static int watch(struct events *events, const char *version, struct error *error)
{
    buf_auto_t path = BUF_INIT;
    (void)fflush(events->cli->io.out);
    resource_path(&model_kind_event, events->namespace_name, NULL, &path);
    buf_printf(&path, "?watch=true&resourceVersion=%s", version);
    return client_follow(events->client, buf_text(&path), on_watch, events, error);
}

/* ---- The command */

static int run(struct events *events, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    json_t *found = NULL;
    bool watching = cli_flag(arguments, "watch", false);
    if (cli_connect(events->cli, arguments, &events->client, &error) < 0 ||
        list(events, &found, &error) < 0)
        return cli_fail(events->cli, &error);
    size_t count = show(events, field_at(found, "items"), SIZE_MAX / 2);
    int result = 0;
    if (watching)
        result = watch(events, field_text(found, "metadata.resourceVersion"), &error);
    else if (count == 0)
        fprintf(events->cli->io.err, "No events found%s%s%s.\n",
                events->namespace_name != NULL ? " in " : "",
                string_or_empty(events->namespace_name),
                events->namespace_name != NULL ? " namespace" : "");
    json_decref(found);
    return result < 0 ? cli_fail(events->cli, &error) : CLI_OK;
}

static int run_past(struct events *events, const struct cli_arguments *arguments, uint64_t since_ms)
{
    struct error error = ERROR_INIT;
    json_auto_t *items = NULL;
    const struct past_query query = {"warnings", events->namespace_name, events->kind, events->name,
                                     since_ms};
    if (cli_connect(events->cli, arguments, &events->client, &error) < 0 ||
        past_get(events->cli, events->client, &query, &items, &error) < 0)
        return cli_fail(events->cli, &error);
    events->name = NULL; /* The nodes have selected them, and know the owners of deleted pods. */
    if (show(events, items, SIZE_MAX / 2) == 0)
        fprintf(events->cli->io.err, "No warnings found.\n");
    return CLI_OK;
}

static int take_since(const struct cli_arguments *arguments, uint64_t *ret_since_ms,
                      struct error *error)
{
    const char *since = cli_value(arguments, "since"), *types = cli_value(arguments, "types");
    if (since == NULL)
        return 0;
    if (cli_flag(arguments, "watch", false) || (types != NULL && strcasecmp(types, "Warning") != 0))
        return error_set(error, ERROR_INVALID,
                         "--since shows only past warnings, so it cannot be used with --watch or "
                         "other --types");
    return duration_parse(since, ret_since_ms, error) < 0 ? error_prefix(error, "--since") : 0;
}

/* Parses the object whose events to show, from the operands or --for. */
static int take_subject(const struct cli_arguments *arguments, struct events *events,
                        struct resources *subject, struct error *error)
{
    char *operand = (char *)(uintptr_t)cli_value(arguments, "for");
    struct cli_arguments objects = *arguments;
    if (operand == NULL && objects.operands_count == 0)
        return 0;
    if (operand != NULL && objects.operands_count > 0)
        return error_set(error, ERROR_INVALID, "KIND/NAME and --for cannot be used together");
    if (operand != NULL) {
        objects.operands = &operand;
        objects.operands_count = 1;
    }
    if (resources_parse(&objects, subject, error) < 0)
        return -1;
    if (subject->items[0].name == NULL || subject->count != 1)
        return error_set(error, ERROR_INVALID, "specify one object: KIND/NAME");
    events->kind = subject->items[0].kind;
    events->name = subject->items[0].name;
    if (!events->kind->namespaced && events->namespace_name != NULL)
        events->namespace_name = MODEL_NAMESPACE_DEFAULT;
    return 0;
}

static int run_events(struct cli *cli, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    struct resources subject = {.count = 0};
    struct events events = {
        .cli = cli,
        .types = cli_value(arguments, "types"),
        .headers = !cli_flag(arguments, "no-headers", false),
    };
    events.namespace_name =
        cli_flag(arguments, "all-namespaces", false) ? NULL : resource_namespace(arguments);
    events.table = TABLE_INIT;
    uint64_t since_ms = 0;
    int code = CLI_OK;
    if (take_subject(arguments, &events, &subject, &error) < 0 ||
        take_since(arguments, &since_ms, &error) < 0)
        code = cli_usage_error(cli, arguments, "%s", error.message);
    else
        code = since_ms > 0 ? run_past(&events, arguments, since_ms) : run(&events, arguments);
    resources_fini(&subject);
    buf_fini(&events.line);
    table_fini(&events.table);
    return code;
}

const struct cli_command command_events = {
    .name = "events",
    .synopsis = "[KIND/NAME] [-w]",
    .summary = "List recent events",
    .description = "Events record where pods started, why containers exited or failed to start, "
                   "and which nodes\n"
                   "joined or left. They are kept for an hour. With --since, the command shows "
                   "warnings of up to\n"
                   "a week, with the latest of each kind for each hour.",
    .examples = "shoal events\n"
                "shoal events deployment/web\n"
                "shoal events cronjob/export --since 2d\n"
                "shoal events -A --types Warning -w",
    .options = options,
    .operands = CLI_OPERANDS_KINDS,
    .remote = true,
    .run = run_events,
};
