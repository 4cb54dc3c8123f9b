/* shoal get: lists and watches objects. */
#include <string.h>

#include "base/bytes.h"
#include "base/json_foreach.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "src/cli/client/resource.h"
#include "src/cli/output/columns.h"
#include "src/cli/output/format.h"

static const struct cli_option options[] = {
    CLI_OPTION_NAMESPACE,
    {.name = "all-namespaces", .letter = 'A', .help = "Include all namespaces"},
    {.name = "output",
     .letter = 'o',
     .value = "wide|json|yaml|name|jsonpath=|custom-columns=",
     .help = "Output format"},
    {.name = "sort-by", .value = "PATH", .help = "Sort by this field, such as .metadata.name"},
    {.name = "selector",
     .letter = 'l',
     .value = "LABELS",
     .help = "Label selector, such as app=web,tier in (a, b)"},
    {.name = "field-selector",
     .value = "FIELDS",
     .help = "Field selector, such as status.phase=Running"},
    {.name = "watch", .letter = 'w', .help = "After listing, watch for changes"},
    {.name = "no-headers", .help = "Do not print headers"},
    {.name = "show-labels", .help = "Show all labels as the last column"},
    {.name = "label-columns",
     .letter = 'L',
     .value = "KEYS",
     .help = "Show these labels as columns"},
    {.name = "show-managed-fields", .help = "Keep managedFields in JSON and YAML output"},
    {.name = NULL},
};

#define LABEL_COLUMNS_MAX 16

struct get {
    struct cli *cli;
    struct client *client;
    const char *output;
    struct format format;
    const char *label_columns;
    const char *namespace_name; /* NULL for all namespaces. */
    struct buf selectors;       /* Query prefix such as "labelSelector=...&"; may be empty. */
    bool all_namespaces, headers, many_kinds, managed_fields, labels, sorts;
    struct table table;
    json_t *definitions; /* The columns of the last Table from the agent. */
    json_t *found;       /* Collected objects, for JSON and YAML output. */
    json_t *known;       /* While watching, maps "namespace/name/uid" to the object. */
    struct buf line;     /* The incomplete last line of the watch. */
    size_t shown_count;
    bool gap; /* Print an empty line before the next table. */
    int code;
};

static bool is_output(const struct get *get, const char *name)
{
    return string_equal(get->output, name);
}

/* Only the agent knows the columns of a custom resource, and only a Table without objects lists the
 * Secrets that it cannot decrypt. Sorting may need any field of a Secret. */
static bool needs_table(const struct get *get, const struct model_kind_info *kind)
{
    return (kind->is_custom || (kind->sealed && !get->sorts)) && get->found == NULL;
}

static const char *row_query(const struct model_kind_info *kind)
{
    return kind->sealed ? "includeObject=Metadata" : "includeObject=Object";
}

static struct columns columns_of(const struct get *get, const struct model_kind_info *kind)
{
    return (struct columns){
        .kind = kind,
        .namespaces = get->all_namespaces,
        .wide = is_output(get, "wide"),
        .kinds = get->many_kinds,
        .labels = get->labels,
        .label_columns = get->label_columns,
        .now_wall_ms = get->cli->io.now_wall_ms(),
        .definitions = needs_table(get, kind) ? get->definitions : NULL,
    };
}

/* ---- Fetching */

static void print_error(struct get *get, const struct error *error)
{
    get->code = cli_fail(get->cli, error);
}

/* Returns the object in a row of a Table, with the row's cells. */
static json_t *take_row(struct get *get, const json_t *table, size_t index)
{
    const json_t *row = json_array_get(json_object_get(table, "rows"), index);
    json_t *definitions = json_object_get(table, "columnDefinitions");
    if (json_array_size(definitions) > 0) {
        json_decref(get->definitions);
        get->definitions = json_incref(definitions);
    }
    json_object_set(json_object_get(row, "object"), COLUMNS_CELLS, json_object_get(row, "cells"));
    return json_object_get(row, "object");
}

static void collect_rows(struct get *get, const struct resource *resource, json_t *objects)
{
    struct error error = ERROR_INIT;
    buf_auto_t path = BUF_INIT;
    json_auto_t *table = NULL;
    resource_path(resource->kind, get->namespace_name, resource->name, &path);
    buf_printf(&path, "?%s%s", buf_text(&get->selectors), row_query(resource->kind));
    const struct client_request request = {
        .method = "GET", .path = buf_text(&path), .wants_table = true};
    if (client_call(get->client, &request, &table, &error) < 0)
        print_error(get, &error);
    for (size_t i = 0; i < json_array_size(json_object_get(table, "rows")); i++)
        json_array_append(objects, take_row(get, table, i));
}

/* Appends the objects that `resource` refers to. */
static void collect(struct get *get, const struct resource *resource, json_t *objects)
{
    struct error error = ERROR_INIT;
    json_t *json = NULL;
    if (needs_table(get, resource->kind)) {
        collect_rows(get, resource, objects);
    } else if (resource->name != NULL) {
        const char *namespace_name =
            get->namespace_name != NULL ? get->namespace_name : MODEL_NAMESPACE_DEFAULT;
        if (resource_get(get->client, resource->kind, namespace_name, resource->name, &json,
                         &error) < 0)
            print_error(get, &error);
        else
            json_array_append_new(objects, json);
    } else if (resource_select(get->client, resource->kind, get->namespace_name,
                               buf_text(&get->selectors), &json, &error) < 0) {
        print_error(get, &error);
    } else {
        json_array_extend(objects, json);
        json_decref(json);
    }
}

/* ---- Printing */

static void show_table(struct get *get, const struct model_kind_info *kind, const json_t *objects)
{
    struct columns columns = columns_of(get, kind);
    if (json_array_size(objects) == 0)
        return;
    table_fini(&get->table);
    columns_begin(&columns, &get->table);
    JSON_ARRAY_FOREACH (object, objects)
        columns_row(&columns, object, &get->table);
    if (get->gap)
        fputc('\n', get->cli->io.out);
    table_print(&get->table, get->cli, get->headers);
    get->gap = get->headers;
}

static void show_names(struct get *get, const struct model_kind_info *kind, const json_t *objects)
{
    JSON_ARRAY_FOREACH (object, objects) {
        buf_auto_t title = BUF_INIT;
        resource_title(kind, field_text(object, "metadata.name"), &title);
        fprintf(get->cli->io.out, "%s\n", buf_text(&title));
    }
}

static void show(struct get *get, const struct model_kind_info *kind, json_t *objects)
{
    get->shown_count += json_array_size(objects);
    if (is_output(get, "name"))
        show_names(get, kind, objects);
    else if (get->found != NULL)
        json_array_extend(get->found, objects);
    else
        show_table(get, kind, objects);
}

/* Removes managedFields, which is long and rarely needed. */
static void hide_managed(const struct get *get, json_t *json)
{
    json_t *items = json_object_get(json, "items");
    if (get->managed_fields)
        return;
    json_object_del(json_object_get(json, "metadata"), "managedFields");
    JSON_ARRAY_FOREACH (item, items)
        hide_managed(get, item);
}

static int write_document(struct get *get, json_t *json)
{
    struct error error = ERROR_INIT;
    hide_managed(get, json);
    if (format_is_custom(&get->format)) {
        format_print(&get->format, get->cli, json, get->headers);
        get->headers = false; /* Watch updates omit the header. */
        return CLI_OK;
    }
    return output_document(get->cli, json, is_output(get, "yaml"), &error) < 0
               ? cli_fail(get->cli, &error)
               : CLI_OK;
}

/* ---- Watching */

static void identify(const json_t *object, struct buf *id)
{
    buf_clear(id);
    buf_printf(id, "%s/%s/%s", field_text(object, "metadata.namespace"),
               field_text(object, "metadata.name"), field_text(object, "metadata.uid"));
}

static void show_change(struct get *get, const struct resource *resource, json_t *object)
{
    struct columns columns = columns_of(get, resource->kind);
    if (get->found != NULL) {
        (void)write_document(get, object);
    } else if (is_output(get, "name")) {
        json_auto_t *one = json_pack("[O]", object);
        show_names(get, resource->kind, one);
    } else {
        bool first = get->table.columns_count == 0;
        if (first)
            columns_begin(&columns, &get->table);
        table_clear(&get->table);
        columns_row(&columns, object, &get->table);
        table_print(&get->table, get->cli, first && get->headers);
    }
}

struct watching {
    struct get *get;
    const struct resource *resource;
};

static void take_event(const struct watching *watching, const json_t *event)
{
    struct get *get = watching->get;
    json_t *object = field_at(event, "object");
    buf_auto_t id = BUF_INIT;
    if (needs_table(get, watching->resource->kind))
        object = take_row(get, object, 0);
    if (string_equal(field_text(event, "type"), "BOOKMARK") ||
        (watching->resource->name != NULL &&
         !string_equal(field_text(object, "metadata.name"), watching->resource->name)))
        return;
    identify(object, &id);
    bool deleted = string_equal(field_text(event, "type"), "DELETED");
    bool same = json_equal(json_object_get(get->known, buf_text(&id)), object) == 1;
    if (deleted)
        json_object_del(get->known, buf_text(&id));
    else
        json_object_set(get->known, buf_text(&id), object);
    if (deleted || !same)
        show_change(get, watching->resource, object);
}

/* Parses one JSON document per line. */
static bool on_watch(void *context, struct bytes data)
{
    const struct watching *watching = context;
    struct get *get = watching->get;
    buf_append_bytes(&get->line, data);
    const uint8_t *end = NULL;
    while (get->line.size_bytes > 0 &&
           (end = memchr(get->line.data, '\n', get->line.size_bytes)) != NULL) {
        size_t size_bytes = (size_t)(end - get->line.data);
        json_auto_t *event = json_loadb((const char *)get->line.data, size_bytes, 0, NULL);
        if (event != NULL)
            take_event(watching, event);
        buf_consume(&get->line, size_bytes + 1);
    }
    return !get->line.overflowed && fflush(get->cli->io.out) == 0;
}

static int watch(struct get *get, const struct resource *resource, const json_t *objects)
{
    struct error error = ERROR_INIT;
    struct watching watching = {.get = get, .resource = resource};
    buf_auto_t path = BUF_INIT;
    buf_auto_t id = BUF_INIT;
    get->known = json_object();
    JSON_ARRAY_FOREACH (object, objects) {
        identify(object, &id);
        json_object_set(get->known, buf_text(&id), object);
    }
    (void)fflush(get->cli->io.out);
    resource_path(resource->kind, get->namespace_name, NULL, &path);
    buf_printf(&path, "?%swatch=true", buf_text(&get->selectors));
    if (needs_table(get, resource->kind))
        buf_printf(&path, "&%s", row_query(resource->kind));
    const struct client_request request = {
        .method = "GET",
        .path = buf_text(&path),
        .wants_table = needs_table(get, resource->kind),
        .on_body = on_watch,
        .context = &watching,
        .idle_timeout_ms = CLIENT_IDLE_TIMEOUT_NEVER,
    };
    int result = client_call(get->client, &request, NULL, &error);
    return result < 0 ? cli_fail(get->cli, &error) : CLI_OK;
}

/* ---- The command */

/* Fetches named objects one by one, but prints each kind as one table. */
static void get_all(struct get *get, const struct resources *resources)
{
    for (size_t i = 0; i < resources->count;) {
        const struct model_kind_info *kind = resources->items[i].kind;
        json_auto_t *objects = json_array();
        for (; i < resources->count && resources->items[i].kind == kind; i++)
            collect(get, &resources->items[i], objects);
        format_sort(&get->format, objects);
        show(get, kind, objects);
    }
}

static int finish(struct get *get, const struct resources *resources)
{
    bool single = resources->count == 1 && resources->items[0].name != NULL;
    if (get->found == NULL) {
        if (get->shown_count == 0 && get->code == CLI_OK && get->namespace_name != NULL &&
            resources->items[0].kind->namespaced)
            fprintf(get->cli->io.err, "No resources found in %s namespace.\n", get->namespace_name);
        else if (get->shown_count == 0 && get->code == CLI_OK)
            fprintf(get->cli->io.err, "No resources found.\n");
        return get->code;
    }
    if (single && json_array_size(get->found) == 1)
        return write_document(get, json_array_get(get->found, 0));
    if (single) /* The "not found" error was already printed. */
        return get->code;
    json_auto_t *list = json_pack("{s:s, s:s, s:{s:s}, s:O}", "apiVersion", "v1", "kind", "List",
                                  "metadata", "resourceVersion", "", "items", get->found);
    int code = write_document(get, list);
    return get->code != CLI_OK ? get->code : code;
}

static int get_and_watch(struct get *get, const struct resources *resources)
{
    json_auto_t *objects = json_array();
    collect(get, &resources->items[0], objects);
    format_sort(&get->format, objects);
    if (get->code == CLI_OK && get->found != NULL)
        JSON_ARRAY_FOREACH (object, objects)
            (void)write_document(get, object);
    else if (get->code == CLI_OK)
        show(get, resources->items[0].kind, objects);
    return get->code == CLI_OK ? watch(get, &resources->items[0], objects) : get->code;
}

static size_t count_keys(const char *keys)
{
    size_t count = keys != NULL;
    for (; keys != NULL && *keys != '\0'; keys++)
        count += *keys == ',';
    return count;
}

static int run(struct get *get, const struct cli_arguments *arguments,
               const struct resources *resources)
{
    struct error error = ERROR_INIT;
    bool watching = cli_flag(arguments, "watch", false);
    if (watching && resources->count != 1)
        return cli_usage_error(get->cli, arguments, "--watch requires a single kind or object");
    if (count_keys(get->label_columns) > LABEL_COLUMNS_MAX)
        return cli_usage_error(get->cli, arguments, "--label-columns takes at most %d keys",
                               LABEL_COLUMNS_MAX);
    if (get->all_namespaces && resources->items[0].name != NULL)
        return cli_usage_error(get->cli, arguments, "a name cannot be used with --all-namespaces");
    if (cli_connect(get->cli, arguments, &get->client, &error) < 0)
        return cli_fail(get->cli, &error);
    if (is_output(get, "json") || is_output(get, "yaml") || format_is_custom(&get->format))
        get->found = json_array();
    if (watching)
        return get_and_watch(get, resources);
    get_all(get, resources);
    return finish(get, resources);
}

static int run_get(struct cli *cli, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    struct resources resources;
    const char *output = cli_value(arguments, "output");
    struct get get = {
        .cli = cli,
        .output = string_or_empty(output),
        .all_namespaces = cli_flag(arguments, "all-namespaces", false),
        .headers = !cli_flag(arguments, "no-headers", false),
        .managed_fields = cli_flag(arguments, "show-managed-fields", false),
        .sorts = cli_value(arguments, "sort-by") != NULL,
    };
    resource_query(&get.selectors, "labelSelector", cli_value(arguments, "selector"));
    resource_query(&get.selectors, "fieldSelector", cli_value(arguments, "field-selector"));
    get.labels = cli_flag(arguments, "show-labels", false);
    get.label_columns = cli_value(arguments, "label-columns");
    get.namespace_name = get.all_namespaces ? NULL : resource_namespace(arguments);
    get.table = TABLE_INIT;
    int code = CLI_OK;
    if (resources_resolve(cli, arguments, &resources, &error) < 0 ||
        format_parse(output, cli_value(arguments, "sort-by"), &get.format, &error) < 0) {
        code = error.code == ERROR_INVALID ? cli_usage_error(cli, arguments, "%s", error.message)
                                           : cli_fail(cli, &error);
    } else {
        get.many_kinds = resources.many_kinds;
        code = run(&get, arguments, &resources);
    }
    format_fini(&get.format);
    json_decref(get.found);
    json_decref(get.known);
    json_decref(get.definitions);
    buf_fini(&get.line);
    buf_fini(&get.selectors);
    table_fini(&get.table);
    resources_fini(&resources);
    return code;
}

const struct cli_command command_get = {
    .name = "get",
    .synopsis = "KIND[,KIND...] [NAME...] | KIND/NAME...",
    .summary = "Display one or many resources",
    .description = "`shoal api-resources` lists the kinds and their short names. `all` selects all "
                   "workloads,\n"
                   "pods and Services. Any agent can show the whole cluster.",
    .examples = "shoal get pods                        # in the default namespace\n"
                "shoal get pods -A -o wide             # in all namespaces, with IP and node\n"
                "shoal get deployment web -o yaml\n"
                "shoal get pods -w                     # watch for changes\n"
                "shoal get pods --sort-by .status.startTime -L app\n"
                "shoal get pod web-0 -o jsonpath='{.status.podIP}'\n"
                "shoal get nodes -o wide               # with allocated resources",
    .options = options,
    .operands = CLI_OPERANDS_KINDS,
    .remote = true,
    .run = run_get,
};
