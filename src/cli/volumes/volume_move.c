/* shoal volume move. The agents copy the data and rebind the PVC
 * (src/core/controllers/volumes/move_steps.c). This command stops the pods after the early copy,
 * and cancels a move that fails. */
#include "src/cli/volumes/volume_move.h"

#include <stdlib.h>
#include <string.h>

#include "base/json/parse.h"
#include "base/json_foreach.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/units/display.h"
#include "model/units/timestamp.h"
#include "src/cli/client/resource.h"
#include "src/cli/output/output.h"

#define POLL_MS      250
#define TIMEOUT_TEXT "5m"
/* Maximum size of a progress line, which the agent sends twice a second. */
#define LINE_BYTES_MAX 4096

static const char *name_at(const struct volume_plan *plan, size_t index)
{
    return field_text(json_array_get(plan->claims, index), "metadata.name");
}

/* ---- Stopping the pods */

/* Evicts a pod; one that is already gone counts as success. If a budget blocks the eviction,
 * returns 0 and sets `ret_rejection`. */
static int evict(const struct volume_mover *mover, const json_t *pod, struct error *ret_rejection,
                 struct error *error)
{
    buf_auto_t path = BUF_INIT;
    json_auto_t *response = NULL;
    const char *name = field_text(pod, "metadata.name");
    resource_path(&model_kind_pod, field_text(pod, "metadata.namespace"), name, &path);
    buf_append_text(&path, "/eviction");
    int result = client_call_json(mover->client, "POST", buf_text(&path),
                                  json_pack("{s:s, s:s, s:{s:s}}", "apiVersion", "policy/v1",
                                            "kind", "Eviction", "metadata", "name", name),
                                  &response, error);
    if (result == 0 || (error->code != ERROR_NOT_FOUND && error->code != ERROR_LIMIT))
        return result;
    if (error->code == ERROR_LIMIT)
        *ret_rejection = *error;
    *error = ERROR_INIT;
    return 0;
}

/* Evicts the remaining pods and returns their number. `reported` holds the UIDs already printed. */
static int evict_users(const struct volume_mover *mover, const struct volume_plan *plan,
                       json_t *reported, struct error *ret_rejection, struct error *error)
{
    json_auto_t *users = NULL;
    int result = volume_list_users(mover, plan, &users, error);
    size_t count = json_array_size(users);
    for (size_t i = 0; i < count && result == 0; i++) {
        const json_t *pod = json_array_get(users, i);
        const char *uid = field_text(pod, "metadata.uid");
        if (field_at(pod, "metadata.deletionTimestamp") == NULL)
            result = evict(mover, pod, ret_rejection, error);
        if (json_object_get(reported, uid) == NULL)
            fprintf(mover->cli->io.out, "stopping pod/%s\n", field_text(pod, "metadata.name"));
        json_object_set_new(reported, uid, json_null());
    }
    (void)fflush(mover->cli->io.out);
    return result < 0 ? -1 : (int)count;
}

static int stop_users(const struct volume_mover *mover, const struct volume_plan *plan,
                      struct error *error)
{
    json_auto_t *reported = json_object();
    struct error rejection = ERROR_INIT;
    uint64_t until_ms = client_now_ms(mover->client) + mover->timeout_ms;
    int left = 0;
    while ((left = evict_users(mover, plan, reported, &rejection, error)) > 0) {
        client_sleep(mover->client, POLL_MS);
        if (client_is_interrupted(mover->client))
            left = error_set(error, ERROR_DENIED, "interrupted");
        else if (client_now_ms(mover->client) >= until_ms)
            left = error_set(error, ERROR_TIMEOUT, "%d pod%s still use%s the PVC%s%s", left,
                             left > 1 ? "s" : "", left > 1 ? "" : "s",
                             rejection.code != ERROR_NONE ? ": " : "", rejection.message);
        if (left < 0 ||
            volume_request(mover, plan, "POST", "renew", name_at(plan, 0), NULL, error) < 0)
            break;
    }
    return left == 0 ? 0 : -1;
}

/* ---- Copying the data */

/* A binding truncates the name of its node. */
static bool names_node(const json_t *response, const char *node)
{
    return strncmp(field_text(response, "node"), node, MODEL_NAMESPACE_CHARS_MAX) == 0;
}

/* Ignores a failover from before the move began. */
static bool has_failed_over(const json_t *response, const char *source)
{
    return field_true(response, "failedOver") && !names_node(response, source);
}

/* A response names the node that has the data, even after a cancellation or a failover. */
static bool has_moved(const json_t *response, const char *source, const char *destination)
{
    return names_node(response, destination) && !has_failed_over(response, source);
}

struct copying {
    struct cli *cli;
    const char *source;
    const char *destination; /* NULL for the early copy. */
    struct buf line;
    uint64_t copied_bytes;
    bool done;
    struct error error;
};

static void take_line(struct copying *copying)
{
    char text[MODEL_AMOUNT_TEXT_BYTES_MAX];
    json_auto_t *json = json_parse_buf(&copying->line);
    int64_t copied_bytes = field_number(json, "copiedBytes", -1);
    if (copied_bytes >= 0) {
        copying->copied_bytes = (uint64_t)copied_bytes;
        output_progress(copying->cli, "%s copied", model_amount_bytes(copying->copied_bytes, text));
    } else if (field_text(json, "error")[0] != '\0') {
        error_set(&copying->error, field_true(json, "busy") ? ERROR_LIMIT : ERROR_UNAVAILABLE, "%s",
                  field_text(json, "error"));
    } else if (field_text(json, "skipped")[0] != '\0') {
        error_set(&copying->error, ERROR_UNSUPPORTED, "%s", field_text(json, "skipped"));
    } else if (field_text(json, "node")[0] != '\0') {
        copying->done =
            copying->destination == NULL || has_moved(json, copying->source, copying->destination);
        if (!copying->done)
            error_set(&copying->error, ERROR_CONFLICT, "the move was canceled");
    }
    buf_clear(&copying->line);
}

static bool on_body(void *context, struct bytes data)
{
    struct copying *copying = context;
    for (size_t i = 0; i < data.size_bytes; i++) {
        if (data.data[i] == '\n')
            take_line(copying);
        else
            buf_append_byte(&copying->line, data.data[i]);
    }
    return true;
}

/* Runs the `action` "precopy" or "copy", and reports its size with the words `when`. */
static int copy(const struct volume_mover *mover, const struct volume_plan *plan, const char *name,
                const char *action, const char *when, struct error *error)
{
    const json_t *claim = field_find(plan->claims, "metadata.name", name);
    struct copying copying = {.cli = mover->cli,
                              .source = field_text(claim, "status.shoal.node"),
                              .destination = string_equal(action, "copy") ? plan->node : NULL,
                              .error = ERROR_INIT};
    buf_auto_t path = BUF_INIT;
    char text[MODEL_AMOUNT_TEXT_BYTES_MAX];
    buf_init(&copying.line, LINE_BYTES_MAX);
    volume_request_path(plan, action, name, &path);
    const struct client_request request = {
        .method = "POST", .path = buf_text(&path), .on_body = on_body, .context = &copying};
    int result = client_call(mover->client, &request, NULL, error);
    output_progress_end(mover->cli);
    if (result == 0 && copying.line.size_bytes > 0)
        take_line(&copying);
    if (result == 0 && !copying.done) {
        *error = copying.error;
        result =
            error->code != ERROR_NONE
                ? -1
                : error_set(error, ERROR_UNAVAILABLE, "the connection to the target node was lost");
    }
    if (result == 0 && copying.copied_bytes > 0)
        fprintf(mover->cli->io.out, "persistentvolumeclaim/%s: copied %s%s %s\n", name,
                model_amount_bytes(copying.copied_bytes, text),
                copying.copied_bytes < 1024 ? " bytes" : "", when);
    buf_fini(&copying.line);
    return result;
}

static int copy_early(const struct volume_mover *mover, const struct volume_plan *plan,
                      size_t index, struct error *error)
{
    const char *name = name_at(plan, index);
    if (copy(mover, plan, name, "precopy", "before the downtime", error) == 0)
        return 0;
    if (error->code != ERROR_UNSUPPORTED)
        return error_prefix(error, "the data stays on %s",
                            field_text(json_array_get(plan->claims, index), "status.shoal.node"));
    error_prefix(error, "persistentvolumeclaim/%s cannot be copied while its pods run", name);
    output_warning(mover->cli, error->message);
    *error = ERROR_INIT;
    return 0;
}

/* Retries the copy while the target is busy, since a node receives one volume at a time. */
static int copy_with_retry(const struct volume_mover *mover, const struct volume_plan *plan,
                           const char *name, struct error *error)
{
    uint64_t until_ms = client_now_ms(mover->client) + mover->timeout_ms;
    while (copy(mover, plan, name, "copy", "during the downtime", error) < 0) {
        if (error->code != ERROR_LIMIT || client_now_ms(mover->client) >= until_ms)
            return -1;
        *error = ERROR_INIT;
        client_sleep(mover->client, POLL_MS);
        if (volume_request(mover, plan, "POST", "renew", name, NULL, error) < 0)
            return -1;
    }
    return 0;
}

/* ---- One move */

static void print_moved(const struct volume_mover *mover, const char *name, const char *node)
{
    fprintf(mover->cli->io.out, "persistentvolumeclaim/%s moved to %s\n", name, node);
}

/* Cancels the moves of the PVCs from index `first` on, and adds the outcome to `error`. Returns 0
 * if they had all completed already, which means that only a response was lost. */
static int cancel(const struct volume_mover *mover, const struct volume_plan *plan, size_t first,
                  struct error *error)
{
    const struct volume_plan anywhere = {.namespace_name = plan->namespace_name};
    const char *stays = NULL, *failed_over = NULL;
    bool unknown = false;
    for (size_t i = first; i < json_array_size(plan->claims); i++) {
        struct error ignored = ERROR_INIT;
        json_auto_t *response = NULL;
        const char *source = field_text(json_array_get(plan->claims, i), "status.shoal.node");
        if (volume_request(mover, &anywhere, "DELETE", "move", name_at(plan, i), &response,
                           &ignored) < 0)
            unknown = true;
        else if (has_moved(response, source, plan->node))
            print_moved(mover, name_at(plan, i), plan->node);
        else if (has_failed_over(response, source))
            failed_over = name_at(plan, i);
        else
            stays = source;
    }
    if (failed_over != NULL)
        return error_prefix(error,
                            "persistentvolumeclaim/%s failed over to a replica instead, which may "
                            "lack the latest writes; see `shoal status`",
                            failed_over);
    if (unknown)
        return error_prefix(error, "the move was interrupted; the agents cancel it as soon as they "
                                   "can, and `shoal volume list` shows where the data is");
    if (stays != NULL && first > 0)
        return error_prefix(error,
                            "the data of persistentvolumeclaim/%s stays on %s, and its pods wait "
                            "until all their volumes are on one node",
                            name_at(plan, first), stays);
    if (stays != NULL)
        return error_prefix(error, "the data stays on %s", stays);
    *error = ERROR_INIT;
    return 0;
}

/* Copies the data while the pods run. Then marks the PVCs as moving, so that no pod restarts, stops
 * the pods and copies what has changed. */
static int execute_plan(const struct volume_mover *mover, const struct volume_plan *plan,
                        struct error *error)
{
    size_t count = json_array_size(plan->claims);
    for (size_t i = 0; i < count; i++) {
        if (i > 0)
            fprintf(mover->cli->io.out,
                    "persistentvolumeclaim/%s moves too, because pods mount them together\n",
                    name_at(plan, i));
        if (copy_early(mover, plan, i, error) < 0)
            return -1;
    }
    for (size_t i = 0; i < count; i++)
        if (volume_request(mover, plan, "POST", "move", name_at(plan, i), NULL, error) < 0)
            return cancel(mover, plan, 0, error);
    if (stop_users(mover, plan, error) < 0)
        return cancel(mover, plan, 0, error);
    for (size_t i = 0; i < count; i++) {
        if (copy_with_retry(mover, plan, name_at(plan, i), error) < 0)
            return cancel(mover, plan, i, error);
        print_moved(mover, name_at(plan, i), plan->node);
    }
    return 0;
}

int volume_move(const struct volume_mover *mover, json_t *claim, const char *node,
                struct error *error)
{
    struct volume_plan plan = {.namespace_name = field_text(claim, "metadata.namespace"),
                               .node = node};
    json_auto_t *disks = NULL;
    int result = client_get(mover->client, "/shoal/v1/volumes", &disks, error);
    if (result == 0)
        result = node != NULL ? volume_plan(mover, claim, disks, &plan, error)
                              : volume_plan_anywhere(mover, claim, disks, &plan, error);
    if (result == 0)
        result = execute_plan(mover, &plan, error);
    else
        error_prefix(error, "cannot move persistentvolumeclaim/%s",
                     field_text(claim, "metadata.name"));
    json_decref(plan.claims);
    return result;
}

/* ---- All volumes of a node */

static bool is_on(const json_t *claim, const char *node)
{
    return string_equal(field_text(claim, "status.shoal.node"), node);
}

int volume_claims_on(struct client *client, const char *node, json_t **ret_claims,
                     struct error *error)
{
    if (resource_list(client, &model_kind_persistentvolumeclaim, NULL, ret_claims, error) < 0)
        return -1;
    for (size_t i = json_array_size(*ret_claims); i > 0; i--)
        if (!is_on(json_array_get(*ret_claims, i - 1), node))
            json_array_remove(*ret_claims, i - 1);
    return 0;
}

/* Moves a PVC off the node, unless it has already moved together with an earlier PVC. */
static int move_off(const struct volume_mover *mover, const json_t *listed, const char *node,
                    struct error *error)
{
    json_auto_t *claim = NULL;
    int result = resource_get(mover->client, &model_kind_persistentvolumeclaim,
                              field_text(listed, "metadata.namespace"),
                              field_text(listed, "metadata.name"), &claim, error);
    if (result == 0 && is_on(claim, node))
        result = volume_move(mover, claim, NULL, error);
    return result;
}

int volume_move_all(const struct volume_mover *mover, const char *node, struct error *error)
{
    json_auto_t *claims = NULL;
    int result = volume_claims_on(mover->client, node, &claims, error);
    JSON_ARRAY_FOREACH (claim, claims) {
        struct error failure = ERROR_INIT;
        if (move_off(mover, claim, node, &failure) == 0)
            continue;
        if (result < 0)
            cli_fail(mover->cli, &failure);
        else
            *error = failure;
        result = -1;
    }
    return result;
}

/* ---- The command */

/* Handles a move to the node that already has the data, which cancels any move in progress. */
static int stay(const struct volume_mover *mover, const json_t *claim, const char *node,
                struct error *error)
{
    const struct volume_plan plan = {.namespace_name = field_text(claim, "metadata.namespace")};
    const char *name = field_text(claim, "metadata.name");
    json_auto_t *response = NULL;
    int result = volume_request(mover, &plan, "DELETE", "move", name, &response, error);
    if (result == 0 && !string_equal(field_text(response, "node"), node))
        result = error_set(error, ERROR_CONFLICT, "the PVC has just moved to %s: try again",
                           field_text(response, "node"));
    if (result == 0)
        fprintf(mover->cli->io.out, "persistentvolumeclaim/%s is on %s\n", name, node);
    return result;
}

static const struct cli_option options[] = {
    CLI_OPTION_NAMESPACE,
    {.name = "timeout",
     .value = "DURATION",
     .help = "Time to wait for its pods to terminate (default: " TIMEOUT_TEXT ")"},
    {.name = "force", .help = "Move it even if its pods cannot run on that node"},
    {.name = NULL},
};

static int run_move(struct cli *cli, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    struct volume_mover mover = {.cli = cli, .force = cli_flag(arguments, "force", false)};
    const char *timeout = cli_value(arguments, "timeout");
    json_auto_t *claim = NULL;
    if (cli_operands_count(arguments) != 2)
        return cli_usage_error(cli, arguments, "specify a PVC and a node");
    if (duration_parse(timeout != NULL ? timeout : TIMEOUT_TEXT, &mover.timeout_ms, &error) < 0)
        return cli_usage_error(cli, arguments, "--timeout: %s", error.message);
    const char *name = cli_operand(arguments, 0), *node = cli_operand(arguments, 1);
    if (string_has_prefix(name, "pvc/"))
        name += 4;
    if (cli_connect(cli, arguments, &mover.client, &error) < 0)
        return cli_fail(cli, &error);
    client_catch_signals(mover.client);
    if (resource_get(mover.client, &model_kind_persistentvolumeclaim, resource_namespace(arguments),
                     name, &claim, &error) < 0 ||
        (is_on(claim, node) ? stay(&mover, claim, node, &error)
                            : volume_move(&mover, claim, node, &error)) < 0)
        return cli_fail(cli, &error);
    return CLI_OK;
}

const struct cli_command command_volume_move = {
    .name = "volume move",
    .synopsis = "PVC NODE",
    .summary = "Move the data of a PVC to another node",
    .description =
        "Copies the data while the pods that use the PVC keep running. Then stops them, copies\n"
        "and verifies what has changed, and binds the PVC to the target node, where the pods\n"
        "start. Other PVCs of these pods move too. A move that cannot start changes nothing. If a\n"
        "move fails or is interrupted, the data stays where it was and the pods restart there.\n"
        "The old copy is kept for a day, or as an orphaned volume if it has scheduled snapshots.",
    .examples = "shoal volume move data m3\n"
                "shoal volume move data-db-0 m3 -n shop",
    .options = options,
    .operands = CLI_OPERANDS_OTHER,
    .remote = true,
    .run = run_move,
};
