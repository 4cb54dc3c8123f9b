/* shoal volume list: shows PVCs, orphaned volumes and deleted data. */
#include <string.h>

#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/units/display.h"
#include "model/units/timestamp.h"
#include "src/cli/client/resource.h"
#include "src/cli/output/output.h"
#include "src/cli/output/table.h"
#include "src/cli/volumes/volume.h"

/* The API responses that the listing is built from. */
struct volumes {
    json_t *claims, *pods, *nodes;
};

static void volumes_fini(struct volumes *volumes)
{
    json_decref(volumes->claims);
    json_decref(volumes->pods);
    json_decref(volumes->nodes);
}

static int volumes_read(struct client *client, const char *namespace_name,
                        struct volumes *ret_volumes, struct error *error)
{
    *ret_volumes = (struct volumes){.claims = NULL};
    if (resource_list(client, &model_kind_persistentvolumeclaim, namespace_name,
                      &ret_volumes->claims, error) < 0 ||
        resource_list(client, &model_kind_pod, namespace_name, &ret_volumes->pods, error) < 0)
        return -1;
    if (client_get(client, "/shoal/v1/volumes", &ret_volumes->nodes, error) == 0)
        return 0;
    if (error->code != ERROR_DENIED)
        return -1;
    *error = ERROR_INIT; /* Users limited to a namespace cannot list the nodes' disks. */
    return 0;
}

/* ---- Building the listing */

static bool has_ended(const json_t *pod)
{
    const char *phase = field_text(pod, "status.phase");
    return STRING_IS_ONE_OF(phase, "Succeeded", "Failed");
}

int volume_refuse_external(const json_t *claim, struct error *error)
{
    const char *driver = field_text(claim, "status.shoal.driver");
    return driver[0] == '\0' ? 0
                             : error_set(error, ERROR_INVALID,
                                         "the PVC belongs to CSI driver %s; use the tools of its "
                                         "storage system",
                                         driver);
}

bool volume_is_used(const json_t *claim, const json_t *pod)
{
    const char *name = field_text(claim, "metadata.name");
    bool found = false;
    JSON_ARRAY_FOREACH (volume, field_at(pod, "spec.volumes"))
        found = found || string_equal(field_text(volume, "persistentVolumeClaim.claimName"), name);
    return found && !has_ended(pod) &&
           string_equal(field_text(pod, "metadata.namespace"),
                        field_text(claim, "metadata.namespace"));
}

const json_t *volume_on_node(const json_t *nodes, const char *node, const char *name)
{
    const json_t *item = field_find(field_at(nodes, "items"), "node", node);
    return field_find(field_at(item, "volumes"), "name", name);
}

static json_t *describe_claim(const struct volumes *volumes, const json_t *claim)
{
    const char *node = field_text(claim, "status.shoal.node");
    const json_t *volume =
        volume_on_node(volumes->nodes, node, field_text(claim, "spec.volumeName"));
    json_t *users = json_array();
    JSON_ARRAY_FOREACH (pod, volumes->pods) {
        if (volume_is_used(claim, pod))
            json_array_append_new(users, json_string(field_text(pod, "metadata.name")));
    }
    json_t *item = json_pack("{s:s, s:s, s:s, s:s, s:s, s:o}", "namespace",
                             field_text(claim, "metadata.namespace"), "claim",
                             field_text(claim, "metadata.name"), "node", node, "volume",
                             field_text(claim, "spec.volumeName"), "size",
                             field_text(claim, "spec.resources.requests.storage"), "usedBy", users);
    json_object_set(item, "lastBackupTime", field_at(claim, "status.shoal.lastBackupTime"));
    const char *source = field_text(claim, "spec.dataSource.name");
    if (source[0] == '\0')
        source = field_text(claim, "spec.dataSourceRef.name");
    if (source[0] != '\0')
        json_object_set_new(item, "copyOf", json_string(source));
    if (volume_replicas(claim) != NULL)
        json_object_set(item, "replication", field_at(claim, "status.shoal.replication"));
    if (volume != NULL) {
        json_object_set(item, "usedBytes", json_object_get(volume, "bytes"));
        json_object_set(item, "incomplete", json_object_get(volume, "incomplete"));
    }
    return item;
}

/* Returns a new array of the volumes in every node's `field` list that `filter` accepts. A NULL
 * `namespace_name` selects all namespaces. */
static json_t *collect(const json_t *nodes, const char *field, const char *namespace_name,
                       bool (*filter)(const json_t *volume))
{
    json_t *list = json_array();
    JSON_ARRAY_FOREACH (node, field_at(nodes, "items")) {
        JSON_ARRAY_FOREACH (volume, field_at(node, field)) {
            struct model_key key;
            bool known = model_key_parse(field_text(volume, "claim"), &key);
            if ((filter != NULL && !filter(volume)) ||
                (namespace_name != NULL && known &&
                 !string_equal(key.namespace_name, namespace_name)))
                continue;
            json_array_append_new(
                list,
                json_pack("{s:s, s:s, s:s, s:s, s:O*, s:O*, s:O*, s:O*, s:O*, s:O*, s:O*, s:O*}",
                          "namespace", known ? key.namespace_name : "", "claim",
                          known ? key.name : "", "node", field_text(node, "node"), "volume",
                          field_text(volume, "name"), "usedBytes",
                          json_object_get(volume, field_at(volume, "diskBytes") != NULL
                                                      ? "diskBytes"
                                                      : "bytes"),
                          "fileBytes", json_object_get(volume, "bytes"), "incomplete",
                          json_object_get(volume, "incomplete"), "deletedAt",
                          json_object_get(volume, "since"), "size", json_object_get(volume, "size"),
                          "state", json_object_get(volume, "state"), "reason",
                          json_object_get(volume, "reason"), "unusedSince",
                          json_object_get(volume, "unusedSince")));
        }
    }
    return list;
}

static bool is_unbound(const json_t *volume)
{
    const char *state = field_text(volume, "state");
    return STRING_IS_ONE_OF(state, "Orphaned", "Released", "Recovering");
}

json_t *volume_orphans(const json_t *nodes, const char *namespace_name)
{
    return collect(nodes, "volumes", namespace_name, is_unbound);
}

static json_t *describe(const struct volumes *volumes, const char *namespace_name)
{
    json_t *claims = json_array();
    JSON_ARRAY_FOREACH (claim, volumes->claims)
        json_array_append_new(claims, describe_claim(volumes, claim));
    return json_pack("{s:o, s:o, s:o}", "claims", claims, "orphans",
                     volume_orphans(volumes->nodes, namespace_name), "trash",
                     collect(volumes->nodes, "discarded", namespace_name, NULL));
}

/* ---- Tables */

static void put_text(struct table *table, const json_t *item, const char *field)
{
    const char *text = field_text(item, field);
    table_cell(table, TONE_NONE, "%s", text[0] != '\0' ? text : "-");
}

void volume_put_age(struct table *table, const char *time, wall_ms_t now_wall_ms)
{
    char age[TIMESTAMP_TEXT_BYTES_MAX];
    if (time[0] == '\0')
        table_cell(table, TONE_WARN, "never");
    else
        table_cell(table, TONE_NONE, "%s ago", timestamp_format_age(time, now_wall_ms, age));
}

static bool has_backups(const json_t *claims)
{
    JSON_ARRAY_FOREACH (claim, claims)
        if (field_at(claim, "lastBackupTime") != NULL)
            return true;
    return false;
}

/* Adds the used size, prefixed with ">" if the measurement is incomplete. */
static void put_used(struct table *table, const json_t *item)
{
    char text[MODEL_AMOUNT_TEXT_BYTES_MAX];
    int64_t bytes = field_number(item, "usedBytes", -1);
    if (bytes < 0)
        table_cell(table, TONE_NONE, "-");
    else
        table_cell(table, TONE_NONE, "%s%s", field_true(item, "incomplete") ? ">" : "",
                   model_amount_bytes((uint64_t)bytes, text));
}

static void put_users(struct table *table, const json_t *users)
{
    buf_auto_t text = BUF_INIT;
    for (size_t i = 0; i < json_array_size(users); i++)
        buf_printf(&text, "%s%s", i > 0 ? "," : "", json_text(json_array_get(users, i)));
    table_cell(table, TONE_NONE, "%s", text.size_bytes > 0 ? buf_text(&text) : "-");
}

static void put_replicas(struct table *table, const json_t *item, wall_ms_t now_wall_ms)
{
    buf_auto_t text = BUF_INIT;
    volume_describe_replicas(field_at(item, "replication.replicas"), now_wall_ms, &text);
    table_cell(table, TONE_NONE, "%s", text.size_bytes > 0 ? buf_text(&text) : "-");
}

static void begin_table(struct table *table, bool namespaces, const char *const headers[])
{
    *table = TABLE_INIT;
    if (namespaces)
        table_column(table, "Namespace");
    table_columns(table, headers);
}

static void print_claims(const struct cli *cli, const json_t *claims, bool namespaces, bool headers)
{
    static const char *const names[] = {"PVC",     "Node",    "Size",     "Used",
                                        "Used by", "Copy of", "Replicas", NULL};
    struct table table;
    bool shows_backups = has_backups(claims);
    begin_table(&table, namespaces, names);
    if (shows_backups)
        table_column(&table, "Backed up");
    JSON_ARRAY_FOREACH (claim, claims) {
        if (namespaces)
            put_text(&table, claim, "namespace");
        put_text(&table, claim, "claim");
        put_text(&table, claim, "node");
        put_text(&table, claim, "size");
        put_used(&table, claim);
        put_users(&table, field_at(claim, "usedBy"));
        put_text(&table, claim, "copyOf");
        put_replicas(&table, claim, cli->io.now_wall_ms());
        if (shows_backups)
            volume_put_age(&table, field_text(claim, "lastBackupTime"), cli->io.now_wall_ms());
    }
    table_print(&table, cli, headers);
    table_fini(&table);
}

static void print_orphans(const struct cli *cli, const json_t *orphans, bool namespaces,
                          bool headers)
{
    static const char *const names[] = {"Volume", "Node",     "Used",   "State",
                                        "Since",  "Last PVC", "Reason", NULL};
    struct table table;
    begin_table(&table, namespaces, names);
    JSON_ARRAY_FOREACH (volume, orphans) {
        if (namespaces)
            put_text(&table, volume, "namespace");
        put_text(&table, volume, "volume");
        put_text(&table, volume, "node");
        put_used(&table, volume);
        put_text(&table, volume, "state");
        put_text(&table, volume, "unusedSince");
        put_text(&table, volume, "claim");
        put_text(&table, volume, "reason");
    }
    table_print(&table, cli, headers);
    table_fini(&table);
}

static void print_trash(const struct cli *cli, const json_t *trash, bool namespaces, bool headers)
{
    static const char *const names[] = {"Old data of", "Node", "Used", "Deleted", "Volume", NULL};
    struct table table;
    begin_table(&table, namespaces, names);
    JSON_ARRAY_FOREACH (volume, trash) {
        char age[TIMESTAMP_TEXT_BYTES_MAX];
        if (namespaces)
            put_text(&table, volume, "namespace");
        put_text(&table, volume, "claim");
        put_text(&table, volume, "node");
        put_used(&table, volume);
        table_cell(
            &table, TONE_NONE, "%s ago",
            timestamp_format_age(field_text(volume, "deletedAt"), cli->io.now_wall_ms(), age));
        put_text(&table, volume, "volume");
    }
    table_print(&table, cli, headers);
    table_fini(&table);
}

static void print_all(struct cli *cli, const json_t *json, bool namespaces, bool headers)
{
    const json_t *claims = field_at(json, "claims"), *trash = field_at(json, "trash");
    if (json_array_size(claims) > 0)
        print_claims(cli, claims, namespaces, headers);
    else
        fprintf(cli->io.err, "No PVCs found.\n");
    if (json_array_size(field_at(json, "orphans")) > 0) {
        fprintf(cli->io.out, "\n");
        print_orphans(cli, field_at(json, "orphans"), namespaces, headers);
    }
    if (json_array_size(trash) > 0) {
        fprintf(cli->io.out, "\n");
        print_trash(cli, trash, namespaces, headers);
    }
}

/* ---- The command */

static const struct cli_option list_options[] = {
    CLI_OPTION_NAMESPACE,
    {.name = "all-namespaces", .letter = 'A', .help = "Include all namespaces"},
    {.name = "output", .letter = 'o', .value = "json|yaml", .help = "Output format"},
    {.name = "no-headers", .help = "Do not print headers"},
    {.name = NULL},
};

static int run_list(struct cli *cli, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    struct client *client = NULL;
    struct volumes volumes = {.claims = NULL};
    const char *output = cli_value(arguments, "output");
    bool all = cli_flag(arguments, "all-namespaces", false);
    const char *namespace_name = all ? NULL : resource_namespace(arguments);
    int result = cli_connect(cli, arguments, &client, &error);
    if (result == 0)
        result = volumes_read(client, namespace_name, &volumes, &error);
    if (result == 0) {
        json_auto_t *json = describe(&volumes, namespace_name);
        if (output != NULL)
            result = output_document(cli, json, string_equal(output, "yaml"), &error);
        else
            print_all(cli, json, all, !cli_flag(arguments, "no-headers", false));
    }
    volumes_fini(&volumes);
    return result == 0 ? CLI_OK : cli_fail(cli, &error);
}

const struct cli_command command_volume_list = {
    .name = "volume list",
    .synopsis = "",
    .summary = "List PVCs with their nodes, usage and pods",
    .description =
        "SIZE is the PVC's request, and USED is the disk space that its files occupy. REPLICAS\n"
        "shows the node and age of each replica. Also lists orphaned and released volumes, with\n"
        "when and why they arose. They remain until you adopt or delete them. The data of deleted\n"
        "or moved PVCs is listed too, and nodes keep it for a day.",
    .examples = "shoal volume list\n"
                "shoal volume list -A -o json",
    .options = list_options,
    .remote = true,
    .run = run_list,
};
