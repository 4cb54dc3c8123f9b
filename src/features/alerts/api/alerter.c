#include "src/features/alerts/api/alerter.h"

#include "api/vault.h"
#include "base/base64.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "src/api/problems/problems.h"
#include "src/features/alerts/core/alerts.h"
#include <stdio.h>

#include "src/api/hooks.h"

/* The pause between scans. In a large cluster, it is a multiple of the scan's duration. */
#define SCAN_PAUSE_MS     2000
#define SCAN_PAUSE_MS_MAX 30000
#define SCAN_PAUSE_FACTOR 10
/* While nothing changes, each object lengthens the pause by 1 ms, and a waiting Job by more. A scan
 * must still notice that a hold time has passed, so all of them add at most a fraction of the time
 * since the last change. */
#define QUIET_PAUSE_MS_PER_JOB 20
#define QUIET_PAUSE_DIVISOR    4
/* How many consequences of a problem its summary names. */
#define CONSEQUENCES_MAX 3

/* A request to a receiver. It starts from `work`, because it may end, and step the core, at once.
 */
struct post {
    LIST_ENTRY(post) link;
    struct api *api;
    struct work work;
    uint64_t ticket;
    char key[ALERTS_KEY_BYTES];
    struct buf body;
};

struct alerter {
    struct api *api;
    LIST_HEAD(, post) posts; /* At most one for each receiver. */
    struct work work;
    struct problem_scan *scan; /* NULL between scans. */
    boot_ms_t scan_boot_ms;    /* When the scan began, or when the next one may. */
    boot_ms_t changed_boot_ms; /* When the last scan that followed a change began. */
    uint64_t quiet_pause_ms;   /* Delays the next scan, unless `has_changes` is set. */
    bool has_changes;
};

static void report(struct api *api, const struct alerts_event *event)
{
    api->host.report(
        api->host.context,
        &(struct event){.kind = EVENT_FEATURE, .feature = &alerts_core, .content = event});
}

/* ---- Problems */

/* Appends to the summary of each cause the objects that it affects. */
static void add_consequences(const struct problem_list *list, struct buf *summaries)
{
    MEM_AUTO size_t *counts = MEM_NEW_ARRAY(size_t, list->count + 1);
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
}

static void observe(struct alerter *alerter, const struct problem_list *list)
{
    MEM_AUTO struct alerts_problem *problems =
        MEM_NEW_ARRAY(struct alerts_problem, list->count + 1);
    MEM_AUTO struct buf *summaries = MEM_NEW_ARRAY(struct buf, list->count + 1);
    for (size_t i = 0; i < list->count; i++)
        problem_summarize(&list->items[i], &summaries[i]);
    add_consequences(list, summaries);
    for (size_t i = 0; i < list->count; i++) {
        const struct problem *problem = &list->items[i];
        const bool is_note = problem->severity == PROBLEM_SEVERITY_NOTE;
        problems[i] = (struct alerts_problem){
            .key = problem->key,
            .reason = problem->reason,
            .severity =
                problem_severity_name(is_note ? PROBLEM_SEVERITY_WARNING : problem->severity),
            .namespace_name = problem->namespace_name,
            .summary = buf_text(&summaries[i]),
            .hint = problem_hint(problem),
            .hides = problem->hides,
            .is_suppressed = problem->is_routine || problem->is_muted ||
                             problem->cause[0] != '\0' || (is_note && problem->hold_s == 0),
            .hold_s = problem->hold_s,
            .progress = problem->progress};
    }
    report(alerter->api, &(struct alerts_event){.kind = ALERTS_SCANNED,
                                                .problems = problems,
                                                .problems_count = list->count});
    for (size_t i = 0; i < list->count; i++)
        buf_fini(&summaries[i]);
}

static void continue_scan(void *state)
{
    struct alerter *alerter = state;
    const struct problem_list *list = problem_scan_continue(alerter->scan);
    if (list == NULL) {
        work_later(alerter->api, &alerter->work);
        return;
    }
    const uint64_t quiet_ms =
        min_u64(QUIET_PAUSE_MS_PER_JOB * list->skipped_count + list->visited_count,
                (alerter->scan_boot_ms - alerter->changed_boot_ms) / QUIET_PAUSE_DIVISOR);
    observe(alerter, list);
    problem_scan_free(alerter->scan);
    alerter->scan = NULL;
    boot_ms_t now_boot_ms = api_now(alerter->api).boot_ms;
    uint64_t pause_ms = SCAN_PAUSE_MS + SCAN_PAUSE_FACTOR * (now_boot_ms - alerter->scan_boot_ms);
    pause_ms = min_u64(pause_ms, SCAN_PAUSE_MS_MAX);
    alerter->scan_boot_ms = now_boot_ms + pause_ms;
    alerter->quiet_pause_ms = min_u64(quiet_ms, SCAN_PAUSE_MS_MAX - pause_ms);
}

void alerter_note_change(struct api *api, const struct effect *effect)
{
    struct alerter *alerter = api_feature_state(api, &alerts_api);
    alerter->has_changes = true;
}

static void scan_if_due(struct api *api, struct alerter *alerter)
{
    const boot_ms_t now_boot_ms = api_now(alerter->api).boot_ms;
    if (alerter->scan != NULL ||
        now_boot_ms < alerter->scan_boot_ms + (alerter->has_changes ? 0 : alerter->quiet_pause_ms))
        return;
    if (alerter->has_changes)
        alerter->changed_boot_ms = now_boot_ms;
    alerter->has_changes = false;
    alerter->scan = problem_scan_new(api, "", NULL);
    alerter->scan_boot_ms = now_boot_ms;
    work_later(api, &alerter->work);
}

/* ---- Requests */

static void send_to_receiver(struct api *api, const struct store_object *receiver,
                             struct bytes body, void (*done)(void *user, const struct error *error),
                             void *user)
{
    json_auto_t *json = model_stored_parse(receiver->body.data, receiver->body.size_bytes);
    struct error error = ERROR_INIT;
    buf_auto_t url = BUF_INIT;
    if (vault_open(&api->host, receiver->key, json, &error) == 0) {
        base64_decode(field_text(json, "data.url"), &url);
        api->host.post(api->host.context, buf_text(&url), body, done, user);
    } else {
        done(user, &error);
    }
}

static void post_free(struct post *post)
{
    LIST_REMOVE(post, link);
    work_cancel(post->api, &post->work);
    buf_fini(&post->body);
    mem_free(post);
}

static void on_posted(void *user, const struct error *error)
{
    struct post *post = user;
    report(post->api, &(struct alerts_event){.kind = ALERTS_POSTED,
                                             .ticket = post->ticket,
                                             .error = error != NULL ? error->message : NULL});
    post_free(post);
}

static void start_post(void *state)
{
    struct post *post = state;
    const struct store_object *receiver = core_get(post->api->host.core, post->key);
    if (receiver != NULL)
        send_to_receiver(post->api, receiver, bytes_of_buf(&post->body), on_posted, post);
    else
        on_posted(post,
                  &(struct error){.code = ERROR_NOT_FOUND, .message = "the receiver was removed"});
}

void alerter_execute(struct api *api, const struct effect *effect)
{
    struct alerter *alerter = api_feature_state(api, &alerts_api);
    if (effect->key.size_bytes == 0) {
        scan_if_due(api, alerter);
        return;
    }
    struct post *post = MEM_NEW(struct post);
    *post = (struct post){
        .api = api, .work = {.run = start_post, .state = post}, .ticket = effect->request};
    TEXT_COPY(post->key, (const char *)effect->key.data);
    buf_append_bytes(&post->body, effect->body);
    LIST_INSERT_HEAD(&alerter->posts, post, link);
    work_later(api, &post->work);
}

void alerter_test(struct api *api, const struct store_object *receiver,
                  void (*done)(void *user, const struct error *error), void *user)
{
    const struct api_host *host = &api->host;
    buf_auto_t body = BUF_INIT;
    alerts_write_test(host->cluster_id, host->node_name, alerts_format_of(receiver->body),
                      api_now(api), &body);
    send_to_receiver(api, receiver, bytes_of_buf(&body), done, user);
}

void *alerter_new(struct api *api)
{
    struct alerter *alerter = MEM_NEW(struct alerter);
    alerter->api = api;
    alerter->work = (struct work){.run = continue_scan, .state = alerter};
    return alerter;
}

void alerter_free(void *state)
{
    struct alerter *alerter = state;
    work_cancel(alerter->api, &alerter->work);
    problem_scan_free(alerter->scan);
    while (!LIST_EMPTY(&alerter->posts))
        post_free(LIST_FIRST(&alerter->posts));
    mem_free(alerter);
}
