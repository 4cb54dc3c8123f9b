/* Queues the reports of changed objects, one per object, and decides when they are rendered.
 * Normally that is at the end of the step that caused them, so that every change is logged. Only
 * when rendering exceeds its time budget do reports wait, and later ones merge into them. */
#include "changes.h"

#include <stdlib.h>
#include <string.h>

#include "base/memory.h"
#include "model/encoding/json_field.h"
#include "render.h"

/* Time for rendering in one event loop iteration. */
#define BUDGET_US 4000
/* This many writes per step are rendered even if the budget is spent, up to a hard limit. The
 * limit is needed because an iteration can have many steps, and an object can have 1 MiB. */
#define WRITES_MIN 16
#define LIMIT_US   40000
/* Computed changes of kinds without a watch get 2% of the agent's time, and can save it up for a
 * burst. */
#define UNWATCHED_US_PER_MS 20
#define UNWATCHED_US_MAX    50000
/* About 70,000 reports. A kind that exceeds this limit is cleared, so its watches expire. */
#define NOTES_BYTES_MAX ((size_t)16 << 20)

/* In order of priority. */
enum queue { QUEUE_WRITTEN, QUEUE_WATCHED, QUEUE_UNWATCHED, QUEUES_COUNT };

struct note {
    RB_ENTRY(note) by_key;
    TAILQ_ENTRY(note) link;
    enum queue queue;
    uint64_t round; /* The value of `changes->round` at the first report. */
    bool examined;  /* A selector has examined the object since the first report. */
    bool has_slot;
    struct wire_slot slot;
    struct change_report report;
    char key[];
};

struct interest {
    size_t watches_count;
    boot_ms_t until_boot_ms; /* When logging ends without a watch; 0 if the kind is not logged. */
};

RB_HEAD(notes, note);
TAILQ_HEAD(note_queue, note);

struct changes {
    struct interest kinds[MODEL_KINDS_COUNT];
    struct notes notes;
    struct note_queue queues[QUEUES_COUNT];
    size_t notes_bytes;
    uint64_t round; /* Counts the flushes. */
    struct budget budget;
    int64_t unwatched_us;
    boot_ms_t unwatched_boot_ms;
};

static int compare(const struct note *a, const struct note *b)
{
    return strcmp(a->key, b->key);
}

TREE_GENERATE(notes, note, by_key, compare)

static struct instant now_of(const struct api *api)
{
    return api->host.now(api->host.context);
}

/* ---- Notes */

static size_t note_bytes(const struct note *note)
{
    return sizeof(*note) + strlen(note->key) + 1 + note->report.last.capacity_bytes;
}

static struct note *note_find(const struct changes *changes, const char *key)
{
    struct note *note = RB_ROOT(&changes->notes);
    for (int order = 0; note != NULL && (order = strcmp(key, note->key)) != 0;)
        note = order < 0 ? RB_LEFT(note, by_key) : RB_RIGHT(note, by_key);
    return note;
}

static struct note *note_add(struct changes *changes, const struct model_kind_info *kind,
                             const char *key, bool existed)
{
    size_t key_bytes = strlen(key) + 1;
    struct note *note = mem_alloc(1, sizeof(*note) + key_bytes);
    memcpy(note->key, key, key_bytes);
    note->report = (struct change_report){.kind = kind, .key = note->key, .existed = existed};
    note->round = changes->round;
    note->queue = changes->kinds[kind->kind].watches_count > 0 ? QUEUE_WATCHED : QUEUE_UNWATCHED;
    RB_INSERT(notes, &changes->notes, note);
    TAILQ_INSERT_TAIL(&changes->queues[note->queue], note, link);
    changes->notes_bytes += note_bytes(note);
    return note;
}

static void note_move(struct changes *changes, struct note *note, enum queue queue)
{
    TAILQ_REMOVE(&changes->queues[note->queue], note, link);
    TAILQ_INSERT_TAIL(&changes->queues[queue], note, link);
    note->queue = queue;
}

static void note_remove(struct changes *changes, struct note *note)
{
    changes->notes_bytes -= note_bytes(note);
    RB_REMOVE(notes, &changes->notes, note);
    TAILQ_REMOVE(&changes->queues[note->queue], note, link);
    buf_fini(&note->report.last);
    mem_free(note);
}

struct changes *changes_new(struct instant now)
{
    struct changes *changes = MEM_NEW(struct changes);
    for (size_t i = 0; i < QUEUES_COUNT; i++)
        TAILQ_INIT(&changes->queues[i]);
    changes->unwatched_us = UNWATCHED_US_MAX;
    changes->unwatched_boot_ms = now.boot_ms;
    return changes;
}

void changes_free(struct changes *changes)
{
    while (!RB_EMPTY(&changes->notes))
        note_remove(changes, RB_ROOT(&changes->notes));
    mem_free(changes);
}

/* Frees the log of a kind and the reports that wait for it. */
static void clear_kind(struct api *api, enum model_kind kind)
{
    struct changes *changes = api->changes;
    struct note *note = NULL, *next = NULL;
    change_log_clear(api->change_log, kind);
    RB_FOREACH_SAFE (note, notes, &changes->notes, next)
        if (note->report.kind->kind == kind) {
            note_remove(changes, note);
            change_log_skip(api->change_log, now_of(api), kind);
        }
}

/* ---- Reporting changes */

bool changes_are_logged(const struct api *api, enum model_kind kind)
{
    return api->changes->kinds[kind].until_boot_ms != 0;
}

/* Returns the note for `key`, or NULL if the change is not logged. */
static struct note *report(struct api *api, const char *key, enum effect_change change,
                           struct bytes last, bool assigned)
{
    struct changes *changes = api->changes;
    const struct model_kind_info *kind = model_key_kind(key);
    if (kind == NULL)
        return NULL;
    if (!changes_are_logged(api, kind->kind)) {
        change_log_skip(api->change_log, now_of(api), kind->kind);
        return NULL;
    }
    struct note *note = note_find(changes, key);
    if (note == NULL)
        note = note_add(changes, kind, key, change != EFFECT_APPEARED);
    /* An earlier report can name a new object, such as the workload of a pod in the same step. */
    if (change == EFFECT_APPEARED && !note->report.vanished)
        note->report.existed = false;
    note->report.delayed = note->report.delayed || note->round != changes->round;
    note->report.selected = note->examined;
    if (change == EFFECT_VANISHED && !note->report.vanished) {
        note->report.vanished = true;
        note->report.assigned = assigned;
        buf_append(&note->report.last, last.data, last.size_bytes);
        changes->notes_bytes += note->report.last.capacity_bytes;
    }
    if (changes->notes_bytes <= NOTES_BYTES_MAX)
        return note;
    clear_kind(api, kind->kind);
    return NULL;
}

void change_note(struct api *api, const char *key, enum effect_change change, struct bytes last)
{
    (void)report(api, key, change, last, false);
}

void change_note_written(struct api *api, const char *key, enum effect_change change,
                         struct bytes last)
{
    struct note *note = report(api, key, change, last, false);
    if (note == NULL || note->report.written)
        return;
    note->report.written = true;
    note_move(api->changes, note, QUEUE_WRITTEN);
}

void change_note_pod(struct api *api, const char *key, enum effect_change change, struct bytes last,
                     const struct wire_slot *slot)
{
    struct note *note = report(api, key, change, last, true);
    if (note == NULL)
        return;
    note->has_slot = true;
    note->slot = *slot;
}

bool changes_pod_slot(const struct api *api, const char *key, struct wire_slot *ret_slot)
{
    const struct note *note = note_find(api->changes, key);
    if (note == NULL || !note->has_slot)
        return false;
    *ret_slot = note->slot;
    return true;
}

/* ---- Rendering */

static void render(struct api *api, struct note *note)
{
    render_change(api, &note->report);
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
    earn_unwatched_time(changes, now_of(api).boot_ms);
    budget_start(api, &changes->budget);
    for (enum queue queue = 0; queue < QUEUES_COUNT; queue++)
        while (!TAILQ_EMPTY(&changes->queues[queue]) &&
               may_render(changes, queue, rendered_count++)) {
            render(api, TAILQ_FIRST(&changes->queues[queue]));
            uint64_t spent_us = budget_charge(api, &changes->budget);
            if (queue == QUEUE_UNWATCHED)
                changes->unwatched_us -= (int64_t)spent_us;
        }
    changes->round++;
    return true;
}

void changes_tick(struct api *api)
{
    struct instant now = now_of(api);
    for (size_t kind = 0; kind < MODEL_KINDS_COUNT; kind++) {
        struct interest *interest = &api->changes->kinds[kind];
        if (interest->until_boot_ms == 0 || interest->until_boot_ms > now.boot_ms ||
            interest->watches_count > 0)
            continue;
        interest->until_boot_ms = 0;
        clear_kind(api, (enum model_kind)kind);
    }
    (void)changes_flush(api);
    change_log_trim(api->change_log, now);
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

/* ---- Requests */

void changes_follow(struct api *api, const struct model_kind_info *kind)
{
    api->changes->kinds[kind->kind].until_boot_ms = now_of(api).boot_ms + CHANGE_LOG_KEEP_MS;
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
    interest->until_boot_ms = now_of(api).boot_ms + CHANGE_LOG_KEEP_MS;
}

/* Returns the key of an object, or "" if it has none. */
static const char *key_of(const struct model_kind_info *kind, const json_t *item,
                          char text[static MODEL_KEY_TEXT_BYTES_MAX])
{
    struct model_key key;
    return model_key_of(&key, kind, field_text(item, "metadata.namespace"),
                        field_text(item, "metadata.name"))
               ? model_key_format(&key, text)
               : "";
}

void changes_acknowledged(struct api *api, const struct model_kind_info *kind, const json_t *item)
{
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    const char *key = key_of(kind, item, text);
    uint64_t revision = strtoull(field_text(item, "metadata.resourceVersion"), NULL, 10);
    struct note *note = note_find(api->changes, key);
    if (note != NULL)
        render(api, note);
    const struct logged_object *object = change_log_object(api->change_log, kind->kind, key);
    for (struct change *change = object != NULL ? object->latest : NULL; change != NULL;
         change = change->older) {
        change->written_here = change->written_here || change->type == CHANGE_DELETED;
        if (change->type != CHANGE_DELETED && change->own_revision <= revision) {
            change->written_here = change->written_here || change->own_revision == revision;
            return;
        }
    }
}

void changes_remember(struct api *api, const struct model_kind_info *kind, const json_t *item)
{
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    const char *key = key_of(kind, item, text);
    struct note *note = note_find(api->changes, key);
    struct buf attributes = BUF_INIT;
    if (note != NULL)
        note->examined = true;
    if (note != NULL || key[0] == '\0' || !changes_are_logged(api, kind->kind))
        return;
    const struct object_state state = render_state(kind, item, &attributes);
    change_log_remember(api->change_log, kind->kind, key, &state);
    buf_fini(&attributes);
}

static bool has_changes_after(const struct api *api, enum model_kind kind, uint64_t position)
{
    return position >= change_log_lost(api->change_log, kind) &&
           position < change_log_newest(api->change_log, kind);
}

const struct change *changes_latest_after(const struct api *api, const struct model_kind_info *kind,
                                          const char *key, uint64_t position)
{
    if (!has_changes_after(api, kind->kind, position))
        return NULL;
    const struct logged_object *object = change_log_object(api->change_log, kind->kind, key);
    const struct change *change = object != NULL ? object->latest : NULL;
    return change != NULL && change->position > position ? change : NULL;
}

json_t *changes_rewind(struct api *api, const struct model_kind_info *kind, json_t *item,
                       uint64_t position)
{
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    if (!has_changes_after(api, kind->kind, position))
        return item;
    const struct change *change =
        changes_latest_after(api, kind, key_of(kind, item, text), position);
    if (change == NULL)
        return item;
    while (change->older != NULL && change->position > position)
        change = change->older;
    json_decref(item);
    bool absent = change->type == (change->position > position ? CHANGE_ADDED : CHANGE_DELETED);
    return absent ? NULL : render_object(api, kind, change);
}
