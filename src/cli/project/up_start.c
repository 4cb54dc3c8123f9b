/* Applies the services in the order of `depends_on`, and waits for them. */
#include "model/encoding/json_field.h"
#include "model/pod/identity.h"
#include "src/cli/output/output.h"
#include "src/cli/project/up.h"

/* Pods retry forever, and a service often fails until another one has initialized. So `up` gives up
 * only if every unfinished service has had a problem for this long. */
#define PATIENCE_MS 30000

struct start {
    struct up *up;
    json_t *pods; /* From the last poll. */
    bool waits;   /* Also wait for the services that nothing depends on. */
    struct project_wait wait;
    uint64_t progress_ms;
    int64_t progress_restarts_count; /* The total at `progress_ms`. */
};

static void warn(const struct up *up, const struct up_service *service, const char *text,
                 const struct up_service *other)
{
    buf_auto_t line = BUF_INIT;
    buf_printf(&line, "service %s %s %s failed", service->compose->name, text,
               other->compose->name);
    output_progress_end(up->project.cli);
    output_warning(up->project.cli, buf_text(&line));
}

/* Returns true if the service can be applied now. Fails it if that will never be possible. */
static bool check_dependencies(const struct up *up, struct up_service *service, bool *ret_restarts)
{
    const struct up_service *failed = NULL;
    for (size_t i = 0; i < service->compose->dependencies_count; i++) {
        const struct compose_dependency *dependency = &service->compose->dependencies[i];
        const struct up_service *other = &up->services[dependency->service];
        bool is_met = other->stage == UP_SKIPPED || other->stage == UP_READY ||
                      up->project.is_dry_run ||
                      (dependency->condition == COMPOSE_STARTED && other->has_started);
        *ret_restarts |= dependency->restart && other->is_replaced;
        if (is_met)
            continue;
        if (other->stage != UP_FAILED)
            return false;
        failed = other;
        /* Many migration tools reject a schema that is newer than their own. */
        if (dependency->required &&
            !(up->is_rollback && dependency->condition == COMPOSE_COMPLETED)) {
            warn(up, service, "was left as it is, because", other);
            service->stage = UP_FAILED;
            return false;
        }
    }
    if (failed != NULL)
        warn(up, service, "starts although", failed);
    return true;
}

static void note_old_pods(struct up_service *service, const json_t *pods)
{
    for (size_t i = 0; i < json_array_size(pods) && service->live != NULL; i++) {
        const json_t *pod = json_array_get(pods, i);
        if (model_pod_belongs_to(pod, field_text(service->live, "metadata.uid")))
            json_object_set_new(service->old_pods, field_text(pod, "metadata.uid"), json_true());
    }
}

static int apply_unblocked(struct start *start, struct error *error)
{
    struct up *up = start->up;
    for (size_t i = 0; i < up->services_count; i++) {
        struct up_service *service = &up->services[i];
        /* As in Compose, a container that has exited starts again. */
        bool restarts = up->recreates || (!up->is_rollback && up_has_completed(service));
        if (service->stage != UP_WAITING || !check_dependencies(up, service, &restarts))
            continue;
        if (up_apply_service(up, service, restarts, error) < 0)
            return -1;
        if (service->is_replaced)
            note_old_pods(service, start->pods);
        service->stage = UP_APPLIED;
    }
    return 0;
}

static int poll_applied(struct start *start, struct error *error)
{
    struct up *up = start->up;
    json_decref(start->pods);
    start->pods = NULL;
    if (project_list_pods(&up->project, &start->pods, error) < 0)
        return -1;
    for (size_t i = 0; i < up->services_count; i++) {
        struct up_service *service = &up->services[i];
        if (service->stage != UP_APPLIED)
            continue;
        if (up_poll(up, service, start->pods, error) < 0)
            return -1;
        if (service->stage == UP_FAILED)
            up_explain(up, service);
        if (service->stage == UP_READY && up_apply_routes(up, service, error) < 0)
            return -1;
    }
    return 0;
}

/* Appends the names of the services in that stage, and returns their number. */
static size_t list_stage(const struct up *up, enum up_stage stage, struct buf *names)
{
    size_t count = 0;
    for (size_t i = 0; i < up->services_count; i++)
        if (up->services[i].stage == stage)
            buf_printf(names, "%s%s", count++ > 0 ? ", " : "", up->services[i].compose->name);
    return count;
}

/* A container that has crashed gets one more attempt after the last progress of other services. */
static bool is_stuck(struct start *start, uint64_t now_ms)
{
    const struct up *up = start->up;
    bool has_progress = false, has_crash = false;
    int64_t restarts_count = 0;
    for (size_t i = 0; i < up->services_count; i++) {
        const struct up_service *service = &up->services[i];
        if (service->stage != UP_APPLIED)
            continue;
        has_progress |= service->problem.size_bytes == 0;
        has_crash |= service->crashed_pod.size_bytes > 0;
        restarts_count += service->restarts_count;
    }
    if (has_progress) {
        start->progress_ms = now_ms;
        start->progress_restarts_count = restarts_count;
    }
    return now_ms - start->progress_ms >= PATIENCE_MS &&
           (!has_crash || restarts_count != start->progress_restarts_count);
}

static void fail_applied(const struct up *up)
{
    for (size_t i = 0; i < up->services_count; i++)
        if (up->services[i].stage == UP_APPLIED) {
            up->services[i].stage = UP_FAILED;
            up_explain(up, &up->services[i]);
        }
}

static void describe_applied(const struct up *up, struct buf *text)
{
    for (size_t i = 0; i < up->services_count; i++) {
        const struct up_service *service = &up->services[i];
        const struct buf *state =
            service->problem.size_bytes > 0 ? &service->problem : &service->activity;
        if (service->stage == UP_APPLIED)
            buf_printf(text, "%sservice %s: %s", text->size_bytes > 0 ? "; " : "",
                       service->compose->name,
                       state->size_bytes > 0 ? buf_text(state) : "starting");
    }
}

/* Returns true, and shows it, if there is something to wait for. */
static bool has_work(struct start *start)
{
    buf_auto_t applied = BUF_INIT, waiting = BUF_INIT, reason = BUF_INIT;
    size_t applied_count = list_stage(start->up, UP_APPLIED, &applied);
    bool is_busy =
        list_stage(start->up, UP_WAITING, &waiting) > 0 || (start->waits && applied_count > 0);
    describe_applied(start->up, &reason);
    if (waiting.size_bytes > 0)
        buf_printf(&reason, "; not started yet: %s", buf_text(&waiting));
    if (is_busy && applied_count > 0)
        project_wait_for(&start->up->project, &start->wait, buf_text(&applied), buf_text(&reason));
    return is_busy;
}

static int run(struct start *start, struct error *error)
{
    const struct project *project = &start->up->project;
    uint64_t until_ms = start->progress_ms + project->timeout_ms;
    for (;; client_sleep(project->client, PROJECT_POLL_MS)) {
        if (poll_applied(start, error) < 0 || apply_unblocked(start, error) < 0)
            return -1;
        if (!has_work(start))
            return 0;
        uint64_t now_ms = client_now_ms(project->client);
        if (is_stuck(start, now_ms) || now_ms >= until_ms)
            fail_applied(start->up);
        if (now_ms >= until_ms)
            return error_set(error, ERROR_TIMEOUT,
                             "the project is not ready after %s; fix the cause, or raise --timeout",
                             project->timeout);
    }
}

int up_start(struct up *up, struct error *error)
{
    struct start start = {.up = up,
                          .waits = up->waits && !up->project.is_dry_run,
                          .progress_ms = client_now_ms(up->project.client)};
    buf_auto_t failed = BUF_INIT;
    int result = run(&start, error);
    project_wait_end(&up->project, &start.wait);
    /* These are the services that were not waited for. */
    for (size_t i = 0; i < up->services_count && result == 0; i++)
        if (up->services[i].stage == UP_APPLIED)
            result = up_apply_routes(up, &up->services[i], error);
    if (result == 0 && list_stage(up, UP_FAILED, &failed) > 0)
        result = error_set(error, ERROR_UNAVAILABLE, "not ready: %s; %s", buf_text(&failed),
                           up->is_rollback ? "the services that are shown as ready were rolled back"
                                           : "fix the cause, and run `shoal up` again");
    json_decref(start.pods);
    return result;
}
