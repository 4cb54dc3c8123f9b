/*
 * Copies a peer's archive of old deletions when it differs from this node's (proto/state.md 4.3),
 * and sets aside the objects that turn out to be deleted (4.4).
 */
#include "store/archive.h"

#include <stdio.h>
#include <string.h>

#include "brain_internal.h"
#include "shoal/set_aside.h"

/* A copy is abandoned if its next page takes longer than this. */
#define PAGE_TIMEOUT_MS 5000
/* A copy that brings nothing new came from a peer that is behind, or that has other limits. The
 * pause after it doubles, up to the maximum. */
#define PAUSE_MIN_MS 250
#define PAUSE_MAX_MS 300000
/* Entries searched, and objects set aside, in one step: about a millisecond each. */
#define SWEEP_ENTRIES_MAX 2048
#define SWEEP_OBJECTS_MAX 64

/* ---- Copying */

static void send_stream(struct brain *brain, uint64_t node, const struct address *address,
                        struct buf *payload)
{
    effects_stream(brain->effects, node, address,
                   (struct bytes){payload->data, payload->size_bytes});
    buf_fini(payload);
}

static void request_page(struct brain *brain, const struct address *address,
                         const struct wire_archive_cursor *from)
{
    struct buf query = BUF_INIT;
    store_put_archive_query(brain->store, from, &query);
    send_stream(brain, brain->archive.source, address, &query);
    brain->archive.next_boot_ms = brain->now.boot_ms + PAGE_TIMEOUT_MS;
}

/* Archives differ for a moment whenever the digests do, so they are normally compared only when the
 * digests are equal. A node that has just started does not wait for that, because continuous writes
 * could keep it from ever happening. */
void archive_take_digest(struct brain *brain, uint64_t node, const struct address *address,
                         const struct wire_digest *digest)
{
    struct archive *archive = &brain->archive;
    uint64_t hash = store_archive_hash(brain->store);
    if (digest->archive == 0)
        return;
    if (digest->archive == hash) {
        archive->caught_up = true;
        return;
    }
    if (brain->now.boot_ms < archive->next_boot_ms ||
        (archive->caught_up && digest->root != store_digest(brain->store, NULL)))
        return;
    archive->source = node;
    archive->hash_before = hash;
    request_page(brain, address, &(struct wire_archive_cursor){.serials = false});
}

bool archive_is_caught_up(const struct brain *brain, const struct wire_digest *digest)
{
    return brain->archive.caught_up || digest->archive == 0 ||
           digest->archive == store_archive_hash(brain->store);
}

bool archive_is_busy(const struct brain *brain)
{
    return (brain->archive.source != 0 && brain->now.boot_ms < brain->archive.next_boot_ms) ||
           store_sweep_is_due(brain->store);
}

static void take_page(struct brain *brain, const struct address *address,
                      const struct wire_archive_page *page)
{
    struct archive *archive = &brain->archive;
    if (page->has_next) {
        request_page(brain, address, &page->next);
        return;
    }
    if (store_archive_hash(brain->store) != archive->hash_before || archive->pause_ms == 0)
        archive->pause_ms = PAUSE_MIN_MS;
    else if (archive->pause_ms * 2 <= PAUSE_MAX_MS)
        archive->pause_ms *= 2;
    archive->next_boot_ms = brain->now.boot_ms + archive->pause_ms;
    archive->caught_up = true;
    if (brain->bootstrap.pending)
        rounds_sync_with(brain, archive->source); /* The reply may complete the synchronization. */
    archive->source = 0;
}

void archive_take(struct brain *brain, uint64_t node, const struct address *address,
                  const struct wire_message *message)
{
    if (message->type == WIRE_MESSAGE_ARCHIVE_QUERY) {
        struct buf page = BUF_INIT;
        store_put_archive_page(brain->store, &message->as.archive_query, &page);
        send_stream(brain, node, address, &page);
    } else if (message->type == WIRE_MESSAGE_DELETED_SERIALS) {
        struct store_change change;
        store_take_deleted_serials(brain->store, &message->as.deleted_serials, &change);
        record_changed(brain, &change);
    } else if (node == brain->archive.source) {
        take_page(brain, address, &message->as.archive_page);
    }
}

/* ---- Objects that were set aside */

static void report(struct brain *brain)
{
    char message[WIRE_PROBLEM_MESSAGE_BYTES_MAX + 1] = "";
    size_t count = store_set_aside_count(brain->store);
    if (count == brain->archive.reported_count)
        return;
    brain->archive.reported_count = count;
    if (count > 0)
        (void)snprintf(message, sizeof(message),
                       "%s%zu object%s deleted while this node was away and %s set aside; run "
                       "`shoal set-aside list` on this node, then discard or restore %s",
                       count == STORE_SET_ASIDE_MAX ? "at least " : "", count,
                       count == 1 ? " was" : "s were", count == 1 ? "is" : "are",
                       count == 1 ? "it" : "them");
    problems_set(brain, "ObjectsSetAside", PROBLEM_WARNING, message);
}

void archive_settle(struct brain *brain)
{
    struct store_change change;
    size_t budget = SWEEP_ENTRIES_MAX;
    for (size_t i = 0; i < SWEEP_OBJECTS_MAX && store_sweep_deleted(brain->store, &budget, &change);
         i++) {
        effects_trace(brain->effects,
                      "%s was deleted while this node was away and has been set aside", change.key);
        record_changed(brain, &change);
    }
    if (!store_sweep_is_due(brain->store))
        report(brain);
}

boot_ms_t archive_deadline(const struct brain *brain)
{
    return store_sweep_is_due(brain->store) ? brain->now.boot_ms + 1 : BOOT_MS_NEVER;
}

static void discard(struct brain *brain, const char *key)
{
    struct store_change change;
    store_set_aside_discard(brain->store, key, &change);
    record_changed(brain, &change);
}

/* Recreates a set-aside object. The copy is kept if the creation fails. */
static void restore(struct brain *brain, const struct brain_request *request, struct bytes body)
{
    struct brain_request creation = *request;
    bool existed = store_raw_object(brain->store, request->key) != NULL;
    creation.verb = BRAIN_CREATE;
    creation.body = body;
    request_take(brain, &creation);
    if (!existed && store_raw_object(brain->store, request->key) != NULL)
        discard(brain, request->key);
}

bool archive_take_request(struct brain *brain, const struct brain_request *request)
{
    if (request->verb != BRAIN_SET_ASIDE_RESTORE && request->verb != BRAIN_SET_ASIDE_DISCARD)
        return false;
    const struct store_object *copy = store_set_aside_find(brain->store, request->key);
    const struct bytes nothing = {.data = NULL};
    if (request->verb == BRAIN_SET_ASIDE_DISCARD && (copy != NULL || request->key[0] == '\0')) {
        discard(brain, request->key);
        effects_reply(brain->effects, request->id, ERROR_NONE, nothing, "%s", "");
    } else if (copy != NULL) {
        restore(brain, request, copy->body);
    } else {
        effects_reply(brain->effects, request->id, ERROR_NOT_FOUND, nothing,
                      "%s is not set aside on this node; see `shoal set-aside list`", request->key);
    }
    return true;
}

void brain_each_set_aside(const struct brain *brain, brain_object_visit visit, void *context)
{
    for (size_t i = 0; i < store_set_aside_count(brain->store); i++) {
        struct brain_object view;
        memcpy(&view, store_set_aside_at(brain->store, i), sizeof(view));
        if (!visit(context, &view))
            return;
    }
}

uint64_t brain_archive_hash(const struct brain *brain)
{
    return store_archive_hash(brain->store);
}
