#include "src/cli/watch/watch.h"

#include <signal.h>
#include <stdlib.h>

#include "base/array.h"
#include "base/assert.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "src/cli/output/output.h"
#include "src/cli/pods/forwarder.h"
#include "src/cli/pods/log_merge.h"
#include "src/cli/project/context.h"
#include "src/cli/project/stopping.h"
#include "src/cli/watch/sync.h"

#define WATCH_POLL_MS   1000 /* For pods, and for directories that send no notifications. */
#define WATCH_SETTLE_MS 20   /* An editor saves a file in several steps. */

static const int watch_signals[] = {SIGINT, SIGTERM, SIGHUP};

struct watch {
    const struct up *up;
    const struct project *project;
    const struct watch_options *options;
    struct watch_rules rules;
    struct forwarder **forwarders; /* For each of `up.services`, or NULL. */
    struct log_merge *logs;
    json_t *pods;      /* Those of the selected services, as of the last poll. */
    json_t *workloads; /* The project's, from just before that poll. NULL unless they were read. */
    json_t *stale;     /* The services whose revision lacks the files in their volumes, as keys. */
    json_t *printed;   /* The failures since the last quiet round, as keys. */
    bool has_failed, is_interrupted;
    uv_signal_t signals[ARRAY_LENGTH(watch_signals)];
};

/* Everything is tried again in the next round, so a failure that lasts is printed once. */
static void report_failure(struct watch *watch, const struct error *error)
{
    if (json_object_get(watch->printed, error->message) == NULL)
        output_warning(watch->project->cli, error->message);
    json_object_set_new_nocheck(watch->printed, error->message, json_true());
    watch->has_failed = true;
}

/* ---- Signals */

/* Without the handlers, a signal terminates the process. */
static void release_signals(struct watch *watch)
{
    for (size_t i = 0; i < ARRAY_LENGTH(watch_signals); i++)
        uv_signal_stop(&watch->signals[i]);
}

static void on_watch_signal(uv_signal_t *signal, int number)
{
    struct watch *watch = signal->data;
    watch->is_interrupted = true;
    release_signals(watch);
}

static void catch_signals(struct watch *watch)
{
    for (size_t i = 0; i < ARRAY_LENGTH(watch_signals) && !watch->is_interrupted; i++)
        uv_signal_start(&watch->signals[i], on_watch_signal, watch_signals[i]);
}

/* ---- Ports and logs */

static struct forwarder *forward_ports(const struct project *project,
                                       const struct compose_service *service)
{
    struct forwarder *forwarder =
        forwarder_new(project->cli, project->client, project->namespace_name);
    for (size_t i = 0; i < service->endpoints_count; i++) {
        const struct compose_endpoint *endpoint = &service->endpoints[i];
        struct error error = ERROR_INIT;
        if (endpoint->host != NULL)
            continue;
        if (endpoint->udp)
            error_set(&error, ERROR_UNSUPPORTED, "port %u uses UDP", endpoint->port);
        if (endpoint->udp || forwarder_listen(forwarder, "127.0.0.1", endpoint->port,
                                              endpoint->container_port, &error) < 0) {
            error_prefix(&error, "service %s: not forwarded", service->name);
            output_warning(project->cli, error.message);
        }
    }
    return forwarder;
}

/* The log of each container ends with it, so one that has restarted counts as another. */
static void follow_log(struct watch *watch, const json_t *pod)
{
    const json_t *status = json_array_get(field_at(pod, "status.containerStatuses"), 0);
    json_auto_t *id = watch_container_id(pod);
    struct logs_selection selection = {.count = 0};
    if (status == NULL || (field_at(status, "state.waiting") != NULL &&
                           field_at(status, "lastState.terminated") == NULL))
        return;
    logs_selection_add(&selection, project_name(pod), json_text(id), field_text(status, "name"), "",
                       0);
    log_merge_add(watch->logs, &selection.items[0]);
    logs_selection_fini(&selection);
}

static void poll_pods(struct watch *watch)
{
    struct error error = ERROR_INIT;
    json_auto_t *pods = NULL, *workloads = NULL;
    if ((!watch->options->follows_files &&
         project_list_workloads(watch->project, &workloads, &error) < 0) ||
        project_list_pods(watch->project, &pods, &error) < 0) {
        report_failure(watch, &error);
        return;
    }
    json_decref(watch->workloads);
    watch->workloads = json_incref(workloads);
    json_array_clear(watch->pods);
    for (size_t i = 0; i < watch->up->services_count; i++) {
        const char *workload = compose_base_name(watch->up->services[i].compose->workload);
        const json_t *chosen = context_choose_pod(watch->project, pods, workload);
        if (watch->forwarders[i] != NULL && chosen != NULL)
            forwarder_set_pod(watch->forwarders[i], project_name(chosen));
        JSON_ARRAY_FOREACH (pod, pods)
            if (watch->up->services[i].stage != UP_SKIPPED &&
                project_is_service_pod(watch->project, pod, workload))
                json_array_append(watch->pods, pod);
    }
    JSON_ARRAY_FOREACH (pod, watch->pods)
        if (field_at(pod, "metadata.deletionTimestamp") == NULL)
            follow_log(watch, pod);
}

static bool have_all_exited(const json_t *workload)
{
    return field_number(workload, "status.completedReplicas", 0) +
               field_number(workload, "status.failedReplicas", 0) >=
           field_number(workload, "spec.replicas", 1);
}

/* Returns true if the service has no pod and will get none, as after `shoal down` in another
 * terminal. Other services without a pod may be asleep, or wait for their schedule. */
static bool has_vanished(const struct watch *watch, const struct up_service *service)
{
    const json_t *workload = project_find(watch->workloads, service->compose->workload);
    return watch->workloads != NULL &&
           context_choose_pod(watch->project, watch->pods,
                              project_name(service->compose->workload)) == NULL &&
           (workload == NULL || stopping_is_idle(workload) || have_all_exited(workload));
}

static bool has_finished(const struct watch *watch)
{
    for (size_t i = 0; i < watch->up->services_count; i++) {
        const json_t *pod =
            context_choose_pod(watch->project, watch->pods,
                               compose_base_name(watch->up->services[i].compose->workload));
        if (watch->up->services[i].stage != UP_SKIPPED && !stopping_is_idle(pod) &&
            !has_vanished(watch, &watch->up->services[i]))
            return false;
    }
    return !log_merge_is_live(watch->logs);
}

/* Returns the exit code of the pod that this run has started for the service with
 * `gives_exit_code`, or -1 while there is none. */
static int find_awaited_exit(struct watch *watch)
{
    for (size_t i = 0; i < watch->up->services_count; i++) {
        const struct up_service *service = &watch->up->services[i];
        if (service->gives_exit_code && has_vanished(watch, service)) {
            struct error error = ERROR_INIT;
            error_set(&error, ERROR_NOT_FOUND,
                      "the exit code of service %s is unknown, because its pod was deleted",
                      service->compose->name);
            return cli_fail(watch->project->cli, &error);
        }
        JSON_ARRAY_FOREACH (pod, watch->pods)
            if (service->gives_exit_code && stopping_is_idle(pod) &&
                project_is_service_pod(watch->project, pod,
                                       compose_base_name(service->compose->workload)) &&
                json_object_get(service->old_pods, field_text(pod, "metadata.uid")) == NULL)
                return project_exit_code(pod);
    }
    return -1;
}

/* The logs end with their containers, and are printed up to there. */
static void finish_with_exit_code(struct watch *watch, int exit_code)
{
    *watch->options->ret_exit_code = exit_code;
    release_signals(watch);
    const bool has_stopped = watch->options->stop(watch->up) == CLI_OK;
    while (has_stopped && log_merge_is_live(watch->logs))
        uv_run(client_loop(watch->project->client), UV_RUN_ONCE);
}

/* ---- Files */

/* The deployment reads the current files, so it serves all such rules of the service. */
static void deploy_again(struct watch *watch, const struct compose_service *service)
{
    fprintf(watch->project->cli->io.err, "Updating service %s\n", service->name);
    for (size_t i = 0; i < watch->rules.count; i++) {
        struct watch_rule *rule = &watch->rules.items[i];
        if (rule->service == service && rule->action == WATCH_DEPLOY)
            rule->reported = rule->tree.version;
    }
    json_object_del(watch->stale, service->name);
    release_signals(watch);
    watch->options->deploy(watch->up, service->name);
    catch_signals(watch);
}

static int restart_service(const struct watch *watch, const struct compose_service *service,
                           struct error *error)
{
    fprintf(watch->project->cli->io.err, "Restarting service %s\n", service->name);
    return stopping_restart(watch->project, service->workload, error);
}

static void apply_rule(struct watch *watch, struct watch_rule *rule)
{
    struct error error = ERROR_INIT;
    int result = rule->target != NULL ? watch_sync(watch->project, rule, watch->pods, &error)
                                      : WATCH_SYNC_DONE;
    const bool needs_image = result == WATCH_SYNC_CRASHED && rule->service->build != NULL;
    if ((result == WATCH_SYNC_DONE || needs_image) && rule->reported != rule->tree.version) {
        if (rule->is_mount && rule->target != NULL)
            json_object_set_new(watch->stale, rule->service->name, json_true());
        if (rule->action == WATCH_DEPLOY || needs_image)
            deploy_again(watch, rule->service);
        else if (rule->action == WATCH_RESTART)
            result = restart_service(watch, rule->service, &error);
        if (result >= 0)
            rule->reported = rule->tree.version;
    }
    if (result < 0) {
        error_prefix(&error, "service %s is not up to date", rule->service->name);
        report_failure(watch, &error);
    }
}

static void scan_rule(struct watch *watch, struct watch_rule *rule)
{
    struct error error = ERROR_INIT;
    if (watch_tree_scan(&rule->tree, rule->starts_with_all ? 0 : watch->options->started_wall_ms,
                        &error) < 0)
        report_failure(watch, &error);
    /* A volume starts with files of the project only if they were built into the image. */
    if (rule->in_image == NULL && (!rule->is_durable || rule->build_prefix != NULL))
        rule->in_image = json_copy(rule->tree.entries);
}

static bool is_dirty(const struct watch *watch)
{
    for (size_t i = 0; i < watch->rules.count; i++)
        if (watch->rules.items[i].tree.is_dirty)
            return true;
    return false;
}

/* ---- The loop */

static void run_round(struct watch *watch, bool polls)
{
    watch->has_failed = false;
    if (polls)
        poll_pods(watch);
    for (size_t i = 0; i < watch->rules.count; i++)
        if (watch->rules.items[i].tree.is_dirty || (polls && watch->rules.items[i].tree.is_unheard))
            scan_rule(watch, &watch->rules.items[i]);
    for (size_t i = 0; i < watch->rules.count; i++)
        apply_rule(watch, &watch->rules.items[i]);
    if (polls && !watch->has_failed)
        json_object_clear(watch->printed);
}

/* The timer of the logs wakes the loop. */
static void run_rounds(struct watch *watch)
{
    struct client *client = watch->project->client;
    for (uint64_t poll_ms = 0; !watch->is_interrupted;) {
        const bool polls = client_now_ms(client) >= poll_ms;
        if (polls)
            poll_ms = client_now_ms(client) + WATCH_POLL_MS;
        if (is_dirty(watch))
            client_sleep(client, WATCH_SETTLE_MS);
        if (polls || is_dirty(watch))
            run_round(watch, polls);
        else
            uv_run(client_loop(client), UV_RUN_ONCE);
        const int exit_code = find_awaited_exit(watch);
        if (exit_code >= 0)
            finish_with_exit_code(watch, exit_code);
        if (exit_code >= 0 || (!watch->options->follows_files && has_finished(watch)))
            return;
    }
}

static void begin_following(struct watch *watch)
{
    const struct up *up = watch->up;
    watch_rules_init(&watch->rules, up);
    for (size_t i = 0; i < watch->rules.count; i++)
        scan_rule(watch, &watch->rules.items[i]);
    for (size_t i = 0; i < up->services_count; i++)
        if (up->services[i].stage != UP_SKIPPED)
            watch->forwarders[i] = forward_ports(watch->project, up->services[i].compose);
    fputs(watch->rules.count > 0 ? "Watching for changes. Ctrl-C leaves the services running.\n"
                                 : "No files to watch: add `develop.watch` or a bind mount. Ctrl-C "
                                   "leaves the services running.\n",
          watch->project->cli->io.err);
}

/* Only a pod that starts updates the index of a volume. Without that, a later `shoal up` with the
 * files of the last revision would change nothing, and leave the ones that were synced. */
static void end_following(struct watch *watch)
{
    for (size_t i = 0; i < watch->up->services_count; i++) {
        const struct compose_service *service = watch->up->services[i].compose;
        struct error error = ERROR_INIT;
        forwarder_free(watch->forwarders[i]);
        if (json_object_get(watch->stale, service->name) == NULL ||
            watch_sync_record(watch->up, service, &error) == 0)
            continue;
        error_prefix(&error, "service %s: the next `shoal up` may not undo the synced changes",
                     service->name);
        output_warning(watch->project->cli, error.message);
    }
    watch_rules_fini(&watch->rules);
}

bool watch_project(const struct up *up, const struct watch_options *options)
{
    const struct project *project = &up->project;
    const struct log_merge_options logs = {.namespace_name = project->namespace_name,
                                           .query = "tailLines=1000&",
                                           .follow = true,
                                           .prefix = true};
    MEM_AUTO struct forwarder **forwarders =
        MEM_NEW_ARRAY(struct forwarder *, up->services_count + 1);
    json_auto_t *pods = json_array(), *stale = json_object(), *printed = json_object();
    struct watch watch = {.up = up,
                          .project = project,
                          .options = options,
                          .forwarders = forwarders,
                          .logs = log_merge_new(project->cli, project->client, &logs),
                          .pods = pods,
                          .stale = stale,
                          .printed = printed};
    for (size_t i = 0; i < ARRAY_LENGTH(watch_signals); i++) {
        ASSERT(uv_signal_init(client_loop(project->client), &watch.signals[i]) == 0);
        watch.signals[i].data = &watch;
    }
    catch_signals(&watch);
    if (options->follows_files)
        begin_following(&watch);
    run_rounds(&watch);
    log_merge_free(watch.logs);
    json_decref(watch.workloads);
    if (options->follows_files)
        end_following(&watch);
    for (size_t i = 0; i < ARRAY_LENGTH(watch_signals); i++)
        uv_close((uv_handle_t *)&watch.signals[i], NULL);
    uv_run(client_loop(project->client), UV_RUN_NOWAIT);
    return watch.is_interrupted;
}
