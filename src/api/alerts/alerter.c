/* Drives core/alerts: scans for problems on the sender, and carries out writes and requests. It
 * costs nothing while no receiver exists. */
#include "alerter.h"

#include <string.h>

#include "alerts/alerts.h"
#include "api/host/node.h"
#include "api/vault.h"
#include "base/ascii.h"
#include "base/base64.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "problems/problems.h"

#define TICK_MS 1000
/* The pause between scans. In a large cluster, it is a multiple of the scan's duration. */
#define SCAN_PAUSE_MS     2000
#define SCAN_PAUSE_MS_MAX 30000
#define SCAN_PAUSE_FACTOR 10
/* How many consequences of a problem its summary names. */
#define CONSEQUENCES_MAX 3

struct task {
    struct alerter *alerter;
    struct alerts_action action;
    bool is_busy;
};

struct alerter {
    struct api *api;
    struct alerts *alerts; /* NULL until it is needed. */
    struct task tasks[ALERTS_RECEIVERS_MAX + 1];
    boot_ms_t due_boot_ms;
    struct work work;
    struct problem_scan *scan; /* NULL between scans. */
    boot_ms_t scan_boot_ms;    /* When the scan began, or when the next one is due. */
};

static struct instant now_of(const struct alerter *alerter)
{
    return alerter->api->host.now(alerter->api->host.context);
}

static struct alerts *alerts_of(struct alerter *alerter)
{
    const struct api_host *host = &alerter->api->host;
    if (alerter->alerts == NULL)
        alerter->alerts = alerts_new(relay_self(alerter->api), host->node_name, host->cluster_id);
    return alerter->alerts;
}

static void wake(struct alerter *alerter)
{
    alerter->due_boot_ms = 0;
    alerter->api->host.wake(alerter->api->host.context);
}

/* ---- Problems */

/* Appends to the summary of each cause the objects that it affects. */
static void add_consequences(const struct problem_list *list, struct buf *summaries)
{
    size_t *counts = MEM_NEW_ARRAY(size_t, list->count + 1);
    for (size_t i = 0; i < list->count; i++) {
        const struct problem *problem = &list->items[i];
        const json_t *index = json_object_get(list->indexes, problem->cause);
        size_t cause = (size_t)json_integer_value(index);
        if (index != NULL && problem->namespace_name[0] != '\0' && problem->kind != NULL &&
            counts[cause]++ < CONSEQUENCES_MAX)
            buf_printf(&summaries[cause], "%s %s/%s in %s", counts[cause] == 1 ? "; affects" : ",",
                       problem->kind->singular, problem->name, problem->namespace_name);
    }
    for (size_t i = 0; i < list->count; i++)
        if (counts[i] > CONSEQUENCES_MAX)
            buf_printf(&summaries[i], " and %zu more", counts[i] - CONSEQUENCES_MAX);
    mem_free(counts);
}

static void observe(struct alerter *alerter, const struct problem_list *list)
{
    struct alerts_problem *problems = MEM_NEW_ARRAY(struct alerts_problem, list->count + 1);
    struct buf *summaries = MEM_NEW_ARRAY(struct buf, list->count + 1);
    for (size_t i = 0; i < list->count; i++)
        problem_summarize(&list->items[i], &summaries[i]);
    add_consequences(list, summaries);
    for (size_t i = 0; i < list->count; i++) {
        const struct problem *problem = &list->items[i];
        problems[i] = (struct alerts_problem){
            .key = problem->key,
            .reason = problem->reason,
            .severity = problem_severity_name(problem->severity),
            .namespace_name = problem->namespace_name,
            .summary = buf_text(&summaries[i]),
            .hint = problem_hint(problem),
            .hides = problem->hides,
            .is_suppressed = problem->is_routine || problem->cause[0] != '\0' ||
                             problem->severity == PROBLEM_SEVERITY_NOTE,
            .hold_s = problem->hold_s,
            .progress = problem->progress};
    }
    alerts_observe(alerter->alerts, now_of(alerter), problems, list->count);
    for (size_t i = 0; i < list->count; i++)
        buf_fini(&summaries[i]);
    mem_free(summaries);
    mem_free(problems);
}

static void continue_scan(void *state)
{
    struct alerter *alerter = state;
    const struct problem_list *list = problem_scan_continue(alerter->scan);
    if (list == NULL) {
        work_later(alerter->api, &alerter->work);
        return;
    }
    observe(alerter, list);
    problem_scan_free(alerter->scan);
    alerter->scan = NULL;
    boot_ms_t now_boot_ms = now_of(alerter).boot_ms;
    uint64_t pause_ms = SCAN_PAUSE_MS + SCAN_PAUSE_FACTOR * (now_boot_ms - alerter->scan_boot_ms);
    alerter->scan_boot_ms =
        now_boot_ms + (pause_ms < SCAN_PAUSE_MS_MAX ? pause_ms : SCAN_PAUSE_MS_MAX);
}

/* ---- Actions */

static void post(struct api *api, const struct core_object *receiver, struct bytes body,
                 void (*done)(void *user, const struct error *error), void *user)
{
    json_t *json = model_stored_parse(receiver->body.data, receiver->body.size_bytes);
    struct error error = ERROR_INIT;
    struct buf url = BUF_INIT;
    if (vault_open(&api->host, receiver->key, json, &error) == 0) {
        base64_decode(field_text(json, "data.url"), &url);
        api->host.node->post(api->host.context, buf_text(&url), body, done, user);
    } else {
        done(user, &error);
    }
    buf_fini(&url);
    json_decref(json);
}

static void finish(struct task *task, const char *error)
{
    struct alerter *alerter = task->alerter;
    const struct api_host *host = &alerter->api->host;
    struct buf line = BUF_INIT;
    if (task->action.verb == ALERTS_POST && error != NULL) {
        buf_printf(&line, "cannot send alerts to %s: %s",
                   task->action.key + strlen(ALERTS_RECEIVER_PREFIX), error);
        host->log(host->context, buf_text(&line));
    }
    buf_fini(&line);
    alerts_done(alerter->alerts, now_of(alerter), &task->action, error);
    task->is_busy = false;
    wake(alerter);
}

static void on_posted(void *user, const struct error *error)
{
    finish(user, error != NULL ? error->message : NULL);
}

static void on_submitted(void *user, enum error_code code, const char *message, struct bytes object)
{
    (void)object;
    finish(user, code != ERROR_NONE ? message : NULL);
}

static void start(struct task *task)
{
    struct api *api = task->alerter->api;
    const struct core_request request = alerts_request(&task->action);
    struct core_object receiver;
    task->is_busy = true;
    if (task->action.verb == ALERTS_SUBMIT)
        api->host.submit(api->host.context, &request, on_submitted, task);
    else if (core_object(api->host.core, task->action.key, &receiver))
        post(api, &receiver, request.body, on_posted, task);
    else
        finish(task, "the receiver was removed");
}

void alerter_test(struct alerter *alerter, const struct core_object *receiver,
                  void (*done)(void *user, const struct error *error), void *user)
{
    struct buf body = BUF_INIT;
    alerts_write_test(alerts_of(alerter), alerts_format_of(receiver), now_of(alerter), &body);
    post(alerter->api, receiver, bytes_of_buf(&body), done, user);
    buf_fini(&body);
}

/* ---- The timer */

static bool note_object(void *context, const struct core_object *object)
{
    (void)object;
    *(bool *)context = true;
    return false;
}

void alerter_tick(struct alerter *alerter)
{
    const struct core *core = alerter->api->host.core;
    const struct instant now = now_of(alerter);
    bool is_needed = false;
    if (now.boot_ms < alerter->due_boot_ms)
        return;
    core_each_object(core, ALERTS_PREFIX, note_object, &is_needed);
    alerter->due_boot_ms = is_needed ? now.boot_ms + TICK_MS : BOOT_MS_NEVER;
    if (!is_needed && alerter->alerts == NULL)
        return;
    for (size_t i = 0; i < sizeof(alerter->tasks) / sizeof(alerter->tasks[0]); i++) {
        struct task *task = &alerter->tasks[i];
        if (task->is_busy)
            continue;
        if (!alerts_next(alerts_of(alerter), core, now, &task->action))
            break;
        start(task);
    }
    if (alerts_is_sending(alerter->alerts) && alerter->scan == NULL &&
        now.boot_ms >= alerter->scan_boot_ms) {
        alerter->scan = problem_scan_new(alerter->api, "", NULL);
        alerter->scan_boot_ms = now.boot_ms;
        work_later(alerter->api, &alerter->work);
    }
}

boot_ms_t alerter_deadline(const struct alerter *alerter)
{
    return alerter->due_boot_ms;
}

void alerter_changed(struct alerter *alerter, const char *key)
{
    if (string_has_prefix(key, ALERTS_PREFIX))
        alerter->due_boot_ms = 0;
}

struct alerter *alerter_new(struct api *api)
{
    struct alerter *alerter = MEM_NEW(struct alerter);
    alerter->api = api;
    alerter->work = (struct work){.run = continue_scan, .state = alerter};
    for (size_t i = 0; i < sizeof(alerter->tasks) / sizeof(alerter->tasks[0]); i++)
        alerter->tasks[i].alerter = alerter;
    return alerter;
}

void alerter_free(struct alerter *alerter)
{
    work_cancel(alerter->api, &alerter->work);
    problem_scan_free(alerter->scan);
    for (size_t i = 0; i < sizeof(alerter->tasks) / sizeof(alerter->tasks[0]); i++)
        buf_fini(&alerter->tasks[i].action.body);
    alerts_free(alerter->alerts);
    mem_free(alerter);
}
