/* shoal volume snapshot: creates a PVC that is a copy of another
 * (src/agent/volumes/volume_clone.c). */
#include <stdio.h>
#include <string.h>

#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/object/volume.h"
#include "model/units/timestamp.h"
#include "src/cli/cli_internal.h"
#include "src/cli/client/resource.h"
#include "src/cli/volumes/volume.h"

#define POLL_MS      250
#define TIMEOUT_TEXT "1h"

struct snapshot {
    struct cli *cli;
    struct client *client;
    const char *namespace_name, *claim;
    const char *from; /* The retained snapshot to copy, or NULL for the current data. */
    char name[MODEL_NAME_CHARS_MAX + 1];
    uint64_t timeout_ms;
};

/* Generates a name such as "data-20260131-120000", in UTC. */
static void generate_name(struct snapshot *snapshot)
{
    const struct timestamp_date now = timestamp_split(snapshot->cli->io.now_wall_ms() / 1000);
    TEXT_FORMAT(snapshot->name, "%.230s-%04u%02u%02u-%02u%02u%02u", snapshot->claim, now.year,
                now.month, now.day, now.hour, now.minute, now.second);
}

static json_t *describe(const struct snapshot *snapshot, const json_t *claim)
{
    const json_t *spec = json_object_get(claim, "spec");
    json_t *labels = strlen(snapshot->claim) <= MODEL_NAMESPACE_CHARS_MAX
                         ? json_pack("{s:s}", MODEL_LABEL_SNAPSHOT_OF, snapshot->claim)
                         : NULL;
    json_t *annotations = snapshot->from != NULL
                              ? json_pack("{s:s}", MODEL_ANNOTATION_RESTORE, snapshot->from)
                              : NULL;
    return json_pack("{s:s, s:s, s:{s:s, s:o*, s:o*}, s:{s:O*, s:O*, s:O*, s:{s:s, s:s}}}",
                     "apiVersion", "v1", "kind", "PersistentVolumeClaim", "metadata", "name",
                     snapshot->name, "labels", labels, "annotations", annotations, "spec",
                     "accessModes", json_object_get(spec, "accessModes"), "resources",
                     json_object_get(spec, "resources"), "storageClassName",
                     json_object_get(spec, "storageClassName"), "dataSource", "kind",
                     "PersistentVolumeClaim", "name", snapshot->claim);
}

/* Returns true and sets `error` if the copying node has reported a failure. */
static bool has_failed(struct client *client, const json_t *claim, struct error *error)
{
    struct error ignored = ERROR_INIT;
    buf_auto_t selectors = BUF_INIT;
    json_auto_t *events = NULL;
    percent_append(&selectors, "fieldSelector=involvedObject.name%3D",
                   field_text(claim, "metadata.name"));
    buf_append_text(&selectors, "%2Creason%3DProvisioningFailed&");
    (void)resource_select(client, &model_kind_event, field_text(claim, "metadata.namespace"),
                          buf_text(&selectors), &events, &ignored);
    bool failed = false;
    for (size_t i = 0; i < json_array_size(events) && !failed; i++) {
        const json_t *event = json_array_get(events, i);
        failed = string_equal(field_text(event, "involvedObject.uid"),
                              field_text(claim, "metadata.uid"));
        if (failed)
            error_set(error, ERROR_UNAVAILABLE, "%s", field_text(event, "message"));
    }
    return failed;
}

int volume_await_copy(struct client *client, const char *namespace_name, const char *name,
                      uint64_t timeout_ms, struct error *error)
{
    const uint64_t until_ms = client_now_ms(client) + timeout_ms;
    bool bound = false;
    while (!bound) {
        json_auto_t *claim = NULL;
        if (resource_get(client, &model_kind_persistentvolumeclaim, namespace_name, name, &claim,
                         error) < 0)
            return -1;
        bound = string_equal(field_text(claim, "status.phase"), "Bound");
        bool failed = !bound && has_failed(client, claim, error);
        if (bound)
            break;
        if (failed)
            return -1;
        if (client_is_interrupted(client))
            return error_set(error, ERROR_DENIED, "interrupted");
        if (client_now_ms(client) >= until_ms)
            return error_set(error, ERROR_TIMEOUT,
                             "timed out waiting for the copy of the PVC; check that the node with "
                             "the data is up");
        client_sleep(client, POLL_MS);
    }
    return 0;
}

/* Deletes an unfinished snapshot, so that it cannot complete later with data newer than the time in
 * its name. */
static void delete_snapshot(const struct snapshot *snapshot, const char *path)
{
    struct error ignored = ERROR_INIT;
    json_auto_t *response = NULL;
    buf_auto_t claim = BUF_INIT;
    buf_printf(&claim, "%s/", path);
    percent_escape(&claim, snapshot->name);
    (void)client_call_json(snapshot->client, "DELETE", buf_text(&claim), NULL, &response, &ignored);
}

static int take(const struct snapshot *snapshot, struct error *error)
{
    json_auto_t *claim = NULL, *response = NULL;
    buf_auto_t path = BUF_INIT;
    if (resource_get(snapshot->client, &model_kind_persistentvolumeclaim, snapshot->namespace_name,
                     snapshot->claim, &claim, error) < 0 ||
        volume_refuse_external(claim, error) < 0)
        return -1;
    resource_path(&model_kind_persistentvolumeclaim, snapshot->namespace_name, NULL, &path);
    int result = !model_claim_awaits_data(claim)
                     ? 0
                     : error_set(error, ERROR_INVALID,
                                 "persistentvolumeclaim/%s has no data yet: its volume is created "
                                 "when a pod first uses it",
                                 snapshot->claim);
    if (result == 0)
        result = client_call_json(snapshot->client, "POST", buf_text(&path),
                                  describe(snapshot, claim), &response, error);
    if (result == 0) {
        result = volume_await_copy(snapshot->client, snapshot->namespace_name, snapshot->name,
                                   snapshot->timeout_ms, error);
        if (result < 0)
            delete_snapshot(snapshot, buf_text(&path));
    }
    return result;
}

static const struct cli_option options[] = {
    CLI_OPTION_NAMESPACE,
    {.name = "from",
     .value = "ID",
     .help = "Copy this scheduled snapshot instead of the current data"},
    {.name = "timeout",
     .value = "DURATION",
     .help = "Time to wait for the copy (default: " TIMEOUT_TEXT ")"},
    {.name = NULL},
};

static int run_snapshot(struct cli *cli, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    struct snapshot snapshot = {.cli = cli, .namespace_name = resource_namespace(arguments)};
    const char *timeout = cli_value(arguments, "timeout");
    size_t count = cli_operands_count(arguments);
    if (count < 1 || count > 2)
        return cli_usage_error(cli, arguments, "specify a PVC and optionally a name for the copy");
    if (duration_parse(timeout != NULL ? timeout : TIMEOUT_TEXT, &snapshot.timeout_ms, &error) < 0)
        return cli_usage_error(cli, arguments, "--timeout: %s", error.message);
    snapshot.from = cli_value(arguments, "from");
    snapshot.claim = cli_operand(arguments, 0);
    if (string_has_prefix(snapshot.claim, "pvc/"))
        snapshot.claim += 4;
    if (count == 2)
        TEXT_COPY(snapshot.name, cli_operand(arguments, 1));
    else
        generate_name(&snapshot);
    if (cli_connect(cli, arguments, &snapshot.client, &error) < 0)
        return cli_fail(cli, &error);
    client_catch_signals(snapshot.client);
    if (take(&snapshot, &error) < 0)
        return cli_fail(cli, &error);
    fprintf(cli->io.out, "persistentvolumeclaim/%s is a copy of %s\n", snapshot.name,
            snapshot.claim);
    return CLI_OK;
}

const struct cli_command command_volume_snapshot = {
    .name = "volume snapshot",
    .synopsis = "PVC [NAME]",
    .summary = "Copy the data of a PVC to a new PVC on the same node",
    .description =
        "The copy is an ordinary PVC: pods can mount it, and other PVCs can use it as their\n"
        "dataSource. The default name contains the current time in UTC. The copy has the state of "
        "one\n"
        "instant, as after a crash. Pods that write to the PVC are frozen for less than a second.",
    .examples = "shoal volume snapshot data\n"
                "shoal volume snapshot data-db-0 before-upgrade -n shop\n"
                "shoal volume snapshot data restored --from 5c1e07ab",
    .options = options,
    .operands = CLI_OPERANDS_OTHER,
    .remote = true,
    .run = run_snapshot,
};
