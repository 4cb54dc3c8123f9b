/* The change log that watches read (docs/adr/0080). For each kind, it holds the recent changes in
 * the order in which this node saw them, each rendered once. It also remembers the objects that
 * changed or that a selector examined, to compare their next version with. It does no I/O.
 *
 * A position is a monotonic clock value, milliseconds << 16 | counter, shared by all kinds.
 *
 * Invariants: the changes of a kind ascend by position and are all above its `lost` position. The
 * changes of one object are linked in the same order. */
#ifndef SHOAL_API_CHANGES_CHANGE_LOG_H
#define SHOAL_API_CHANGES_CHANGE_LOG_H

#include <sys/queue.h>

#include "base/buf.h"
#include "base/time.h"
#include "base/tree.h"
#include "model/kind.h"

/* About 3,000 changes of pods. Above this size, the largest kind loses its oldest changes. */
#define CHANGE_LOG_BYTES_MAX ((size_t)8 << 20)
/* Changes older than CHANGE_LOG_KEEP_MS are dropped while the log is larger than this. */
#define CHANGE_LOG_QUIET_BYTES ((size_t)1 << 20)
/* The interval at which Kubernetes compacts its history. */
#define CHANGE_LOG_KEEP_MS 300000
/* About 80,000 pods. Above this size, only objects with a change in the log are remembered. */
#define CHANGE_LOG_OBJECTS_BYTES_MAX ((size_t)32 << 20)

enum change_type { CHANGE_ADDED, CHANGE_MODIFIED, CHANGE_DELETED };

/* One state of an object, as it is passed to the log. */
struct object_state {
    uint64_t revision;       /* The resourceVersion in `text`. */
    uint64_t own_revision;   /* The resourceVersion that a GET returns; it may be lower. */
    uint64_t uid_hash;       /* 0 if the object has no UID. */
    uint64_t digest;         /* A hash of the JSON text with `own_revision`; 0 if unknown. */
    struct bytes attributes; /* What selectors compare; see `model_attributes_write`. */
    struct bytes text;
    struct bytes previous_text; /* See `struct change`. */
    bool is_generated; /* It is not stored, so nothing else has its text when it is deleted. */
};

/* The last known state of an object. */
struct logged_object {
    RB_ENTRY(logged_object) by_key;
    struct change *latest; /* NULL if the log has no change of this object. */
    bool exists;
    bool is_untracked; /* Its deletion may never be reported. */
    uint64_t revision, uid_hash, digest;
    struct bytes attributes; /* Owned. Empty if unknown. */
    struct bytes text;       /* Owned. Empty unless the object is generated. */
    char key[];              /* "pods/default/web-1" */
};

struct change {
    TAILQ_ENTRY(change) link;
    struct logged_object *object;
    struct change *older, *newer; /* The adjacent changes of the same object, or NULL. */
    enum change_type type;
    uint64_t position;
    uint64_t revision, own_revision;
    /* The last clients to which this node returned this state, in response to a write and to a GET.
     * See `changes_client`. */
    uint64_t writer, reader;
    boot_ms_t boot_ms;
    struct bytes before; /* The previous attributes. Empty if unknown, and for CHANGE_ADDED. */
    struct bytes attributes, text; /* For CHANGE_DELETED, those of the last state. */
    /* The text before this change. Empty unless a later page of a list may need it. */
    struct bytes previous_text;
};

struct change_log;

struct change_log *change_log_new(struct instant now);
void change_log_free(struct change_log *log);

/* ---- Writing */

/* Appends a change. It may drop older ones, which invalidates pointers to them and to objects. */
void change_log_append(struct change_log *log, struct instant now, enum model_kind kind,
                       const char *key, enum change_type type, const struct object_state *state);
/* Remembers an existing object, unless the size limit is reached. Of one that is already known, it
 * only adds a missing text. */
void change_log_remember(struct change_log *log, enum model_kind kind, const char *key,
                         const struct object_state *state);
/* Forgets an object whose deletion may never be reported, as soon as the log has no change of it.
 * Another change of the object cancels this. */
void change_log_untrack(struct change_log *log, enum model_kind kind, const char *key);
/* Frees everything about a kind. No watch can resume from before its newest change. */
void change_log_clear(struct change_log *log, enum model_kind kind);
/* Records that a kind had a change that is not logged. Clears the kind. */
void change_log_skip(struct change_log *log, struct instant now, enum model_kind kind);
/* Drops old changes. `change_log_deadline` returns when that is due. */
void change_log_trim(struct change_log *log, struct instant now);
boot_ms_t change_log_deadline(const struct change_log *log);

/* ---- Reading */

struct logged_object *change_log_object(const struct change_log *log, enum model_kind kind,
                                        const char *key); /* NULL if unknown. */
/* Returns the first object whose key is not below `key`, or NULL. */
struct logged_object *change_log_object_from(const struct change_log *log, enum model_kind kind,
                                             const char *key);
struct logged_object *change_log_object_next(struct logged_object *object); /* Or NULL. */
/* Returns the first change after `position`, or NULL. O(changes after it). */
struct change *change_log_after(const struct change_log *log, enum model_kind kind,
                                uint64_t position);
struct change *change_log_next(const struct change *change);
/* Returns the position of the kind's newest change, whether or not the log still has it. */
uint64_t change_log_newest(const struct change_log *log, enum model_kind kind);
/* Returns the position after which the log has every change of the kind. */
uint64_t change_log_lost(const struct change_log *log, enum model_kind kind);
size_t change_log_bytes(const struct change_log *log); /* Of changes and objects together. */

/* ---- Revisions. The resourceVersion of a list or bookmark names a position in one node's log. The
 * top bit of its counter is set, and the other counter bits identify the node. */

/* Returns a revision that is after all changes so far and before all future ones. `peer` is any
 * number that is unique to this agent process. */
uint64_t change_log_revision(struct change_log *log, struct instant now, uint64_t peer);
/* Returns true if `revision` carries the tag of `peer`. Two peers share a tag with probability
 * 1/32,768. */
bool change_log_is_issuer(uint64_t revision, uint64_t peer);
/* Returns true if an object's revision is too new for an earlier process to have served it. */
bool change_log_predates(const struct change_log *log, uint64_t revision);
/* Returns the position that `revision` names, or 0 if this process did not issue it. */
uint64_t change_log_position(const struct change_log *log, uint64_t revision, uint64_t peer);

/* ---- Marks. The revision of an event names no node, so the log records whom it has served. */

/* The client with this `tag` had all objects at the position `after`, and read the log up to
 * `last`. */
struct change_mark {
    uint64_t tag, after, last;
};

/* Adds a mark, which replaces the oldest of a fixed number. */
void change_log_mark(struct change_log *log, struct change_mark mark);
/* Returns the earliest `after` of a tag, or 0 if the log does not reach back to it. */
uint64_t change_log_marked(const struct change_log *log, enum model_kind kind, uint64_t tag);
/* Returns true if a mark with this tag includes the change at `position`. */
bool change_log_is_marked(const struct change_log *log, uint64_t tag, uint64_t position);

/* Asserts the invariants. O(n log n). */
void change_log_validate(const struct change_log *log);

#endif
