/* Visits the objects that existed at one position of the change log, for a list or for the initial
 * events of a watch.
 *
 * The store runs ahead of the log by the reports that wait to be rendered, and it changes between
 * the slices of a list. A snapshot renders the reports that concern it, on the request's time. No
 * stage waits for reports that arrive after it began, so a busy kind cannot starve it. */
#include "src/api/watch/snapshot.h"

#include <stdio.h>
#include <string.h>

#include "base/bytes.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/json_writer.h"
#include "src/api/changes/notes.h"
#include "src/api/watch/flush.h"
#include "src/api/watch/render.h"

/* The number of objects that are verified between two looks at the clock. */
#define VERIFIED_PER_LOOK 256

/* One call of `snapshot_each`. */
struct slice {
    struct api *api;
    struct snapshot *snapshot;
    const struct resource_path *path;
    const struct view *view;
    struct list_cursor *cursor;
    list_take add;
    void *context;
    char prefix[MODEL_KEY_TEXT_BYTES_MAX];
    struct note *waiting; /* The report of the object at which the scan stopped, or NULL. */
};

static bool is_in_path(const struct slice *slice, const char *key)
{
    return slice->path->name != NULL ? string_equal(key, slice->prefix)
                                     : string_has_prefix(key, slice->prefix);
}

static bool is_missing(const struct slice *slice, const char *key)
{
    return is_in_path(slice, key) &&
           !keyset_has(&slice->snapshot->seen, note_key_hash(slice->api, key));
}

/* Renders the reports of missing objects, at least one in each call. Returns false to pause. */
static bool render_missing(struct slice *slice)
{
    struct changes *changes = slice->api->changes;
    struct snapshot *snapshot = slice->snapshot;
    struct note *next = NULL;
    bool has_rendered = false;
    if (snapshot->end_round == 0)
        snapshot->end_round = ++changes->round;
    for (struct note *note = note_from(changes, slice->prefix);
         note != NULL && string_has_prefix(note->key, slice->prefix); note = next) {
        next = note_next(note);
        if (note->round >= snapshot->end_round || !is_missing(slice, note->key))
            continue;
        if (has_rendered && !work_has_budget(slice->api))
            return false;
        changes_render(slice->api, note);
        has_rendered = true;
    }
    snapshot->end_round = 0;
    return true;
}

static bool choose_position(struct slice *slice)
{
    const bool is_logged = render_missing(slice);
    slice->snapshot->revision = revision_now(slice->api);
    slice->cursor->position = revision_position(slice->api, slice->snapshot->revision);
    return is_logged;
}

/* Passes an object on as it was at the position. Takes ownership of `item`. */
static bool pass_selected(struct slice *slice, const char *key, struct presented item)
{
    struct snapshot *snapshot = slice->snapshot;
    const uint64_t hash = note_key_hash(slice->api, key), position = slice->cursor->position;
    /* A change can move an object that was taken to a later place in the list. */
    if (keyset_has(&snapshot->selected, hash) &&
        changes_latest_after(slice->api, slice->path->kind, key, position) != NULL) {
        presented_release(item);
        item = (struct presented){.tree = NULL};
    }
    item = view_select(slice->view, slice->api, item, position);
    const bool is_selected = presented_exists(item);
    if (!slice->add(slice->context, item))
        return false;
    keyset_set(&snapshot->seen, hash, true);
    if (is_selected) {
        keyset_set(&snapshot->selected, hash, true);
        MEM_GROW(snapshot->taken, snapshot->taken_count, snapshot->taken_capacity);
        snapshot->taken[snapshot->taken_count++] = hash;
    }
    return true;
}

/* Passes on an object that the scan has not met. `change` is one of its changes since the position.
 */
static bool pass_missing(struct slice *slice, const struct change *change)
{
    json_auto_t *last = render_object(slice->api, slice->path->kind, change);
    if (render_uid_hash(last) == 0)
        return true; /* Only its name is known, and a client would take that for the object. */
    slice->snapshot->is_restoring = true;
    const bool is_passed =
        pass_selected(slice, change->object->key, (struct presented){.tree = json_incref(last)});
    slice->snapshot->is_restoring = false;
    return is_passed;
}

/* Returns the first logged object of the path whose key is above `key`, which may be "", or NULL.
 */
static struct logged_object *logged_above(const struct slice *slice, const char *key)
{
    char above[MODEL_KEY_TEXT_BYTES_MAX + 1];
    TEXT_FORMAT(above, "%s\x01", key);
    struct logged_object *object = change_log_object_from(
        slice->api->change_log, slice->path->kind->kind, key[0] != '\0' ? above : slice->prefix);
    return object != NULL && is_in_path(slice, object->key) ? object : NULL;
}

/* Visits the deleted objects between the cursor and `key`, so that they keep their place. It finds
 * none if the cursor is not a key. */
static bool restore_in_order(struct slice *slice, const char *key)
{
    const struct list_cursor *cursor = slice->cursor;
    if (change_log_newest(slice->api->change_log, slice->path->kind->kind) <= cursor->position ||
        (cursor->after[0] != '\0' && !string_has_prefix(cursor->after, slice->prefix)))
        return true;
    for (const struct logged_object *object = logged_above(slice, cursor->after);
         object != NULL && strcmp(object->key, key) < 0; object = logged_above(slice, object->key))
        if (!object->exists && object->latest->position > cursor->position &&
            is_missing(slice, object->key) && !pass_missing(slice, object->latest))
            return false;
    return true;
}

/* The deletion of a generated object comes without its last state. */
static void remember_generated(struct slice *slice, const char *key, const json_t *item)
{
    const struct model_kind_info *kind = slice->path->kind;
    const struct logged_object *known = change_log_object(slice->api->change_log, kind->kind, key);
    if ((known != NULL && known->text.size_bytes > 0) ||
        !render_is_generated(slice->api, kind, key))
        return;
    buf_auto_t attributes = BUF_INIT, text = BUF_INIT;
    struct object_state state = render_state(kind, item, &attributes);
    model_json_write(item, &text);
    state.text = bytes_of_buf(&text);
    state.is_generated = true;
    changes_remember(slice->api, kind, key, state);
}

static bool visit_logged(void *context, struct presented item)
{
    struct slice *slice = context;
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    const char *key = presented_key(slice->path->kind, item, text);
    slice->waiting = note_find(slice->api->changes, key);
    if (slice->waiting != NULL || !restore_in_order(slice, key)) {
        presented_release(item);
        return false;
    }
    if (item.text == NULL && item.tree != NULL)
        remember_generated(slice, key, item.tree);
    changes_shown(slice->api, slice->path->kind, key, item);
    return pass_selected(slice, key, item);
}

/* Renders between two iterations, because both use the API's arena and caches. */
static bool scan(struct slice *slice)
{
    while (!list_each_presented(slice->api, slice->path, slice->cursor, visit_logged, slice)) {
        if (slice->waiting == NULL)
            return false;
        changes_render(slice->api, slice->waiting);
        slice->waiting = NULL;
    }
    return restore_in_order(slice, "\x7f");
}

/* Visits the other objects that were deleted or moved before the scan reached them. */
static bool restore(struct slice *slice)
{
    const uint64_t position = slice->cursor->position;
    for (const struct change *change =
             change_log_after(slice->api->change_log, slice->path->kind->kind, position);
         change != NULL; change = change_log_next(change)) {
        const bool is_first = change->older == NULL || change->older->position <= position;
        if (is_first && change->type != CHANGE_ADDED && is_missing(slice, change->object->key) &&
            !pass_missing(slice, change))
            return false;
    }
    return true;
}

/* Returns true if the object's next event, whether logged or future, fits what the client has. */
static bool fits_log(const struct slice *slice, const struct logged_object *object)
{
    const struct model_kind_info *kind = slice->path->kind;
    const struct model_query *query = &slice->view->query;
    const bool is_selected =
        keyset_has(&slice->snapshot->selected, note_key_hash(slice->api, object->key));
    const struct change *next = NULL;
    for (const struct change *change = object->latest;
         change != NULL && change->position > slice->cursor->position; change = change->older)
        next = change;
    if (next == NULL)
        return is_selected ==
               (object->exists && model_attributes_match(query, kind, object->attributes));
    /* A client may get DELETED for an object that it lacks (docs/adr/0080). */
    return change_matched_before(next, kind, query)
               ? is_selected || !change_matches(next, kind, query)
               : !is_selected;
}

/* Logs the object's current state, so that the next list fits, and refuses watches from this one.
 * If the log was right, the next list would fit no better, and a client would list forever. */
static void reconcile(struct slice *slice, const char *key)
{
    struct api *api = slice->api;
    const uint64_t position = slice->cursor->position;
    change_note(api, key, EFFECT_CHANGED, (struct bytes){.data = NULL});
    changes_render(api, note_find(api->changes, key));
    if (slice->snapshot->is_disputed ||
        changes_latest_after(api, slice->path->kind, key, position) == NULL)
        return;
    slice->snapshot->is_disputed = true;
    change_log_mark(api->change_log, (struct change_mark){note_key_hash(api, slice->prefix),
                                                          position - 1, position});
}

bool snapshot_is_disputed(const struct api *api, const char *prefix, uint64_t position)
{
    return change_log_is_marked(api->change_log, note_key_hash(api, prefix), position);
}

/* A computed object can change without a report, as a pod does when its template arrives late. The
 * scan then shows a state that the log lacks. */
static bool verify(struct slice *slice)
{
    const struct model_kind_info *kind = slice->path->kind;
    struct snapshot *snapshot = slice->snapshot;
    if (kind->unreplicated)
        return true; /* They come from a partial cache, where absence proves nothing. */
    struct logged_object *object = logged_above(slice, snapshot->verified);
    for (size_t count = 1;
         object != NULL && is_in_path(slice, object->key) &&
         slice->cursor->position >= change_log_lost(slice->api->change_log, kind->kind);
         count++) {
        const bool fits = fits_log(slice, object);
        if (fits && count % VERIFIED_PER_LOOK != 0) {
            object = change_log_object_next(object);
            continue;
        }
        TEXT_COPY(snapshot->verified, object->key);
        if (!fits)
            reconcile(slice, snapshot->verified); /* This may free `object`. */
        if (!work_has_budget(slice->api))
            return false;
        object = logged_above(slice, snapshot->verified);
    }
    return true;
}

void snapshot_fini(struct snapshot *snapshot)
{
    keyset_fini(&snapshot->seen);
    keyset_fini(&snapshot->selected);
    mem_free(snapshot->taken);
    snapshot->taken = NULL;
    snapshot->taken_count = snapshot->taken_capacity = 0;
}

size_t snapshot_bytes(const struct snapshot *snapshot)
{
    return (snapshot->seen.capacity + snapshot->selected.capacity + snapshot->taken_capacity) *
           sizeof(uint64_t);
}

bool snapshot_resume(struct snapshot *snapshot, size_t taken_count)
{
    if (taken_count > snapshot->taken_count)
        return false;
    while (snapshot->taken_count > taken_count) {
        const uint64_t hash = snapshot->taken[--snapshot->taken_count];
        keyset_set(&snapshot->seen, hash, false);
        keyset_set(&snapshot->selected, hash, false);
    }
    snapshot->stage = SNAPSHOT_SCANNING;
    snapshot->end_round = 0;
    snapshot->verified[0] = '\0';
    return true;
}

bool snapshot_each(struct api *api, struct snapshot *snapshot, const struct resource_path *path,
                   const struct view *view, struct list_cursor *cursor, list_take add,
                   void *context)
{
    static bool (*const stages[SNAPSHOT_DONE])(struct slice *slice) = {
        [SNAPSHOT_OPENING] = choose_position,
        [SNAPSHOT_SCANNING] = scan,
        [SNAPSHOT_CLOSING] = render_missing,
        [SNAPSHOT_RESTORING] = restore,
        [SNAPSHOT_VERIFYING] = verify};
    struct slice slice = {.api = api,
                          .snapshot = snapshot,
                          .path = path,
                          .view = view,
                          .cursor = cursor,
                          .add = add,
                          .context = context};
    path_key_prefix(path, slice.prefix);
    changes_collect(api, path->kind);
    for (; snapshot->stage < (snapshot->is_partial ? SNAPSHOT_CLOSING : SNAPSHOT_DONE);
         snapshot->stage++)
        if (!stages[snapshot->stage](&slice))
            return false;
    return true;
}
