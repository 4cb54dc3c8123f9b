/* On a voter, remembers the deletions that other nodes have announced, and finishes those whose
 * node has failed. announcements.h explains why. */
#include "src/core/step/writes/announcements.h"

#include <string.h>

#include "base/memory.h"
#include "base/text.h"
#include "src/core/step/members/members.h"
#include "src/core/step/writes/commits.h"
#include "src/core/step/writes/writes.h"

#define ANNOUNCEMENTS_MAX       1024
#define ANNOUNCEMENTS_BYTES_MAX ((size_t)16 << 20)
#define CHECK_PERIOD_MS         250
/* How long to wait for an origin that seems to be running. It may have given up, or have been cut
 * off for too short a time to be declared dead. */
#define ORIGIN_PATIENCE_MS 10000

struct announcement {
    char *key, *companion_key;
    struct core_request request; /* Has an ID once the deletion is resumed. */
    struct buf record;           /* The encoded proposal. */
    struct wire_object head;     /* The proposal's UID and parent. */
    uint64_t base_precedence;
    uint64_t origin, origin_generation, round;
    boot_ms_t boot_ms;
    bool has_ended;
};

static void announcement_fini(struct announcements *announcements, struct announcement *item)
{
    announcements->size_bytes -= item->record.size_bytes;
    mem_free(item->key);
    mem_free(item->companion_key);
    buf_fini(&item->record);
}

void announcements_fini(struct announcements *announcements)
{
    for (size_t i = 0; i < announcements->count; i++)
        announcement_fini(announcements, &announcements->items[i]);
    mem_free(announcements->items);
}

/* Returns 0 if the node is not live. */
static uint64_t live_generation(const struct core *core, uint64_t node)
{
    struct member_view view;
    return member_find(core->members, node, &view) && is_live_status(view.status)
               ? view.record->generation
               : 0;
}

static bool is_open(const struct core *core, const struct announcement *item)
{
    struct wire_version companion;
    if (item->has_ended)
        return false;
    if (item->companion_key != NULL &&
        store_newest_version(core->store, item->companion_key, &companion) &&
        companion.hlc > item->request.companion_hlc &&
        store_has_changed_since(core->store, item->companion_key, item->request.companion_hlc))
        return false;
    return store_may_follow(core->store, item->key, &item->head, item->base_precedence);
}

static void forget_decided(struct core *core)
{
    struct announcements *announcements = &core->commits->announcements;
    size_t kept_count = 0;
    for (size_t i = 0; i < announcements->count; i++) {
        if (is_open(core, &announcements->items[i]))
            announcements->items[kept_count++] = announcements->items[i];
        else
            announcement_fini(announcements, &announcements->items[i]);
    }
    announcements->count = kept_count;
    announcements->swept_boot_ms = core->now.boot_ms;
}

static bool has_room(const struct announcements *announcements)
{
    return announcements->count < ANNOUNCEMENTS_MAX &&
           announcements->size_bytes < ANNOUNCEMENTS_BYTES_MAX;
}

static struct announcement announcement_of(const struct core *core, const char *key,
                                           const char *companion, const struct wire_commit *message)
{
    struct announcement item = {.key = mem_strdup(key),
                                .companion_key = companion != NULL ? mem_strdup(companion) : NULL,
                                .record = BUF_INIT,
                                .head = {.has_parent = true,
                                         .parent = {.hlc = message->record.parent.hlc,
                                                    .node = message->record.parent.node}},
                                .base_precedence = message->base_precedence,
                                .origin = message->origin,
                                .origin_generation = live_generation(core, message->origin),
                                .round = message->round,
                                .boot_ms = core->now.boot_ms};
    struct wire_object record = message->record;
    record.precedence = message->base_precedence;
    wire_object_encode(&record, &item.record);
    memcpy(item.head.uid, record.uid, sizeof(record.uid));
    item.request = (struct core_request){.verb = CORE_DELETE,
                                         .key = item.key,
                                         .body = {item.record.data, item.record.size_bytes},
                                         .commit = CORE_COMMIT_COORDINATED,
                                         .companion_key = item.companion_key,
                                         .companion_hlc = message->companion_hlc,
                                         .orphans = message->orphans,
                                         .evicts = message->evicts,
                                         .grace_ms = message->grace_ms};
    return item;
}

bool announcements_add(struct core *core, const char *key, const char *companion,
                       const struct wire_commit *message)
{
    struct announcements *announcements = &core->commits->announcements;
    if (!message->record.has_parent ||
        (!message->record.deleted && message->record.mark == WIRE_DELETION_MARK_NONE))
        return false;
    for (size_t i = 0; i < announcements->count; i++)
        if (announcements->items[i].origin == message->origin &&
            announcements->items[i].round == message->round)
            return true;
    if (!has_room(announcements) && announcements->swept_boot_ms != core->now.boot_ms)
        forget_decided(core);
    if (!has_room(announcements) && message->origin != core->node)
        return false;
    if (announcements->count == 0)
        announcements->check_boot_ms = core->now.boot_ms + CHECK_PERIOD_MS;
    MEM_GROW(announcements->items, announcements->count, announcements->capacity);
    struct announcement *item = &announcements->items[announcements->count++];
    *item = announcement_of(core, key, companion, message);
    announcements->size_bytes += item->record.size_bytes;
    return true;
}

bool announcements_hold(const struct core *core, const char *key)
{
    const struct announcements *announcements = &core->commits->announcements;
    for (size_t i = 0; i < announcements->count; i++)
        if (string_equal(announcements->items[i].key, key) &&
            is_open(core, &announcements->items[i]))
            return true;
    return false;
}

static bool is_abandoned(const struct core *core, const struct announcement *item)
{
    const uint64_t generation = live_generation(core, item->origin);
    const bool has_failed = generation == 0 || generation != item->origin_generation;
    return core->now.boot_ms >=
           item->boot_ms + (has_failed ? ANNOUNCEMENT_RESUME_MIN_MS : ORIGIN_PATIENCE_MS);
}

void announcements_settle(struct core *core,
                          bool (*resume)(struct core *core, const struct core_request *request))
{
    struct announcements *announcements = &core->commits->announcements;
    if (core->now.boot_ms < announcements_deadline(core))
        return;
    announcements->check_boot_ms = core->now.boot_ms + CHECK_PERIOD_MS;
    forget_decided(core);
    if (core->bootstrap.pending || core->clock.unverified)
        return;
    for (size_t i = 0; i < announcements->count; i++) {
        struct announcement *item = &announcements->items[i];
        if (item->request.id != 0 || !is_abandoned(core, item))
            continue;
        /* No client waits for the reply, which `submissions` discards. */
        item->request.id = SUBMISSION_ID_BASE + ++core->submissions.sent_count;
        if (!resume(core, &item->request))
            item->request.id = 0;
    }
}

void announcements_end(struct core *core, uint64_t request)
{
    struct announcements *announcements = &core->commits->announcements;
    for (size_t i = 0; i < announcements->count; i++)
        announcements->items[i].has_ended |= announcements->items[i].request.id == request;
}

boot_ms_t announcements_deadline(const struct core *core)
{
    const struct announcements *announcements = &core->commits->announcements;
    return announcements->count > 0 ? announcements->check_boot_ms : BOOT_MS_NEVER;
}
