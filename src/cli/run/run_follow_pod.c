/* Follows a standalone Pod: that of a Compose service, or one that checks a node (cli/run.h). */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/status/cause.h"
#include "base/text.h"
#include "cli/run.h"
#include "model/encoding/json_field.h"
#include "model/pod/status.h"
#include "src/cli/client/resource.h"
#include "src/cli/output/output.h"
#include "src/cli/pods/forwarder.h"
#include "src/cli/pods/own_pod.h"
#include "src/cli/pods/session.h"
#include "src/cli/run/run_internal.h"
#include "src/cli/run/suggested_commands.h"

#define POLL_MS 100
/* As in a shell. */
#define CODE_NOT_EXECUTABLE 126
#define CODE_NOT_FOUND      127

int run_attach(const struct run *run, const char *pod, struct error *error)
{
    buf_auto_t path = BUF_INIT;
    session_path(run->namespace_name, pod, "attach", run->input, run->terminal, NULL, &path);
    if (session_attach(run->cli, run->client, buf_text(&path), run->input, run->terminal, error) ==
        0)
        return 0;
    if (error->cause != CAUSE_NOT_RUNNING)
        return -1;
    *error = ERROR_INIT;
    return 1;
}

int run_exit_code(const json_t *ended)
{
    const enum cause cause = cause_parse(field_text(ended, "cause"));
    if (!string_equal(field_text(ended, "reason"), "StartError"))
        return (int)field_number(ended, "exitCode", RUN_CODE_NOT_RUN);
    return cause == CAUSE_PROGRAM_MISSING          ? CODE_NOT_FOUND
           : cause == CAUSE_PROGRAM_NOT_EXECUTABLE ? CODE_NOT_EXECUTABLE
                                                   : RUN_CODE_NOT_RUN;
}

static bool has_ended(const struct own_pod *pod)
{
    json_auto_t *object = NULL;
    struct pod_state state = {.done = true};
    if (own_pod_get(pod, &object, &ERROR_INIT) == 0)
        pod_state_of(object, pod->cli->io.now_wall_ms(), &state);
    return state.done;
}

/* A short command may exit before it is attached to, and leaves its output in the log. */
static int show_output(const struct run *run, const struct own_pod *pod, struct error *error)
{
    buf_auto_t path = BUF_INIT;
    const bool attaches = (run->input || run->terminal) && !has_ended(pod);
    const int result = attaches ? run_attach(run, buf_text(&pod->name), error) : 1;
    resource_path(&model_kind_pod, pod->namespace_name, buf_text(&pod->name), &path);
    buf_append_text(&path, "/log?follow=true");
    return result <= 0 ? result
                       : client_follow(pod->client, buf_text(&path), output_body, pod->cli, error);
}

/* Waits for the exit code, which may arrive slightly after the last output. */
static int await_exit(const struct own_pod *own, int *ret_code, struct error *error)
{
    for (;;) {
        json_t *pod = NULL;
        if (own_pod_get(own, &pod, error) < 0)
            return -1;
        const json_t *status = json_array_get(field_at(pod, "status.containerStatuses"), 0);
        const json_t *ended = field_at(status, "state.terminated");
        const char *reason = field_text(ended, "reason");
        const char *message = field_text(ended, "message");
        bool failed = string_equal(field_text(pod, "status.phase"), "Failed");
        const int code = run_exit_code(ended);
        /* The pod was evicted, or its node failed, so the code is not the command's result. */
        const bool is_interrupted =
            failed && (code == 0 || STRING_IS_ONE_OF(reason, "NodeLost", "ContainerStatusUnknown"));
        if (is_interrupted)
            message = field_text(pod, "status.message");
        if (ended != NULL || failed)
            *ret_code = is_interrupted ? RUN_CODE_NOT_RUN : code;
        if (failed && (ended == NULL || !string_equal(reason, "Error")))
            fprintf(own->cli->io.err, "shoal: %s\n",
                    message[0] != '\0'  ? message
                    : reason[0] != '\0' ? reason
                                        : pod_state_message(pod));
        json_decref(pod);
        if (ended != NULL || failed)
            return 0;
        client_sleep(own->client, POLL_MS);
        if (client_is_interrupted(own->client))
            return error_set(error, ERROR_DENIED, "interrupted");
    }
}

void run_print_deletion(const struct run *run)
{
    fprintf(run->cli->io.err, "To delete it, run: %s %s %s\n",
            advice_command(run->cli, run->arguments, "delete", run->namespace_name),
            run->is_service ? "pod" : "job", buf_text(&run->name));
}

/* A pod outlives the connection to it, which the restart of an agent or a network outage can end.
 */
int run_follow_pod(const struct run *run, bool deletes)
{
    struct own_pod borrowed = {run->cli, run->client, run->namespace_name, run->name},
                   *own = &borrowed;
    struct error error = ERROR_INIT;
    int code = RUN_CODE_NOT_RUN;
    client_catch_signals(own->client);
    if (run->forwarder != NULL)
        forwarder_set_pod(run->forwarder, buf_text(&own->name));
    const bool has_started = own_pod_await_start(own, 0, &error) == 0;
    if (!has_started || show_output(run, own, &error) < 0 || await_exit(own, &code, &error) < 0) {
        if (client_is_interrupted(own->client))
            code = RUN_CODE_INTERRUPTED;
        else
            cli_fail(own->cli, &error);
        if (has_started && (error.code == ERROR_UNAVAILABLE || error.code == ERROR_TIMEOUT ||
                            error.code == ERROR_IO)) {
            fprintf(own->cli->io.err,
                    "The pod was not deleted, and may still run. To follow it, run: shoal logs -f "
                    "%s -n %s\n",
                    buf_text(&own->name), own->namespace_name);
            run_print_deletion(run);
            return code;
        }
    }
    /* An interrupted pod that is still pending would start later. */
    const bool is_interrupted = code == RUN_CODE_INTERRUPTED && client_is_interrupted(own->client);
    const bool must_delete = deletes || (is_interrupted && !has_started);
    if (must_delete && own_pod_delete(own, &error) == 0)
        return code;
    if (must_delete)
        cli_fail(own->cli, &error);
    if (must_delete || is_interrupted) {
        fputs("The pod was not deleted, and may still run.\n", own->cli->io.err);
        run_print_deletion(run);
    }
    return code;
}

static long long count_of(const json_t *quantity)
{
    return strtoll(json_text(quantity), NULL, 10);
}

/* Fails if the pod would wait for the node's other pods, or forever. */
static int check_node_has(const json_t *node, json_t *limits, struct error *error)
{
    JSON_OBJECT_FOREACH (name, limit, limits) {
        const long long total =
            count_of(json_object_get(field_at(node, "status.allocatable"), name));
        const long long used =
            count_of(json_object_get(field_at(node, "status.shoal.allocated"), name));
        if (total - used < count_of(limit))
            return error_set(error, ERROR_UNAVAILABLE,
                             "this node offers %lld %s, and pods have requested %lld", total, name,
                             used);
    }
    return 0;
}

static int create_on_own_node(struct own_pod *pod, json_t *container, struct error *error)
{
    json_auto_t *nodes = NULL;
    if (resource_select(pod->client, &model_kind_node, NULL, "", &nodes, error) < 0)
        return -1;
    JSON_ARRAY_FOREACH (node, nodes) {
        if (!field_true(node, "status.shoal.self"))
            continue;
        if (check_node_has(node, field_at(container, "resources.limits"), error) < 0)
            return -1;
        return own_pod_create(
            pod,
            json_pack("{s:s, s:s, s:{s:s+}, s:{s:s, s:s, s:i, s:b, s:[{s:s}], s:[O]}}",
                      "apiVersion", "v1", "kind", "Pod", "metadata", "generateName",
                      field_text(container, "name"), "-", "spec", "nodeName",
                      field_text(node, "metadata.name"), "restartPolicy", "Never",
                      "terminationGracePeriodSeconds", 0, "automountServiceAccountToken", false,
                      "tolerations", "operator", "Exists", "containers", container),
            error);
    }
    return error_set(error, ERROR_NOT_FOUND, "the agent does not list its own node");
}

int cli_run_on_node(struct cli *cli, const struct cli_arguments *arguments, json_t *container)
{
    json_auto_t *owned = container;
    struct error error = ERROR_INIT;
    struct own_pod pod = {.cli = cli, .namespace_name = "default"};
    if (owned == NULL)
        return cli_usage_error(cli, arguments, "the command line is not valid UTF-8");
    if (!cli_target_is_local(cli))
        return cli_usage_error(cli, arguments, "this check needs the agent of this host");
    const bool is_created = cli_connect(cli, arguments, &pod.client, &error) == 0 &&
                            create_on_own_node(&pod, owned, &error) == 0;
    const struct run run = {.cli = cli,
                            .arguments = arguments,
                            .is_service = true,
                            .client = pod.client,
                            .namespace_name = pod.namespace_name,
                            .name = pod.name};
    const int code = is_created ? run_follow_pod(&run, true) : cli_fail(cli, &error);
    buf_fini(&pod.name);
    return code;
}
