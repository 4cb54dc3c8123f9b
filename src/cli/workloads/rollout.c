/* shoal rollout status, restart, pause and resume. */
#include <string.h>
#include <time.h>

#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/units/timestamp.h"
#include "src/cli/client/patch.h"
#include "src/cli/project/context.h"
#include "src/cli/workloads/rollout.h"

#define POLL_MS 250

static const struct cli_option status_options[] = {
    CLI_OPTION_NAMESPACE,
    {.name = "timeout",
     .value = "DURATION",
     .help = "Time to wait before giving up (default: 10m)"},
    {.name = "watch", .help = "Wait until the rollout is complete (default: true)"},
    {.name = NULL},
};

static int patch_workloads(struct cli *cli, const struct cli_arguments *arguments, const char *type,
                           json_t *patch, const char *done)
{
    struct error error = ERROR_INIT;
    struct resources resources;
    struct patch_changes changes;
    int code = CLI_OK;
    if (patch_parse(cli, arguments, &resources, &changes, &error) < 0)
        code = error.code == ERROR_INVALID ? cli_usage_error(cli, arguments, "%s", error.message)
                                           : cli_fail(cli, &error);
    else if (!resources.items[0].kind->has_rollouts)
        code = cli_usage_error(cli, arguments, "%s do not support rollouts",
                               resources.items[0].kind->plural);
    else
        code = patch_all(cli, arguments, &resources, NULL, type, json_incref(patch), done);
    json_decref(patch);
    resources_fini(&resources);
    return code;
}

/* Like kubectl, changes an annotation of the template to trigger new pods. */
static int run_restart(struct cli *cli, const struct cli_arguments *arguments)
{
    char now[40];
    time_t seconds = (time_t)(cli->io.now_wall_ms() / 1000);
    struct tm utc;
    strftime(now, sizeof(now), "%Y-%m-%dT%H:%M:%SZ", gmtime_r(&seconds, &utc));
    return patch_workloads(cli, arguments, PATCH_MERGE,
                           json_pack("{s:{s:{s:{s:{s:s}}}}}", "spec", "template", "metadata",
                                     "annotations", "kubectl.kubernetes.io/restartedAt", now),
                           "restarted");
}

static int run_pause(struct cli *cli, const struct cli_arguments *arguments)
{
    return patch_workloads(cli, arguments, PATCH_MERGE, json_pack("{s:{s:b}}", "spec", "paused", 1),
                           "paused");
}

static int run_resume(struct cli *cli, const struct cli_arguments *arguments)
{
    return patch_workloads(cli, arguments, PATCH_MERGE, json_pack("{s:{s:n}}", "spec", "paused"),
                           "resumed");
}

/* ---- Status */

/* Reads a pod count. DaemonSets use different field names than other workloads. */
static long long count(const json_t *workload, const char *of_pods, const char *of_nodes)
{
    bool everywhere = field_at(workload, "status.desiredNumberScheduled") != NULL;
    return (long long)field_number(workload, everywhere ? of_nodes : of_pods, 0);
}

/* Describes the remaining work in kubectl's wording. Returns false if the rollout is complete. */
static bool waits_for(const json_t *workload, const char *title, struct buf *text)
{
    long long wanted = count(workload, "spec.replicas", "status.desiredNumberScheduled");
    long long all = count(workload, "status.replicas", "status.currentNumberScheduled");
    long long updated = count(workload, "status.updatedReplicas", "status.updatedNumberScheduled");
    long long available = count(workload, "status.availableReplicas", "status.numberAvailable");
    /* StatefulSet pods below the partition keep their template. */
    long long kept =
        (long long)field_number(workload, "spec.updateStrategy.rollingUpdate.partition", 0);
    if (kept > wanted)
        kept = wanted;
    if (string_equal(field_text(workload, "spec.updateStrategy.type"), "OnDelete"))
        return false; /* With OnDelete, there is no rollout to wait for. */
    buf_clear(text);
    buf_printf(text, "Waiting for %s to finish: ", title);
    if (field_number(workload, "status.observedGeneration", 0) <
        field_number(workload, "metadata.generation", 0))
        buf_append_text(text, "the spec update has not been observed yet");
    else if (updated < wanted - kept)
        buf_printf(text, "%lld of %lld new replicas have been updated", updated, wanted - kept);
    else if (all > wanted || (all > updated && kept == 0))
        buf_printf(text, "%lld old replicas are pending termination",
                   all > wanted ? all - wanted : all - updated);
    else if (available < wanted)
        buf_printf(text, "%lld of %lld updated replicas are available", available, wanted);
    else
        return false;
    const json_t *pending = json_array_get(field_at(workload, "status.pendingSlots"), 0);
    if (json_is_false(json_object_get(pending, "placed")) &&
        field_text(pending, "reason")[0] != '\0')
        buf_printf(text, " (%s)", field_text(pending, "reason"));
    return true;
}

bool rollout_is_complete(const json_t *workload)
{
    buf_auto_t text = BUF_INIT;
    bool waits = waits_for(workload, "", &text);
    return !waits;
}

int rollout_check_progress(const json_t *workload, const char *title, struct error *error)
{
    const json_t *progressing =
        field_find(field_at(workload, "status.conditions"), "type", "Progressing");
    if (field_number(workload, "status.failedReplicas", 0) > 0 &&
        field_number(workload, "status.observedGeneration", 0) >=
            field_number(workload, "metadata.generation", 0))
        return error_set(error, ERROR_UNAVAILABLE,
                         "a pod of %s has failed, and is not restarted; see `shoal logs %s`", title,
                         title);
    if (!string_equal(field_text(progressing, "reason"), "ProgressDeadlineExceeded"))
        return 0;
    return error_set(error, ERROR_TIMEOUT, "the rollout of %s failed: %s", title,
                     field_text(progressing, "message"));
}

int rollout_follow(struct cli *cli, struct client *client, const struct resource *resource,
                   const char *namespace_name, uint64_t timeout_ms, bool wait, struct error *error)
{
    buf_auto_t title = BUF_INIT, text = BUF_INIT, printed = BUF_INIT;
    uint64_t until_ms = client_now_ms(client) + timeout_ms;
    int result = 0;
    resource_title(resource->kind, resource->name, &title);
    while (result == 0) {
        json_auto_t *workload = NULL;
        result =
            resource_get(client, resource->kind, namespace_name, resource->name, &workload, error);
        if (result == 0)
            result = rollout_check_progress(workload, buf_text(&title), error);
        bool again = result == 0 && waits_for(workload, buf_text(&title), &text);
        if (result == 0 && !again)
            fprintf(cli->io.out, "%s successfully rolled out\n", buf_text(&title));
        else if (result == 0 && !string_equal(buf_text(&text), buf_text(&printed)))
            fprintf(cli->io.out, "%s\n", buf_text(&text));
        (void)fflush(cli->io.out);
        if (!again || !wait)
            break;
        buf_clear(&printed);
        buf_append_text(&printed, buf_text(&text));
        if (client_now_ms(client) >= until_ms)
            result = error_set(error, ERROR_TIMEOUT,
                               "the rollout of %s is not complete; `shoal describe` shows what its "
                               "pods are waiting for",
                               buf_text(&title));
        else
            client_sleep(client, POLL_MS);
    }
    return result;
}

static int run_status(struct cli *cli, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    struct resources resources;
    struct client *client = NULL;
    const char *timeout = cli_value(arguments, "timeout");
    uint64_t timeout_ms = 0;
    int code = CLI_OK;
    if (duration_parse(timeout != NULL ? timeout : "10m", &timeout_ms, &error) < 0)
        return cli_usage_error(cli, arguments, "--timeout: %s", error.message);
    if (resources_parse(arguments, &resources, &error) < 0)
        code = error.code == ERROR_INVALID ? cli_usage_error(cli, arguments, "%s", error.message)
                                           : cli_fail(cli, &error);
    else if (resources.items[0].name == NULL || !resources.items[0].kind->has_rollouts)
        code = cli_usage_error(cli, arguments, "specify a workload, such as deployment NAME");
    else if (cli_connect(cli, arguments, &client, &error) < 0)
        code = cli_fail(cli, &error);
    for (size_t i = 0; client != NULL && i < resources.count; i++)
        if (rollout_follow(cli, client, &resources.items[i], resource_namespace(arguments),
                           timeout_ms, cli_flag(arguments, "watch", true), &error) < 0)
            code = cli_fail(cli, &error);
    resources_fini(&resources);
    return code;
}

const struct cli_command command_rollout_status = {
    .name = "rollout status",
    .synopsis = "KIND NAME | KIND/NAME",
    .summary = "Show the status of a rollout and wait for it to finish",
    .description =
        "Exits with 1 if the rollout exceeds --timeout, or if a Deployment makes no progress for\n"
        "its progressDeadlineSeconds.",
    .examples = "shoal rollout status deployment web --timeout 2m",
    .options = status_options,
    .operands = CLI_OPERANDS_KINDS,
    .remote = true,
    .run = run_status,
};
const struct cli_command command_rollout_restart = {
    .name = "rollout restart",
    .synopsis = "KIND NAME... | KIND/NAME...",
    .summary = "Restart the pods of a workload",
    .description = "The pods are replaced in a rolling update with the same template.",
    .options = cli_options_namespace_yes,
    .operands = CLI_OPERANDS_KINDS,
    .remote = true,
    .resolve = context_guard_objects,
    .run = run_restart,
};
const struct cli_command command_rollout_pause = {
    .name = "rollout pause",
    .synopsis = "KIND NAME... | KIND/NAME...",
    .summary = "Pause the rollout of a workload",
    .description = "Template changes are stored while paused and rolled out together by `resume`.",
    .options = cli_options_namespace,
    .operands = CLI_OPERANDS_KINDS,
    .remote = true,
    .resolve = context_guard_objects,
    .run = run_pause,
};
const struct cli_command command_rollout_resume = {
    .name = "rollout resume",
    .synopsis = "KIND NAME... | KIND/NAME...",
    .summary = "Resume a paused rollout",
    .description = "See `shoal rollout pause`.",
    .options = cli_options_namespace,
    .operands = CLI_OPERANDS_KINDS,
    .remote = true,
    .resolve = context_guard_objects,
    .run = run_resume,
};
