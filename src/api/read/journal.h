/* The change journal that watches read. It has one entry per recently changed API object, pod or
 * node, ordered by when this node learned of its last change. A watch reads or resumes from a
 * position, which is a monotonic clock value (milliseconds << 16 | counter). The journal keeps only
 * keys and the final state of deleted objects, so it is cheap when there are no watches. It does no
 * I/O.
 *
 * Invariant: entries are strictly ascending by `changed`, all `changed` values are above `dropped`,
 * and appeared_first <= appeared <= changed. */
#ifndef SHOAL_API_READ_JOURNAL_H
#define SHOAL_API_READ_JOURNAL_H

#include <stdbool.h>
#include <sys/queue.h>

#include "base/buf.h"
#include "base/time.h"
#include "base/tree.h"
#include "effect/effects.h"

/* Journal size limits, enough for 30 changes per second for ten minutes. The oldest entries are
 * dropped. */
#define JOURNAL_ENTRIES_MAX 16384
#define JOURNAL_BYTES_MAX   ((size_t)4 << 20)
/* How long entries are kept. A client that is disconnected for longer must list again. */
#define JOURNAL_KEEP_MS 600000

struct journal_entry {
    RB_ENTRY(journal_entry) by_key;
    TAILQ_ENTRY(journal_entry) by_change;
    uint64_t changed;
    /* Position of the key's latest creation; 0 if that was before this entry existed. */
    uint64_t appeared;
    uint64_t appeared_first; /* Position of the key's earliest creation. */
    bool gone;
    boot_ms_t changed_boot_ms;
    /* The last change sent to a watch, and the revision sent with it; 0 if none. */
    uint64_t shown, shown_revision;
    /* For a pod, its workload and ordinal. */
    uint8_t workload_uid[16];
    uint32_t ordinal;
    struct buf last; /* State at the last deletion, from EFFECT_NOTIFY; may be empty. */
    char key[];      /* "pods/default/web-1" */
};

struct journal;

struct journal *journal_new(struct instant now);
void journal_free(struct journal *journal);

/* Records a change. For a pod, the caller sets the slot in the returned entry. */
struct journal_entry *journal_note(struct journal *journal, struct instant now, const char *key,
                                   enum effect_change change, struct bytes last);
/* Returns NULL if the key has not changed recently. */
struct journal_entry *journal_find(const struct journal *journal, const char *key);

/* Returns the current position. All future changes come after it. */
uint64_t journal_position(struct journal *journal, struct instant now);
/* Returns the oldest position that a watch can resume from. Changes up to that position have been
 * dropped. */
uint64_t journal_dropped(const struct journal *journal);
/* Return the first entry changed after `position`, or the entry after `entry`. NULL marks the
 * end. */
struct journal_entry *journal_first(const struct journal *journal, uint64_t position);
struct journal_entry *journal_next(const struct journal_entry *entry);

/* ---- Revisions. The resourceVersion of a list or bookmark is a position in one node's journal.
 * The top bit of its counter is set, and the other counter bits identify the node. */

/* Returns the current position as a revision. `peer` is any number that is unique to this agent
 * process. */
uint64_t journal_revision(struct journal *journal, struct instant now, uint64_t peer);
bool journal_is_own(uint64_t revision, uint64_t peer);
/* Records that a node has returned from a partition. Its changes may be older than revisions that
 * other nodes have already issued. */
void journal_rejoined(struct journal *journal, struct instant now);
/* Finds the position at which to resume a watch that has seen `revision`. Versions reach each node
 * in a different order, so a revision from another node does not show what the client has seen. In
 * that case, the watch resumes JOURNAL_OVERLAP_MS earlier. Returns false if the journal may be
 * missing changes, and the client must list again. */
#define JOURNAL_OVERLAP_MS 60000
bool journal_resume(struct journal *journal, struct instant now, uint64_t revision, uint64_t peer,
                    uint64_t *ret_position);

/* ---- Watch events for an entry */

struct journal_events {
    bool deleted; /* Send a DELETED event first, for the object that the client has. */
    /* Send the current object as ADDED or MODIFIED, after any DELETED event. */
    bool added, modified;
};
/* Returns the watch events to send for an entry. `exists` is true if the object exists now. The
 * client has all changes up to `from`, and may also have objects created up to `seen`. */
struct journal_events journal_events(const struct journal_entry *entry, bool exists, uint64_t from,
                                     uint64_t seen);

/* Asserts the invariant. O(n log n). */
void journal_validate(const struct journal *journal);

#endif
