/* Decides whether a service is ready, and explains why it is not. */
#include <string.h>

#include "base/json_foreach.h"
#include "base/status/port_list.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/pod/identity.h"
#include "model/pod/status.h"
#include "src/cli/output/output.h"
#include "src/cli/project/up.h"
#include "src/cli/workloads/rollout.h"

/* A container without a health check is ready as soon as it runs, even if it is about to exit. */
#define SETTLE_MS ((uint64_t)COMPOSE_SETTLE_S * 1000)
/* A pod that gets further only for a moment between two failures has not recovered. */
#define RECOVERY_MS 10000
/* How long a container may take to open the port of its URL. */
#define LISTEN_MS 60000
#define LOG_QUERY "/log?tailLines=10&limitBytes=8192"
/* Includes the pods that were deleted when the change was reverted. */
#define LOG_HINT " --since 1h"

#define LISTEN_ADVICE                                                                              \
    "check the port and that the server listens on 0.0.0.0, or add a healthcheck if it starts "    \
    "slowly"

/* The state of the pods of a service, without those that are being replaced. */
struct census {
    size_t count, started_count, healthy_count;
    bool has_terminating;
    int64_t restarts_count;
    const json_t *troubled; /* A pod that has a problem, or NULL. */
    struct pod_state troubled_state;
    const json_t *unready;   /* A pod that is not healthy yet, or NULL. */
    const json_t *completed; /* A replica that has exited with 0, or NULL. */
};

static const json_t *first_container(const json_t *pod)
{
    return json_array_get(field_at(pod, "status.containerStatuses"), 0);
}

bool up_has_completed(const struct up_service *service)
{
    return field_number(service->live, "status.completedReplicas", 0) > 0;
}

static void count_pod(const struct up *up, const struct up_service *service, const json_t *pod,
                      struct census *census)
{
    struct pod_state state;
    pod_state_of(pod, up->project.cli->io.now_wall_ms(), &state);
    if (state.done && !project_kind(service->compose->workload)->runs_to_completion) {
        if (string_equal(field_text(pod, "status.phase"), "Succeeded") && up_has_completed(service))
            census->completed = pod;
        return; /* An evicted pod stays listed after it was replaced. */
    }
    census->count++;
    census->healthy_count += state.healthy;
    census->started_count +=
        state.done || state.restarts > 0 || field_at(first_container(pod), "state.running") != NULL;
    census->restarts_count += state.restarts;
    if (!state.healthy)
        census->unready = pod;
    const bool cannot_mount =
        !state.healthy && (strstr(pod_state_message(pod), "hostPath ") != NULL ||
                           strstr(pod_state_message(pod), "cannot copy files") != NULL);
    if (state.tone == TONE_BAD || cannot_mount || field_text(pod, "spec.nodeName")[0] == '\0') {
        census->troubled = pod;
        census->troubled_state = state;
    }
}

static struct census take_census(const struct up *up, const struct up_service *service,
                                 const json_t *pods)
{
    struct census census = {.count = 0};
    JSON_ARRAY_FOREACH (pod, pods) {
        if (!model_pod_belongs_to(pod, field_text(service->live, "metadata.uid")))
            continue;
        if (field_at(pod, "metadata.deletionTimestamp") != NULL)
            census.has_terminating = true;
        else if (json_object_get(service->old_pods, field_text(pod, "metadata.uid")) == NULL)
            count_pod(up, service, pod, &census);
    }
    return census;
}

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

static void describe_problem(const struct up *up, struct up_service *service,
                             const struct census *census)
{
    const json_t *pod = census->troubled;
    buf_clear(&service->problem);
    buf_clear(&service->crashed_pod);
    if (census->has_terminating || (pod == NULL && census->count > 0))
        return;
    if (pod == NULL || field_text(pod, "spec.nodeName")[0] == '\0') {
        query_why(&up->project, service->compose->workload, &service->problem);
        return;
    }
    const char *message = pod_state_message(pod);
    output_plain(&service->problem, census->troubled_state.status);
    buf_append_text(&service->problem, message[0] != '\0' ? ": " : "");
    output_plain(&service->problem, message);
    if (field_at(first_container(pod), "lastState.terminated") != NULL ||
        field_at(first_container(pod), "state.terminated") != NULL)
        output_plain(&service->crashed_pod, project_name(pod));
}

static void describe_activity(const struct up *up, struct up_service *service,
                              const struct census *census)
{
    struct buf *text = &service->activity;
    struct pod_state state;
    buf_clear(text);
    if (census->unready != NULL) {
        const char *message = pod_state_message(census->unready);
        bool runs = field_at(first_container(census->unready), "state.running") != NULL;
        pod_state_of(census->unready, up->project.cli->io.now_wall_ms(), &state);
        output_plain(text, runs ? "its health check has not passed yet" : state.status);
        buf_append_text(text, message[0] != '\0' ? ": " : "");
        output_plain(text, message);
    } else if (census->has_terminating) {
        buf_append_text(text, "old pods are terminating");
    } else if (service->must_complete) {
        buf_append_text(text, "it has not completed yet");
    } else {
        buf_printf(text, "%zu new pod%s running", census->count,
                   census->count == 1 ? " is" : "s are");
    }
}

/* Returns true, and sets the problem, if a service has exited although its URL or its health check
 * shows that it is meant to keep running. */
static bool has_stopped_serving(struct up_service *service, const struct census *census)
{
    const json_t *container = json_array_get(field_at(census->completed, "spec.containers"), 0);
    if (census->completed == NULL || (service->compose->endpoints_count == 0 &&
                                      json_object_get(container, "readinessProbe") == NULL))
        return false;
    buf_clear(&service->problem);
    buf_append_text(&service->problem, "it has exited with code 0");
    buf_clear(&service->crashed_pod);
    output_plain(&service->crashed_pod, project_name(census->completed));
    return true;
}

/* Returns true if the workload has given up, and sets the problem if the pods show none. */
static bool has_failed(struct up_service *service)
{
    struct error error = ERROR_INIT;
    const json_t *failure =
        field_find(field_at(service->live, "status.conditions"), "type", "Failed");
    if (string_equal(field_text(failure, "status"), "True"))
        error_set(&error, ERROR_IO, "%s", field_text(failure, "message"));
    else if (rollout_check_progress(service->live, service->compose->name, &error) == 0)
        return false;
    if (service->problem.size_bytes == 0)
        output_plain(&service->problem, error.message);
    return true;
}

/* Like Compose, waits for a Job to complete only if another service depends on that. */
static bool is_running(const struct up_service *service, const struct census *census)
{
    if (!project_kind(service->compose->workload)->runs_to_completion)
        return rollout_is_complete(service->live) && census->healthy_count == census->count;
    return !service->must_complete && census->count > 0 && census->healthy_count == census->count;
}

/* Until the port is open, the service's routes keep leading to the port that worked. */
static bool is_listening(const struct up *up, struct up_service *service, const json_t *pods)
{
    uint16_t port = up_find_closed_port(up, service, pods);
    if (port == 0)
        return true;
    buf_clear(&service->activity);
    buf_printf(&service->activity, "nothing listens on port %u of the container; " LISTEN_ADVICE,
               port);
    if (client_now_ms(up->project.client) - service->ready_since_ms >= LISTEN_MS)
        service->stage = UP_FAILED;
    return false;
}

/* Returns true if a new pod has been unready for too long because of MODEL_ANNOTATION_AWAIT_PORTS.
 */
static bool stays_closed(struct up_service *service, const struct census *census, uint64_t now_ms)
{
    const char *message = strstr(pod_state_message(census->unready), PORT_LIST_CLOSED);
    if (message == NULL) {
        service->closed_since_ms = 0;
        return false;
    }
    if (service->closed_since_ms == 0 || census->healthy_count > service->healthy_count)
        service->closed_since_ms = now_ms;
    service->healthy_count = census->healthy_count;
    buf_clear(&service->activity);
    output_plain(&service->activity, message);
    buf_append_text(&service->activity, "; " LISTEN_ADVICE);
    return now_ms - service->closed_since_ms >= LISTEN_MS;
}

static void update_stage(const struct up *up, struct up_service *service, const json_t *pods,
                         const struct census *census)
{
    uint64_t now_ms = client_now_ms(up->project.client);
    bool is_complete = string_equal(field_condition(service->live, "Complete"), "True");
    bool runs = is_running(service, census);
    if (!runs || census->restarts_count != service->restarts_count)
        service->ready_since_ms = 0;
    if (runs && service->ready_since_ms == 0)
        service->ready_since_ms = now_ms;
    service->restarts_count = census->restarts_count;
    service->has_started |= census->count > 0 && census->started_count == census->count;
    bool is_undisturbed = !service->is_replaced && census->restarts_count == 0;
    /* With this setting, the rollout is complete only after the pods have settled. */
    bool has_settled =
        (field_number(service->live, "spec.minReadySeconds", 0) >= COMPOSE_SETTLE_S &&
         !census->has_terminating) ||
        now_ms - service->ready_since_ms >= SETTLE_MS;
    if (has_stopped_serving(service, census) || has_failed(service) ||
        stays_closed(service, census, now_ms)) {
        service->stage = UP_FAILED;
    } else if (is_complete ||
               (runs && (is_undisturbed || has_settled) && is_listening(up, service, pods))) {
        service->stage = UP_READY;
        if (service->is_replaced)
            project_print(&up->project, service->compose->workload,
                          is_complete || census->completed != NULL ? "completed" : "ready");
    }
}

int up_poll(const struct up *up, struct up_service *service, const json_t *pods,
            struct error *error)
{
    const json_t *workload = service->compose->workload;
    json_decref(service->live);
    service->live = NULL;
    if (resource_get(up->project.client, project_kind(workload), up->project.namespace_name,
                     project_name(workload), &service->live, error) < 0)
        return -1;
    if (project_kind(workload)->has_indirect_pods) { /* A schedule has nothing to wait for. */
        service->stage = UP_READY;
        return 0;
    }
    const struct census census = take_census(up, service, pods);
    uint64_t now_ms = client_now_ms(up->project.client);
    if (census.troubled != NULL)
        service->troubled_ms = now_ms;
    if (census.troubled != NULL || now_ms - service->troubled_ms >= RECOVERY_MS)
        describe_problem(up, service, &census);
    describe_activity(up, service, &census);
    update_stage(up, service, pods, &census);
    return 0;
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
    buf_auto_t reason = BUF_INIT;
    buf_append_text(&reason, buf_text(&service->problem));
    if (reason.size_bytes == 0 && service->closed_since_ms == 0)
        query_why(project, workload, &reason);
    if (reason.size_bytes == 0)
        buf_append_text(&reason, buf_text(&service->activity));
    output_progress_end(project->cli);
    fprintf(project->cli->io.err, "Service %s is not ready%s%s\n", service->compose->name,
            reason.size_bytes > 0 ? ": " : "", buf_text(&reason));
    if (pod[0] != '\0' && !print_log(project, pod, LOG_QUERY))
        (void)print_log(project, pod, LOG_QUERY "&previous=true");
    fprintf(project->cli->io.err, "  For details, run: shoal %s %s/%s -n %s%s\n",
            pod[0] != '\0' ? "logs" : "why", project_kind(workload)->singular,
            project_name(workload), project->namespace_name, pod[0] != '\0' ? LOG_HINT : "");
}
