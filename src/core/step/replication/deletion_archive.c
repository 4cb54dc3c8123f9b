/*
 * Copies a peer's archive of old deletions when it differs from this node's (proto/state.md 4.3),
 * and sets aside the objects that turn out to be deleted (4.4).
 */
#include "store/archive.h"

#include <stdio.h>
#include <string.h>

#include "base/backoff.h"
#include "base/bytes.h"
#include "base/text.h"
#include "shoal/durability.h"
#include "shoal/set_aside.h"
#include "src/core/step/members/relay_and_tcp_fallback.h"
#include "src/core/step/problems.h"
#include "src/core/step/records/records.h"
#include "src/core/step/replication/replication.h"

/* A copy is abandoned if its next page takes longer than this. */
#define PAGE_TIMEOUT_MS 5000
/* Pause between archive copies. It doubles, up to the maximum, after each copy that brings nothing
 * new, as happens if the peer is behind or has different limits. */
#define PAUSE_MIN_MS 250
#define PAUSE_MAX_MS 256000
/* Maximum entries searched and objects set aside per step. Either limit takes about a
 * millisecond. */
#define SWEEP_ENTRIES_MAX 2048
#define SWEEP_OBJECTS_MAX 64

/* ---- Copying */

static void send_stream(struct core *core, uint64_t node, const struct address *address,
                        struct buf *payload)
{
    path_send(core, node, address, MEMBER_VIA_STREAM, bytes_of_buf(payload));
    buf_fini(payload);
}

/* Returns false if the cursor is there already, as it is after a page that arrives twice. */
static bool set_cursor(struct core *core, const struct wire_archive_cursor *to)
{
    const struct wire_archive_cursor from = core->archive.cursor;
    core->archive.cursor =
        (struct wire_archive_cursor){.serials = to->serials, .high = to->high, .low = to->low};
    return from.serials != to->serials || from.high != to->high || from.low != to->low;
}

void archive_restore_cursor(struct core *core, struct bytes payload)
{
    struct wire_archive_cursor cursor;
    if (wire_archive_cursor_decode(payload, &core->arena, &cursor) == WIRE_OK)
        (void)set_cursor(core, &cursor);
}

static void persist_cursor(struct core *core)
{
    buf_auto_t payload = BUF_INIT;
    wire_archive_cursor_encode(&core->archive.cursor, &payload);
    if (payload.size_bytes == 0)
        return; /* An empty value deletes the key, which would mark the node as synchronized. */
    effects_persist(core->effects, ++core->persist_sequence, EFFECT_TABLE_META,
                    bytes_of_string(CORE_UNSYNCHRONIZED_KEY), bytes_of_buf(&payload));
}

static void request_page(struct core *core, const struct address *address)
{
    struct buf query = BUF_INIT;
    store_put_archive_query(core->store, &core->archive.cursor, &query);
    send_stream(core, core->archive.source, address, &query);
    core->archive.next_boot_ms = core->now.boot_ms + PAGE_TIMEOUT_MS;
}

/* Starts copying a peer's archive if it differs. Normally this waits until the digests match,
 * because pending writes also make archives differ. A newly started node does not wait: under
 * constant writes, the digests may never match. */
void archive_take_digest(struct core *core, uint64_t node, const struct address *address,
                         const struct wire_digest *digest)
{
    struct archive *archive = &core->archive;
    uint64_t hash = store_archive_hash(core->store);
    if (digest->archive == 0)
        return;
    if (digest->archive == hash) {
        archive->caught_up = true;
        return;
    }
    if (core->now.boot_ms < archive->next_boot_ms ||
        (archive->caught_up && digest->root != store_digest(core->store, NULL)))
        return;
    archive->source = node;
    archive->hash_before = hash;
    if (!core->bootstrap.pending || archive->caught_up) /* A new node resumes its first copy. */
        archive->cursor = (struct wire_archive_cursor){.serials = false};
    request_page(core, address);
}

bool archive_is_caught_up(const struct core *core, const struct wire_digest *digest)
{
    return core->archive.caught_up || digest->archive == 0 ||
           digest->archive == store_archive_hash(core->store);
}

bool archive_is_busy(const struct core *core)
{
    return (core->archive.source != 0 && core->now.boot_ms < core->archive.next_boot_ms) ||
           store_sweep_is_due(core->store);
}

static void take_page(struct core *core, const struct address *address,
                      const struct wire_archive_page *page)
{
    struct archive *archive = &core->archive;
    if (page->has_next) {
        if (!set_cursor(core, &page->next))
            return;
        if (core->bootstrap.pending)
            persist_cursor(core);
        request_page(core, address);
        return;
    }
    if (store_archive_hash(core->store) != archive->hash_before)
        archive->pause_ms = 0;
    archive->pause_ms = (uint32_t)backoff_next_ms(archive->pause_ms, PAUSE_MIN_MS, PAUSE_MAX_MS);
    archive->next_boot_ms = core->now.boot_ms + archive->pause_ms;
    archive->caught_up = true;
    if (core->bootstrap.pending)
        /* Exchange digests again, which may complete the first synchronization. */
        rounds_sync_with(core, archive->source);
    archive->source = 0;
}

void archive_take(struct core *core, uint64_t node, const struct address *address,
                  const struct wire_message *message)
{
    if (message->type == WIRE_MESSAGE_ARCHIVE_QUERY) {
        struct buf page = BUF_INIT;
        store_put_archive_page(core->store, &message->as.archive_query, &page);
        send_stream(core, node, address, &page);
    } else if (message->type == WIRE_MESSAGE_DELETED_SERIALS) {
        struct store_change change;
        store_take_deleted_serials(core->store, &message->as.deleted_serials, &change);
        record_changed(core, &change);
    } else if (node == core->archive.source) {
        take_page(core, address, &message->as.archive_page);
    }
}

/* ---- Objects that were set aside */

static void report(struct core *core)
{
    char message[WIRE_PROBLEM_MESSAGE_BYTES_MAX + 1] = "";
    size_t count = store_set_aside_count(core->store);
    if (count == core->archive.reported_count)
        return;
    core->archive.reported_count = count;
    if (count > 0)
        TEXT_FORMAT(message,
                    "%s%zu object%s deleted while this node was away and %s set aside; run "
                    "`shoal admin set-aside list` on this node, then discard or restore %s",
                    count == STORE_SET_ASIDE_MAX ? "at least " : "", count,
                    count == 1 ? " was" : "s were", count == 1 ? "is" : "are",
                    count == 1 ? "it" : "them");
    problems_set(core, "ObjectsSetAside", PROBLEM_WARNING, message);
}

void archive_settle(struct core *core)
{
    struct store_change change;
    size_t budget = SWEEP_ENTRIES_MAX;
    for (size_t i = 0; i < SWEEP_OBJECTS_MAX && store_sweep_deleted(core->store, &budget, &change);
         i++) {
        effects_warn(core->effects,
                     "%s was deleted while this node was away and has been set aside", change.key);
        record_changed(core, &change);
    }
    if (!store_sweep_is_due(core->store))
        report(core);
}

boot_ms_t archive_deadline(const struct core *core)
{
    return store_sweep_is_due(core->store) ? core->now.boot_ms + 1 : BOOT_MS_NEVER;
}

void core_each_set_aside(const struct core *core, core_object_visit visit, void *context)
{
    for (size_t i = 0; i < store_set_aside_count(core->store); i++) {
        struct store_object view;
        memcpy(&view, store_set_aside_at(core->store, i), sizeof(view));
        if (!visit(context, &view))
            return;
    }
}

uint64_t core_archive_hash(const struct core *core)
{
    return store_archive_hash(core->store);
}
