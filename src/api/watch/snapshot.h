/* Visits the objects that existed at one position of the change log, so that a watch from there
 * adds none that the client has, and deletes none that it lacks (docs/adr/0180). */
#ifndef SHOAL_API_WATCH_SNAPSHOT_H
#define SHOAL_API_WATCH_SNAPSHOT_H

#include "src/api/changes/keyset.h"
#include "src/api/resource/resource.h"

enum snapshot_stage {
    SNAPSHOT_OPENING,   /* Logs the changes that precede the request, and chooses the position. */
    SNAPSHOT_SCANNING,  /* Visits the objects that exist now. */
    SNAPSHOT_CLOSING,   /* Logs the changes of the objects that the scan did not meet. */
    SNAPSHOT_RESTORING, /* Visits those objects, as the log has them. */
    SNAPSHOT_VERIFYING, /* Compares the result with what the log expects the client to have. */
    SNAPSHOT_DONE,
};

/* A zeroed struct starts at the current state. For an earlier one, set `revision` and the cursor's
 * position, and start with SNAPSHOT_SCANNING. */
struct snapshot {
    enum snapshot_stage stage;
    uint64_t revision;  /* Names the cursor's position. */
    bool is_partial;    /* The cursor starts in the middle, so missed objects cannot be told. */
    uint64_t end_round; /* The stage ignores reports from this round on; 0 until it begins. */
    struct keyset seen, selected; /* The keys that were visited, and those that `add` took. */
    uint64_t *taken;              /* The hashes in `selected`, in order. */
    size_t taken_count, taken_capacity;
    bool is_restoring; /* The object that is passed to `add` is not at the cursor. */
    char verified[MODEL_KEY_TEXT_BYTES_MAX]; /* The last key that was verified, or "". */
    bool is_disputed; /* It contradicts the log, so no watch can continue it. */
};

void snapshot_fini(struct snapshot *snapshot);
size_t snapshot_bytes(const struct snapshot *snapshot);
/* Prepares to scan again from a cursor, as if only the first `taken_count` objects had been taken.
 * Returns false if fewer were. */
bool snapshot_resume(struct snapshot *snapshot, size_t taken_count);

/* Like `list_each_presented`, but it applies `view_select`, and can also pause when its time is up.
 */
bool snapshot_each(struct api *api, struct snapshot *snapshot, const struct resource_path *path,
                   const struct view *view, struct list_cursor *cursor, list_take add,
                   void *context);
/* Returns true if a snapshot of the objects with this key prefix at `position` is disputed. */
bool snapshot_is_disputed(const struct api *api, const char *prefix, uint64_t position);

#endif
