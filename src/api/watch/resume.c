/* Finds the place in the log at which a watch continues after a resourceVersion (docs/adr/0180).
 * Nodes see changes in different orders, so that place exists only if this node served the
 * revision. */
#include <stdlib.h>

#include "base/hash.h"
#include "model/encoding/json_field.h"
#include "src/api/changes/changes.h"
#include "src/api/watch/flush.h"
#include "src/api/watch/watch.h"

/* A change that took longer to arrive may have been overtaken by many others. */
#define ARRIVAL_MS_MAX 2000

/* ---- The revision of an event or an object */

/* Returns true if a watch of the same client and path has read the change. */
static bool has_watched(const struct watch *watch, const struct change *change)
{
    const struct api *api = watch->request->api;
    const struct watch *other = NULL;
    TAILQ_FOREACH (other, &api->watches, link)
        if (other->tag == watch->tag && other->start_position < change->position &&
            change->position <= other->position)
            return true;
    return change_log_is_marked(api->change_log, watch->tag, change->position);
}

/* Returns true if the client can have taken `revision` from this change in this log. The versions
 * of one object have the same order on all nodes. */
static bool has_served(const struct watch *watch, const struct change *change, uint64_t revision)
{
    if ((change->revision != revision && change->own_revision != revision) ||
        !watch_covers(watch, change->object->key))
        return false;
    const uint64_t client = changes_client(watch->request);
    if (change->writer == client || change->reader == client)
        return true;
    /* A single node has only this log, unless the client's revision is from before a restart. The
     * objects that appear again after one keep their revisions, but come in another order. */
    const bool has_one_source =
        !watch->has_peers && change_log_predates(watch->request->api->change_log, revision);
    return change->revision == revision &&
           (watch->name != NULL || has_one_source || has_watched(watch, change));
}

/* Returns the change from which the client has this revision, or NULL. Objects that were written
 * on different nodes can share a revision, which then names neither change. */
static const struct change *find_change(const struct watch *watch, uint64_t revision)
{
    const struct change *found = NULL;
    for (const struct change *change =
             change_log_after(watch->request->api->change_log, watch->path.kind->kind, 0);
         change != NULL; change = change_log_next(change)) {
        if (!has_served(watch, change, revision))
            continue;
        if (found != NULL && found->object != change->object)
            return NULL;
        found = found != NULL ? found : change;
    }
    return found;
}

/* Returns true if another node may have seen the change far earlier or later than this one. Clients
 * with the same user and program look alike, so the client may still have come from that node. */
static bool may_be_reordered(const struct watch *watch, const struct change *change)
{
    const struct api *api = watch->request->api;
    const struct instant now = api_now(api);
    const wall_ms_t arrived_wall_ms = now.wall_ms - (now.boot_ms - change->boot_ms);
    CORE_MEMBERS_FOREACH (member, api->host.core)
        if (!member->self && member->status == CORE_MEMBER_ALIVE &&
            member->since_boot_ms > change->boot_ms)
            return true;
    return change->writer == 0 && (change->revision >> 16) + ARRIVAL_MS_MAX < arrived_wall_ms;
}

static bool resume_after_change(struct watch *watch, uint64_t revision)
{
    /* All built-in objects have revision 1, so it names no particular change. */
    const struct change *change = revision > 1 ? find_change(watch, revision) : NULL;
    if (change == NULL ||
        (watch->name == NULL && watch->has_peers && may_be_reordered(watch, change)))
        return false;
    watch->position = change->position;
    return true;
}

void watch_mark_initial_end(const struct watch *watch)
{
    if (watch->last_initial_revision != 0)
        change_log_mark(
            watch->request->api->change_log,
            (struct change_mark){.tag = hash64_pair(watch->tag, watch->last_initial_revision),
                                 .after = watch->position});
}

static bool resume_after_initial_events(struct watch *watch, uint64_t revision)
{
    watch->position = change_log_marked(watch->request->api->change_log, watch->path.kind->kind,
                                        hash64_pair(watch->tag, revision));
    return watch->position != 0;
}

/* A watch of one object needs no log to catch up: it starts with the object's current version. */
static bool resume_with_current(struct watch *watch, uint64_t revision)
{
    struct api *api = watch->request->api;
    changes_render(api, note_find(api->changes, watch->prefix));
    json_auto_t *item = watch->name != NULL ? object_find(api, &watch->path) : NULL;
    uint64_t current = strtoull(field_text(item, "metadata.resourceVersion"), NULL, 10);
    bool selected = item != NULL && model_query_matches(&watch->view.query, item);
    watch->position = change_log_newest(api->change_log, watch->path.kind->kind);
    if (current > revision) {
        watch->start = WATCH_SENDS_MODIFIED;
        watch->snapshot.stage = SNAPSHOT_SCANNING;
        watch->cursor.position = watch->position;
    }
    return selected && current >= revision;
}

bool watch_find_position(struct watch *watch, uint64_t revision)
{
    struct api *api = watch->request->api;
    watch->position = revision_position(api, revision);
    if (watch->position != 0)
        return watch->position >= change_log_lost(api->change_log, watch->path.kind->kind) &&
               !snapshot_is_disputed(api, watch->prefix, watch->position);
    return resume_after_change(watch, revision) || resume_after_initial_events(watch, revision) ||
           resume_with_current(watch, revision);
}
