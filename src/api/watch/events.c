/* Decides which event a change means for a watch, and sends it in the client's format. */
#include <string.h>

#include "api/vault.h"
#include "base/bytes.h"
#include "base/text.h"
#include "model/encoding/json_parser.h"
#include "model/encoding/json_slice.h"
#include "model/encoding/json_writer.h"
#include "src/api/changes/notes.h"
#include "src/api/request/upgrade.h"
#include "src/api/resource/unreadable.h"
#include "src/api/watch/render.h"
#include "src/api/watch/watch.h"
#include "src/api/watch/watches.h"

static const char *const type_names[] = {
    [CHANGE_ADDED] = "ADDED", [CHANGE_MODIFIED] = "MODIFIED", [CHANGE_DELETED] = "DELETED"};

/* ---- Sending */

/* Sends one event. Its object is `text`, or `json` if that is not NULL; takes ownership of it. */
static void send_event(struct watch *watch, const char *type, struct bytes text, json_t *json)
{
    buf_auto_t line = BUF_INIT;
    buf_append_text(&line, "{\"type\":\"");
    buf_append_text(&line, type);
    buf_append_text(&line, "\",\"object\":");
    if (json != NULL)
        model_json_write(json, &line);
    else
        buf_append_bytes(&line, text);
    buf_append_text(&line, "}\n");
    respond_chunk(watch->request, bytes_of_buf(&line));
    json_decref(json);
    /* Only a bookmark tells another node where the client has been, so one follows the events. */
    if (watch->has_peers)
        watch->bookmark_boot_ms = 0;
}

static void send_json(struct watch *watch, const char *type, json_t *json)
{
    send_event(watch, type, (struct bytes){.data = NULL}, json != NULL ? json : json_object());
}

/* The tag of a queued item is an `enum change_type`, and these flags. */
enum { TAG_TYPE = 3, TAG_IS_SILENT = 4, TAG_MAY_HAVE_MATCHED = 8 };

static void send_item(struct watch *watch, enum change_type type, json_t *item)
{
    json_t *failure = unreadable_status(watch->request->api, &watch->view, item);
    if (failure != NULL) {
        json_decref(item);
        send_json(watch, "ERROR", failure);
        respond_end(watch->request);
        return;
    }
    send_json(watch, type_names[type],
              view_standalone(&watch->view, watch->request->api, item, !watch->sent_any));
    watch->sent_any = true;
}

void watch_take_item(void *state, unsigned tag, json_t *item, bool matches)
{
    struct watch *watch = state;
    const enum change_type type = (enum change_type)(tag & TAG_TYPE);
    if (!conversion_queue_selects(watch->queue)) {
        send_item(watch, type, item);
        return;
    }
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    const uint64_t hash =
        note_key_hash(watch->request->api, note_key_of(watch->path.kind, item, key));
    const bool matched = type != CHANGE_ADDED &&
                         ((tag & TAG_MAY_HAVE_MATCHED) != 0 || keyset_has(&watch->selected, hash));
    const bool stays = matches && type != CHANGE_DELETED;
    keyset_set(&watch->selected, hash, stays);
    if ((tag & TAG_IS_SILENT) != 0 || (!matched && !matches))
        json_decref(item);
    else
        send_item(watch, !stays ? CHANGE_DELETED : matched ? CHANGE_MODIFIED : CHANGE_ADDED, item);
}

static void queue_item(struct watch *watch, enum change_type type, json_t *item)
{
    const bool is_unexamined = !watch->begun || watch->position < watch->unexamined;
    conversion_queue_push(watch->queue, type | (is_unexamined ? TAG_MAY_HAVE_MATCHED : 0U), item);
}

void watch_send_existing(struct watch *watch, enum change_type type, struct presented item)
{
    buf_auto_t text = BUF_INIT;
    if (!view_takes_text(&watch->view, item) || conversion_queue_is_active(watch->queue)) {
        queue_item(watch, type, view_tree(&watch->view, watch->request->api, item));
        return;
    }
    rendered_write(item.text, &text);
    presented_release(item);
    send_event(watch, type_names[type], bytes_of_buf(&text), NULL);
}

void watch_examine_item(struct watch *watch, struct presented item)
{
    if (conversion_queue_selects(watch->queue))
        conversion_queue_push(watch->queue, TAG_IS_SILENT,
                              view_tree(&watch->view, watch->request->api, item));
    else
        presented_release(item);
}

void watch_send_error(struct watch *watch, json_t *status)
{
    send_json(watch, "ERROR", status);
}

void watch_send_bookmark(struct watch *watch, bool ends_initial_events)
{
    /* The initial events show the state at the watch's position, which may no longer be the end of
     * the log. */
    uint64_t revision =
        ends_initial_events ? watch->snapshot.revision : revision_now(watch->request->api);
    send_json(watch, "BOOKMARK", view_bookmark(&watch->view, revision, ends_initial_events));
    watch->bookmark_boot_ms = api_now(watch->request->api).boot_ms + WATCH_BOOKMARK_MS;
}

void watch_respond_expired(struct api_request *request)
{
    if (!request->response.is_chunked)
        upgrade_begin_watch(request);
    respond_line(request,
                 json_pack("{s:s, s:{s:s, s:s, s:{}, s:s, s:s, s:s, s:i}}", "type", "ERROR",
                           "object", "kind", "Status", "apiVersion", "v1", "metadata", "status",
                           "Failure", "message",
                           "too old resource version: this node does not have the changes since "
                           "then",
                           "reason", "Expired", "code", 410));
    respond_end(request);
}

/* Custom objects are logged in the version that was the storage version at the time. */
static bool is_in_other_version(const struct model_kind_info *kind, struct bytes text)
{
    char api_version[MODEL_KEY_TEXT_BYTES_MAX];
    return kind->is_custom &&
           (!slice_text(slice_member(text, "apiVersion"), api_version, sizeof(api_version)) ||
            !string_equal(api_version, kind->api_version));
}

static void send_logged(struct watch *watch, enum change_type type, const struct change *change)
{
    struct api *api = watch->request->api;
    const struct model_kind_info *kind = watch->path.kind;
    buf_auto_t opened = BUF_INIT;
    if (type == CHANGE_DELETED && change->type != CHANGE_DELETED) {
        queue_item(watch, type, render_unselected(api, kind, change));
        return;
    }
    const struct bytes text = render_text(api, kind, change, &opened);
    if (!view_is_plain(&watch->view) || conversion_queue_is_active(watch->queue) ||
        is_in_other_version(kind, text) || (kind->sealed && vault_may_be_sealed(text)))
        queue_item(watch, type, model_body_parse(text));
    else
        send_event(watch, type_names[type], text, NULL);
}

/* ---- Selecting */

bool watch_covers(const struct watch *watch, const char *key)
{
    return watch->name != NULL ? string_equal(key, watch->prefix)
                               : string_has_prefix(key, watch->prefix);
}

void watch_send_change(struct watch *watch, const struct change *change)
{
    if (!watch_covers(watch, change->object->key))
        return;
    const bool matched = change_matched_before(change, watch->path.kind, &watch->view.query);
    if (change_matches(change, watch->path.kind, &watch->view.query))
        send_logged(watch, matched ? CHANGE_MODIFIED : CHANGE_ADDED, change);
    else if (matched)
        send_logged(watch, CHANGE_DELETED, change);
}
