/* Serves watches. A watch without a revision first receives the existing objects. Each watch then
 * follows the change log from its own position, as fast as its client reads. It holds no events
 * itself: a client that falls behind the log gets 410 Expired. */
#include "src/api/watch/watch.h"

#include <string.h>

#include "base/hash.h"
#include "base/memory.h"
#include "shoal/majority.h"
#include "src/api/changes/changes.h"
#include "src/api/custom/definitions.h"
#include "src/api/request/upgrade.h"
#include "src/api/watch/flush.h"
#include "src/api/watch/watches.h"

/* Time for sending events in one event loop iteration. */
#define BUDGET_US 2000

static void watch_fini(void *state)
{
    struct watch *watch = state;
    struct api *api = watch->request->api;
    TAILQ_REMOVE(&api->watches, watch, link);
    api->watches_count--;
    changes_watch_closed(api, watch->path.kind);
    if (watch->position > watch->start_position)
        change_log_mark(api->change_log,
                        (struct change_mark){watch->tag, watch->start_position, watch->position});
    keyset_fini(&watch->selected);
    snapshot_fini(&watch->snapshot);
    conversion_queue_free(watch->queue);
    view_fini(&watch->view);
    mem_free(watch->namespace_name);
    mem_free(watch->name);
}

static bool is_full(const struct watch *watch)
{
    return respond_is_full(watch->request) || conversion_queue_is_full(watch->queue);
}

static bool is_behind(const struct watch *watch)
{
    return watch->position <
           change_log_newest(watch->request->api->change_log, watch->path.kind->kind);
}

static bool is_expired(const struct watch *watch)
{
    return watch->position <
           change_log_lost(watch->request->api->change_log, watch->path.kind->kind);
}

/* Returns true if the client has everything up to the end of the log, and can take a bookmark. */
static bool is_current(const struct watch *watch)
{
    return watch->begun && !is_behind(watch) && !is_full(watch) &&
           conversion_queue_is_empty(watch->queue);
}

static void send_due_bookmark(struct watch *watch, boot_ms_t boot_ms)
{
    const struct api *api = watch->request->api;
    if (!watch->bookmarks || watch->bookmark_boot_ms > boot_ms || !is_current(watch))
        return;
    /* Without a majority, this node cannot claim that the client is up to date. */
    if (core_sees_majority(api->host.core))
        watch_send_bookmark(watch, false);
    else
        watch->bookmark_boot_ms = api_now(api).boot_ms + WATCH_BOOKMARK_MS;
}

/* ---- Existing objects */

static bool visit_existing(void *context, struct presented item)
{
    struct watch *watch = context;
    struct api *api = watch->request->api;
    if (watch->taken && (is_full(watch) || !work_has_budget(api))) {
        presented_release(item);
        return false;
    }
    watch->taken = true;
    if (watch->start == WATCH_SENDS_NOTHING)
        item = view_select(&watch->view, api, item, watch->cursor.position);
    if (presented_exists(item) && watch->start == WATCH_SENDS_NOTHING)
        watch_examine_item(watch, item);
    if (!presented_exists(item) || watch->start == WATCH_SENDS_NOTHING)
        return true;
    watch->last_initial_revision = presented_revision(item);
    watch_send_existing(watch, watch->start == WATCH_SENDS_ADDED ? CHANGE_ADDED : CHANGE_MODIFIED,
                        item);
    return true;
}

/* Returns false if it paused. */
static bool visit_all_existing(struct watch *watch)
{
    struct api *api = watch->request->api;
    if (watch->start == WATCH_SENDS_NOTHING)
        return !(model_query_can_change(&watch->view.query) ||
                 conversion_queue_selects(watch->queue)) ||
               list_each_presented(api, &watch->path, &watch->cursor, visit_existing, watch);
    const bool is_done = snapshot_each(api, &watch->snapshot, &watch->path, &watch->view,
                                       &watch->cursor, visit_existing, watch);
    if (is_done)
        snapshot_fini(&watch->snapshot);
    /* The position 0 has expired. */
    watch->start_position = watch->position =
        watch->snapshot.is_disputed ? 0 : watch->cursor.position;
    return is_done;
}

static bool begin(void *state)
{
    struct watch *watch = state;
    struct api *api = watch->request->api;
    watch->taken = false;
    if (conversion_queue_is_full(watch->queue))
        return false;
    if (!visit_all_existing(watch) && !conversion_queue_is_full(watch->queue))
        return true;
    if (!conversion_queue_flush(watch->queue))
        return false;
    if (watch->start != WATCH_SENDS_ADDED)
        watch->unexamined = change_log_newest(api->change_log, watch->path.kind->kind);
    watch->begun = true;
    watch_mark_initial_end(watch);
    if (watch->marks_initial_end)
        watch_send_bookmark(watch, true);
    api->host.wake(api->host.context);
    return false;
}

static void on_converted(void *state, const char *failure)
{
    struct watch *watch = state;
    const struct api_host *host = &watch->request->api->host;
    if (failure != NULL) {
        watch_send_error(watch, conversion_failure_status(failure));
        respond_end(watch->request);
    } else if (watch->begun) {
        host->wake(host->context);
    } else {
        request_produce(watch->request);
    }
}

/* ---- Starting a watch */

static bool has_peers(const struct api *api)
{
    size_t count = 0;
    CORE_MEMBERS_FOREACH (member, api->host.core)
        if (++count > 1)
            return true;
    return false;
}

static struct watch *watch_new(struct api_request *request, const struct resource_path *path,
                               const struct view *view)
{
    struct api *api = request->api;
    struct watch *watch = request_suspend(
        request, sizeof(*watch), (struct pending){.release = watch_fini, .produce = begin});
    watch->request = request;
    watch->has_peers = has_peers(api);
    watch->path = *path;
    watch->view = *view;
    watch->queue = conversion_queue_new(
        request, &watch->view, (struct conversion_sink){watch_take_item, on_converted, watch});
    watch->path.namespace_name = watch->namespace_name = mem_strdup(path->namespace_name);
    if (path->name != NULL)
        watch->path.name = watch->name = mem_strdup(path->name);
    path_key_prefix(path, watch->prefix);
    watch->tag = hash64_string(watch->prefix, changes_client(request));
    TAILQ_INSERT_TAIL(&api->watches, watch, link);
    api->watches_count++;
    changes_watch_opened(api, path->kind);
    return watch;
}

void watch_handle(struct api_request *request, const struct resource_path *path,
                  const struct view *view, const struct list_options *options)
{
    struct api *api = request->api;
    boot_ms_t boot_ms = api_now(api).boot_ms;
    struct watch *watch = watch_new(request, path, view);
    watch->start = options->initial_events ? WATCH_SENDS_ADDED : WATCH_SENDS_NOTHING;
    watch->marks_initial_end = options->marks_initial_end;
    watch->bookmarks = options->bookmarks;
    watch->bookmark_boot_ms = boot_ms + WATCH_BOOKMARK_MS;
    watch->end_boot_ms =
        options->timeout_s > 0 ? boot_ms + options->timeout_s * 1000 : BOOT_MS_NEVER;
    upgrade_begin_watch(request);
    if (options->initial_events || options->revision == 0) {
        watch->position = revision_position(api, revision_now(api));
    } else if (!watch_find_position(watch, options->revision)) {
        watch->position = 0;
        watch_respond_expired(request);
        return;
    }
    watch->start_position = watch->position;
    request_produce(request);
}

/* ---- Following the log */

static void follow(struct watch *watch)
{
    struct api *api = watch->request->api;
    if (!watch->begun || !is_behind(watch) || is_expired(watch) || is_full(watch))
        return;
    struct change *change =
        change_log_after(api->change_log, watch->path.kind->kind, watch->position);
    do {
        watch_send_change(watch, change);
        watch->position = change->position;
        change = change_log_next(change);
        (void)budget_charge(api, &api->watches_budget);
    } while (change != NULL && !is_full(watch) && api->watches_budget.spent_us < BUDGET_US);
    (void)conversion_queue_flush(watch->queue);
    send_due_bookmark(watch, 0);
}

/* Sends events until the time budget is spent. */
static void follow_all(struct api *api)
{
    if (api->watches_count == 0)
        return;
    budget_start(api, &api->watches_budget);
    for (size_t left = api->watches_count; left > 0 && api->watches_budget.spent_us < BUDGET_US;
         left--) {
        struct watch *watch = TAILQ_FIRST(&api->watches);
        TAILQ_REMOVE(&api->watches, watch, link);
        TAILQ_INSERT_TAIL(&api->watches, watch, link);
        follow(watch);
    }
}

void watches_flush(struct api *api)
{
    if (changes_flush(api))
        follow_all(api);
}

/* ---- Timers */

/* As in Kubernetes, a watch ends when its definition changes. The client then resumes it. */
static bool has_outlived_definition(const struct watch *watch)
{
    const struct definition *definition = watch->request->definition;
    return definition != NULL && definition->is_retired && is_current(watch);
}

static boot_ms_t deadline_of(const struct watch *watch)
{
    boot_ms_t due = BOOT_MS_NEVER;
    if (is_expired(watch) || has_outlived_definition(watch) ||
        (watch->begun && is_behind(watch) && !is_full(watch)))
        return 0;
    if (watch->bookmarks && is_current(watch))
        due = watch->bookmark_boot_ms;
    return watch->end_boot_ms < due ? watch->end_boot_ms : due;
}

boot_ms_t watches_deadline(const struct api *api)
{
    boot_ms_t deadline = changes_deadline(api);
    const struct watch *watch = NULL;
    TAILQ_FOREACH (watch, &api->watches, link) {
        boot_ms_t due = deadline_of(watch);
        deadline = due < deadline ? due : deadline;
    }
    return deadline;
}

static void run_timers(struct watch *watch, boot_ms_t boot_ms)
{
    const bool ends = watch->end_boot_ms <= boot_ms || has_outlived_definition(watch);
    /* A final bookmark lets the client resume exactly, even if the watch was quiet. */
    send_due_bookmark(watch, ends ? BOOT_MS_NEVER : boot_ms);
    if (is_expired(watch))
        watch_respond_expired(watch->request);
    else if (ends)
        respond_end(watch->request);
}

void watches_tick(struct api *api)
{
    boot_ms_t boot_ms = api_now(api).boot_ms;
    changes_tick(api);
    follow_all(api);
    struct watch *watch = NULL;
    TAILQ_FOREACH (watch, &api->watches, link)
        run_timers(watch, boot_ms);
}
