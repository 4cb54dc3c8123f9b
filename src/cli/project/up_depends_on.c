/* Applies the services in the order of `depends_on`, and waits for them. */
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/pod/identity.h"
#include "src/cli/output/output.h"
#include "src/cli/project/images/rebuilt.h"
#include "src/cli/project/stopping.h"
#include "src/cli/project/up.h"

/* Pods retry forever, and a service often fails until another one has initialized. So `up` gives up
 * only if every unfinished service is failing, and none has made progress for this long. */
#define PATIENCE_MS 30000

struct start {
    struct up *up;
    json_t *pods; /* From the last poll. */
    bool waits;   /* Also wait for the services that nothing depends on. */
    struct up_progress display;
    uint64_t progress_ms;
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

bool up_is_excused(const struct up *up, const struct up_service *service)
{
    return up->is_rollback && service->must_complete && service->stage == UP_FAILED &&
           service->applied_ms != 0;
}

static bool is_scheduled(const struct up_service *service)
{
    return project_kind(service->compose->workload)->has_indirect_pods;
}

/* Nothing shows whether the new version of a scheduled service works until it runs unattended. It
 * often has the code of the other services, so it is applied last, and only if they have started.
 * Otherwise like check_dependencies(). */
static bool check_schedule(const struct up *up, struct up_service *service)
{
    if (!is_scheduled(service) || !up->waits || up->is_rollback || up->project.is_dry_run)
        return true;
    bool is_due = true;
    for (size_t i = 0; i < up->services_count; i++) {
        const struct up_service *other = &up->services[i];
        if (is_scheduled(other))
            continue;
        is_due &= other->stage != UP_WAITING && other->stage != UP_APPLIED;
        if (other->stage == UP_FAILED) {
            warn(up, service, "was left as it is, because", other);
            service->stage = UP_FAILED;
            return false;
        }
    }
    return is_due;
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
        if (dependency->required && !up_is_excused(up, other)) {
            warn(up, service, "was left as it is, because", other);
            service->stage = UP_FAILED;
            return false;
        }
    }
    if (failed != NULL)
        warn(up, service, "starts although", failed);
    return true;
}

void up_note_old_pods(struct up_service *service, const json_t *pods)
{
    for (size_t i = 0; i < json_array_size(pods) && service->live != NULL; i++) {
        const json_t *pod = json_array_get(pods, i);
        if (model_pod_belongs_to(pod, field_text(service->live, "metadata.uid")))
            json_object_set_new(service->old_pods, field_text(pod, "metadata.uid"),
                                json_boolean(!project_pod_has_finished(pod)));
    }
}

static int apply_unblocked(struct start *start, struct error *error)
{
    struct up *up = start->up;
    for (size_t i = 0; i < up->services_count; i++) {
        struct up_service *service = &up->services[i];
        /* As in Compose, a container that has exited starts again, but not in a rollback. */
        bool restarts =
            up->recreates || (service->gives_exit_code && service->live != NULL) ||
            (stopping_has_exits(service->live) ? !up->is_rollback : up_has_other_files(service));
        if (service->stage != UP_WAITING || !check_schedule(up, service) ||
            !check_dependencies(up, service, &restarts))
            continue;
        if (up->is_rollback)
            rebuilt_warn_if_kept(&up->project, service);
        if (project_delete(&up->project, service->superseded, project_is_running_kind, error) < 0 ||
            up_apply_service(up, service, restarts, error) < 0)
            return -1;
        if (service->is_replaced)
            up_note_old_pods(service, start->pods);
        service->stage = UP_APPLIED;
        service->applied_ms = client_now_ms(up->project.client);
        service->health = UP_PROGRESSING;
        buf_clear(&service->state);
        buf_clear(&service->hint);
    }
    return 0;
}

static void note_progress(struct start *start)
{
    start->progress_ms = client_now_ms(start->up->project.client);
    for (size_t i = 0; i < start->up->services_count; i++)
        start->up->services[i].restarts_before_count = start->up->services[i].restarts_count;
}

static int finish_service(struct start *start, struct up_service *service, struct error *error)
{
    service->stage = UP_READY;
    note_progress(start);
    if (service->is_replaced)
        up_print_outcome(start->up, service);
    return up_apply_routes(start->up, service, error);
}

static int update_stages(struct start *start, struct error *error)
{
    struct up *up = start->up;
    const int result = up_poll(up, &start->pods, error);
    up_progress_hide(up, &start->display);
    if (result < 0)
        return -1;
    for (size_t i = 0; i < up->services_count; i++) {
        struct up_service *service = &up->services[i];
        if (service->stage == UP_READY && service->health != UP_HEALTHY)
            service->stage = UP_APPLIED;
        if (service->stage != UP_APPLIED)
            continue;
        if (service->health == UP_GAVE_UP) {
            service->stage = UP_FAILED;
            up_explain(up, service);
        } else if (service->health == UP_HEALTHY && finish_service(start, service, error) < 0) {
            return -1;
        }
    }
    return 0;
}

/* A retry is not progress, but its outcome is awaited. A container that has crashed gets one more
 * attempt after the last progress. */
static bool is_stuck(struct start *start)
{
    const struct up *up = start->up;
    bool has_hope = false;
    for (size_t i = 0; i < up->services_count; i++) {
        const struct up_service *service = &up->services[i];
        if (service->stage != UP_APPLIED)
            continue;
        if (!service->has_failed)
            note_progress(start);
        has_hope |= service->health < UP_FAILING ||
                    (service->crashed_pod.size_bytes > 0 &&
                     service->restarts_count == service->restarts_before_count);
    }
    return !has_hope && client_now_ms(up->project.client) - start->progress_ms >= PATIENCE_MS;
}

static void fail_applied(const struct up *up)
{
    for (size_t i = 0; i < up->services_count; i++)
        if (up->services[i].stage == UP_APPLIED) {
            up->services[i].stage = UP_FAILED;
            up_explain(up, &up->services[i]);
        }
}

static bool has_work(const struct start *start)
{
    for (size_t i = 0; i < start->up->services_count; i++) {
        const enum up_stage stage = start->up->services[i].stage;
        if (stage == UP_WAITING || (start->waits && stage == UP_APPLIED))
            return true;
    }
    return false;
}

static int run(struct start *start, struct error *error)
{
    const struct project *project = &start->up->project;
    uint64_t until_ms = start->progress_ms + project->timeout_ms;
    for (;; client_sleep(project->client, PROJECT_POLL_MS)) {
        if (update_stages(start, error) < 0 || apply_unblocked(start, error) < 0)
            return -1;
        if (!has_work(start))
            return 0;
        uint64_t now_ms = client_now_ms(project->client);
        if (is_stuck(start) || now_ms >= until_ms)
            fail_applied(start->up);
        if (now_ms >= until_ms)
            return error_set(error, ERROR_TIMEOUT,
                             "the project is not ready after %s; fix the cause, or raise --timeout",
                             project->timeout);
        up_progress_show(start->up, &start->display);
    }
}

/* Appends the names of the services that were applied and then failed. Returns true if the command
 * must fail, which it does for any failed service that up_is_excused() does not exempt. That
 * includes one that was never applied because another had failed, although it is not listed. */
static bool list_failed(const struct up *up, struct buf *names)
{
    bool has_failed = false;
    for (size_t i = 0; i < up->services_count; i++) {
        const struct up_service *service = &up->services[i];
        if (service->stage != UP_FAILED)
            continue;
        has_failed |= !up_is_excused(up, service);
        if (service->applied_ms != 0)
            buf_printf(names, "%s%s", names->size_bytes > 0 ? ", " : "", service->compose->name);
    }
    return has_failed;
}

int up_start(struct up *up, struct error *error)
{
    struct start start = {.up = up,
                          .waits = up->waits && !up->project.is_dry_run,
                          .progress_ms = client_now_ms(up->project.client)};
    buf_auto_t failed = BUF_INIT;
    int result = run(&start, error);
    project_wait_end(&up->project, &start.display.wait);
    /* These are the services that were not waited for. */
    for (size_t i = 0; i < up->services_count && result == 0; i++)
        if (up->services[i].stage == UP_APPLIED)
            result = up_apply_routes(up, &up->services[i], error);
    if (result == 0 && list_failed(up, &failed))
        result = error_set(error, ERROR_UNAVAILABLE, "not ready: %s; %s", buf_text(&failed),
                           up->is_rollback ? "the services that are shown as ready were rolled back"
                                           : "fix the cause, and run `shoal up` again");
    json_decref(start.pods);
    return result;
}
