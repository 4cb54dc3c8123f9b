/* Finds out how the services are doing. The agent is the judge: a service is healthy once its
 * rollout is complete and `shoal status` has no problem with it (docs/adr/0317). */
#include <string.h>

#include "base/json_foreach.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/pod/identity.h"
#include "model/pod/status.h"
#include "src/cli/output/output.h"
#include "src/cli/project/up.h"
#include "src/cli/workloads/rollout.h"

#define LOG_QUERY "/log?tailLines=10&limitBytes=8192"
/* Includes the pods that were deleted when the change was reverted. */
#define LOG_HINT " --since 1h"

/* ---- The pods */

/* The pods of a service, without those that are being replaced. */
struct census {
    size_t count, started_count, ready_count;
    size_t sound_count; /* The pods that have become ready without a restart. */
    bool has_old, has_terminating;
    bool has_surviving; /* An old pod is not being terminated. */
    bool has_old_exit;  /* An old pod has finished, although nothing has stopped it. */
    int64_t restarts_count;
    const json_t *crashed;   /* A pod that is down after its container has exited, or NULL. */
    const json_t *completed; /* A replica that has exited with 0, or NULL. */
    const json_t *failed;    /* A replica that has failed and is not restarted, or NULL. */
};

static bool has_completed_replica(const struct up_service *service)
{
    return field_number(service->live, "status.completedReplicas", 0) > 0;
}

static bool is_job(const struct up_service *service)
{
    return project_kind(service->compose->workload)->runs_to_completion;
}

static bool is_old(const struct up_service *service, const json_t *pod)
{
    return json_object_get(service->old_pods, field_text(pod, "metadata.uid")) != NULL;
}

static void count_pod(const struct up *up, const struct up_service *service, const json_t *pod,
                      struct census *census)
{
    struct pod_state state;
    const json_t *container = json_array_get(field_at(pod, "status.containerStatuses"), 0);
    pod_state_of(pod, up->project.cli->io.now_wall_ms(), &state);
    if (state.done && !is_job(service)) {
        if (state.healthy && has_completed_replica(service))
            census->completed = pod;
        else if (!state.healthy && field_number(service->live, "status.failedReplicas", 0) > 0)
            census->failed = pod;
        return; /* An evicted pod stays listed after it was replaced. */
    }
    const bool runs = field_at(container, "state.running") != NULL;
    census->count++;
    census->ready_count += state.healthy;
    census->sound_count += state.healthy && state.restarts == 0;
    census->started_count += state.done || state.restarts > 0 || runs;
    census->restarts_count += state.restarts;
    if (!state.healthy && !runs &&
        (field_at(container, "lastState.terminated") != NULL ||
         field_at(container, "state.terminated") != NULL))
        census->crashed = pod;
}

static struct census take_census(const struct up *up, const struct up_service *service,
                                 const json_t *pods)
{
    struct census census = {.count = 0};
    JSON_ARRAY_FOREACH (pod, pods) {
        if (!model_pod_belongs_to(pod, field_text(service->live, "metadata.uid")))
            continue;
        census.has_old |= is_old(service, pod);
        census.has_surviving |= is_old(service, pod) && !project_pod_has_finished(pod) &&
                                field_at(pod, "metadata.deletionTimestamp") == NULL;
        if (field_at(pod, "metadata.deletionTimestamp") != NULL)
            census.has_terminating = true;
        else if (!is_old(service, pod))
            count_pod(up, service, pod, &census);
        else if (json_is_true(json_object_get(service->old_pods, field_text(pod, "metadata.uid"))))
            census.has_old_exit |= project_pod_has_exited(pod);
    }
    return census;
}

/* ---- The problems */

/* The problems of the pods that this run replaces say nothing about the new version. */
static bool is_about_old_pods(const struct up_service *service, const json_t *detail,
                              const json_t *pods)
{
    JSON_ARRAY_FOREACH (subject, field_at(detail, "objects")) {
        if (!is_old(service, field_find(pods, "metadata.name", field_text(subject, "name"))))
            return false;
    }
    return true;
}

/* Returns true for the workload's errors, and for the note that a container has just restarted. A
 * workload replaces a failed pod, and old pods keep their series of crashes alive. */
static bool is_relevant(const struct up_service *service, const json_t *problem, bool has_old)
{
    const json_t *workload = service->compose->workload;
    const char *reason = field_text(problem, "reason");
    return string_equal(field_text(problem, "object.kind"), project_kind(workload)->name) &&
           string_equal(field_text(problem, "object.name"), project_name(workload)) &&
           (string_equal(field_text(problem, "severity"), "error") ||
            string_equal(reason, "PodsRecovering")) &&
           !string_equal(reason, "PodFailed") &&
           !(has_old && string_equal(reason, "PodsRestarting"));
}

static void set_health(struct up_service *service, enum up_health health, const char *state,
                       const char *hint)
{
    service->health = health;
    buf_clear(&service->state);
    buf_clear(&service->hint);
    output_plain(&service->state, state);
    output_plain(&service->hint, hint);
}

static void take_problem(struct up_service *service, const json_t *problem, const json_t *pods)
{
    JSON_ARRAY_FOREACH (detail, field_at(problem, "details")) {
        const char *outlook = field_text(detail, "outlook");
        const enum up_health health = string_equal(outlook, "progressing") ? UP_PROGRESSING
                                      : string_equal(outlook, "final")     ? UP_GAVE_UP
                                                                           : UP_FAILING;
        if (health <= service->health || is_about_old_pods(service, detail, pods))
            continue;
        if (service->health == UP_FAILING)
            service->health = health; /* The earlier problem says why. */
        else
            set_health(service, health,
                       field_text(detail, field_at(detail, "brief") != NULL ? "brief" : "message"),
                       field_text(detail, "hint"));
    }
}

/* ---- The rollout */

/* Like Compose, waits for a Job to complete only if another service depends on that. A Job has no
 * minReadySeconds, so this waits in its place. */
static bool is_rolled_out(const struct up *up, struct up_service *service,
                          const struct census *census)
{
    const uint64_t now_ms = client_now_ms(up->project.client);
    const bool runs = census->ready_count == census->count &&
                      (is_job(service) ? !service->must_complete && census->count > 0
                                       : rollout_is_complete(service->live));
    if (!runs || service->ready_since_ms == 0)
        service->ready_since_ms = runs ? now_ms : 0;
    return string_equal(field_condition(service->live, "Complete"), "True") ||
           (runs && (!is_job(service) || !service->is_replaced ||
                     now_ms - service->ready_since_ms >= COMPOSE_MONITOR_S * 1000));
}

static void describe_rollout(struct up_service *service, const struct census *census)
{
    service->health = UP_PROGRESSING;
    if (census->has_terminating)
        buf_append_text(&service->state, "its old containers are stopping");
    else if (service->must_complete)
        buf_append_text(&service->state, "it has not completed yet");
    else
        buf_printf(&service->state, "%zu new container%s running", census->ready_count,
                   census->ready_count == 1 ? " is" : "s are");
}

/* Returns true if a URL or a health check shows that the service is meant to keep running. */
static bool is_server(const struct up_service *service, const json_t *pod)
{
    return service->compose->endpoints_count > 0 ||
           field_at(json_array_get(field_at(pod, "spec.containers"), 0), "readinessProbe") != NULL;
}

static void assess_rollout(const struct up *up, struct up_service *service, const json_t *pods,
                           const struct census *census)
{
    const bool is_complete = is_rolled_out(up, service, census);
    const json_t *crashed = census->crashed;
    if (service->gives_exit_code && !service->must_succeed &&
        (census->started_count > 0 || census->completed != NULL || census->failed != NULL)) {
        set_health(service, UP_HEALTHY, "", "");
    } else if (census->failed != NULL) {
        set_health(service, UP_GAVE_UP, "", "");
        buf_printf(&service->state, "it has exited with code %d, and is not restarted",
                   project_exit_code(census->failed));
        crashed = census->failed;
    } else if (census->completed != NULL && is_server(service, census->completed)) {
        set_health(service, UP_GAVE_UP, "it has exited with code 0", "");
        crashed = census->completed;
    } else if (service->health == UP_FAILING && census->has_terminating) {
        service->health = UP_PROGRESSING; /* The old pods may hold what the new ones need. */
    } else if (service->health == UP_HEALTHY && !is_complete) {
        describe_rollout(service, census);
    } else if (service->health == UP_HEALTHY && service->stage == UP_APPLIED) {
        up_check_listening(up, service, pods);
    }
    buf_clear(&service->crashed_pod);
    output_plain(&service->crashed_pod, crashed != NULL ? project_name(crashed) : "");
    service->has_started |= census->count > 0 && census->started_count == census->count;
    service->has_completed = has_completed_replica(service) ||
                             string_equal(field_condition(service->live, "Complete"), "True");
    /* An old pod stays if its template is restored. A complete rollout vouches for its version. */
    service->has_run |= census->started_count > 0 || census->failed != NULL ||
                        service->has_completed || (is_complete && census->has_surviving);
    if (census->sound_count > service->sound_count_max) {
        service->sound_count_max = census->sound_count;
        service->has_failed = false;
    }
    service->has_failed |= service->health >= UP_FAILING;
}

static void assess(const struct up *up, struct up_service *service, const json_t *pods,
                   const json_t *problems)
{
    const struct census census = take_census(up, service, pods);
    set_health(service, UP_HEALTHY, "", "");
    if (project_kind(service->compose->workload)->has_indirect_pods)
        return; /* A schedule has nothing to wait for. */
    JSON_ARRAY_FOREACH (problem, problems) {
        if (is_relevant(service, problem, census.has_old))
            take_problem(service, problem, pods);
    }
    service->restarts_count = census.restarts_count;
    service->has_old_exit |= census.has_old_exit;
    if (service->stage == UP_WAITING && !service->is_assessed)
        service->was_failing = service->health != UP_HEALTHY;
    service->is_assessed = true;
    if (service->stage != UP_WAITING)
        assess_rollout(up, service, pods, &census);
}

/* A service that has been ready may still crash while the others start. */
static bool is_watched(const struct up_service *service)
{
    return service->applied_ms != 0 && service->stage != UP_FAILED &&
           (service->stage == UP_APPLIED ||
            !string_equal(field_condition(service->live, "Complete"), "True"));
}

static int read_workload(const struct project *project, struct up_service *service,
                         struct error *error)
{
    const json_t *workload = service->compose->workload;
    json_decref(service->live);
    service->live = NULL;
    return resource_get(project->client, project_kind(workload), project->namespace_name,
                        project_name(workload), &service->live, error);
}

/* The problems are read last, so that they cover whatever the other responses show. */
int up_poll(const struct up *up, json_t **pods, struct error *error)
{
    const struct project *project = &up->project;
    json_auto_t *report = NULL;
    buf_auto_t path = BUF_INIT;
    json_decref(*pods);
    *pods = NULL;
    for (size_t i = 0; i < up->services_count; i++)
        if (is_watched(&up->services[i]) && read_workload(project, &up->services[i], error) < 0)
            return -1;
    buf_printf(&path, "/shoal/v1/problems?namespace=%s", project->namespace_name);
    if (project_list_pods(project, pods, error) < 0 ||
        client_get(project->client, buf_text(&path), &report, error) < 0)
        return -1;
    for (size_t i = 0; i < up->services_count; i++)
        if (is_watched(&up->services[i]) || up->services[i].stage == UP_WAITING)
            assess(up, &up->services[i], *pods, field_at(report, "items"));
    return 0;
}

/* ---- Explanations */

/* Appends what `shoal why` shows for the first slot that is not ready. */
static void query_why(const struct project *project, const json_t *workload, struct buf *reason)
{
    struct error ignored = ERROR_INIT;
    buf_auto_t path = BUF_INIT;
    json_auto_t *response = NULL;
    resource_path(project_kind(workload), project->namespace_name, project_name(workload), &path);
    buf_append_text(&path, "/why");
    (void)client_get(project->client, buf_text(&path), &response, &ignored);
    const json_t *slots = field_at(response, "slots");
    for (size_t i = 0; i < json_array_size(slots) && reason->size_bytes == 0; i++)
        output_plain(reason, field_text(json_array_get(slots, i), "reason"));
}

static void print_lines(FILE *out, const char *text)
{
    buf_auto_t line = BUF_INIT, plain = BUF_INIT;
    while (*text != '\0') {
        size_t length = strcspn(text, "\n");
        buf_clear(&line);
        buf_clear(&plain);
        buf_append(&line, text, length);
        output_plain(&plain, buf_text(&line));
        fprintf(out, "  | %s\n", buf_text(&plain));
        text += length + (text[length] == '\n');
    }
}

/* Returns false if the log is empty or unavailable. */
static bool print_log(const struct project *project, const char *pod, const char *query)
{
    struct error ignored = ERROR_INIT;
    struct client_response response;
    buf_auto_t path = BUF_INIT;
    resource_path(model_kind_info(MODEL_KIND_POD), project->namespace_name, pod, &path);
    buf_append_text(&path, query);
    const struct client_request request = {.method = "GET", .path = buf_text(&path)};
    if (client_fetch(project->client, &request, &response, &ignored) < 0)
        return false;
    const bool has_log = response.body.size_bytes > 0;
    if (has_log)
        print_lines(project->cli->io.err, buf_text(&response.body));
    client_response_fini(&response);
    return has_log;
}

void up_explain(const struct up *up, const struct up_service *service)
{
    const struct project *project = &up->project;
    const json_t *workload = service->compose->workload;
    const char *pod = buf_text(&service->crashed_pod);
    buf_auto_t reason = BUF_INIT, operand = BUF_INIT;
    /* A Job that waits its turn has no problem. */
    if (is_job(service) && service->health < UP_FAILING && service->hint.size_bytes == 0)
        query_why(project, workload, &reason);
    if (reason.size_bytes == 0)
        buf_append_text(&reason, buf_text(&service->state));
    output_progress_end(project->cli);
    fprintf(project->cli->io.err, "Service %s is not ready%s%s\n", service->compose->name,
            reason.size_bytes > 0 ? ": " : "", buf_text(&reason));
    if (pod[0] != '\0' && !print_log(project, pod, LOG_QUERY))
        (void)print_log(project, pod, LOG_QUERY "&previous=true");
    if (pod[0] == '\0' && service->hint.size_bytes > 0)
        fprintf(project->cli->io.err, "  Hint: %s\n", buf_text(&service->hint));
    up_append_operand(up, service, &operand);
    fprintf(project->cli->io.err, "  For details, run: shoal %s %s%s\n",
            pod[0] != '\0' ? "logs" : "why", buf_text(&operand), pod[0] != '\0' ? LOG_HINT : "");
}
