/* Follows the Job of a run to its end, and brings its results back. */
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/minmax.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/object/workspace.h"
#include "model/pod/identity.h"
#include "src/cli/client/resource.h"
#include "src/cli/output/output.h"
#include "src/cli/pods/forwarder.h"
#include "src/cli/pods/log_merge.h"
#include "src/cli/pods/own_pod.h"
#include "src/cli/project/stopping.h"
#include "src/cli/run/result_download.h"
#include "src/cli/run/run_internal.h"
#include "src/cli/run/suggested_commands.h"
#include "src/cli/run/workspace.h"

#define JOB_POLL_MS   250
#define BUSY_POLL_MS  50    /* While a pod is about to start, or the Job to finish. */
#define BUSY_MS       2000  /* How long a start may take before it is explained. */
#define LAST_LINES_MS 30000 /* The log of a lost node may never end. */
#define RECONNECT_MS  60000 /* Long enough for an agent to restart. */
#define RESULT_MS     4000  /* From the end of the logs to the Job's condition. */
#define STOP_MS       30000 /* Three times the pods' grace period. */

struct following {
    const struct run *run;
    struct buf reason;             /* The last reason for waiting that was printed. */
    json_t *failure;               /* The state of the container that failed first, or NULL. */
    struct buf shown;              /* The UID of the last pod of an interactive run. */
    bool is_attached, is_detached; /* Its session has ended, or has broken. */
    size_t active_count;           /* Pods that may still write to the workspace. */
    bool has_started, cannot_start, is_overdue, is_stopping, is_suspended;
};

/* ---- Following */

static void job_path(const struct following *job, const char *suffix, struct buf *path)
{
    resource_path(model_kind_info(MODEL_KIND_JOB), job->run->namespace_name,
                  buf_text(&job->run->name), path);
    buf_append_text(path, suffix);
}

static void show_waiting(struct following *job)
{
    buf_auto_t path = BUF_INIT, reason = BUF_INIT;
    json_auto_t *why = NULL;
    job_path(job, "/why", &path);
    (void)client_get(job->run->client, buf_text(&path), &why, &ERROR_INIT);
    const json_t *entry = json_array_get(field_at(why, "queue.items"), 0);
    if (entry != NULL)
        buf_printf(&reason, "position %lld of %lld in the queue: ",
                   (long long)field_number(entry, "position", 0),
                   (long long)field_number(why, "queue.total", 0));
    output_plain(
        &reason,
        field_text(entry != NULL ? entry : json_array_get(field_at(why, "slots"), 0), "reason"));
    if (reason.size_bytes == 0 || string_equal(buf_text(&reason), buf_text(&job->reason)))
        return;
    fprintf(job->run->cli->io.err, "Waiting: %s\n", buf_text(&reason));
    buf_clear(&job->reason);
    buf_append_text(&job->reason, buf_text(&reason));
}

/* The other ranks fail too, when they lose their peer or are stopped. */
static void note_failure(struct following *job, const json_t *pod, json_t *ended)
{
    if (field_number(ended, "exitCode", 0) == 0 ||
        field_at(pod, "metadata.deletionTimestamp") != NULL ||
        string_equal(field_condition(pod, "DisruptionTarget"), "True") ||
        (job->failure != NULL &&
         strcmp(field_text(ended, "finishedAt"), field_text(job->failure, "finishedAt")) >= 0))
        return;
    json_decref(job->failure);
    job->failure = json_incref(ended);
}

/* Attaches to a running pod if the run is interactive, and otherwise follows its log. */
static int show_rank(struct following *job, const json_t *pod, const json_t *status,
                     struct log_merge *merge, struct error *error)
{
    const char *name = field_text(pod, "metadata.name"), *uid = field_text(pod, "metadata.uid");
    struct logs_selection selection = {.container = NULL};
    if (string_equal(buf_text(&job->shown), uid) && job->is_attached)
        return 0;
    if (!string_equal(buf_text(&job->shown), uid) && (job->run->input || job->run->terminal)) {
        const bool attaches = field_at(status, "state.running") != NULL && !job->is_stopping;
        const int result = attaches ? run_attach(job->run, name, error) : 1;
        buf_clear(&job->shown);
        buf_append_text(&job->shown, uid);
        job->is_attached = result == 0;
        job->is_detached = result < 0;
        if (result <= 0)
            return result;
    }
    logs_selection_add(&selection, name, uid, field_text(status, "name"), "", 0);
    log_merge_add(merge, &selection.items[0]);
    logs_selection_fini(&selection);
    return 0;
}

/* A Job that has never run fails for a wrong image. Its Secret may still be on the way. */
static int watch_rank(struct following *job, const json_t *pod, struct log_merge *merge,
                      struct error *error)
{
    const json_t *status = json_array_get(field_at(pod, "status.containerStatuses"), 0);
    const char *phase = field_text(pod, "status.phase");
    const char *message = field_text(status, "state.waiting.message");
    job->active_count += !STRING_IS_ONE_OF(phase, "Succeeded", "Failed");
    if (!job->has_started && !job->is_stopping &&
        strstr(message, buf_text(&job->run->secret_name)) == NULL &&
        own_pod_is_fatal(field_text(status, "state.waiting.reason"))) {
        job->cannot_start = true;
        return error_set(error, ERROR_UNAVAILABLE, "%s", message);
    }
    job->is_overdue |= string_equal(field_text(pod, "status.reason"), "DeadlineExceeded");
    if (field_at(status, "state.terminated") == NULL && field_at(status, "state.running") == NULL)
        return 0;
    note_failure(job, pod, field_at(status, "state.terminated"));
    job->has_started = true;
    const json_t *rank = json_object_get(field_at(pod, "metadata.annotations"),
                                         "batch.kubernetes.io/job-completion-index");
    if (job->run->forwarder != NULL && field_at(status, "state.running") != NULL &&
        atoi(json_text(rank)) == 0)
        forwarder_set_pod(job->run->forwarder, field_text(pod, "metadata.name"));
    return show_rank(job, pod, status, merge, error);
}

/* The pods are read last, so that those of a finished Job have all started. */
static int poll_job(struct following *job, struct log_merge *merge, json_t **ret_live,
                    struct error *error)
{
    buf_auto_t path = BUF_INIT, query = BUF_INIT;
    json_auto_t *pods = NULL;
    job_path(job, "", &path);
    percent_append(&query, "labelSelector=job-name%3D", buf_text(&job->run->name));
    buf_append_byte(&query, '&');
    if (client_get(job->run->client, buf_text(&path), ret_live, error) < 0 ||
        resource_select(job->run->client, &model_kind_pod, job->run->namespace_name,
                        buf_text(&query), &pods, error) < 0)
        return -1;
    if (!string_equal(field_text(*ret_live, "metadata.uid"),
                      field_text(job->run->job, "metadata.uid")))
        return error_set(error, ERROR_NOT_FOUND, "Job %s was deleted, and another has its name",
                         buf_text(&job->run->name));
    json_decref(job->failure);
    job->failure = NULL;
    job->active_count = 0;
    JSON_ARRAY_FOREACH (pod, pods)
        if (model_pod_belongs_to(pod, field_text(*ret_live, "metadata.uid")) &&
            watch_rank(job, pod, merge, error) < 0)
            return -1;
    return 0;
}

static int report_failure(const struct following *job, const json_t *live)
{
    buf_auto_t text = BUF_INIT;
    const json_t *cause = job->failure != NULL
                              ? job->failure
                              : field_find(field_at(live, "status.conditions"), "type", "Failed");
    const int64_t code = run_exit_code(cause);
    if (job->is_overdue)
        buf_append_text(&text, "it reached its time limit");
    /* Omit the message of this reason, because it repeats the log. */
    else if (string_equal(field_text(cause, "reason"), "Error"))
        buf_printf(&text, "exit code %lld", (long long)code);
    else
        output_plain(&text, field_text(cause, field_text(cause, "message")[0] != '\0' ? "message"
                                                                                      : "reason"));
    fprintf(job->run->cli->io.err, "shoal: Job %s failed: %s\n", buf_text(&job->run->name),
            buf_text(&text));
    return code > 0 && code <= UINT8_MAX ? (int)code : RUN_CODE_NOT_RUN;
}

static int await_stopped_pods(struct following *job, struct log_merge *merge, struct error *error)
{
    struct client *client = job->run->client;
    const uint64_t until_ms = client_now_ms(client) + STOP_MS;
    while (client_now_ms(client) < until_ms) {
        json_auto_t *live = NULL;
        if (poll_job(job, merge, &live, error) < 0)
            return -1;
        if (job->active_count == 0)
            return 0;
        client_sleep(client, BUSY_POLL_MS);
    }
    return error_set(error, ERROR_TIMEOUT, "the Job's pods have not stopped yet");
}

/* Returns the exit code of the Job, or -1. */
static int await_job(struct following *job, struct log_merge *merge, struct error *error)
{
    uint64_t give_up_ms = UINT64_MAX, quiet_until_ms = client_now_ms(job->run->client) + BUSY_MS;
    while (!client_is_interrupted(job->run->client)) {
        json_auto_t *live = NULL;
        if (poll_job(job, merge, &live, error) < 0) {
            if (job->cannot_start || job->is_detached || error->code == ERROR_DENIED ||
                error->code == ERROR_NOT_FOUND || client_now_ms(job->run->client) >= give_up_ms)
                return -1;
            give_up_ms = min_u64(give_up_ms, client_now_ms(job->run->client) + RECONNECT_MS);
            *error = ERROR_INIT;
            client_sleep(job->run->client, JOB_POLL_MS);
            continue;
        }
        give_up_ms = UINT64_MAX;
        const bool has_failed = string_equal(field_condition(live, "Failed"), "True");
        if (has_failed || string_equal(field_condition(live, "Complete"), "True")) {
            /* A Job can end before its pods. The workspace of one that does not stop is kept. */
            if (job->active_count > 0)
                (void)await_stopped_pods(job, merge, &ERROR_INIT);
            log_merge_run(merge, LAST_LINES_MS);
            return has_failed ? report_failure(job, live) : 0;
        }
        if (stopping_is_stopped(live) && job->active_count == 0) {
            job->is_stopping = true;
            log_merge_run(merge, LAST_LINES_MS);
            fprintf(job->run->cli->io.err, "shoal: Job %s was stopped\n",
                    buf_text(&job->run->name));
            return RUN_CODE_STOPPED;
        }
        if (log_merge_is_live(merge)) {
            log_merge_run(merge, 4 * JOB_POLL_MS);
            quiet_until_ms = client_now_ms(job->run->client) + RESULT_MS;
        } else {
            const bool is_waiting = client_now_ms(job->run->client) >= quiet_until_ms;
            if (is_waiting && !job->is_attached)
                show_waiting(job);
            client_sleep(job->run->client, is_waiting ? JOB_POLL_MS : BUSY_POLL_MS);
        }
    }
    return -1;
}

/* ---- The end */

/* A suspended Job has no pods, and still names its workspace. */
static int stop_job(struct following *job, struct log_merge *merge, struct error *error)
{
    buf_auto_t path = BUF_INIT, patch = BUF_INIT;
    struct client *client = job->run->client;
    job_path(job, "", &path);
    job->is_stopping = true;
    if (job->has_started)
        fprintf(job->run->cli->io.err,
                "Stopping the command, which has %d seconds to exit. Its results then come back.\n",
                RUN_GRACE_S);
    /* The UID spares another Job that has taken the name. */
    buf_printf(&patch, "{\"metadata\":{\"uid\":\"%s\"},\"spec\":{\"suspend\":true}}",
               field_text(job->run->job, "metadata.uid"));
    if (client_patch(client, buf_text(&path), buf_text(&patch), error) < 0)
        return -1;
    job->is_suspended = true;
    return await_stopped_pods(job, merge, error);
}

struct workspace run_workspace(const struct run *run)
{
    return (struct workspace){.cli = run->cli,
                              .client = run->client,
                              .job = run->job,
                              .directory = buf_text(&run->directory),
                              .arguments = run->arguments,
                              .sent = run->sent};
}

static void print_fetch_command(const struct run *run)
{
    const struct workspace workspace = run_workspace(run);
    if (run->has_workspace)
        fprintf(run->cli->io.err, "To fetch its results, run: %s\n",
                workspace_fetch_command(&workspace));
}

void run_print_commands(const struct run *run)
{
    fprintf(run->cli->io.err, "To follow it, run: %s -f %s%s\n",
            advice_command(run->cli, run->arguments, "logs", run->namespace_name),
            run->is_service ? "" : "job/", buf_text(&run->name));
    print_fetch_command(run);
}

/* A workspace that no pod has used may not exist on any node. */
static int fetch_results(const struct following *job, const struct workspace *workspace,
                         enum workspace_state *ret_state, struct error *error)
{
    if (workspace_fetch(workspace, FETCH_AUTOMATIC_BYTES_MAX, ret_state, error) == 0)
        return 0;
    if (job->has_started || !volume_read_is_unused(error))
        return -1;
    *ret_state = WORKSPACE_UNUSED;
    return 0;
}

/* Deletes nothing that has not come back. Omitted files are the exception if the user has asked for
 * --rm, because many programs leave a hidden cache, which would keep every workspace. */
static int conclude_job(const struct following *job, bool deletes, enum workspace_state *ret_state,
                        struct error *error)
{
    const struct run *run = job->run;
    json_auto_t *fetched = json_object();
    struct workspace workspace = run_workspace(run);
    buf_auto_t path = BUF_INIT;
    workspace.fetched = fetched;
    const int result = fetch_results(job, &workspace, ret_state, error);
    const enum workspace_state state = *ret_state;
    const bool may_write = run->has_workspace && job->active_count > 0;
    const bool keeps_omitted =
        state == WORKSPACE_FILTERED && deletes && !cli_flag(run->arguments, "rm", false);
    if (state == WORKSPACE_NEEDED || state == WORKSPACE_DIVERGED || may_write) {
        fprintf(run->cli->io.err, "The Job and its workspace are kept.\n");
        if (result < 0 || may_write)
            print_fetch_command(run);
        if (result == 0 && may_write)
            return error_set(error, ERROR_TIMEOUT,
                             "a pod has not stopped yet, and may write further results");
        return result;
    }
    if (keeps_omitted)
        fprintf(run->cli->io.err, "The Job and its workspace are kept.\n");
    if (keeps_omitted || (!deletes && (state != WORKSPACE_UNUSED || job->is_stopping)))
        return workspace_release(&workspace, state, !job->is_stopping, error);
    job_path(job, "?propagationPolicy=Background", &path);
    if (deletes && client_delete(run->client, buf_text(&path), error) < 0)
        return -1;
    return workspace_delete(&workspace, error);
}

static bool names_local_file(const struct cli_arguments *arguments)
{
    struct stat status;
    for (size_t i = 1; i < cli_operands_count(arguments); i++)
        if (cli_operand(arguments, i)[0] != '/' && stat(cli_operand(arguments, i), &status) == 0 &&
            S_ISREG(status.st_mode))
            return true;
    return false;
}

/* A program that saves its model elsewhere in the container looks as if it had delivered it. */
static void explain_no_results(const struct run *run, int code)
{
    const bool has_sent_nothing =
        json_array_size(run->uploads) == 0 && cli_value(run->arguments, "image") == NULL;
    if (run->input || run->terminal ||
        (code != 0 && !(has_sent_nothing && names_local_file(run->arguments))))
        return;
    fprintf(run->cli->io.err, "No files came back, because the command wrote none to %s.%s\n",
            workspace_mount_path(run->job),
            has_sent_nothing
                ? " To run it there, in a copy of this directory, put --image before the image."
                : "");
}

/* Returns the exit code for a Job whose pods have ended with `code`. It is 0 only if the directory
 * has the results, so that `shoal run ... && shoal up` never deploys those of an earlier run. */
static int finish_job(const struct following *job, bool deletes, int code)
{
    struct error error = ERROR_INIT;
    enum workspace_state state = WORKSPACE_NEEDED;
    const int result = conclude_job(job, deletes, &state, &error);
    if (result < 0)
        cli_fail(job->run->cli, &error);
    else if (state == WORKSPACE_NEEDED)
        fputs("shoal: not all results have come back\n", job->run->cli->io.err);
    else if (state == WORKSPACE_UNUSED && workspace_mount_path(job->run->job) != NULL)
        explain_no_results(job->run, code);
    return code == 0 && (result < 0 || state == WORKSPACE_NEEDED) ? FETCH_CODE_INCOMPLETE : code;
}

/* A lost connection must not cost hours of work, so the Job outlives it. */
int run_follow_job(const struct run *run)
{
    struct error error = ERROR_INIT;
    struct following job = {.run = run};
    const struct log_merge_options wanted = {.namespace_name = run->namespace_name,
                                             .query = "",
                                             .follow = true,
                                             .prefix = run->nodes_count > 1};
    client_catch_signals(run->client);
    struct log_merge *merge = log_merge_new(run->cli, run->client, &wanted);
    int code = await_job(&job, merge, &error);
    const bool is_interrupted = code < 0 && client_is_interrupted(run->client);
    if (code < 0 && !is_interrupted)
        cli_fail(run->cli, &error);
    const bool is_deleted = error.code == ERROR_NOT_FOUND;
    error = ERROR_INIT;
    const bool stops = code < 0 && (is_interrupted || job.cannot_start);
    const bool has_ended = code >= 0 || (stops && stop_job(&job, merge, &error) == 0);
    log_merge_free(merge);
    if (code < 0)
        code = is_interrupted ? RUN_CODE_INTERRUPTED : RUN_CODE_NOT_RUN;
    const bool deletes = cli_flag(run->arguments, "rm", is_interrupted || job.cannot_start);
    if (has_ended)
        code = finish_job(&job, deletes, code);
    else if (stops)
        cli_fail(run->cli, &error);
    if (is_deleted && run->has_workspace) {
        fprintf(run->cli->io.err,
                "To find its workspace, run: shoal get pvc -n %s -l job-name=%s\n",
                run->namespace_name, buf_text(&run->name));
    } else if (!has_ended && job.is_suspended) {
        fprintf(run->cli->io.err, "The Job is stopping. It and its workspace are kept.\n");
        print_fetch_command(run);
    } else if (!has_ended && !is_deleted) {
        fprintf(run->cli->io.err, "The Job was not stopped, and may still run.\n");
        run_print_deletion(run);
        run_print_commands(run);
    }
    json_decref(job.failure);
    buf_fini(&job.reason);
    buf_fini(&job.shown);
    return code;
}
