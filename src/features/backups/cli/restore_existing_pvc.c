/* shoal volume restore: replaces the data of an existing PVC (docs/adr/0165). A temporary PVC gets
 * the data while the pods run. The node then stops the pods and exchanges the data of the two PVCs
 * atomically, and the temporary one is deleted. No workload is changed, so the pods start again
 * wherever the command is interrupted. */
#include <stdio.h>
#include <string.h>

#include "base/json_foreach.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/object/volume.h"
#include "model/object/volume_copy.h"
#include "model/units/timestamp.h"
#include "src/cli/client/resource.h"
#include "src/cli/output/output.h"
#include "src/cli/volumes/volume.h"
#include "src/features/backups/cli/offsite.h"

#define TIMEOUT_TEXT "10m"
#define POLL_MS      250
/* How often to repeat a request to a node that has not heard of the temporary PVC yet. */
#define RETRIES_MAX 40

struct replacement {
    struct offsite offsite;
    struct client *client;
    const char *namespace_name, *name;
    uint64_t timeout_ms;
    json_t *claim;     /* The PVC before the restore. */
    json_t *backup;    /* The off-site backup to use, or NULL. */
    json_t *disks;     /* The response to GET /shoal/v1/volumes. */
    json_t *temporary; /* The temporary PVC, once it exists. */
    json_t *pods;      /* The pods that used the PVC just before the exchange. */
    const char *node;  /* Where the new data is. */
    int64_t epoch;     /* The epoch of the binding that the last adoption began. */
};

static const char *option(const struct replacement *replacement, const char *name)
{
    return cli_value(replacement->offsite.arguments, name);
}

static const char *without_kind(const char *operand)
{
    return string_has_prefix(operand, "pvc/") ? operand + strlen("pvc/") : operand;
}

static const char *node_of(const json_t *claim)
{
    return field_text(claim, "status.shoal.node");
}

static int get_claim(const struct replacement *replacement, const char *name, json_t **ret_claim,
                     struct error *error)
{
    return resource_get(replacement->client, &model_kind_persistentvolumeclaim,
                        replacement->namespace_name, name, ret_claim, error);
}

/* ---- Checks, which change nothing */

static int check_claim(struct replacement *replacement, struct error *error)
{
    const char *name = replacement->name;
    if (get_claim(replacement, name, &replacement->claim, error) < 0)
        return error->code != ERROR_NOT_FOUND
                   ? -1
                   : error_set(error, ERROR_NOT_FOUND,
                               "it does not exist; to restore a deleted PVC, run `shoal restore "
                               "--backup latest pvc/%s -n %s`",
                               name, replacement->namespace_name);
    const char *volume = field_text(replacement->claim, "spec.volumeName");
    if (field_at(replacement->claim, "metadata.deletionTimestamp") != NULL)
        return error_set(error, ERROR_CONFLICT,
                         "it is being deleted; stop its pods, and then run `shoal restore --backup "
                         "latest pvc/%s -n %s`",
                         name, replacement->namespace_name);
    if (volume_refuse_external(replacement->claim, error) < 0)
        return -1;
    if (volume[0] != '\0' && !string_has_prefix(volume, "pvc-"))
        return error_set(error, ERROR_INVALID, "its volume %s was not provisioned by Shoal",
                         volume);
    if (!model_claim_awaits_data(replacement->claim) &&
        !cli_flag(replacement->offsite.arguments, "replace", false))
        return error_set(error, ERROR_EXISTS,
                         "it has data; add --replace to restart its pods and move that data to the "
                         "trash");
    return 0;
}

/* Also checks that the user is an administrator, because no other may list the volumes. */
static int check_node(struct replacement *replacement, struct error *error)
{
    const char *from = option(replacement, "from"), *wanted = option(replacement, "node");
    json_auto_t *source = NULL;
    int result = from != NULL ? get_claim(replacement, without_kind(from), &source, error) : 0;
    const char *node =
        wanted != NULL ? wanted : node_of(from != NULL ? source : replacement->claim);
    const char *advice =
        option(replacement, "backup") != NULL ? "; choose a node with --node" : "; use --backup";
    if (result == 0)
        result = client_get(replacement->client, "/shoal/v1/volumes", &replacement->disks, error);
    if (result == 0 && node[0] == '\0')
        result = error_set(error, ERROR_INVALID, "pvc/%s has no data on any node%s",
                           from != NULL ? without_kind(from) : replacement->name, advice);
    else if (result == 0 && field_find(field_at(replacement->disks, "items"), "node", node) == NULL)
        result = error_set(error, ERROR_UNAVAILABLE, "node %s is down or does not exist%s", node,
                           advice);
    return result;
}

/* A user who has lost the PVC's data may not know of another copy. The restore deletes none. */
static int check_other_copies(const struct replacement *replacement, struct error *error)
{
    struct error newer = ERROR_INIT;
    if (replacement->backup == NULL ||
        volume_on_node(replacement->disks, node_of(replacement->claim),
                       field_text(replacement->claim, "spec.volumeName")) != NULL ||
        offsite_check_copies(&replacement->offsite, replacement->backup,
                             field_at(replacement->disks, "items"), &newer) == 0)
        return 0;
    if (!cli_flag(replacement->offsite.arguments, "replace", false))
        return error_set(error, newer.code, "%.900s. To use the backup anyway, add --replace",
                         newer.message);
    output_warning(replacement->offsite.cli, newer.message);
    return 0;
}

/* ---- The temporary PVC */

static int adopt_volume(struct replacement *replacement, const char *claim, const char *node,
                        const char *volume, const char *flags, struct error *error)
{
    buf_auto_t url = BUF_INIT;
    json_auto_t *response = NULL;
    buf_printf(&url, "/shoal/v1/volumes/adopt?namespace=%s&claim=%s&volume=%s&discard=true%s&node=",
               replacement->namespace_name, claim, volume, flags);
    percent_escape(&url, node);
    int result = volume_await_adoption(replacement->client, buf_text(&url), replacement->timeout_ms,
                                       &response, error);
    replacement->epoch = field_number(response, "epoch", 0);
    return result;
}

static int delete_claim(const struct replacement *replacement, const json_t *claim,
                        struct error *error)
{
    buf_auto_t path = BUF_INIT;
    resource_path(&model_kind_persistentvolumeclaim, replacement->namespace_name,
                  field_text(claim, "metadata.name"), &path);
    return client_call_json(replacement->client, "DELETE", buf_text(&path), NULL, NULL, error);
}

/* Deletes those of interrupted runs. Their data, restored or replaced, goes to the trash. */
static int delete_leftovers(const struct replacement *replacement, struct error *error)
{
    buf_auto_t selector = BUF_INIT;
    json_auto_t *claims = NULL;
    percent_append(&selector, "labelSelector=", MODEL_LABEL_RESTORE_OF "=");
    buf_printf(&selector, "%s&", field_text(replacement->claim, "metadata.uid"));
    int result = resource_select(replacement->client, &model_kind_persistentvolumeclaim,
                                 replacement->namespace_name, buf_text(&selector), &claims, error);
    for (size_t i = 0; i < json_array_size(claims) && result == 0; i++)
        result = delete_claim(replacement, json_array_get(claims, i), error);
    return result;
}

static int create_temporary(struct replacement *replacement, struct error *error)
{
    const char *from = option(replacement, "from");
    const bool is_copy = replacement->backup == NULL;
    buf_auto_t path = BUF_INIT;
    json_t *source = is_copy ? json_pack("{s:s, s:s}", "kind", "PersistentVolumeClaim", "name",
                                         from != NULL ? without_kind(from) : replacement->name)
                             : NULL;
    json_t *claim = json_pack(
        "{s:s, s:s, s:{s:o, s:{s:O}, s:{s:s, s:s*, s:s*}}, s:{s:O, s:O, s:s, s:o*}}", "apiVersion",
        "v1", "kind", "PersistentVolumeClaim", "metadata", "generateName",
        json_sprintf("%.40s-restore-", replacement->name), "labels", MODEL_LABEL_RESTORE_OF,
        field_at(replacement->claim, "metadata.uid"), "annotations", "shoal.dev/backup", "false",
        MODEL_ANNOTATION_RESTORE, option(replacement, "snapshot"), MODEL_ANNOTATION_ADOPTING,
        is_copy ? NULL : "true", "spec", "accessModes",
        field_at(replacement->claim, "spec.accessModes"), "resources",
        field_at(replacement->claim, "spec.resources"), "storageClassName", MODEL_DISCARD_CLASS,
        "dataSource", source);
    resource_path(&model_kind_persistentvolumeclaim, replacement->namespace_name, NULL, &path);
    return client_call_json(replacement->client, "POST", buf_text(&path), claim,
                            &replacement->temporary, error);
}

static int download(struct replacement *replacement, const char *name, struct error *error)
{
    const char *node = option(replacement, "node") != NULL ? option(replacement, "node")
                                                           : node_of(replacement->claim);
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    json_t *lines = NULL;
    int result = offsite_claim_key(replacement->offsite.arguments, name, key, error);
    for (int i = 1; result == 0 && offsite_extract(&replacement->offsite, node, key,
                                                   replacement->backup, &lines, error) < 0;
         i++) {
        if (error->code != ERROR_NOT_FOUND || i == RETRIES_MAX)
            return -1;
        *error = ERROR_INIT;
        client_sleep(replacement->client, POLL_MS);
    }
    if (result == 0)
        result = adopt_volume(replacement, name, node,
                              field_text(json_array_get(lines, 0), "volume"), "", error);
    json_decref(lines);
    return result;
}

/* Returns once the temporary PVC has all the data, and its deletion would discard its volume. */
static int fill_temporary(struct replacement *replacement, struct error *error)
{
    const char *name = field_text(replacement->temporary, "metadata.name");
    json_t *bound = NULL;
    output_progress(replacement->offsite.cli, "restoring the data to pvc/%s", name);
    if ((replacement->backup != NULL && download(replacement, name, error) < 0) ||
        volume_await_copy(replacement->client, replacement->namespace_name, name,
                          replacement->timeout_ms, error) < 0 ||
        get_claim(replacement, name, &bound, error) < 0)
        return -1;
    json_decref(replacement->temporary);
    replacement->temporary = bound;
    replacement->node = node_of(bound);
    if (volume_await_discardable(replacement->client, replacement->node,
                                 field_text(bound, "spec.volumeName"), error) < 0 ||
        volume_get_users(replacement->client, replacement->claim, &replacement->pods, error) < 0)
        return -1;
    return client_is_interrupted(replacement->client)
               ? error_set(error, ERROR_DENIED, "interrupted")
               : 0;
}

static int exchange(struct replacement *replacement, struct error *error)
{
    if (delete_leftovers(replacement, error) < 0 || create_temporary(replacement, error) < 0)
        return -1;
    int result = fill_temporary(replacement, error);
    output_progress(replacement->offsite.cli, "stopping its pods");
    if (result < 0)
        error_prefix(error, "its data is unchanged");
    else if ((result = adopt_volume(replacement, replacement->name, replacement->node,
                                    field_text(replacement->temporary, "spec.volumeName"),
                                    "&replace=true&exchange=true", error)) < 0)
        error_prefix(error, "it may have either the old or the new data; run the command again");
    output_progress_end(replacement->offsite.cli);
    struct error failure = ERROR_INIT;
    if (delete_claim(replacement, replacement->temporary, &failure) < 0) {
        error_prefix(&failure, "cannot delete the temporary pvc/%s",
                     field_text(replacement->temporary, "metadata.name"));
        output_warning(replacement->offsite.cli, failure.message);
    }
    return result;
}

/* ---- The pods */

/* A Pod without a controller keeps its UID when it starts again. */
static bool is_same_run(const json_t *a, const json_t *b)
{
    const json_t *first = json_array_get(field_at(a, "status.containerStatuses"), 0);
    const json_t *second = json_array_get(field_at(b, "status.containerStatuses"), 0);
    return json_equal(field_at(a, "metadata.uid"), field_at(b, "metadata.uid")) &&
           json_equal(field_at(first, "state.running"), field_at(second, "state.running"));
}

static bool keeps_running(const json_t *pod)
{
    return field_at(pod, "metadata.deletionTimestamp") == NULL &&
           string_equal(field_text(pod, "spec.restartPolicy"), "Always");
}

static bool is_ready_again(const struct replacement *replacement, const json_t *pod)
{
    const json_t *ready = field_find(field_at(pod, "status.conditions"), "type", "Ready");
    JSON_ARRAY_FOREACH (item, replacement->pods)
        if (is_same_run(item, pod))
            return false;
    return keeps_running(pod) && string_equal(field_text(ready, "status"), "True");
}

static int await_pods(const struct replacement *replacement, struct error *error)
{
    const uint64_t until_ms = client_now_ms(replacement->client) + replacement->timeout_ms;
    size_t wanted_count = 0;
    JSON_ARRAY_FOREACH (pod, replacement->pods)
        wanted_count += keeps_running(pod);
    while (wanted_count > 0) {
        json_t *pods = NULL;
        size_t ready_count = 0;
        if (volume_get_users(replacement->client, replacement->claim, &pods, error) < 0)
            return -1;
        JSON_ARRAY_FOREACH (item, pods)
            ready_count += is_ready_again(replacement, item);
        json_decref(pods);
        if (ready_count >= wanted_count)
            break;
        if (client_is_interrupted(replacement->client) ||
            client_now_ms(replacement->client) >= until_ms)
            return error_set(
                error, ERROR_TIMEOUT,
                "its data was restored, but only %zu of %zu pods are ready; see `shoal "
                "status`",
                ready_count, wanted_count);
        output_progress(replacement->offsite.cli, "restarting its pods: %zu of %zu are ready",
                        ready_count, wanted_count);
        client_sleep(replacement->client, POLL_MS);
    }
    output_progress_end(replacement->offsite.cli);
    if (wanted_count > 0)
        fprintf(replacement->offsite.cli->io.out, "%zu pod%s ready with the restored data\n",
                wanted_count, wanted_count == 1 ? " is" : "s are");
    return 0;
}

/* ---- The command */

static void print_outcome(const struct replacement *replacement)
{
    buf_auto_t text = BUF_INIT, plain = BUF_INIT;
    const char *old_node = node_of(replacement->claim);
    buf_printf(&text, "persistentvolumeclaim/%s restored on %s", replacement->name,
               replacement->node);
    if (replacement->backup != NULL)
        buf_printf(&text, " from backup %.8s of %s", field_text(replacement->backup, "id"),
                   field_text(replacement->backup, "time"));
    if (string_equal(old_node, replacement->node))
        buf_printf(&text, "; its previous data stays in the trash for a day, as %s",
                   field_text(replacement->temporary, "spec.volumeName"));
    else if (old_node[0] != '\0')
        buf_printf(&text, "; %s keeps its previous data as an orphaned volume", old_node);
    output_plain(&plain, buf_text(&text));
    cli_print(replacement->offsite.cli, buf_text(&plain));
    (void)fflush(replacement->offsite.cli->io.out);
}

static int replace_data(struct replacement *replacement, struct error *error)
{
    const char *id = option(replacement, "backup");
    replacement->client = replacement->offsite.client;
    if (check_claim(replacement, error) < 0 || check_node(replacement, error) < 0 ||
        (id != NULL && offsite_find_volume(&replacement->offsite, replacement->name, id,
                                           &replacement->backup, error) < 0) ||
        check_other_copies(replacement, error) < 0)
        return -1;
    client_catch_signals(replacement->client);
    if (exchange(replacement, error) < 0)
        return -1;
    print_outcome(replacement);
    int result = await_pods(replacement, error);
    if (volume_replicas(replacement->claim) != NULL)
        volume_await_replicas(replacement->offsite.cli, replacement->client, replacement->claim,
                              replacement->epoch, result == 0 ? replacement->timeout_ms : 0);
    return result;
}

static const struct cli_option options[] = {
    CLI_OPTION_NAMESPACE,
    {.name = "backup",
     .value = "ID",
     .help = "Use an off-site backup from `shoal backup list pvc/NAME`, or `latest`"},
    {.name = "snapshot", .value = "ID", .help = "Use a snapshot from `shoal volume snapshots`"},
    {.name = "from", .value = "PVC", .help = "Use a copy of another PVC's data"},
    {.name = "replace", .help = "Restart the pods, and move the current data to the trash"},
    {.name = "node",
     .value = "NAME",
     .help = "Restore the backup here instead of on the PVC's node"},
    OFFSITE_OPTION_STORAGE,
    OFFSITE_OPTIONS_ACCESS,
    {.name = "timeout",
     .value = "DURATION",
     .help = "Time to wait for a copy, the pods and the replicas (default: " TIMEOUT_TEXT ")"},
    {.name = NULL},
};

static int run_volume_restore(struct cli *cli, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    struct replacement replacement = {.namespace_name = resource_namespace(arguments)};
    const char *timeout = cli_value(arguments, "timeout");
    const bool is_offsite = cli_value(arguments, "backup") != NULL;
    if (cli_operands_count(arguments) != 1)
        return cli_usage_error(cli, arguments, "specify one PVC");
    if (is_offsite + (cli_value(arguments, "snapshot") != NULL) +
            (cli_value(arguments, "from") != NULL) !=
        1)
        return cli_usage_error(cli, arguments, "specify one of --backup, --snapshot and --from");
    if (!is_offsite &&
        (cli_value(arguments, "node") != NULL || cli_value(arguments, "storage") != NULL))
        return cli_usage_error(cli, arguments, "--node and --storage require --backup");
    if (duration_parse(timeout != NULL ? timeout : TIMEOUT_TEXT, &replacement.timeout_ms, &error) <
        0)
        return cli_usage_error(cli, arguments, "--timeout: %s", error.message);
    replacement.name = without_kind(cli_operand(arguments, 0));
    int result = offsite_open(cli, arguments, &replacement.offsite, &error);
    if (result == 0 && (result = replace_data(&replacement, &error)) < 0)
        error_prefix(&error, "pvc/%s", replacement.name);
    output_progress_end(cli);
    offsite_close(&replacement.offsite);
    json_decref(replacement.claim);
    json_decref(replacement.backup);
    json_decref(replacement.disks);
    json_decref(replacement.temporary);
    json_decref(replacement.pods);
    return result < 0 ? cli_fail(cli, &error) : CLI_OK;
}

const struct cli_command command_volume_restore = {
    .name = "volume restore",
    .synopsis = "PVC (--backup ID | --snapshot ID | --from PVC) --replace",
    .summary = "Replace the data of a PVC with a backup or a snapshot",
    .description =
        "Restores the data next to the volume while its pods keep running. Then stops the pods,\n"
        "puts the data in place, and waits until the pods are ready again and the replicas have\n"
        "the data. The replaced data stays in the node's trash for a day. If the command fails or\n"
        "is interrupted, run it again.",
    .examples =
        "shoal volume restore data --backup latest --replace -n shop\n"
        "shoal volume restore data --snapshot 5c1e07ab --replace\n"
        "shoal volume restore data --from before-upgrade --replace\n"
        "shoal volume restore data --backup latest --replace --node m3   # its node is lost",
    .options = options,
    .operands = CLI_OPERANDS_OTHER,
    .remote = true,
    .run = run_volume_restore,
};
