/* Finds the place in the log at which a watch continues after a resourceVersion (docs/adr/0080). */
#include <stdlib.h>
#include <string.h>

#include "base/hash.h"
#include "changes/changes.h"
#include "model/encoding/json_field.h"
#include "watch.h"

/* How long to wait for changes that another node has already served to clients. This allows for the
 * other node having died. */
#define SETTLE_MS 500
/* Another node may deliver a write before the changes that reached this node this much earlier. In
 * HLC units. */
#define REORDER (UINT64_C(2000) << 16)

/* Returns the change that has this revision, or NULL. Objects from different nodes can share a
 * revision, so this prefers a change that the client received, and otherwise the earliest. */
static const struct change *find_change(const struct watch *watch, uint64_t revision)
{
    const struct change *found = NULL;
    for (const struct change *change =
             change_log_after(watch->request->api->change_log, watch->path.kind->kind, 0);
         change != NULL; change = change_log_next(change)) {
        bool has_revision = change->revision == revision ||
                            (change->written_here && change->own_revision == revision);
        if (!has_revision || !watch_covers(watch, change->object->key))
            continue;
        if ((change->receivers & watch->client) == watch->client)
            return change;
        found = found != NULL ? found : change;
    }
    return found;
}

static bool count_member(void *context, const struct core_member *member)
{
    (void)member;
    return ++*(size_t *)context < 2;
}

static bool has_peers(const struct api *api)
{
    size_t count = 0;
    core_each_member(api->host.core, count_member, &count);
    return count > 1;
}

/* Continues after the change that has this revision, unless the client may have received it from a
 * node that saw the changes in another order. */
static bool resume_after_change(struct watch *watch, uint64_t revision)
{
    const struct api *api = watch->request->api;
    /* All built-in objects have revision 1, so it names no particular change. */
    const struct change *change = revision > 1 ? find_change(watch, revision) : NULL;
    if (change == NULL)
        return false;
    watch->position = change->position;
    if (watch->name != NULL || (change->receivers & watch->client) == watch->client ||
        !has_peers(api))
        return true;
    if (!change->written_here)
        return false;
    uint64_t lost = change_log_lost(api->change_log, watch->path.kind->kind);
    watch->position = change->position - REORDER > lost ? change->position - REORDER : lost;
    watch->overlap = (struct watch_overlap){.end = change->position, .skips_own = true};
    return true;
}

static uint64_t mark_tag(const struct watch *watch, uint64_t revision)
{
    return hash64(watch->prefix, strlen(watch->prefix), hash64_pair(watch->client, revision));
}

void watch_mark_initial_end(const struct watch *watch)
{
    if (watch->last_initial_revision != 0)
        change_log_mark(watch->request->api->change_log,
                        mark_tag(watch, watch->last_initial_revision), watch->position);
}

static bool resume_after_initial_events(struct watch *watch, uint64_t revision)
{
    watch->position = change_log_marked(watch->request->api->change_log, watch->path.kind->kind,
                                        mark_tag(watch, revision));
    return watch->position != 0;
}

static bool resume_with_overlap(struct watch *watch, uint64_t revision)
{
    const struct api *api = watch->request->api;
    struct instant now = api_now(api);
    watch->position = change_log_overlap(api->change_log, now, watch->path.kind->kind, revision);
    if (watch->position == 0)
        return false;
    watch->overlap.end = change_log_newest(api->change_log, watch->path.kind->kind);
    if ((revision >> 16) + SETTLE_MS > now.wall_ms)
        watch->overlap.hold_boot_ms = now.boot_ms + SETTLE_MS;
    return true;
}

/* A watch of one object needs no log to catch up: it starts with the object's current version. */
static bool resume_with_current(struct watch *watch, uint64_t revision)
{
    struct api *api = watch->request->api;
    json_t *item = watch->name != NULL ? object_find(api, &watch->path) : NULL;
    uint64_t current = strtoull(field_text(item, "metadata.resourceVersion"), NULL, 10);
    bool selected = item != NULL && model_query_matches(&watch->view.query, item);
    json_decref(item);
    watch->position = change_log_newest(api->change_log, watch->path.kind->kind);
    watch->start = current > revision ? WATCH_SENDS_MODIFIED : WATCH_SENDS_NOTHING;
    return selected && current >= revision;
}

bool watch_find_position(struct watch *watch, uint64_t revision)
{
    struct api *api = watch->request->api;
    watch->position = change_log_position(api->change_log, revision, revision_peer(api));
    if (watch->position != 0)
        return watch->position >= change_log_lost(api->change_log, watch->path.kind->kind);
    return resume_after_change(watch, revision) || resume_after_initial_events(watch, revision) ||
           resume_with_overlap(watch, revision) || resume_with_current(watch, revision);
}
