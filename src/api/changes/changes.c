/* Queues the reports of changed objects, one per object, and decides when they are rendered.
 * Normally that is at the end of the step that caused them, so that every change is logged. Only
 * when rendering exceeds its time budget do reports wait, and later ones merge into them. */
#include "src/api/changes/changes.h"

#include <string.h>

#include "base/bytes.h"
#include "base/hash.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/pod/identity.h"
#include "src/api/changes/notes.h"

static int compare(const struct note *a, const struct note *b)
{
    return strcmp(a->key, b->key);
}

TREE_GENERATE(notes, note, by_key, compare)

/* ---- Notes */

static size_t note_bytes(const struct note *note)
{
    return sizeof(*note) + strlen(note->key) + 1 + note->report.last.capacity_bytes +
           note->report.replaced.capacity_bytes;
}

struct note *note_from(const struct changes *changes, const char *key)
{
    struct note *first = NULL;
    for (struct note *note = RB_ROOT(&changes->notes); note != NULL;) {
        if (strcmp(key, note->key) <= 0)
            first = note;
        note = first == note ? RB_LEFT(note, by_key) : RB_RIGHT(note, by_key);
    }
    return first;
}

struct note *note_next(struct note *note)
{
    return RB_NEXT(notes, NULL, note);
}

struct note *note_find(const struct changes *changes, const char *key)
{
    struct note *note = note_from(changes, key);
    return note != NULL && string_equal(key, note->key) ? note : NULL;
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

void note_move(struct changes *changes, struct note *note, enum queue queue)
{
    TAILQ_REMOVE(&changes->queues[note->queue], note, link);
    TAILQ_INSERT_TAIL(&changes->queues[queue], note, link);
    note->queue = queue;
}

void note_remove(struct changes *changes, struct note *note)
{
    changes->notes_bytes -= note_bytes(note);
    RB_REMOVE(notes, &changes->notes, note);
    TAILQ_REMOVE(&changes->queues[note->queue], note, link);
    buf_fini(&note->report.last);
    buf_fini(&note->report.replaced);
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
    for (size_t kind = 0; kind < MODEL_KINDS_COUNT; kind++)
        mem_free(changes->kinds[kind].recheck.after);
    mem_free(changes);
}

void notes_clear_kind(struct api *api, enum model_kind kind)
{
    struct changes *changes = api->changes;
    struct note *note = NULL, *next = NULL;
    change_log_clear(api->change_log, kind);
    RB_FOREACH_SAFE (note, notes, &changes->notes, next)
        if (note->report.kind->kind == kind) {
            note_remove(changes, note);
            change_log_skip(api->change_log, api_now(api), kind);
        }
}

/* ---- Reporting changes */

bool changes_are_logged(const struct api *api, enum model_kind kind)
{
    return api->changes->kinds[kind].until_boot_ms != 0;
}

void changes_keep_states(struct api *api, enum model_kind kind, uint64_t position)
{
    struct interest *interest = &api->changes->kinds[kind];
    interest->paged_position = max_u64(interest->paged_position, position);
}

uint64_t changes_paged_position(const struct api *api, enum model_kind kind)
{
    const uint64_t position = api->changes->kinds[kind].paged_position;
    return (position >> 16) + CHANGE_LOG_KEEP_MS >= api_now(api).wall_ms ? position : 0;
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
        change_log_skip(api->change_log, api_now(api), kind->kind);
        return NULL;
    }
    struct note *note = note_find(changes, key);
    if (note == NULL)
        note = note_add(changes, kind, key, change != EFFECT_APPEARED);
    note->report.is_recheck = false;
    /* An earlier report can name a new object, such as the workload of a pod in the same step. */
    if (change == EFFECT_APPEARED && !note->report.vanished)
        note->report.existed = false;
    if (change == EFFECT_VANISHED && !note->report.vanished) {
        note->report.vanished = true;
        note->report.assigned = assigned;
        buf_append_bytes(&note->report.last, last);
        changes->notes_bytes += note->report.last.capacity_bytes;
    }
    /* A pod is made from more than its object. */
    if (change == EFFECT_CHANGED && last.size_bytes > 0 && !kind->standalone &&
        !note->report.vanished && note->report.replaced.size_bytes == 0 &&
        changes_paged_position(api, kind->kind) != 0) {
        buf_append_bytes(&note->report.replaced, last);
        changes->notes_bytes += note->report.replaced.capacity_bytes;
    }
    if (changes->notes_bytes <= NOTES_BYTES_MAX || changes->is_rendering)
        return note;
    notes_clear_kind(api, kind->kind);
    return NULL;
}

void change_note(struct api *api, const char *key, enum effect_change change, struct bytes last)
{
    (void)report(api, key, change, last, false);
}

void change_recheck(struct api *api, const char *key)
{
    struct note *note = note_find(api->changes, key) == NULL
                            ? report(api, key, EFFECT_CHANGED, (struct bytes){.data = NULL}, false)
                            : NULL;
    if (note != NULL)
        note->report.is_recheck = true;
}

void change_recheck_pod(struct api *api, const struct wire_assignment *assignment)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    change_recheck(api, model_pod_key(assignment->workload_key, assignment->pod_name, key));
}

void changes_mark_kind(const struct api *api, enum model_kind kind)
{
    struct interest *interest = &api->changes->kinds[kind];
    if (interest->watches_count > 0 && !recheck_is_pending(&interest->recheck))
        interest->recheck.due_boot_ms = api_now(api).boot_ms + CHANGES_RECHECK_MS;
    interest->recheck.is_marked = true;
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

void change_note_lost(struct api *api, const char *key)
{
    const struct model_kind_info *kind = model_key_kind(key);
    if (kind == NULL)
        return;
    notes_clear_kind(api, kind->kind);
    change_log_skip(api->change_log, api_now(api), kind->kind);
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

void change_note_pod_part(struct api *api, const char *key, enum effect_table table)
{
    struct note *note = note_find(api->changes, key);
    if (note == NULL)
        return;
    note->has_new_object |= table == EFFECT_TABLE_OBJECT;
    note->has_new_assignment |= table == EFFECT_TABLE_ASSIGNMENT;
    if (note->has_new_object && note->has_new_assignment && !note->report.vanished)
        note->report.existed = false;
}

bool changes_pod_slot(const struct api *api, const char *key, struct wire_slot *ret_slot)
{
    const struct note *note = note_find(api->changes, key);
    if (note == NULL || !note->has_slot)
        return false;
    *ret_slot = note->slot;
    return true;
}

/* ---- Requests */

const char *note_key_of(const struct model_kind_info *kind, const json_t *item,
                        char text[static MODEL_KEY_TEXT_BYTES_MAX])
{
    struct model_key key;
    return model_key_of(&key, kind, field_text(item, "metadata.namespace"),
                        field_text(item, "metadata.name"))
               ? model_key_format(&key, text)
               : "";
}

uint64_t note_key_hash(const struct api *api, const char *key)
{
    return hash64_string(key, hash64(api->change_log_key, sizeof(api->change_log_key), 0));
}

void changes_remember(struct api *api, const struct model_kind_info *kind, const char *key,
                      struct object_state state)
{
    if (key[0] != '\0' && note_find(api->changes, key) == NULL &&
        changes_are_logged(api, kind->kind))
        change_log_remember(api->change_log, kind->kind, key, &state);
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

json_t *changes_rewind(struct api *api, const struct model_kind_info *kind,
                       const struct change *change, const struct model_query *query,
                       uint64_t position)
{
    while (change->older != NULL && change->position > position)
        change = change->older;
    if (change->position <= position)
        return change->type != CHANGE_DELETED ? render_object(api, kind, change) : NULL;
    if (change->previous_text.size_bytes > 0)
        return render_object(
            api, kind, &(struct change){.object = change->object, .text = change->previous_text});
    if (!change_matched_before(change, kind, query))
        return NULL;
    /* The event of a deletion has a later revision than the last state. */
    json_t *item = render_object(api, kind, change);
    json_object_set_new(json_object_get(item, "metadata"), "resourceVersion",
                        revision_json(change->own_revision));
    return item;
}
