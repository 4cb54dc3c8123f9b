/* Renders the reported changes within a time budget, and decides which kinds are logged. */
#include "src/api/watch/flush.h"
#include "base/bytes.h"
#include "base/hash.h"
#include "base/memory.h"
#include "model/encoding/json_writer.h"
#include "src/api/kinds/generated_endpoints.h"
#include "src/api/kinds/kinds.h"
#include "src/api/lookup/lookup.h"
#include "src/api/watch/render.h"

#include <string.h>

/* Time for rendering in one event loop iteration. */
#define BUDGET_US 4000

/* This many writes per step are rendered even if the budget is spent, up to a hard limit. The
 * limit is needed because an iteration can have many steps, and an object can have 1 MiB. */
#define WRITES_MIN 16

#define LIMIT_US 40000

/* Computed changes of kinds without a watch get 1% of the agent's time, and can save it up for a
 * burst. */
#define UNWATCHED_US_PER_MS 10

void changes_render(struct api *api, struct note *note)
{
    if (note == NULL)
        return;
    /* Rendering can refresh the definitions and extensions, which reports their changes. */
    api->changes->is_rendering = true;
    render_change(api, &note->report);
    api->changes->is_rendering = false;
    note_remove(api->changes, note);
}

static bool may_render(const struct changes *changes, enum queue queue, size_t rendered_count)
{
    if (queue == QUEUE_WRITTEN && rendered_count < WRITES_MIN)
        return changes->budget.spent_us < LIMIT_US;
    return (queue != QUEUE_UNWATCHED || changes->unwatched_us > 0) &&
           changes->budget.spent_us < BUDGET_US;
}

static void earn_unwatched_time(struct changes *changes, boot_ms_t now_boot_ms)
{
    changes->unwatched_us +=
        (int64_t)(now_boot_ms - changes->unwatched_boot_ms) * UNWATCHED_US_PER_MS;
    if (changes->unwatched_us > UNWATCHED_US_MAX)
        changes->unwatched_us = UNWATCHED_US_MAX;
    changes->unwatched_boot_ms = now_boot_ms;
}

bool changes_flush(struct api *api)
{
    struct changes *changes = api->changes;
    size_t rendered_count = 0;
    if (RB_EMPTY(&changes->notes))
        return false;
    earn_unwatched_time(changes, api_now(api).boot_ms);
    budget_start(api, &changes->budget);
    for (enum queue queue = 0; queue < QUEUES_COUNT; queue++)
        while (!TAILQ_EMPTY(&changes->queues[queue]) &&
               may_render(changes, queue, rendered_count++)) {
            changes_render(api, TAILQ_FIRST(&changes->queues[queue]));
            uint64_t spent_us = budget_charge(api, &changes->budget);
            if (queue == QUEUE_UNWATCHED)
                changes->unwatched_us -= (int64_t)spent_us;
        }
    return true;
}

void changes_tick(struct api *api)
{
    struct instant now = api_now(api);
    for (size_t kind = 0; kind < MODEL_KINDS_COUNT; kind++) {
        struct interest *interest = &api->changes->kinds[kind];
        if (interest->until_boot_ms == 0 || interest->until_boot_ms > now.boot_ms ||
            interest->watches_count > 0)
            continue;
        interest->until_boot_ms = 0;
        notes_clear_kind(api, (enum model_kind)kind);
    }
    (void)changes_flush(api);
    change_log_trim(api->change_log, now);
    rendered_cache_trim(api, now.boot_ms);
}

boot_ms_t changes_deadline(const struct api *api)
{
    const struct changes *changes = api->changes;
    boot_ms_t deadline = change_log_deadline(api->change_log);
    if (!TAILQ_EMPTY(&changes->queues[QUEUE_WRITTEN]) ||
        !TAILQ_EMPTY(&changes->queues[QUEUE_WATCHED]) ||
        (!TAILQ_EMPTY(&changes->queues[QUEUE_UNWATCHED]) && changes->unwatched_us > BUDGET_US))
        return 0;
    for (size_t kind = 0; kind < MODEL_KINDS_COUNT; kind++) {
        const struct interest *interest = &changes->kinds[kind];
        if (interest->until_boot_ms != 0 && interest->watches_count == 0 &&
            interest->until_boot_ms < deadline)
            deadline = interest->until_boot_ms;
    }
    return deadline;
}

void changes_collect(struct api *api, const struct model_kind_info *kind)
{
    /* The agent reports changes of Services with a delay, but a list shows them at once. */
    if (api_kind(kind)->follows_services)
        endpoints_note_services(api);
}

void changes_follow(struct api *api, const struct model_kind_info *kind)
{
    struct interest *interest = &api->changes->kinds[kind->kind];
    changes_collect(api, kind);
    /* The log has forgotten what clients know, so no pass can tell them what they have missed. */
    if (interest->until_boot_ms == 0 && recheck_is_pending(&interest->recheck)) {
        change_log_skip(api->change_log, api_now(api), kind->kind);
        mem_free(interest->recheck.after);
        interest->recheck = (struct recheck){.after = NULL};
    }
    interest->until_boot_ms = api_now(api).boot_ms + CHANGE_LOG_KEEP_MS;
    (void)changes_flush(api);
}

void changes_follow_writer(struct api_request *request, const struct resource_path *path)
{
    enum http1_method method = request->method;
    if (method == HTTP1_PUT || method == HTTP1_PATCH || method == HTTP1_DELETE ||
        (method == HTTP1_POST && path->subresource == NULL))
        changes_follow(request->api, path->kind);
}

void changes_watch_opened(struct api *api, const struct model_kind_info *kind)
{
    struct changes *changes = api->changes;
    struct note *next = NULL;
    changes->kinds[kind->kind].watches_count++;
    for (struct note *note = TAILQ_FIRST(&changes->queues[QUEUE_UNWATCHED]); note != NULL;
         note = next) {
        next = TAILQ_NEXT(note, link);
        if (note->report.kind->kind == kind->kind)
            note_move(changes, note, QUEUE_WATCHED);
    }
    changes_follow(api, kind);
}

void changes_watch_closed(struct api *api, const struct model_kind_info *kind)
{
    struct interest *interest = &api->changes->kinds[kind->kind];
    interest->watches_count--;
    interest->until_boot_ms = api_now(api).boot_ms + CHANGE_LOG_KEEP_MS;
}

uint64_t changes_client(const struct api_request *request)
{
    const struct buf *program = &request->user_agent;
    /* A client names its own program. The secret seed keeps it from posing as another client. */
    return hash64_string(request->user.name, note_key_hash(request->api, buf_text(program)));
}

static uint64_t digest_of(struct presented item)
{
    buf_auto_t text = BUF_INIT;
    if (item.text != NULL)
        return render_digest(item.text->state.text);
    model_json_write(item.tree, &text);
    return render_digest(bytes_of_buf(&text));
}

/* Returns true if a report alone does not tell which event a client needs. That of a workload's pod
 * does, unless it has a stored object or a name that another pod can take. There are too many to
 * remember them all. */
static bool needs_state(const struct api *api, const struct model_kind_info *kind, const char *key)
{
    return kind->standalone ? pods_ordinal_of(key) != NULL || core_get(api->host.core, key) != NULL
                            : !render_is_generated(api, kind, key);
}

void changes_shown(struct api *api, const struct model_kind_info *kind, const char *key,
                   struct presented item)
{
    if ((api_kind(kind)->status == NULL && !kind->standalone) || !presented_exists(item))
        return;
    struct logged_object *object = change_log_object(api->change_log, kind->kind, key);
    if (object != NULL) {
        if (model_kind_is_workload(kind) && object->revision < presented_revision(item))
            object->revision = presented_revision(item);
        /* The client is ahead of the log, and needs an event even if the object changes back. */
        if (object->digest != digest_of(item))
            object->digest = 0;
    } else if (needs_state(api, kind, key)) {
        buf_auto_t attributes = BUF_INIT;
        struct object_state state =
            item.text != NULL ? item.text->state : render_state(kind, item.tree, &attributes);
        state.digest = digest_of(item);
        changes_remember(api, kind, key, state);
    }
}

void changes_served(struct api_request *request, const struct model_kind_info *kind,
                    struct presented item)
{
    struct api *api = request->api;
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    const char *key = presented_key(kind, item, text);
    uint64_t revision = presented_revision(item);
    changes_render(api, note_find(api->changes, key));
    if (request->method == HTTP1_GET)
        changes_shown(api, kind, key, item);
    const struct logged_object *object = change_log_object(api->change_log, kind->kind, key);
    struct change *change = object != NULL ? object->latest : NULL;
    while (change != NULL && (change->type == CHANGE_DELETED || change->own_revision > revision))
        change = change->older;
    if (change == NULL || change->own_revision != revision)
        return;
    if (request->method == HTTP1_GET)
        change->reader = changes_client(request);
    else
        change->writer = changes_client(request);
}
