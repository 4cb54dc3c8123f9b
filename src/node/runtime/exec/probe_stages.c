/* Takes a running container through the stages of its start: the postStart hook, the startup probe,
 * and then the readiness and liveness probes. */
#include <stdio.h>
#include <string.h>

#include "base/status/cause.h"
#include "base/text.h"
#include "base/utf8.h"
#include "src/node/runtime/runtime_internal.h"

#define PERIOD_MS_DEFAULT  10000
#define TIMEOUT_MS_DEFAULT 1000
#define FAILURES_DEFAULT   3
#define FROZEN_RETRY_MS    100
/* A probe whose worker fails is repeated soon, until it has failed this often. */
#define INCONCLUSIVE_MAX      3
#define INCONCLUSIVE_RETRY_MS 100
/* Minimum time between two reports of a failure that differ only in the command's output. */
#define OUTPUT_REFRESH_MS 30000

static const char *const probe_names[PROBE_KINDS] = {
    [PROBE_STARTUP] = "startup", [PROBE_READINESS] = "readiness", [PROBE_LIVENESS] = "liveness"};

static const struct runtime_probe *spec_of(const struct probe_state *probe)
{
    const struct runtime_container *container = container_spec(probe->container);
    switch (probe->kind) {
    case PROBE_STARTUP:
        return &container->startup_probe;
    case PROBE_READINESS:
        return &container->readiness_probe;
    default:
        return &container->liveness_probe;
    }
}

static struct deadlines *deadlines_of(const struct managed_container *container)
{
    return &container->pod->runtime->deadlines;
}

static uint64_t now_ms_of(const struct probe_state *probe)
{
    return uv_now(probe->container->pod->runtime->loop);
}

/* Starts a probe. If `passed` is set, the probe already passed under the previous agent, so it
 * starts as passing and without the initial delay. */
static void begin_probe(struct probe_state *probe, bool passed)
{
    const uint64_t now_ms = now_ms_of(probe);
    const uint64_t due_ms = probe->container->delays_begin_ms + spec_of(probe)->initial_delay_ms;
    const uint64_t delay_ms = passed || due_ms < now_ms ? 0 : due_ms - now_ms;
    probe->count = (struct probe_count){.verdict = passed ? PROBE_PASSED : PROBE_UNKNOWN};
    probe->inconclusive_count = 0;
    probe->wants_retries = !passed && probe->kind != PROBE_LIVENESS;
    probe->first_ms = probe->due_ms = now_ms + delay_ms;
    deadline_set(deadlines_of(probe->container), &probe->timer, delay_ms);
}

/* Schedules the next periodic attempt, or a retry if that comes first. */
static void schedule(struct probe_state *probe)
{
    uint64_t now_ms = now_ms_of(probe);
    uint64_t delay_ms = probe->due_ms > now_ms ? probe->due_ms - now_ms : 0;
    uint64_t retry_ms = probe_retry_delay_ms(spec_of(probe)->action.kind == RUNTIME_ACTION_EXEC,
                                             now_ms - probe->first_ms, now_ms - probe->began_ms);
    deadline_set(deadlines_of(probe->container), &probe->timer,
                 probe->wants_retries && retry_ms < delay_ms ? retry_ms : delay_ms);
}

/* Saves a probe result, so that an agent restart does not remove the pod from its Services. */
static void keep_verdict(struct managed_container *container, bool *kept, bool passed)
{
    *kept = passed;
    job_save_record(container->pod, NULL);
}

/* Starts the readiness and liveness probes once startup is complete. */
static void begin_service(struct managed_container *container)
{
    const struct runtime_container *spec = container_spec(container);
    container->startup_passed = true;
    container->message[0] = 0;
    container->ready = spec->readiness_probe.action.kind == RUNTIME_ACTION_NONE ||
                       container_record(container)->ready;
    if (spec->readiness_probe.action.kind != RUNTIME_ACTION_NONE)
        begin_probe(&container->probes[PROBE_READINESS], container->ready);
    if (spec->liveness_probe.action.kind != RUNTIME_ACTION_NONE)
        begin_probe(&container->probes[PROBE_LIVENESS], false);
    /* The next container may be waiting for this sidecar, so let it start. */
    if (spec->sidecar && !container->pod->adopting)
        managed_pod_check(container->pod);
    managed_pod_mark_dirty(container->pod);
}

static enum cause failure_cause(const struct probe_state *probe, const struct action_result *result,
                                bool is_overdue)
{
    if (probe->kind == PROBE_LIVENESS)
        return CAUSE_LIVENESS_FAILED;
    if (result->cause == CAUSE_PORT_CLOSED)
        return is_overdue ? CAUSE_PORT_OVERDUE : CAUSE_PORT_CLOSED;
    if (probe->kind == PROBE_STARTUP)
        return is_overdue ? CAUSE_STARTUP_OVERDUE : CAUSE_STARTUP_FAILED;
    return is_overdue ? CAUSE_READINESS_OVERDUE : CAUSE_READINESS_FAILED;
}

/* Records a probe failure in the container's status. A repeated failure is reported at once only if
 * it differs before the first colon. The text after that is command output, which may vary. */
static void report_failure(struct probe_state *probe, const struct action_result *result)
{
    const char *response = result->message;
    struct managed_container *container = probe->container;
    char text[PROBE_MESSAGE_BYTES_MAX];
    const uint32_t exhausted_ms = spec_of(probe)->exhausted_ms;
    const bool is_exhausted =
        exhausted_ms > 0 && now_ms_of(probe) >= probe->first_ms + exhausted_ms;
    int chars = snprintf(text, sizeof(text), "%s probe failed%s: ", probe_names[probe->kind],
                         is_exhausted ? " for too long" : "");
    size_t same_bytes = (size_t)chars + strcspn(response, ":\n");
    snprintf(text + chars, sizeof(text) - (size_t)chars, "%.*s", (int)strcspn(response, "\r\n"),
             response);
    if (now_ms_of(probe) - probe->reported_ms >= OUTPUT_REFRESH_MS)
        same_bytes = sizeof(text);
    if (strncmp(container->message, text, same_bytes) == 0)
        return;
    probe->reported_ms = now_ms_of(probe);
    TEXT_COPY(container->message, text);
    container->cause = failure_cause(probe, result, is_exhausted);
    managed_pod_mark_dirty(container->pod);
}

/* Records that a probe passed on a redirect that it did not follow. */
static void report_redirect(const struct probe_state *probe, const char *body)
{
    static const char *const names[PROBE_KINDS] = {[PROBE_STARTUP] = "Startup",
                                                   [PROBE_READINESS] = "Readiness",
                                                   [PROBE_LIVENESS] = "Liveness"};
    struct managed_container *container = probe->container;
    if (container->probe_warning[0] != 0)
        return;
    TEXT_FORMAT(container->probe_warning,
                "%s probe warning: Probe terminated redirects, Response body: %.*s",
                names[probe->kind], (int)strcspn(body, "\r\n"), body);
    utf8_repair(container->probe_warning);
    managed_pod_mark_dirty(container->pod);
}

/* Returns true if the attempt does not count, because its worker failed. That never restarts a
 * container. If it persists, it fails a readiness probe, and a container that has only a liveness
 * probe is not ready until the next result. */
static bool skip_inconclusive(struct probe_state *probe, const struct action_result *result)
{
    struct managed_container *container = probe->container;
    const uint32_t period_ms = spec_of(probe)->period_ms;
    const bool persisted = probe->inconclusive_count == INCONCLUSIVE_MAX;
    probe->inconclusive_count =
        result->is_inconclusive ? probe->inconclusive_count + !persisted : 0;
    const bool persists = probe->inconclusive_count == INCONCLUSIVE_MAX;
    if (persists != persisted && probe->kind == PROBE_LIVENESS &&
        container_spec(container)->readiness_probe.action.kind == RUNTIME_ACTION_NONE) {
        container->ready = !persists;
        managed_pod_mark_dirty(container->pod);
    }
    if (!result->is_inconclusive || (persists && probe->kind == PROBE_READINESS))
        return false;
    if (persists && !container->ready)
        report_failure(probe, result);
    deadline_set(deadlines_of(container), &probe->timer,
                 !persists   ? INCONCLUSIVE_RETRY_MS
                 : period_ms ? period_ms
                             : PERIOD_MS_DEFAULT);
    return true;
}

static void on_round_done(void *user, const struct action_result *result)
{
    struct probe_state *probe = user;
    struct managed_container *container = probe->container;
    const struct runtime_probe *spec = spec_of(probe);
    probe->round = NULL;
    if (skip_inconclusive(probe, result))
        return;
    if (result->success) {
        probe->wants_retries = false;
        if (result->http_status >= 300)
            report_redirect(probe, result->message);
    } else if (probe->began_ms < probe->due_ms) {
        schedule(probe);
        return;
    }
    /* Excuse only every other failure, so that frequent freezes cannot hide a real problem. */
    probe->was_excused = !result->success && probe->was_frozen && !probe->was_excused;
    if (probe->was_excused) {
        deadline_set(deadlines_of(container), &probe->timer, FROZEN_RETRY_MS);
        return;
    }
    enum probe_verdict verdict =
        probe_count_add(&probe->count, result->success, spec->success_threshold,
                        spec->failure_threshold ? spec->failure_threshold : FAILURES_DEFAULT);
    if (probe->kind == PROBE_STARTUP && verdict == PROBE_PASSED) {
        keep_verdict(container, &container_record(container)->startup_passed, true);
        container->delays_begin_ms = now_ms_of(probe);
        begin_service(container);
        return;
    }
    if (probe->kind == PROBE_READINESS && container->ready != (verdict == PROBE_PASSED)) {
        container->ready = verdict == PROBE_PASSED;
        keep_verdict(container, &container_record(container)->ready, container->ready);
        managed_pod_mark_dirty(container->pod);
    }
    if (container->ready)
        container->message[0] = 0;
    else if (!result->success && probe->kind != PROBE_LIVENESS)
        report_failure(probe, result);
    if (probe->kind != PROBE_READINESS && verdict == PROBE_FAILED) {
        TEXT_FORMAT(container->stop_reason, "%s probe failed: %s", probe_names[probe->kind],
                    result->message);
        container->stop_cause = failure_cause(probe, result, false);
        container_stop(container, spec->grace_ms ? spec->grace_ms : container->pod->spec.grace_ms);
        return;
    }
    probe->due_ms = now_ms_of(probe) + (spec->period_ms ? spec->period_ms : PERIOD_MS_DEFAULT);
    schedule(probe);
}

static void on_round(void *user)
{
    struct probe_state *probe = user;
    const struct runtime_probe *spec = spec_of(probe);
    probe->was_frozen = false;
    if (probe->container->pod->is_frozen) {
        deadline_set(deadlines_of(probe->container), &probe->timer, FROZEN_RETRY_MS);
        return;
    }
    probe->began_ms = now_ms_of(probe);
    probe->round = action_start(probe->container, probe_names[probe->kind], &spec->action,
                                spec->timeout_ms ? spec->timeout_ms : TIMEOUT_MS_DEFAULT,
                                on_round_done, probe);
}

static void begin_startup(struct managed_container *container)
{
    if (container_spec(container)->startup_probe.action.kind == RUNTIME_ACTION_NONE ||
        container_record(container)->startup_passed)
        begin_service(container);
    else
        begin_probe(&container->probes[PROBE_STARTUP], false);
}

static void on_post_start_done(void *user, const struct action_result *result)
{
    struct managed_container *container = user;
    container->hook = NULL;
    /* As under the kubelet, any HTTP status will do. Without TLS, a worker fails only after the pod
     * has responded. */
    if (!result->success && result->http_status == 0 &&
        (!result->is_inconclusive || container_spec(container)->post_start.tls)) {
        TEXT_FORMAT(container->stop_reason, "postStart hook failed: %s", result->message);
        container->stop_cause = CAUSE_POST_START_FAILED;
        container_stop(container, container->pod->spec.grace_ms);
        return;
    }
    keep_verdict(container, &container_record(container)->awaits_post_start, false);
    container->message[0] = 0;
    begin_startup(container);
    managed_pod_check(container->pod); /* The next container waits for the hook. */
}

void probes_start(struct managed_container *container)
{
    container->delays_begin_ms = uv_now(container->pod->runtime->loop);
    container->probe_warning[0] = 0;
    container->was_throttled = false;
    for (int kind = 0; kind < PROBE_KINDS; kind++) {
        struct probe_state *probe = &container->probes[kind];
        probe->container = container;
        probe->kind = (enum probe_kind)kind;
        deadline_init(&probe->timer, on_round, probe);
    }
    if (!container_record(container)->awaits_post_start) {
        begin_startup(container);
    } else if (container->stop == STOP_NOT) {
        TEXT_FORMAT(container->message, "waiting for the postStart hook");
        container->cause = CAUSE_NONE;
        container->hook =
            action_start(container, "postStart", &container_spec(container)->post_start, 0,
                         on_post_start_done, container);
    }
}

void probes_note_freeze(struct managed_container *container)
{
    for (int kind = 0; kind < PROBE_KINDS; kind++)
        container->probes[kind].was_frozen = true;
}

void probes_stop(struct managed_container *container)
{
    for (int kind = 0; kind < PROBE_KINDS; kind++) {
        deadline_cancel(deadlines_of(container), &container->probes[kind].timer);
        action_cancel(container->probes[kind].round);
        container->probes[kind].round = NULL;
    }
}
